// gossip/follow/follower/second_member_touch_failover.hpp – moves a follower's touches to the second member while the
// first is late. Not thread-safe: the engine serialises all calls.
#pragma once

#include <map>

#include "gossip/follow/follower/follower_call_sender.hpp"
#include "gossip/follow/follower/follower_write_resend_log.hpp"
#include "gossip/follow/follower/pending_call_table.hpp"
#include "gossip/follow/follower/post_stall_verification_state.hpp"
#include "gossip/follow/follower/second_member_link.hpp"
#include "gossip/follow/follower/touch_conflict_tracker.hpp"

namespace geolru::gossip {

/// A touch that may move is *hurried*: its deadline is so short that a paused member refuses the touch on resuming.
/// A touch moves at most once, and only if it is hurried or unsent, so the first member never executes a moved touch
/// much later. A refused touch goes to the first member again, with the usual deadline, and so does a touch that the
/// second member leaves unanswered. Until then the touch is *loose*, and later writes of its key wait; see
/// TouchConflictTracker.
class SecondMemberTouchFailover : Component {
 public:
  SecondMemberTouchFailover(Context& context, const MemberAttachment& attachment,
                            const PostStallVerificationState& stalls, const FollowerWriteResendLog& listed,
                            const LocalCopyUpdater& copies, const HedgeBudget& budget,
                            PendingCallTable& calls, FollowerCallSender& sender, SecondMemberLink& second)
      : Component{context},
        attachment_{attachment},
        stalls_{stalls},
        listed_{listed},
        copies_{copies},
        budget_{budget},
        calls_{calls},
        sender_{sender},
        second_{second} {}

  [[nodiscard]] const TouchConflictTracker& conflicts() const { return conflicts_; }

  /// Called with each new call. Holds back that call and all later calls if it could overtake a loose touch.
  void hold_if_conflicting(const PendingCall& call);
  [[nodiscard]] bool holds_calls() const { return awaited_key_.has_value(); }
  /// Ends the hold that hold_if_conflicting() began, unless a touch of the held call's key may still be sent again.
  /// Returns true if the hold has just ended.
  [[nodiscard]] bool release_calls();

  /// Called with a new call just before it is sent. If the call is a touch that may move later, hurries the touch, and
  /// returns the time until its deadline.
  [[nodiscard]] std::optional<Ms> hurry(const PendingCall& call);
  /// Called when the first member has answered the call, or is lost. Returns true if the call was hurried.
  bool end_hurry(const PendingCall& call);

  /// Sends the call to the second member if the call is a touch that may move.
  void move_if_possible(Now now, PendingCall& call);
  /// Moves a new touch that would otherwise lose to an earlier moved touch. Returns true if the new touch has moved.
  [[nodiscard]] bool try_follow_moved_touch(Now now, PendingCall& call);
  /// Called with the second member's answer to a moved touch. Returns a result if the answer ends the call.
  [[nodiscard]] std::optional<PendingCallResult> on_answer(Now now, PendingCall& call,
                                                           const FollowerUpdate& answer);
  /// Takes a moved touch back if the second member's answer is overdue, and otherwise schedules the next check.
  void check_timeout(Now now, PendingCall& call);
  /// Has a touch sent to the first member as an ordinary call. Called if a hurried touch is refused or loses its
  /// member, or if the second member has not confirmed a moved touch.
  void take_back(Now now, PendingCall& call);
  /// Called with every call just before it leaves the table.
  void on_call_ended(const PendingCall& call);

 private:
  struct Touch {
    SteadyMs returns_at{};    ///< The time at which a moved touch stops waiting for the second member.
    bool is_hurried = false;  ///< The first member has yet to answer the request with the short deadline.
    bool is_loose = false;
    bool was_moved = false;
  };

  [[nodiscard]] Ms hurried_time() const;
  [[nodiscard]] Touch state_of(const PendingCall& call) const;
  [[nodiscard]] bool may_move(Now now, const PendingCall& call);
  void move(Now now, PendingCall& call);
  [[nodiscard]] Touch& loosen(const PendingCall& call);
  void settle(const PendingCall& call, Touch& touch);

  const MemberAttachment& attachment_;
  const PostStallVerificationState& stalls_;
  const FollowerWriteResendLog& listed_;
  const LocalCopyUpdater& copies_;
  const HedgeBudget& budget_;
  PendingCallTable& calls_;
  FollowerCallSender& sender_;
  SecondMemberLink& second_;

  std::map<CallId, Touch> touches_;  // Has the pending calls that have ever been hurried or moved.
  TouchConflictTracker conflicts_;
  std::optional<crdt::KeyHash> awaited_key_;  // New calls wait until this key has no loose touch.
};

}  // namespace geolru::gossip
