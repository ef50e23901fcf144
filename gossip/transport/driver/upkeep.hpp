// gossip/transport/driver/upkeep.hpp – paces the sweeps that free the store's expired entries. Not
// thread-safe.
#pragma once

#include <algorithm>

#include "gossip/engine.hpp"
#include "gossip/transport/bounds.hpp"

namespace geolru::gossip::transport {

class Upkeep {
 public:
  explicit Upkeep(crdt::EngineStore& store) : store_{store} {}

  /// Frees the expired entries in the next part of the store, if that is due. While the store is empty, only
  /// checks once per `census_period` whether it still is.
  void run(Now now) {
    if (now.steady < due_) return;
    if (now.steady >= census_due_) {
      const auto stats = store_.stats();
      const auto slots = stats.live + stats.stubs + stats.dropped;
      empty_ = slots == 0;
      step_ = std::clamp<std::size_t>(slots / (sweep_pass / sweep_period), sweep_slots_min, sweep_slots_max);
      census_due_ = now.steady + census_period;
    }
    store_.samples().run_reader(now.steady);
    if (!empty_) store_.sweep(step_, now.wall);
    due_ = empty_ ? census_due_ : now.steady + sweep_period;
  }

  /// Called when the store may have changed. Resumes sweeping if the store was empty at the last count.
  void on_change(SteadyMs now) {
    if (std::exchange(empty_, false)) due_ = std::min(due_, now + sweep_period);
  }

  [[nodiscard]] SteadyMs due() const { return due_; }

 private:
  crdt::EngineStore& store_;
  SteadyMs due_{};
  SteadyMs census_due_{};
  std::size_t step_ = sweep_slots_min;
  bool empty_ = false;
};

}  // namespace geolru::gossip::transport
