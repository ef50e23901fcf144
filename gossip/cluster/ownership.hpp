// gossip/cluster/ownership.hpp – which members of this region keep keys for it, once together they hold more than one of them can.
// Serialised by the engine.
// Each node works that out alone. Where two disagree for a while, that costs misses.
#pragma once

#include <memory>
#include <vector>

#include "gossip/cluster/membership.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

/// Of a store, in bytes, by which members share keys.
[[nodiscard]] std::uint64_t capacity_of(const crdt::StoreOptions& rules);

class Ownership : Component {
 public:
  Ownership(Context& context, const Membership& membership) : Component{context}, membership_{membership} {}

  /// Links, members or their liveness have changed.
  void review(Now now);
  /// The store has changed.
  void review_room();

  /// Null: every node keeps every key.
  [[nodiscard]] const crdt::Owners* owners() const { return owners_.get(); }
  /// Returns the links to the owners of a key, best first, and to the members that owned it before or would own it next. A
  /// null entry stands for this node. Members without a link are left out. Requires keepers().
  [[nodiscard]] std::vector<const Link*> owners_by_rank(crdt::KeyHash hash) const;
  /// This node was, when it last looked.
  [[nodiscard]] bool is_full() const { return is_full_; }

 private:
  [[nodiscard]] std::vector<crdt::Owners::Member> members_that_share(Now now) const;
  [[nodiscard]] bool has_room_for_loads(Origin member) const;

  const Membership& membership_;
  std::shared_ptr<const crdt::Owners> owners_;
  bool is_full_ = false;
};

}  // namespace geolru::gossip
