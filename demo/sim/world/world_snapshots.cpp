// demo/sim/world/world_snapshots.cpp – how the nodes of a World save their snapshots and start from them, in the
// format and by the code that a Cache uses.
#include <utility>

#include "demo/sim/world/world.hpp"
#include "gossip/member_engine.hpp"
#include "gossip/snapshot/snapshot.hpp"

namespace geolru::sim {

void World::save_snapshot(NodeId id, std::string_view cluster) {
  Node& node = *nodes_[id];
  if (!node.spec.saves_snapshots || node.engine->gauges().clock_is_wrong) return;
  const gossip::SavedState state = as_member(*node.engine).save(now_at(id));
  gossip::snapshot::write(node.process->store, cluster, state, wall(id),
                          [&](std::string_view bytes) { node.snapshot += bytes; });
  for (Watcher* w : watchers_) w->saved(id, state);
}

void World::restore_snapshot(NodeId id, gossip::EngineOptions& options) {
  Node& node = *nodes_[id];
  node.was_restored = false;
  if (!node.spec.saves_snapshots) return;
  options.saves_store = true;
  options.restart = options_.restart;
  if (options.identity == 0) options.identity = id + 1;
  const std::string snapshot = std::exchange(node.snapshot, {});
  if (snapshot.empty()) return;
  std::string_view rest = snapshot;
  const auto source = [&rest](char* to, std::size_t size) {
    const std::size_t copied = rest.copy(to, size);
    rest.remove_prefix(copied);
    return copied;
  };
  try {
    options.restart.restored =
        gossip::snapshot::read(node.process->store, options.cluster, options.restart, wall(id), source).state;
    node.was_restored = true;
  } catch (const gossip::snapshot::Unusable& unusable) {
    // No simulated disk damages a file, so only the clock can be the reason.
    const std::string why = unusable.what();
    if (!why.starts_with("it is too old") && !why.starts_with("it is from the future")) throw;
    happened(name(id) + " discards its snapshot: " + why);
  }
}

}  // namespace geolru::sim
