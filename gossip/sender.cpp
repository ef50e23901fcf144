// gossip/sender.cpp – streams changes as they are made, and holds back what a peer's clock would refuse. Serialised.
#include "gossip/sender.hpp"

#include <algorithm>
#include <numeric>
#include <span>
#include <utility>

#include "gossip/timing.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

namespace {

bool has_large(std::span<const crdt::Outgoing> records) {
  return std::ranges::any_of(records,
                             [](const auto& one) { return one.block && crdt::is_large(*one.block); });
}

}  // namespace

void Sender::end_stream(Link& link) {
  abandon_walk(link);
  link.out = Link::Out::idle;
  link.held.clear();
  link.pending.reset();
  if (link.offered_at == SteadyMs::max()) link.offered_at.reset();
  if (link.tails.ended_at == SteadyMs::max()) link.tails = {};
  link.closing.reset();
  link.round_due = false;
}

void Sender::end_live(Link& link) {
  if (!link.pending || !link.pending->close.complete) return end_stream(link);
  link.out = Link::Out::idle;
  link.closing.reset();
  link.round_due = false;
}

void Sender::stop_stream(Now now, Link& link) {
  end_stream(link);
  ++link.out_stream;
  send_stopped(now, link);
}

void Sender::send_stopped(Now now, Link& link) {
  if (!outbox_.has_room(link, Say::control)) return Digests::owe(link, Ask::stopped);
  Digest digest = digests_.without_rows(link, Ask::stopped);
  digest.asks = link.asks_heard;
  digests_.complete(now, link, digest);
}

void Sender::on_refused(Now now, Link& link, const Refused& refused) {
  // Also where it is of an offer whose answer is under way: that comes after this.
  link.offered.clear();
  link.tails = {};
  // It may be the end of a catch-up that is refused: then nothing is streamed any more.
  if (refused.stream != link.out_stream) return;
  ++stats_.refused_by_peers;
  const WallMs admits = refused.stamp.hlc.ms() - Ms{refused.wait_ms};
  outbox_.log(now, Severity::warning, Topic::stamp_refused_by, link, name_of(link),
              " refuses a stamp that is ", refused.stamp.hlc.ms() - admits, " too far ahead of its clock");
  // From now on what lies too far ahead of that clock is held back here until its time comes there.
  link.clock.disproved(admits - store_.clock().drift_max(), now.steady);
  end_stream(link);
  const unsigned doublings = std::min(link.refusals++, timing::refusal_doublings_max);
  link.resume_at = now.steady + timing::refusal_wait * (1 << doublings);
}

void Sender::on_receipt(Now now, Link& link, const Receipt& receipt) {
  link.receipt_watch.on_receipt(receipt.bytes);
  link.catch_up_window.on_receipt(now.steady, receipt.bytes);
  if (link.out == Link::Out::walking) pump(now, link);
}

void Sender::forget(Now now, Link& link) {
  abandon_walk(link);
  keep_tails(now, link);
}

void Sender::pump(Now now, Link& link) {
  if (!link.is_established()) return;
  if (!link.held.empty() || link.pending) release_held(now, link);
  if (link.sends_early) pump_early(now, link);
  if (link.out == Link::Out::walking) pump_walk(now, link);
  if (link.out == Link::Out::live) pump_live(now, link);
}

void Sender::pump_all(Now now) {
  walk_looks_ = 0;
  const std::uint64_t dirty = store_.take_dirty();  // A write after this asks for a new wake-up.
  heads_.resize(store_.shard_count());
  for (std::size_t shard = 0; shard < heads_.size(); ++shard)
    heads_[shard] = store_.head(shard, (dirty >> shard & 1) != 0);
  const std::uint64_t changes = std::accumulate(heads_.begin(), heads_.end(), std::uint64_t{0});
  changes_found_ = changes - std::exchange(pumped_changes_, changes);
  if (changes_found_ == 0 && !std::exchange(pump_due_, false)) return;
  pump_due_ = false;
  pumps_all_ = true;
  for (Link& link : links_) pump(now, link);
  pumps_all_ = false;
  steps_.clear();
}

/// The highest stamp that the peer admits when it is sent now, as far as its clock is known; nullopt: it is not.
std::optional<Hlc> Sender::admitted_by(Now now, const Link& link) const {
  const auto theirs = link.clock.estimate(now.steady);
  if (!theirs) return std::nullopt;
  return Hlc::end_of(*theirs + store_.clock().drift_max() - timing::rounding);
}

/// Takes out the records that the peer would refuse as yet.
void Sender::hold_back(Now now, Link& link, std::vector<crdt::Outgoing>& records) {
  const auto admitted = admitted_by(now, link);
  if (!admitted) return;
  const auto is_admitted = [&](const crdt::Outgoing& record) { return record.meta.stamp.hlc <= *admitted; };
  const auto ahead = std::stable_partition(records.begin(), records.end(), is_admitted);
  for (auto record = ahead; record != records.end(); ++record) {
    link.held.add(std::move(*record));
    ++stats_.records_held_back;
  }
  records.erase(ahead, records.end());
  await_held(now, link);
}

void Sender::await_held(Now now, const Link& link) {
  const auto admitted = admitted_by(now, link);
  if (!admitted || link.held.empty() || link.waits) return;
  timers_.hasten(Timer::pump, now.steady + std::max(link.held.first().ms() - admitted->ms(), Ms{1}));
}

/// Sends the records whose time has come, and the close that waited for them.
void Sender::release_held(Now now, Link& link) {
  const auto admitted = admitted_by(now, link);
  std::vector<crdt::Outgoing> records;
  while (admitted && outbox_.has_room(link, Say::data)) {
    link.held.take(*admitted, limits::records_frame_bytes_target, records);
    if (records.empty()) break;
    const bool resyncing = link.out == Link::Out::walking ? !link.walk_resync_up_to.is_zero()
                                                          : link.pending && link.pending->close.resync;
    send_records(now, link, records, {.resync = resyncing, .late = true});
  }
  await_held(now, link);
  if (!link.pending || !link.held.none_before(link.pending->turn)) return;
  if (!outbox_.has_room(link, Say::control)) return;
  Close close = std::move(std::exchange(link.pending, std::nullopt)->close);
  if (close.complete) {
    // The answer to another close of the same millisecond would look the same.
    link.tails.ended_at = now.steady + (link.ping_at == now.steady ? Ms{1} : Ms{0});
    if (close.answer) note_offer(now, link);
    send_close(now, link, std::move(close));
  } else {
    send_round_close(now, link, std::move(close.closes));
  }
}

void Sender::send_records(Now now, Link& link, std::vector<crdt::Outgoing>& records, Batch batch) {
  hold_back(now, link, records);
  if (records.empty()) return;
  // A mark says that all was sent up to there; and it says so once.
  if (!link.held.empty() || batch.mark == link.walk_mark) batch.mark.clear();
  if (!batch.mark.empty()) link.walk_mark = batch.mark;
  if (link.out == Link::Out::walking && link.walk_by_anti_entropy)
    stats_.values_out_by_anti_entropy += values_in(records);
  Message message{Records{.stream = link.out_stream,
                          .resync = batch.resync,
                          .late = batch.late,
                          .wants_receipt = batch.is_paced,
                          .records = std::move(records),
                          .mark = std::move(batch.mark)}};
  const Frame frame = outbox_.encode_once(message);
  records = std::move(std::get<Records>(message).records);
  if (batch.is_paced)
    link.catch_up_window.on_sent(now.steady, link.bytes_out, link.bytes_out + frame->size());
  send_frame(now, link, frame, records);
  records.clear();
}

/// Sends the encoded form of `records`.
void Sender::send_frame(Now now, Link& link, const Frame& frame, std::span<const crdt::Outgoing> records) {
  stats_.records_out += records.size();
  stats_.values_out += values_in(records);
  if (has_large(records)) link.gives_pieces_until = now.steady + timing::piece_ask_wait;
  outbox_.send(link, frame);
  if (link.role == Role::ingress && link.speaks_receipts())
    link.receipt_watch.on_records_sent(now.steady, link.bytes_out);
}

bool Sender::begin_pass(Link& link) {
  // One close waits at a time: the next round closes what this pass sends as well.
  const bool closes = link.round_due && !link.pending;
  bool has_news = false;
  for (std::size_t shard = 0; shard < store_.shard_count(); ++shard) {
    // Links that are pumped together go up to the same place, and what is encoded for one is for all of them.
    const std::uint64_t head = closes ? round_.heads[shard] : pumps_all_ ? heads_[shard] : store_.head(shard);
    link.cursor.end[shard] = std::max(head, link.cursor.next[shard]);
    has_news = has_news || !link.cursor.finished(shard);
  }
  if (closes) {
    link.round_due = false;
    link.closing = link.is_near ? round_.closes : Stamps{{store_.self(), round_.at}};
    return true;
  }
  return has_news;
}

bool Sender::drain_pass(Now now, Link& link) {
  const auto changes = link.is_near ? crdt::Changes::own_and_relayed : crdt::Changes::own;
  const bool is_alone = link.relays_neighbour();
  std::size_t next = 0;
  for (;;) {
    if (!outbox_.has_room(link, Say::data) || !link.held.has_room()) return false;
    if (link.cursor.next == link.cursor.end) return true;  // A pass of an idle round only closes.
    Step* step = is_alone ? nullptr : find_step(link, changes, next);
    std::optional<Step> own;
    if (step == nullptr) {
      own = drain_step(link, changes);
      step = &*own;
      if (pumps_all_ && !is_alone && steps_.size() < limits::shared_steps_max)
        step = &steps_.emplace_back(*std::move(own));
    }
    link.cursor = step->to;
    send_step(now, link, *step);
    if (step->drained == crdt::Drained::done) return true;
    if (step->drained == crdt::Drained::more) continue;
    ++stats_.streams_lost;
    stop_stream(now, link);
    return false;
  }
}

/// Links that are alike make the same steps one after another.
Step* Sender::find_step(const Link& link, crdt::Changes which, std::size_t& next) {
  for (; next < steps_.size(); ++next) {
    const Step& step = steps_[next];
    if (step.which == which && step.from == link.cursor) return &steps_[next++];
  }
  return nullptr;
}

/// As much as one message takes.
Step Sender::drain_step(Link& link, crdt::Changes which) {
  Step step{.which = which, .from = link.cursor, .to = link.cursor};
  std::vector<crdt::Outgoing>& records = step.records;
  std::size_t bytes = limits::records_frame_bytes_target;
  for (std::size_t shard = 0; shard < store_.shard_count() && step.drained == crdt::Drained::done; ++shard) {
    if (!step.to.finished(shard)) step.drained = store_.drain(shard, step.to, which, bytes, records);
  }
  if (link.relays_neighbour()) {
    std::erase_if(records,
                  [&](const crdt::Outgoing& each) { return each.meta.stamp.origin == link.peer.origin; });
  }
  if (step.drained == crdt::Drained::lost) records.clear();
  for (const crdt::Outgoing& record : records) step.newest = std::max(step.newest, record.meta.stamp.hlc);
  if (link.is_near && keeping_.keepers() && keeping_.is_full()) step.leave_out_loads(*keeping_.keepers());
  return step;
}

/// The message of these records, made for the first link that is sent it.
const Frame& Sender::frame_of(Frame& frame, std::vector<crdt::Outgoing>& records) {
  if (frame) return frame;
  Message message{Records{.records = std::move(records)}};
  frame = outbox_.encode_once(message);
  records = std::move(std::get<Records>(message).records);
  return frame;
}

void Sender::send_step(Now now, Link& link, Step& step) {
  if (step.records.empty()) return;
  if (const auto admitted = admitted_by(now, link); admitted && step.newest > *admitted) {
    std::vector<crdt::Outgoing> records = step.records;
    return send_records(now, link, records, {});
  }
  const bool is_whole = step.for_full.empty() || link.has_room_for_loads;
  if (!is_whole) {
    // All in one message, since there is room for one.
    std::vector<crdt::Outgoing> own = step.for_keeper(link.peer.origin);
    if (!own.empty()) return send_records(now, link, own, {});
  }
  std::vector<crdt::Outgoing>& records = is_whole ? step.records : step.for_full;
  send_frame(now, link, frame_of(is_whole ? step.frame : step.frame_for_full, records), records);
}

void Sender::pump_live(Now now, Link& link) {
  do {
    if (!drain_pass(now, link)) return;
    if (link.closing) close_in_turn(now, link, Close{.closes = *std::exchange(link.closing, std::nullopt)});
  } while (link.out == Link::Out::live && begin_pass(link));
}

}  // namespace geolru::gossip
