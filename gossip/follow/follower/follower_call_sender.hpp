// gossip/follow/follower/follower_call_sender.hpp – turns a follower's pending calls into messages.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/follow/follower/lateness_prober.hpp"
#include "gossip/follow/follower/local_copy_updater.hpp"
#include "gossip/follow/follower/pending_call.hpp"

namespace geolru::gossip {

/// Gives each write that goes to the first member a deadline, after which no member gives the write a new stamp. The
/// caller decides when a call may be sent.
class FollowerCallSender : Component {
 public:
  FollowerCallSender(Context& context, MemberAttachment& attachment, LatenessProber& prober,
                     LocalCopyUpdater& copies)
      : Component{context}, attachment_{attachment}, prober_{prober}, copies_{copies} {}

  /// Sends the call to the first member. `short_deadline` is the time that a hurried touch has; see
  /// SecondMemberTouchFailover.
  void send(Now now, PendingCall& call, std::optional<Ms> short_deadline = std::nullopt) {
    const MemberConnection& member = *attachment_.member();
    FollowerCall message = message_of(now, call);
    Stamp deadline{};
    if (may_write(call.kind())) {
      const Ms left = call.is_plain_write() ? call.began() + timing::member_wait - now.steady
                                            : short_deadline.value_or(timing::member_wait);
      message.time = Hlc::at(copies_.member_time(now) + left);
      deadline = {message.time, member.hello->origin};
    }
    call.become_sent(now.steady, deadline);
    attachment_.on_sent(now);
    timers_.schedule_by(Timer::follower_timeouts, call.began() + timing::member_wait);
    outbox_.send(member.link, std::move(message));
    prober_.await_answer(now);
  }

  /// Returns the call's message for the second member. The caller adds the deadline of a write.
  [[nodiscard]] FollowerCall message_for_second(Now now, const PendingCall& call) {
    FollowerCall message = message_of(now, call);
    message.late_member = copies_.member();
    return message;
  }

 private:
  [[nodiscard]] FollowerCall message_of(Now now, const PendingCall& call) {
    FollowerCall message{call.id(), call.operation(), call.terms(), call.kind(), {}, call.hash()};
    if (!may_write(call.kind())) message.terms.timeout -= now.steady - call.began();
    if (is<forwarded::Load>(call.kind())) message.time = copies_.floor_of(call.key_hash(store_));
    return message;
  }

  MemberAttachment& attachment_;
  LatenessProber& prober_;
  LocalCopyUpdater& copies_;
};

}  // namespace geolru::gossip
