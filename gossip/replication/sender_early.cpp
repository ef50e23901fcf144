// gossip/replication/sender_early.cpp – sends live changes to a peer whose stream is not live yet.
//
// A catch-up may take minutes, or wait while another node copies its store to the peer. The peer serves reads
// meanwhile, so it must hear of invalidations. Early changes are best effort: merging is idempotent, the
// stream sends them again, and no watermark depends on them. So a change that is lost or too far ahead is
// simply skipped.
#include <utility>

#include "gossip/replication/sender.hpp"

namespace geolru::gossip {

void Sender::on_established(Now now, Link& link) {
  streams_[link].live_at = now.steady;
  skip_changes(link);
  update_early(now, link);
}

void Sender::skip_changes(Link& link) {
  OutboundStream& stream = streams_[link];
  stream.cursor.next.resize(store_.shard_count());
  for (std::size_t shard = 0; shard < store_.shard_count(); ++shard)
    stream.cursor.next[shard] = store_.head(shard);
  stream.cursor.end = stream.cursor.next;
}

/// Decides whether new writes are sent ahead of the catch-up. That begins only after one gossip round,
/// because most catch-ups have ended by then, and the writes would be sent twice for nothing.
void Sender::update_early(Now now, Link& link) {
  OutboundStream& stream = streams_[link];
  if (!link.is_established() || !link.speaks_receipts()) return;
  const bool is_waiting = link.streams.out() != Link::Out::live && link.roles.role() != Role::none;
  if (!is_waiting) stream.live_at = now.steady;
  if (!is_waiting && link.streams.out() != Link::Out::live) skip_changes(link);
  stream.sends_early = is_waiting && (is_leaving_ || now.steady - stream.live_at >= timing::round_interval);
  pump_due_ = pump_due_ || stream.sends_early;
}

void Sender::pump_early(Now now, Link& link) {
  OutboundStream& stream = streams_[link];
  if (link.streams.out() == Link::Out::live || link.roles.role() == Role::none || stream.resume_at) return;
  // If new writes alone would fill the send window, they take turns with the catch-up.
  if (!outbox_.can_send(link, Priority::data) || std::exchange(stream.yields_to_scan, false)) return;
  for (std::size_t shard = 0; shard < store_.shard_count(); ++shard)
    stream.cursor.end[shard] = std::max(stream.cursor.end[shard], store_.head(shard));
  const std::optional<Hlc> admitted = admitted_by(now, link);
  while (stream.cursor.next != stream.cursor.end) {
    if (!outbox_.can_send(link, Priority::data)) {
      stream.yields_to_scan = link.streams.out() == Link::Out::scanning;
      return;
    }
    Batch batch =
        drain_batch(now, link, link.is_near() ? crdt::Changes::own_and_relayed : crdt::Changes::own);
    if (batch.drained == crdt::Drained::lost) return skip_changes(link);
    stream.cursor = batch.to;
    if (admitted)
      std::erase_if(batch.records,
                    [&](const crdt::Outgoing& each) { return each.meta.stamp.hlc > *admitted; });
    if (batch.records.empty()) continue;
    const Frame frame = outbox_.encode_for(link, Records{.early = true, .records = batch.records});
    send_frame(now, link, frame, batch.records);
  }
}

}  // namespace geolru::gossip
