// gossip/replication/catch_up_window.hpp – paces a catch-up by the peer's receipts.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <algorithm>
#include <deque>

#include "gossip/core/timing.hpp"

namespace geolru::gossip {

/// Limits how many bytes of a catch-up may be sent but not yet read by the peer. Otherwise socket buffers
/// could hold seconds of bulk data, and new writes would wait behind it. The limit is delivery rate ×
/// (shortest round trip + `queue_time`), so a new write waits about `queue_time` at any bandwidth (compare
/// BBR, Cardwell et al. 2016).
class CatchUpWindow {
 public:
  static constexpr Ms queue_time{250};

  [[nodiscard]] bool is_open() const { return in_flight_ < size_ && frames_.size() < frames_max; }
  /// Returns the next frame's size, which is smaller on a slow link because live changes wait behind a frame.
  [[nodiscard]] std::size_t frame_bytes() const {
    // The first frame is small, so that its receipt measures the round trip and not the bandwidth.
    if (delivered_.bytes == 0) return size_min / 4;
    // Limits a frame to a quarter of the window, because the last frame sent may overshoot the window.
    return std::min(size_ / 4, limits::records_frame_bytes_target);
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
  std::size_t size_ = 2 * limits::records_frame_bytes_target;
  Ms shortest_ = timing::round_trip_max;
};

}  // namespace geolru::gossip
