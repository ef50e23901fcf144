// gossip/keeping.hpp – which members of this region keep keys for it, once together they hold more than one of them can.
// Serialised by the engine.
// Each node works that out alone. Where two disagree for a while, that costs misses.
#pragma once

#include <memory>
#include <vector>

#include "gossip/links.hpp"
#include "gossip/membership.hpp"

namespace geolru::gossip {

/// Of a store, in bytes, by which members share keys.
[[nodiscard]] std::uint64_t capacity_of(const crdt::StoreOptions& rules);

class Keeping {
 public:
  Keeping(std::size_t copies, crdt::Store& store, const Membership& membership, const Links& links)
      : copies_{copies}, store_{store}, membership_{membership}, links_{links} {}

  /// Links, members or their liveness have changed.
  void review(Now now);
  /// The store has changed.
  void review_room();

  /// Null: every node keeps every key.
  [[nodiscard]] const crdt::Keepers* keepers() const { return keepers_.get(); }
  /// Returns the links to the owners of a key, best first, and to the members that owned it before or would own it next. A
  /// null entry stands for this node. Members without a link are left out. Requires keepers().
  [[nodiscard]] std::vector<const Link*> owners_by_rank(crdt::KeyHash hash) const;
  /// This node was, when it last looked.
  [[nodiscard]] bool is_full() const { return is_full_; }

 private:
  [[nodiscard]] std::vector<crdt::Keepers::Member> members_that_share(Now now) const;
  [[nodiscard]] bool has_room_for_loads(Origin member) const;

  const std::size_t copies_;
  crdt::Store& store_;
  const Membership& membership_;
  const Links& links_;
  std::shared_ptr<const crdt::Keepers> keepers_;
  bool is_full_ = false;
};

}  // namespace geolru::gossip
