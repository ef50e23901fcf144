// gossip/cluster/membership_gossip.hpp – writes this node's membership record, and exchanges records with peers.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <set>
#include <string>

#include "gossip/cluster/cluster_view.hpp"
#include "gossip/cluster/dialer.hpp"
#include "gossip/cluster/own_address_discovery.hpp"
#include "gossip/cluster/own_clock_quarantine.hpp"

namespace geolru::gossip {

class MembershipGossip : Component {
 public:
  MembershipGossip(Context& context, ClusterView& view, Dialer& dialer, const OwnClockQuarantine& clock_skew)
      : Component{context}, view_{view}, dialer_{dialer}, clock_skew_{clock_skew} {}

  void new_incarnation(Now now);
  [[nodiscard]] WallMs began() const { return began_; }
  /// Sets this node's Member::version. A change makes its record due.
  void set_version(std::uint32_t version) {
    if (std::exchange(version_, version) != version) self_due_at_ = {};
  }
  /// Writes and announces this node's membership record. Does nothing while this node's clock is wrong.
  void write_self(Now now, bool left, bool never_wrote = false);
  void renew_self_if_due(Now now) {
    if (now.steady >= self_due_at_ || view_.membership.find(store_.self()) == nullptr) write_self(now, false);
  }
  /// Returns the address at which other nodes can dial this node, or an empty string if none is known.
  [[nodiscard]] std::string own_address() const;
  /// Returns true if this node listens and has links, and still publishes no address.
  [[nodiscard]] bool lacks_address() const;
  /// Called when a link is established. Updates this node's address from the address that the peer sees.
  void on_established(Now now, const Link& link);
  void announce(const Member& own) { broadcast({own}, Audience::all_peers); }

  void on_members(Now now, const Link& link, const Members& members);
  /// Sends the full member list to a peer whose list differs. The rate is limited, because nearly all lists
  /// differ while many nodes start at once.
  void send_members(Now now, Link& link);
  /// Relays to this node's neighbours the membership changes that arrived from other regions.
  void spread_news();
  /// Drops the expired membership records. Returns the members that expired without having left.
  [[nodiscard]] std::vector<Member> forget_members(Now now);

 private:
  enum class Audience : std::uint8_t { all_peers, neighbours };

  [[nodiscard]] bool reclaim_address_from(Now now, const Member& member);
  void warn_of_similar(Now now, const Member& member, std::string_view place, const std::string& theirs,
                       const std::string& ours);
  void learn_own_host(Now now);
  void bound_members(Now now);
  void broadcast(std::vector<Member> changed, Audience audience);
  void learn_targets(Now now, const Member& member);

  ClusterView& view_;
  Dialer& dialer_;
  const OwnClockQuarantine& clock_skew_;
  OwnAddressDiscovery own_host_{links_, view_.membership};
  WallMs began_{};
  std::uint32_t version_ = protocol_version;
  bool has_met_other_host_ = false;  // A link has been established over an address other than loopback.
  bool has_address_ = false;         // Caches whether own_address() has a result.
  SteadyMs self_written_at_{}, self_due_at_{};
  unsigned reclaims_ = 0;      // Early renewals of this node's record in a row, caused by address conflicts.
  std::set<Origin> news_;      // Members whose records spread_news() has yet to relay.
  SteadyMs next_long_list_{};  // Earliest time at which a large member list may be sent again, to any peer.
  PerLink<std::optional<SteadyMs>> members_sent_at_{links_};
};

}  // namespace geolru::gossip
