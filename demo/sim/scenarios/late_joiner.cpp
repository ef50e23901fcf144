// demo/sim/scenarios/late_joiner.cpp – see late_joiner.hpp.
#include "demo/sim/scenarios/late_joiner.hpp"

#include "demo/sim/scenarios/cluster.hpp"

namespace geolru::sim {

std::uint64_t check_late_joiner(const Faults& shape, std::ostream* out) {
  constexpr unsigned values = 200;
  constexpr std::size_t value_bytes = 10'000, read_bytes_per_s = 150'000;
  Faults calm;
  calm.seed = shape.seed;
  calm.nodes = shape.nodes;
  calm.regions = shape.regions;
  calm.shards = shape.shards;
  calm.delay_far = shape.delay_far;
  calm.jitter_per_mille = shape.jitter_per_mille;
  calm.capacities = {{.entries = 1'000, .stubs = 1'000}};
  calm.capacity_bytes = std::size_t{8} << 20;
  calm.buffer_bytes = std::size_t{4} << 20;  // The buffers can hold the whole copy.
  calm.max_ttl = Ms{600'000};
  Cluster cluster{calm, out};
  World& world = cluster.world();
  const Us way = calm.delay_far * (1'000 + calm.jitter_per_mille) / 1'000;

  const NodeId joiner = shape.seed / 8 % world.size();
  world.happened(world.name(joiner) + " joins late");
  world.crash(joiner);
  for (unsigned i = 0; i < values; ++i)
    world.set((joiner + 1) % world.size(), "v" + std::to_string(i), calm.max_ttl, value_bytes);
  world.pass(3s + 16 * way);
  world.network().set_read_rate(joiner, read_bytes_per_s);
  world.start(joiner);
  world.pass(3s + 8 * way);

  std::vector<std::pair<NodeId, Stamp>> writes;
  for (const gossip::LinkView& link : world.links(joiner)) {
    if (const std::optional<NodeId> from = world.member_of(link.origin))
      writes.emplace_back(*from, world.set(*from, "w" + std::to_string(*from), calm.max_ttl));
  }
  world.pass(way + 1s);
  if (writes.empty() || world.engine(joiner).is_ready(world.now_at(joiner)))
    cluster.checker().fail("Overtaking", joiner, "it is not catching up, so nothing was checked");
  for (const auto& [from, stamp] : writes) {
    const auto held = world.store(joiner).peek(world.hash("w" + std::to_string(from)));
    if (!held || held->meta.stamp != stamp)
      cluster.checker().fail("Overtaking", joiner,
                             "a write of " + world.name(from) + " waits behind its catch-up");
  }
  return cluster.transcript_hash();
}

}  // namespace geolru::sim
