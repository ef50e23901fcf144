// gossip/link/traffic.hpp – a link's activity, receipts and send window. Not thread-safe.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "gossip/core/timing.hpp"
#include "gossip/wire/codec.hpp"

namespace geolru::gossip {

/// Records the times and byte counts from which timeouts and liveness are derived.
class LinkActivity {
 public:
  explicit LinkActivity(SteadyMs now) : heard_at_{now}, framed_at_{now}, taken_at_{now} {}

  /// Called when bytes arrive, whether or not they complete a frame.
  void on_bytes(SteadyMs now) {
    heard_at_ = now;
    value_requested_at_.reset();
    seemed_late_at_.reset();
  }
  void on_frame(SteadyMs now, std::size_t bytes) {
    on_bytes(now);
    framed_at_ = now;
    bytes_in_ += bytes;
  }
  void on_frame_sent(std::size_t bytes) { bytes_out_ += bytes; }
  /// Called when the socket accepts outgoing bytes, and periodically while no bytes are waiting to be sent.
  void on_taken(SteadyMs now) { taken_at_ = now; }
  void on_needed(SteadyMs now) { needed_at_ = now; }
  /// Called when the peer is asked for a value, a lease or a count.
  void on_value_requested(SteadyMs now) { value_requested_at_ = value_requested_at_.value_or(now); }
  /// Called when the peer is told of a large value or requests a chunk of one. It will likely request more.
  void on_chunks_expected(SteadyMs now) { serves_chunks_until_ = now + timing::chunk_request_wait; }
  /// Called when the peer is sent a chunk of a large value other than its first.
  void on_transfer_advanced(SteadyMs now) { transfer_advanced_at_ = now; }

  /// Returns true if the peer has sent nothing for `timeout` since such a request.
  [[nodiscard]] bool is_unresponsive(SteadyMs now, Ms timeout) const {
    return value_requested_at_ && now - *value_requested_at_ >= timeout;
  }
  /// Returns the earliest time at which the peer will have been unresponsive for `patience` at two looks.
  [[nodiscard]] SteadyMs look_for_answer(SteadyMs now, Ms patience) {
    if (!is_unresponsive(now, patience)) return value_requested_at_.value_or(now) + patience;
    seemed_late_at_ = seemed_late_at_.value_or(now);
    return *seemed_late_at_ + timing::second_look;
  }
  /// Returns true if the peer has both taken a chunk and been heard after `time`.
  [[nodiscard]] bool has_transferred_since(SteadyMs time) const {
    return std::min(transfer_advanced_at_, heard_at_) > time;
  }
  [[nodiscard]] bool is_serving_chunks(SteadyMs now) const { return now < serves_chunks_until_; }
  [[nodiscard]] bool was_heard_since(SteadyMs time) const { return heard_at_ >= time; }
  [[nodiscard]] bool is_within_frame() const { return heard_at_ > framed_at_; }
  [[nodiscard]] bool has_slow_frame() const { return heard_at_ - framed_at_ >= timing::catch_up_stall; }
  [[nodiscard]] bool has_endless_frame(SteadyMs now) const { return now - framed_at_ >= timing::frame_max; }
  [[nodiscard]] SteadyMs taken_at() const { return taken_at_; }
  [[nodiscard]] SteadyMs needed_at() const { return needed_at_; }
  [[nodiscard]] std::uint64_t bytes_in() const { return bytes_in_; }
  [[nodiscard]] std::uint64_t bytes_out() const { return bytes_out_; }

 private:
  friend class PeerSilence;
  SteadyMs heard_at_, framed_at_, taken_at_;
  SteadyMs needed_at_{}, serves_chunks_until_{}, transfer_advanced_at_ = SteadyMs::min();
  std::optional<SteadyMs> value_requested_at_;  // Time of the first request since the peer's last bytes.
  std::optional<SteadyMs> seemed_late_at_;      // The first look since then that found the peer late.
  std::uint64_t bytes_in_ = 0, bytes_out_ = 0;
};

/// Detects that a peer which relays this node's writes has stopped reading. Such a peer no longer sends
/// receipts, the messages that report how many bytes it has read.
class OutboundRelayStallDetector {
 public:
  /// Called after records were sent. `bytes_out` is the total number of bytes sent on the link so far.
  void on_records_sent(SteadyMs now, std::uint64_t bytes_out) {
    if (!waiting_since_) waiting_since_ = now;
    awaited_bytes_ = bytes_out;
  }
  /// Called when the peer says that it requests no stream yet, because its region is taking a large catch-up.
  void on_postponed(SteadyMs now) { postpones_until_ = now + timing::acknowledged_within; }
  [[nodiscard]] bool is_postponing(SteadyMs now) const { return now < postpones_until_; }
  /// Called each round while the peer wants another member of its region to be the relay.
  void on_declined(SteadyMs now) { declines_until_ = now + timing::declined_for; }
  [[nodiscard]] bool is_declining(SteadyMs now) const { return now < declines_until_; }
  [[nodiscard]] bool is_reading(SteadyMs now) const { return now < reads_until_; }
  /// Called when the peer requests a catch-up, or sends a receipt.
  void on_reading(SteadyMs now) { reads_until_ = now + timing::acknowledged_within; }
  void on_receipt(SteadyMs now, std::uint64_t bytes) {
    on_reading(now);
    if (bytes >= awaited_bytes_) waiting_since_.reset();
  }
  /// Returns when the peer counts as stuck if no receipt arrives. `heard_at` is its last sign of life.
  [[nodiscard]] SteadyMs overdue_at(SteadyMs heard_at, Ms round_trip) const {
    if (!waiting_since_) return SteadyMs::max();
    return std::max(*waiting_since_, heard_at) + round_trip * 3 / 2 + timing::receipt_wait;
  }

 private:
  std::optional<SteadyMs> waiting_since_;
  std::uint64_t awaited_bytes_ = 0;
  SteadyMs reads_until_{}, postpones_until_{}, declines_until_{};
};

enum class CatchUpKind : std::uint8_t {
  whole,   ///< The peer has requested the writes of all origins.
  push,    ///< Anti-entropy sends the writes of all origins unasked.
  replay,  ///< The peer has requested this node's own writes.
  refill,  ///< A live stream scans for its own writes, because they have left the change rings.
};

/// Messages deferred because the send window was full. The entries of `frames` are already encoded. The other
/// messages are built from the state at send time.
struct Deferred {
  struct CatchUp {
    Hlc resync_up_to;
    CatchUpKind kind{};
    ResumeToken from;
  };

  bool heartbeat = false;  ///< A heartbeat with acknowledgements.
  bool receipt = false;
  bool members = false;  ///< The full list of members.
  bool stopped = false;  ///< The message that tells the peer that this node has stopped streaming.
  bool request = false;  ///< The request for a catch-up or a resync.
  bool report = false;   ///< The request for the peer's watermarks.
  bool digest = false;   ///< This node's watermarks and GC horizons, without a request.
  std::optional<Refused> refused;
  std::vector<crdt::KeyHash> ended_leases;  ///< Keys whose lease has ended; at most limits::claims_max.
  std::optional<CatchUp> catch_up;
  std::vector<Frame> frames;  ///< The messages of Outbox::send_or_defer(), oldest first.

  [[nodiscard]] bool any() const {
    return heartbeat || receipt || members || stopped || request || report || digest || refused || catch_up ||
           !ended_leases.empty() || !frames.empty();
  }
};

/// The flow-control state of a link. Only Outbox changes it.
class SendWindow {
 public:
  /// Returns the bytes that were handed to the transport and that the network has not taken yet.
  [[nodiscard]] std::size_t unsent() const { return unsent_; }
  /// Returns true if a component has more to send, and waits for space.
  [[nodiscard]] bool is_blocked() const { return is_blocked_; }
  [[nodiscard]] const Deferred& deferred() const { return deferred_; }

 private:
  friend class Outbox;

  std::size_t unsent_ = 0;
  bool is_blocked_ = false;
  bool has_turn_ = false;  // The link waits in Outbox::turns_ for space in the send budget of all links.
  Deferred deferred_;
};

}  // namespace geolru::gossip
