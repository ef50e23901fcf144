// lib/cache_async.cpp – the non-blocking reads of a Cache; see geolru/cache.hpp. Misses go to AsyncCalls.
#include <stdexcept>

#include <geolru/async_forms.hpp>
#include <geolru/cache.hpp>

#include "crdt/base/thread_sanitizer.hpp"
#include "lib/atomic/running.hpp"
#include "lib/cache_impl.hpp"
#include "lib/role/follower_operations.hpp"

namespace geolru {
namespace {

/// Collects the results of several loads, and passes them on after the last one. Thread-safe.
class LoadResultCollector {
 public:
  /// The result is passed on once end() has been called for each load, and once more by the caller.
  LoadResultCollector(std::size_t loads, AsyncForms::ValuesCallback done)
      : values_(loads), open_{loads + 1}, done_{std::move(done)} {}

  void take(std::size_t index, std::optional<Value> value, std::exception_ptr error) {
    values_[index] = std::move(value);
    if (error && !has_failed_.exchange(true)) error_ = std::move(error);
    end();
  }
  void end() {
    crdt::tsan::note_release(&open_);
    if (--open_ != 0) return;
    crdt::tsan::note_acquire(&open_);
    deliver(std::exchange(done_, {}), std::move(values_), std::move(error_));
  }

 private:
  std::vector<std::optional<Value>> values_;
  std::exception_ptr error_;
  std::atomic<bool> has_failed_{false};
  std::atomic<std::size_t> open_;
  AsyncForms::ValuesCallback done_;
};

}  // namespace

void Cache::host_callbacks(std::function<void()> ring) { impl().async.callbacks().host(std::move(ring)); }

void Cache::run_callbacks() { impl().async.callbacks().run_due(); }

void Cache::fetch_async(std::string_view key, FetchCallback done) { fetch_async(key, std::move(done), {}); }

void Cache::fetch_async(std::string_view key, FetchCallback done, FetchOptions options) {
  look_up_async(key, std::move(done), nullptr, options);
}

void Cache::look_up_async(std::string_view key, FetchCallback done, bool* hit, FetchOptions options) {
  Impl& cache = impl();
  std::optional<Value> value = cache.find(key);
  if (hit != nullptr) *hit = value.has_value();
  if (value) return deliver(done, std::move(value));
  std::vector<std::optional<Value>> values(1);
  std::vector<Miss> misses = misses_among({&key, 1}, values, options);
  cache.async.fetch(std::move(misses), std::move(values),
                    [done = std::move(done)](std::vector<std::optional<Value>> fetched) {
                      deliver(done, std::move(fetched.front()));
                    });
}

void Cache::fetch_many_async(std::span<const std::string_view> keys, FetchManyCallback done) {
  fetch_many_async(keys, std::move(done), {});
}

void Cache::fetch_many_async(std::span<const std::string_view> keys, FetchManyCallback done,
                             FetchOptions options) {
  look_up_many_async(keys, std::move(done), nullptr, options);
}

void Cache::look_up_many_async(std::span<const std::string_view> keys, FetchManyCallback done,
                               std::vector<bool>* hits, FetchOptions options) {
  Impl& cache = impl();
  std::vector<std::optional<Value>> values = cache.find_many(keys, hits);
  std::vector<Miss> misses = misses_among(keys, values, options);
  cache.async.fetch(std::move(misses), std::move(values), std::move(done));
}

void Cache::get_or_load_async(std::string_view key, AsyncLoader loader, LoadCallback done,
                              SetOptions options) {
  load_async(key, std::move(loader), std::move(done), std::move(options), nullptr, nullptr);
}

void Cache::get_or_load_async(std::string_view key, AsyncLoader loader, LoadReportCallback done,
                              SetOptions options, RefreshMode refresh) {
  impl().load_async({key, std::move(loader), std::move(options), refresh}, nullptr, std::move(done));
}

void Cache::load_async(std::string_view key, AsyncLoader loader, LoadCallback done, SetOptions options,
                       const Value* rejected, bool* hit) {
  impl().load_async({key, std::move(loader), std::move(options), RefreshMode::background, rejected}, hit,
                    [then = std::move(done)](LoadReport report) {
                      if (report.outcome == LoadReport::Outcome::timed_out)
                        report.error = std::make_exception_ptr(TimedOut{});
                      deliver(then, std::move(report.value), std::move(report.error));
                    });
}

/// `done` is called as it is for a hit, and is wrapped in a Callback, which allocates, only for a miss.
template <typename Done>
void Cache::Impl::load_async(AsyncCalls::Load&& load, bool* hit, Done done) {
  if (!load.source) throw std::invalid_argument{"geolru: get_or_load_async was given an empty loader"};
  policy.check(load.options);
  std::optional<Refreshes::Attempt> due;
  const bool must_load = load.rejected != nullptr || load.refresh == RefreshMode::now;
  std::optional<Value> value = must_load ? std::nullopt : find(load.key, &due);
  if (hit != nullptr) *hit = value.has_value();
  if (policy.may_verify(load.options) && !must_load) note_if_verified(load.key, load.options, due);
  if (!value || (due && load.refresh == RefreshMode::in_call)) {
    check_key(load.key);
    return async.load(std::move(load), LoadReportCallback{std::move(done)}, std::move(due));
  }
  const auto outcome = due ? LoadReport::Outcome::refresh_due : LoadReport::Outcome::hit;
  const bool is_verification = due && due->verification();
  if (due) async.refresh(*std::move(due), std::move(load.source), std::move(load.options));
  deliver(done,
          LoadReport{.outcome = outcome, .value = std::move(value), .is_verification = is_verification});
}

void AsyncForms::get_many(Cache& cache, Keys keys, ValuesCallback done, std::vector<bool>* hits) {
  Cache::Impl& impl = cache.impl();
  if (impl.default_loader) return read_through(cache, keys, std::move(done), hits);
  std::vector<std::optional<Value>> values = impl.find_many(keys, hits);
  std::vector<Miss> misses = misses_among(keys, values, {});
  if (!impl.role().has_member()) {
    impl.role().look(misses);
    return deliver(done, std::move(values), nullptr);
  }
  for (Miss& miss : misses) miss.is_look = true;
  impl.async.fetch(std::move(misses), std::move(values),
                   [then = std::move(done)](Values found) { deliver(then, std::move(found), nullptr); });
}

void AsyncForms::read_through(Cache& cache, Keys keys, ValuesCallback done, std::vector<bool>* hits) {
  Cache::Impl& impl = cache.impl();
  for (const std::string_view key : keys) check_key(key);
  if (hits != nullptr) hits->resize(keys.size());
  const auto gathering = std::make_shared<LoadResultCollector>(keys.size(), std::move(done));
  for (std::size_t i = 0; i < keys.size(); ++i) {
    auto take = [gathering, i](std::optional<Value> value, std::exception_ptr error) {
      gathering->take(i, std::move(value), std::move(error));
    };
    bool hit = false;
    cache.load_async(keys[i], impl.async.on_own_thread(impl.default_loader), take, {}, nullptr, &hit);
    if (hits != nullptr) (*hits)[i] = hit;
  }
  gathering->end();
}

void AsyncForms::load_many(Cache& cache, Keys keys, BatchLoader loader, ValuesCallback done,
                           SetOptions options, std::vector<Value> rejected, std::vector<bool>* hits,
                           bool is_blocking) {
  Cache::Impl& impl = cache.impl();
  AsyncCalls::Batch batch{.keys = {keys.begin(), keys.end()},
                          .rejected = std::move(rejected),
                          .source = std::move(loader),
                          .options = std::move(options),
                          .is_blocking = is_blocking};
  batch.start = impl.begin_batch(detail::KeyViews{batch.keys}.all(), batch.options, batch.rejected, hits);
  if (batch.start.misses.empty() && batch.start.due.empty())
    return deliver(done, std::move(batch.start.values), nullptr);
  impl.async.load_many(std::move(batch), std::move(done));
}

void AsyncForms::ttl(Cache& cache, std::string_view key, TouchCallback done) {
  Cache::Impl& impl = cache.impl();
  if (!impl.role().has_member()) return deliver(done, impl.role().ttl(key));
  auto owned = std::make_unique<std::string>(key);
  const std::string_view kept = *owned;
  auto finish = [&impl, owned = std::move(owned), then = std::move(done)](crdt::BlockRef entry) {
    const auto remaining = plain_value(entry.get()) ? std::optional{impl.held.ttl_of(*entry)} : std::nullopt;
    entry = {};
    deliver(then, remaining);
  };
  run_async<LookupOperation>(impl.async.callbacks(), impl, std::move(finish), kept);
}

}  // namespace geolru
