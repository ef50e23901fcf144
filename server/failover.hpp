// server/failover.hpp – tells Sentinel's clients to use this server when a neighbour has gone. Loop-bound.
#pragma once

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

 private:
  std::set<std::string> neighbours_;
  std::set<std::chrono::milliseconds> publish_at_;  // By the event loop's clock.
};

}  // namespace geolru::server
