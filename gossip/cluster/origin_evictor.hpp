// gossip/cluster/origin_evictor.hpp – peers may name any number of origins, and the tables of them are bounded: rows that matter least go
// first. Serialised by the engine.
// A row that goes early may cost a catch-up or a resync.
#pragma once

#include "gossip/cluster/membership.hpp"
#include "gossip/cluster/watermarks.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class OriginEvictor : Component {
 public:
  OriginEvictor(Context& context, Watermarks& watermarks, const Membership& membership)
      : Component{context}, watermarks_{watermarks}, membership_{membership} {}

  /// Before a row of knowledge is added.
  void evict_for_watermark(Now now, Origin origin);
  /// Before links are told of more origins. The peers are then believed to have closed less than they have.
  void evict_for_numbers(Now now);
  /// For the logs of a shard. False: all matter.
  [[nodiscard]] bool evict_from_store(Now now);

  /// Neither here nor at any peer that was heard lately has anything been heard of it for long.
  [[nodiscard]] bool looks_gone(Now now, const Member& member) const;

 private:
  [[nodiscard]] crdt::RetentionPriority priority_of(Now now, Origin origin) const;

  Watermarks& watermarks_;
  const Membership& membership_;
};

}  // namespace geolru::gossip
