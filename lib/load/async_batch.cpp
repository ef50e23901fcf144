// lib/load/async_batch.cpp – a load of many keys that no thread waits for. It follows the rules of
// async_calls.cpp.
#include <stdexcept>

#include "lib/load/async_calls.hpp"
#include "lib/load/flight_leader.hpp"
#include "lib/load/promise.hpp"

namespace geolru {

/// Calls the source once for each group of keys that the BatchLoad leads, and waits for its promise.
class AsyncBatchLoad final : public LoadPromise::Receiver,
                             public std::enable_shared_from_this<AsyncBatchLoad> {
 public:
  AsyncBatchLoad(AsyncCalls& calls, AsyncCalls::Batch&& call, AsyncCalls::BatchCallback done)
      : Receiver{*calls.callbacks_}, calls_{calls}, call_{std::move(call)}, done_{std::move(done)} {}

 private:
  Poll poll(bool is_cancelled) override {
    while (!has_result_) {
      try {
        if (is_cancelled) throw std::runtime_error{"geolru: the cache was destroyed before the load ended"};
        if (const Poll until = is_loading_ ? take_reply() : advance()) return until;
      } catch (...) {
        fail(current_error());
        if (!is_thread_ending()) continue;
        finish();
        throw;
      }
    }
    if (is_guest()) return gossip::steady_now();
    finish();
    return finished;
  }

  /// Finishes when the call has its result, or has called the source.
  Poll advance() {
    if (is_guest()) return gossip::steady_now();
    if (!batch_) {
      if (!turn_ && !call_.is_blocking) turn_.emplace(calls_.fetch_turns_, call_.start.misses.size(), *this);
      if (turn_ && !turn_->is_granted()) return sleep_until(no_deadline);
      batch_.emplace(calls_.core_, std::move(call_.start.misses), std::move(call_.start.due), call_.options,
                     *this);
    }
    const Poll until = batch_->advance(Flights::Sharing::any);
    if (!until || batch_->sharer() != nullptr) turn_.reset();  // A loader may take long, and needs no turn.
    if (until && !(batch_->sharer() != nullptr && has_caller_left())) return sleep_until(*until);
    has_result_ = batch_->led().empty();
    if (!has_result_) call_source();
    if (has_result_ && batch_->has_timed_out()) throw TimedOut{};
    return finished;
  }

  Poll sleep_until(gossip::SteadyMs time) {
    require_thread();
    return time;
  }

  void call_source() {
    is_loading_ = true;
    forget_reply();
    FlightLeader leading;
    for (const KeyLoad* load : batch_->led()) leading.add(load->flight());
    wanted_ = batch_->begin_loader();
    call_.source(wanted_, LoadPromise{shared_from_this()});
    if (is_inherited()) refuse_inherited();
  }

  Poll take_reply() {
    Reply* const given = reply();
    if (given == nullptr) {
      if (has_caller_left()) std::ranges::for_each(batch_->led(), &KeyLoad::note_caller_left);
      return no_deadline;
    }
    given->throw_if_failed();
    if (given->is_abandoned) {
      std::ranges::for_each(batch_->led(), &KeyLoad::abandon);
      error_ = std::make_exception_ptr(std::runtime_error{"geolru: the loader abandoned its load"});
      has_result_ = true;
    } else {
      batch_->store(std::move(given->entries));
    }
    is_loading_ = false;
    return finished;
  }

  /// The call goes on if the source has failed, and each of its keys has a held value to return instead.
  void fail(const std::exception_ptr& error) {
    const bool has_source_ended = std::exchange(is_loading_, false) && reply() != nullptr;
    if (batch_ && !batch_->fail(error) && has_source_ended && !is_thread_ending()) return;
    error_ = error;
    has_result_ = true;
  }

  void finish() {
    batch_.reset();
    turn_.reset();
    if (is_inherited()) return;
    call_.start.due.clear();
    call_.rejected.clear();
    const auto source = std::move(call_.source);  // Like `done`, it may own the cache.
    const FlightLeader of_no_flight;
    deliver(std::exchange(done_, {}), std::exchange(call_.start.values, {}), std::exchange(error_, nullptr));
  }

  AsyncCalls& calls_;
  AsyncCalls::Batch call_;
  AsyncCalls::BatchCallback done_;
  std::optional<Turns::Turn> turn_;
  std::optional<BatchLoad> batch_;
  std::vector<std::string_view> wanted_;  // The keys that the source is loading.
  std::exception_ptr error_;
  bool is_loading_ = false, has_result_ = false;
};

void AsyncCalls::load_many(Batch&& batch, BatchCallback done) {
  auto job = std::make_shared<AsyncBatchLoad>(*this, std::move(batch), std::move(done));
  AsyncBatchLoad::note_begun(job);
  callbacks_->start_here(std::move(job));
}

}  // namespace geolru
