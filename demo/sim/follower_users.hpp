// demo/sim/follower_users.hpp – simulated users of followers, who check what they are told. Not thread-safe.
//
//   Returns    No follower serves an older version than one that it has served or written.
//   Arrives    Once all is delivered, no follower holds an overtaken value, and no node an outdated row.
//   Confirmed  After a confirmed write, no follower of the region serves an older value, or shares an older load.
//   Order      A write beats its follower's earlier writes at once, and in the end all writes that returned earlier.
//   Kept       If links end only by goodbyes, every call is answered, and no write becomes an erase.
//   Atomic     An increment takes effect at most once, and exactly once while links end only by goodbyes.
#pragma once

#include <set>

#include "demo/sim/callers.hpp"
#include "demo/sim/random.hpp"

namespace geolru::sim {

class FollowerUsers {
 public:
  /// The members' clocks differ by at most `skew`.
  FollowerUsers(World& world, Callers& callers, std::uint64_t seed, Us skew)
      : world_{world}, callers_{callers}, random_{seed}, skew_{skew} {}

  /// Begins one random call on a follower.
  void act(NodeId node);
  /// From now on, links end only by goodbyes, and no node stalls.
  void calm_down() { is_calm_ = true; }
  /// `may_evict` excuses the values that are missing.
  void check_end(bool may_evict);

 private:
  struct Made {
    std::string key;
    NodeId node = 0;
    Us began{}, returned = Us::max();
    bool is_set = false;
  };
  struct Flight {
    NodeId node = 0;
    std::string key;
    crdt::Load load;  // The library lets callers join while this load is current.
    std::int64_t row = 0;
  };

  void write(NodeId node, const std::string& key, bool is_set, bool is_by_tag = false);
  void read(NodeId node, const std::string& key);
  void load(NodeId node, const std::string& key);
  void commit(NodeId node, const std::string& key);
  void increment(NodeId node);
  void check_served(NodeId node, const std::string& key, const crdt::BlockRef& entry, Us began, Hlc floor);
  void check_confirmed(NodeId writer, const std::string& key, const Stamp& write, std::int64_t row);
  [[nodiscard]] crdt::BlockRef held(NodeId node, const std::string& key) {
    return world_.store(node).get_unused(key, world_.wall(node));
  }
  [[nodiscard]] gossip::CallRequest erasing(KeyHash hash) const {
    return {.errand = {gossip::Errand::Kind::erase, {hash}}};
  }

  World& world_;
  Callers& callers_;
  Random random_;
  const Us skew_;
  bool is_calm_ = false;
  std::vector<Made> writes_;  // A value is the index of its write.
  std::map<std::pair<NodeId, std::string>, Hlc> known_;
  std::map<std::string, std::int64_t>
      rows_;  // The database has these versions, which are also the loaded values.
  std::map<gossip::CallId, Flight> flights_;
  std::map<std::string, std::int64_t> increments_;
  std::map<std::string, std::set<std::int64_t>> sums_;
  std::vector<std::string> kept_;
};

}  // namespace geolru::sim
