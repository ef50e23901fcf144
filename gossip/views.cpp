// gossip/views.cpp – what the engine can be asked. Serialised.
#include <algorithm>

#include "gossip/engine_state.hpp"

namespace geolru::gossip {
namespace {

Liveness liveness(bool left, Ms silent) {
  if (left) return Liveness::left;
  if (silent >= timing::unreachable_after) return Liveness::unreachable;
  return silent >= timing::suspect_after ? Liveness::suspect : Liveness::alive;
}

}  // namespace

MemberView Engine::State::view_of(Now now, const Member& member) const {
  const Origin origin = member.origin;
  MemberView view{.origin = origin, .name = member.name, .region = member.region, .address = member.address};
  view.self = origin == self();
  view.liveness = liveness(member.left, freshness.quiet_for(now, origin));
  view.since = member.began;
  view.lag = view.self ? Ms{0} : freshness.lag_of(now, origin);
  if (const Link* link = links.with(origin)) {
    view.linked = true;
    view.round_trip = link->round_trip;
    view.congestion = link->congestion;
    view.held_back = link->held.size();
    if (const auto offset = link->clock.offset(now.steady, now.wall)) view.clock_offset = offset->middle();
  }
  return view;
}

std::vector<MemberView> Engine::members(Now now) const {
  const State& s = *state_;
  std::vector<MemberView> views;
  for (const auto& [origin, member] : s.membership.all()) views.push_back(s.view_of(now, member));
  // Where clocks are far apart a register may end here before it is rewritten there.
  if (s.membership.find(s.self()) == nullptr) {
    views.push_back(s.view_of(now, {.origin = s.self(),
                                    .began = s.roster.began(),
                                    .region = s.options.region,
                                    .name = s.options.name,
                                    .address = s.roster.own_address()}));
  }
  for (const auto& [origin, link] : s.links.established()) {
    const Hello& peer = link->peer;
    if (s.links.with(origin) != link || peer.member_stamp.is_zero()) continue;
    if (s.membership.find(origin) != nullptr) continue;
    const auto has_place = [&](const auto& entry) {  // a later life of it
      return entry.second.name == peer.name && entry.second.region == peer.region;
    };
    if (std::ranges::any_of(s.membership.all(), has_place)) continue;
    views.push_back(
        s.view_of(now, {.origin = origin, .began = peer.began, .region = peer.region, .name = peer.name}));
  }
  return views;
}

std::map<std::string, RegionStaleness> Engine::staleness(Now now) const {
  return state_->freshness.staleness(now);
}

Health Engine::health(Now now) const { return state_->health.report(now); }

bool Engine::is_ready(Now now) const { return state_->health.is_ready(now); }

bool Engine::has_applied(Now now, const Stamp& write) const {
  const State& s = *state_;
  // Watermarks are dropped once all that they cover has expired.
  const bool has_expired = write.hlc.ms() + s.store.options().retention() < s.store.clock().now(now.wall);
  return has_expired || write.origin == s.self() || write.hlc <= s.knowledge.closed(write.origin);
}

Engine::Acknowledged Engine::acknowledged(const Stamp& written) const {
  std::set<std::string> regions;
  std::set<Origin> neighbours;  // For a moment, two links may lead to one member.
  for (const Link& link : state_->links) {
    if (!link.is_established() || link.peer_closed.find(written.origin) < written.hlc) continue;
    if (link.peer.region != state_->options.region) {
      regions.insert(link.peer.region);
    } else if (link.peer.origin != state_->self()) {
      neighbours.insert(link.peer.origin);
    }
  }
  return {.regions = regions.size(), .neighbours = neighbours.size()};
}

std::uint64_t Engine::acknowledgements() const { return state_->closes_in; }

std::vector<Origin> Engine::keepers() const {
  std::vector<Origin> origins;
  const crdt::Keepers* keepers = state_->keeping.keepers();
  if (keepers == nullptr) return origins;
  for (const crdt::Keepers::Member& member : keepers->members()) origins.push_back(member.origin);
  return origins;
}

const Stamps& Engine::closed() const { return state_->knowledge.closed(); }

std::uint64_t Engine::closed_revision() const { return state_->knowledge.revision(); }

Stamps Engine::closed_since(std::uint64_t revision) const {
  Stamps risen;
  state_->knowledge.for_each_since(revision,
                                   [&](Origin origin, Hlc closed) { risen.emplace_back(origin, closed); });
  return risen;
}

const EngineStats& Engine::stats() const { return state_->stats; }

Ms Engine::clock_offset() const { return state_->clock_watch.peers().middle(); }

PeerMedian Engine::peers_clock(Now now) const { return state_->clock_watch.peers(now); }

std::size_t Engine::clocks_apart() const { return state_->clock_watch.clocks_apart(); }

bool Engine::clock_is_wrong() const { return state_->clock_watch.is_wrong(); }

std::vector<Engine::LinkView> Engine::links() const {
  std::vector<LinkView> views;
  for (const Link& link : state_->links) {
    views.push_back({.id = link.id,
                     .peer = link.peer.name,
                     .region = link.peer.region,
                     .origin = link.peer.origin,
                     .bytes_in = link.bytes_in,
                     .bytes_out = link.bytes_out,
                     .unsent = link.unsent,
                     .live_in = link.in == Link::In::live,
                     .live_out = link.out == Link::Out::live});
  }
  return views;
}

std::optional<Engine::Refusal> Engine::refusal(crdt::KeyHash hash) const {
  return state_->refusals.find(hash);
}

std::string_view Engine::check() const {
  const State& s = *state_;
  std::string_view wrong;
  const auto holds = [&](std::string_view problem) {
    wrong = problem;
    return problem.empty();
  };
  for (const Link& link : s.links) {
    if (!holds(link.held.check())) return wrong;
  }
  const bool holds_all = holds(s.links.check()) && holds(s.links.origins().check()) &&
                         holds(s.outbox.check(s.links)) && holds(s.knowledge.check()) &&
                         holds(s.membership.check()) && holds(s.dialer.check()) && holds(s.replica.check()) &&
                         holds(s.asker.check()) && holds(s.transfers.check()) && holds(s.rights.check()) &&
                         holds(s.fetcher.check()) && holds(s.auditor.check()) && holds(s.store.check());
  return holds_all ? std::string_view{} : wrong;
}

bool Engine::established(LinkId link) const {
  const Link* found = state_->links.find(link);
  return found != nullptr && found->is_established();
}

}  // namespace geolru::gossip
