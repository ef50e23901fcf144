// gossip/link/streams.hpp – the replication state of a link that several components read: the peer's
// progress, the roles of both sides, and the two streams. Not thread-safe: the engine serialises all calls.
#pragma once

#include <algorithm>
#include <vector>

#include "gossip/core/stamps.hpp"
#include "gossip/link/origin_numbering.hpp"

namespace geolru::gossip {

/// The watermarks and GC horizons that the peer has reported in digests and heartbeats.
class PeerProgress {
 public:
  explicit PeerProgress(OriginNumbering& origins) : watermarks_{origins} {}

  void on_digest(const Digest& digest) {
    watermarks_.learn(digest.watermarks);
    learn_stamps(gc_horizons_, digest.gc_horizons);
  }
  void on_watermarks(const Stamps& reported) { watermarks_.learn(reported); }
  /// `acknowledged` is the stamp up to which the heartbeat acknowledges this node's writes.
  void on_heartbeat(const Heartbeat& heartbeat, Hlc acknowledged) {
    noticed_ = std::max(noticed_, heartbeat.noticed.is_zero() ? acknowledged : heartbeat.noticed);
    skips_follower_ = heartbeat.skips_follower;
    holds_all_ = heartbeat.holds_all;
    if (!heartbeat.slow_follower.empty()) slow_follower_ = heartbeat.slow_follower;
    has_values_up_to_ =
        std::max(has_values_up_to_, heartbeat.awaits_value.is_zero()
                                        ? acknowledged
                                        : std::min(acknowledged, Hlc{heartbeat.awaits_value.raw - 1}));
  }
  /// Returns the stamp up to which the peer has acknowledged this node's writes, and pulls none of their values.
  [[nodiscard]] Hlc has_values_up_to() const { return has_values_up_to_; }
  /// Returns the stamp up to which the peer's followers have applied this node's writes. The stamp ignores
  /// any follower that is so slow that the peer has stopped waiting for it.
  [[nodiscard]] Hlc noticed() const { return noticed_; }
  /// Returns true if the peer has room and every value, according to its last heartbeat.
  [[nodiscard]] bool holds_all() const { return holds_all_; }
  [[nodiscard]] bool skips_follower() const { return skips_follower_; }
  /// Returns the name of the peer's follower that was last slow to acknowledge, or an empty string.
  [[nodiscard]] const std::string& slow_follower() const { return slow_follower_; }
  void on_streamed(const Stamps& streamed) { streamed_ = streamed; }
  void set_quarantined(bool is_quarantined) { is_quarantined_ = is_quarantined; }
  /// The peer needs no write up to `time`, so it counts as having them all.
  void on_expired_up_to(Hlc time) { watermarks_.set_floor(time); }
  void forget_before(WallMs horizon) {
    std::erase_if(gc_horizons_, [&](const auto& row) { return row.second.ms() < horizon; });
    watermarks_.forget_before(horizon);
  }
  /// Drops the watermark of each origin whose number in OriginNumbering indexes a true entry of `numbers`.
  void forget(const std::vector<bool>& numbers) { watermarks_.forget(numbers); }

  [[nodiscard]] const StampsByOrigin& watermarks() const { return watermarks_; }
  [[nodiscard]] const Stamps& gc_horizons() const { return gc_horizons_; }
  /// Returns the watermarks in the peer's last regular heartbeat: one per origin whose writes the peer sends.
  [[nodiscard]] const Stamps& streamed() const { return streamed_; }
  /// Returns true if the peer streams to nobody, because its clock is wrong.
  [[nodiscard]] bool is_quarantined() const { return is_quarantined_; }

 private:
  StampsByOrigin watermarks_;
  Stamps gc_horizons_, streamed_;
  std::string slow_follower_;
  Hlc noticed_, has_values_up_to_;
  bool is_quarantined_ = false, skips_follower_ = false, holds_all_ = false;
};

class LinkRolesAndPeerReadiness {
 public:
  void set_role(Role role) { role_ = role; }
  void set_peer_role(Role role) { peer_role_ = role; }
  void set_full(bool is_full) { is_full_ = is_full; }
  void on_draining() { is_draining_ = true; }
  void on_candidacy(const Candidacy& candidacy) { candidacy_ = candidacy; }

  /// Returns whether this node streams to the peer, and whether the peer is to relay that stream.
  [[nodiscard]] Role role() const { return role_; }
  /// Returns whether the peer streams to this node, and whether this node is to relay that stream.
  [[nodiscard]] Role peer_role() const { return peer_role_; }
  /// Returns true if the peer is a neighbour with no more capacity than this node, and so is assumed to be
  /// full when this node is. A full node sends such a peer a loaded value only if the peer owns the key.
  [[nodiscard]] bool is_full() const { return is_full_; }
  /// Returns true if the peer has given up its share of the keys.
  [[nodiscard]] bool is_draining() const { return is_draining_; }
  /// Returns true if the peer is a neighbour that is still joining. Confirmed writes do not wait for it.
  [[nodiscard]] bool is_joining() const { return candidacy_.is_joining; }
  /// Returns true if the peer is a neighbour that has received its share of the keys and is neither draining
  /// nor resyncing. Such a neighbour has all confirmed writes.
  [[nodiscard]] bool is_warm() const { return candidacy_.rank == Rank::full; }
  /// Returns true if the peer is a neighbour that reports that it has not received its share of the keys yet.
  [[nodiscard]] bool is_cold() const { return candidacy_.is_cold; }
  [[nodiscard]] bool stands_aside() const { return candidacy_.stands_aside; }
  /// Returns true if the peer is a neighbour that could take over this node's callers, by its own account.
  [[nodiscard]] bool is_fit() const {
    return candidacy_.rank >= Rank::spare && !is_draining() && !stands_aside();
  }
  /// Returns true if the peer is a neighbour that is taking or giving up its share of the keys.
  [[nodiscard]] bool is_moving_keys() const { return candidacy_.rank == Rank::spare || is_draining(); }

 private:
  Role role_ = Role::none, peer_role_ = Role::none;
  bool is_full_ = false;
  bool is_draining_ = false;
  // The peer's latest report of how fit it is to be a decider, and of whether it is joining.
  Candidacy candidacy_;
};

/// The state of a link's outbound and inbound streams. Each catch-up begins a stream with a higher number.
class LinkStreams {
 public:
  enum class Out : std::uint8_t { idle, scanning, live };
  enum class In : std::uint8_t { unrequested, requested, live };

  void become_idle() { out_ = Out::idle; }
  void become_scanning() { out_ = Out::scanning; }
  void become_live() { out_ = Out::live; }
  void set_losing(bool is_losing) { is_losing_ = is_losing; }

  void on_requested(bool is_relayed) {
    in_ = In::requested;
    is_relay_requested_ = is_relayed;
  }
  void on_caught_up() { in_ = In::live; }
  void on_inbound_ended() { in_ = In::unrequested; }
  /// Called with the number of the stream that the peer says it is sending, or with 0 once it has stopped.
  void on_announced(std::uint32_t stream) { announced_stream_ = stream; }
  void on_message(std::uint32_t stream) { in_stream_ = stream; }
  void on_peer_watermark(Hlc watermark) { peer_watermark_ = std::max(peer_watermark_, watermark); }

  [[nodiscard]] Out out() const { return out_; }
  /// Returns true if the outbound backlog keeps growing, and little of it would have to be sent again.
  [[nodiscard]] bool is_losing() const { return is_losing_; }
  [[nodiscard]] In in() const { return in_; }
  /// Returns the stream number of the last accepted records or heartbeat.
  [[nodiscard]] std::uint32_t in_stream() const { return in_stream_; }
  [[nodiscard]] std::uint32_t announced_stream() const { return announced_stream_; }
  /// Returns true if this node was the relay for the peer's writes when it last requested a catch-up.
  [[nodiscard]] bool is_relay_requested() const { return is_relay_requested_; }
  /// Returns the stamp up to which this link has delivered all of the peer's own writes.
  [[nodiscard]] Hlc peer_watermark() const { return peer_watermark_; }

 private:
  Out out_ = Out::idle;
  In in_ = In::unrequested;
  bool is_relay_requested_ = false, is_losing_ = false;
  std::uint32_t in_stream_ = 0, announced_stream_ = 0;
  Hlc peer_watermark_;
};

}  // namespace geolru::gossip
