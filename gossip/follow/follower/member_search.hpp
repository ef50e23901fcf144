// gossip/follow/follower/member_search.hpp – finds the member that a follower should link to. Not thread-safe: the
// engine serialises all calls.
//
// A round tries one address at a time: the preferred member, the serving members of the follower's zone,
// those of the rest of the region, and then the seeds. Members are ordered by rendezvous hashing. Every node
// that answers sends its list of members. While the follower has a member, occasional rounds try only the
// addresses that rank higher, so that the follower returns to its best member after a failover. Fallback adds the
// addresses of other regions to the end of a round.
//
// A member lists a neighbour as serving only while it hears that neighbour directly. A member that lists none of at
// least two neighbours may be the one that is cut off, so its followers try those first. They move only to a member
// that lists a serving neighbour, so followers that are cut off together with their member stay.
#pragma once

#include <deque>
#include <set>

#include "gossip/follow/follower/fallback.hpp"
#include "gossip/session/sessions.hpp"

namespace geolru::gossip {

class MemberSearch : Component {
 public:
  /// A connection to a candidate member.
  struct Contact {
    LinkId link{};
    std::string target;
    bool is_abroad = false;  ///< The target comes from Fallback.
    Address address = {};
    std::optional<Hello> hello = std::nullopt;
    bool is_on_trial = false;          ///< A guest has attached only to read the member's watermarks.
    Origin has_passed = Origin::none;  ///< The member at this address that has just passed its trial.
    Ms round_trip{};                   ///< The shortest recent one, which began at `measured_at`.
    SteadyMs measured_at{};
  };

  MemberSearch(Context& context, Now now) : Component{context}, fallback_{context}, started_at_{now.steady} {
    timers_.now(Timer::search);
  }

  void on_tick(Now now);
  void on_resolved(Now now, const std::string& name, const std::vector<Address>& addresses,
                   const std::string& problem);
  void on_connected(Now now, LinkId link);
  /// Handles a message from the contacted node. If that node is the best available member that serves
  /// followers, returns the connection, which the caller then owns.
  [[nodiscard]] std::optional<Contact> on_message(Now now, const Received& message);
  void fail(Now now, const Words& reason, bool is_refusal = false);
  [[nodiscard]] bool has(LinkId link) const { return contact_ && contact_->link == link; }

  /// Called with the list that the node `sender` has sent.
  void learn(Now now, const Members& members, const Hello& sender);
  /// Called when the member's link has ended. If the follower was attached, the next round skips that member.
  void on_member_lost(const Contact& lost, bool was_attached);
  [[nodiscard]] bool has_failed() const { return rounds_failed_ != 0; }
  /// Returns false at a site that seems to have no members by design.
  [[nodiscard]] bool expects_home() const { return has_known_member_ || silent_rounds_ != 0; }
  void add_to(Health& health) const;

 private:
  [[nodiscard]] std::vector<std::string> targets() const;
  [[nodiscard]] bool is_guest() const { return present_ && present_->hello->region != options_.region; }
  [[nodiscard]] std::optional<Contact> on_members(Now now, const Members& members);
  [[nodiscard]] std::optional<Contact> accept(Now now, bool may_defer);
  void on_trial(Now now, const FollowerUpdate& first);
  void end_round(Now now);
  [[nodiscard]] Words describe_failures() const;
  void dial_next(Now now);
  void hang_up();

  Fallback fallback_;
  std::vector<std::string> members_;  // Has the addresses of the region's serving members, best first.
  std::set<std::string> tried_;       // The addresses that this round of the search has already tried.
  std::string skipped_;               // The target of the lost member, which `tried_` holds without a try.
  std::optional<Contact> contact_, present_;
  // The addresses that DNS returned for the host name being contacted, and that have not been tried yet.
  std::vector<Address> addresses_;
  unsigned rounds_failed_ = 0, rounds_as_guest_ = 1;
  unsigned silent_rounds_ = 0;  // For this many ends of rounds, an address at home counts as silent.
  std::deque<std::pair<std::string, Words>>
      failures_;  // The latest targets that failed, each with its reason.
  bool was_refused_ = false;
  // The present member stands aside or may be cut off, so any other is preferred.
  bool doubts_member_ = false;
  bool has_known_member_ = false;  // True once `members_` has held an address.
  // Reset once a member has served, or the log has said how to start one.
  std::optional<SteadyMs> started_at_;
};

}  // namespace geolru::gossip
