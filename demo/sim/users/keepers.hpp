// demo/sim/users/keepers.hpp – simulated users who keep some keys in use during a flood of new keys, and check
// what they are told. They never look into a node to excuse a loss. Not thread-safe.
//
//   In use     No counter begins again, no held lock is granted, and no session is missed.
//   Count      A sum over the regions has every count of its own region, never falls on a node, and is never
//              too high. It is exact once the counting has stopped.
//   Confirmed  Every write is confirmed unless a node was paused, and no neighbour then serves an older value.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "demo/sim/users/callers.hpp"
#include "demo/sim/world/random.hpp"

namespace geolru::sim {

class Keepers final : public Watcher {
 public:
  /// The users of the first region keep `keys` keys in use, each once for every `keys` new keys.
  Keepers(World& world, Callers& callers, std::uint64_t seed, std::size_t keys);

  /// Writes a new key at each `interval`, anywhere, until `check_end`.
  void run(Us interval);
  /// Stops the flood, and asks every node of the first region for every key.
  void check_end();
  [[nodiscard]] std::uint64_t uses() const { return step_; }

 private:
  enum class Kind : std::uint8_t { counter, lock, session, touched_session, count };
  struct Kept {
    std::string key;
    Kind kind = Kind::counter;
    NodeId home = 0;  // The node that reads a session, while that node serves.
    bool exists = false;
    std::int64_t begun = 0, done = 0;  // Calls that create or increment the key.
  };

  void stepped(NodeId node) override;

  [[nodiscard]] NodeId serving_node(std::size_t region, NodeId preferred);
  [[nodiscard]] NodeId any_node(std::size_t region);
  void use(Kept& kept);
  void call(NodeId node, const crdt::Operation& operation, Callers::Then then);
  void increment(NodeId node, Kept& counter);
  void add(NodeId node, Kept& lock);
  void look_for(NodeId node, const Kept& kept);
  void count(NodeId node, std::int64_t amount, bool must_be_exact = false);
  void write_confirmed();

  World& world_;
  Callers& callers_;
  Random random_;
  std::vector<Kept> kept_;
  Kept far_cell_;  // The second region's share of the count. The first region's is the first of `kept_`.
  std::map<NodeId, std::int64_t> far_seen_;  // The highest value of that cell that each node has read.
  Stamp confirmed_;                          // The last confirmed write.
  std::uint64_t step_ = 0;
  bool is_stopped_ = false;
};

}  // namespace geolru::sim
