// gossip/transport/driver/handshake_share.hpp – divides the time of the event loop between TLS handshakes and
// all other work. Not thread-safe: only the loop thread uses it.
#pragma once

#include <chrono>
#include <functional>
#include <utility>

#include "gossip/transport/bounds.hpp"

namespace geolru::gossip::transport {

/// The handshakes of a turn may take as much CPU time as the rest of the turn took. With a fixed number for each
/// turn, new peers would starve whenever connected peers make the turns long. A sleep or a freeze takes no CPU
/// time, and so never lets a crowd of new peers stall the connected ones.
class HandshakeShare {
 public:
  using Time = std::chrono::nanoseconds;

  explicit HandshakeShare(std::function<Time()> cpu_time) : cpu_time_{std::move(cpu_time)} {}

  /// Called once in each turn. Calls `advance` once if `is_pending()`, and again while time is left.
  void spend(const auto& is_pending, const auto& advance) {
    const Time began = cpu_time_(), share = began - std::exchange(ended_, began);
    while (is_pending()) {
      advance();
      ended_ = cpu_time_();
      if (ended_ - began >= share) break;
    }
    left_ = share - (ended_ - began);
  }

  /// Sets aside the time for one more handshake. Returns false if the last turn has not left that much unused.
  [[nodiscard]] bool reserve() {
    if (left_ < handshake_time) return false;
    left_ -= handshake_time;
    return true;
  }

 private:
  const std::function<Time()> cpu_time_;
  Time ended_{};  // When the handshakes of the last turn ended.
  Time left_{};
};

}  // namespace geolru::gossip::transport
