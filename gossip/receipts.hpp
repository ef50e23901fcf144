// gossip/receipts.hpp – what a sender learns from a peer's receipts: how fast a catch-up may go, and whether an ingress
// is still reading. Serialised by the engine.
#pragma once

#include <algorithm>
#include <deque>
#include <optional>

#include "crdt/limits.hpp"
#include "gossip/timing.hpp"

namespace geolru::gossip {

/// Limits the bytes of a catch-up that the peer has not read yet. Socket buffers can hold seconds of a bulk copy, and
/// live changes would wait behind it. The window is the measured delivery rate times the shortest round trip plus
/// `queue_time`, so a live change waits about `queue_time` at any bandwidth (compare BBR, Cardwell et al. 2016).
class CatchUpWindow {
 public:
  static constexpr Ms queue_time{250};

  [[nodiscard]] bool is_open() const { return in_flight_ < size_ && frames_.size() < frames_max; }
  /// Returns the size of the next frame. Frames are smaller on a slow link, because nothing overtakes a frame.
  [[nodiscard]] std::size_t frame_bytes() const {
    // The first frame is small, so that its receipt measures the round trip and not the bandwidth.
    if (delivered_.bytes == 0) return size_min / 4;
    return std::min(size_ / 2, crdt::limits::records_frame_bytes_target);
  }

  /// Called for a frame of the catch-up that occupies the bytes from `begin` to `end` of the link.
  void on_sent(SteadyMs now, std::uint64_t begin, std::uint64_t end) {
    if (frames_.empty()) delivered_ = {begin, now};
    frames_.push_back({.begin = begin, .end = end, .sent_at = now, .delivered = delivered_});
    in_flight_ += end - begin;
  }

  /// Called when the peer reports that it has read `bytes` of the link.
  void on_receipt(SteadyMs now, std::uint64_t bytes) {
    for (; !frames_.empty() && frames_.front().end <= bytes; frames_.pop_front()) {
      const Sent& frame = frames_.front();
      in_flight_ -= frame.end - frame.begin;
      delivered_ = {frame.end, now};
      shortest_ = std::min(shortest_, now - frame.sent_at);
      const Ms elapsed = std::max(now - frame.delivered.at, Ms{1});
      const std::size_t target =
          (frame.end - frame.delivered.bytes) * (shortest_ + queue_time).count() / elapsed.count();
      // The window at most doubles in a round trip, since a short burst says little about the bandwidth.
      size_ = std::clamp<std::size_t>(std::min<std::size_t>(target, size_ + frame.end - frame.begin),
                                      size_min, size_max);
    }
  }

 private:
  static constexpr std::size_t size_min = 16 * 1024;
  static constexpr std::size_t size_max = 64 * 1024 * 1024;
  static constexpr std::size_t frames_max = 1024;

  struct Progress {
    std::uint64_t bytes = 0;
    SteadyMs at{};
  };
  struct Sent {
    std::uint64_t begin = 0, end = 0;
    SteadyMs sent_at{};
    Progress delivered;  // The peer's progress when the frame was sent.
  };

  std::deque<Sent> frames_;  // Frames without a receipt, oldest first.
  Progress delivered_;
  std::size_t in_flight_ = 0;
  std::size_t size_ = 2 * crdt::limits::records_frame_bytes_target;
  Ms shortest_ = timing::round_trip_max;
};

/// Detects an ingress that has stopped reading. An ingress sends a receipt in every round in which records arrived.
class ReceiptWatch {
 public:
  /// Called when records were sent, and the link has then carried `bytes_out` in total.
  void on_records_sent(SteadyMs now, std::uint64_t bytes_out) {
    if (!waiting_since_) waiting_since_ = now;
    awaited_bytes_ = bytes_out;
  }
  void on_receipt(std::uint64_t bytes) {
    if (bytes >= awaited_bytes_) waiting_since_.reset();
  }
  /// Returns the time from which the peer counts as stuck, given when its last bytes arrived.
  [[nodiscard]] SteadyMs overdue_at(SteadyMs heard_at, Ms round_trip) const {
    if (!waiting_since_) return SteadyMs::max();
    return std::max(*waiting_since_, heard_at) + round_trip * 3 / 2 + timing::receipt_wait;
  }

 private:
  std::optional<SteadyMs> waiting_since_;
  std::uint64_t awaited_bytes_ = 0;
};

}  // namespace geolru::gossip
