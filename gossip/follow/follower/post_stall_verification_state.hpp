// gossip/follow/follower/post_stall_verification_state.hpp – tracks what a follower must verify after a stall. A value.
//
// After the follower or its member has stalled, the follower *doubts* its copies until the member has answered a new
// probe, since that answer follows all earlier notices. If the follower acknowledges notices meanwhile, the member may
// still have skipped the follower after that probe, so a second probe follows. After a long stall, the follower also
// *distrusts* its link, which a NAT gateway may have forgotten, and sends no call until the probe is answered.
#pragma once

#include "gossip/liveness/own_store_trust_deadline.hpp"

namespace geolru::gossip {

class PostStallVerificationState {
 public:
  enum class Cause : std::uint8_t { own_stall, paused_member };
  enum class Round : std::uint8_t { first, first_of_two, second };

  /// Called when a member has attached the follower.
  void begin(SteadyMs now, bool is_guest) {
    watchdog_.emplace(now, is_guest ? OwnStoreTrustDeadline::guest_gap : OwnStoreTrustDeadline::follower_gap);
  }
  /// Called when the member is lost. The copies are dropped then, so no doubt remains.
  void end() {
    end_doubt();
    watchdog_.reset();
  }

  /// See OwnStoreTrustDeadline.
  [[nodiscard]] std::optional<Ms> take_stall(SteadyMs now) {
    return watchdog_ ? watchdog_->take_stall(now) : std::nullopt;
  }
  void on_wake(SteadyMs now) {
    if (watchdog_) watchdog_->on_wake(now);
  }

  /// Begins a doubt, and returns the id of the probe that will end it.
  [[nodiscard]] CallId begin_doubt(Cause cause, Round round) {
    cause_ = cause;
    round_ = round;
    return CallId{++last_probe_};
  }
  void on_acknowledged() { round_ = std::max(round_, Round::first_of_two); }
  [[nodiscard]] bool needs_second_probe() const { return round_ == Round::first_of_two; }
  /// Returns nullopt unless a doubt is pending.
  [[nodiscard]] std::optional<Cause> cause() const { return cause_; }
  [[nodiscard]] bool is_pending() const { return cause_.has_value(); }
  [[nodiscard]] bool is_ended_by(CallId answered) const {
    return is_pending() && answered == CallId{last_probe_};
  }
  void end_doubt() {
    cause_.reset();
    is_redialling_ = false;
    distrusted_since_.reset();
  }

  void distrust_link(SteadyMs now) {
    distrusted_since_ = now;
    was_heard_ = false;
  }
  void on_heard() { was_heard_ = true; }
  [[nodiscard]] std::optional<SteadyMs> distrusted_since() const { return distrusted_since_; }
  /// Returns when the follower should dial again beside a distrusted link. A live link has brought heartbeats during
  /// the stall, so a link that has brought nothing is not worth a long wait.
  [[nodiscard]] SteadyMs redial_at(Ms round_trip) const {
    if (!distrusted_since_ || is_redialling_) return SteadyMs::max();
    return *distrusted_since_ + std::max(was_heard_ ? Ms{250} : Ms{10}, 4 * round_trip);
  }
  void begin_redial() { is_redialling_ = true; }
  [[nodiscard]] bool is_redialling() const { return is_redialling_; }

  /// See Engine::trusted_until().
  [[nodiscard]] SteadyMs trusted_until() const {
    return is_pending() ? SteadyMs{} : watchdog_ ? watchdog_->trusted_until() : SteadyMs::max();
  }
  [[nodiscard]] SteadyMs deadline() const { return watchdog_ ? watchdog_->due() : SteadyMs::max(); }

 private:
  // The ids of these probes start above 2^61, so that no answer to another message can end a doubt.
  std::uint64_t last_probe_ = (std::uint64_t{1} << 61) + 1;
  std::optional<OwnStoreTrustDeadline> watchdog_;  // Empty without a member.
  std::optional<SteadyMs> distrusted_since_;
  Round round_ = Round::first;
  std::optional<Cause> cause_;
  bool was_heard_ = false, is_redialling_ = false;
};

}  // namespace geolru::gossip
