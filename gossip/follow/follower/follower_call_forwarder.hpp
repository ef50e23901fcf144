// gossip/follow/follower/follower_call_forwarder.hpp – takes each forwarded call of a follower from its start to its
// result. Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/follow/follower/call_hedger.hpp"
#include "gossip/follow/follower/follower_write_resender.hpp"
#include "gossip/follow/follower/member_search.hpp"

namespace geolru::gossip {

/// Decides when a call is sent and when it is given up, and is the only class that adds or removes pending calls.
/// Calls go to the first member in the order in which they began, and only while the follower is attached. Each call
/// ends once, in finish(). An unanswered write returns only at its deadline, so it cannot overwrite the caller's later
/// writes. CallHedger and SecondMemberTouchFailover ask the second member, and hand the results of its answers back
/// to this class.
class FollowerCallForwarder : Component {
 public:
  FollowerCallForwarder(Context& context, Now now, MemberAttachment& attachment, LatenessProber& prober,
                        const PostStallVerificationState& stalls, const MemberSearch& search,
                        LocalCopyUpdater& copies, FollowerWriteResender& repeater, HedgeBudget& budget,
                        SecondMemberLink& second);

  [[nodiscard]] const PendingCallTable& calls() const { return calls_; }
  /// Returns true while calls wait for a loose touch, or for the proof that a distrusted link still works.
  [[nodiscard]] bool keeps_order() const {
    return touch_failover_.holds_calls() || stalls_.distrusted_since();
  }
  /// Returns true while calls still wait for a link to a member.
  [[nodiscard]] bool is_patient(Now now) const { return now.steady < patient_until_; }
  void end_patience(Now now) { patient_until_ = now.steady; }

  /// See FollowerSideCoordinator::call().
  void call(Now now, const CallRequest& request, ForwardedCall kind, crdt::KeyHash hash);
  void fetch(Now now, const FetchRequest& request);
  /// Sends the calls that have waited, unless keeps_order() is true. The follower must be attached.
  void send_unsent(Now now);
  /// See SecondMemberTouchFailover::release_calls().
  [[nodiscard]] bool release_calls_behind_touch() { return touch_failover_.release_calls(); }
  /// Asks the second member for all pending calls that allow it. Called when the first member becomes late, or is lost.
  void ask_second_member(Now now) { hedger_.scan_all_calls(now); }

  /// Returns when the call that the first member's update answers was sent, if the update answers a call.
  [[nodiscard]] std::optional<SteadyMs> asked_at(const FollowerUpdate& update);
  void on_update(Now now, const FollowerUpdate& update);
  void on_second_update(Now now, const FollowerUpdate& update);
  /// Called when the link to a serving member has ended. `part_sent_at` is the result of
  /// FollowerWriteResender::on_link_lost().
  void on_link_lost(Now now, bool is_goodbye, std::optional<SteadyMs> part_sent_at);
  void on_second_closed(Now now);
  /// Gives up on the calls that have waited too long, and schedules Timer::follower_timeouts for the other calls.
  void check_timeouts(Now now);
  void give_up_all(Now now);

 private:
  using Phase = PendingCall::Phase;

  [[nodiscard]] bool loads_alone(const PendingCall& call) const;
  [[nodiscard]] bool keeps_copy(const PendingCall& call) const;
  bool falls_back_to_copy(Now now, const PendingCall& call);
  void on_answer(Now now, PendingCall& call, const FollowerUpdate& answer);
  void on_confirmed(const PendingCall& call);
  void outwait_write(SteadyMs sent_at);
  [[nodiscard]] SteadyMs give_up_at(const PendingCall& call) const;
  void give_up(Now now, const PendingCall& call);
  void finish_confirming(std::size_t index);
  void finish(const PendingCall& pending, PendingCallResult result);

  MemberAttachment& attachment_;
  const LatenessProber& prober_;
  const PostStallVerificationState& stalls_;
  const MemberSearch& search_;
  LocalCopyUpdater& copies_;
  FollowerWriteResender& repeater_;
  HedgeBudget& budget_;

  PendingCallTable calls_;
  FollowerCallSender sender_;
  SecondMemberTouchFailover touch_failover_;
  CallHedger hedger_;
  SteadyMs patient_until_;  // The time at which calls stop waiting for a link to a member.
};

}  // namespace geolru::gossip
