// gossip/follow/follower/member_search.hpp – finds the member that a follower should link to. Not thread-safe: the
// engine serialises all calls.
//
// A round tries one address at a time: the preferred member, the serving members of the follower's zone,
// those of the rest of the region, and then the seeds. Members are ordered by rendezvous hashing. Every node
// that answers sends its list of members. While the follower has a member, occasional rounds try only the
// addresses that rank higher, so that the follower returns to its best member after a failover.
//
// A member lists a neighbour as serving only while it hears that neighbour directly. A member that lists none of at
// least two neighbours may be the one that is cut off, so its followers try those first. They move only to a member
// that lists a serving neighbour, so followers that are cut off together with their member stay.
#pragma once

#include <deque>
#include <set>

#include "gossip/session/sessions.hpp"

namespace geolru::gossip {

class MemberSearch : Component {
 public:
  /// A connection to a candidate member.
  struct Contact {
    LinkId link{};
    std::string target;
    std::optional<Hello> hello = std::nullopt;
  };

  MemberSearch(Context& context, Now now) : Component{context}, started_at_{now.steady} {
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
  void learn(const Members& members, Origin sender);
  /// Called when the member's link has ended. If the follower was attached, the next round skips that member.
  void on_member_lost(const Contact& lost, bool was_attached);
  [[nodiscard]] bool has_failed() const { return rounds_failed_ != 0; }
  void add_to(Health& health) const;

 private:
  [[nodiscard]] std::vector<std::string> targets() const;
  [[nodiscard]] bool lists_serving_neighbour(const Members& members, Origin sender) const;
  [[nodiscard]] Words describe_failures() const;
  void dial_next(Now now);
  void hang_up();

  std::vector<std::string> members_;  // Has the addresses of the region's serving members, best first.
  std::set<std::string> tried_;       // The addresses that this round of the search has already tried.
  std::optional<Contact> contact_, present_;
  // The addresses that DNS returned for the host name being contacted, and that have not been tried yet.
  std::vector<Address> addresses_;
  unsigned rounds_failed_ = 0;
  std::deque<std::pair<std::string, Words>>
      failures_;  // The latest targets that failed, each with its reason.
  bool was_refused_ = false;
  // The present member stands aside or may be cut off, so any other is preferred.
  bool doubts_member_ = false;
  bool has_known_member_ = false;       // True once `members_` has held an address.
  std::optional<SteadyMs> started_at_;  // Reset once the log has said how to start a member.
};

}  // namespace geolru::gossip
