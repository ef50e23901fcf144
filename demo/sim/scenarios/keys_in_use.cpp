#include "demo/sim/scenarios/keys_in_use.hpp"

#include <string>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "demo/sim/users/keepers.hpp"

namespace geolru::sim {
namespace {

constexpr std::size_t entries = 100;
constexpr unsigned restarts = 2;

class ResyncChecker final : public Watcher {
 public:
  ResyncChecker(World& world, const Callers& callers) : world_{world}, callers_{callers} {
    world.watch(*this);
  }

 private:
  void decided(NodeId node, const gossip::Output& output) override {
    const auto* log = std::get_if<gossip::Log>(&output);
    if (log != nullptr && log->text.starts_with("resync with") &&
        world_.engine(node).is_ready(world_.now_at(node)))
      callers_.fail("One copy", node, log->text);
  }

  World& world_;
  const Callers& callers_;
};

/// Pauses a node as soon as it has begun to copy, as a busy machine would.
void pause_when_copying(World& world, NodeId node, Us length) {
  if (world.engine(node).is_ready(world.now_at(node))) return;
  if (world.engine(node).stats().records_in == 0)
    return world.events().after(Us{50}, [&world, node, length] { pause_when_copying(world, node, length); });
  world.happened(world.name(node) + " pauses");
  world.pause(node, world.now() + length);
}

}  // namespace

CheckOutcome check_use(std::uint64_t seed, std::ostream* out) {
  Random random{~seed};
  Faults faults = Faults::none(seed);
  faults.regions = random.pick({1U, 2U});
  faults.nodes = 5 * faults.regions;
  faults.identities = random.chance(500);
  faults.copies = random.pick({1U, 1U, 2U});
  faults.capacities = {{.entries = entries, .stubs = random.pick({entries / 2, 2 * entries})}};
  faults.reserve_bytes = std::size_t{1} << 20;
  faults.max_ttl = Ms{600'000};
  faults.snapshots = random.pick({0U, 100U});
  faults.delay_near = Us{random.pick({50, 250, 1'000})};
  faults.delay_far = Us{random.pick({10'000, 50'000})};
  faults.jitter_per_mille = random.pick({100U, 1'000U});
  faults.wake_lateness = Us{random.pick({0, 500})};
  World world{world_options(faults)};
  Transcript transcript{world, out};
  Callers callers{world, "of keys in use"};
  ResyncChecker resyncs{world, callers};

  // The first region begins with three nodes, and the second has one of their joint capacity.
  const NodeId joiners = random.pick({1U, 1U, 2U}), first_region = 3 + joiners;
  for (unsigned i = 0; i < first_region; ++i) world.add(node_spec(faults, i * faults.regions));
  if (faults.regions > 1) {
    NodeSpec far = node_spec(faults, 1);
    far.store.capacity_entries *= 3;
    world.add(far);
  }
  for (NodeId node = joiners; node < world.size(); ++node) world.start(node);
  world.pass(2s);

  // No owner replaces its memory in fewer than `3 * entries / copies` new keys.
  Keepers keepers{world, callers, seed, 3 * entries / faults.copies / 10};
  keepers.run(Us{random.pick({2'000, 4'000})});
  world.pass(2s);
  for (NodeId node = 0; node < joiners; ++node) world.start(node);
  if (random.chance(500)) pause_when_copying(world, 0, Us{random.between(100'000, 800'000)});
  await_whole_regions(world);
  world.pass(500ms);
  for (unsigned i = 0; i < restarts; ++i) {
    const NodeId node = random.below(first_region);
    world.happened(world.name(node) + " restarts");
    if (random.chance(500)) {
      world.begin_drain(node);
      world.pass(Us{random.between(0, 500'000)});
    }
    world.leave(node);
    world.pass(1'001ms);
    world.start(node);
    await_whole_regions(world);
  }
  world.pass(500ms);
  keepers.check_end();
  return {transcript.hash(), keepers.uses()};
}

}  // namespace geolru::sim
