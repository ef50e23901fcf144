#include "gossip/connect/own_clock_and_writer_id_guard.hpp"

#include <format>

namespace geolru::gossip {

OwnClockAndWriterIdGuard::OwnClockAndWriterIdGuard(Context& context, Now now, ClusterState& cluster,
                                                   Replication& replication, LinkManager& link_manager)
    : Component{context}, cluster_{cluster}, replication_{replication}, link_manager_{link_manager} {
  if (const std::optional<SavedState>& restored = options_.restart.restored) {
    replication_.replica.advance_watermarks(now, restored->watermarks);
    stats_.entries_restored = store_.stats().live;
  }
  replication_.replica.advance_own(now);
  cluster_.membership_gossip.new_incarnation(now);
  log_start(now);
}

void OwnClockAndWriterIdGuard::new_incarnation(Now now, const std::string& why, Keep keep) {
  const Member* member = cluster_.membership.find(store_.self());
  if (member != nullptr && !cluster_.clock_skew.is_wrong()) {
    Member last = *member;
    last.stamp = store_.clock().tick(now.wall);
    last.left = true;
    if (cluster_.membership.merge(last, store_.clock().now(now.wall)))
      cluster_.membership_gossip.announce(last);
  }
  if (keep == Keep::nothing) cluster_.fitness_monitor.on_emptying(now);
  for (Link* link : links_.each()) link_manager_.disconnect(now, *link, "it begins a new life");
  replication_.sender.start_over();
  replication_.catch_up_client.start_over();
  link_manager_.departure().on_new_origin();
  Origin fresh = Origin::none;
  while (fresh == Origin::none) fresh = Origin{random_.next()};
  if (keep == Keep::everything) {
    store_.new_incarnation(fresh);
  } else {
    store_.begin_from_nothing(fresh, now.wall);
    ++stats_.lives_from_nothing;
    cluster_.watermarks = Watermarks{};
    // An emptied store forgets any stub, like one without peers, until it is told what to keep.
    replication_.replica.start_from_nothing();
    replication_.replica.completeness().give_up();
    replication_.retention.start_from_nothing(now);
    replication_.transfers.clear();
    replication_.catch_up_client.start_from_nothing();
    replication_.snapshot_confirmation.start_from_nothing();
    replication_.handover_receiver.start_over();
  }
  replication_.spare_sender.start_over();
  outbox_.log(now, Severity::warning, Topic::new_incarnation, std::string_view{}, "begin a new life as ",
              fresh, ": ", why);
  replication_.replica.advance_own(now);
  ++stats_.lives;
  cluster_.membership_gossip.new_incarnation(now);
}

/// Peers can push the hybrid clock at most `max_drift` ahead of the wall time, so a lead of twice that means
/// that this node's own clock was wrong. Its writes would then beat newer ones. A small lead is waited out,
/// and a larger one empties the store. A cache without peers has no such conflicts.
void OwnClockAndWriterIdGuard::check_own_clock(Now now) {
  if (!store_.options().replicated) return;
  const Ms ahead = store_.clock().ahead_of(now.wall);
  if (ahead <= 2 * store_.clock().max_drift()) return;
  if (ahead <= OwnClockQuarantine::lead_max) {
    if (cluster_.clock_skew.wait_out_lead(now)) enter_quarantine(now);
    return;
  }
  new_incarnation(now, std::format("its hybrid clock is {} ms ahead of its wall time", ahead.count()),
                  Keep::nothing);
}

void OwnClockAndWriterIdGuard::check_clock(Now now) {
  const OwnClockQuarantine::Change change = cluster_.clock_skew.on_tick(now);
  if (change == OwnClockQuarantine::Change::quarantined) enter_quarantine(now);
  if (change == OwnClockQuarantine::Change::recovered) end_quarantine(now);
}

void OwnClockAndWriterIdGuard::enter_quarantine(Now now) {
  ++stats_.clock_outlier_times;
  replication_.replica.advance_own_to_last_write(now);
  for (Link& link : links_) {
    if (!link.is_established()) continue;
    link.roles.set_role(Role::none);
    replication_.sender.stop_stream(now, link);
  }
}

void OwnClockAndWriterIdGuard::end_quarantine(Now now) {
  cluster_.topology.schedule_review();
  outbox_.log(now, Severity::warning, Topic::own_clock, std::string_view{},
              "this node's clock agrees with the others' again: it sends what it held back");
  cluster_.membership_gossip.write_self(now, false);
}

void OwnClockAndWriterIdGuard::on_clock_step(Now now, const ClockStep& step) {
  log_step(now, step);
  if (step.fate != ClockStep::Fate::followed) return;
  ++stats_.clock_steps_followed;
  check_own_clock(now);
  // The jump of the clock may have made this node's membership record expire, so renew the record.
  cluster_.membership_gossip.write_self(now, cluster_.lifecycle.is_leaving());
}

void OwnClockAndWriterIdGuard::log_start(Now now) {
  EscapedLogText how{" as a local cache"};
  if (!options_.advertise.empty() || !options_.seeds.empty()) {
    std::string seeds;
    for (const std::string& seed : options_.seeds) seeds += (seeds.empty() ? "" : ", ") + seed;
    how = EscapedLogText{" in cluster ",
                         Quoted{options_.cluster},
                         ", reached at ",
                         options_.advertise.empty() ? EscapedLogText{"no address"}
                         : options_.advertise.starts_with(':')
                             ? EscapedLogText{options_.advertise, " of its host"}
                             : EscapedLogText{options_.advertise},
                         ", seeds: ",
                         seeds.empty() ? EscapedLogText{"none"} : EscapedLogText{seeds}};
  }
  outbox_.log(now, Severity::info, Topic::started, std::string_view{}, "started ", Quoted{options_.name},
              " of region ", Quoted{options_.region}, how, ", origin ", store_.self());
}

void OwnClockAndWriterIdGuard::log_step(Now now, const ClockStep& step) {
  const EscapedLogText clock{"the system's clock was moved by ", step.by};
  switch (step.fate) {
    case ClockStep::Fate::followed:
      return outbox_.log(now, Severity::info, Topic::clock_followed, std::string_view{}, clock,
                         ", and is followed");
    case ClockStep::Fate::unsettled:
      return outbox_.log(now, Severity::warning, Topic::clock_not_followed, "unsettled", clock,
                         ", and is not followed before it has stayed there for ",
                         DisciplinedWallClock::step_settles);
    case ClockStep::Fate::peers_contradict:
      return outbox_.log(now, Severity::warning, Topic::clock_not_followed, "peers", clock,
                         ", and is not followed: the median of the peers' clocks agrees with this node");
  }
}

}  // namespace geolru::gossip
