// server/failover.hpp – tells Sentinel's clients to use this server when a neighbour has gone. Loop-bound.
#pragma once

#include <chrono>
#include <optional>
#include <set>
#include <string>

#include "server/config/settings.hpp"
#include "server/session/transport.hpp"

namespace geolru::server {

struct Node;

/// Returns the address at which a client reaches this server. Throws CommandError if that has no port.
[[nodiscard]] HostPort announced_address(const Settings& settings, const Transport& client);

/// Returns the origins of the other members of the region that are neither suspect nor gone.
[[nodiscard]] std::set<std::string> live_neighbours(const Node& node);

/// Some clients, such as Jedis, change their server only after a message on `+switch-master`.
class Failover {
 public:
  /// Called a few times a second.
  void on_tick(Node& node);
  /// Returns true if the event loop has just resumed from a stall in which Sentinel's clients may have moved.
  [[nodiscard]] bool has_just_stalled() const;

 private:
  using Clock = std::chrono::steady_clock;

  std::optional<Clock::time_point> ticked_at_;  // Unset without `sentinel_name`.
  Clock::time_point resumed_at_{};
  std::set<std::string> neighbours_;
  std::set<std::chrono::milliseconds> publish_at_;  // By the event loop's clock.
};

}  // namespace geolru::server
