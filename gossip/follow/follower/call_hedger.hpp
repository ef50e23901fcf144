// gossip/follow/follower/call_hedger.hpp – hedges a follower's reads and loads at the second member.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <map>
#include <set>

#include "gossip/follow/follower/second_member_touch_failover.hpp"

namespace geolru::gossip {

/// While the first member is late or being replaced, each read and load is sent on the second link too, and the first
/// usable answer ends the call. A call is hedged at most once, and never overtakes an earlier write that may change
/// its key. A hedge is `asked` only while the second link lasts. A load ends at the member that has granted it, and is
/// withdrawn from the other member.
///
/// A read of a key that has a copy is a call only because the follower doubts its copies. Like a hit, it does not wait
/// for a pending erase of a tag.
class CallHedger : Component {
 public:
  CallHedger(Context& context, const MemberAttachment& attachment, const LatenessProber& prober,
             const FollowerWriteResendLog& listed, LocalCopyUpdater& copies, HedgeBudget& budget,
             PendingCallTable& calls, FollowerCallSender& sender, SecondMemberTouchFailover& touch_failover,
             SecondMemberLink& second)
      : Component{context},
        attachment_{attachment},
        prober_{prober},
        listed_{listed},
        copies_{copies},
        budget_{budget},
        calls_{calls},
        sender_{sender},
        touch_failover_{touch_failover},
        second_{second} {}

  /// Examines the calls that have begun since the last scan, in order. Hedges the reads and loads, and offers the
  /// touches to the SecondMemberTouchFailover. Does nothing while the first member answers in time.
  void scan_new_calls(Now now);
  /// Like scan_new_calls(), for all pending calls. Called when the first member becomes late, or is lost.
  void scan_all_calls(Now now);
  /// Called with each new call. If the call is the result of a load that the second member has granted, sends the
  /// call to that member, and returns true.
  [[nodiscard]] bool try_send_load_result(PendingCall& call);

  /// Returns true if the second member has yet to answer the call's hedge.
  [[nodiscard]] bool is_asked(const PendingCall& call) const;
  /// Called with the second member's answer to a hedge. Returns a result if the answer ends the call.
  [[nodiscard]] std::optional<PendingCallResult> on_answer(Now now, const PendingCall& call,
                                                           const FollowerUpdate& answer);
  /// Called with the second member's answer to a loader's result, which always ends the call.
  [[nodiscard]] PendingCallResult on_load_result_answer(Now now, const PendingCall& call,
                                                        const FollowerUpdate& answer);
  /// Returns the copy that would have made a hit of this call, if the call is a plain read or a load.
  [[nodiscard]] std::optional<crdt::Outgoing> copy_for(Now now, const PendingCall& call) const;
  /// Ends a call with the result of copy_for().
  [[nodiscard]] PendingCallResult answer_with_copy(const PendingCall& call, const crdt::Outgoing& copy);
  /// Called with every call just before it leaves the table. Withdraws the call's hedge, and charges the budget if
  /// the hedge has gained nothing.
  void on_call_ended(const PendingCall& call);
  void on_second_closed();

 private:
  /// A hedge has `paid_off` if it has ended the call while the first member was still late. Any other hedge that is
  /// over has `ended`.
  enum class Hedge : std::uint8_t { asked, ended, paid_off };
  /// The progress of the scan since the first member became late or was lost.
  struct Scan {
    std::uint64_t last_call = 0;      ///< The sequence number of the last call that was examined.
    std::set<crdt::KeyHash> written;  ///< The keys that the examined calls may write.
    bool has_group_erase = false;     ///< An examined call erases a tag or all keys, or `written` is full.
  };

  void note_pending_write(const PendingCall& call);
  void send_hedge(Now now, const PendingCall& call);
  void end_hedge(const PendingCall& call);
  void withdraw_from_first(const PendingCall& call);

  const MemberAttachment& attachment_;
  const LatenessProber& prober_;
  const FollowerWriteResendLog& listed_;
  LocalCopyUpdater& copies_;
  HedgeBudget& budget_;
  PendingCallTable& calls_;
  FollowerCallSender& sender_;
  SecondMemberTouchFailover& touch_failover_;
  SecondMemberLink& second_;

  std::map<CallId, Hedge> hedges_;  // Has the pending calls that were hedged, and the cancelled loads.
  Scan scan_;
};

}  // namespace geolru::gossip
