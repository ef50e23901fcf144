// demo/sim/faults/nemesis.cpp – see nemesis.hpp.
#include "demo/sim/faults/nemesis.hpp"

#include <format>

namespace geolru::sim {

const std::vector<Nemesis::Kind> Nemesis::kinds{
    {"link cuts", &Faults::link_cuts, Target::node, [](Nemesis& n) { n.cut(true); }},
    {"one-way cuts", &Faults::one_way_cuts, Target::node, [](Nemesis& n) { n.cut(false); }},
    {"region cuts", &Faults::region_cuts, Target::region, [](Nemesis& n) { n.cut_region(); }},
    {"resets", &Faults::resets, Target::node, [](Nemesis& n) { n.reset_connection(); }},
    {"crashes", &Faults::crashes, Target::node, [](Nemesis& n) { n.stop(n.any_node(), false); }},
    {"leaves", &Faults::leaves, Target::node, [](Nemesis& n) { n.stop(n.any_node(), true); }},
    {"pauses", &Faults::pauses, Target::node, [](Nemesis& n) { n.pause(n.any_node(), n.faults_.pause_max); }},
    {"slow readers", &Faults::slow_readers, Target::node, [](Nemesis& n) { n.read_slowly(n.any_node()); }},
    {"clock changes", &Faults::clock_changes, Target::node, [](Nemesis& n) { n.set_clock(n.any_node()); }},
    {"blips", &Faults::blips, Target::cluster, [](Nemesis& n) { n.step_and_back(); }},
    {"freezes", &Faults::freezes, Target::node, [](Nemesis& n) { n.freeze_one(n.any_node()); }},
    {"detours", &Faults::detours, Target::node, [](Nemesis& n) { n.delay_one_way(); }},
    {"floods", &Faults::floods, Target::cluster, [](Nemesis& n) { n.write_many(n.any_member()); }},
    {"drains", &Faults::drains, Target::node, [](Nemesis& n) { n.drain_and_stop(n.any_node()); }},
    {"shutdowns", &Faults::shutdowns, Target::cluster, [](Nemesis& n) { n.shut_down_all(); }},
    {"isolations of followers", &Faults::isolations, Target::follower_links,
     [](Nemesis& n) { n.isolate_follower(); }},
    {"strandings of members", &Faults::strandings, Target::follower_links,
     [](Nemesis& n) { n.strand_member(); }},
    {"zone losses", &Faults::zone_losses, Target::zone, [](Nemesis& n) { n.lose_zone(); }},
    {"deploys", &Faults::deploys, Target::cluster, [](Nemesis& n) { n.deploy_to_next_node(); }},
    {"hiccups of members", &Faults::hiccups, Target::follower_links,
     [](Nemesis& n) { n.pause(n.any_member(), Ms{400}); }},
};

Nemesis::Nemesis(World& world, const Faults& faults, std::uint64_t seed)
    : world_{world}, faults_{faults}, random_{seed} {
  for (const Kind& kind : kinds) tally_.emplace_back(kind.name, 0);
}

void Nemesis::run() {
  timers_.cancel();
  for (NodeId node = 0; node < nodes(); ++node) {
    const auto skew = Us{faults_.skew_max}.count();
    // One draw a statement: compilers differ in the order of arguments, and a seed is the same run with all.
    const auto drift = static_cast<int>(random_.between(-faults_.drift_ppm_max, faults_.drift_ppm_max));
    world_.set_wall(node, Us{random_.between(-skew, skew)}, drift);
  }
  for (std::size_t kind = 0; kind < kinds.size(); ++kind) next(kind);
}

void Nemesis::next(std::size_t kind) {
  const unsigned per_minute = faults_.*kinds[kind].per_minute;
  const Target target = kinds[kind].target;
  if (target == Target::zone && faults_.zones == 0) return;
  if (per_minute == 0 || (target == Target::region && faults_.regions <= 1)) return;
  if (target == Target::follower_links && nodes() == world_.size()) return;
  std::uint64_t mean = 60'000'000 / per_minute;
  // Followers take their share of the faults that strike single nodes, without sparing the members.
  if (target == Target::node) mean = mean * world_.size() / nodes();
  timers_.after(Us{static_cast<std::int64_t>(1 + random_.below(2 * mean))}, [this, kind] {
    ++tally_[kind].second;
    kinds[kind].strike(*this);
    next(kind);
  });
}

void Nemesis::reset_connection() {
  world_.happened("a connection is reset");
  world_.network().reset_one(random_.next());
}

void Nemesis::pause(NodeId node, Ms most) {
  world_.happened(world_.name(node) + " pauses");
  world_.pause(node, world_.now() + up_to(most));
}

void Nemesis::read_slowly(NodeId node) {
  world_.happened(world_.name(node) + " reads slowly");
  world_.network().set_read_rate(node, 1'000 + random_.below(50'000));
  timers_.after(up_to(faults_.cut_max), [this, node] { world_.network().set_read_rate(node, 0); });
}

void Nemesis::cut(bool both_ways) {
  const NodeId a = any_node();
  const NodeId b = (a + 1 + random_.below(nodes() - 1)) % nodes();
  world_.happened("cut " + world_.name(a) + (both_ways ? " - " : " -> ") + world_.name(b));
  world_.network().cut(a, b);
  if (both_ways) world_.network().cut(b, a);
  timers_.after(up_to(faults_.cut_max), [this, a, b] {
    world_.happened("heal " + world_.name(a) + " - " + world_.name(b));
    world_.network().heal(a, b);
    world_.network().heal(b, a);
  });
}

void Nemesis::cut_region() {
  const std::size_t region = random_.below(world_.regions().size());
  world_.happened("cut off " + world_.regions()[region]);
  world_.cut_off(region, random_.chance(700));
  timers_.after(up_to(faults_.cut_max), [this, region] {
    world_.happened("heal " + world_.regions()[region]);
    world_.reconnect(region);
  });
}

void Nemesis::cut_for(Us time, NodeId from, NodeId to) {
  world_.network().cut(from, to);
  timers_.after(time, [this, from, to] { world_.network().heal(from, to); });
}

void Nemesis::isolate_follower() {
  const NodeId follower = world_.size() + random_.below(nodes() - world_.size());
  const Us lasts = up_to(random_.pick({Ms{1'500}, Ms{4'000}, Ms{4'000}, Ms{30'000}}));
  const bool hears = random_.chance(250), is_heard = !hears && random_.chance(333);
  world_.happened(std::format("{} is cut off for {} ms", world_.name(follower), lasts.count() / 1000));
  for (NodeId member = 0; member < world_.size(); ++member) {
    if (!hears) cut_for(lasts, member, follower);
    if (!is_heard) cut_for(lasts, follower, member);
  }
}

/// The member's last writes reach no other member, and its followers soon move to those.
void Nemesis::strand_member() {
  const NodeId member = any_member();
  const Us lasts = up_to(Ms{6'000});
  const bool crashes = faults_.crashes != 0 && random_.chance(500);
  world_.happened(std::format("{} is not heard for {} ms", world_.name(member), lasts.count() / 1000));
  for (NodeId other = 0; other < world_.size(); ++other) {
    if (other != member) cut_for(lasts, member, other);
  }
  timers_.after(lasts / 4, [this, member, lasts, crashes] {
    for (NodeId follower = world_.size(); follower < nodes(); ++follower) cut_for(lasts, member, follower);
    if (crashes) stop(member, false);
  });
}

void Nemesis::drain_and_stop(NodeId node) {
  if (!world_.in_service(node)) return;
  world_.begin_drain(node);
  timers_.after(up_to(Ms{3'000}), [this, node] { stop(node, true); });
}

void Nemesis::stop(NodeId node, bool politely) {
  if (!world_.in_service(node)) return;
  if (politely) {
    world_.happened(world_.name(node) + " leaves");
    if (world_.spec(node).saves_snapshots && disks_.chance(100)) world_.fill_disk(node);
    world_.leave(node);
  } else {
    world_.happened(world_.name(node) + " crashes");
    world_.crash(node, random_.chance(500));
  }
  timers_.after(Us{1s} + up_to(faults_.down_max), [this, node] {
    if (world_.up(node)) return;
    if (world_.spec(node).saves_snapshots) harm_disk(node);
    world_.happened(world_.name(node) + " restarts");
    world_.start(node);
  });
}

/// Most disks survive. Some vanish, and some come back from a backup.
void Nemesis::harm_disk(NodeId node) {
  const bool is_lost = world_.has_snapshot(node) ? random_.chance(50) : disks_.chance(300);
  if (!is_lost) return;
  disks_.chance(500) ? world_.lose_disk(node) : world_.restore_backup(node, disks_.next());
}

void Nemesis::shut_down_all() {
  const Ms spread = random_.pick({Ms{1}, Ms{500}, Ms{3'000}});
  for (NodeId node = 0; node < world_.size(); ++node)
    timers_.after(up_to(spread), [this, node] { stop(node, true); });
}

void Nemesis::lose_zone() {
  const NodeSpec lost = world_.spec(any_member());
  for (NodeId node = 0; node < nodes(); ++node) {
    if (world_.spec(node).region == lost.region && world_.spec(node).zone == lost.zone) stop(node, false);
  }
}

/// Each deploy changes `max_ttl` to its other value. It begins when the previous one has reached every node.
void Nemesis::deploy_to_next_node() {
  std::vector<NodeId> left;
  for (NodeId node = 0; node < nodes(); ++node) {
    if (world_.awaits_deploy(node)) left.push_back(node);
  }
  if (!left.empty()) {
    const NodeId node = left[random_.below(left.size())];
    return stop(node, random_.chance(800));
  }
  for (NodeId node = 0; node < nodes(); ++node) {
    NodeSpec spec = world_.spec(node);
    spec.store.max_ttl = spec.store.max_ttl == faults_.max_ttl ? faults_.long_ttl : faults_.max_ttl;
    world_.deploy(node, std::move(spec));
  }
  world_.happened("a deploy changes max_ttl");
}

void Nemesis::set_clock(NodeId node) {
  const bool jump = faults_.jump_max.count() > 0 && random_.chance(500);
  const auto most = Us{jump ? faults_.jump_max : faults_.skew_max}.count();
  const Us skew{random_.between(-most, most)};
  world_.happened(std::format("{}'s clock is off by {} ms", world_.name(node), skew.count() / 1000));
  world_.set_clock(node, skew,
                   static_cast<int>(random_.between(-faults_.drift_ppm_max, faults_.drift_ppm_max)));
}

void Nemesis::step_and_back() {
  const Us by{random_.between(-Us{faults_.blip_max}.count(), Us{faults_.blip_max}.count())};
  const Us lasts = random_.pick({Us{1'000}, Us{50'000}, Us{2s}, Us{9s}, Us{14s}, Us{60s}});
  const unsigned share = random_.pick({0u, 500u, 1'000u});  // per mille of the nodes, and one at least
  const NodeId first = any_node();
  world_.happened(std::format("clocks step by {} ms for {} ms", by.count() / 1000, lasts.count() / 1000));
  for (NodeId node = 0; node < nodes(); ++node) {
    if (node != first && !random_.chance(share)) continue;
    const Us before = world_.clock_error(node);
    world_.set_clock(node, before + by, 0);
    timers_.after(lasts, [this, node, before] { world_.set_clock(node, before, 0); });
  }
}

void Nemesis::freeze_one(NodeId node) {
  if (!world_.in_service(node)) return;
  const Us before = world_.clock_error(node);
  const Us lasts = up_to(faults_.pause_max);
  world_.happened(world_.name(node) + " is frozen, and its clocks with it");
  world_.freeze(node, world_.now() + lasts);
  timers_.after(lasts + up_to(Ms{5'000}), [this, node, before] { world_.set_clock(node, before, 0); });
}

void Nemesis::delay_one_way() {
  const NodeId from = any_node();
  const NodeId to = (from + 1 + random_.below(nodes() - 1)) % nodes();
  const Us lag = up_to(Ms{2'000});
  world_.happened(world_.name(from) + " -> " + world_.name(to) + " takes a detour");
  world_.network().set_lag(from, to, lag);
  timers_.after(up_to(faults_.cut_max), [this, from, to] { world_.network().set_lag(from, to, Us{0}); });
}

void Nemesis::write_many(NodeId node) {
  constexpr unsigned keys = 48;
  if (!world_.in_service(node)) return;
  world_.happened(world_.name(node) + " writes many keys at once");
  for (unsigned i = 0; i < keys; ++i) world_.set(node, "f" + std::to_string(i), faults_.max_ttl);
}

/// The node begins anew, and has much to catch up with, over links that each end before it has.
void Nemesis::shorten_links(NodeId node) {
  constexpr unsigned links = 3, values_per_link = 50;
  world_.network().set_link_bytes(faults_.link_bytes);
  world_.crash(node);
  for (unsigned i = 0; i < links * values_per_link; ++i)
    world_.set((node + 1) % world_.size(), "m" + std::to_string(i), faults_.max_ttl,
               faults_.link_bytes / values_per_link);
  world_.start(node);
}

void Nemesis::heal() {
  timers_.cancel();
  world_.happened("all is well from here");
  world_.network().heal_all();
  world_.resume_all();
  for (NodeId node = 0; node < nodes(); ++node) {
    world_.network().set_read_rate(node, 0);
    const auto skew = Us{faults_.max_drift}.count() / 10;
    world_.set_clock(node, Us{random_.between(-skew, skew)}, 0);
    if (world_.up(node) && world_.leaving(node)) world_.crash(node);
    if (!world_.up(node)) world_.start(node);
  }
  if (faults_.link_bytes != 0) shorten_links(any_member());
}

}  // namespace geolru::sim
