// demo/sim/entry_load.cpp – see entry_load.hpp.
#include "demo/sim/entry_load.hpp"

#include <algorithm>
#include <utility>

#include "demo/sim/workload.hpp"

namespace geolru::sim {

EntryLoad::EntryLoad(World& world, const EntryChecker& checker, Faults faults, std::uint64_t seed)
    : world_{world}, checker_{checker}, faults_{std::move(faults)}, random_{seed} {}

void EntryLoad::run() {
  is_running_ = true;
  ++round_;
  for (NodeId node = 0; node < world_.size() && faults_.tags != 0; ++node) {
    if (!world_.spec(node).is_protocol_5) next(node, round_);
  }
}

void EntryLoad::next(NodeId node, std::uint64_t round) {
  const std::uint64_t mean = 1'000'000 / std::clamp(faults_.operations_per_s, 1U, 20U);
  world_.events().after(Us{static_cast<std::int64_t>(1 + random_.below(2 * mean))}, [this, node, round] {
    if (round != round_) return;
    if (world_.up(node) && !world_.paused(node)) operate(node);
    next(node, round);
  });
}

void EntryLoad::operate(NodeId node) {
  const std::string key = "k" + std::to_string(random_.below(faults_.keys));
  if (random_.chance(30)) {
    ++tag_erases_;
    world_.erase_tag(node, draw_tag());
  } else if (random_.chance(300)) {
    const bool is_large = faults_.large_values != 0 && random_.chance(faults_.large_values);
    const std::size_t bytes =
        is_large ? Faults::large_value_bytes : random_.below(faults_.value_bytes_max + 1);
    const Ms ttl = random_.pick(faults_.ttls);
    world_.set_entry(node, key, ttl, bytes, draw_entry(node));
  } else {
    read_through(node, key);
  }
}

std::string EntryLoad::draw_tag() { return "t" + std::to_string(random_.below(faults_.tags)); }

crdt::EntryOptions EntryLoad::draw_entry(NodeId node) {
  crdt::EntryOptions entry;
  for (unsigned i = random_.pick({0U, 1U, 1U, 3U}); i > 0; --i)
    entry.tags.add(world_.store(node).tag(draw_tag()));
  if (random_.chance(500)) entry.refresh_after = Ms{random_.pick({20, 150, 1'000})};
  if (random_.chance(400)) entry.stale_for = random_.pick({Ms{300}, faults_.max_ttl / 2});
  return entry;
}

void EntryLoad::read_through(NodeId node, const std::string& key) {
  const bool is_hit = world_.look_up(node, key).has_value();
  const crdt::BlockRef held = world_.store(node).get_held(key, world_.wall(node));
  const WallMs now = world_.store(node).clock().now(world_.wall(node));
  if (is_hit && held->refresh_at() > now) return;
  if (held && held->is_absent()) {
    ++absent_hits_;
    return checker_.check_returned(node, key, *held);
  }
  refreshes_ += is_hit ? 1 : 0;
  claim_and_load(world_, node, key, [this, node, key](auto lease) { begin_load(node, key, lease); });
}

void EntryLoad::begin_load(NodeId node, const std::string& key, std::optional<gossip::ClaimId> lease) {
  const Loading loading{node, key, world_.begin_load(node, key), lease, world_.incarnations(node)};
  const auto takes = 1 + random_.below(static_cast<std::uint64_t>(Us{faults_.load_max}.count()));
  world_.events().after(Us{static_cast<std::int64_t>(takes)}, [this, loading] {
    const NodeId id = loading.node;
    const bool is_there =
        world_.up(id) && world_.incarnations(id) == loading.incarnation && !world_.paused(id);
    const bool finishes = is_there && is_running_;
    const gossip::LoadResult result =
        finishes ? end_load(loading) : gossip::LoadResult{.kind = gossip::LoadResult::Kind::failed};
    world_.give_up_load(id, loading.load);
    if (loading.lease && is_there) world_.end_claim(id, loading.key, *loading.lease, result);
  });
}

/// One loader in five throws, and one in five finds nothing. Half of those empty results are remembered.
gossip::LoadResult EntryLoad::end_load(const Loading& loading) {
  using Kind = gossip::LoadResult::Kind;
  const NodeId node = loading.node;
  const crdt::BlockRef held = world_.store(node).get_held(loading.key, world_.wall(node));
  const std::uint64_t draw = random_.below(10);
  if (draw < 2) {
    if (held) checker_.check_returned(node, loading.key, *held);
    stale_hits_ += held && held->fresh_until() <= world_.wall(node) ? 1 : 0;
    return {.kind = Kind::failed};
  }
  if (draw == 2) {
    if (held) world_.finish_empty_load(node, loading.load);
    return {.kind = Kind::nothing};
  }
  crdt::EntryOptions entry = draw_entry(node);
  entry.is_absent = draw == 3;
  world_.finish_entry_load(node, loading.load, random_.pick(faults_.ttls), entry);
  return entry.is_absent ? gossip::LoadResult{.kind = Kind::nothing} : world_.last_loaded();
}

}  // namespace geolru::sim
