#include "gossip/replication/streams/sender.hpp"

#include <algorithm>
#include <numeric>
#include <span>
#include <utility>

#include "gossip/wire/withhold.hpp"

namespace geolru::gossip {
namespace {

crdt::Changes changes_for(const Link& link) {
  return link.is_near() ? crdt::Changes::own_and_relayed : crdt::Changes::own;
}

}  // namespace

void Sender::on_established(Now now, Link& link) {
  early_.on_established(now, link);
  update_early(now, link);
}

void Sender::end_stream(Link& link) {
  if (link.streams.out() == Link::Out::live) early_.on_live_ended(link, streams_[link].cursor);
  abandon_scan(link);
  link.streams.become_idle();
  streams_[link].held.clear();
  streams_[link].sessions = {};
  streams_[link].pending.reset();
  pushes_.on_stopped(link);
  proxy_.rewind(link);
  streams_[link].pass_watermarks.reset();
  heartbeats_.cancel(link);
}

/// Stops streaming changes. A catch-up's final heartbeat may still be queued behind records that are too far
/// ahead of the peer's clock. That heartbeat is still sent, since the peer may need it to end a resync.
void Sender::end_live(Link& link) {
  if (!streams_[link].pending || !streams_[link].pending->heartbeat.complete) return end_stream(link);
  link.streams.become_idle();
  streams_[link].pass_watermarks.reset();
  heartbeats_.cancel(link);
}

void Sender::stop_stream(Now now, Link& link) {
  end_stream(link);
  ++streams_[link].id;
  send_stopped(now, link);
}

void Sender::send_stopped(Now now, Link& link) {
  if (!outbox_.can_send(link, Priority::control)) return Digests::defer(link, Request::stopped);
  Digest digest = digests_.without_rows(link, Request::stopped);
  digest.requests = streams_[link].requests;
  digests_.complete(now, link, digest);
}

void Sender::on_refused(Now now, Link& link, const Refused& refused) {
  pushes_.on_refused(link);
  // Ignore a refusal of an earlier stream. The stream's state cannot tell this: the current stream may
  // already be idle when the peer refuses the last message of its catch-up.
  if (refused.stream != streams_[link].id) return;
  ++stats_.refused_by_peers;
  const WallMs admits = refused.stamp.hlc.ms() - Ms{refused.wait_ms};
  outbox_.log(now, Severity::warning, Topic::stamp_refused_by, link, name_of(link),
              " refuses a stamp that is ", refused.stamp.hlc.ms() - admits, " too far ahead of its clock");
  // The refusal reveals the peer's clock. From now on, records too far ahead of that clock are held back.
  link.clock.on_refused(now.steady, admits - store_.clock().drift_max());
  end_stream(link);
  streams_[link].resume_at = now.steady + timing::refusal_retry.after(streams_[link].refusals++);
}

void Sender::on_receipt(Now now, Link& link, const Receipt& receipt) {
  link.receipts.on_receipt(now.steady, receipt.bytes);
  streams_[link].window.on_receipt(now.steady, receipt.bytes, receipt.sent_at);
  if (link.streams.out() == Link::Out::scanning || link.is_paced()) pump(now, link);
}

void Sender::on_tick(Now now, Link& link) {
  // After a cut, all links resume at once, and most of their relays are about to be dropped.
  if (link.is_paced() && now.steady - timing::catch_up_stall >= Silence::receipt_overdue_at(link))
    streams_[link].window.start_slowly(now.steady);
  watch_backlog(now, link);
  tend_proxy(now, link);
  if (link.streams.out() == Link::Out::live && takes_push(link) && second_copies_.is_due(link))
    start_catch_up(now, link, {}, CatchUpKind::push);
  if (streams_[link].resume_at && now.steady >= *streams_[link].resume_at) {
    streams_[link].resume_at.reset();
    stop_stream(now, link);  // The peer then requests a catch-up with a fresh digest.
  } else {
    heartbeats_.on_tick(now, link);
  }
}

void Sender::begin_round(Now now, bool answer, Audience audience, Hlc awaited) {
  answer = answer || cluster_.lifecycle.is_leaving();
  heartbeats_.begin_round(now);
  for (Link& link : links_) {
    if (audience == Audience::neighbours && !link.is_near()) continue;
    if (!awaited.is_zero() && link.confirmed(store_.self()) >= awaited) continue;
    update_early(now, link);
    if (link.streams.out() != Link::Out::live || streams_[link].pending || early_.is_active(link))
      acknowledge(now, link);
    if (link.streams.out() == Link::Out::live && heartbeats_.schedule(now, link, answer)) pump_due_ = true;
  }
}

void Sender::acknowledge(Now now, Link& link) {
  if (heartbeats_.should_acknowledge(now, link)) send_heartbeat(now, link, Heartbeat{});
}

void Sender::send_heartbeat(Now now, Link& link, Heartbeat heartbeat) {
  heartbeat.stream = streams_[link].id;
  if (link.streams.out() == Link::Out::scanning)
    heartbeat.scanned_percent = static_cast<std::uint8_t>(100 * scans_[link].scan.share());
  heartbeats_.send(now, link, std::move(heartbeat));
}

bool Sender::is_draining(const Link& link) const {
  return link.streams.out() == Link::Out::scanning || heartbeats_.is_due(link) ||
         streams_[link].pass_watermarks || streams_[link].pending;
}

bool Sender::relay_if_due(Now now) {
  if (!std::exchange(is_relay_due_, false)) return false;
  pump_all(now);
  return true;
}

/// Returns true if a lane of a late stream has drained its share of `batches` for this turn of the event loop. It
/// may omit millions of changes, which no window limits, so a timer then continues it.
bool Sender::is_turn_over(unsigned batches) {
  constexpr unsigned batches_per_turn_max = 8;
  if (batches >= batches_per_turn_max) timers_.now(Timer::pump);
  return batches >= batches_per_turn_max;
}

/// A stuck relay gets no more records. After a short cut, they would cross beside those for the next relay.
bool Sender::is_window_open(Now now, const Link& link, CatchUpWindow::For use) const {
  return streams_[link].window.is_open(now, use) &&
         (!link.is_paced() || now.steady < Silence::receipt_overdue_at(link));
}

void Sender::pump(Now now, Link& link) {
  if (!link.is_established()) return;
  if (streams_[link].holds_records() || streams_[link].pending) release_held(now, link);
  if (early_.is_active(link)) pump_early(now, link);
  if (!streams_[link].sessions.empty()) pump_sessions(now, link);
  if (!pump_proxy(now, link)) return;
  if (link.streams.out() == Link::Out::scanning) pump_scan(now, link);
  if (link.streams.out() == Link::Out::live) pump_live(now, link);
}

void Sender::pump_all(Now now) {
  scan_looks_ = 0;
  const std::uint64_t dirty = store_.take_dirty();  // Clears the flags, so the next write wakes the engine.
  heads_.resize(store_.shard_count());
  for (std::size_t shard = 0; shard < heads_.size(); ++shard)
    heads_[shard] = store_.head(shard, (dirty >> shard & 1) != 0);
  const std::uint64_t changes = std::accumulate(heads_.begin(), heads_.end(), std::uint64_t{0});
  changes_found_ = changes - std::exchange(pumped_changes_, changes);
  if (!std::exchange(pump_due_, false) && changes_found_ == 0) return;
  pumps_all_ = true;
  for (Link& link : links_) pump(now, link);
  pumps_all_ = false;
  batches_.clear();
}

/// Encodes a message that consists of `header` and `records`. Borrows the records, to avoid copying them.
Frame Sender::encode_records(const Link& link, std::vector<crdt::Outgoing>& records, Records header) {
  header.records = std::move(records);
  Message message{std::move(header)};
  Frame frame = outbox_.encode_for(link, message);
  records = std::move(std::get<Records>(message).records);
  return frame;
}

/// Sends `records`, but holds back those that must wait (see sender_held.cpp).
void Sender::send_records(Now now, Link& link, std::vector<crdt::Outgoing>& records, Records header) {
  hold_back(now, link, records);
  if (!records.empty()) send_released(now, link, records, std::move(header));
}

void Sender::send_released(Now now, Link& link, std::vector<crdt::Outgoing>& records, Records header) {
  // A resume token promises that all earlier records were sent, so none goes out while records are held back.
  if (streams_[link].holds_records() || header.resume_token == scans_[link].sent_token)
    header.resume_token.clear();
  if (!header.resume_token.empty()) scans_[link].sent_token = header.resume_token;
  if (link.streams.out() == Link::Out::scanning && scans_[link].kind == CatchUpKind::push)
    stats_.values_out_by_anti_entropy += values_in(records);
  header.stream = streams_[link].id;
  const bool wants_receipt = header.wants_receipt;
  const Frame frame = encode_records(link, records, std::move(header));
  send_frame(now, link, frame, records, CatchUpWindow::For::stream, wants_receipt);
  records.clear();
}

/// The frame counts against the link's CatchUpWindow if the link is paced, or if the frame `wants_receipt`.
void Sender::send_frame(Now now, Link& link, const Frame& frame, std::span<const crdt::Outgoing> records,
                        CatchUpWindow::For use, bool wants_receipt) {
  stats_.records_out += records.size();
  streams_[link].records += records.size();
  stats_.values_out += values_in(records);
  if (note_large(records)) link.activity.on_chunks_expected(now.steady);
  // Loaded values can be loaded again, and no confirmation waits for them alone.
  outbox_.send(link, frame, std::ranges::all_of(records, &crdt::Outgoing::is_loaded_here));
  CatchUpWindow& window = streams_[link].window;
  if (wants_receipt || link.is_paced()) window.on_sent(frame->size(), use);
  if (wants_receipt || window.needs_receipt(now.steady)) {
    // Links share the frames of live streams, so the request needs a message of its own.
    if (!wants_receipt) outbox_.send(link, Records{.early = true, .wants_receipt = true});
    window.on_receipt_requested(now, link.activity.bytes_out());
  }
  if (link.roles.role() == Role::ingress && link.speaks_receipts())
    link.receipts.on_records_sent(now.steady, link.activity.bytes_out());
}

/// Adds this node's large writes among `records` to `large_`. Returns true if any record has a large value.
bool Sender::note_large(std::span<const crdt::Outgoing> records) {
  bool has_large = false;
  for (const crdt::Outgoing& record : records) {
    if (!record.block || !crdt::is_large(*record.block)) continue;
    has_large = true;
    if (record.meta.stamp.origin == store_.self()) large_.emplace(record.meta.stamp.hlc, record.meta.hash);
    if (large_.size() > limits::transfers_waiting_max) large_.erase(large_.begin());
  }
  return has_large;
}

void Sender::look_ahead(Now now, Link& link) {
  Batch batch{.to = streams_[link].cursor};
  std::vector<std::uint64_t>& seen = streams_[link].looked_ahead;
  std::ranges::transform(seen, batch.to.next, batch.to.next.begin(), std::ranges::max);
  store_.read_heads(seen);
  batch.to.end = seen;
  do {
    batch = drain_batch(now, link, batch.to, {});
    note_large(batch.records);
  } while (batch.drained == crdt::Drained::more);
}

/// Sets the end of the next pass over the change rings. Returns false if that pass would send nothing.
bool Sender::begin_pass(Link& link) {
  OutboundStream& stream = streams_[link];
  // Only one heartbeat can wait behind delayed records. While one does, this pass ends without a heartbeat,
  // and a later heartbeat's watermarks include its changes.
  const bool watermarks = heartbeats_.is_due(link) && !stream.pending;
  bool has_news = false;
  for (std::size_t shard = 0; shard < store_.shard_count(); ++shard) {
    // Links that are pumped together stop at the same position, so that they can share the encoded batches.
    const std::uint64_t head = watermarks   ? heartbeats_.round().heads[shard]
                               : pumps_all_ ? heads_[shard]
                                            : store_.head(shard);
    stream.cursor.end[shard] = std::max(head, stream.cursor.next[shard]);
    has_news = has_news || !stream.cursor.finished(shard);
  }
  if (watermarks) {
    stream.pass_watermarks = heartbeats_.take_due(link);
    return true;
  }
  return has_news;
}

/// Sends the changes of the current pass. Returns true if all of them were sent.
bool Sender::drain_pass(Now now, Link& link) {
  OutboundStream& stream = streams_[link];
  const bool is_unshared = link.relays_neighbour() || early_.is_active(link);
  std::size_t next = 0;
  for (unsigned batches = 0;; ++batches) {
    if (!outbox_.can_send(link, Priority::data) || !stream.may_hold_more()) return false;
    if (stream.cursor.next == stream.cursor.end) return true;
    if ((link.is_paced() && !is_window_open(now, link)) || (early_.is_active(link) && is_turn_over(batches)))
      return false;
    Batch* batch = is_unshared ? nullptr : find_batch(link, next);
    std::optional<Batch> own;
    if (batch == nullptr) {
      own = drain_batch(now, link, stream.cursor, early_.is_active(link) ? stream_lane(link) : crdt::Lane{});
      batch = &*own;
      if (pumps_all_ && !is_unshared && batches_.size() < limits::shared_batches_max)
        batch = &batches_.emplace_back(*std::move(own));
    }
    if (batch->drained == crdt::Drained::lost) {
      if (stream.pending && !stream.sessions.empty()) return false;  // A stop would discard that heartbeat.
      ++stats_.streams_lost;
      if (!begin_refill(link)) stop_stream(now, link);
      return false;
    }
    stream.cursor = batch->to;
    send_batch(now, link, *batch);
    if (batch->drained == crdt::Drained::done) return true;
  }
}

/// Returns a cached batch that begins at the link's cursor, or null. Batches are used in order, so the search
/// begins at `next`.
Batch* Sender::find_batch(const Link& link, std::size_t& next) {
  for (; next < batches_.size(); ++next) {
    const Batch& batch = batches_[next];
    if (batch.which == changes_for(link) && batch.from == streams_[link].cursor) return &batches_[next++];
  }
  return nullptr;
}

Batch Sender::drain_batch(Now now, Link& link, const crdt::RingCursor& from, const crdt::Lane& lane) {
  Batch batch{.which = changes_for(link), .from = from, .to = from};
  std::vector<crdt::Outgoing>& records = batch.records;
  std::size_t bytes =
      link.is_paced() ? streams_[link].window.frame_bytes() : limits::records_frame_bytes_target;
  for (std::size_t shard = 0; shard < store_.shard_count() && batch.drained == crdt::Drained::done; ++shard) {
    if (!batch.to.finished(shard))
      batch.drained = store_.drain(shard, batch.to, batch.which, bytes, records, lane);
  }
  if (link.relays_neighbour()) {
    std::erase_if(records,
                  [&](const crdt::Outgoing& each) { return each.meta.stamp.origin == link.peer().origin; });
  }
  for (const crdt::Outgoing& record : records) batch.newest = std::max(batch.newest, record.meta.stamp.hlc);
  if (link.is_near() && cluster_.ownership.owners() && cluster_.ownership.is_full() &&
      !cluster_.ownership.are_keys_moving(now))
    batch.leave_out_loads(*cluster_.ownership.owners(), store_.options().key_rules);
  return batch;
}

void Sender::send_batch(Now now, Link& link, Batch& batch) {
  if (batch.records.empty()) return;
  const auto admitted = admitted_by(now, link);
  if ((admitted && batch.newest > *admitted) ||
      std::ranges::any_of(batch.records, goes_in_chunks_first(link))) {
    std::vector<crdt::Outgoing> records = batch.records;
    return send_records(now, link, records, {});
  }
  const bool is_whole = batch.for_full.empty() || !link.roles.is_full();
  if (!is_whole) {
    // The shared message omits loaded values, but this peer needs those of the keys that it owns. A second
    // message might not fit the send window, so encode one message for this peer alone.
    std::vector<crdt::Outgoing> own = batch.for_owner(link.peer().origin);
    if (!own.empty()) return send_records(now, link, own, {});
  }
  std::vector<crdt::Outgoing>& records = is_whole ? batch.records : batch.for_full;
  // The links that share a batch are all near or all far, so only a peer that understands less needs a
  // frame of its own.
  const bool needs_own =
      link.peer().max_ttls().longest() < store_.options().longest_ttl() ||
      (link.is_near() ? has_withheld_values(records, link.peer().version) : !link.takes_packed_records());
  if (needs_own) return send_frame(now, link, outbox_.encode_for(link, Records{.records = records}), records);
  Frame& frame = is_whole ? batch.frame : batch.frame_for_full;
  if (!frame) frame = encode_records(link, records, {});
  send_frame(now, link, frame, records);
}

void Sender::pump_live(Now now, Link& link) {
  do {
    if (!drain_pass(now, link)) return;
    if (streams_[link].pass_watermarks)
      heartbeat_in_turn(
          now, link, Heartbeat{.watermarks = *std::exchange(streams_[link].pass_watermarks, std::nullopt)});
  } while (link.streams.out() == Link::Out::live && begin_pass(link));
  early_.on_up_to_date(now, link);
}

void Sender::update_early(Now now, Link& link) {
  if (!link.is_established() || !link.speaks_receipts()) return;
  early_.update(now, link, streams_[link].cursor, proxy_.is_scanning(link));
  pump_due_ = pump_due_ || early_.is_active(link);
}

void Sender::pump_early(Now now, Link& link) {
  if (link.roles.role() == Role::none || streams_[link].resume_at) return;
  // If new writes alone would fill the send window, they take turns with the stream.
  if (!outbox_.can_send(link, Priority::data) || !early_.take_turn(link)) return;
  if (link.streams.out() == Link::Out::live) early_.keep_ahead_of(link, streams_[link].cursor);
  // A pass ends before the next begins, or the first shards could starve the others.
  if (!drain_early(now, link)) return;
  early_.begin_pass(link, heartbeats_.round().at);
  drain_early(now, link);
}

/// Sends the early changes of the current pass. Returns true if all of them were sent.
bool Sender::drain_early(Now now, Link& link) {
  using enum CatchUpWindow::For;
  const crdt::RingCursor& cursor = early_.cursor(link);
  for (unsigned batches = 0; cursor.next != cursor.end; ++batches) {
    if (!outbox_.can_send(link, Priority::data)) {
      early_.on_window_full(link);
      return false;
    }
    if (link.is_paced() &&
        (!is_window_open(now, link, early) || !streams_[link].may_hold_more() || is_turn_over(batches)))
      return false;
    const bool in_stream = has_lanes(link);
    Batch batch = drain_batch(now, link, cursor, early_.batch_lane(now, link, in_stream));
    early_.on_drained(now, link, in_stream, batch);
    if (in_stream) {
      hold_back(now, link, batch.records);
    } else if (const std::optional<Hlc> admitted = admitted_by(now, link)) {
      std::erase_if(batch.records,
                    [&](const crdt::Outgoing& each) { return each.meta.stamp.hlc > *admitted; });
    }
    std::erase_if(batch.records, goes_in_chunks_first(link));  // Only a stream can carry them.
    if (batch.records.empty()) continue;
    send_frame(now, link, encode_records(link, batch.records, {.early = !in_stream}), batch.records, early);
  }
  early_.end_pass(link);
  return true;
}

}  // namespace geolru::gossip
