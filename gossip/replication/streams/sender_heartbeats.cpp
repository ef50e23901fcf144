// gossip/replication/streams/sender_heartbeats.cpp – sends heartbeats with this node's own and relayed watermarks.
#include <algorithm>
#include <numeric>
#include <utility>

#include "gossip/replication/streams/sender.hpp"

namespace geolru::gossip {

void Sender::begin_round(Now now, bool answer, Audience audience, Hlc awaited) {
  answer = answer || cluster_.lifecycle.is_leaving();
  // The clock ticks before the ring heads are read, so the heads include every write with an earlier stamp.
  round_.at = store_.clock().tick(now.wall);
  round_.watermarks = relayed_watermarks(now);
  store_.read_heads(round_.heads);
  round_.changes = std::accumulate(round_.heads.begin(), round_.heads.end(), std::uint64_t{0});
  replica_.advance_own_to(now, round_.at);
  crdt::raise_stamp(round_.watermarks, store_.self(), round_.at);
  for (Link& link : links_) {
    if (audience == Audience::neighbours && !link.is_near()) continue;
    if (!awaited.is_zero() && link.confirmed(store_.self()) >= awaited) continue;
    update_early(now, link);
    if (link.streams.out() != Link::Out::live || streams_[link].pending || streams_[link].sends_early)
      acknowledge(now, link);
    if (link.streams.out() != Link::Out::live) continue;
    const bool has_news = round_.changes != heartbeats_[link].sent_changes;
    const Ms idle_max = link.is_near() ? timing::near_heartbeat_idle : timing::remote_heartbeat_idle;
    const bool is_time = now.steady - heartbeats_[link].sent_at >= idle_max;
    heartbeats_[link].answer_due = heartbeats_[link].answer_due || answer;
    if (answer || has_news || is_time) {
      heartbeats_[link].round_due = pump_due_ = true;
      heartbeats_[link].sent_changes = round_.changes;
    }
  }
}

void Sender::request_watermark(const Link& link) {
  heartbeats_[link].sent_at = SteadyMs{};
  heartbeats_[link].sent_changes = 0;
}

/// Sends a heartbeat with only acknowledgements and the time. It keeps the clock estimates fresh while no
/// watermark can be sent, for example because a clock is wrong or records are held back. With a stale
/// estimate, those states could last long after the clock is fixed.
void Sender::acknowledge(Now now, Link& link) {
  const bool is_idle = link.roles.role() == Role::none && link.roles.peer_role() == Role::none &&
                       link.streams.in() == Link::In::unrequested && !cluster_.clock_watch.is_wrong() &&
                       !link.progress.is_quarantined();
  if (!link.is_established() || is_idle) return;
  const bool has_news = watermarks_.of(link.peer().origin) > heartbeats_[link].acknowledged;
  if (!has_news && now.steady - link.clock.last_ping_at() < timing::remote_heartbeat_idle) return;
  if (!outbox_.can_send(link, Priority::control)) return;
  send_heartbeat(now, link, Heartbeat{});
}

/// Sends a heartbeat as soon as all records that were held back before it have been sent.
void Sender::heartbeat_in_turn(Now now, Link& link, Heartbeat heartbeat) {
  streams_[link].pending = OutboundStream::Pending{std::move(heartbeat), streams_[link].held.turn(),
                                                   streams_[link].sessions.turn()};
  release_held(now, link);
}

void Sender::send_round_heartbeat(Now now, Link& link, Stamps watermarks) {
  streams_[link].covered = std::max(streams_[link].covered, crdt::find_stamp(watermarks, store_.self()));
  streams_[link].is_resumed = false;
  if (hold_back_uncovered(link, watermarks)) request_report(now, link);
  if (!unsafe_beyond(link, crdt::find_stamp(watermarks, store_.self())).is_zero()) {
    ++stats_.closes_withheld;
    request_report(now, link);
    return acknowledge(now, link);
  }
  heartbeats_[link].sent_at = now.steady;
  learn_stamps(watermarks, proxy_.watermarks_for(link));
  send_heartbeat(now, link,
                 Heartbeat{.watermarks = std::move(watermarks),
                           .answer = std::exchange(heartbeats_[link].answer_due, false)});
}

void Sender::request_report(Now now, Link& link) {
  // The peer seems to lack writes, but its last reported watermarks may be old. Ask once for fresh ones.
  if (heartbeats_[link].report_requested_at) return;
  heartbeats_[link].report_requested_at = now.steady;
  digests_.send_note(link, Request::report);
}

/// Returns the stamp of the newest write that this node has forgotten and the peer may lack, or zero. Local
/// writes up to `own` count as delivered, because the stream stops if one is forgotten before it is sent.
/// Writes that this node relays have no such guarantee.
Hlc Sender::unsafe_beyond(const Link& link, Hlc own) {
  Hlc highest;
  for (const auto& [origin, gc_horizon] : replica_.gc_horizons_above(link)) {
    const Hlc sent = origin == store_.self() ? own : Hlc{};
    if (gc_horizon > sent) highest = std::max(highest, gc_horizon);
  }
  return highest;
}

void Sender::on_report(Now now, Link& link) {
  narrow_scan(link);
  if (!std::exchange(heartbeats_[link].report_requested_at, std::nullopt)) return;
  const bool is_behind = !unsafe_beyond(link, watermarks_.of(store_.self())).is_zero();
  if (link.streams.out() == Link::Out::live && is_behind) stop_stream(now, link);
  if (may_act_as_proxy(link)) proxy_.on_report(now, link);
  // If the peer still lacks writes that this node received before it began to relay, send them in a push. Do
  // so only once the previous push is acknowledged, since on a slow link this digest may predate it.
  Stamps watermarks = relayed_watermarks(now);
  if (link.streams.out() == Link::Out::live && takes_push(link) && hold_back_uncovered(link, watermarks))
    start_catch_up(now, link, {}, CatchUpKind::push);
}

void Sender::send_heartbeat(Now now, Link& link, Heartbeat heartbeat) {
  heartbeat.stream = streams_[link].id;
  heartbeats_[link].acknowledged = watermarks_.of(link.peer().origin);
  for (const auto& [origin, streamed] : link.progress.streamed()) {
    if (const Hlc known = watermarks_.of(origin); !known.is_zero())
      heartbeat.acknowledged.emplace_back(origin, known);
  }
  if (!heartbeats_[link].acknowledged.is_zero())
    crdt::raise_stamp(heartbeat.acknowledged, link.peer().origin, heartbeats_[link].acknowledged);
  heartbeat.awaits_value = transfers_.oldest_awaited(link);
  if (options_.serves_followers && link.is_near())
    barrier_.complete(link, heartbeats_[link].acknowledged, heartbeat);
  heartbeat.holds_all = (link.is_near() || heartbeat.resync) && replica_.completeness().holds_all();
  if (link.streams.out() == Link::Out::scanning)
    heartbeat.scanned_percent = static_cast<std::uint8_t>(100 * scans_[link].scan.share());
  if (link.speaks_spares()) {
    const std::uint64_t lacked = replica_.values_lacked();
    heartbeat.lacks_values =
        std::exchange(heartbeats_[link].values_lacked, lacked) != lacked || store_.has_evicted();
  }
  // Echoing the peer's last heartbeat tells the peer that all records before it were accepted. So omit the
  // echo while the message that refuses one of them is still waiting to be sent.
  link.clock.next_ping(now, !link.window.deferred().refused, heartbeat);
  outbox_.send(link, heartbeat);
}

void Sender::begin_relaying(const Link& from) {
  // This node never relayed the peer's earlier writes, so note which neighbours may still lack them.
  const Origin origin = from.peer().origin;
  const Hlc start = watermarks_.of(origin);
  for (Link& link : links_) {
    if (link.is_established() && link.is_near() && link.progress.watermarks().find(origin) < start)
      learn_stamp(heartbeats_[link].relayed_from, origin, start);
  }
}

/// Neighbours take each listed writer for one whose stream arrives. So a silent writer is left out, and a writer
/// whose catch-up has not ended is listed with a watermark of zero.
Stamps Sender::relayed_watermarks(Now now) const {
  Stamps watermarks;
  for (const Link& link : links_) {
    // A push can make a stream live without a request, so the last request may be older than the peer's role.
    if (!is_streaming_in(now, link) || !link.relays()) continue;
    crdt::raise_stamp(watermarks, link.peer().origin, Hlc{});
    if (link.streams.in() == Link::In::live && link.streams.is_relay_requested())
      crdt::raise_stamp(watermarks, link.peer().origin,
                        std::min(link.streams.peer_watermark(), watermarks_.of(link.peer().origin)));
  }
  return watermarks;
}

/// Removes the watermark of each relayed origin for which the peer may lack writes from before this node
/// began to relay. Returns true if any watermark was removed.
bool Sender::hold_back_uncovered(Link& link, Stamps& watermarks) {
  std::erase_if(heartbeats_[link].relayed_from,
                [&](const auto& row) { return link.progress.watermarks().find(row.first) >= row.second; });
  const auto held = std::erase_if(watermarks, [&](const auto& row) {
    return !crdt::find_stamp(heartbeats_[link].relayed_from, row.first).is_zero();
  });
  return held != 0;
}

}  // namespace geolru::gossip
