#include "gossip/follow/follower/call_hedger.hpp"

#include <algorithm>

namespace geolru::gossip {
namespace {

/// No call is hedged while more than this many are pending.
constexpr std::size_t hedged_backlog_max = 4'096;

FollowerCall withdrawal_of(const PendingCall& load) {
  return {.operation = {.key = load.operation().key}, .forwarded = forwarded::Loaded{load.id()}};
}

/// Returns true for the reads and loads that a caller waits for. Nobody waits for a refresh, and a forced load or a
/// `rewrite` is part of a write.
bool may_be_hedged(const PendingCall& call) {
  if (const auto* const read = std::get_if<forwarded::Read>(&call.kind()))
    return read->purpose != FetchPurpose::rewrite;
  const auto* const load = std::get_if<forwarded::Load>(&call.kind());
  return load != nullptr && load->mode != forwarded::Load::Mode::again && call.operation().seen == 0;
}

}  // namespace

// -- Asking ------------------------------------------------------------------------------------------

void CallHedger::scan_all_calls(Now now) {
  scan_ = {};
  scan_new_calls(now);
}

void CallHedger::scan_new_calls(Now now) {
  if (prober_.is_calm() || !second_.takes_hedges() || calls_.size() > hedged_backlog_max) return;
  for (auto each = calls_.after(scan_.last_call); each != calls_.end(); ++each) {
    PendingCall& call = each->second;
    scan_.last_call = each->first;
    if (!scan_.has_group_erase && !scan_.written.contains(call.hash()))
      touch_failover_.move_if_possible(now, call);
    // Later hedges cannot overtake a moved touch, because the second link delivers in order.
    if (call.phase() == PendingCall::Phase::moved) continue;
    note_pending_write(call);
    if (hedges_.contains(call.id()) || !may_be_hedged(call)) continue;
    const crdt::KeyHash hash = call.key_hash(store_);
    if (scan_.written.contains(hash) || listed_.may_change(hash)) continue;
    if (scan_.has_group_erase && !copy_for(now, call)) continue;
    // A call that was not sent to the first member adds no load, so it needs no budget.
    if (call.phase() == PendingCall::Phase::unsent || budget_.is_left()) send_hedge(now, call);
  }
}

/// Records the keys that the call may write. The second member may lack the write, so later calls for these keys are
/// not hedged.
void CallHedger::note_pending_write(const PendingCall& call) {
  if (is<forwarded::Loaded>(call.kind()) && call.phase() != PendingCall::Phase::at_second &&
      call.operation().action != crdt::Operation::Action::keep)
    scan_.written.insert(call.key_hash(store_));
  if (!may_write(call.kind())) return;
  for (const crdt::KeyHash hash : call.written()) scan_.written.insert(hash);
  scan_.has_group_erase = scan_.has_group_erase || std::ranges::any_of(call.written(), is_group) ||
                          scan_.written.size() > hedged_backlog_max;
}

void CallHedger::send_hedge(Now now, const PendingCall& call) {
  FollowerCall message = sender_.message_for_second(now, call);
  if (call.is_checked_read()) message.terms.timeout = std::max(message.terms.timeout, Ms{1});
  // The answer to a look would not tell a key that is absent from one that only the late member holds.
  if (auto* const read = std::get_if<forwarded::Read>(&message.forwarded);
      read && std::exchange(read->is_look, false))
    message.terms = {.timeout = Ms::zero(), .reach = Reach::region, .confirms = true};
  hedges_[call.id()] = Hedge::asked;
  ++stats_.hedges;
  second_.send(message);
}

bool CallHedger::try_send_load_result(PendingCall& call) {
  const auto* const loaded = std::get_if<forwarded::Loaded>(&call.kind());
  if (loaded == nullptr) return false;
  if (const PendingCall* const cancelled = calls_.find(loaded->load)) {
    end_hedge(*cancelled);
    hedges_[cancelled->id()] = Hedge::ended;
  }
  if (!second_.has_granted(loaded->load)) return false;
  call.become_at_second();
  second_.send_result({call.id(), call.operation(), call.terms(), call.kind()});
  return true;
}

// -- Ending ------------------------------------------------------------------------------------------

bool CallHedger::is_asked(const PendingCall& call) const {
  const auto found = hedges_.find(call.id());
  return found != hedges_.end() && found->second == Hedge::asked;
}

std::optional<PendingCallResult> CallHedger::on_answer(Now now, const PendingCall& call,
                                                       const FollowerUpdate& answer) {
  const bool is_load = is<forwarded::Load>(call.kind());
  const crdt::KeyHash hash = call.key_hash(store_);
  const bool is_usable = answer.outcome != Outcome::unreachable && copies_.is_abreast(second_.watermarks());
  // A load that ends without a record has shared a loader which began after the call, and found nothing.
  const bool is_current = is_usable && ((is_load && !answer.record) ||
                                        copies_.take_second(now, hash, answer, second_.watermarks()));
  // Unless a load's outcome is `kept`, the record in its answer is only a stale fallback.
  if (!is_current && !(is_usable && is_load && answer.outcome != Outcome::kept)) {
    end_hedge(call);
    return std::nullopt;
  }
  const crdt::Incoming record = is_current ? answer.record.value_or(crdt::Incoming{}) : crdt::Incoming{};
  answer.outcome == Outcome::granted ? second_.add_grant(call.id(), hash) : end_hedge(call);
  hedges_[call.id()] = prober_.is_calm() ? Hedge::ended : Hedge::paid_off;
  ++stats_.hedges_won;
  withdraw_from_first(call);
  return PendingCallResult{
      .decision = {.outcome = answer.outcome,
                   .entry = record.has_value ? crdt::copy_entry(record) : crdt::BlockRef{}},
      .meta = record.meta,
      .is_doubted = !record.has_value && !record.meta.deleted && copies_.doubts_misses(now, options_.region)};
}

PendingCallResult CallHedger::on_load_result_answer(Now now, const PendingCall& call,
                                                    const FollowerUpdate& answer) {
  second_.end_grant(std::get<forwarded::Loaded>(call.kind()).load);
  static_cast<void>(copies_.take_second(now, call.key_hash(store_), answer, second_.watermarks()));
  return {.decision = {.outcome = answer.outcome}};
}

std::optional<crdt::Outgoing> CallHedger::copy_for(Now now, const PendingCall& call) const {
  // A load in another mode has rejected the copy, or belongs to a batch that has fetched the key before.
  const auto* const load = std::get_if<forwarded::Load>(&call.kind());
  if (!may_be_hedged(call) || call.is_checked_read() ||
      (load != nullptr && load->mode != forwarded::Load::Mode::shared))
    return std::nullopt;
  const WallMs time = store_.clock().now(copies_.member_time(now));
  std::optional<crdt::Outgoing> copy = store_.peek(call.key_hash(store_));
  return copy && store_.serves(*copy, time) && copy->block->fresh_until() > time ? copy : std::nullopt;
}

PendingCallResult CallHedger::answer_with_copy(const PendingCall& call, const crdt::Outgoing& copy) {
  withdraw_from_first(call);
  return {{.outcome = Outcome::kept, .entry = copy.block}, copy.meta};
}

void CallHedger::withdraw_from_first(const PendingCall& call) {
  if (is<forwarded::Load>(call.kind()) && call.phase() == PendingCall::Phase::sent)
    outbox_.send(attachment_.member()->link, withdrawal_of(call));
}

/// Stops waiting for the second member's answer. That member holds up confirmations until a load is withdrawn.
void CallHedger::end_hedge(const PendingCall& call) {
  if (!is_asked(call)) return;
  hedges_[call.id()] = Hedge::ended;
  if (is<forwarded::Load>(call.kind())) second_.send(withdrawal_of(call));
}

void CallHedger::on_call_ended(const PendingCall& call) {
  end_hedge(call);
  const auto hedge = hedges_.extract(call.id());
  // A hedged load counts as two requests, because a second message withdraws it.
  if (hedge && hedge.mapped() == Hedge::ended && call.phase() == PendingCall::Phase::sent)
    budget_.spend(is<forwarded::Load>(call.kind()) ? 2 : 1);
}

void CallHedger::on_second_closed() {
  for (auto& [id, hedge] : hedges_) {
    if (hedge == Hedge::asked) hedge = Hedge::ended;
  }
}

}  // namespace geolru::gossip
