// gossip/replication/streams/sender_backlog.cpp – keeps a backlog for another region from being sent twice.

#include "gossip/replication/streams/sender.hpp"

namespace geolru::gossip {

/// Returns true if the early changes are part of the stream. A resync must itself confirm every value.
bool Sender::has_lanes(const Link& link) const {
  const Link::Out out = link.streams.out();
  return link.is_paced() &&
         (out == Link::Out::live || (out == Link::Out::scanning && scans_[link].resync_up_to.is_zero()));
}

crdt::Lane Sender::stream_lane(const Link& link) const {
  return has_lanes(link) ? early_.stream_lane(link) : crdt::Lane{};
}

/// Returns true if the peer lacks writes of `origin` that this node's watermark covers.
bool Sender::lacks_writes_of(const Link& link, Origin origin) {
  const Hlc theirs = link.progress.watermarks().find(origin);
  return origin != link.peer().origin && watermarks_.of(origin) > theirs && store_.newest(origin) > theirs;
}

/// A catch-up of all origins includes the writes of ended writers anyway.
bool Sender::may_act_as_proxy(const Link& link) const {
  const auto& pending = streams_[link].pending;
  const bool has_ended = link.streams.out() == Link::Out::live && !(pending && pending->heartbeat.complete);
  return link.speaks_replays() && has_lanes(link) && (has_ended || !scans_[link].is_of_all());
}

/// Sends the writes of ended neighbours, and returns true if the stream may go on. The stream waits for these
/// writes, because the peer's region invites no push while a stream is late.
bool Sender::pump_proxy(Now now, Link& link) {
  if (!may_act_as_proxy(link) || scans_[link].early_scan) return true;
  std::vector<crdt::Outgoing> records;
  while (proxy_.is_scanning(link)) {
    if (!may_scan(now, link)) return false;
    scan_looks_ += proxy_.scan(now, link, streams_[link].window.frame_bytes(), records);
    send_records(now, link, records, {.wants_receipt = true});
  }
  return true;
}

void Sender::tend_proxy(Now now, Link& link) {
  if (!may_act_as_proxy(link)) return;
  if (!streams_[link].holds_records()) proxy_.checkpoint(now, link);
  if (proxy_.needs_report(now, link)) heartbeats_.request_report(now, link);
}

/// Returns true if a stream of this node to the peer's region is late. Just after a cut, that shows only in the
/// acknowledgements, because the stream has yet to begin or its writes wait in the socket.
bool Sender::has_backlog_for(Now now, const Link& peer) const {
  const WallMs lately = store_.clock().now(now.wall) - timing::acknowledged_within;
  return peer.is_paced() && links_.any_established([&](const Link& link) {
    if (link.peer().region != peer.peer().region) return false;
    const bool is_idle = link.streams.out() == Link::Out::idle;
    if (early_.is_active(link) && !is_idle) return true;
    const Hlc acknowledged = link.progress.watermarks().find(store_.self());
    const bool is_starting = now.steady - early_.live_at(link) < timing::relink_wait;
    return link.speaks_replays() && link.roles.role() == Role::ingress && is_starting &&
           !Silence{now, link}.is_quiet() && acknowledged.ms() < lately &&
           store_.newest(store_.self()) > acknowledged;
  });
}

/// A long scan also finds the writes that were made after it began, including those of the peer's own region.
/// So the scan skips what the peer reports meanwhile, as if it had begun with that report.
void Sender::narrow_scan(const Link& link) {
  CatchUpScan& catch_up = scans_[link];
  if (link.streams.out() != Link::Out::scanning || !has_lanes(link) || !catch_up.is_of_all()) return;
  if (catch_up.is_second_copy) return;
  const Stamps reported = link.progress.watermarks().sorted();
  learn_stamps(catch_up.scan.filter.watermarks, reported);
  if (catch_up.early_scan) learn_stamps(catch_up.early_scan->filter.watermarks, reported);
}

void Sender::cancel_scan(Now now, Link& link) {
  const OutboundStream& stream = streams_[link];
  const bool awaits_sessions = link.is_paced() && !stream.sessions.empty() && stream.pending &&
                               stream.pending->heartbeat.complete && !stream.pending->heartbeat.resync;
  if (!awaits_sessions && (link.streams.out() != Link::Out::scanning || !has_lanes(link))) return;
  link.receipts.on_postponed(
      now.steady);  // The pause until the next request is no reason for a second relay.
  stop_stream(now, link);
}

void Sender::end_unneeded(Now now, Link& link) {
  if (link.streams.out() == Link::Out::live) end_live(link);
  if (scans_[link].kind != CatchUpKind::push) cancel_scan(now, link);
}

/// Called when the change rings have overrun a live stream. Starts a scan for the changes from the stream's
/// cursor on, of which the peer notices nothing. Returns false if the peer must request a catch-up instead.
bool Sender::begin_refill(Link& link) {
  OutboundStream& stream = streams_[link];
  if (!link.is_paced() || stream.pending) return false;
  // The peer must relay even those writes of this node that it has received by another path.
  Stamps sent = link.progress.watermarks().sorted();
  std::erase_if(sent, [&](const auto& row) { return row.first == store_.self(); });
  crdt::raise_stamp(sent, store_.self(), stream.covered);
  crdt::Scan scan =
      store_.begin_scan({.watermarks = sent, .writer = store_.self(), .sent_before = stream.cursor.next});
  if (!unsafe_up_to(replica_.gc_horizons(), sent).is_zero()) return false;
  if (!early_.is_active(link)) early_.skip_changes(link);
  scans_[link] = {.kind = CatchUpKind::refill,
                  .scan = scan,
                  .early_scan = scan,
                  .promised = {{store_.self(), heartbeats_.round().at}}};
  stream.pass_watermarks.reset();
  link.streams.become_scanning();
  timers_.now(Timer::pump);
  return true;
}

/// Called every round. Notes whether a late stream is losing ground, and restarts one that has been overtaken.
void Sender::watch_backlog(Now now, Link& link) {
  constexpr Ms sample_interval{2'000};
  constexpr Ms repeated_max{10'000};
  OutboundStream& stream = streams_[link];
  const bool is_late = early_.is_active(link) && has_lanes(link) && link.speaks_replays();
  const bool is_live = link.streams.out() == Link::Out::live;
  if (!is_late || (!is_live && scans_[link].kind != CatchUpKind::refill)) {
    stream.trend = {};
  } else if (now.steady - stream.trend.at >= sample_interval) {
    // The cursor stands still during a refill, so the writes are counted instead.
    const auto unsent = static_cast<std::int64_t>(pumped_changes_ - stats_.records_in - stream.records);
    const OutboundStream::Trend& last = stream.trend;
    stream.trend = {now.steady, unsent, last.unsent,
                    last.unsent_before && unsent >= *last.unsent_before && unsent >= last.unsent};
  }
  // Another relay would be sent everything since the last watermark again.
  link.streams.set_losing(stream.trend.is_growing && now.steady - heartbeats_.sent_at(link) < repeated_max);
  if (!is_late || stream.is_resumed || (!is_live && scans_[link].is_of_all())) return;
  // If most of this pass has reached the peer by another path, a replay from its new watermark is shorter.
  const Hlc goal = crdt::find_stamp(
      is_live ? stream.pass_watermarks.value_or(Stamps{}) : scans_[link].promised, store_.self());
  const WallMs acknowledged = link.progress.watermarks().find(store_.self()).ms();
  if (!goal.is_zero() &&
      acknowledged - stream.covered.ms() > std::max(goal.ms() - acknowledged, timing::stream_lag_max))
    stop_stream(now, link);
}

}  // namespace geolru::gossip
