// geolru/coroutine.hpp – makes the asynchronous calls of a Cache awaitable from C++20 coroutines. It works with
// any task type that accepts foreign awaitables.
//
// If the result is known at once, as for a hit, the coroutine goes on without being suspended. Otherwise it is
// resumed where a `done` callback would run (see `Cache::fetch_async`), and should move back to its own
// executor before it does slow work. It must not be destroyed while it is suspended.
#pragma once

#include <atomic>
#include <coroutine>
#include <exception>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <geolru/cache.hpp>

namespace geolru {

/// An asynchronous call that begins when it is awaited. Await it once.
template <typename Result>
class [[nodiscard]] Awaitable {
 public:
  /// The `done` callback of the call.
  class Resume {
   public:
    explicit Resume(Awaitable& awaitable) : awaitable_{&awaitable} {}
    void operator()(Result result, std::exception_ptr error = nullptr) const {
      awaitable_->result_ = std::move(result);
      awaitable_->error_ = std::move(error);
      if (awaitable_->arrive()) awaitable_->coroutine_.resume();
    }

   private:
    Awaitable* awaitable_;
  };

  /// `start` makes the call, with the callback that it is given.
  explicit Awaitable(Callback<Resume> start) : start_{std::move(start)} {}
  Awaitable(Awaitable&& other) noexcept : start_{std::move(other.start_)} {}

  [[nodiscard]] bool await_ready() const noexcept { return false; }
  bool await_suspend(std::coroutine_handle<> coroutine) {
    coroutine_ = coroutine;
    start_(Resume{*this});
    return !arrive();
  }
  Result await_resume() {
    if (error_) std::rethrow_exception(error_);
    return std::move(result_);
  }

 private:
  /// Both `await_suspend` and the callback call this. Returns true for the second, which continues the
  /// coroutine.
  bool arrive() { return has_one_arrived_.exchange(true, std::memory_order_acq_rel); }

  Callback<Resume> start_;
  std::coroutine_handle<> coroutine_;
  std::atomic<bool> has_one_arrived_{false};
  Result result_{};
  std::exception_ptr error_;
};

/// `co_await co_fetch(cache, key)` returns the result of `Cache::fetch_async`.
inline Awaitable<std::optional<Value>> co_fetch(Cache& cache, std::string_view key) {
  using Call = Awaitable<std::optional<Value>>;
  return Call{[&cache, owned = std::string{key}](Call::Resume resume) { cache.fetch_async(owned, resume); }};
}

/// `co_await co_fetch_many(cache, keys)` returns the results of `Cache::fetch_many_async`. The keys must stay
/// valid until the call is awaited.
inline Awaitable<std::vector<std::optional<Value>>> co_fetch_many(Cache& cache,
                                                                  std::span<const std::string_view> keys) {
  using Call = Awaitable<std::vector<std::optional<Value>>>;
  return Call{[&cache, keys](Call::Resume resume) { cache.fetch_many_async(keys, resume); }};
}

namespace detail {

/// A coroutine that starts at once, and frees itself at its end.
struct DetachedLoad {
  struct promise_type {
    DetachedLoad get_return_object() noexcept { return {}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() noexcept {}
    void unhandled_exception() noexcept { std::terminate(); }
  };
};

/// Owns the loader and the key, so that they outlive the loader's coroutine even if the cache does not.
template <typename Loader>
DetachedLoad await_loader(Loader loader, std::string key, LoadPromise promise) {
  std::optional<Loaded> loaded;
  std::exception_ptr error;
  try {
    auto task = loader(std::string_view{key});
    auto result = co_await std::move(task);
    loaded = to_loaded(std::move(result));
  } catch (...) {
    error = std::current_exception();
  }
  error ? promise.set_exception(std::move(error)) : promise.set_value(std::move(loaded));
}

}  // namespace detail

/// `co_await co_get_or_load(cache, key, loader)` returns the result of `Cache::get_or_load_async`, or throws
/// its exception. The loader is either an `AsyncLoader`, or a coroutine: `loader(std::string_view key)` returns
/// an awaitable of what a loader of `Cache::get_or_load` returns.
template <typename Loader>
Awaitable<std::optional<Value>> co_get_or_load(Cache& cache, std::string_view key, Loader loader,
                                               SetOptions options = {}) {
  using Call = Awaitable<std::optional<Value>>;
  AsyncLoader source;
  if constexpr (std::invocable<Loader&, std::string_view, LoadPromise>) {
    source = std::move(loader);
  } else {
    source = [task = std::move(loader)](std::string_view wanted, LoadPromise promise) mutable {
      detail::await_loader(std::move(task), std::string{wanted}, std::move(promise));
    };
  }
  return Call{[&cache, owned = std::string{key}, load = std::move(source),
               settings = std::move(options)](Call::Resume resume) mutable {
    cache.get_or_load_async(owned, std::move(load), resume, std::move(settings));
  }};
}

}  // namespace geolru
