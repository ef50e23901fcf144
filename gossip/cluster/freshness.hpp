// gossip/cluster/freshness.hpp – measures how far this node is behind the writes of other members, by their watermarks.
// Serialised by the engine.
#pragma once

#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "gossip/cluster/membership.hpp"
#include "gossip/cluster/watermarks.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class Freshness : Component {
 public:
  Freshness(Context& context, const Watermarks& watermarks, const Membership& membership)
      : Component{context}, watermarks_{watermarks}, membership_{membership} {}

  /// Returns the age of an origin's watermark, or nullopt if this node has none.
  [[nodiscard]] std::optional<Ms> lag_of(Now now, Origin origin) const;
  /// Returns the time since bytes came from the origin, or since its watermark moved.
  [[nodiscard]] Ms quiet_for(Now now, Origin origin) const;
  /// Returns the staleness of each other region of which this node has a watermark.
  [[nodiscard]] std::map<std::string, RegionStaleness> staleness(Now now) const;
  /// Returns true if this node has all but the last seconds of the writes of every member that it can reach.
  [[nodiscard]] bool is_caught_up(Now now) const;
  /// Returns the other members that are not known to have ended. The pointers are valid until the next input.
  [[nodiscard]] std::vector<const Member*> running_members() const;

  /// Called every gossip round with the members whose registers have expired without a goodbye. They may be cut off and
  /// still writing, so they count until they return, are known to have ended, or all their writes have expired.
  void on_members_lost(Now now, std::vector<Member> lost);

 private:
  /// The member that started last at each address.
  using Holders = std::map<std::string_view, const Member*>;

  [[nodiscard]] Holders address_holders() const;
  [[nodiscard]] bool has_ended(const Member& member, const Holders& holders) const;

  const Watermarks& watermarks_;
  const Membership& membership_;
  std::vector<Member> lost_;  // Invariant: limits::members_max at most.
};

}  // namespace geolru::gossip
