// A job releases everything of the cache before it calls `done`, and touches nothing of the cache afterwards.
// So `done` may destroy the cache.
#include "lib/load/async_calls.hpp"

#include <stdexcept>
#include <string>
#include <utility>

#include "gossip/transport/callbacks.hpp"
#include "lib/forking.hpp"
#include "lib/load/fetch_operation.hpp"
#include "lib/load/flight_leader.hpp"
#include "lib/load/promise.hpp"

namespace geolru {

class AsyncFetch final : public Scheduler::Job {
 public:
  /// `misses` point into `values`.
  AsyncFetch(AsyncCalls& calls, std::vector<Miss> misses, std::vector<std::optional<Value>> values,
             FetchManyCallback done, std::optional<crdt::Ms> insists_for)
      : Job{*calls.callbacks_},
        calls_{calls},
        then_{insists_for ? FetchOperation::Then::insists : FetchOperation::Then::returns},
        deadline_{deadline_after(calls.core_.port, insists_for)},
        misses_{std::move(misses)},
        values_{std::move(values)},
        done_{std::move(done)} {
    keys_.reserve(misses_.size());
    for (Miss& miss : misses_) {
      miss.key = keys_.emplace_back(miss.key);
      miss.set_unreachable(true);
    }
    require_thread();
  }

 private:
  Poll poll(bool is_cancelled) override {
    try {
      if (const Poll until = is_cancelled ? finished : advance()) return until;
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the remaining keys are misses.
    }
    fetching_.reset();
    turn_.reset();
    deliver(std::exchange(done_, {}), std::exchange(values_, {}));
    return finished;
  }

  Poll advance() {
    if (!turn_) turn_.emplace(calls_.fetch_turns_, misses_.size(), *this);
    if (!turn_->is_granted()) return calls_.core_.port.steady() < deadline_ ? deadline_ : finished;
    if (!fetching_) fetching_.emplace(calls_.core_, misses_, then_, *this, deadline_);
    return fetching_->poll();
  }

  AsyncCalls& calls_;
  const FetchOperation::Then then_;
  const gossip::SteadyMs deadline_;
  std::vector<std::string> keys_;
  std::vector<Miss> misses_;
  std::vector<std::optional<Value>> values_;
  FetchManyCallback done_;
  std::optional<Turns::Turn> turn_;
  std::optional<FetchOperation> fetching_;
};

namespace {

/// Calls `done` for a load that goes on.
class EarlyDelivery final : public Scheduler::Job {
 public:
  EarlyDelivery(Scheduler& scheduler, Value stale, LoadReportCallback& done)
      : Job{scheduler}, stale_{std::move(stale)}, done_{std::move(done)} {}

  /// Returns the callback of a job that could not be started.
  [[nodiscard]] LoadReportCallback take_back() { return std::move(done_); }

 private:
  Poll poll(bool) override {
    deliver(std::exchange(done_, {}),
            LoadReport{.outcome = LoadReport::Outcome::stale, .value = std::move(stale_)});
    return finished;
  }

  Value stale_;
  LoadReportCallback done_;
};

/// Runs a refresh with a blocking loader.
class BlockingRefresh final : public Scheduler::Job {
 public:
  BlockingRefresh(Scheduler& scheduler, Core& core, Refreshes::Attempt attempt, const LoadOne& source)
      : Job{scheduler}, core_{core}, attempt_{std::move(attempt)}, source_{source} {}

 private:
  Poll poll(bool is_cancelled) override {
    if (is_cancelled) return finished;
    std::optional<Value> result;
    const Miss miss{attempt_.held().key(), &result};
    try {
      load_blocking(core_, miss, source_, {}, std::move(attempt_));
    } catch (...) {  // A refresh throws only in a forked child, and when its thread ends.
      if (is_thread_ending()) throw;
    }
    return finished;
  }

  Core& core_;
  Refreshes::Attempt attempt_;
  const LoadOne& source_;
};

/// Fulfils a promise with the result of a blocking loader.
class BlockingLoader final : public Scheduler::Job {
 public:
  BlockingLoader(Scheduler& scheduler, const LoadOne& source, std::string_view key, LoadPromise promise)
      : Job{scheduler}, source_{source}, key_{key}, promise_{std::move(promise)} {}

 private:
  Poll poll(bool is_cancelled) override {
    LoadPromise promise = std::move(promise_);
    if (is_cancelled) return finished;
    try {
      promise.set_value(source_(key_));
    } catch (...) {
      if (is_thread_ending()) throw;
      if (promise) promise.set_exception(std::current_exception());
    }
    return finished;
  }

  const LoadOne& source_;
  const std::string key_;
  LoadPromise promise_;
};

}  // namespace

class AsyncLoad final : public LoadPromise::Receiver, public std::enable_shared_from_this<AsyncLoad> {
 public:
  /// `done` is empty for a refresh in the background.
  AsyncLoad(AsyncCalls& calls, AsyncCalls::Load&& load, LoadReportCallback done,
            std::optional<Refreshes::Attempt> due)
      : Receiver{*calls.callbacks_},
        calls_{calls},
        key_{load.key},
        rejected_{load.rejected ? std::optional{*load.rejected} : std::nullopt},
        options_{std::move(load.options)},
        source_{std::move(load.source)},
        done_{std::move(done)},
        mode_{load.refresh} {
    begin(std::move(due));
    if (mode_ == RefreshMode::now) load_->force();
  }

 private:
  void begin(std::optional<Refreshes::Attempt> due) {
    const Miss miss{key_, &value_, rejected_ ? &*rejected_ : nullptr};
    if (due) miss.fill(due->held());
    load_ = calls_.core_.role().load(miss, options_, *this, std::move(due));
    load_->queue_in(calls_.claim_turns_);
  }

  /// A guest thread stores the result too, so that the key's other callers need not wait for the host.
  Poll poll(bool is_cancelled) override {
    if (const Poll until = has_result_ ? finished : await_result(is_cancelled)) return until;
    has_result_ = true;
    if (is_guest()) return gossip::steady_now();
    finish();
    return finished;
  }

  Poll await_result(bool is_cancelled) {
    try {
      // A cancelled call takes a result that is there, but begins nothing.
      const bool has_shared = is_cancelled && load_->shares() && !load_->share() && !load_->must_join();
      const Poll until = has_shared ? finished : !is_cancelled || is_loading_ ? advance() : no_deadline;
      if (until && !is_cancelled) return until;
      if (until) throw std::runtime_error{"geolru: the cache was destroyed before the load ended"};
    } catch (...) {
      load_->fail(current_error());
      if (is_thread_ending()) {
        finish();
        throw;
      }
    }
    return finished;
  }

  Poll advance() {
    while (!is_loading_) {
      if (const Poll until = load_->advance(Flights::Sharing::any)) {
        if (load_->shares() && has_caller_left()) {
          load_->stop_sharing();
          return finished;
        }
        if (load_->shares() && load_->deadline() == no_deadline &&
            FlightLeader::is_loader_of(load_->flight()))
          refuse_own_key();
        require_thread();
        return until;
      }
      if (load_->leads()) {
        call_source();
      } else if (std::optional<Refreshes::Attempt> due = load_->try_renew(); !due) {
        return finished;
      } else if (mode_ == RefreshMode::in_call || due->held().is_absent()) {  // `refresh_due` has a value.
        begin(std::move(due));
      } else {
        due_.emplace(*std::move(due));
        return finished;
      }
    }
    return reply() != nullptr ? take_reply() : await_reply();
  }

  void call_source() {
    is_loading_ = true;
    FlightLeader leading;
    leading.add(load_->flight());
    load_->begin_loader();
    try {
      source_(key_, LoadPromise{shared_from_this()});
    } catch (...) {
      // The exception has usually dropped the promise, and says more than that. A fulfilled promise stands.
      if (is_thread_ending() || reply() == nullptr || reply()->is_dropped) throw;
    }
    if (is_inherited()) refuse_inherited();
  }

  /// After `wait_at_most`, the caller gets a stale value if there is one, and the load goes on without it.
  Poll await_reply() {
    if (!done_ || has_caller_left()) load_->note_caller_left();
    if (!done_ || load_->is_refresh() || !load_->may_take_stale() || load_->deadline() == no_deadline)
      return no_deadline;
    require_thread();
    if (calls_.core_.port.steady() < load_->deadline()) return load_->deadline();
    if (std::optional<Value> stale = load_->take_stale()) {
      const auto delivery = std::make_shared<EarlyDelivery>(*calls_.callbacks_, *std::move(stale), done_);
      try {
        calls_.callbacks_->start_in_background(delivery);
        load_->note_caller_served();
        load_->note_caller_left();
      } catch (const std::exception&) {
        done_ = delivery->take_back();
      }
    }
    return no_deadline;
  }

  Poll take_reply() {
    Reply* const given = reply();
    given->throw_if_failed();
    if (given->is_abandoned) {
      load_->abandon();
    } else {
      load_->accept(std::move(given->loaded));
      load_->store();
    }
    return finished;
  }

  void finish() {
    LoadReport report{.outcome = load_->outcome(), .error = load_->error()};
    load_.reset();
    if (is_inherited()) return;
    rejected_.reset();
    if (due_) {
      report = {.outcome = LoadReport::Outcome::refresh_due,
                .is_verification = due_->verification().has_value()};
      calls_.refresh(*std::move(due_), std::move(source_), std::move(options_));
    }
    const AsyncLoader source = std::move(source_);  // Like `done`, it may own the cache.
    const FlightLeader of_no_flight;
    report.value = std::exchange(value_, std::nullopt);
    deliver(std::exchange(done_, {}), std::move(report));
  }

  AsyncCalls& calls_;
  const std::string key_;
  std::optional<Value> rejected_;
  SetOptions options_;
  AsyncLoader source_;
  LoadReportCallback done_;

  const RefreshMode mode_;
  bool is_loading_ = false, has_result_ = false;
  std::optional<Value> value_;
  std::unique_ptr<KeyLoad> load_;
  std::optional<Refreshes::Attempt> due_;  // The refresh that follows in the background.
};

void AsyncCalls::fetch(std::vector<Miss> misses, std::vector<std::optional<Value>> values,
                       FetchManyCallback done, std::optional<crdt::Ms> insists_for) {
  std::erase_if(misses, [&](const Miss& miss) {
    return !core_.role().is_worth_fetching(miss, insists_for.has_value()) ||
           (!insists_for && core_.knows_absent(miss));
  });
  if (misses.empty()) return deliver(done, std::move(values));
  callbacks_->start_here(std::make_shared<AsyncFetch>(*this, std::move(misses), std::move(values),
                                                      std::move(done), insists_for));
}

void AsyncCalls::load(Load&& load, LoadReportCallback done, std::optional<Refreshes::Attempt> due) {
  auto job = std::make_shared<AsyncLoad>(*this, std::move(load), std::move(done), std::move(due));
  AsyncLoad::note_begun(job);
  callbacks_->start_here(std::move(job));
}

void AsyncCalls::refresh(Refreshes::Attempt attempt, AsyncLoader source, SetOptions options) noexcept {
  gossip::transport::call_and_ignore_exceptions([&] {
    Load load{attempt.held().key(), std::move(source), std::move(options)};
    callbacks_->start_in_background(
        std::make_shared<AsyncLoad>(*this, std::move(load), LoadReportCallback{}, std::move(attempt)));
  });
}

void AsyncCalls::refresh(Refreshes::Attempt attempt, const LoadOne& source) noexcept {
  gossip::transport::call_and_ignore_exceptions([&] {
    refreshers_->start_in_background(
        std::make_shared<BlockingRefresh>(*refreshers_, core_, std::move(attempt), source));
  });
}

AsyncLoader AsyncCalls::on_own_thread(const LoadOne& source) {
  return [this, &source](std::string_view key, LoadPromise promise) {
    refreshers_->start_in_background(
        std::make_shared<BlockingLoader>(*refreshers_, source, key, std::move(promise)));
  };
}

}  // namespace geolru
