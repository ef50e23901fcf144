// lib/load/key_load_following.cpp – loads a key on a follower, a node that has a cluster member execute its
// calls. That member holds the key's lease, gives the follower a grant (permission to run the loader), and
// stores the result. The follower uses its own crdt::Load only to tell whether more callers may share the
// running load.
#include "lib/load/key_load.hpp"

namespace geolru {

Poll KeyLoad::ask_member(bool may_share) {
  using Mode = gossip::errand::Load::Mode;
  using enum crdt::Outcome;
  if (!leads() || is_verification()) return finished;
  if (phase_ == Phase::joined)
    request_grant(is_forced_ ? Mode::again : may_share ? Mode::shared : Mode::alone);
  while (asking_) {
    if (const Poll until = asking_->poll(waker_)) return until;
    const gossip::Decision answer = asking_->result();
    asking_.reset();
    context_.peers.note_wait(*step_);
    if (answer.outcome == granted) break;
    grant_.reset();
    const bool is_answered = answer.outcome == kept && (!answer.entry || miss_.accepts(*answer.entry));
    if (is_answered) {
      miss_.value->reset();
      if (answer.entry) miss_.fill(*answer.entry);
      shortfall_.reset();
      complete();
    } else if (answer.outcome == declined) {
      flight().note_loader();
      if (!refresh_) stop_waiting();
      leave_flight();
    } else if (answer.outcome == kept || answer.outcome == conflict) {
      // The caller cannot use the member's value, so asks for a grant even if another node is loading.
      request_grant(Mode::alone);
    }
  }
  return finished;
}

void KeyLoad::request_grant(gossip::errand::Load::Mode mode) {
  const gossip::FetchRequest fetch = context_.peers.request_for(miss_, true);
  const crdt::Ms patience =
      refresh_ ? crdt::Ms::zero() : std::min(deadline_ - gossip::steady_now(), wait_max);
  phase_ = Phase::asking;
  step_.emplace();
  grant_ = context_.calls.next_id();
  asking_.emplace(
      context_.calls,
      gossip::CallRequest{
          .id = *grant_,
          .operation = {.key = miss_.key, .seen = refresh_ ? crdt::identify_entry(&refresh_->held()) : 0},
          .terms = {.timeout = patience, .reach = fetch.reach}},
      gossip::errand::Load{mode, fetch.load_time});
}

/// Sends the load's result to the member, which ends the grant. There is no need to await the answer, because
/// the link delivers this follower's later calls after the result.
void KeyLoad::return_grant(const gossip::LoadResult& result) noexcept {
  asking_.reset();
  if (!grant_) return;
  try {
    const bool has_loaded = result.is_answer();
    gossip::CallRequest request{.id = context_.calls.next_id(),
                                .operation = has_loaded ? to_store_ : crdt::Operation{}};
    const gossip::errand::Loaded loaded{*std::exchange(grant_, std::nullopt), result.kind, source_};
    request.operation.key = miss_.key;
    if (result.value) request.operation.value = result.value->value();
    static_cast<void>(context_.loop.delegate(request, loaded));
  } catch (const std::
               bad_alloc&) {  // NOLINT(bugprone-empty-catch): the loop drops the link, which ends the grant.
  }
}

void KeyLoad::store_at_member(const EntryTerms& terms) {
  using Action = crdt::Operation::Action;
  const bool stores = loaded_ ? loaded_->store : terms.ttl != crdt::Ms::zero();
  if (stores) to_store_ = {.action = Action::set, .ttl = terms.ttl, .entry = terms.attributes};
  to_store_.entry.tags = terms.attributes.tags;
  if (!loaded_ && !stores && (refresh_ || is_forced_ || is_held_stale())) to_store_.action = Action::erase;
  source_ = source_time();
  const gossip::LoadResult result = loaded_ ? gossip::LoadResult::of(loaded_->value)
                                            : gossip::LoadResult{gossip::LoadResult::Kind::nothing};
  if (!loaded_ || !grant_)
    context_.counts.count(loaded_ ? &LoadCounters::loads_not_stored : &LoadCounters::loads_empty);
  miss_.value->reset();
  if (result.value) miss_.fill(*result.value);
  complete(result, terms.attributes.tags);
}

}  // namespace geolru
