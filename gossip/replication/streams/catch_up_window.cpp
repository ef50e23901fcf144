#include "gossip/replication/streams/catch_up_window.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace geolru::gossip {
namespace {

std::int64_t probing_period(Now now) { return now.wall.time_since_epoch() / Ms{10'000}; }

}  // namespace

/// A longer route, or the queue of other traffic, looks like this node's own queue, and would shrink the window
/// for good. So a link with a queue drains once in each period, and then measures its round trip anew. The
/// periods follow the wall time, so all writers on a line drain together.
bool CatchUpWindow::must_drain(Now now) const { return has_queue_ && probing_period(now) != period_; }

bool CatchUpWindow::is_open(Now now, For use) const {
  if (awaited_.empty()) return true;
  if (awaited_.size() >= requests_max) return false;
  // A few early changes may still follow the stream's last bytes.
  if (must_drain(now)) return use == For::early && early_in_flight_ < std::min(in_flight_, size_min);
  if (use == For::early) return in_flight_ < size_ || early_in_flight_ < size_ - size_ / 3;
  // The size of a window that was hardly used says nothing about the line, so a late receipt closes it.
  const SteadyMs oldest = awaited_.front().sent_at;
  if (filled_at_ < oldest && now.steady - oldest > path_ + queue_time) return in_flight_ < size_min;
  return in_flight_ < size_ || in_flight_ - early_in_flight_ < size_ / 3;
}

std::size_t CatchUpWindow::frame_bytes() const {
  // The first frame is small, so that its receipt measures the round trip and not the bandwidth.
  if (awaited_.empty() && (delivered_.bytes == 0 || has_queue_)) return frame_bytes_min;
  // Limits a frame to an eighth of the window, because the last frame sent may overshoot the window.
  return std::clamp(size_ / 8, frame_bytes_min, limits::records_frame_bytes_target);
}

bool CatchUpWindow::needs_receipt(SteadyMs now) const {
  return unasked_.bytes >= frame_bytes() / 2 ||
         (unasked_.bytes >= frame_bytes_min && now - requested_at_ >= queue_time / 8);
}

void CatchUpWindow::on_receipt_requested(Now now, std::uint64_t end) {
  Sent sent = std::exchange(unasked_, {});
  if (awaited_.empty()) delivered_ = {end - sent.bytes, now.steady};
  sent.end = end;
  sent.sent_at = requested_at_ = now.steady;
  sent.delivered = delivered_;
  sent.is_probe = awaited_.empty() && must_drain(now);
  if (sent.is_probe || !has_queue_) period_ = probing_period(now);
  awaited_.push_back(sent);
  in_flight_ += sent.bytes;
  early_in_flight_ += sent.early_bytes;
  if (in_flight_ >= size_ / 2) filled_at_ = now.steady;
}

/// Returns how long the records have waited in queues on their way to the peer. A queue on the way back is no
/// reason to send less, or a backlog in one direction would starve the other. So the delay is measured one way, by
/// both clocks, and compared with the least such delay (as in LEDBAT, RFC 6817). Probes correct the clocks' drift.
Ms CatchUpWindow::measure_queue(const Sent& sent, std::uint32_t read_at, Ms round_trip) {
  const std::uint32_t delay = read_at - wrapped(sent.sent_at);
  Ms queue =
      std::clamp(Ms{static_cast<std::int32_t>(delay - least_delay_.value_or(delay))}, Ms{0}, round_trip);
  if (sent.is_probe) queue -= std::min(queue, shortest_ + 2 * queue_time);
  least_delay_ = delay - static_cast<std::uint32_t>(queue.count());
  return queue;
}

/// With a backlog in both directions, the queue on the way back comes and goes. The window covers its recent peak.
void CatchUpWindow::measure_path(SteadyMs now, Ms path, bool is_probe) {
  const Ms decay = (now - delivered_.at + Ms{3}) / 4;
  const Ms peak = shortest_ == timing::round_trip_max ? path : path_ - decay;
  shortest_ = is_probe ? path : std::min(shortest_, path);
  path_ = std::max(path, std::min(peak, shortest_ + 2 * queue_time));
}

void CatchUpWindow::on_receipt(SteadyMs now, std::uint64_t bytes, std::uint32_t sent_at) {
  for (; !awaited_.empty() && awaited_.front().end <= bytes; awaited_.pop_front()) {
    const Sent& sent = awaited_.front();
    const Ms round_trip = now - sent.sent_at;
    const Ms queue = measure_queue(sent, sent_at != 0 ? sent_at : wrapped(now), round_trip);
    measure_path(now, round_trip - queue, sent.is_probe);
    has_queue_ = queue > queue_time / 2;
    resize(now, sent);
    in_flight_ -= sent.bytes;
    early_in_flight_ -= sent.early_bytes;
    delivered_ = {sent.end, now};
  }
}

void CatchUpWindow::resize(SteadyMs now, const Sent& sent) {
  // On a long path, a lost packet delays the receipts behind it by further round trips, which must not look like a
  // queue. A small window has no time to spare for that, since each of its frames takes long.
  const Ms queue = size_ >= 2 * size_initial ? std::clamp(4 * shortest_, queue_time, Ms{400}) : queue_time;
  const Ms allowed = path_ + queue, elapsed = std::max(now - sent.delivered.at, Ms{1});
  // This bonus favours small windows, so links that share a queue converge to equal rates. Doubling it gives a
  // link that is busy with early changes four such shares.
  const auto bonus = static_cast<std::size_t>(std::sqrt(static_cast<double>(size_) * 1024));
  const std::size_t target = (sent.end - sent.delivered.bytes) * allowed.count() / elapsed.count() +
                             (early_in_flight_ >= size_ / 2 ? 2 * bonus : bonus);
  // Without a queue, a low rate only means that there was little to send.
  if (target < size_ && now - sent.sent_at <= allowed) return;
  // If the window leaves in bursts, the first frames of each meet no queue, although the last ones wait long.
  if (now - sent.sent_at > allowed + queue) overfull_at_ = now;
  if (target > size_ && sent.sent_at < overfull_at_) return;
  // The window at most triples in a round trip, since a short burst says little about the bandwidth.
  const std::size_t most = filled_at_ >= sent.sent_at ? size_max : std::max(size_, size_initial);
  // Shrinking below the bytes in flight would hold nothing more back, and the next receipts may show a higher rate.
  const std::size_t least = std::max(std::min(size_, in_flight_ - sent.bytes), size_min);
  size_ = std::clamp(std::min(target, size_ + 2 * sent.bytes), least, most);
}

}  // namespace geolru::gossip
