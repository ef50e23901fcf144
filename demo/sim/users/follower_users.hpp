// demo/sim/users/follower_users.hpp – simulated users of followers, who check what they are told. Not thread-safe.
//
//   Returns    No follower serves an older version than one that it has served or written, unless a wrong
//              clock has made it forget that version.
//   Arrives    Once all is delivered, no follower holds an overtaken value, and no node a row whose erase has
//              survived.
//   Confirmed  While links end only by goodbyes: after a confirmed write, no follower of the region serves an
//              older value, or returns one from a load. A load that follows another erase with a higher stamp
//              may do so until `max_drift` after that stamp, as docs/reference/guarantees.md allows for
//              differing clocks.
//   Order      A write beats its follower's earlier writes at once. If it survives, it beats in the end all
//              writes that returned earlier, by more than the clocks have differed.
//   Kept       Every call ends. If links end only by goodbyes, every call is answered, and no set is lost.
//   Atomic     An increment takes effect at most once, and exactly once while links end only by goodbyes.
//   Updated    While links end only by goodbyes, an update sees its follower's last one unless that was
//              evicted, and a touch lengthens that entry's life.
//
// The members' users write the same keys. Each set that is confirmed makes its key a bystander.
#pragma once

#include <set>

#include "demo/sim/checkers/bystanders.hpp"
#include "demo/sim/users/load_call.hpp"
#include "demo/sim/world/random.hpp"

namespace geolru::sim {

class FollowerUsers final : public Watcher {
 public:
  FollowerUsers(World& world, Checker& checker, Callers& callers, FollowerWrites& writes,
                Bystanders& bystanders, const Faults& faults);

  void run();
  void stop() { timers_.cancel(); }
  /// From now on, links end only by goodbyes, and no node stalls.
  void calm_down() { is_calm_ = true; }
  /// Call once the followers have repeated their writes, and the members agree.
  void check_end();

  [[nodiscard]] std::uint64_t calls() const { return calls_; }

 private:
  using Call = FollowerWrites::Call;
  /// What the users of one follower's process know.
  struct Knowledge {
    std::map<std::string, Hlc> known;
    Hlc floor;       // The time that the follower has asked its new member to pass, until it attaches.
    Us forgot_at{};  // The last time at which the follower started, or forgot its stamps.
    std::string updated = {};  // The last value that an update has written.
    bool is_updating = false;
  };
  /// The stamps of the confirmed erases of a row, by the version that each one announces.
  using Confirmed = std::map<std::int64_t, Hlc>;
  /// A row of the database. Its version is also the loaded value.
  struct Row {
    std::int64_t version = 0;
    std::vector<const Call*> erases = {};             // The erase that followed each commit, oldest first.
    std::map<std::size_t, Confirmed> confirmed = {};  // By region.
  };

  [[nodiscard]] bool sees_followers() const override { return true; }
  void delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame& frame) override;
  void crashing(NodeId node) override { processes_[node] = {.forgot_at = world_.now()}; }

  void next();
  void act(NodeId node);
  void set_on_member(unsigned number);
  void set(NodeId node, const std::string& key, bool is_tagged);
  void set_new(NodeId node);
  void erase(NodeId node, const std::string& key, bool is_by_tag);
  const Call& write(NodeId node, const std::string& key, Write write, gossip::CallRequest request,
                    const Callers::Then& then = {});
  void fetch(NodeId node, const std::string& key);
  void load(NodeId node, const std::string& key);
  void commit(NodeId node, const std::string& key);
  void increment(NodeId node);
  void update(NodeId node);

  void check_served(NodeId node, const std::string& key, const crdt::BlockRef& entry, Us began, Hlc floor);
  void check_order(NodeId node, const std::string& key, const crdt::Block& entry, Us began) const;
  void check_confirmed(NodeId writer, const std::string& key, const Stamp& write);
  void check_loaded(NodeId node, const std::string& key, std::int64_t version, const Confirmed& confirmed,
                    WallMs began);
  void check_holdings(NodeId node);
  [[nodiscard]] bool has_survived(const Call& call) const;
  [[nodiscard]] crdt::BlockRef held(NodeId node, const std::string& key) {
    return world_.up(node) ? world_.store(node).get_unused(key, world_.wall(node)) : crdt::BlockRef{};
  }

  World& world_;
  Checker& checker_;
  Callers& callers_;
  FollowerWrites& writes_;
  Bystanders& bystanders_;
  const Faults faults_;
  Random random_;
  bool is_calm_ = false;
  Timers timers_{world_.events()};
  std::uint64_t calls_ = 0, new_keys_ = 0;
  std::map<NodeId, Knowledge> processes_;
  std::map<std::string, Row> rows_;
  std::map<std::string, std::int64_t> increments_;
  std::map<std::string, std::set<std::int64_t>> sums_;
  std::vector<std::string> kept_;
};

}  // namespace geolru::sim
