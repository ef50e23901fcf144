// gossip/link/link_clock.hpp – measures the round trip of a link and the offset of the peer's clock. Serialised by the engine.
// Every heartbeat carries its sender's wall time and a ping, and echoes the last ping of its receiver.
#pragma once

#include <algorithm>
#include <optional>
#include <utility>

#include "gossip/core/skew.hpp"
#include "gossip/core/timing.hpp"
#include "gossip/core/types.hpp"

namespace geolru::gossip {

class LinkClock {
 public:
  void on_hello(SteadyMs now, WallMs theirs) { peer_.heard(theirs, now); }
  /// Called when the peer refuses a stamp, which shows that its wall time is only `theirs`.
  void on_refused(SteadyMs now, WallMs theirs) { peer_.disproved(theirs, now); }

  /// Takes the ping and the echo of a heartbeat. Returns the time at which the echoed ping was sent, if there is one.
  std::optional<SteadyMs> on_heartbeat(SteadyMs now, const Heartbeat& heartbeat) {
    peer_ping_ = heartbeat.ping;
    peer_ping_at_ = now;
    if (heartbeat.pong == 0 || heartbeat.pong > to_ping(now)) {
      peer_.heard(heartbeat.wall, now);
      return std::nullopt;
    }
    const SteadyMs sent_at{Ms{static_cast<Ms::rep>(heartbeat.pong)}};
    const Ms elapsed = now - sent_at, held{heartbeat.held_ms};
    // Both sides round to milliseconds, which explains 2 ms. If the peer held the ping for longer than it was away, this
    // node's clock stood still, as in a paused virtual machine, and the echo may be as old as the pause was long.
    if (held > elapsed + Ms{2}) {
      peer_.disproved(heartbeat.wall, now);
    } else {
      const Ms round_trip = elapsed - std::min(held, elapsed);
      peer_.measured(heartbeat.wall, now, round_trip);
      round_trip_ = std::min(round_trip, timing::round_trip_max);
    }
    return sent_at;
  }

  /// Puts the wall time and a ping into an outgoing heartbeat, and the echo of the peer's last ping if `echoes`.
  void next_ping(Now now, bool echoes, Heartbeat& heartbeat) {
    last_ping_at_ = now.steady;
    heartbeat.wall = now.wall;
    heartbeat.ping = to_ping(now.steady);
    if (echoes) heartbeat.pong = std::exchange(peer_ping_, 0);
    heartbeat.held_ms = static_cast<std::uint32_t>((now.steady - peer_ping_at_).count());
  }

  [[nodiscard]] const PeerClock& peer() const { return peer_; }
  /// Returns the last measured round trip, or zero if there is none yet.
  [[nodiscard]] Ms round_trip() const { return round_trip_; }
  [[nodiscard]] SteadyMs last_ping_at() const { return last_ping_at_; }

 private:
  static std::uint64_t to_ping(SteadyMs time) {
    return static_cast<std::uint64_t>(time.time_since_epoch().count());
  }

  PeerClock peer_;
  Ms round_trip_{};
  SteadyMs last_ping_at_{};
  std::uint64_t peer_ping_ = 0;  // The ping to echo; 0 if it has been echoed.
  SteadyMs peer_ping_at_{};
};

}  // namespace geolru::gossip
