#include "lib/load/member_load.hpp"

#include <algorithm>

namespace geolru {

using Answer = gossip::Claimed::Answer;

Poll MemberLoad::claim_refresh() {
  if (!claim_wait_) {
    if (is_verification() || !core_.may_ask() || !uses_leases()) return finished;
    if (!has_turn()) return no_deadline;
    claim_lease(false);
  }
  std::optional<gossip::Claimed> claimed;
  const Poll until = await_lease(claimed);
  if (until && !is_lease_taken_) return until;
  if (!until && (claimed->answer == Answer::granted || claimed->answer == Answer::alone)) return finished;
  end_permission({});
  phase_ = Phase::ended;
  return finished;
}

Poll MemberLoad::ask(bool may_share) {
  if (phase_ == Phase::joined) {
    if (!may_share || refresh_ || is_forced_ || !core_.may_ask() || core_.port.is_alone()) return finished;
    if (!has_turn()) return no_deadline;
    phase_ = Phase::asking;
    if (uses_leases()) {
      claim_lease(core_.role().is_worth_fetching(miss_, false));
    } else {
      fetching_.emplace(core_, std::span{&miss_, 1}, FetchOperation::Then::loads, waker_);
    }
  }
  if (claim_wait_) {
    std::optional<gossip::Claimed> claimed;
    if (const Poll until = await_lease(claimed)) {
      if (!is_lease_taken_) return until;
      flight().note_loader();
      if (core_.port.steady() < deadline_) return std::min(*until, deadline_);
      core_.note_wait(step_began_);
      stop_waiting();
      leave_flight();
      return finished;
    }
    on_claimed(*claimed);
  }
  if (fetching_) {
    if (const Poll until = fetching_->poll()) return until;
    fetching_.reset();
  }
  // The load begins anew, so that writes during the wait for other nodes do not void it.
  if (leads() && (*miss_.value || !loads_.flights_.restart(miss_, seat_))) complete();
  return finished;
}

void MemberLoad::claim_lease(bool fetches) {
  step_began_ = core_.port.uptime();
  claimed_at_ = gossip::SteadyMs{std::chrono::floor<crdt::Ms>(step_began_)};
  is_lease_taken_ = false;
  const auto id = core_.next_id<gossip::ClaimId>();
  claim_wait_.emplace(loads_.claims_, id, waker_);
  std::optional<gossip::FetchRequest> fetch;
  if (fetches) {
    fetch = core_.fetch_request(miss_, true);
    fetching_.emplace(core_, miss_, fetch->id, waker_,
                      claimed_at_ + std::min(loads_.wait_max_, 2 * core_.fetch_timeout));
  }
  engine_.claim(core_.store.hash(miss_.key), id, loads_.average_time(), std::move(fetch));
  claim_ = id;
}

/// Sets `answer` when it finishes.
Poll MemberLoad::await_lease(std::optional<gossip::Claimed>& answer) {
  answer = claim_wait_->take_answer();
  if (answer && answer->answer == Answer::taken) {
    is_lease_taken_ = true;
    answer.reset();
  }
  // The engine answers within `load_wait`, unless the loop thread is held up.
  const gossip::SteadyMs give_up_at = claimed_at_ + loads_.wait_max_ + core_.fetch_timeout;
  if (const gossip::SteadyMs now = answer ? give_up_at : core_.port.steady();
      core_.may_ask() && now < give_up_at)
    return fetching_ && now < fetching_->deadline() ? fetching_->deadline() : give_up_at;
  claim_wait_.reset();
  if (!answer || !answer->is_fetching) {
    fetching_.reset();
    core_.note_wait(step_began_);
  }
  if (answer && answer->answer != Answer::granted) claim_.reset();
  if (!answer) answer = gossip::Claimed{.answer = Answer::alone};
  return finished;
}

void MemberLoad::on_claimed(const gossip::Claimed& claimed) {
  if (claimed.is_fetching) return;
  if (claimed.answer == Answer::shared) {
    // A stored value comes from the write that overtook the shared load, or from a later load.
    if (core_.held.take(miss_) || !claimed.value) return complete();
    if (miss_.accepts(*claimed.value)) {
      miss_.fill(*claimed.value);
      return complete();
    }
  }
  // The fetch of the previous loader found no fresh value, but this node may need a stale one.
  if (claimed.was_fetched && core_.policy.stale_period_of(options_) == crdt::Ms::zero()) return;
  // `load_wait` limits the wait for the lease and the fetch together.
  const bool is_limited = loads_.wait_max_ != crdt::Ms::zero();
  fetching_.emplace(core_, std::span{&miss_, 1}, FetchOperation::Then::loads, waker_,
                    is_limited ? claimed_at_ + loads_.wait_max_ : no_deadline);
}

void MemberLoad::end_permission(const gossip::LoadResult& result) noexcept {
  fetching_.reset();
  claim_wait_.reset();
  if (const auto id = std::exchange(claim_, std::nullopt))
    engine_.end_claim(core_.store.hash(miss_.key), *id, result);
}

/// Returns the new entry, or null if it was not stored.
crdt::BlockRef MemberLoad::write(std::string_view value, const EntryTerms& terms) {
  const WriteThrottle::Permit permit{core_.throttle, miss_.key.size() + value.size()};
  const std::optional<crdt::WallMs> source = source_time();
  auto written = core_.store.finish_load(*std::move(seat_.load), miss_.key, value, terms.ttl,
                                         core_.port.wall(), terms.attributes, source);
  if (!written) return {};
  // The end of the lease has the value streamed, together with those of other loads.
  const bool puts_wake_off =
      claim_ && (std::exchange(written->wake, false) || core_.owes_wake.exchange(false));
  core_.on_write(*written);
  if (puts_wake_off) core_.owes_wake.store(true, std::memory_order_relaxed);
  return std::move(written->block);
}

gossip::LoadResult MemberLoad::store_result(const EntryTerms& terms, bool ends_value) {
  if (loaded_) {
    if (crdt::BlockRef block = loaded_->store ? write(loaded_->value, terms) : crdt::BlockRef{})
      return {gossip::LoadResult::Kind::value, std::move(block)};
    loads_.counts_.count(&LoadCounters::loads_not_stored);
    return gossip::LoadResult::of(loaded_->value);
  }
  if (terms.ttl != crdt::Ms::zero()) static_cast<void>(write({}, terms));
  if (ends_value) {
    const std::optional<crdt::WallMs> source = source_time();
    if (const auto written =
            core_.store.finish_load_empty(*std::move(seat_.load), miss_.key, core_.port.wall(), source))
      core_.on_write(*written);
  }
  return {gossip::LoadResult::Kind::nothing};
}

}  // namespace geolru
