// gossip/replication/streams/sender_early.cpp – sends early changes, which overtake a stream that is late.
//
// A catch-up may take minutes, or wait while another node copies its store to the peer, and a live stream to
// another region may fall behind. The peer serves reads meanwhile, so it must hear of invalidations. A neighbour
// gets every change early, and another region gets those that crdt::Lane selects.
//
// Between regions, early changes are part of a running stream, which then omits them. Otherwise they are best
// effort: merging is idempotent, the stream sends them again, and no watermark depends on them. In both cases,
// a change that the early lane loses is left to the stream.
#include <algorithm>
#include <utility>

#include "gossip/replication/streams/sender.hpp"

namespace geolru::gossip {

void Sender::on_established(Now now, Link& link) {
  streams_[link].live_at = now.steady;
  skip_changes(link);
  update_early(now, link);
}

/// Early changes without a stream cross again, in the region's catch-up and in the replay after it. So the small
/// values of all waiting writers together may add only an eighth to that catch-up. Erases and sessions always go.
void Sender::on_postponed(Now now, Link& link, const CatchUpNotice& notice) {
  constexpr std::int64_t round_bytes_min = 256;
  if (notice.declines) return link.receipts.on_declined(now.steady);
  link.receipts.on_postponed(now.steady);
  const std::int64_t round_bytes = notice.round_bytes;
  const std::int64_t writers =
      1 + std::ranges::count_if(links_.established(), [](const auto& row) { return row.second->is_near(); });
  std::int64_t& allowance = streams_[link].allowance;
  allowance = std::min(allowance + std::max(round_bytes / (8 * writers), round_bytes_min),
                       std::max(round_bytes, OutboundStream::allowance_initial));
}

/// Moves the early lane, and forgets which events it has passed. The events before `next` must exist already.
void Sender::restart_early(Link& link, const std::vector<std::uint64_t>& next) {
  crdt::EarlyProgress& early = streams_[link].early;
  early.cursor.next = early.cursor.end = early.from = next;
  early.writer = store_.self();
  early.up_to = streams_[link].early_pass_at = store_.clock().last();
  early.since.assign(next.size(), early.up_to);
}

void Sender::skip_changes(Link& link) {
  std::vector<std::uint64_t> heads(store_.shard_count());
  for (std::size_t shard = 0; shard < heads.size(); ++shard) heads[shard] = store_.head(shard);
  restart_early(link, heads);
}

/// Moves the early lane past the changes of the shard in which its pass has stopped. One hot key can overrun
/// that shard's ring, which must not cost the erases in other shards.
void Sender::skip_lost_shard(crdt::EarlyProgress& early) {
  std::size_t shard = 0;
  while (early.cursor.finished(shard)) ++shard;
  early.add_span(shard, early.since[shard], early.up_to);
  early.from[shard] = early.cursor.next[shard] = early.cursor.end[shard] = store_.head(shard);
  early.since[shard] = store_.clock().last();
}

/// Returns true if the early changes are part of the stream. A resync must itself confirm every value.
bool Sender::has_lanes(const Link& link) const {
  const Link::Out out = link.streams.out();
  return link.is_paced() &&
         (out == Link::Out::live || (out == Link::Out::scanning && scans_[link].resync_up_to.is_zero()));
}

crdt::Lane Sender::early_lane(const Link& link) const {
  if (!link.is_paced()) return {};
  return {.rules = &store_.options().key_rules, .is_early = true, .sends_stubs = link.speaks_replays()};
}

crdt::Lane Sender::stream_lane(const Link& link) const {
  if (!has_lanes(link)) return {};
  return {.rules = &store_.options().key_rules,
          .behind = &streams_[link].early,
          .sends_stubs = link.speaks_replays()};
}

/// Decides whether changes are sent early. That begins only after one gossip round, because most catch-ups and
/// bursts have ended by then.
void Sender::update_early(Now now, Link& link) {
  OutboundStream& stream = streams_[link];
  if (!link.is_established() || !link.speaks_receipts()) return;
  const bool is_live = link.streams.out() == Link::Out::live;
  const bool is_late =
      is_live ? link.is_paced() && (stream.sends_early || stream.cursor.next != stream.cursor.end ||
                                    proxy_.is_scanning(link))
              : link.roles.role() != Role::none;
  if (!is_late) stream.live_at = now.steady;
  if (!is_late && !is_live) skip_changes(link);
  if (is_late && is_live && !stream.sends_early) restart_early(link, stream.cursor.next);
  stream.sends_early =
      is_late && (cluster_.lifecycle.is_leaving() || now.steady - stream.live_at >= timing::round_interval);
  pump_due_ = pump_due_ || stream.sends_early;
}

void Sender::pump_early(Now now, Link& link) {
  OutboundStream& stream = streams_[link];
  if (link.roles.role() == Role::none || stream.resume_at) return;
  // If new writes alone would fill the send window, they take turns with the stream.
  if (!outbox_.can_send(link, Priority::data) || std::exchange(stream.yields_to_stream, false)) return;
  crdt::RingCursor& cursor = stream.early.cursor;
  for (std::size_t shard = 0; link.streams.out() == Link::Out::live && shard < cursor.next.size(); ++shard) {
    cursor.next[shard] = std::max(cursor.next[shard], stream.cursor.next[shard]);
    cursor.end[shard] = std::max(cursor.end[shard], cursor.next[shard]);
  }
  // A pass ends before the next begins, or the first shards could starve the others.
  if (!drain_early(now, link)) return;
  stream.early_pass_at = heartbeats_.round().at;
  for (std::size_t shard = 0; shard < cursor.end.size(); ++shard) cursor.end[shard] = store_.head(shard);
  drain_early(now, link);
}

/// Returns the next early changes. While the peer postpones the stream, small values need an allowance.
Batch Sender::drain_early_batch(Now now, Link& link) {
  OutboundStream& stream = streams_[link];
  const crdt::Lane lane = early_lane(link);
  if (!link.speaks_replays() || has_lanes(link) || !link.receipts.is_postponing(now.steady))
    return drain_batch(now, link, stream.early.cursor, lane);
  crdt::Lane urgent = lane;
  urgent.value_bytes_max = 0;
  Batch batch = drain_batch(now, link, stream.early.cursor, stream.allowance > 0 ? lane : urgent);
  for (const crdt::Outgoing& record : batch.records) {
    if (record.block && urgent.is_bulk(*record.block))
      stream.allowance -=
          static_cast<std::int64_t>(limits::record_overhead_bytes + record.block->content().size());
  }
  return batch;
}

/// Sends the early changes of the current pass. Returns true if all of them were sent.
bool Sender::drain_early(Now now, Link& link) {
  using enum CatchUpWindow::For;
  OutboundStream& out = streams_[link];
  for (unsigned batches = 0; out.early.cursor.next != out.early.cursor.end; ++batches) {
    if (!outbox_.can_send(link, Priority::data)) {
      out.yields_to_stream = link.streams.out() != Link::Out::idle;
      return false;
    }
    if (link.is_paced() &&
        (!is_window_open(now, link, early) || !out.may_hold_more() || is_turn_over(batches)))
      return false;
    Batch batch = drain_early_batch(now, link);
    out.early.cursor = batch.to;
    if (batch.drained == crdt::Drained::lost) skip_lost_shard(out.early);
    if (has_lanes(link)) {
      hold_back(now, link, batch.records);
    } else if (const std::optional<Hlc> admitted = admitted_by(now, link)) {
      std::erase_if(batch.records,
                    [&](const crdt::Outgoing& each) { return each.meta.stamp.hlc > *admitted; });
    }
    std::erase_if(batch.records, goes_in_chunks_first(link));  // Only a stream can carry them.
    if (batch.records.empty()) continue;
    send_frame(now, link, encode_records(link, batch.records, {.early = !has_lanes(link)}), batch.records,
               early);
  }
  out.early.up_to = out.early_pass_at;
  return true;
}

}  // namespace geolru::gossip
