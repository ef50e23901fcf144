// gossip/replication/streams/catch_up_window.hpp – paces catch-ups, and all streams between regions, by the peer's
// receipts. Not thread-safe: the engine serialises all calls.
#pragma once

#include <deque>
#include <optional>

#include "gossip/core/timing.hpp"
#include "gossip/core/types.hpp"

namespace geolru::gossip {

/// Limits how many bytes of records may be sent but not yet read by the peer. Otherwise socket buffers could
/// hold seconds of bulk data, and erases would wait behind it. The limit is delivery rate × (round trip without
/// the own queue + `queue_time`), so an erase waits about `queue_time` at any bandwidth (compare BBR, Cardwell et al.
/// 2016). Early changes may always use two thirds of the window, and the rest of the stream one third.
class CatchUpWindow {
 public:
  static constexpr Ms queue_time{250};  ///< A long path is allowed a little more.
  enum class For : std::uint8_t { stream, early };

  [[nodiscard]] bool is_open(Now now, For use = For::stream) const;
  /// Returns true if a chunk of a large session may go. Such chunks are early changes, but leave room for erases.
  [[nodiscard]] bool is_open_for_chunk(Now now) const {
    return is_open(now, For::early) && early_in_flight_ < size_ / 2 && (awaited_.empty() || !must_drain(now));
  }
  /// Returns the next frame's size, which is smaller on a slow link because erases wait behind a frame.
  [[nodiscard]] std::size_t frame_bytes() const;
  /// Called before a transfer that probably shares a congested line. A window that was just in use fits that line.
  void start_slowly(SteadyMs now) {
    if (now - filled_at_ >= timing::stream_lag_max) size_ = size_min;
  }

  void on_sent(std::size_t bytes, For use = For::stream) {
    unasked_.bytes += bytes;
    unasked_.early_bytes += use == For::early ? bytes : 0;
  }
  /// Returns true if enough was sent since the last request for a receipt to make another.
  [[nodiscard]] bool needs_receipt(SteadyMs now) const;
  /// Called when the peer was asked for a receipt for the link's bytes up to `end`.
  void on_receipt_requested(Now now, std::uint64_t end);
  /// Called when the peer reports that it has read `bytes` of the link. `sent_at` is the peer's wrapped() time
  /// when it sent the receipt, or 0 if that is unknown.
  void on_receipt(SteadyMs now, std::uint64_t bytes, std::uint32_t sent_at = 0);
  [[nodiscard]] static std::uint32_t wrapped(SteadyMs time) {
    return static_cast<std::uint32_t>(time.time_since_epoch().count()) | 1;
  }

 private:
  static constexpr std::size_t frame_bytes_min = 4 * 1024;
  static constexpr std::size_t size_min = 2 * frame_bytes_min;
  static constexpr std::size_t size_initial = 2 * limits::records_frame_bytes_target;
  static constexpr std::size_t size_max = 64 * 1024 * 1024;
  static constexpr std::size_t requests_max = 2048;

  struct Progress {
    std::uint64_t bytes = 0;
    SteadyMs at{};
  };
  /// The records between two requests for a receipt.
  struct Sent {
    std::size_t bytes = 0, early_bytes = 0;
    std::uint64_t end = 0;
    SteadyMs sent_at{};
    Progress delivered;     // The peer's progress at that time.
    bool is_probe = false;  // The queue had drained, so the receipt measures the path alone.
  };

  [[nodiscard]] bool must_drain(Now now) const;
  [[nodiscard]] Ms measure_queue(const Sent& sent, std::uint32_t read_at, Ms round_trip);
  void measure_path(SteadyMs now, Ms path, bool is_probe);
  void resize(SteadyMs now, const Sent& sent);

  std::deque<Sent> awaited_;  // Oldest first.
  Sent unasked_;
  Progress delivered_;
  std::size_t in_flight_ = 0, early_in_flight_ = 0;  // Invariant: the sums over `awaited_`.
  std::size_t size_ = size_initial;
  Ms path_ = timing::round_trip_max;      // The recent round trip, without the queue on the way to the peer.
  Ms shortest_ = timing::round_trip_max;  // The least such round trip since the last probe.
  // The time to the peer without a queue, plus the offset between the two clocks.
  std::optional<std::uint32_t> least_delay_;
  bool has_queue_ = false;   // The records of the last receipt have clearly waited in a queue.
  std::int64_t period_ = 0;  // The probing period of the last request.
  SteadyMs requested_at_{};
  SteadyMs overfull_at_{};  // When records last had waited twice as long as they should.
  SteadyMs filled_at_{};    // When at least half of the window was last in use.
};

}  // namespace geolru::gossip
