// lib/key_load.cpp – see key_load.hpp.
#include "lib/key_load.hpp"

#include <stdexcept>
#include <string>
#include <utility>

namespace geolru {

using Answer = gossip::Claimed::Answer;
using ResultKind = gossip::LoadResult::Kind;

std::exception_ptr current_error() noexcept {
  if (std::exception_ptr error = std::current_exception()) return error;
  try {
    throw std::runtime_error{"geolru: the thread that ran the loader ended before the loader returned"};
  } catch (...) {
    return std::current_exception();
  }
}

KeyLoad::~KeyLoad() {
  if (!loader_.cache_.inherited) return;
  if (seat_.load) seat_.load->abandon();
  if (follower_) follower_->abandon();
}

void KeyLoad::join(Flights::Sharing sharing) {
  seat_ = loader_.flights_.join(miss_, sharing, loader_.cache_.clock.now());
  if (!seat_.flight || seat_.leads) return;
  follower_.emplace(*seat_.flight, waker_);
  ++loader_.loads_shared_;
}

// -- Asking other nodes ------------------------------------------------------------------------------

Poll KeyLoad::ask_other_nodes() {
  if (phase_ == Phase::joined) {
    if (!loader_.may_fetch()) return finished;
    loader_.cache_.store.shares_keys() ? claim_lease() : fetch(no_deadline);
  }
  if (claim_wait_) {
    // The engine answers within `load_wait`, unless the loop thread is held up.
    const gossip::SteadyMs deadline = claimed_at_ + loader_.load_wait_ + loader_.fetch_timeout_;
    if (claim_wait_->is_pending() && gossip::steady_now() < deadline) return deadline;
    const std::optional<gossip::Claimed> claimed = claim_wait_->answer();
    claim_wait_.reset();
    if (claimed && claimed->answer != Answer::granted) claim_.reset();
    on_claimed(claimed.value_or(gossip::Claimed{}));
  }
  if (fetching_) {
    if (const Poll until = fetching_->poll()) return until;
    fetching_.reset();
  }
  if (leads()) restart();
  return finished;
}

void KeyLoad::claim_lease() {
  phase_ = Phase::asking;
  const gossip::ClaimId id{++loader_.last_claim_};
  claim_wait_.emplace(loader_.claims_, id, waker_);
  claim_ = id;
  claimed_at_ = gossip::steady_now();
  loader_.cache_.loop.claim(loader_.cache_.store.hash(miss_.key), id);
}

void KeyLoad::on_claimed(const gossip::Claimed& claimed) {
  if (claimed.answer == Answer::shared) {
    // A stored value comes from the write that overtook the shared load, or from a later load.
    if (loader_.take_stored(miss_) || !claimed.value) return complete();
    if (miss_.accepts(*claimed.value)) {
      miss_.fill(*claimed.value);
      return complete();
    }
  }
  if (claimed.was_fetched) return;
  // `load_wait` limits the wait for the lease and the fetch together.
  fetch(loader_.load_wait_ == crdt::Ms::zero() ? no_deadline : claimed_at_ + loader_.load_wait_);
}

void KeyLoad::fetch(gossip::SteadyMs deadline) {
  phase_ = Phase::asking;
  fetching_.emplace(loader_, std::span{&miss_, 1}, waker_, deadline);
}

/// Ends the flight if the value has come. Otherwise begins the load anew, so that writes during the wait for
/// other nodes do not void it.
void KeyLoad::restart() {
  if (*miss_.value || !loader_.flights_.restart(miss_, loader_.cache_.clock.now(), seat_)) complete();
}

/// Tells the region how the load ended, or withdraws a claim that was not answered.
void KeyLoad::end_lease(const gossip::LoadResult& result) noexcept {
  if (const auto id = std::exchange(claim_, std::nullopt))
    loader_.cache_.loop.end_claim(loader_.cache_.store.hash(miss_.key), *id, result);
}

// -- Loading -----------------------------------------------------------------------------------------

void KeyLoad::begin_loader() {
  phase_ = Phase::loading;
  ++loader_.loads_;
}

void KeyLoad::accept(std::optional<Loaded> loaded) {
  loaded_ = std::move(loaded);
  if (!loaded_) return;
  if (loaded_->value.size() > crdt::limits::value_bytes_max) {
    throw std::length_error{"geolru: the loader returned " + std::to_string(loaded_->value.size()) +
                            " bytes; a value has at most " + std::to_string(crdt::limits::value_bytes_max)};
  }
  inherit_options(loaded_->options, options_);
  loader_.cache_.policy.check(loaded_->options);
}

void KeyLoad::store() {
  if (!loaded_) {
    ++loader_.loads_empty_;
    return complete({.kind = ResultKind::nothing});
  }
  const Loader::Parts& cache = loader_.cache_;
  const std::string& value = loaded_->value;
  const EntryTerms terms = cache.policy.for_load(loaded_->options);
  crdt::BlockRef block;
  {
    const WriteThrottle::Permit permit{cache.throttle, miss_.key.size() + value.size()};
    auto written = cache.store.finish_load(*std::move(seat_.load), miss_.key, value, terms.ttl,
                                           cache.clock.now(), terms.attributes);
    if (written) {
      cache.on_write(*written);
      block = std::move(written->block);
    }
  }
  if (!block) {
    ++loader_.loads_not_stored_;
    block = crdt::BlockRef{crdt::Block::make({}, value)};
  }
  loaded_.reset();
  miss_.fill(*block);
  complete({ResultKind::value, std::move(block)});
}

void KeyLoad::complete(const gossip::LoadResult& result) {
  // The lease ends first. Otherwise the next caller would find it held by this node, and load outside the
  // rounds.
  end_lease(result);
  loader_.flights_.end(miss_.key, seat_, {.value = *miss_.value});
}

void KeyLoad::fail(const std::exception_ptr& error) {
  error_ = error;
  if (loader_.cache_.inherited) return;
  follower_.reset();
  claim_wait_.reset();
  fetching_.reset();
  miss_.value->reset();
  if (!leads()) return;
  if (phase_ == Phase::loading) ++loader_.loads_failed_;
  end_lease({.kind = phase_ == Phase::loading ? ResultKind::failed : ResultKind::none});
  loader_.flights_.end(miss_.key, seat_, {.error = error});
}

// -- Following ---------------------------------------------------------------------------------------

Poll KeyLoad::follow(gossip::SteadyMs deadline) {
  std::optional<Flight::Outcome> outcome = seat_.flight->outcome();
  if (!outcome && gossip::steady_now() < deadline) return deadline;
  follower_.reset();
  if (!outcome) {
    loader_.take_stored(miss_);
  } else if (outcome->error) {
    fail(outcome->error);
  } else {
    *miss_.value = std::move(outcome->value);
  }
  return finished;
}

}  // namespace geolru
