// gossip/core/timers.hpp – when the engine has to be woken, and for which of its parts. Serialised by the engine.
#pragma once

#include <algorithm>
#include <array>

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

enum class Timer : std::uint8_t {
  round,      ///< Closes and time-outs.
  gossip,     ///< Anti-entropy.
  pump,       ///< A record that is held back becomes admissible at a peer, or a walk goes on.
  resync,     ///< The end of a resync has more to drop.
  audits,     ///< An audit has more to look at.
  hedge,      ///< The receipt of an ingress becomes overdue.
  departure,  ///< A node that leaves gives up delivering its last writes.
  fetches,
  claims,
  leases,
};

class Timers {
 public:
  Timers() { due_.fill(SteadyMs::max()); }

  void set(Timer timer, SteadyMs due) { due_[place(timer)] = due; }
  /// Not later than `due`.
  void schedule_by(Timer timer, SteadyMs due) { set(timer, std::min(due_[place(timer)], due)); }
  void now(Timer timer) { set(timer, SteadyMs{}); }
  void stop(Timer timer) { set(timer, SteadyMs::max()); }

  [[nodiscard]] bool runs(Timer timer) const { return due_[place(timer)] != SteadyMs::max(); }
  [[nodiscard]] bool is_due(Timer timer, SteadyMs now) const { return due_[place(timer)] <= now; }
  [[nodiscard]] SteadyMs next() const { return *std::ranges::min_element(due_); }
  [[nodiscard]] SteadyMs next_but(Timer timer) const {
    Timers others{*this};
    others.stop(timer);
    return others.next();
  }

 private:
  static constexpr std::size_t place(Timer timer) { return static_cast<std::size_t>(timer); }
  std::array<SteadyMs, static_cast<std::size_t>(Timer::leases) + 1> due_;
};

}  // namespace geolru::gossip
