#include "demo/sim/scenarios/calls.hpp"

#include <algorithm>
#include <optional>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "demo/sim/users/call_users.hpp"

namespace geolru::sim {
namespace {

Faults draw_call_faults(std::uint64_t seed, bool is_full) {
  Random random{seed};
  Faults faults = Faults::none(seed);
  faults.regions = random.pick({1U, 2U, 2U});
  faults.nodes = 3 * faults.regions;
  faults.dial_only = random.chance(150) ? 1 : 0;
  // Without these draws, the seeds that tests name would be other clusters.
  if (faults.dial_only == 0 && random.chance(300)) static_cast<void>(random.below(4));
  faults.identities = random.chance(500);
  faults.copies = is_full ? random.pick({1U, 1U, 2U}) : random.pick({0U, 1U, 2U});
  faults.capacities = {is_full ? Capacity{.entries = 48, .stubs = 48}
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
  faults.delay_far = Us{random.pick({20'000, 20'000, 110'000, 200'000})};
  return faults;
}

/// Resets the links of a member with one neighbour or with all, as a proxy does when it reloads.
void reset_links(World& world, CallUsers& users, Random& random) {
  const NodeId node = random.below(world.size());
  world.happened("the links of " + world.name(node) + " are reset");
  for (NodeId other = 0; other < world.size(); ++other) {
    if (other == node || world.region(other) != world.region(node) || random.chance(300)) continue;
    // Nobody can redial a member without an address, so its neighbours take it over at once.
    if (!world.spec(node).dialable || !world.spec(other).dialable) continue;
    users.note_reset(node, world.now());
    users.note_reset(other, world.network().reset_between(node, other));
  }
}

}  // namespace

CheckOutcome check_calls(std::uint64_t seed, std::ostream* out) {
  constexpr unsigned resets = 4, restarts = 2;
  const bool is_full = seed % 2 == 1;
  const Faults faults = draw_call_faults(seed, is_full);
  World world{world_options(faults)};
  Transcript transcript{world, out};
  // While a node restarts, its region has the capacity of two.
  const std::size_t idle_limit = is_full ? 2 * faults.capacities.front().entries / faults.copies / 10 + 1 : 0;
  CallUsers users{world, seed, is_full ? std::optional{idle_limit} : std::nullopt};
  Nemesis nemesis{world, faults, seed};
  Random random{~seed};
  for (unsigned i = 0; i < faults.nodes; ++i) world.add(node_spec(faults, i));
  for (NodeId node = 0; node < world.size(); ++node) world.start(node);

  nemesis.run();
  users.run();
  world.pass(5s);
  users.stop();
  nemesis.heal();
  world.pass(4s);
  const auto restart = [&](NodeId node) {
    world.leave(node);
    world.pass(1'001ms);
    world.start(node);
    await_whole_regions(world);
  };
  await_whole_regions(world);
  // The capacity of a draining node does not count.
  for (NodeId node = 0; is_full && node < world.size(); ++node) {
    if (std::ranges::count(world.owners(node), world.store(node).self()) == 0) restart(node);
  }
  world.pass(4s);  // Nodes wait for a silent neighbour for up to 3 s.

  world.happened("the faults are over");
  users.calm_down();
  users.run();
  for (unsigned i = 0; i < resets; ++i) {
    world.pass(Us{random.between(150'000, 400'000)});
    reset_links(world, users, random);
  }
  await_whole_regions(world);
  world.happened("a rolling restart begins");
  for (unsigned i = 0; i < restarts; ++i) {
    const NodeId node = random.below(world.size());
    world.pass(200ms);
    if (random.chance(700)) world.begin_drain(node);
    world.pass(Us{random.between(0, 200'000)});
    restart(node);
  }
  world.pass(200ms);
  users.stop();
  world.pass(2s);
  users.check_end();
  return {transcript.hash(), users.atomic_calls()};
}

}  // namespace geolru::sim
