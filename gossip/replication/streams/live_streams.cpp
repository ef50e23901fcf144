#include "gossip/replication/streams/live_streams.hpp"

#include <algorithm>
#include <utility>

#include "gossip/wire/withhold.hpp"

namespace geolru::gossip {

LiveStreams::Pumped LiveStreams::pump(Now now, Link& link) {
  State& stream = states_[link];
  do {
    if (const Pumped pumped = send_pass(now, link); pumped != Pumped::all) return pumped;
    if (stream.pass_watermarks)
      delayed_.heartbeat_in_turn(now, link,
                                 {.watermarks = *std::exchange(stream.pass_watermarks, std::nullopt)});
  } while (link.streams.out() == Link::Out::live && begin_pass(link));
  early_.on_up_to_date(now, link);
  return Pumped::all;
}

/// Sets the end of the next pass over the change rings. Returns false if that pass would send nothing.
bool LiveStreams::begin_pass(Link& link) {
  State& stream = states_[link];
  // Only one heartbeat can wait behind delayed records. While one does, this pass ends without a heartbeat,
  // and a later heartbeat's watermarks include its changes.
  const bool watermarks = heartbeats_.is_due(link) && !delayed_.holds_heartbeat(link);
  bool has_news = false;
  for (std::size_t shard = 0; shard < store_.shard_count(); ++shard) {
    const std::uint64_t head = watermarks ? heartbeats_.round().heads[shard] : reader_.head(shard);
    stream.cursor.end[shard] = std::max(head, stream.cursor.next[shard]);
    has_news = has_news || !stream.cursor.finished(shard);
  }
  if (watermarks) {
    stream.pass_watermarks = heartbeats_.take_due(link);
    return true;
  }
  return has_news;
}

/// Sends the changes of the current pass.
LiveStreams::Pumped LiveStreams::send_pass(Now now, Link& link) {
  State& stream = states_[link];
  const bool is_unshared = link.relays_neighbour() || early_.is_active(link);
  std::size_t next = 0;
  for (unsigned batches = 0;; ++batches) {
    if (!outbox_.can_send(link, Priority::data) || !delayed_.has_space(link)) return Pumped::blocked;
    if (stream.cursor.next == stream.cursor.end) return Pumped::all;
    if (link.is_paced() && !writer_.is_window_open(now, link)) return Pumped::blocked;
    if (early_.is_active(link) && reader_.is_turn_over(batches)) return Pumped::blocked;
    Batch* batch = is_unshared ? nullptr : reader_.find_shared(link, stream.cursor, next);
    std::optional<Batch> own;
    if (batch == nullptr) {
      const bool skips_early = early_.is_active(link) && writer_.has_lanes(link);
      own = reader_.read(now, link, stream.cursor, skips_early ? early_.stream_lane(link) : crdt::Lane{});
      batch = is_unshared ? &*own : &reader_.share(*own);
    }
    if (batch->drained == crdt::Drained::lost) {
      // Stopping the stream would discard the heartbeat that waits behind large sessions.
      return delayed_.holds_heartbeat(link) && delayed_.holds_sessions(link) ? Pumped::blocked
                                                                             : Pumped::overrun;
    }
    stream.cursor = batch->to;
    send_batch(now, link, *batch);
    if (batch->drained == crdt::Drained::done) return Pumped::all;
  }
}

/// Sends the batch in the frame that links share, unless this peer needs a frame of its own.
void LiveStreams::send_batch(Now now, Link& link, Batch& batch) {
  if (batch.records.empty()) return;
  const auto admitted = delayed_.admitted_by(now, link);
  if ((admitted && batch.newest > *admitted) ||
      std::ranges::any_of(batch.records, delayed_.goes_in_chunks_first())) {
    std::vector<crdt::Outgoing> records = batch.records;
    return delayed_.send_or_hold(now, link, records, {});
  }
  const bool is_whole = batch.for_full.empty() || !link.roles.is_full();
  if (!is_whole) {
    // The shared message omits loaded values, but this peer needs those of the keys that it owns. A second
    // message might not fit the send window, so encode one message for this peer alone.
    std::vector<crdt::Outgoing> own = batch.for_owner(link.peer().origin);
    if (!own.empty()) return delayed_.send_or_hold(now, link, own, {});
  }
  std::vector<crdt::Outgoing>& records = is_whole ? batch.records : batch.for_full;
  // The links that share a batch are all near or all far, so only a peer that understands less needs a
  // frame of its own.
  const bool needs_own = link.peer().longest_ttl() || has_withheld_values(records, link.peer().version);
  if (needs_own)
    return writer_.send_frame(now, link, outbox_.encode_for(link, Records{.records = records}), records);
  Frame& frame = is_whole ? batch.frame : batch.frame_for_full;
  if (!frame) frame = writer_.encode(link, records, {});
  writer_.send_frame(now, link, frame, records);
}

void LiveStreams::look_ahead(Now now, const Link& link) {
  Batch batch{.to = states_[link].cursor};
  std::vector<std::uint64_t>& seen = states_[link].looked_ahead;
  std::ranges::transform(seen, batch.to.next, batch.to.next.begin(), std::ranges::max);
  store_.read_heads(seen);
  batch.to.end = seen;
  do {
    batch = reader_.read(now, link, batch.to, {});
    large_writes_.note(batch.records);
  } while (batch.drained == crdt::Drained::more);
}

}  // namespace geolru::gossip
