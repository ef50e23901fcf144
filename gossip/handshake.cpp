// gossip/handshake.cpp – who is let in, and what a greeting tells. Serialised.
#include <algorithm>

#include "gossip/address.hpp"
#include "gossip/engine_state.hpp"

namespace geolru::gossip {

void Engine::State::greet(Now now, Link& link) {
  const crdt::StoreOptions& rules = store.options();
  const Member* own = membership.find(self());
  const bool is_lost = options.advertise.starts_with(':');  // the peer tells at which host it sees this node
  std::string address = roster.own_address();
  // A loopback address leads to this machine from here, and to the peer's own from there.
  if (is_loopback(address) && !is_loopback(link.remote)) address.clear();
  const bool is_told = own != nullptr && !own->left && own->address == address;
  if (address.empty() && is_lost) address = options.advertise;
  link.told_member = is_told ? own->stamp : Hlc{};
  link.greeted = knowledge.known();
  outbox.send(link, Hello{.cluster = options.cluster,
                          .max_ttl = rules.max_ttl,
                          .max_drift = rules.max_drift,
                          .origin = self(),
                          .region = options.region,
                          .name = options.name,
                          .address = address,
                          .wall = now.wall,
                          .seen_as = link.remote,
                          .member_stamp = link.told_member,
                          .lifetime = is_told ? own->lifetime : Ms{},
                          .began = roster.began(),
                          .origins_hash = link.greeted->hash,
                          .capacity = capacity_of(store.options())});
}

std::optional<Words> Engine::State::mismatch(const Hello& hello) const {
  const crdt::StoreOptions& rules = store.options();
  const auto differs = [](const Words& what, const auto& theirs, const auto& ours) {
    return Words{what, " differs: ", theirs, " there, ", ours, " here"};
  };
  const auto versions = [](std::uint32_t lowest, std::uint32_t highest) {
    return lowest == highest ? Words{highest} : Words{lowest, " to ", highest};
  };
  if (hello.version < protocol_version_lowest || hello.version_lowest > protocol_version) {
    return differs(Words{"protocol version"}, versions(hello.version_lowest, hello.version),
                   versions(protocol_version_lowest, protocol_version));
  }
  if (hello.cluster != options.cluster)
    return differs(Words{"cluster"}, Quoted{hello.cluster}, Quoted{options.cluster});
  if (hello.max_ttl != rules.max_ttl) return differs(Words{"max_ttl"}, hello.max_ttl, rules.max_ttl);
  if (hello.max_drift != rules.max_drift)
    return differs(Words{"max_drift"}, hello.max_drift, rules.max_drift);
  return std::nullopt;
}

void Engine::State::on_hello(Now now, Link& link, const Hello& hello) {
  if (link.phase != Link::Phase::greeting) {
    reject(now, link.id, &EngineStats::rejected_out_of_turn, "a second greeting");
    return;
  }
  link.peer = hello;
  link.clock.heard(hello.wall, now.steady);
  link.is_near = hello.region == options.region;
  if (const std::optional<Words> reason = mismatch(hello)) {
    refuse_handshake(now, link, *reason);
    return;
  }
  if (hello.origin == self()) {
    // Both ends are here. The one that dialled has to learn it, from the other's greeting.
    if (!link.dialled) greet(now, link);
    if (const auto wait = dialer.misled(now.steady, link.id)) {
      outbox.log(now, Severity::info, Topic::led_to_self, link.remote, link.remote,
                 " leads to this node itself: it is dialled again in ", *wait, ", when another may answer");
      connector.dial_shared(now);
    }
    close_link(now, link.id, false);
    return;
  }
  if (topology.is_cut(hello.region)) {
    close_link(now, link.id, false);
    return;
  }
  if (!link.dialled) greet(now, link);
  links.establish(link);
  roster.note_answer(now, link);
  connector.note_answer(now, link);
  if (settle_duplicate(now, link)) on_established(now, link);
}

void Engine::State::refuse_handshake(Now now, Link& link, const Words& reason) {
  ++stats.refused_handshakes;
  const bool is_of_horizon = reason.text().starts_with("max_");
  const Words line{
      "refuse ", name_of(link), ": ", reason,
      is_of_horizon ? Words{". All nodes need the same value. If a deploy changes it, call clear() after the "
                            "last old node has stopped: old and new nodes miss each other's invalidations"}
                    : Words{}};
  outbox.log(now, Severity::warning, Topic::node_refused, link, line);
  health.on_refusal(now, line);
  // The other side is to see by itself what differs, and so to tell its own value as the one that is there.
  if (!link.dialled) greet(now, link);
  outbox.send(link, Goodbye{.reason = reason.text()});
  close_link(now, link.id, true);
}

bool Engine::State::settle_duplicate(Now now, Link& link) {
  // There may be several others, where each side dialled by several addresses.
  std::vector<const Link*> others;
  for (const auto& [origin, each] : links.established()) {
    if (origin == link.peer.origin && each != &link) others.push_back(each);
  }
  for (const Link* other : others) {
    // Both sides dialled: the link that the smaller origin dialled stays. One side dialled twice: it drops the newer one
    // itself.
    const bool is_newer_mine = link.dialled && other->dialled;
    const bool is_newer_theirs = !link.dialled && !other->dialled;
    if (is_newer_theirs) continue;
    const bool stays = !is_newer_mine && link.dialled == (self() < link.peer.origin);
    close_link(now, stays ? other->id : link.id, false);
    if (!stays) return false;
  }
  return true;
}

void Engine::State::on_established(Now now, Link& link) {
  ++stats.links_opened;
  outbox.log(now, Severity::info, Topic::connected, link, "connected with ", name_of(link), " in ",
             Quoted{link.peer.region});
  if (!std::exchange(ever_linked, true)) {
    outbox.log(now, Severity::info, Topic::joined, link, "joined cluster ", Quoted{options.cluster}, " by ",
               name_of(link));
  }
  // The peer's digest tells whether it needs to hear of the others, too.
  const Member* own = membership.find(self());
  if (own != nullptr && own->stamp != link.told_member)
    outbox.send(link, Members{.members = {*own}, .are_news = true});
  learn_greeted(now, link);
  link.needed_at = now.steady;
  // The first writes of a new node must go to an ingress, or the peer would not pass them on.
  if (topology.rank_small_cluster()) topology.choose(now);
  link.role = topology.role_of(link);
  sender.on_established(now, link);
  digests.send(now, link, Ask::nothing);
  topology_due = true;
}

/// News that a greeting brings along: the peer's own register, and whether it knows of the same origins.
void Engine::State::learn_greeted(Now now, Link& link) {
  const Hello& hello = link.peer;
  if (hello.origins_hash != link.greeted->hash) link.greeted.reset();
  if (hello.member_stamp.is_zero()) return;
  const Member member{.origin = hello.origin,
                      .stamp = hello.member_stamp,
                      .lifetime = hello.lifetime,
                      .began = hello.began,
                      .region = hello.region,
                      .name = hello.name,
                      .address = hello.address.starts_with(':') ? Address{} : hello.address,
                      .capacity = hello.capacity};
  roster.on_members(now, link, {.members = {member}, .are_news = true});
}

void Engine::State::on_goodbye(Now now, Link& link, const Goodbye& goodbye) {
  if (goodbye.reason.starts_with(Goodbye::rejected)) dialer.offended(now.steady, link.id, link.peer.origin);
  if (link.is_established()) {
    outbox.log(now, Severity::info, Topic::peer_hung_up, link, name_of(link),
               " hangs up: ", Quoted{goodbye.reason});
    if (goodbye.leaving) watermark_requests.on_peer_leaving(now, link);
  } else {
    ++stats.refused_handshakes;
    const Words line{name_of(link), " refuses this node: ", Quoted{goodbye.reason}};
    outbox.log(now, Severity::warning, Topic::refused_by, link, line);
    health.on_refusal(now, line);
  }
  close_link(now, link.id, !link.is_established());
}

}  // namespace geolru::gossip
