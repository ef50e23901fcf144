#include "demo/sim/follower_check.hpp"

#include "demo/sim/cluster.hpp"
#include "demo/sim/follower_users.hpp"
#include "demo/sim/whole_regions.hpp"

namespace geolru::sim {
namespace {

/// Adds the members first, and then the followers. `adapt` may change each node's options.
void start_fleet(World& world, const Faults& faults, const Fleet& fleet,
                 const std::function<void(NodeSpec&)>& adapt) {
  for (unsigned i = 0; i < fleet.regions * (fleet.members + fleet.followers); ++i) {
    NodeSpec spec = node_spec(faults, i % faults.nodes);
    spec.follows = i >= faults.nodes;
    spec.serves_followers = spec.dialable = !spec.follows;
    if (spec.follows) {
      spec.name = 'f' + std::to_string(i);
      spec.preferred_member = std::exchange(
          spec.address, "10.1." + std::to_string(i / 200) + '.' + std::to_string(i % 200 + 1) + ":1");
    }
    adapt(spec);
    world.add(spec);
  }
  for (NodeId node = 0; node < world.size(); ++node) world.start(node);
  await_whole_regions(world, faults.seed);
}

/// At most one member crashes, and never one that is cut off from a neighbour, since that loses writes in any role.
void make_fault(World& world, Random& random, const Faults& faults, bool& may_crash) {
  const NodeId member = random.below(faults.nodes),
               follower = faults.nodes + random.below(world.size() - faults.nodes);
  const Us length{random.pick({300'000, 1'500'000, 4'000'000})};
  const auto cut = [&](NodeId from, NodeId to) {
    world.happened(world.name(from) + " cannot reach " + world.name(to));
    world.network().cut(from, to);
    world.events().after(length, [&world, from, to] { world.network().heal(from, to); });
  };
  const auto choice = random.below(7);
  if (choice == 0) cut(follower, member);
  if (choice == 1) cut(member, follower);
  if (choice == 2) world.pause(follower, world.now() + length);
  if (choice < 3 || !world.up(member)) return;
  if (std::exchange(may_crash, false)) {
    world.happened(world.name(member) + " crashes");
    world.crash(member, random.chance(500));
    world.events().after(length, [&world, member] { world.start(member); });
  } else if (choice == 3) {
    world.happened(world.name(member) + " pauses");
    world.pause(member, world.now() + length);
  } else if (choice == 4) {
    world.network().reset_one(random.next());
  } else {
    // The member's writes reach no other member, and its followers soon move to those.
    for (NodeId other = 0; other < faults.nodes; ++other) cut(member, other);
    world.events().after(length / 8, [&world, member, length, first = faults.nodes] {
      for (NodeId each = first; each < world.size(); ++each) {
        world.network().cut(member, each);
        world.events().after(length, [&world, member, each] { world.network().heal(member, each); });
      }
    });
  }
}

}  // namespace

std::uint64_t check_followers(std::uint64_t seed, std::ostream* out) {
  Random random{seed ^ 0xf0110};
  const Fleet fleet{.regions = random.pick({1U, 1U, 2U}), .members = 3, .followers = 4};
  const bool is_full = random.chance(500);
  Faults faults = Faults::none(seed);
  faults.regions = fleet.regions;
  faults.nodes = fleet.regions * fleet.members;
  faults.copies = random.pick({1U, 2U});
  faults.capacities = {is_full ? Capacity{.entries = 60, .stubs = 30}
                               : Capacity{.entries = 4'000, .stubs = 4'000}};
  faults.reserve_bytes = std::size_t{1} << 20;
  faults.max_ttl = Ms{600'000};
  faults.delay_near = Us{random.pick({50, 250, 2'000})};
  faults.jitter_per_mille = random.pick({100U, 1'000U});
  faults.wake_lateness = Us{random.pick({0, 500})};
  const std::int64_t skew = random.pick({0, 20'000});

  World world{world_options(faults)};
  Transcript transcript{world, out};
  Callers callers{world, seed, "followers"};
  start_fleet(world, faults, fleet, [&](NodeSpec& spec) {
    spec.store.follower_rows = random.pick({16U, 1'000U});
    if (!spec.follows) return;
    spec.store.capacity_entries = random.pick({4U, 100U});
    spec.store.stub_slots = random.pick({2U, 100U});
    if (random.chance(500)) spec.preferred_member.clear();
    if (random.chance(200)) spec.store.reserve_bytes = 128;  // Its list overflows.
  });
  for (NodeId node = 0; node < faults.nodes; ++node) world.set_wall(node, Us{random.between(0, skew)}, 0);

  // One follower is slow, so that confirmations could overtake its notices.
  for (NodeId node = 0; node < faults.nodes; ++node) world.network().set_lag(node, faults.nodes, 20ms);

  FollowerUsers users{world, callers, seed, Us{skew} + 3ms};
  const auto pass = [&](Us time) { world.events().run_until(world.now() + time); };
  const auto use = [&](Us time) {
    for (const Us end = world.now() + time; world.now() < end; pass(Us{random.pick({0, 300, 15'000})})) {
      if (const NodeId node = faults.nodes + random.below(world.size() - faults.nodes); !world.paused(node))
        users.act(node);
    }
  };
  bool may_crash = random.chance(500);
  for (unsigned i = 0; i < 6; ++i) {
    use(Us{random.between(0, 1'000'000)});
    make_fault(world, random, faults, may_crash);
  }
  use(Us{random.pick({0, 500'000, 4'000'000})});
  pass(12s);
  await_whole_regions(world, seed);
  pass(6s);
  users.check_end(is_full);

  world.happened("the faults are over, and a deploy of the members begins");
  users.calm_down();
  for (unsigned i = 0; i < 2; ++i) {
    const NodeId member = random.below(faults.nodes);
    use(300ms);
    world.happened(world.name(member) + " restarts");
    world.leave(member);
    use(1'001ms);
    world.start(member);
    while (!world.engine(member).health(world.now_at(member)).warm) use(100ms);
  }
  use(Us{random.pick({0, 3'000'000})});  // The followers return to their members.
  pass(3s);
  users.check_end(is_full);
  return transcript.hash();
}

double messages_per_confirmed_write(const Fleet& fleet) {
  constexpr unsigned writes = 200;
  Faults faults = Faults::none(1);
  faults.regions = fleet.regions;
  faults.nodes = fleet.regions * fleet.members;
  faults.capacities = {{.entries = 1'000, .stubs = 1'000}};
  faults.reserve_bytes = std::size_t{1} << 20;
  World world{world_options(faults)};
  Callers callers{world, faults.seed, "a fleet"};
  start_fleet(world, faults, fleet, [](NodeSpec&) {});
  const auto messages_of = [&](Us time, const std::function<void()>& begin) {
    const std::uint64_t before = world.total_stats().frames_out;
    begin();
    world.events().run_until(world.now() + time);
    return static_cast<double>(world.total_stats().frames_out - before);
  };
  messages_of(10s, [] {});
  const auto follower = [&](unsigned number) { return NodeId{faults.nodes + number * fleet.regions}; };
  const auto read = [&] {
    for (unsigned i = 1; i <= 2 && i < fleet.followers; ++i)
      callers.fetch(follower(i), "key", gossip::Reach::region, [](const crdt::BlockRef&) {});
  };
  const auto write = [&] {
    if (fleet.followers == 0) return callers.confirm(0, world.set(0, "key", faults.max_ttl), [](bool) {});
    callers.call(follower(0),
                 {.operation = {.key = "key", .ttl = faults.max_ttl},
                  .terms = {.confirms = true},
                  .errand = {.kind = gossip::Errand::Kind::set}},
                 [](const gossip::Decision&) {});
  };
  // The reads that make the holders take four messages, which are no part of the write.
  double messages = -messages_of(writes * 30ms, [] {});
  for (unsigned i = 0; i < writes; ++i) {
    messages += messages_of(10ms, read) - (fleet.followers > 2 ? 4 : 0);
    messages += messages_of(20ms, write);
  }
  return messages / writes;
}

}  // namespace geolru::sim
