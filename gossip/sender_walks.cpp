// gossip/sender_walks.cpp – catches a peer up: a walk through the store, from the peer's mark on, and what is offered
// without being asked for. Serialised.
#include <algorithm>
#include <utility>

#include "gossip/mark.hpp"
#include "gossip/sender.hpp"
#include "gossip/timing.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

void Sender::abandon_walk(Link& link) {
  if (link.out != Link::Out::walking) return;
  link.walk = {};
  link.out = Link::Out::idle;
}

void Sender::start_catch_up(Now now, Link& link, Hlc resync_up_to, bool by_anti_entropy, const Mark& mark) {
  if (clock_watch_.is_wrong()) return stop_stream(now, link);
  link.owed.walk.reset();
  if (!outbox_.has_room(link, Say::data)) {
    link.owed.walk = {.resync_up_to = resync_up_to, .by_anti_entropy = by_anti_entropy, .from = mark};
    return;
  }
  end_stream(link);
  link.owed.stopped = false;  // the peer is to hear that a stream begins, not after that of its end
  link.resume_at.reset();
  ++link.out_stream;
  ++stats_.catch_ups;
  if (!resync_up_to.is_zero()) ++stats_.resyncs;
  const crdt::Visited visited = read_mark(mark, store_.self());
  link.walk_goes_on = !visited.heads.empty();
  if (link.walk_goes_on) ++stats_.catch_ups_resumed;
  // The walk covers what is here, and the ring what is relayed from now on. Where the walk was before, more may have
  // come since that was not relayed.
  link.relayed_from.clear();
  if (link.walk_goes_on) {
    for (const auto& [origin, close] : relayed_closes())
      learn_stamp(link.relayed_from, origin, knowledge_.closed(origin));
  }
  const Hlc behind = danger(replica_.floors(), link.peer_closed);
  link.walk_resync_up_to = resync_up_to.is_zero() ? Hlc{} : std::max(resync_up_to, behind);
  link.walk_by_anti_entropy = by_anti_entropy;
  link.walk_mark.clear();
  link.walk_closes = knowledge_.closed();
  Stamps held_there = link.peer_closed.sorted();
  if (by_anti_entropy) {
    leave_out_tails(link, held_there);
    leave_out_offered(link, held_there);
  }
  note_tails(now, link);
  link.walk = store_.begin_walk({std::move(held_there), link.walk_resync_up_to}, visited);
  link.out = Link::Out::walking;
  // After the walk began, which tells of every floor that rises under it; and before it visits anything, so that all
  // that is closed was stored by then.
  Digest digest = digests_.without_rows(link, Ask::nothing);
  digest.begins = link.out_stream;
  digest.goes_on = link.walk_goes_on;
  digest.asks = link.asks_heard;
  digests_.complete(now, link, digest);
  if (resync_up_to.is_zero() && !danger(replica_.floors(), link.peer_closed).is_zero()) {
    ++stats_.closes_withheld;
    stop_stream(now, link);
    return;
  }
  pump(now, link);
}

void Sender::pump_walk(Now now, Link& link) {
  const bool resyncing = !link.walk_resync_up_to.is_zero();
  std::vector<crdt::Outgoing> records;
  bool done = false;
  // All walks share the slots of one turn, and the oldest link comes first. If all went on evenly, each could last longer
  // than the change rings.
  while (!done && walk_looks_ < limits::slots_per_turn_max && outbox_.has_room(link, Say::data) &&
         link.held.has_room() && link.catch_up_window.is_open()) {
    // A stub dropped before its origin closed over it: this node may lack older writes of that origin, and the
    // peer is going to count them as closed with the floor. A value that they may have overwritten proves nothing.
    const Hlc doubtful = resyncing ? replica_.behind(replica_.floors()) : Hlc{};
    const std::size_t bytes =
        link.speaks_receipts() ? link.catch_up_window.frame_bytes() : limits::records_frame_bytes_target;
    done = store_.walk(link.walk, bytes, now.wall, records, doubtful);
    walk_looks_ += link.walk.looks;
    if (records.empty()) continue;
    // The end follows the last records at once: a mark would spare one message where the link is lost between the two.
    send_records(now, link, records,
                 {.resync = resyncing,
                  .is_paced = !done && link.speaks_receipts(),
                  .mark = done ? Mark{} : make_mark(store_.self(), store_.visited(link.walk))});
  }
  if (done) return finish_walk(now, link);
  // There may be millions of slots, and none that the peer lacks.
  if (walk_looks_ >= limits::slots_per_turn_max) timers_.now(Timer::pump);
}

void Sender::finish_walk(Now now, Link& link) {
  const Stamps missed = store_.end_walk(std::move(link.walk), link.cursor);
  link.out = link.role == Role::none ? Link::Out::idle : Link::Out::live;
  link.sends_early = false;
  const bool resyncing = !link.walk_resync_up_to.is_zero();
  // A stub dropped before the walk came to it: the peer must not be told that it holds what it stood for, unless it
  // drops in turn what that may have overwritten.
  if (!resyncing && !danger(missed, link.peer_closed).is_zero()) {
    ++stats_.closes_withheld;
    stop_stream(now, link);
    return;
  }
  if (link.walk_by_anti_entropy) {
    link.offered_at = SteadyMs::max();
    link.offered = std::move(link.walk_closes);
  }
  link.walk_closes = Stamps{};  // its memory, too
  Close end{.complete = true, .resync = resyncing, .floors = missed};
  end.answer = link.walk_by_anti_entropy || is_leaving_;
  close_in_turn(now, link, std::move(end));
}

/// Writes of silent origins beyond their last close were taken by the peer, and nobody can close them.
void Sender::leave_out_tails(const Link& link, Stamps& held_there) {
  if (!link.tails.are_taken) return;
  for (const auto& [origin, sent] : link.tails.sent) {
    if (store_.tail(origin, knowledge_.closed(origin)) == sent)
      crdt::raise_stamp(held_there, origin, Hlc{~std::uint64_t{0}});
  }
}

void Sender::keep_tails(Now now, Link& link) {
  if (link.tails.are_taken && !link.tails.sent.empty())
    taken_by(now, link.peer.origin).tails = std::move(link.tails);
}

void Sender::recall_tails(Link& link) {
  const auto it = taken_by_peer_.find(link.peer.origin);
  if (it != taken_by_peer_.end()) link.tails = std::exchange(it->second.tails, {});
}

/// Room for what a peer has taken; the peer that took nothing for longest is forgotten for it.
Sender::Taken& Sender::taken_by(Now now, Origin peer) {
  if (taken_by_peer_.size() >= limits::catch_ups_kept_max && !taken_by_peer_.contains(peer))
    taken_by_peer_.erase(
        std::ranges::min_element(taken_by_peer_, {}, [](const auto& one) { return one.second.at; }));
  Taken& row = taken_by_peer_[peer];
  row.at = now.steady;
  return row;
}

/// Before the walk, which passes by some of what comes meanwhile.
void Sender::note_tails(Now now, Link& link) {
  link.tails = {};
  if (link.walk_goes_on) return;  // Records that have come since where it was before are not sent yet.
  for (const Origin origin : store_.origins_held()) {  // also one that never closed anything
    if (!replica_.is_silent(now, origin)) continue;
    const auto tail = store_.tail(origin, crdt::find_stamp(link.walk_closes, origin));
    if (!tail.empty()) link.tails.sent[origin] = tail;
  }
}

/// The end of an offer is sent.
void Sender::note_offer(Now now, Link& link) {
  link.offered_at = now.steady;
  // Its answer is not told from that to another close of the same millisecond, which shows nothing.
  if (link.ping_at == now.steady) link.offered.clear();
}

void Sender::note_offered(Now now, Link& link) {
  link.offered_at.reset();
  if (link.offered.empty()) return;
  learn_stamps(taken_by(now, link.peer.origin).up_to, std::exchange(link.offered, {}));
}

/// It holds what it has taken even if it closes none of it, as where this node's clock is too late for it.
void Sender::leave_out_offered(const Link& link, Stamps& held_there) {
  const auto it = taken_by_peer_.find(link.peer.origin);
  if (it == taken_by_peer_.end()) return;
  Stamps& up_to = it->second.up_to;
  std::erase_if(up_to, [&](const auto& row) { return row.second <= link.peer_closed.find(row.first); });
  for (const auto& [origin, stamp] : up_to) crdt::raise_stamp(held_there, origin, stamp);
}

void Sender::consider_offer(Now now, Link& link) {
  const bool has_much_to_say = link.unsent >= limits::link_window_bytes / 2;
  if (clock_watch_.is_wrong() || link.out == Link::Out::walking || has_much_to_say || link.resume_at) return;
  if (!link.takes_offer()) return;
  // It has to resync, and nothing less would help it.
  if (!danger(replica_.floors(), link.peer_closed).is_zero()) return;
  // By so late a clock as this node's the peer believes no close of others.
  const auto peer_clock = link.clock.offset(now.steady, now.wall);
  const bool is_believed = !peer_clock || peer_clock->most >= -2 * store_.clock().drift_max();
  for (const auto& [origin, closed] : knowledge_.closed()) {
    const Hlc theirs = link.peer_closed.find(origin);
    const bool is_streamed = origin == store_.self() && link.out == Link::Out::live;
    if (origin == link.peer.origin || is_streamed) continue;
    const bool is_quiet = replica_.is_silent(now, origin);
    const bool lags = is_believed && closed > theirs &&
                      (is_quiet || closed.ms() - theirs.ms() > timing::lag_worth_offering);
    // Writes of a silent origin beyond its last close nobody can close: they are passed on once to each peer.
    bool has_tail = false;
    if (is_quiet && !lags) {
      const auto tail = store_.tail(origin, closed);
      const auto sent = link.tails.sent.find(origin);
      has_tail = !tail.empty() && (sent == link.tails.sent.end() || sent->second != tail);
    }
    if (!lags && !has_tail) continue;
    start_catch_up(now, link, {}, true);
    return;
  }
}

}  // namespace geolru::gossip
