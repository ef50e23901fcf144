// gossip/liveness/peer_silence.hpp – the time since a node's last sign of life, and what that time means. A value.
#pragma once

#include "gossip/core/watermarks.hpp"
#include "gossip/link/link.hpp"

namespace geolru::gossip {
namespace timing {

/// Only this folder may name these limits.
inline constexpr Ms quiet_after{2'000}, suspect_after{3'000}, unreachable_after{10'000};
/// Within this time, all neighbours notice a node's silence or return, and move its keys.
inline constexpr Ms takeover_wait = suspect_after;
/// A peer is assumed to have all nodes' writes up to this long before the last stamp that it acknowledged.
inline constexpr Ms acknowledgement_margin = unreachable_after;

}  // namespace timing

class PeerSilence {
 public:
  explicit constexpr PeerSilence(Ms length) : length_{length} {}
  /// Counts from the last byte on the link.
  PeerSilence(Now now, const Link& link) : length_{now.steady - link.activity.heard_at_} {}
  /// Counts from the last advance of the origin's watermark. One that waits behind a backlog is at most quiet.
  PeerSilence(Now now, const Watermarks& watermarks, Origin origin)
      : length_{watermarks.stalled_for(origin, now.steady, timing::quiet_after)} {}

  [[nodiscard]] bool is_within_round() const { return length_ <= timing::round_interval; }
  [[nodiscard]] bool stalls_catch_up() const { return length_ >= timing::catch_up_stall; }
  [[nodiscard]] bool misses_heartbeat(Ms interval) const { return length_ >= interval * 3 / 2; }
  /// No healthy stream is quiet, even an idle one. So the node's writes are then sought elsewhere.
  [[nodiscard]] bool is_quiet() const { return length_ >= timing::quiet_after; }
  [[nodiscard]] bool is_suspect() const { return length_ >= timing::suspect_after; }
  /// By now, the proxy of a writer that has ended has either finished or has a late stream.
  [[nodiscard]] bool has_outlasted_proxy() const { return length_ >= Ms{7'000}; }
  [[nodiscard]] bool is_lost() const { return length_ >= timing::unreachable_after; }
  /// No peer has had news of the writer for so long that asking for it is left to anti-entropy.
  [[nodiscard]] bool has_outlasted_detour() const { return length_ >= 2 * timing::unreachable_after; }
  friend auto operator<=>(PeerSilence, PeerSilence) = default;

  /// Returns when the link will have been silent for `length`.
  [[nodiscard]] static SteadyMs reaches_at(const Link& link, Ms length) {
    return link.activity.heard_at_ + length;
  }
  [[nodiscard]] static SteadyMs suspect_at(const Link& link) {
    return reaches_at(link, timing::suspect_after);
  }
  /// Returns when the peer counts as a stuck relay, unless it first confirms the bytes that it was sent. A
  /// link that still moves bytes in either direction is only slow, so each byte postpones that time.
  [[nodiscard]] static SteadyMs receipt_overdue_at(const Link& link) {
    // The rest of a frame may wait for a lost packet, but a relay can also freeze in the middle of one.
    const Ms grace = link.activity.is_within_frame() ? timing::catch_up_stall : Ms{0};
    // A socket with room takes bytes even during a partition, so taken bytes count only if more are waiting.
    const bool has_queue = link.window.unsent() >= limits::records_frame_bytes_target / 4;
    const SteadyMs taken_at = has_queue ? link.activity.taken_at() : SteadyMs{};
    return link.receipts.overdue_at(std::max(link.activity.heard_at_ + grace, taken_at),
                                    link.clock.round_trip());
  }

 private:
  Ms length_;
};

}  // namespace geolru::gossip
