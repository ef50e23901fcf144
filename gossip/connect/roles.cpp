// gossip/connect/roles.cpp – the part of LinkManager that assigns the links' roles and closes unneeded links.
#include "gossip/connect/link_manager.hpp"

namespace geolru::gossip {

void LinkManager::settle(Now now) {
  if (!postponed_.empty()) answer_postponed_hellos(now);
  // A leaving node has little time to deliver its last writes, so it chooses its relays immediately.
  if (cluster_.lifecycle.is_leaving() && cluster_.topology.rank_small_cluster())
    cluster_.topology.schedule_review();
  if (cluster_.topology.take_review(now) && !cluster_.lifecycle.is_closing()) update_roles(now);
  if (!cluster_.lifecycle.is_bootstrapped() && has_bootstrap_ended(now))
    cluster_.lifecycle.become_bootstrapped();
  if (!cluster_.lifecycle.is_leaving()) replication_.catch_up_client.request_if_due(now);
  if (replication_.sender.relay_if_due(now)) replication_.retention.release_streamed(now);
  replication_.handover_sender.pump_if_due(now);
  replication_.handover_receiver.pump_if_due(now);
  replication_.spare_receiver.answer_if_due();
  note_warmth(now);
  if (cluster_.lifecycle.is_leaving()) finish_leaving(now);
}

/// A catch-up from a joining neighbour proves nothing, because that neighbour may be empty too.
bool LinkManager::has_bootstrap_ended(Now now) const {
  const OwnBootstrapMilestones& copy = replication_.catch_up_client.bootstrap();
  if (!copy.has_ended()) return false;
  if (copy.has_come(OwnBootstrapMilestones::From::neighbour) || cluster_.lifecycle.is_overdue(now))
    return true;
  const auto is_incomplete = [&](const Link& link) {
    // Either clock may be ahead, so the earlier of the two times counts.
    const WallMs start = std::min(cluster_.lifecycle.started_at(), link.peer().wall);
    return !link.progress.is_quarantined() && cluster_.watermarks.of(link.peer().origin).ms() < start;
  };
  if (links_.any_established(is_incomplete)) return false;
  if (copy.has_come(OwnBootstrapMilestones::From::peer)) return true;
  const auto is_abroad = [&](const Member* member) { return member->region != options_.region; };
  return !cluster_.lifecycle.has_unresolved_seed() && !cluster_.dialer.has_untried_seed() &&
         (links_.any_established([](const Link& link) { return !link.is_near(); }) ||
          std::ranges::none_of(cluster_.peers.running_members(), is_abroad));
}

bool LinkManager::is_warm(Now now) const {
  return cluster_.lifecycle.is_warm() ||
         (cluster_.lifecycle.is_ready(now) && !replication_.handover_receiver.awaits_share(now) &&
          cluster_.fitness_monitor.refusing_seeds(now).empty() &&
          !replication_.snapshot_confirmation.delays_warmth(now) &&
          !cluster_.region_change.delays_warmth(now));
}

void LinkManager::update_roles(Now now) {
  cluster_.topology.choose_ingresses(now);
  const IngressSelector& ingresses = cluster_.topology.ingresses();
  stats_.ingress_failovers = ingresses.failovers();
  stats_.ingress_hedges = ingresses.hedges();
  for (const Origin origin : ingresses.chosen()) {
    const Member* member = cluster_.membership.find(origin);
    if (member != nullptr && !links_.with(origin)) cluster_.dialer.dial_soon(now.steady, member->address);
  }
  for (Link* each : links_.each()) {
    Link& link = *each;
    if (!link.is_established()) continue;
    if (const Role role = cluster_.topology.role_of(link); role != link.roles.role()) {
      link.roles.set_role(role);
      if (role == Role::ingress || !link.is_near()) {
        outbox_.log(now, Severity::debug, Topic::ingress, link, "writes enter ", Quoted{link.peer().region},
                    role == Role::none ? EscapedLogText{" no more through "} : EscapedLogText{" through "},
                    name_of(link));
      }
      replication_.digests.send_note(link, Request::nothing);
    }
    if (link.roles.role() == Role::none) replication_.sender.end_unneeded(now, link);
    drop_if_unneeded(now, link);
  }
  store_.set_misses_neighbour(options_.copies != 0 && cluster_.peers.misses_neighbour(now));
  cluster_.ownership.update(now);
  replication_.retention.update_streamed(now);
  cluster_.topology.on_reviewed(now);
}

void LinkManager::drop_if_unneeded(Now now, Link& link) {
  const bool is_needed =
      link.roles.role() != Role::none || link.roles.peer_role() != Role::none ||
      link.streams.out() != Link::Out::idle || replication_.sender.pushes().awaits_answer(link) ||
      replication_.catch_up_client.is_receiving(link) || replication_.transfers.is_busy(now, link) ||
      replication_.catch_up_client.resync().runs_with(link) || link.progress.is_quarantined() ||
      cluster_.clock_skew.needs_all_clocks();
  if (is_needed) link.activity.on_needed(now.steady);
  if (now.steady - link.activity.needed_at() < timing::unneeded_max) return;
  outbox_.log(now, Severity::debug, Topic::disconnected, link, "hang up on ", name_of(link),
              ": the link is not needed");
  outbox_.send(link, Goodbye{.reason = "the link is not needed"});
  close_link(now, link);
}

}  // namespace geolru::gossip
