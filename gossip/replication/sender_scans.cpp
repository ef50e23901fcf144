// gossip/replication/sender_scans.cpp – catches a peer up: a walk through the store, from the peer's mark on, and what is offered
// without being asked for. Serialised.
#include <algorithm>
#include <utility>

#include "gossip/core/timing.hpp"
#include "gossip/replication/resume_token.hpp"
#include "gossip/replication/sender.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

void Sender::abandon_scan(Link& link) {
  if (link.streams.out() != Link::Out::scanning) return;
  scans_[link].scan = {};
  link.streams.become_idle();
}

void Sender::on_catch_up_request(Now now, Link& link, Hlc resync_up_to, const ResumeToken& resume_token) {
  ++streams_[link].requests;
  start_catch_up(now, link, resync_up_to, false, resume_token);
}

void Sender::start_catch_up(Now now, Link& link, Hlc resync_up_to, bool is_push,
                            const ResumeToken& resume_token) {
  if (clock_watch_.is_wrong()) return stop_stream(now, link);
  Outbox::defer(link).catch_up.reset();
  if (!outbox_.can_send(link, Priority::data)) {
    Outbox::defer(link).catch_up = {.resync_up_to = resync_up_to, .is_push = is_push, .from = resume_token};
    return;
  }
  end_stream(link);
  Outbox::defer(link).stopped = false;  // the peer is to hear that a stream begins, not after that of its end
  streams_[link].resume_at.reset();
  ++streams_[link].id;
  ++stats_.catch_ups;
  if (!resync_up_to.is_zero()) ++stats_.resyncs;
  const crdt::Visited visited = read_resume_token(resume_token, store_.self());
  scans_[link].is_resumed = !visited.heads.empty();
  if (scans_[link].is_resumed) ++stats_.catch_ups_resumed;
  // The walk covers what is here, and the ring what is relayed from now on. Where the walk was before, more may have
  // come since that was not relayed.
  heartbeats_[link].relayed_from.clear();
  if (scans_[link].is_resumed) {
    for (const auto& [origin, heartbeat] : relayed_watermarks())
      learn_stamp(heartbeats_[link].relayed_from, origin, watermarks_.of(origin));
  }
  const Hlc behind = unsafe_up_to(replica_.gc_horizons(), link.progress.watermarks());
  scans_[link].resync_up_to = resync_up_to.is_zero() ? Hlc{} : std::max(resync_up_to, behind);
  scans_[link].is_push = is_push;
  scans_[link].sent_token.clear();
  scans_[link].watermarks = watermarks_.all();
  Stamps held_there = link.progress.watermarks().sorted();
  if (is_push) {
    leave_out_orphans(link, held_there);
    leave_out_pushed(link, held_there);
  }
  note_orphans(now, link);
  scans_[link].scan = store_.begin_scan({std::move(held_there), scans_[link].resync_up_to}, visited);
  link.streams.become_scanning();
  // After the walk began, which tells of every floor that rises under it; and before it visits anything, so that all
  // that is closed was stored by then.
  Digest digest = digests_.without_rows(link, Request::nothing);
  digest.begins = streams_[link].id;
  digest.resumes = scans_[link].is_resumed;
  digest.requests = streams_[link].requests;
  digests_.complete(now, link, digest);
  if (resync_up_to.is_zero() && !unsafe_up_to(replica_.gc_horizons(), link.progress.watermarks()).is_zero()) {
    ++stats_.closes_withheld;
    stop_stream(now, link);
    return;
  }
  pump(now, link);
}

void Sender::pump_scan(Now now, Link& link) {
  const bool resyncing = !scans_[link].resync_up_to.is_zero();
  std::vector<crdt::Outgoing> records;
  bool done = false;
  // All walks share the slots of one turn, and the oldest link comes first. If all went on evenly, each could last longer
  // than the change rings.
  while (!done && scan_looks_ < limits::slots_per_turn_max && outbox_.can_send(link, Priority::data) &&
         streams_[link].held.has_room() && scans_[link].window.is_open()) {
    // A stub dropped before its origin closed over it: this node may lack older writes of that origin, and the
    // peer is going to count them as closed with the floor. A value that they may have overwritten proves nothing.
    const Hlc doubtful = resyncing ? replica_.behind(replica_.gc_horizons()) : Hlc{};
    const std::size_t bytes =
        link.speaks_receipts() ? scans_[link].window.frame_bytes() : limits::records_frame_bytes_target;
    done = store_.scan(scans_[link].scan, bytes, now.wall, records, doubtful);
    scan_looks_ += scans_[link].scan.looks;
    if (records.empty()) continue;
    // The end follows the last records at once: a mark would spare one message where the link is lost between the two.
    send_records(
        now, link, records,
        {.resync = resyncing,
         .is_paced = !done && link.speaks_receipts(),
         .resume_token =
             done ? ResumeToken{} : make_resume_token(store_.self(), store_.visited(scans_[link].scan))});
  }
  if (done) return finish_scan(now, link);
  // There may be millions of slots, and none that the peer lacks.
  if (scan_looks_ >= limits::slots_per_turn_max) timers_.now(Timer::pump);
}

void Sender::finish_scan(Now now, Link& link) {
  const Stamps missed = store_.end_scan(std::move(scans_[link].scan), streams_[link].cursor);
  if (link.roles.role() == Role::none) {
    link.streams.become_idle();
  } else {
    link.streams.become_live();
  }
  streams_[link].sends_early = false;
  const bool resyncing = !scans_[link].resync_up_to.is_zero();
  // A stub dropped before the walk came to it: the peer must not be told that it holds what it stood for, unless it
  // drops in turn what that may have overwritten.
  if (!resyncing && !unsafe_up_to(missed, link.progress.watermarks()).is_zero()) {
    ++stats_.closes_withheld;
    stop_stream(now, link);
    return;
  }
  if (scans_[link].is_push) {
    pushes_[link].pushed_at = SteadyMs::max();
    pushes_[link].pushed = std::move(scans_[link].watermarks);
  }
  scans_[link].watermarks = Stamps{};  // its memory, too
  Heartbeat end{.complete = true, .resync = resyncing, .gc_horizons = missed};
  end.answer = scans_[link].is_push || is_leaving_;
  heartbeat_in_turn(now, link, std::move(end));
}

/// Writes of silent origins beyond their last close were taken by the peer, and nobody can close them.
void Sender::leave_out_orphans(const Link& link, Stamps& held_there) {
  if (!pushes_[link].orphans.are_taken) return;
  for (const auto& [origin, sent] : pushes_[link].orphans.sent) {
    if (store_.orphan_summary(origin, watermarks_.of(origin)) == sent)
      crdt::raise_stamp(held_there, origin, Hlc{~std::uint64_t{0}});
  }
}

void Sender::keep_orphans(Now now, Link& link) {
  if (pushes_[link].orphans.are_taken && !pushes_[link].orphans.sent.empty())
    taken_by(now, link.peer().origin).orphans = std::move(pushes_[link].orphans);
}

void Sender::recall_orphans(Link& link) {
  const auto it = taken_by_peer_.find(link.peer().origin);
  if (it != taken_by_peer_.end()) pushes_[link].orphans = std::exchange(it->second.orphans, {});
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
void Sender::note_orphans(Now now, Link& link) {
  pushes_[link].orphans = {};
  if (scans_[link].is_resumed) return;  // Records that have come since where it was before are not sent yet.
  for (const Origin origin : store_.origins_held()) {  // also one that never closed anything
    if (!replica_.is_stalled(now, origin)) continue;
    const auto tail = store_.orphan_summary(origin, crdt::find_stamp(scans_[link].watermarks, origin));
    if (!tail.empty()) pushes_[link].orphans.sent[origin] = tail;
  }
}

/// The end of an offer is sent.
void Sender::note_push(Now now, Link& link) {
  pushes_[link].pushed_at = now.steady;
  // Its answer is not told from that to another close of the same millisecond, which shows nothing.
  if (link.clock.last_ping_at() == now.steady) pushes_[link].pushed.clear();
}

/// Returns true if the peer has answered the last push, and no resync is about to end. Until that answer the peer's digests
/// do not reflect what it was sent, so on a slow link the pushes would never end.
bool Sender::takes_push(const Link& link) const {
  return !pushes_[link].pushed_at && !(streams_[link].pending && streams_[link].pending->heartbeat.resync);
}

void Sender::on_pong(Now now, Link& link, SteadyMs sent_at) {
  pushes_[link].orphans.are_taken =
      pushes_[link].orphans.are_taken || sent_at >= pushes_[link].orphans.ended_at;
  if (pushes_[link].pushed_at && sent_at >= *pushes_[link].pushed_at) note_pushed(now, link);
}

void Sender::note_pushed(Now now, Link& link) {
  pushes_[link].pushed_at.reset();
  if (pushes_[link].pushed.empty()) return;
  learn_stamps(taken_by(now, link.peer().origin).up_to, std::exchange(pushes_[link].pushed, {}));
}

/// It holds what it has taken even if it closes none of it, as where this node's clock is too late for it.
void Sender::leave_out_pushed(const Link& link, Stamps& held_there) {
  const auto it = taken_by_peer_.find(link.peer().origin);
  if (it == taken_by_peer_.end()) return;
  Stamps& up_to = it->second.up_to;
  std::erase_if(up_to,
                [&](const auto& row) { return row.second <= link.progress.watermarks().find(row.first); });
  for (const auto& [origin, stamp] : up_to) crdt::raise_stamp(held_there, origin, stamp);
}

void Sender::consider_push(Now now, Link& link) {
  const bool has_much_to_say = link.window.unsent() >= limits::link_window_bytes / 2;
  if (clock_watch_.is_wrong() || link.streams.out() == Link::Out::scanning || has_much_to_say ||
      streams_[link].resume_at)
    return;
  if (!takes_push(link)) return;
  // It has to resync, and nothing less would help it.
  if (!unsafe_up_to(replica_.gc_horizons(), link.progress.watermarks()).is_zero()) return;
  // By so late a clock as this node's the peer believes no close of others.
  const auto peer_clock = link.clock.peer().offset(now.steady, now.wall);
  const bool is_believed = !peer_clock || peer_clock->most >= -2 * store_.clock().drift_max();
  for (const auto& [origin, closed] : watermarks_.all()) {
    const Hlc theirs = link.progress.watermarks().find(origin);
    const bool is_streamed = origin == store_.self() && link.streams.out() == Link::Out::live;
    if (origin == link.peer().origin || is_streamed) continue;
    const bool is_quiet = replica_.is_stalled(now, origin);
    const bool lags =
        is_believed && closed > theirs && (is_quiet || closed.ms() - theirs.ms() > timing::lag_worth_pushing);
    // Writes of a silent origin beyond its last close nobody can close: they are passed on once to each peer.
    bool has_orphans = false;
    if (is_quiet && !lags) {
      const auto tail = store_.orphan_summary(origin, closed);
      const auto sent = pushes_[link].orphans.sent.find(origin);
      has_orphans = !tail.empty() && (sent == pushes_[link].orphans.sent.end() || sent->second != tail);
    }
    if (!lags && !has_orphans) continue;
    start_catch_up(now, link, {}, true);
    return;
  }
}

}  // namespace geolru::gossip
