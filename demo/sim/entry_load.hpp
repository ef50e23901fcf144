// demo/sim/entry_load.hpp – simulated users of tags, refreshes, stale values and remembered empty results.
// They use the same keys as the MixedLoad beside them. Serialised.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "demo/sim/load_users.hpp"

namespace geolru::sim {

class EntryLoad {
 public:
  EntryLoad(World& world, LoadUsers& loads, Faults faults, std::uint64_t seed);
  /// Starts the workload, or resumes it after stop().
  void run();
  void stop() { timers_.cancel(); }

  [[nodiscard]] std::uint64_t tag_erases() const { return tag_erases_; }

 private:
  void operate(NodeId node);
  [[nodiscard]] SetOptions draw_options();
  [[nodiscard]] std::string draw_tag();

  World& world_;
  LoadUsers& loads_;
  const Faults faults_;
  Random random_;
  Timers timers_{world_.events()};
  std::uint64_t tag_erases_ = 0;
};

}  // namespace geolru::sim
