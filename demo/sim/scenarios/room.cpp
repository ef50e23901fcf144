#include "demo/sim/scenarios/room.hpp"

#include <algorithm>
#include <iterator>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/world/random.hpp"

namespace geolru::sim {
namespace {

constexpr std::size_t room_entries = 120, room_bytes = std::size_t{160} * 1024;
constexpr std::size_t room_value_bytes_max = 1'000;

Faults roomy_cluster(const Faults& shape, Random& random) {
  Faults calm;
  calm.seed = shape.seed;
  calm.regions = static_cast<unsigned>(1 + random.below(2));
  const auto per_region = static_cast<unsigned>(3 + random.below(2));
  calm.nodes = calm.regions * per_region;
  calm.copies = per_region == 4 && random.chance(500) ? 2 : 1;
  calm.shards = shape.shards;
  calm.delay_far = std::min(shape.delay_far, Us{100ms});
  // Either the entries or the bytes are the limit.
  calm.capacities = {{.entries = random.chance(500) ? room_entries : 0, .stubs = 4'000}};
  calm.capacity_bytes = calm.capacities[0].entries != 0 ? std::size_t{1} << 20 : room_bytes;
  calm.reserve_bytes = std::size_t{1} << 20;
  calm.max_ttl = Ms{600'000};
  calm.snapshots = random.chance(500) ? calm.nodes : 0;
  return calm;
}

class RoomCheck {
 public:
  RoomCheck(const Faults& shape, std::ostream* out)
      : random_{shape.seed}, cluster_{roomy_cluster(shape, random_), out}, world_{cluster_.world()} {}

  CheckOutcome run() {
    const Faults& faults = cluster_.faults();
    world_.pass(3s);
    // Only the first region writes for half of the seeds, so that the other is a standby.
    const std::size_t stride = random_.chance(500) ? faults.regions : 1;
    for (NodeId node = 0; node < world_.size(); node += stride) writers_.push_back(node);
    fill();
    check("the first writes");
    use();
    check("reads of many copies");
    if (faults.snapshots != 0) {
      restart_first_region();
      check("a slow return from snapshots");
      use();
      check("reads after a return from snapshots");
    }
    return {cluster_.transcript_hash(), keys_checked_};
  }

 private:
  struct Key {
    std::string name;
    std::size_t bytes = 0;
  };

  void write(const Key& key) {
    world_.set(writers_[random_.below(writers_.size())], key.name, cluster_.faults().max_ttl, key.bytes);
  }

  void fill() {
    const Faults& faults = cluster_.faults();
    const bool counts_entries = faults.capacities[0].entries != 0;
    const std::size_t per_region = faults.nodes / faults.regions;
    const std::size_t room = per_region * (counts_entries ? room_entries : room_bytes) / 2 / faults.copies;
    for (std::size_t used = 0;;) {
      Key key{"room" + std::to_string(keys_.size()), 16 + random_.below(room_value_bytes_max)};
      used += counts_entries ? 1 : crdt::Block::footprint(key.name.size() + key.bytes) + 16;
      if (used > room) return;
      write(keys_.emplace_back(std::move(key)));
      world_.pass(1ms);
    }
  }

  /// Leaves a quarter of the keys idle, like sessions, and reads the others everywhere. Each request
  /// reads its key again once the fetch has ended.
  void use() {
    for (std::size_t round = 0; round < keys_.size(); ++round) {
      std::vector<const Key*> requested(world_.size());
      for (const Key*& key : requested)
        key = &keys_[random_.below(keys_.size() / 2 + (round % 2) * keys_.size() / 4)];
      for (int read = 0; read < 2; ++read) {
        for (NodeId node = 0; node < world_.size(); ++node) world_.get(node, requested[node]->name);
        world_.pass(3ms);
      }
      if (round % 8 == 0) write(*requested.front());
    }
  }

  void restart_first_region() {
    const unsigned regions = cluster_.faults().regions;
    world_.happened("the first region restarts slowly");
    for (NodeId node = 0; node < world_.size(); node += regions) world_.leave(node);
    world_.pass(2s);
    // The keys take half of the region's room, so half of its members are exactly full, and the promise does not hold
    // until they have met the next member. The values that these members hand each other displace other values.
    std::set<std::string> at_half;
    for (NodeId node = 0; node < world_.size(); node += regions) {
      world_.start(node);
      if (!at_half.empty()) {
        world_.await(1s, 1ms, [&] { return world_.owners(node).size() > node / regions; });
        std::ranges::set_difference(std::exchange(at_half, {}), stored_in_first_region(),
                                    std::inserter(evicted_, evicted_.end()));
      }
      if (2 * (node + regions) == world_.size()) at_half = stored_in_first_region();
      world_.pass(Ms{random_.below(6'000)});
    }
    world_.pass(8s);
  }

  /// Returns the keys whose values the running members have, including the values that they withhold.
  [[nodiscard]] std::set<std::string> stored_in_first_region() {
    std::set<std::string> stored;
    for (const NodeId node : world_.members_up()) {
      if (world_.region(node) != 0) continue;
      world_.store(node).for_each([&](const crdt::Outgoing& held) {
        if (held.block) stored.emplace(held.block->key());
      });
    }
    return stored;
  }

  [[nodiscard]] bool is_held_in(std::size_t region, const Key& key) {
    for (NodeId node = 0; node < world_.size(); ++node) {
      if (world_.region(node) == region && world_.store(node).ttl(key.name, world_.wall(node))) return true;
    }
    return false;
  }

  void check(const std::string& after) {
    world_.pass(1s);
    for (std::size_t region = 0; region < world_.regions().size(); ++region) {
      for (const Key& key : keys_) {
        const bool is_held = is_held_in(region, key);
        if (region == 0 && is_held) evicted_.erase(key.name);
        if (!is_held && !(region == 0 && evicted_.contains(key.name)))
          cluster_.checker().fail("Room", region,
                                  "its region lost " + key.name + " without need, after " + after);
      }
      keys_checked_ += keys_.size();
    }
  }

  Random random_;
  Cluster cluster_;
  World& world_;
  std::vector<NodeId> writers_;
  std::vector<Key> keys_;
  std::set<std::string> evicted_;  // The keys that the first region lost while it was full, and still lacks.
  std::uint64_t keys_checked_ = 0;
};

}  // namespace

CheckOutcome check_room(const Faults& shape, std::ostream* out) { return RoomCheck{shape, out}.run(); }

}  // namespace geolru::sim
