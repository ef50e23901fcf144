#include "demo/sim/call_check.hpp"

#include <algorithm>
#include <string>

#include "demo/sim/call_users.hpp"
#include "demo/sim/checker.hpp"
#include "demo/sim/cluster.hpp"

namespace geolru::sim {
namespace {

Faults draw_call_faults(std::uint64_t seed, bool is_full) {
  Random random{seed};
  Faults faults = Faults::none(seed);
  faults.regions = random.pick({1U, 2U, 2U});
  faults.nodes = 3 * faults.regions;
  faults.dial_only = random.chance(150) ? 1 : 0;
  faults.protocol_5 = faults.dial_only == 0 && random.chance(200) ? 1 : 0;
  faults.identities = random.chance(500);
  faults.copies = is_full ? random.pick({1U, 1U, 2U}) : random.pick({0U, 1U, 2U});
  faults.capacities = {is_full ? Capacity{.entries = 24, .stubs = 48}
                               : Capacity{.entries = 4'000, .stubs = 4'000}};
  faults.reserve_bytes = std::size_t{1} << 20;
  faults.max_ttl = Ms{600'000};
  faults.snapshots = random.pick({0U, 0U, 2U, faults.nodes});
  faults.delay_near = Us{random.pick({50, 250, 2'000})};
  faults.jitter_per_mille = random.pick({100U, 1'000U});
  faults.wake_lateness = Us{random.pick({0, 500})};
  faults.skew_max = Ms{random.pick({0, 2, 100})};
  for (unsigned* const rate : {&faults.link_cuts, &faults.one_way_cuts, &faults.region_cuts, &faults.resets,
                               &faults.crashes, &faults.leaves, &faults.drains, &faults.pauses})
    *rate = random.pick({0U, 10U, 30U});
  faults.cut_max = Ms{4'000};
  faults.down_max = Ms{2'000};
  return faults;
}

/// Returns true if all nodes are warm, and each has links to its neighbours, on which all streams are live.
bool are_regions_whole(World& world) {
  for (NodeId node = 0; node < world.size(); ++node) {
    if (!world.up(node) || world.leaving(node)) return false;
    const Health health = world.engine(node).health(world.now_at(node));
    if (!health.warm || !health.caught_up || !world.engine(node).withheld_up_to().is_zero()) return false;
  }
  for (NodeId node = 0; node < world.size(); ++node) {
    const auto links = world.engine(node).links();
    for (NodeId other = 0; other < world.size(); ++other) {
      const auto leads_there = [&](const gossip::Engine::LinkView& link) {
        return link.origin == world.store(other).self() && (link.live_in || !world.spec(other).dialable);
      };
      if (other != node && world.region(other) == world.region(node) &&
          std::ranges::none_of(links, leads_there))
        return false;
    }
  }
  return true;
}

void await_whole_regions(World& world, std::uint64_t seed) {
  for (const Us deadline = world.now() + 120s; !are_regions_whole(world);) {
    if (world.now() > deadline) {
      throw Violation("Agreement",
                      "violated: Agreement\n  the regions of the check of atomic calls do not recover"
                      "\n  replay: geolru-sim --seed " +
                          std::to_string(seed));
    }
    world.events().run_until(world.now() + 50ms);
  }
}

}  // namespace

CallCheck check_calls(std::uint64_t seed, std::ostream* out) {
  constexpr unsigned restarts = 2;
  const bool is_full = seed % 2 == 1;
  const Faults faults = draw_call_faults(seed, is_full);
  World world{world_options(faults)};
  Transcript transcript{world, out};
  CallUsers users{world, seed, is_full};
  Nemesis nemesis{world, faults, seed};
  Random random{~seed};
  for (unsigned i = 0; i < faults.nodes; ++i) world.add(node_spec(faults, i));
  for (NodeId node = 0; node < world.size(); ++node) world.start(node);
  const auto pass = [&](Us time) { world.events().run_until(world.now() + time); };

  nemesis.run();
  users.run();
  pass(5s);
  users.stop();
  nemesis.heal();
  pass(4s);
  await_whole_regions(world, seed);
  pass(4s);  // Nodes wait for a silent neighbour for up to 3 s.

  world.happened("the faults are over, and a rolling restart begins");
  users.calm_down();
  users.run();
  for (unsigned i = 0; i < restarts; ++i) {
    const NodeId node = random.below(world.size());
    pass(200ms);
    if (random.chance(700)) world.begin_drain(node);
    pass(Us{random.between(0, 200'000)});
    world.leave(node);
    pass(1'001ms);
    world.start(node);
    await_whole_regions(world, seed);
  }
  pass(200ms);
  users.stop();
  pass(2s);
  users.check_end();
  return {transcript.hash(), users.atomic_calls()};
}

}  // namespace geolru::sim
