// demo/sim/checkers/guest_checker.hpp – checks when followers use another region. Not thread-safe.
//
// A follower moves only to a region that it lists. It does not move while the host lists a serving member at home,
// unless that member has told the follower that it does not serve. Cluster::settles_followers_within checks that
// every guest returns.
#pragma once

#include <map>
#include <set>

#include "demo/sim/checkers/checker.hpp"

namespace geolru::sim {

class GuestChecker final : public Watcher {
 public:
  GuestChecker(World& world, const Checker& checker) : world_{world}, checker_{checker} {
    world_.watch(*this);
  }

  [[nodiscard]] std::uint64_t moves() const { return moves_; }

 private:
  struct Search {
    std::vector<gossip::Member> listed;  // The last list that the follower has received.
    std::set<Origin> declined;           // Since the follower last had a member.
    std::map<NodeId, Origin> senders;    // The origin in each member's last hello.
    bool is_guest = false;
  };

  [[nodiscard]] bool sees_followers() const override { return true; }
  void delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame& frame) override;
  void stepped(NodeId node) override;
  void crashing(NodeId node) override { searches_.erase(node); }

  World& world_;
  const Checker& checker_;
  std::map<NodeId, Search> searches_;
  std::uint64_t moves_ = 0;
};

}  // namespace geolru::sim
