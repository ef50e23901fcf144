// gossip/sender_early.cpp – sends live changes to a peer whose stream is not live yet. Serialised.
//
// A catch-up may take minutes, or wait while another node copies its store to the peer. The peer serves reads
// meanwhile, so it must hear of invalidations. Early changes are best effort: merging is idempotent, the stream sends
// them again, and no watermark depends on them. So a change that is lost or too far ahead is simply skipped.
#include <utility>

#include "gossip/sender.hpp"
#include "gossip/timing.hpp"

namespace geolru::gossip {

void Sender::on_established(Now now, Link& link) {
  recall_tails(link);
  link.live_at = now.steady;
  skip_changes(link);
  review_early(now, link);
}

/// Moves the link's cursor past all changes made so far.
void Sender::skip_changes(Link& link) const {
  link.cursor.next.resize(store_.shard_count());
  for (std::size_t shard = 0; shard < store_.shard_count(); ++shard)
    link.cursor.next[shard] = store_.head(shard);
  link.cursor.end = link.cursor.next;
}

/// Most catch-ups end within a round. Early changes begin only after that, so that nothing is sent twice in health.
void Sender::review_early(Now now, Link& link) {
  if (!link.is_established() || !link.speaks_receipts()) return;
  const bool is_waiting = link.out != Link::Out::live && link.role != Role::none;
  if (!is_waiting) link.live_at = now.steady;
  if (!is_waiting && link.out != Link::Out::live) skip_changes(link);
  link.sends_early = is_waiting && (is_leaving_ || now.steady - link.live_at >= timing::round_interval);
  pump_due_ = pump_due_ || link.sends_early;
}

void Sender::pump_early(Now now, Link& link) {
  if (link.out == Link::Out::live || link.role == Role::none || link.resume_at) return;
  // Where changes alone would fill the link, they take turns with the catch-up.
  if (!outbox_.has_room(link, Say::data) || std::exchange(link.yields_to_walk, false)) return;
  for (std::size_t shard = 0; shard < store_.shard_count(); ++shard)
    link.cursor.end[shard] = std::max(link.cursor.end[shard], store_.head(shard));
  const std::optional<Hlc> admitted = admitted_by(now, link);
  while (link.cursor.next != link.cursor.end) {
    if (!outbox_.has_room(link, Say::data)) {
      link.yields_to_walk = link.out == Link::Out::walking;
      return;
    }
    Step step = drain_step(link, link.is_near ? crdt::Changes::own_and_relayed : crdt::Changes::own);
    if (step.drained == crdt::Drained::lost) return skip_changes(link);
    link.cursor = step.to;
    if (admitted)
      std::erase_if(step.records,
                    [&](const crdt::Outgoing& each) { return each.meta.stamp.hlc > *admitted; });
    if (step.records.empty()) continue;
    const Frame frame = outbox_.encode_once(Records{.early = true, .records = step.records});
    send_frame(now, link, frame, step.records);
  }
}

}  // namespace geolru::gossip
