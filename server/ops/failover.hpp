// server/ops/failover.hpp – notices when clients may have moved to another server, and tells Sentinel's clients to use this
// one when a neighbour has gone. Loop-bound.
#pragma once

#include <chrono>
#include <optional>
#include <set>
#include <string>

#include <geolru/cache.hpp>

#include "server/config/settings.hpp"
#include "server/net/transport.hpp"

namespace geolru::server {

/// Returns the address at which a client reaches this server. Throws CommandError if that has no port.
[[nodiscard]] HostPort announced_address(const Settings& settings, const Transport& client);
/// Returns the message on `+switch-master` that sends a client to this server, or nullopt without an address.
[[nodiscard]] std::optional<std::string> switch_message(const Settings& settings, const Transport& client);

/// Returns the origins of the other members of the region that are neither suspect nor gone. With `must_serve`, leaves
/// out those that are unlinked or stand aside.
[[nodiscard]] std::set<std::string> live_neighbours(const Cache& cache, bool must_serve = false);

/// Some clients, such as Jedis, change their server only after a message on `+switch-master`. A server that is cut off
/// publishes too, for the clients on its side. The servers that still have a neighbour then have the last word.
class Failover {
 public:
  /// Called a few times a second if the server has a cluster or a `sentinel_name`. Returns true if a publication is due.
  [[nodiscard]] bool on_tick(const Cache& cache, std::chrono::milliseconds now, bool is_stopping);
  /// Counts the outages in which clients may have moved to another server: the stalls of the event loop,
  /// and the losses of the last neighbour, unless that has left or stands aside.
  [[nodiscard]] std::uint64_t outages();
  /// Returns the outages that lay before a connection that is accepted now, which may have waited through a stall.
  [[nodiscard]] std::uint64_t outages_before_connection();

 private:
  using Clock = std::chrono::steady_clock;

  std::optional<Clock::time_point> ticked_at_;  // Unset on a server that is alone.
  Clock::time_point resumed_at_{};
  std::uint64_t outages_ = 0;
  std::set<std::string> neighbours_;
  std::set<std::chrono::milliseconds> publish_at_, repeat_at_;  // By the event loop's clock.
};

}  // namespace geolru::server
