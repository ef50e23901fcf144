// demo/sim/scenarios/cluster_followers.cpp – the followers of a Cluster: their options, and their part of the heal.
#include "demo/sim/scenarios/cluster.hpp"

namespace geolru::sim {

NodeSpec follower_of(const NodeSpec& member, unsigned i) {
  return {.name = 'f' + std::to_string(i),
          .region = member.region,
          .address = "10.1." + std::to_string(i / 200) + '.' + std::to_string(i % 200 + 1) + ":1",
          .dialable = false,
          .seeds = member.seeds,
          .store = member.store,
          .follows = true,
          .preferred_member = member.address,
          .zone = member.zone};
}

std::vector<NodeSpec> node_specs(const Faults& f) {
  Random random{f.seed ^ 0x5bec5};
  std::vector<NodeSpec> specs;
  std::vector<unsigned> serving;
  for (unsigned i = 0; i < f.nodes; ++i) {
    NodeSpec& spec = specs.emplace_back(node_spec(f, i));
    if (f.followers == 0 || !spec.dialable) continue;
    spec.serves_followers = true;
    spec.store.follower_rows = random.pick({16U, 1'000U});
    // Only a member with room can show that a bystander's value stays.
    if (f.bystanders != 0 && random.chance(600))
      spec.store.capacity_entries = std::max<std::size_t>(spec.store.capacity_entries, 1'000);
    serving.push_back(i);
  }
  for (unsigned i = 0; i < f.followers && !serving.empty(); ++i) {
    NodeSpec spec = follower_of(specs[serving[i % serving.size()]], f.nodes + i);
    spec.store.key_rules = {};
    spec.store.capacity_entries = random.pick({4U, 100U});
    spec.store.stub_slots = random.pick({2U, 100U});
    spec.store.reserve_bytes =
        random.pick({300U, 2'000U, 1U << 20, 1U << 20, 1U << 20});  // It limits the list.
    if (random.chance(500)) spec.preferred_member.clear();
    for (unsigned region = 0; i < f.guests && region < f.regions; ++region)
      spec.fallback_regions.push_back(specs[(i + region) % f.regions].region);
    specs.push_back(std::move(spec));
  }
  return specs;
}

void Cluster::settles_followers_within(Us time) {
  if (world_.size_with_followers() == world_.size()) return;
  const auto unsettled = [&]() -> std::optional<NodeId> {
    for (NodeId node = world_.size(); node < world_.size_with_followers(); ++node) {
      const gossip::Engine& engine = world_.engine(node);
      if (!engine.is_ready(world_.now_at(node)) || !engine.is_drained() ||
          !world_.status(node).host_region.empty())
        return node;
    }
    return std::nullopt;
  };
  // All must stay settled until the followers have noticed dead members, and have received all notices.
  constexpr Us settled_for = 6s;
  Us since = world_.now();
  for (const Us deadline = since + time; world_.now() - since < settled_for && since < deadline;) {
    world_.pass(500ms);
    if (unsettled() || !quarantined().empty() || checker_.disagreement()) since = world_.now();
  }
  if (world_.now() - since >= settled_for) {
    follower_users_.check_end();
  } else if (const auto node = unsettled(); node && quarantined().empty() && !checker_.disagreement()) {
    checker_.fail("Kept", *node, "it finds no member at home, or its writes are never released");
  }
  for (NodeId node = world_.size(); node < world_.size_with_followers(); ++node) world_.crash(node);
}

}  // namespace geolru::sim
