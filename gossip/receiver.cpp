// gossip/receiver.cpp – the inbound half of a link: merging what arrives, refusing what may not be, and believing closes.
// Serialised.
#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "gossip/engine_state.hpp"

namespace geolru::gossip {
namespace {

/// So many records are prepared for before the first of them is merged.
constexpr std::size_t records_at_once = 16;

}  // namespace

void Engine::State::receive(Now now, Link& link, std::span<const std::byte> payload) {
  const auto decoded = decode(payload, {store.options().max_ttl, store.options().hash_seed});
  if (decoded.has_unknown_fields) ++stats.skipped_fields;
  if (const auto* message = std::get_if<Received>(&decoded)) return act_on(now, link, *message);
  if (const auto* rejected = std::get_if<Rejected>(&decoded))
    return reject(now, link.id, &EngineStats::rejected_nonsense,
                  "it sends what makes no sense: " + rejected->reason);
  if (!link.is_established())
    return reject(now, link.id, &EngineStats::rejected_out_of_turn, "it speaks before greeting");
  ++stats.skipped_messages;
}

/// A kind of message that is not dealt with here does not compile.
struct Engine::State::Dispatch {
  State& s;
  Now now;
  Link& link;

  void operator()(const Hello& hello) const { s.on_hello(now, link, hello); }
  void operator()(const Goodbye& goodbye) const { s.on_goodbye(now, link, goodbye); }
  void operator()(const Members& members) const { s.roster.on_members(now, link, members); }
  void operator()(const Digest& digest) const { s.on_digest(now, link, digest); }
  void operator()(const ReceivedRecords& records) const { s.on_records(now, link, records); }
  void operator()(const Close& close) const { s.on_close(now, link, close); }
  void operator()(const Refused& refused) const { s.sender.on_refused(now, link, refused); }
  void operator()(const Receipt& receipt) const { s.sender.on_receipt(now, link, receipt); }
  void operator()(const WatermarkRequest& request) const {
    s.watermark_requests.on_request(now, link, request);
  }
  void operator()(const Fetch& fetch) const { s.fetcher.on_fetch(now, link, fetch); }
  void operator()(const ReceivedFetched& fetched) const {
    if (fetched.whole) return s.auditor.mend(now, link, fetched.records);
    s.fetcher.on_fetched(now, link, fetched);
  }
  void operator()(const ReceivedClaim& claim) const { s.rights.on_claim(now, link, claim); }
  void operator()(const Audit& audit) const { s.auditor.on_audit(now, link, audit); }
  void operator()(const ReceivedVersions& versions) const { s.auditor.on_versions(now, link, versions); }
  void operator()(const PieceAsk& ask) const { s.transfers.on_piece_ask(now, link, ask); }
  void operator()(const ReceivedPiece& piece) const { s.on_piece(now, link, piece); }
};

void Engine::State::act_on(Now now, Link& link, const Received& message) {
  const bool greets = std::holds_alternative<Hello>(message) || std::holds_alternative<Goodbye>(message);
  if (!greets && !link.is_established())
    return reject(now, link.id, &EngineStats::rejected_out_of_turn, "it speaks before greeting");
  std::visit(Dispatch{*this, now, link}, message);
}

void Engine::State::on_piece(Now now, Link& link, const ReceivedPiece& piece) {
  const auto ended = transfers.on_piece(now, link, piece);
  if (!ended) return;
  relaying_due = relaying_due || ended->is_relayed;
  fetcher.end(now, ended->hash, ended->is_here);
  transfers.go_on(now, link);
}

bool Engine::State::take_rows(Now now, Link& link, const Digest& digest) {
  origin_room.make_for_numbers(now);
  if (!digest.known.empty()) {
    // Both first digests are on their way at the same time, so the greetings are what they agree on.
    if (!link.greeted || link.heard_digest || link.greeted->origins.size() != digest.known.size()) {
      reject(now, link.id, &EngineStats::rejected_out_of_turn,
             "its digest is of origins that it did not greet with");
      return false;
    }
    Stamps closed;
    for (std::size_t i = 0; i < digest.known.size(); ++i)
      closed.emplace_back(link.greeted->origins[i], digest.known[i]);
    link.peer_closed.learn(closed);
  }
  link.heard_digest = true;
  if (link.told_digest) link.greeted.reset();
  link.peer_closed.learn(digest.closed);
  learn_stamps(link.peer_floors, digest.floors);
  if (digest.begins != 0) asker.on_begin(link, digest);
  return true;
}

void Engine::State::on_digest(Now now, Link& link, const Digest& digest) {
  asker.hasten();
  take_role(now, link, digest.role);
  if (std::exchange(link.peer_silent, digest.silent) != digest.silent) topology_due = true;
  if (!take_rows(now, link, digest)) return;
  if (digest.ask != Ask::report) sender.on_report(now, link);
  if (digest.members_hash != membership.hash()) roster.send_members(now, link);
  switch (digest.ask) {
    case Ask::nothing:
      break;
    case Ask::offer:
      sender.consider_offer(now, link);
      break;
    case Ask::catch_up:
      ++link.asks_heard;
      sender.start_catch_up(now, link, {}, false, digest.mark);
      break;
    case Ask::resync:
      ++link.asks_heard;
      sender.start_catch_up(now, link, digest.resync_up_to, false, digest.mark);
      break;
    case Ask::stopped:
      asker.on_stopped(now, link, digest);
      break;
    case Ask::report:
      digests.send(now, link, Ask::nothing);
      break;
  }
}

bool Engine::State::skips(const Link& link, std::uint32_t stream) {
  return stream < link.in_stream || link.refused_stream == stream;
}

void Engine::State::refuse(Now now, Link& link, std::uint32_t stream, const Stamp& stamp) {
  ++stats.refused_stamps;
  link.refused_stream = stream;
  const Ms ahead = stamp.hlc.ms() - now.wall;
  const Ms wait = std::clamp(ahead - store.clock().drift_max(), Ms{1}, Ms{0xffffffff});
  if (ahead > store.clock().drift_max()) {
    outbox.log(now, Severity::warning, Topic::stamp_refused, link, "refuse a stamp of ", name_of(link),
               " that is ", ahead, " ahead of this node's clock");
  } else {
    outbox.log(now, Severity::warning, Topic::stamp_refused, link, "refuse a write of ", stamp.origin,
               " from ", name_of(link), ": too many nodes have written here to tell one more apart");
  }
  send_refused(link, {.stream = stream, .stamp = stamp, .wait_ms = static_cast<std::uint32_t>(wait.count())});
}

void Engine::State::send_refused(Link& link, const Refused& refused) {
  if (outbox.has_room(link, Say::control)) return outbox.send(link, refused);
  link.owed.refused = refused;  // a stream that was refused before has ended
}

void Engine::State::refuse_record(Now now, Link& link, const ReceivedRecords& received,
                                  const crdt::Meta& meta) {
  refusals.note({.hash = meta.hash, .version = meta.version(), .from = link.peer.name});
  store.void_loads(meta);
  // Early changes belong to no stream. The stream brings them again, and is refused then.
  if (!received.early) refuse(now, link, link.in_stream, meta.stamp);
}

void Engine::State::send_receipt(Link& link) {
  link.receipt_due = false;
  if (outbox.has_room(link, Say::control)) return outbox.send(link, Receipt{link.bytes_in});
  link.owed.receipt = true;
}

/// Tells each peer that may use this node as its ingress that its records, or a part of a frame, were read.
void Engine::State::send_due_receipts() {
  for (const auto& [origin, link] : links.established()) {
    const bool may_relay = link->speaks_receipts() && (!link->is_near || link->peer.address.empty());
    if (may_relay && (link->receipt_due || link->heard_at > link->framed_at)) send_receipt(*link);
  }
}

void Engine::State::on_records(Now now, Link& link, const ReceivedRecords& received) {
  const std::uint32_t stream = received.stream != 0 ? received.stream : link.begun_stream;
  link.receipt_due = true;
  if (received.wants_receipt) send_receipt(link);
  if (!received.early) {
    if (skips(link, stream)) return;
    link.in_stream = stream;
    link.asked_at = now.steady;
  }
  const bool is_live = received.early || link.in == Link::In::live;
  crdt::ApplyRules rules = replica.rules_for(link, received.late);
  if (received.resync && asker.resyncs_with(link)) rules.confirms = asker.confirming();
  const crdt::Provenance in_bulk = received.resync ? crdt::Provenance::resynced : crdt::Provenance::caught_up;
  relaying_due = relaying_due || rules.relay;
  for (std::size_t i = 0; i < received.records.size(); ++i) {
    const crdt::Incoming& record = received.records[i];
    if (i % records_at_once == 0) {
      const std::size_t count = std::min(received.records.size() - i, records_at_once);
      std::array<crdt::KeyHash, records_at_once> next;
      for (std::size_t each = 0; each < count; ++each) next[each] = received.records[i + each].meta.hash;
      store.prepare_writes(std::span{next}.first(count));
    }
    ++stats.records_in;
    if (record.has_value || record.large_bytes != 0) ++stats.values_in;
    const Stamp& stamp = record.meta.stamp;
    const bool is_its_own = stamp.origin == link.peer.origin;
    const crdt::Provenance came = !is_live     ? in_bulk
                                  : is_its_own ? crdt::Provenance::streamed
                                               : crdt::Provenance::relayed;
    const auto admitted = store.clock().admit(stamp.hlc, now.wall);
    if (!admitted) {
      refuse_record(now, link, received, record.meta);
      return;
    }
    rules.provenance = came;
    rules.is_from_afar = is_live && !(is_its_own && link.is_near);
    const crdt::Applied applied = replica.take(now, link, record, *admitted, rules, received.late);
    if (record.large_bytes != 0) transfers.await_value(now, link, record, {.is_relayed = rules.relay});
    const bool is_news = applied == crdt::Applied::stored || applied == crdt::Applied::stubbed;
    if (is_news && stamp.origin == self() && stamp.hlc > crdt::find_stamp(replica.floors(), self())) {
      begin_life(now, "somebody else writes as this origin", Keep::everything);
      return;
    }
    switch (applied) {
      case crdt::Applied::stored:
        ++stats.records_stored;
        break;
      case crdt::Applied::stubbed:
        ++stats.records_stubbed;
        break;
      case crdt::Applied::unchanged:
        ++stats.records_unchanged;
        break;
      case crdt::Applied::forgettable:
        ++stats.records_forgettable;
        break;
      case crdt::Applied::outdated:
        break;  // not left by the loop above
      case crdt::Applied::refused:
        refuse_record(now, link, received, record.meta);
        return;
    }
  }
  if (!received.early) asker.note_mark(link, received);
}

void Engine::State::take_closes(Now now, Link& link, const Close& close) {
  origin_room.make_for_numbers(now);
  link.in_stream = close.stream;
  if (!close.complete && close.stream != link.live_stream) return;
  std::optional<CatchUp> promised;
  if (close.complete && link.promised && link.promised->stream == close.stream) promised = link.promised;
  // Its closes are only true for a node that has dropped what the resync did not confirm.
  if (close.resync && (!promised || !promised->resync || !asker.resyncs_with(link))) {
    if (promised) link.promised.reset();
    return;
  }
  if (close.resync) learn_stamps(promised->floors, close.floors);
  for (const auto& [origin, floor] : close.resync ? promised->floors : close.floors) {
    if (!store.clock().admit(floor, now.wall)) return refuse(now, link, close.stream, {floor, origin});
  }
  Stamps closes = promised ? promised->closes : Stamps{};
  learn_stamps(closes, close.closes);
  // By so late a clock the sender may have forgotten what others wrote and what lives here.
  const Hlc theirs = std::max(Hlc::at(close.wall), crdt::find_stamp(closes, link.peer.origin));
  if (theirs > replica.admissible_at(now).trusted)
    std::erase_if(closes, [&](const auto& row) { return row.first != link.peer.origin; });
  if (close.complete) {
    link.promised.reset();
    link.asked_from.reset();
  }
  link.peer_closed.learn(closes);
  link.own_close = std::max(link.own_close, crdt::find_stamp(closes, link.peer.origin));
  link.live_stream = close.stream;
  if (!close.complete && !close.closes.empty()) link.last_closes = close.closes;
  if (close.resync) {
    promised->closes = std::move(closes);
    return asker.begin_ending(now, std::move(*promised), close.stream);
  }
  if (asker.ends_resync_with(link)) return asker.close_at_end(closes);  // once the rest is done
  // This node relays from here on what it relays; noted before it knows what the catch-up closes.
  if (close.complete && link.relays()) sender.begin_relaying(link);
  replica.close_known(now, closes);
  if (close.complete) asker.complete_catch_up(now, link, promised && promised->relayed);
}

void Engine::State::on_close(Now now, Link& link, const Close& close) {
  ++closes_in;
  if (crdt::find_stamp(close.acknowledged, self()) > link.peer_closed.find(self())) link.refusals = 0;
  link.peer_closed.learn(close.acknowledged);
  link.peer_ping = close.ping;
  link.pinged_at = now.steady;
  const auto steady = static_cast<std::uint64_t>(now.steady.time_since_epoch().count());
  if (close.pong != 0 && close.pong <= steady) {
    const SteadyMs answered{Ms{static_cast<Ms::rep>(close.pong)}};
    link.tails.are_taken = link.tails.are_taken || answered >= link.tails.ended_at;
    if (link.offered_at &&
        close.pong >= static_cast<std::uint64_t>(link.offered_at->time_since_epoch().count()))
      sender.note_offered(now, link);
    take_round_trip(now, link, close, steady - close.pong);
  } else {
    link.clock.heard(close.wall, now.steady);
  }
  // The peer's clock may have been put right.
  sender.await_held(now, link);
  if (!skips(link, close.stream)) take_closes(now, link, close);
  if (close.answer) answer_close(now, link);
}

/// `elapsed` since the ping that the close answers. Both sides round to milliseconds: a short way may seem to have taken
/// less than no time. An answer that was held for longer than it took says that this node stood still, and its clock with
/// it, as in a virtual machine that is paused: such an answer may be as old as the pause is long.
void Engine::State::take_round_trip(Now now, Link& link, const Close& close, std::uint64_t elapsed) {
  if (close.held_ms > elapsed + 2) return link.clock.disproved(close.wall, now.steady);
  const Ms round_trip{static_cast<Ms::rep>(elapsed - std::min<std::uint64_t>(close.held_ms, elapsed))};
  link.clock.measured(close.wall, now.steady, round_trip);  // however long: less would be a guess
  link.round_trip = std::min(round_trip, timing::round_trip_max);
}

void Engine::State::answer_close(Now now, Link& link) {
  if (outbox.has_room(link, Say::control)) return sender.send_close(now, link, Close{});
  link.owed.close = true;
}

}  // namespace geolru::gossip
