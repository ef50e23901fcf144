// gossip/replication/sender_scans.cpp – scans the store to send catch-ups, resyncs and anti-entropy pushes.
#include <algorithm>
#include <utility>

#include "gossip/replication/resume_token.hpp"
#include "gossip/replication/sender.hpp"

namespace geolru::gossip {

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
  CatchUpScan& catch_up = scans_[link];
  if (clock_watch_.is_wrong()) return stop_stream(now, link);
  Outbox::defer(link).catch_up.reset();
  if (!outbox_.can_send(link, Priority::data)) {
    Outbox::defer(link).catch_up = {.resync_up_to = resync_up_to, .is_push = is_push, .from = resume_token};
    return;
  }
  end_stream(link);
  Outbox::defer(link).stopped = false;  // Cancel an unsent "stopped": it would end the new stream.
  streams_[link].resume_at.reset();
  ++streams_[link].id;
  ++stats_.catch_ups;
  if (!resync_up_to.is_zero()) ++stats_.resyncs;
  const crdt::Visited visited = read_resume_token(resume_token, store_.self());
  const bool is_resumed = !visited.heads.empty();
  if (is_resumed) ++stats_.catch_ups_resumed;
  // `relayed_from` withholds an origin's watermark while the peer may lack writes from before this node began
  // to relay that origin. A full scan sends those writes, so nothing needs to be withheld. A resumed scan may
  // skip some, so the watermarks are withheld until the peer reports having the writes.
  heartbeats_[link].relayed_from.clear();
  if (is_resumed) {
    for (const auto& [origin, watermark] : relayed_watermarks())
      learn_stamp(heartbeats_[link].relayed_from, origin, watermarks_.of(origin));
  }
  const Hlc behind = unsafe_up_to(replica_.gc_horizons_above(link), link.progress.watermarks());
  catch_up.resync_up_to = resync_up_to.is_zero() ? Hlc{} : std::max(resync_up_to, behind);
  catch_up.is_push = is_push;
  catch_up.sent_token.clear();
  Stamps held_there = link.progress.watermarks().sorted();
  if (is_push) leave_out_delivered(link, held_there);
  // Record which writes of dead nodes this scan will deliver. Do so before it starts, since it may miss
  // writes that arrive later. A resumed scan skips part of the store, so it is credited with none of them.
  pushes_.on_begin(link, is_resumed ? PushHistory::Orphans{} : orphans(now),
                   is_push ? watermarks_.all() : Stamps{}, is_push);
  catch_up.scan = store_.begin_scan({std::move(held_there), catch_up.resync_up_to}, visited);
  link.streams.become_scanning();
  // Build the digest after begin_scan(): a write forgotten earlier then shows in the digest's GC horizons,
  // and one forgotten later is reported by the scan. Build the digest before pump() starts scanning, so that
  // the scan finds every write that the digest's watermarks promise.
  Digest digest = digests_.without_rows(link, Request::nothing);
  digest.begins = streams_[link].id;
  digest.resumes = is_resumed;
  digest.requests = streams_[link].requests;
  digests_.complete(now, link, digest);
  if (resync_up_to.is_zero() &&
      !unsafe_up_to(replica_.gc_horizons_above(link), link.progress.watermarks()).is_zero()) {
    ++stats_.closes_withheld;
    stop_stream(now, link);
    return;
  }
  pump(now, link);
}

void Sender::pump_scan(Now now, Link& link) {
  CatchUpScan& catch_up = scans_[link];
  const bool resyncing = !catch_up.resync_up_to.is_zero();
  std::vector<crdt::Outgoing> records;
  bool done = false;
  // All scans share one budget of slots per turn of the event loop, and the oldest link uses it first. If all
  // scans advanced evenly, each would take so long that the ring buffers of changes could overflow meanwhile.
  while (!done && scan_looks_ < limits::slots_per_turn_max && outbox_.can_send(link, Priority::data) &&
         streams_[link].held.has_space() && catch_up.window.is_open()) {
    // This node may have missed overwrites whose stubs are gone, so its values up to `unsafe` may be stale. A
    // resync must not confirm them, or the peer would keep them too.
    const Hlc unsafe = resyncing ? replica_.unsafe_up_to(replica_.gc_horizons()) : Hlc{};
    const std::size_t bytes =
        link.speaks_receipts() ? catch_up.window.frame_bytes() : limits::records_frame_bytes_target;
    done = store_.scan(catch_up.scan, bytes, now.wall, records, unsafe);
    scan_looks_ += catch_up.scan.looks;
    if (records.empty()) continue;
    // The last records carry no resume token, because the end of the catch-up follows them at once.
    send_records(now, link, records,
                 {.resync = resyncing,
                  .wants_receipt = !done && link.speaks_receipts(),
                  .resume_token = done ? ResumeToken{}
                                       : make_resume_token(store_.self(), store_.visited(catch_up.scan))});
  }
  if (done) return finish_scan(now, link);
  // A scan may visit millions of slots without sending anything, so a timer continues it.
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
  // `missed` describes the writes that the store forgot before the scan reached them. If the peer may lack
  // one, stop, because ending the catch-up would tell the peer that it has them all. A resync may end, since
  // the peer then drops every old value that this node did not confirm.
  if (!resyncing && !unsafe_up_to(missed, link.progress.watermarks()).is_zero()) {
    ++stats_.closes_withheld;
    stop_stream(now, link);
    return;
  }
  Heartbeat end{.complete = true, .resync = resyncing, .gc_horizons = missed};
  end.answer = scans_[link].is_push || is_leaving_;
  heartbeat_in_turn(now, link, std::move(end));
}

/// Summarises, for each node that seems dead, the stored writes that it made after its last watermark.
PushHistory::Orphans Sender::orphans(Now now) const {
  PushHistory::Orphans all;
  for (const Origin origin : replica_.recent_writers()) {  // Includes origins that never sent a watermark.
    if (!replica_.is_stalled(now, origin)) continue;
    if (const auto summary = store_.orphan_summary(origin, watermarks_.of(origin)); !summary.empty())
      all[origin] = summary;
  }
  return all;
}

/// A push skips each origin's writes up to its stamp in `held_there`. Raises those stamps so that the push
/// also skips the writes that the peer confirmed after earlier catch-ups.
void Sender::leave_out_delivered(const Link& link, Stamps& held_there) {
  const PushHistory::Delivered* delivered = pushes_.delivered_to(link);
  if (delivered == nullptr) return;
  for (const auto& [origin, stamp] : delivered->up_to) crdt::raise_stamp(held_there, origin, stamp);
  for (const auto& [origin, summary] : delivered->orphans) {
    if (store_.orphan_summary(origin, watermarks_.of(origin)) == summary)
      crdt::raise_stamp(held_there, origin, Hlc{~std::uint64_t{0}});
  }
}

/// Returns true if the peer has answered the last push, and no resync is about to end. Digests sent before
/// that answer still show the old lag, so on a slow link each of them would start another push.
bool Sender::takes_push(const Link& link) const {
  return !pushes_.awaits_answer(link) &&
         !(streams_[link].pending && streams_[link].pending->heartbeat.resync);
}

void Sender::consider_push(Now now, Link& link) {
  const bool is_busy = link.window.unsent() >= limits::link_window_bytes / 2;
  if (clock_watch_.is_wrong() || link.streams.out() == Link::Out::scanning || is_busy ||
      streams_[link].resume_at)
    return;
  if (!takes_push(link)) return;
  // A push cannot help a peer that lacks writes whose stubs this node has dropped. That peer needs a resync.
  if (!unsafe_up_to(replica_.gc_horizons_above(link), link.progress.watermarks()).is_zero()) return;
  // If this node's clock is over 2 × max_drift ahead of the peer's, the peer ignores its watermarks for other
  // origins. A push then cannot reduce the lag that the peer reports.
  const auto peer_clock = link.clock.peer().offset(now.steady, now.wall);
  const bool is_believed = !peer_clock || peer_clock->most >= -2 * store_.clock().drift_max();
  const Stamps reported = link.progress.watermarks().sorted();
  auto next = reported.begin();
  for (const auto& [origin, ours] : watermarks_.all()) {
    while (next != reported.end() && next->first < origin) ++next;
    const Hlc theirs = std::max(next != reported.end() && next->first == origin ? next->second : Hlc{},
                                link.progress.watermarks().floor());
    if (theirs >= ours && !replica_.recent_writers().contains(origin)) continue;
    const bool is_streamed = origin == store_.self() && link.streams.out() == Link::Out::live;
    if (origin == link.peer().origin || is_streamed) continue;
    const bool is_stalled = replica_.is_stalled(now, origin);
    const bool lags =
        is_believed && ours > theirs && (is_stalled || ours.ms() - theirs.ms() > timing::lag_worth_pushing);
    if (!lags) {
      // A dead node's last writes lie above its final watermark, so watermarks cannot show whether the peer
      // has them. Push those writes once.
      if (!is_stalled) continue;
      const auto summary = store_.orphan_summary(origin, ours);
      if (summary.empty() || pushes_.has_sent(link, origin, summary)) continue;
    }
    start_catch_up(now, link, {}, true);
    return;
  }
  if (may_lack_unmarked_orphans(now, link)) start_catch_up(now, link, {}, true);
}

/// Returns true if the peer has not been sent the writes of a node that died before either side had a watermark
/// for it. Without a watermark, only the age of its last write shows that the node has fallen silent.
bool Sender::may_lack_unmarked_orphans(Now now, const Link& link) const {
  // The end of a catch-up may still bring the watermark.
  if (links_.any_established([](const Link& each) { return each.streams.in() == Link::In::requested; }))
    return false;
  const StampColumn& theirs = link.progress.watermarks();
  return std::ranges::any_of(replica_.recent_writers(), [&](Origin origin) {
    if (!watermarks_.of(origin).is_zero() || theirs.find(origin) > theirs.floor() ||
        origin == store_.self() || links_.with(origin) != nullptr)
      return false;
    const auto summary = store_.orphan_summary(origin, {});
    return !summary.empty() && now.wall - summary.newest.ms() >= timing::unreachable_after &&
           !pushes_.has_sent(link, origin, summary);
  });
}

}  // namespace geolru::gossip
