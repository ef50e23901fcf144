// gossip/transport/driver/driver_outputs.cpp – performs the engine's outputs.
#include <algorithm>
#include <mutex>
#include <utility>

#include "gossip/core/address.hpp"
#include "gossip/transport/driver/driver.hpp"
#include "gossip/transport/signals.hpp"

namespace geolru::gossip::transport {

/// Passes queued socket events to the engine, and then carries out the engine's requests, such as sends. Each
/// can cause more of the other, so this repeats, but at most `rounds_per_turn_max` times. Remaining work
/// waits for the event loop's next iteration, so that the sockets are polled in between.
void Driver::perform_outputs() {
  for (int round = 0; round < rounds_per_turn_max; ++round) {
    report_events();
    if (!take_outputs() && to_flush_.empty()) return;
    while (!outputs_.empty()) perform_next();
    flush_links(&Connection::flush);
  }
}

/// Called on a caller's thread, after a request that has left work for the loop.
void Driver::perform_or_wake() {
  const CancellationDisabled disabled;
  bool is_done = false;
  guarded([&] { is_done = perform_for_loop(); });
  if (!is_done) waker_->wake();
}

/// Returns false if some work is left that the loop would not do in time.
bool Driver::perform_for_loop() {
  const std::unique_lock loop{loop_mutex_, std::try_to_lock};
  // If earlier work is waiting, the loop is about to run.
  if (!loop || !to_flush_.empty() || !events_.empty() || !outputs_.empty()) return false;
  const bool may_write = callers_writes_ < callers_writes_max;
  if (may_write) begin_fetches();
  take_outputs();
  const auto needs_libuv = [](const Output& output) {
    return std::holds_alternative<Resolve>(output) || std::holds_alternative<Dial>(output) ||
           std::holds_alternative<Disconnect>(output);
  };
  while (!outputs_.empty() && !needs_libuv(outputs_.front())) perform_next();
  if (may_write && !to_flush_.empty()) {
    ++callers_writes_;
    flush_links(&Connection::flush_without_loop);
    report_events();
  }
  const bool has_fetches = [&] {
    const crdt::Lock lock{fetch_mutex_};
    return !to_fetch_.empty();
  }();
  const SteadyMs flush_by = to_flush_later_.empty() ? SteadyMs::max() : steady_now() + late_flush_interval;
  const crdt::Lock lock{engine_mutex_};
  return outputs_.empty() && to_flush_.empty() && !has_fetches && !failed_ && !engine_->has_output() &&
         armed_for_ <= std::min(deadline_, flush_by);
}

void Driver::perform_next() {
  auto output = std::move(outputs_.front());
  outputs_.pop_front();
  std::visit([this](auto& each) { perform(each); }, output);
}

bool Driver::take_outputs() {
  if (!outputs_.empty()) return true;  // Left over from a batch that ran out of memory.
  const crdt::Lock lock{engine_mutex_};
  // A failed allocation may have lost outgoing writes. Send nothing more, because the next heartbeat would
  // tell the peer that it has received those writes.
  if (failed_) return false;
  engine_->poll(outputs_);
  return !outputs_.empty();
}

void Driver::report_events() {
  if (events_.empty()) return;
  const auto events = std::exchange(events_, {});
  const crdt::Lock lock{engine_mutex_};
  const Now now = clock_.read();
  for (const auto& event : events) {
    if (const auto* taken = std::get_if<Taken>(&event)) engine_->sent(now, taken->link, taken->bytes);
    if (const auto* lost = std::get_if<Lost>(&event)) engine_->disconnected(now, lost->link, lost->reason);
    note_input();
  }
}

void Driver::perform(Dial& dial) {
  // Gossip and DNS can supply any address, so a node without TLS checks here that it dials only loopback.
  if (!tls_ && !allows_plain_ && !is_loopback(dial.address)) {
    events_.emplace_back(
        Lost{dial.link, "it is beyond loopback, and this node has neither secrets nor TLS files"});
    return;
  }
  if (held_.contains(dial.address)) {
    events_.emplace_back(Lost{dial.link, uv_strerror(UV_ENETUNREACH)});
    return;
  }
  auto connection =
      Connection::dial(loop_.get(), *this, make_tls_link(TlsRole::dials), dial.link, dial.address);
  if (connection) {
    connections_.insert_or_assign(dial.link, std::move(*connection));
  } else {
    events_.emplace_back(Lost{dial.link, std::move(connection.error())});
  }
}

void Driver::perform(Send& send) {
  Connection* connection = find(send.link);
  if (connection == nullptr) return;
  connection->send(std::move(send.frame), send.is_compressed);
  if (send.may_wait) {
    if (std::ranges::find(to_flush_later_, send.link) == to_flush_later_.end())
      to_flush_later_.push_back(send.link);
  } else if (to_flush_.empty() || to_flush_.back() != send.link) {
    to_flush_.push_back(send.link);
  }
}

/// Writes the frames that may wait, and that no other frame has taken along. The first ones after a quiet
/// time go at once, so only a busy node delays any.
void Driver::flush_waiting_frames(SteadyMs now) {
  if (to_flush_later_.empty() || now < next_late_flush_) return;
  next_late_flush_ = now + late_flush_interval;
  to_flush_.append_range(to_flush_later_);
  to_flush_later_.clear();
  perform_outputs();
}

void Driver::perform(Disconnect& output) {
  Connection* connection = find(output.link);
  if (connection == nullptr || connection->is_disconnecting()) return;
  bool is_leaving = false;
  {
    const crdt::Lock lock{engine_mutex_};
    is_leaving = leave_by_.has_value();
  }
  if (!is_leaving && !output.is_abandoned) note_unfinished(*connection, "no handshake in time");
  disconnect(*connection, steady_now() + (output.is_abandoned ? Ms::zero() : disconnect_max));
}

void Driver::disconnect(Connection& connection, SteadyMs give_up_at) {
  if (connection.is_disconnecting()) return;
  connection.disconnect(give_up_at);
  disconnected_.push_back(connection.link());
}

void Driver::flush_links(Connection::Flushed (Connection::*flush)()) {
  for (const auto link : std::exchange(to_flush_, {})) {
    std::erase(to_flush_later_, link);
    Connection* connection = find(link);
    if (connection == nullptr) continue;
    const auto flushed = (connection->*flush)();
    const bool is_reported = !connection->is_disconnecting();
    if (is_reported && flushed.taken > 0) events_.emplace_back(Taken{link, flushed.taken});
    if (flushed.again) to_flush_.push_back(link);
    if (flushed.error == 0) continue;
    connections_.erase(link);
    if (is_reported) events_.emplace_back(Lost{link, uv_strerror(flushed.error)});
  }
}

void Driver::close_delivered(SteadyMs now) {
  std::erase_if(disconnected_, [&](LinkId link) {
    const Connection* connection = find(link);
    if (connection != nullptr && !connection->delivered() && now < connection->give_up_at()) return false;
    connections_.erase(link);
    return true;
  });
}

}  // namespace geolru::gossip::transport
