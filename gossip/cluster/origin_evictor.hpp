// gossip/cluster/origin_evictor.hpp – frees rows in the tables that have one row per origin (writer id).
// The tables are bounded, because peers can report any number of origins. Data of an evicted origin may have
// to be copied from a peer again. Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/core/membership.hpp"
#include "gossip/core/watermarks.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class OriginEvictor : Component {
 public:
  OriginEvictor(Context& context, Watermarks& watermarks, const Membership& membership)
      : Component{context}, watermarks_{watermarks}, membership_{membership} {}

  /// Frees space in the watermark table if the table is full and has no row for `origin`.
  void evict_for_watermark(Now now, Origin origin);
  /// Links store their peers' watermarks in arrays, indexed by a small number per origin. If no number is
  /// free, takes the numbers of the least important origins back, and clears their slots in every link.
  void evict_for_numbers(Now now);
  /// Evicts origins from the shards whose origin tables are full. Returns false if no space could be freed.
  [[nodiscard]] bool evict_from_store(Now now);

  /// Returns true if the member seems dead: it has not renewed its membership record recently, and neither
  /// this node nor any linked peer has a recent watermark for it.
  [[nodiscard]] bool looks_gone(Now now, const Member& member) const;

 private:
  [[nodiscard]] crdt::RetentionPriority priority_of(Now now, Origin origin) const;

  Watermarks& watermarks_;
  const Membership& membership_;
};

}  // namespace geolru::gossip
