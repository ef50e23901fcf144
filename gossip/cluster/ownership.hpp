// gossip/cluster/ownership.hpp – decides which members own each key, that is, keep it for this region. Nodes
// decide independently; disagreement only causes misses. Not thread-safe: the engine serialises all calls.
#pragma once

#include <memory>
#include <vector>

#include "gossip/cluster/membership.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

/// Returns a store's capacity in bytes, which is the member's weight in the choice of owners.
[[nodiscard]] std::uint64_t capacity_of(const crdt::StoreOptions& rules);

class Ownership : Component {
 public:
  Ownership(Context& context, const Membership& membership) : Component{context}, membership_{membership} {}

  void update(Now now);
  void update_fullness();

  /// Returns the assignment of keys to owners, or null if every node owns every key.
  [[nodiscard]] const crdt::Owners* owners() const { return owners_.get(); }
  /// Returns the links to a key's owners and to the next members in rank, best first. A null entry stands for
  /// this node. Members without a link are omitted. Requires that owners() is not null.
  [[nodiscard]] std::vector<const Link*> owners_by_rank(crdt::KeyHash hash) const;
  /// Returns true if the store was full at the last check. A full node does not send a loader's result to
  /// other full nodes, unless they own the key. It still sends values from set() to every node, because nodes
  /// with readers of the old value would otherwise have to fetch the new one.
  [[nodiscard]] bool is_full() const { return is_full_; }

 private:
  [[nodiscard]] std::vector<crdt::Owners::Member> live_members(Now now) const;
  [[nodiscard]] bool may_have_space(Origin member) const;

  const Membership& membership_;
  std::shared_ptr<const crdt::Owners> owners_;
  bool is_full_ = false;
};

}  // namespace geolru::gossip
