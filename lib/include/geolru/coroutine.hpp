// geolru/coroutine.hpp – makes the asynchronous calls of a Cache awaitable from C++20 coroutines. It works
// with any task type that accepts foreign awaitables.
//
// If the result is known at once, as for a hit, the coroutine goes on without being suspended. Otherwise it
// is resumed where a `done` callback would run (see `Cache::fetch_async`), and should move back to its own
// executor before it does slow work. It must not be destroyed while it is suspended.
//
// GCC 12.2 destroys the members of a lambda or an aggregate twice if it is a temporary in a `co_await`
// expression. With that compiler, put a loader that captures objects by value, and options with tags, into
// variables first.
#pragma once

#include <geolru/standard.hpp>  // This comes first, because <coroutine> has an error of its own.

#include <atomic>
#include <coroutine>
#include <exception>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <geolru/cache.hpp>
#include <geolru/typed.hpp>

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
inline Awaitable<std::optional<Value>> co_fetch(Cache& cache, std::string_view key,
                                                FetchOptions options = {}) {
  using Call = Awaitable<std::optional<Value>>;
  return Call{[&cache, owned = std::string{key}, options](Call::Resume resume) {
    cache.fetch_async(owned, resume, options);
  }};
}

/// `co_await co_fetch_many(cache, keys)` returns the results of `Cache::fetch_many_async`. The keys must stay
/// valid until the call is awaited.
inline Awaitable<std::vector<std::optional<Value>>> co_fetch_many(Cache& cache,
                                                                  std::span<const std::string_view> keys,
                                                                  FetchOptions options = {}) {
  using Call = Awaitable<std::vector<std::optional<Value>>>;
  return Call{
      [&cache, keys, options](Call::Resume resume) { cache.fetch_many_async(keys, resume, options); }};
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

// GCC 12 warns of the linkage of its own coroutine frame if the loader is a lambda.
#pragma GCC diagnostic push
#if !defined(__clang__)
#pragma GCC diagnostic ignored "-Wsubobject-linkage"
#endif
/// Owns the loader and the key, so that they outlive the loader's coroutine even if the cache does not.
template <typename Loader, typename Promise>
DetachedLoad await_loader(Loader loader, std::string key, Promise promise) {
  std::exception_ptr error;
  try {
    auto task = loader(std::string_view{key});
    auto result = co_await std::move(task);
    if constexpr (std::is_same_v<Promise, LoadPromise>) {
      promise.set_value(to_loaded(std::move(result)));
    } else {
      promise.set_value(std::move(result));
    }
  } catch (...) {
    error = std::current_exception();
  }
  if (promise) promise.set_exception(std::move(error));
}
#pragma GCC diagnostic pop

}  // namespace detail

/// `co_await co_get_or_load(cache, key, loader)` returns the result of `Cache::get_or_load_async`, or throws
/// its exception. The loader is either an `AsyncLoader`, or a coroutine: `loader(std::string_view key)`
/// returns an awaitable of what a loader of `Cache::get_or_load` returns.
template <typename Loader>
Awaitable<std::optional<Value>> co_get_or_load(Cache& cache, std::string_view key, Loader loader,
                                               SetOptions options) {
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

/// The same three for a TypedCache.
template <typename T>
Awaitable<std::optional<T>> co_fetch(const TypedCache<T>& cache, std::string_view key,
                                     FetchOptions options = {}) {
  using Call = Awaitable<std::optional<T>>;
  return Call{[typed = cache, owned = std::string{key}, options](typename Call::Resume resume) mutable {
    typed.fetch_async(owned, resume, options);
  }};
}

template <typename T>
Awaitable<std::vector<std::optional<T>>> co_fetch_many(const TypedCache<T>& cache,
                                                       std::span<const std::string_view> keys,
                                                       FetchOptions options = {}) {
  using Call = Awaitable<std::vector<std::optional<T>>>;
  return Call{[typed = cache, keys, options](typename Call::Resume resume) mutable {
    typed.fetch_many_async(keys, resume, options);
  }};
}

template <typename T, typename Loader>
Awaitable<std::optional<T>> co_get_or_load(const TypedCache<T>& cache, std::string_view key, Loader loader,
                                           SetOptions options) {
  using Call = Awaitable<std::optional<T>>;
  // A TypedCache may call its loader twice, so each coroutine shares the loader instead of taking it.
  auto source = [shared = std::make_shared<Loader>(std::move(loader))](std::string_view wanted,
                                                                       TypedPromise<T> promise) {
    if constexpr (std::invocable<Loader&, std::string_view, TypedPromise<T>>) {
      (*shared)(wanted, std::move(promise));
    } else {
      detail::await_loader([shared](std::string_view kept) { return (*shared)(kept); }, std::string{wanted},
                           std::move(promise));
    }
  };
  return Call{[typed = cache, owned = std::string{key}, load = std::move(source),
               settings = std::move(options)](typename Call::Resume resume) mutable {
    typed.get_or_load_async(owned, std::move(load), resume, std::move(settings));
  }};
}

/// The same with default options. A default argument would be a temporary of the kind that GCC 12.2
/// mishandles.
template <typename Loader>
Awaitable<std::optional<Value>> co_get_or_load(Cache& cache, std::string_view key, Loader loader) {
  return co_get_or_load(cache, key, std::move(loader), SetOptions{});
}

template <typename T, typename Loader>
Awaitable<std::optional<T>> co_get_or_load(const TypedCache<T>& cache, std::string_view key, Loader loader) {
  return co_get_or_load(cache, key, std::move(loader), SetOptions{});
}

}  // namespace geolru
