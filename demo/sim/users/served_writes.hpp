// demo/sim/users/served_writes.hpp – reports the writes that members make for their followers, so that the checker and
// the meter treat them like other writes. It must be the first watcher of its world. Serialised.
//
// FollowerWrites does so too, but keeps every call for the swarm's checks of followers. This class keeps nothing, and
// so suits a run of millions of requests.
#pragma once

#include <string>
#include <vector>

#include "demo/sim/world/world.hpp"

namespace geolru::sim {

class ServedWrites final : public Watcher {
 public:
  explicit ServedWrites(World& world) : world_{world} { world_.watch(*this); }

  [[nodiscard]] bool sees_followers() const override { return true; }
  void delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame& frame) override;
  void stepped(NodeId node) override;

 private:
  struct Expected {
    KeyHash hash{};
    std::string key;       // Empty for an erase.
    std::uint64_t id = 0;  // Of the value, or 0.
  };

  void expect(KeyHash hash, std::string_view key, std::string_view value);

  World& world_;
  std::vector<Expected> expected_;  // The keys that the present step may write.
  NodeId member_ = 0;
  Hlc clock_before_;
};

}  // namespace geolru::sim
