// gossip/cluster/roster.hpp – writes this node's own register of the membership, and exchanges those of others with its peers.
// Serialised by the engine.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "gossip/cluster/clock_watch.hpp"
#include "gossip/cluster/dialer.hpp"
#include "gossip/cluster/membership.hpp"
#include "gossip/cluster/own_host.hpp"
#include "gossip/cluster/watermarks.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class Roster : Component {
 public:
  Roster(Context& context, const Watermarks& watermarks, Membership& membership, Dialer& dialer,
         const ClockWatch& clock_watch)
      : Component{context},
        watermarks_{watermarks},
        membership_{membership},
        dialer_{dialer},
        clock_watch_{clock_watch},
        own_host_{links_, membership} {}

  // -- This node -------------------------------------------------------------------------------------

  /// A new life of this node is a member.
  void new_incarnation(Now now);
  [[nodiscard]] WallMs began() const { return began_; }
  void write_self(Now now, bool left);
  /// Rewrites the register when its time has come.
  void review_self(Now now);
  /// The address that others are told to dial; empty: none, or it is not known as yet.
  [[nodiscard]] std::string own_address() const;
  /// Called when a link is established. The peer's greeting says at which host it sees this node.
  void note_answer(Now now, const Link& link);
  /// Tells all peers of a register that this node wrote.
  void announce(const Member& own);

  // -- Others ----------------------------------------------------------------------------------------

  void on_members(Now now, const Link& link, const Members& members);
  /// Tells the peer of all members, and no peer too often: where thousands start at once, each knows others.
  void send_members(Now now, Link& link);
  /// Tells the neighbours of members of whom another region told.
  void spread_news();
  /// Drops the members whose registers have expired. Returns those that had not left.
  [[nodiscard]] std::vector<Member> forget_members(Now now);

 private:
  [[nodiscard]] bool is_taken_here(Now now, const Member& member);
  void warn_of_similar_region(Now now, const Member& member);
  void learn_own_host(Now now);
  void bound_members(Now now);
  void tell_news(const Members& members, const std::function<bool(const Link&)>& wants);
  void learn_targets(Now now, const Member& member);

  const Watermarks& watermarks_;
  Membership& membership_;
  Dialer& dialer_;
  const ClockWatch& clock_watch_;
  OwnHost own_host_;
  WallMs began_{};         // this life
  bool met_afar_ = false;  // a peer that is not on this machine
  SteadyMs wrote_self_{};
  SteadyMs next_self_{};
  unsigned reclaims_ = 0;      // since the register was rewritten in its time
  std::set<Origin> news_;      // members that changed since the last round
  SteadyMs next_long_list_{};  // when a large cluster's members may be told once more
  PerLink<std::optional<SteadyMs>> members_sent_at_{links_};  // When the peer was last sent all members.
};

}  // namespace geolru::gossip
