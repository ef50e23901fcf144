// gossip/views.cpp – the engine's read-only queries.
#include <algorithm>

#include "gossip/engine_state.hpp"

namespace geolru::gossip {
namespace {

Liveness liveness(bool left, Ms quiet_for) {
  if (left) return Liveness::left;
  if (quiet_for >= timing::unreachable_after) return Liveness::unreachable;
  return quiet_for >= timing::suspect_after ? Liveness::suspect : Liveness::alive;
}

MemberView view_of(Now now, const Context& s, const Freshness& freshness, const Sender& sender,
                   const Member& member) {
  const Origin origin = member.origin;
  MemberView view{.origin = origin, .name = member.name, .region = member.region, .address = member.address};
  view.self = origin == s.store.self();
  view.liveness = liveness(member.left, freshness.quiet_for(now, origin));
  view.since = member.began;
  view.lag = view.self ? Ms{0} : freshness.lag_of(now, origin);
  if (const Link* link = s.links.with(origin)) {
    view.linked = true;
    if (link->clock.is_measured()) view.round_trip = link->clock.round_trip();
    view.congestion = link->session.congestion();
    view.held_back = sender.held_back(*link).size();
    if (const auto offset = link->clock.peer().offset(now.steady, now.wall))
      view.clock_offset = offset->middle();
  }
  return view;
}

}  // namespace

std::vector<MemberView> Engine::members(Now now) const {
  const State& s = *state_;
  std::vector<MemberView> views;
  const auto add = [&](const Member& member) {
    views.push_back(view_of(now, s, s.cluster.freshness, s.replication.sender, member));
    if (s.following) views.back().linked = member.origin == s.following->member();
  };
  for (const auto& [origin, member] : s.cluster.membership.all()) add(member);
  // If clocks are far apart, a membership record can expire here before its member renews it. So this node
  // and its linked peers are listed even without a record.
  if (s.cluster.membership.find(s.store.self()) == nullptr) {
    add({.origin = s.store.self(),
         .began = s.cluster.roster.began(),
         .region = s.options.region,
         .name = s.options.name,
         .address = s.cluster.roster.own_address()});
  }
  for (const auto& [origin, link] : s.links.established()) {
    const Hello& peer = link->peer();
    if (s.links.with(origin) != link || peer.member_stamp.is_zero()) continue;
    if (s.cluster.membership.find(origin) != nullptr) continue;
    const auto replaces_peer = [&](const auto& entry) {  // Matches a later incarnation of the peer.
      return entry.second.name == peer.name && entry.second.region == peer.region;
    };
    if (std::ranges::any_of(s.cluster.membership.all(), replaces_peer)) continue;
    add({.origin = origin, .began = peer.began, .region = peer.region, .name = peer.name});
  }
  return views;
}

std::map<std::string, RegionStaleness> Engine::staleness(Now now) const {
  return state_->cluster.freshness.staleness(now, timing::unreachable_after);
}

Health Engine::health(Now now) const {
  if (state_->following) return state_->following->health(now);
  Health health = state_->sessions.health().report(now);
  state_->followers.add_to(health, now);
  health.joining = is_joining(now);
  health.warm = state_->sessions.is_warm(now);
  state_->replication.restoration.add_to(health, now);
  state_->deciding.add_to(health, now);
  return health;
}

bool Engine::is_ready(Now now) const {
  return state_->following ? state_->following->is_ready() : state_->sessions.health().is_ready(now);
}

bool Engine::is_joining(Now now) const { return !state_->following && state_->sessions.is_joining(now); }

std::optional<Ms> Engine::member_clock() const {
  return state_->following ? state_->following->copies().clock_offset() : std::nullopt;
}

std::size_t Engine::followers() const { return state_->followers.attached(); }

Hlc Engine::withheld_up_to() const { return state_->replication.restoration.withheld_up_to(); }

bool Engine::has_applied(Now now, const Stamp& write) const {
  return state_->deciding.waiters().has_applied(now, write);
}

Acknowledged Engine::acknowledged(const Stamp& written) const {
  return state_->deciding.waiters().acknowledged(written);
}

std::uint64_t Engine::acknowledgements() const {
  if (state_->following) return state_->following->updates();
  const Replication& r = state_->replication;
  return r.receiver.heartbeats() + r.handover_sender.walks() + state_->key_lister.pages_received();
}

std::vector<Origin> Engine::owners() const {
  std::vector<Origin> origins;
  const crdt::Owners* owners = state_->cluster.ownership.owners();
  if (owners == nullptr) return origins;
  for (const crdt::Owners::Member& member : owners->members()) origins.push_back(member.origin);
  return origins;
}

bool Engine::decides(crdt::KeyHash hash) const { return state_->deciding.decides(hash); }

const Stamps& Engine::watermarks() const { return state_->cluster.watermarks.all(); }

std::uint64_t Engine::watermarks_revision() const { return state_->cluster.watermarks.revision(); }

Stamps Engine::watermarks_since(std::uint64_t revision) const {
  Stamps risen;
  state_->cluster.watermarks.for_each_since(
      revision, [&](Origin origin, Hlc watermark) { risen.emplace_back(origin, watermark); });
  return risen;
}

const EngineStats& Engine::stats() const { return state_->stats; }

Ms Engine::clock_offset() const { return state_->cluster.clock_watch.peers().middle(); }

PeerMedian Engine::peers_clock(Now now) const { return state_->cluster.clock_watch.peers(now); }

std::size_t Engine::clocks_apart() const { return state_->cluster.clock_watch.clocks_apart(); }

bool Engine::clock_is_wrong() const { return state_->cluster.clock_watch.is_wrong(); }

std::vector<Engine::LinkView> Engine::links() const {
  std::vector<LinkView> views;
  for (const Link& link : state_->links) {
    views.push_back({.id = link.id,
                     .peer = link.peer().name,
                     .region = link.peer().region,
                     .origin = link.peer().origin,
                     .bytes_in = link.activity.bytes_in(),
                     .bytes_out = link.activity.bytes_out(),
                     .unsent = link.window.unsent(),
                     .live_in = link.streams.in() == Link::In::live,
                     .live_out = link.streams.out() == Link::Out::live});
  }
  return views;
}

std::optional<Refusal> Engine::refusal(crdt::KeyHash hash) const {
  return state_->replication.receiver.refusal_of(hash);
}

std::string_view Engine::check() const {
  const State& s = *state_;
  std::string_view violated;
  const auto holds = [&](std::string_view problem) {
    violated = problem;
    return problem.empty();
  };
  for (const Link& link : s.links) {
    if (!holds(s.replication.sender.held_back(link).check())) return violated;
  }
  const bool holds_all =
      holds(s.links.check()) && holds(s.links.origins().check()) && holds(s.outbox.check(s.links)) &&
      holds(s.cluster.watermarks.check()) && holds(s.cluster.membership.check()) &&
      holds(s.cluster.dialer.check()) && holds(s.replication.replica.check()) &&
      holds(s.replication.catch_up_client.resync().check()) && holds(s.replication.transfers.check()) &&
      holds(s.leases.check()) && holds(s.fetcher.check()) && holds(s.replication.auditor.check()) &&
      holds(s.deciding.check()) && holds(s.store.check());
  return holds_all ? std::string_view{} : violated;
}

bool Engine::established(LinkId link) const {
  const Link* found = state_->links.find(link);
  return found != nullptr ? found->is_established()
                          : state_->following || state_->followers.find(link) != nullptr;
}

bool Engine::is_compressed(LinkId link) const {
  const Link* found = state_->links.find(link);
  return found != nullptr && found->session.is_compressed();
}

}  // namespace geolru::gossip
