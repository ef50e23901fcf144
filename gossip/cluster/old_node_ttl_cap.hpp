// gossip/cluster/old_node_ttl_cap.hpp – caps all TTLs while the cluster has a node of release 0.9. Such a node ends
// every entry within its `max_ttl`, and its shortened copy would later disagree with the others. Not thread-safe: the
// engine serialises all calls.
#pragma once

#include <algorithm>
#include <map>

#include "gossip/cluster/cluster_view.hpp"

namespace geolru::gossip {

class OldNodeTtlCap : Component {
 public:
  OldNodeTtlCap(Context& context, Now now, const ClusterView& view) : Component{context}, view_{view} {
    const std::optional<SavedState>& saved = options_.restart.restored;
    if (saved && saved->knew_old_node && !saved->awaited.empty())
      awaits_members_until_ = now.steady + options_.restart.max_age;
    review(now, false);
  }

  [[nodiscard]] static bool is_old(const Member& member) {
    return member.version != 0 && member.version < protocol_version_of_lifetimes;
  }
  /// Called when the members or this node's followers may have changed.
  void review(Now now, bool has_old_follower) {
    for (const auto& [origin, member] : view_.membership.all()) {
      if (is_old(member) && !member.left && origin != store_.self()) {
        old_members_.insert_or_assign(origin, member);
      } else {
        old_members_.erase(origin);
      }
    }
    std::erase_if(old_members_, [&](const auto& row) { return has_ended(now, row.second); });
    if (has_old_follower) awaits_follower_until_ = now.steady + follower_wait;
    const bool was_set =
        std::exchange(is_set_, !old_members_.empty() ||
                                   now.steady < std::max(awaits_members_until_, awaits_follower_until_));
    store_.cap_for_old_members(is_set_);
    if (is_set_ == was_set || store_.options().cap().is_set()) return;
    outbox_.log(now, Severity::info, Topic::ttl_cut, std::string_view{},
                is_set_
                    ? EscapedLogText{"every TTL is cut to 24 hours while the cluster may have a node of 0.9"}
                    : EscapedLogText{"TTLs are no longer cut, because no node of 0.9 is left"});
  }
  /// Called once this node has caught up from a peer, and so knows the members.
  void on_caught_up() { awaits_members_until_ = {}; }
  [[nodiscard]] bool is_set() const { return is_set_; }
  /// Returns true if this node knows an old node that has no membership record. It then poses as an old member, so
  /// that all members have the same cap.
  [[nodiscard]] bool knows_unlisted(Now now) const {
    const auto is_unlisted = [&](const auto& row) { return view_.membership.find(row.first) == nullptr; };
    return now.steady < awaits_follower_until_ || std::ranges::any_of(old_members_, is_unlisted);
  }

 private:
  /// A follower may be on its way to another member.
  static constexpr Ms follower_wait{10'000};

  /// A member that has only fallen silent may be behind a partition, so it counts until its entries have expired.
  [[nodiscard]] bool has_ended(Now now, const Member& old) const {
    const auto is_successor = [&](const auto& row) {
      const Member& other = row.second;
      const bool has_address = !old.address.empty() && other.address == old.address;
      return other.region == old.region && other.began > old.began &&
             (has_address || (other.name == old.name && view_.peers.is_stalled(now, old.origin)));
    };
    return old.stamp.ms() + old.lifetime + store_.options().patience() < now.wall ||
           std::ranges::any_of(view_.membership.all(), is_successor);
  }

  const ClusterView& view_;
  std::map<Origin, Member> old_members_;  // Includes those whose records have expired.
  SteadyMs awaits_members_until_{}, awaits_follower_until_{};
  bool is_set_ = false;
};

}  // namespace geolru::gossip
