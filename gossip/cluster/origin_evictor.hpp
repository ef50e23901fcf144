// gossip/cluster/origin_evictor.hpp – evicts from the bounded per-origin tables, as peers may name any number
// of origins. An eviction may cost a catch-up or a resync. Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/cluster/membership.hpp"
#include "gossip/cluster/watermarks.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class OriginEvictor : Component {
 public:
  OriginEvictor(Context& context, Watermarks& watermarks, const Membership& membership)
      : Component{context}, watermarks_{watermarks}, membership_{membership} {}

  /// Frees space in the watermark table if the table is full and has no row for `origin`.
  void evict_for_watermark(Now now, Origin origin);
  /// Frees entries of the full table that numbers origins, and forgets the peers' watermarks for those.
  void evict_for_numbers(Now now);
  /// Evicts origins from the shards whose origin tables are full. Returns false if no space could be freed.
  [[nodiscard]] bool evict_from_store(Now now);

  /// Returns true if neither the member's record nor its watermark, here or at any linked peer, is recent.
  [[nodiscard]] bool looks_gone(Now now, const Member& member) const;

 private:
  [[nodiscard]] crdt::RetentionPriority priority_of(Now now, Origin origin) const;

  Watermarks& watermarks_;
  const Membership& membership_;
};

}  // namespace geolru::gossip
