// gossip/follow/follower/follower_post_stall_verifier.hpp – verifies a follower's copies and link after a stall.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/follow/follower/lateness_prober.hpp"
#include "gossip/follow/follower/member_search.hpp"
#include "gossip/follow/follower/post_stall_verification_state.hpp"
#include "gossip/follow/follower/second_member_link.hpp"

namespace geolru::gossip {

/// Owns the PostStallVerificationState, whose header explains doubt and distrust, and takes the steps that the
/// tracker calls for: it drops the copies, probes the member, and dials again. A doubt is pending only while a member
/// serves the follower, and the link is distrusted only while a doubt is pending.
class FollowerPostStallVerifier : Component {
 public:
  FollowerPostStallVerifier(Context& context, MemberAttachment& attachment, LatenessProber& prober,
                            MemberSearch& search, SecondMemberLink& second)
      : Component{context}, attachment_{attachment}, prober_{prober}, search_{search}, second_{second} {}

  [[nodiscard]] const PostStallVerificationState& tracker() const { return tracker_; }
  /// Returns when the member must have answered the probe of a distrusted link.
  [[nodiscard]] SteadyMs answer_due_at() const;

  /// Called before each input is handled. Begins the recovery if this follower has stalled since the last input.
  void detect_stall(Now now);
  void on_wake(Now now) { tracker_.on_wake(now.steady); }
  /// Searches for a member if a distrusted link has been silent for too long. The old link stays until the search has
  /// found a member, because either may answer first.
  void redial_if_due(Now now);

  void on_attached(Now now) { tracker_.begin(now.steady, attachment_.is_guest()); }
  void on_member_lost() { tracker_.end(); }
  void on_heard() { tracker_.on_heard(); }
  /// Called when the follower has acknowledged invalidation notices.
  void on_acknowledged() { tracker_.on_acknowledged(); }
  /// Called with each update of the first member. Returns true if the update ends the distrust of the link, so that
  /// the calls that were held back may be sent.
  [[nodiscard]] bool on_update(Now now, const FollowerUpdate& update);
  /// Called with each update of the second member. Begins a doubt if the first member has been silent for long.
  void on_second_update(Now now);

 private:
  using Cause = PostStallVerificationState::Cause;
  using Round = PostStallVerificationState::Round;

  void begin_doubt(Now now, Cause cause, Round round = Round::first);

  MemberAttachment& attachment_;
  LatenessProber& prober_;
  MemberSearch& search_;
  SecondMemberLink& second_;
  PostStallVerificationState tracker_;
};

}  // namespace geolru::gossip
