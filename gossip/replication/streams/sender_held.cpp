// gossip/replication/streams/sender_held.cpp – delays the records that cannot be sent in their turn: those that are
// too far ahead of the peer's clock, and large sessions, whose chunks go first. A heartbeat waits for the records
// before it.
#include <algorithm>
#include <utility>

#include "gossip/replication/streams/sender.hpp"

namespace geolru::gossip {

/// Returns the highest stamp that the peer would accept now, or nullopt if the peer's clock is not known.
std::optional<Hlc> Sender::admitted_by(Now now, const Link& link) const {
  const auto theirs = link.clock.peer().estimate(now.steady);
  if (!theirs) return std::nullopt;
  return Hlc::end_of(*theirs + store_.clock().drift_max() - timing::rounding);
}

void Sender::hold_back(Now now, Link& link, std::vector<crdt::Outgoing>& records) {
  // A neighbour that copies the store pulls only the large values that it has room for.
  const bool is_copy = link.streams.out() != Link::Out::live && scans_[link].kind != CatchUpKind::push;
  if (link.takes_chunks_first() && (has_lanes(link) || !is_copy)) {
    OutgoingSessions& sessions = streams_[link].sessions;
    const bool was_idle = sessions.empty();
    note_large(records);
    sessions.take_from(records, store_.options().key_rules);
    if (was_idle && !sessions.empty()) timers_.now(Timer::pump);
    if (!sessions.empty()) link.activity.on_chunks_expected(now.steady);
  }
  const auto admitted = admitted_by(now, link);
  if (!admitted) return;
  const auto is_admitted = [&](const crdt::Outgoing& record) { return record.meta.stamp.hlc <= *admitted; };
  const auto ahead = std::stable_partition(records.begin(), records.end(), is_admitted);
  for (auto record = ahead; record != records.end(); ++record) {
    streams_[link].held.add(std::move(*record));
    ++stats_.records_held_back;
  }
  records.erase(ahead, records.end());
  await_held(now, link);
}

void Sender::await_held(Now now, const Link& link) {
  const auto admitted = admitted_by(now, link);
  if (!admitted || streams_[link].held.empty() || link.window.is_blocked()) return;
  timers_.schedule_by(Timer::pump,
                      now.steady + std::max(streams_[link].held.first().ms() - admitted->ms(), Ms{1}));
}

/// Sends the held-back records that the peer's clock now accepts, then the heartbeat that waited for them.
void Sender::release_held(Now now, Link& link) {
  OutboundStream& stream = streams_[link];
  const auto admitted = admitted_by(now, link);
  std::vector<crdt::Outgoing> records;
  while (admitted && outbox_.can_send(link, Priority::data)) {
    stream.held.take(*admitted, limits::records_frame_bytes_target, records);
    if (records.empty()) break;
    const bool resyncing = link.streams.out() == Link::Out::scanning
                               ? !scans_[link].resync_up_to.is_zero()
                               : stream.pending && stream.pending->heartbeat.resync;
    send_released(now, link, records, {.resync = resyncing, .late = true});
  }
  await_held(now, link);
  if (!stream.pending || !stream.held.none_before(stream.pending->turn) ||
      !stream.sessions.has_sent(stream.pending->sessions_turn))
    return;
  if (!outbox_.can_send(link, Priority::control)) return;
  Heartbeat heartbeat = std::move(std::exchange(stream.pending, std::nullopt)->heartbeat);
  if (heartbeat.complete) {
    pushes_.on_end_sent(now, link);
    send_heartbeat(now, link, std::move(heartbeat));
  } else {
    send_round_heartbeat(now, link, std::move(heartbeat.watermarks));
  }
}

/// Sends a heartbeat as soon as all records that were held back before it have been sent.
void Sender::heartbeat_in_turn(Now now, Link& link, Heartbeat heartbeat) {
  streams_[link].pending = OutboundStream::Pending{std::move(heartbeat), streams_[link].held.turn(),
                                                   streams_[link].sessions.turn()};
  release_held(now, link);
}

void Sender::send_round_heartbeat(Now now, Link& link, Stamps watermarks) {
  streams_[link].covered = std::max(streams_[link].covered, crdt::find_stamp(watermarks, store_.self()));
  streams_[link].is_resumed = false;
  std::optional<Heartbeat> heartbeat = heartbeats_.release(now, link, std::move(watermarks));
  if (!heartbeat) return acknowledge(now, link);
  learn_stamps(heartbeat->watermarks, proxy_.watermarks_for(link));
  send_heartbeat(now, link, *std::move(heartbeat));
}

/// Sends the chunks of large sessions as early changes, and each record after its last chunk.
void Sender::pump_sessions(Now now, Link& link) {
  static_assert(limits::records_frame_bytes_target <= limits::chunk_bytes_max);
  using enum CatchUpWindow::For;
  OutgoingSessions& sessions = streams_[link].sessions;
  while (!sessions.empty() && outbox_.can_send(link, Priority::data) &&
         (link.is_near() ||
          (is_window_open(now, link, early) && streams_[link].window.is_open_for_chunk(now)))) {
    const std::size_t bytes = link.is_paced() ? streams_[link].window.frame_bytes() : limits::chunk_bytes_max;
    if (const std::optional<Chunk> chunk = sessions.next_chunk(now, replica_, bytes)) {
      send_frame(now, link, outbox_.encode_for(link, *chunk), {}, early);
      if (chunk->offset != 0) link.activity.on_copy_advanced(now.steady);
      continue;
    }
    const crdt::Meta& meta = sessions.record().meta;
    if (const auto admitted = admitted_by(now, link); admitted && meta.stamp.hlc > *admitted)
      return timers_.schedule_by(Timer::pump, now.steady + timing::round_interval);
    // The watermarks that this node has reported meanwhile vouch only for the version that it still holds.
    const auto held = store_.peek(meta.hash);
    const bool is_late = !held || held->meta.version() != meta.version();
    std::vector records{sessions.record()};
    sessions.pop();
    send_released(now, link, records, {.late = is_late});
    release_held(now, link);
  }
}

}  // namespace geolru::gossip
