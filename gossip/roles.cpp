// gossip/roles.cpp – acts on the topology: who streams to whom, and which links are not needed any more. Serialised.
#include <utility>

#include "gossip/engine_state.hpp"

namespace geolru::gossip {

/// Does what inputs have made due, once they are taken.
void Engine::State::settle(Now now) {
  // A large cluster is reviewed once a millisecond at most, as thousands of dials may fail at once. The next round looks
  // again.
  const bool is_soon = membership.size() > members_short && now.steady == topology_reviewed_at;
  // A node that leaves has no time to wait for the next round before it picks its ingresses.
  if (departure.has_begun()) topology_due = topology.rank_small_cluster() || topology_due;
  if (!is_soon && std::exchange(topology_due, false) && !departure.is_closing()) review_topology(now);
  if (!departure.has_begun()) asker.review(now);
  if (asker.ever_caught_up()) health.on_caught_up();
  if (std::exchange(relaying_due, false)) {
    sender.pump_all(now);
    backlog.release_streamed(now);
  }
  watermark_requests.answer_due(now);
  if (departure.has_begun()) finish_leaving(now);
}

void Engine::State::review_topology(Now now) {
  topology_reviewed_at = now.steady;
  topology.choose(now);
  const Ingresses& ingresses = topology.ingresses();
  stats.ingress_failovers = ingresses.failovers();
  stats.ingress_hedges = ingresses.hedges();
  for (const Origin origin : ingresses.chosen()) {
    if (links.with(origin) != nullptr) continue;
    if (const Member* member = membership.find(origin)) dialer.hurry(now.steady, member->address);
  }
  for (Link* each : links.each()) {
    Link& link = *each;
    if (!link.is_established()) continue;
    if (const Role role = topology.role_of(link); role != link.role) {
      link.role = role;
      if (role == Role::ingress || !link.is_near) {
        outbox.log(now, Severity::debug, Topic::ingress, link, "writes enter ", Quoted{link.peer.region},
                   role == Role::none ? Words{" no more through "} : Words{" through "}, name_of(link));
      }
      // A peer that is not streamed to any more hears of it by others. A catch-up goes on to its end: a resync
      // waits for that.
      if (role == Role::none && link.out == Link::Out::live) sender.end_live(link);
      digests.send_note(link, Ask::nothing);
    }
    drop_if_unneeded(now, link);
  }
  keeping.review(now);
  backlog.review_streamed(now);
  topology_due = false;
}

void Engine::State::drop_if_unneeded(Now now, Link& link) {
  const bool is_needed = link.role != Role::none || link.peer_role != Role::none ||
                         link.out != Link::Out::idle || link.offered_at || link.is_catching_up() ||
                         link.gives || now.steady < link.gives_pieces_until || asker.resyncs_with(link) ||
                         link.peer_silent || clock_watch.is_wrong();
  if (is_needed) link.needed_at = now.steady;
  if (now.steady - link.needed_at < timing::unneeded_max) return;
  outbox.log(now, Severity::debug, Topic::hung_up, link, "hang up on ", name_of(link),
             ": the link is not needed");
  outbox.send(link, Goodbye{.reason = "the link is not needed"});
  close_link(now, link.id, false);
}

void Engine::State::take_role(Now now, Link& link, Role role) {
  const Role before = std::exchange(link.peer_role, role);
  if (before == role) return;
  health.on_streams_changed(now);
  if (asker.resyncs_with(link)) return;
  if (role == Role::none) {
    link.in = Link::In::unasked;
  } else if (link.in != Link::In::unasked) {
    // Writes that are to be relayed are streamed anew: some of them have come already and were kept.
    asker.ask(now, link, Ask::catch_up);
  }
}

}  // namespace geolru::gossip
