#include "gossip/replication/streams/overtaking_change_sender.hpp"

namespace geolru::gossip {

void OvertakingChangeSender::pump(Now now, Link& link) {
  // If new writes alone would fill the send window, they take turns with the stream.
  if (!outbox_.can_send(link, Priority::data) || !early_.take_turn(link)) return;
  if (link.streams.out() == Link::Out::live) early_.keep_ahead_of(link, live_.cursor(link));
  // A pass ends before the next begins, or the first shards could starve the others.
  if (!send_pass(now, link)) return;
  early_.begin_pass(link, heartbeats_.round().at);
  send_pass(now, link);
}

/// Sends the early changes of the current pass. Returns true if all of them were sent.
bool OvertakingChangeSender::send_pass(Now now, Link& link) {
  using enum CatchUpWindow::For;
  const crdt::RingCursor& cursor = early_.cursor(link);
  for (unsigned batches = 0; cursor.next != cursor.end; ++batches) {
    if (!outbox_.can_send(link, Priority::data)) {
      early_.on_window_full(link);
      return false;
    }
    if (link.is_paced() && (!writer_.is_window_open(now, link, early) || !delayed_.has_space(link) ||
                            reader_.is_turn_over(batches)))
      return false;
    const bool in_stream = writer_.has_lanes(link);
    Batch batch = reader_.read(now, link, cursor, early_.batch_lane(now, link, in_stream));
    early_.on_drained(now, link, in_stream, batch);
    if (in_stream) {
      delayed_.hold_back(now, link, batch.records);
    } else if (const std::optional<Hlc> admitted = delayed_.admitted_by(now, link)) {
      std::erase_if(batch.records,
                    [&](const crdt::Outgoing& each) { return each.meta.stamp.hlc > *admitted; });
    }
    std::erase_if(batch.records, delayed_.goes_in_chunks_first());  // Only a stream can carry them.
    if (batch.records.empty()) continue;
    const Frame frame = writer_.encode(link, batch.records, {.early = !in_stream});
    writer_.send_frame(now, link, frame, batch.records, early);
  }
  early_.end_pass(link);
  return true;
}

}  // namespace geolru::gossip
