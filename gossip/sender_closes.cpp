// gossip/sender_closes.cpp – tells peers up to where they hold all writes, of this node and of those that it relays. Serialised.
#include <algorithm>
#include <numeric>
#include <utility>

#include "gossip/sender.hpp"
#include "gossip/timing.hpp"

namespace geolru::gossip {

void Sender::begin_round(Now now, bool answer) {
  // Ticked before the shards are visited: each write stamped before is at or below the heads found.
  round_.at = store_.clock().tick(now.wall);
  keeping_.review_room();
  round_.closes = relayed_closes();
  store_.mark_changes(round_.heads);
  round_.changes = std::accumulate(round_.heads.begin(), round_.heads.end(), std::uint64_t{0});
  replica_.close_own_at(now, round_.at);
  crdt::raise_stamp(round_.closes, store_.self(), round_.at);
  for (Link& link : links_) {
    review_early(now, link);
    if (link.out != Link::Out::live || link.pending) acknowledge(now, link);
    if (link.out != Link::Out::live) continue;
    const bool has_news = round_.changes != link.closed_changes;
    const Ms idle_max = link.is_near ? timing::near_close_idle : timing::remote_close_idle;
    const bool is_time = now.steady - link.closed_at >= idle_max;
    link.answer_due = link.answer_due || answer || is_leaving_;
    if (answer || has_news || is_time || is_leaving_) {
      link.round_due = pump_due_ = true;
      link.closed_changes = round_.changes;
    }
  }
}

/// Tells a peer to which nothing can be closed how far its own stream has come, and what time it is: also where one of the two
/// fell silent for its clock, where each stands behind the other's floors, and where a close waits for what is held back for
/// the peer's clock. By a wrong clock it may do so for long, and by what was known of a clock that has been moved since.
void Sender::acknowledge(Now now, Link& link) {
  const bool is_idle = link.role == Role::none && link.peer_role == Role::none &&
                       link.in == Link::In::unasked && !clock_watch_.is_wrong() && !link.peer_silent;
  if (!link.is_established() || is_idle) return;
  const bool has_news = knowledge_.closed(link.peer.origin) > link.acknowledged;
  if (!has_news && now.steady - link.ping_at < timing::remote_close_idle) return;
  if (!outbox_.has_room(link, Say::control)) return;
  send_close(now, link, Close{});
}

/// Sends a close, or lets it wait for the records before it that are held back.
void Sender::close_in_turn(Now now, Link& link, Close close) {
  link.pending = Link::Pending{std::move(close), link.held.turn()};
  release_held(now, link);
}

void Sender::send_round_close(Now now, Link& link, Stamps closes) {
  if (hold_back_uncovered(link, closes)) ask_for_report(now, link);
  if (!danger_beyond(link, crdt::find_stamp(closes, store_.self())).is_zero()) {
    ++stats_.closes_withheld;
    ask_for_report(now, link);
    return acknowledge(now, link);
  }
  link.closed_at = now.steady;
  send_close(now, link, Close{.closes = std::move(closes), .answer = std::exchange(link.answer_due, false)});
}

void Sender::ask_for_report(Now now, Link& link) {
  // News of the peer may just be old: it reports, and if it really is behind, it is caught up.
  if (link.report_asked_at) return;
  link.report_asked_at = now.steady;
  digests_.send_note(link, Ask::report);
}

/// Up to where the peer may hold what was seen overwritten and forgotten here, once it is told that this node's own
/// writes are closed up to `own`. These were all sent: had any been forgotten before, the stream would be lost. Of what is
/// relayed, some may have been forgotten where it came from.
Hlc Sender::danger_beyond(const Link& link, Hlc own) {
  Hlc highest;
  for (const auto& [origin, floor] : replica_.floors()) {
    const Hlc sent = origin == store_.self() ? own : Hlc{};
    if (floor > sent && floor > link.peer_closed.find(origin)) highest = std::max(highest, floor);
  }
  return highest;
}

void Sender::on_report(Now now, Link& link) {
  if (!link.report_asked_at) return;
  link.report_asked_at.reset();
  const bool is_behind = !danger_beyond(link, knowledge_.closed(store_.self())).is_zero();
  if (link.out == Link::Out::live && is_behind) stop_stream(now, link);
  // The peer has not asked for this catch-up, so it is an offer: on a slow link a report may be older than the last one.
  Stamps closes = relayed_closes();
  if (link.out == Link::Out::live && link.takes_offer() && hold_back_uncovered(link, closes))
    start_catch_up(now, link, {}, true);
}

void Sender::send_close(Now now, Link& link, Close close) {
  close.stream = link.out_stream;
  crdt::raise_stamp(link.last_closes, link.peer.origin, {});
  for (const auto& [origin, closed] : link.last_closes) {
    if (const Hlc known = knowledge_.closed(origin); !known.is_zero())
      close.acknowledged.emplace_back(origin, known);
  }
  link.acknowledged = knowledge_.closed(link.peer.origin);
  close.wall = now.wall;
  link.ping_at = now.steady;
  close.ping = static_cast<std::uint64_t>(now.steady.time_since_epoch().count());
  // It says that all before that ping was taken, or was refused and said so.
  if (!link.owed.refused) close.pong = std::exchange(link.peer_ping, 0);
  close.held_ms = static_cast<std::uint32_t>((now.steady - link.pinged_at).count());
  outbox_.send(link, close);
}

void Sender::begin_relaying(const Link& from) {
  // Writes that this node has closed it may have had from others than this stream, and not passed on.
  const Origin origin = from.peer.origin;
  const Hlc start = knowledge_.closed(origin);
  for (Link& link : links_) {
    if (link.is_established() && link.is_near && link.peer_closed.find(origin) < start)
      learn_stamp(link.relayed_from, origin, start);
  }
}

Stamps Sender::relayed_closes() const {
  Stamps closes;
  for (const Link& link : links_) {
    if (link.in == Link::In::live && link.asked_to_relay)
      crdt::raise_stamp(closes, link.peer.origin,
                        std::min(link.own_close, knowledge_.closed(link.peer.origin)));
  }
  return closes;
}

/// Takes out closes that would pass over what the peer may lack. True if there were any.
bool Sender::hold_back_uncovered(Link& link, Stamps& closes) const {
  std::erase_if(link.relayed_from,
                [&](const auto& row) { return link.peer_closed.find(row.first) >= row.second; });
  const auto held = std::erase_if(
      closes, [&](const auto& row) { return !crdt::find_stamp(link.relayed_from, row.first).is_zero(); });
  return held != 0;
}

}  // namespace geolru::gossip
