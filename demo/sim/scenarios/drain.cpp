// demo/sim/scenarios/drain.cpp – see drain.hpp.
#include "demo/sim/scenarios/drain.hpp"

#include <set>

#include "gossip/cluster/key_ownership.hpp"

namespace geolru::sim {
namespace {

bool is_served_at(World& world, NodeId node, const crdt::Meta& meta) {
  const auto held = world.store(node).peek(meta.hash);
  return held && held->meta.version() >= meta.version() && world.store(node).serves(*held, world.wall(node));
}

/// Returns the records of the keys that `node` owns, if its region divides them.
std::vector<crdt::Meta> owned_by(World& world, NodeId node, const Faults& faults) {
  const std::vector<Origin> origins = world.owners(node);
  std::vector<crdt::Owners::Member> members;
  for (NodeId each = 0; each < world.size(); ++each) {
    crdt::Store& store = world.store(each);
    if (std::ranges::find(origins, store.self()) == origins.end()) continue;
    const std::uint64_t identity = faults.same_names ? 0 : world.spec(each).identity;
    const std::string& zone = world.spec(each).zone;
    members.push_back({store.self(), gossip::capacity_of(store.options()), identity,
                       zone.empty() ? 0 : crdt::hash_content(zone)});
  }
  const crdt::Owners owners{members, world.store(node).self(), faults.copies};
  std::vector<crdt::Meta> owned;
  world.store(node).for_each([&](const crdt::Outgoing& slot) {
    if (slot.block && owners.owns(slot.meta.hash)) owned.push_back(slot.meta);
  });
  return owned;
}

/// Returns the keys that a full node offers only for spare room, because they are idle and its snapshot keeps them.
std::set<crdt::KeyHash> idle_keys(World& world, NodeId node) {
  std::set<crdt::KeyHash> idle;
  if (!world.spec(node).saves_snapshots || world.store(node).stats().evictions == 0) return idle;
  crdt::UseOrder order;
  std::vector<crdt::Walked> values;
  while (!world.store(node).walk_by_use(order, crdt::limits::slots_per_turn_max, world.wall(node), values)) {
  }
  for (const crdt::Walked& value : values) {
    if (value.band >= crdt::UseOrder::bands_in_use_min && !value.is_protected) idle.insert(value.meta.hash);
  }
  return idle;
}

/// Returns true if a neighbour serves the value, or has a reason to refuse it.
bool has_arrived(World& world, NodeId from, const crdt::Meta& meta, bool is_idle) {
  // The clocks differ, so a value that is about to expire may have expired at the neighbour.
  if (meta.expires() < world.wall(from) + world.spec(from).store.max_drift) return true;
  for (NodeId node = 0; node < world.size(); ++node) {
    if (node == from || world.region(node) != world.region(from)) continue;
    const bool is_doubtful =
        meta.as_of <= gossip::unsafe_up_to(world.store(node).gc_horizons(), world.engine(from).watermarks());
    const bool is_declined = is_idle && !world.store(node).has_spare_room(meta.hash);
    if (is_doubtful || is_declined || is_served_at(world, node, meta)) return true;
  }
  return false;
}

}  // namespace

void check_drain(Cluster& cluster, Us timeout) {
  World& world = cluster.world();
  const Faults& faults = cluster.faults();
  if (cluster.checker().is_any_outvoted()) return;
  for (NodeId node = 0; node < world.size(); ++node) {
    if (!world.await(timeout, 20ms, [&] { return world.engine(node).health(world.now_at(node)).warm; }))
      cluster.checker().fail("Hand-over", node, "it does not get warm");
  }
  const auto shortages = [&] {
    const StoreCounters all = world.total_store_stats();
    return all.evictions + all.turned_away + all.too_large + all.stubs_dropped;
  };
  const NodeId node = faults.seed % world.size();
  const std::vector<crdt::Meta> owned = owned_by(world, node, faults);
  const std::set<crdt::KeyHash> idle = idle_keys(world, node);
  const std::uint64_t shortages_before = shortages();
  world.begin_drain(node);
  if (!world.await(timeout, 20ms, [&] { return world.engine(node).is_drained(); }))
    cluster.checker().fail("Hand-over", node, "its drain does not end");
  if (shortages() != shortages_before || faults.large_values != 0) return;
  for (const crdt::Meta& meta : owned) {
    if (is_served_at(world, node, meta) && !has_arrived(world, node, meta, idle.contains(meta.hash)))
      cluster.checker().fail("Hand-over", node,
                             "it has drained, but no neighbour holds a value that it owned: " +
                                 cluster.checker().describe(node, meta.hash));
  }
}

}  // namespace geolru::sim
