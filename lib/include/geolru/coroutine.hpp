// geolru/coroutine.hpp – makes the calls that can wait awaitable from C++20 coroutines. It works with any task
// type that accepts foreign awaitables. Boost.Asio's does not, so use geolru/asio.hpp there.
//
// `co_await co_set(cache, key, value)` returns and throws what `cache.set(key, value)` does, but blocks no thread.
// The other functions are named alike. `cache` is a Cache or a TypedCache, and the rules of `Cache::fetch_async`
// apply. Only `read`, `scan_peers` and `close` have no such form.
//
// If the result is known at once, as for a hit, the coroutine goes on without being suspended. Otherwise it
// is resumed where a `done` callback would run, and should move back to its own executor before it does slow
// work. It must not be destroyed while it is suspended.
//
// A loader, or the function of `co_modify` or `co_update`, may be destroyed on any of those threads too.
#pragma once

#include <geolru/standard.hpp>  // This comes first, because <coroutine> has an error of its own.

// Earlier versions destroy a temporary lambda or aggregate in a `co_await` expression twice (GCC bug 99576).
#if defined(__GNUC__) && !defined(__clang__) && __GNUC__ < 13
#error "geolru/coroutine.hpp and geolru/asio.hpp need GCC 13 or later"
#endif

#include <chrono>
#include <cstdint>
#include <exception>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <geolru/awaitable.hpp>
#include <geolru/awaited_load.hpp>
#include <geolru/cache.hpp>
#include <geolru/typed.hpp>

namespace geolru {

// -- Reading -------------------------------------------------------------------------------------------

inline Awaitable<std::optional<Value>> co_fetch(Cache& cache, std::string_view key,
                                                FetchOptions options = {}) {
  using Call = Awaitable<std::optional<Value>>;
  return Call{[&cache, owned = std::string{key}, options](Call::Resume resume) {
    cache.fetch_async(owned, std::move(resume), options);
  }};
}

/// The keys must stay valid until the call is awaited.
inline Awaitable<std::vector<std::optional<Value>>> co_fetch_many(Cache& cache,
                                                                  std::span<const std::string_view> keys,
                                                                  FetchOptions options = {}) {
  using Call = Awaitable<std::vector<std::optional<Value>>>;
  return Call{[&cache, keys, options](Call::Resume resume) {
    cache.fetch_many_async(keys, std::move(resume), options);
  }};
}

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

/// This form copies the keys.
template <typename AnyCache, KeyRange Keys = detail::KeyList, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<std::vector<typename Handle::Found>> co_fetch_many(AnyCache& cache, Keys&& keys,
                                                             FetchOptions options = {}) {
  return Awaitable<std::vector<typename Handle::Found>>{
      [at = Handle{cache}, keys = detail::copy_keys(keys), options](auto done) mutable {
        at->fetch_many_async(keys, done, options);
      }};
}

template <typename AnyCache, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<typename Handle::CheckedResult> co_fetch_checked(AnyCache& cache, std::string_view key,
                                                           std::chrono::milliseconds timeout,
                                                           FetchOptions options = {}) {
  return Awaitable<typename Handle::CheckedResult>{
      [at = Handle{cache}, key = std::string{key}, timeout, options](auto done) mutable {
        at->fetch_checked_async(key, timeout, done, options);
      }};
}

inline Awaitable<std::optional<FetchedEntry>> co_fetch_entry(Cache& cache, std::string_view key,
                                                             FetchOptions options = {}) {
  return Awaitable<std::optional<FetchedEntry>>{[&cache, key = std::string{key}, options](auto done) {
    const EntryRequest request{key, options};
    cache.fetch_entries_async({&request, 1},
                              [done = std::move(done)](auto entries) { done(std::move(entries.front())); });
  }};
}

/// With `Options::loader`, a miss runs that loader on one of the cache's eight threads for refreshes.
template <typename AnyCache, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<typename Handle::Found> co_get(AnyCache& cache, std::string_view key) {
  return Awaitable<typename Handle::Found>{[at = Handle{cache}, key = std::string{key}](auto done) {
    const detail::PrefixedKey full{at.prefix(), key};
    const std::string_view wanted = full;
    detail::get_decoded(at, {&wanted, 1}, [done](auto values, std::exception_ptr error) {
      error ? done(std::nullopt, error) : done(std::move(values.front()));
    });
  }};
}

template <typename AnyCache, typename Keys = detail::KeyList, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<std::vector<typename Handle::Found>> co_get_many(AnyCache& cache, Keys&& keys) {
  return Awaitable<std::vector<typename Handle::Found>>{
      [at = Handle{cache}, keys = detail::copy_keys(keys)](auto done) {
        detail::get_decoded(at, detail::KeyViews{keys, at.prefix()}.all(), done);
      }};
}

template <typename AnyCache, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<std::optional<std::chrono::milliseconds>> co_ttl(AnyCache& cache, std::string_view key) {
  return Awaitable<std::optional<std::chrono::milliseconds>>{
      [at = Handle{cache}, key = std::string{key}](auto done) {
        AsyncForms::ttl(at.bytes(), detail::full_key(at, key), done);
      }};
}

template <typename AnyCache, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<bool> co_contains(AnyCache& cache, std::string_view key) {
  return Awaitable<bool>{[at = Handle{cache}, key = std::string{key}](auto done) {
    AsyncForms::ttl(at.bytes(), detail::full_key(at, key), [done](auto ttl) { done(ttl.has_value()); });
  }};
}

// -- Loading -------------------------------------------------------------------------------------------

/// Works like `Cache::get_or_load_async`, so a refresh runs in the background, and the loader must own what it
/// uses. The loader is either an `AsyncLoader`, or a coroutine: it takes what a loader of `Cache::get_or_load`
/// takes, and returns an awaitable of what that loader returns.
template <typename Loader>
Awaitable<std::optional<Value>> co_get_or_load(Cache& cache, std::string_view key, Loader&& loader,
                                               SetOptions options) {
  return Awaitable<std::optional<Value>>{[&cache, key = std::string{key}, options = std::move(options),
                                          load = detail::with_promise<std::string_view, LoadPromise>(
                                              std::forward<Loader>(loader))](auto done) mutable {
    cache.get_or_load_async(key, std::move(load), std::move(done), std::move(options));
  }};
}

template <typename T, typename Loader>
Awaitable<std::optional<T>> co_get_or_load(const TypedCache<T>& cache, std::string_view key, Loader&& loader,
                                           SetOptions options) {
  return Awaitable<std::optional<T>>{
      [typed = cache, key = std::string{key}, options = std::move(options),
       load = detail::with_promise<std::string_view, TypedPromise<T>>(std::forward<Loader>(loader))](
          auto done) mutable { typed.get_or_load_async(key, std::move(load), done, std::move(options)); }};
}

template <typename Loader>
Awaitable<std::optional<Value>> co_get_or_load(Cache& cache, std::string_view key, Loader&& loader) {
  return co_get_or_load(cache, key, std::forward<Loader>(loader), SetOptions{});
}

template <typename T, typename Loader>
Awaitable<std::optional<T>> co_get_or_load(const TypedCache<T>& cache, std::string_view key,
                                           Loader&& loader) {
  return co_get_or_load(cache, key, std::forward<Loader>(loader), SetOptions{});
}

template <typename AnyCache, typename Loader, typename Rep, typename Period>
auto co_get_or_load(AnyCache& cache, std::string_view key, Loader&& loader,
                    std::chrono::duration<Rep, Period> ttl) {
  return co_get_or_load(cache, key, std::forward<Loader>(loader), detail::options_with_ttl(ttl));
}

/// The loader takes what a loader of `Cache::get_or_load_many` takes, and returns an awaitable of its pairs.
template <typename AnyCache, typename Loader, typename Keys = detail::KeyList,
          typename Handle = detail::HandleOf<AnyCache>>
Awaitable<std::vector<typename Handle::Found>> co_get_or_load_many(AnyCache& cache, Keys&& keys,
                                                                   Loader&& loader, SetOptions options = {}) {
  using Promise = detail::BatchPromise<Handle>;
  Handle at{cache};
  return Awaitable<std::vector<typename Handle::Found>>{
      [at, keys = detail::copy_keys(keys, at.prefix()), options = std::move(options),
       load =
           detail::with_promise<AsyncForms::Keys, Promise>(std::forward<Loader>(loader))](auto done) mutable {
        std::make_shared<detail::ManyLoad<Handle>>(at, std::move(keys), std::move(load), std::move(options),
                                                   done)
            ->start();
      }};
}

// -- Writing -------------------------------------------------------------------------------------------

/// `options` may also be a TTL, here and in `co_add`, `co_increment` and `co_modify`.
template <typename AnyCache, typename Options = SetOptions, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<WriteToken> co_set(AnyCache& cache, std::string_view key, typename Handle::Argument value,
                             Options options = {}) {
  Handle at{cache};
  return Awaitable<WriteToken>{
      [&bytes = at.bytes(), key = detail::full_key(at, key), value = at.encode(value),
       options = detail::options_or_ttl<SetOptions>(std::move(options))](auto done) mutable {
        bytes.set_async(key, value, done, std::move(options));
      }};
}

template <typename AnyCache, typename Handle = detail::HandleOf<AnyCache>,
          typename Entries = typename Handle::Entries>
Awaitable<WriteToken> co_set_many(AnyCache& cache, Entries&& entries, SetOptions options = {}) {
  Handle at{cache};
  AsyncForms::Entries copies;
  for (auto&& each : entries) copies.emplace_back(detail::full_key(at, each.first), at.encode(each.second));
  return Awaitable<WriteToken>{
      [&bytes = at.bytes(), copies = std::move(copies), options = std::move(options)](auto done) mutable {
        AsyncForms::set_many(bytes, std::move(copies), done, std::move(options));
      }};
}

/// `change` runs on the calling thread or the callback thread, here and in `co_modify`.
template <typename AnyCache, typename Change, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<std::optional<WriteToken>> co_update(AnyCache& cache, std::string_view key, Change&& change,
                                               SetOptions options = {}) {
  return Awaitable<std::optional<WriteToken>>{[at = Handle{cache}, key = std::string{key},
                                               change = detail::shared_function(std::forward<Change>(change)),
                                               options = std::move(options)](auto done) {
    AsyncForms::update(at.bytes(), detail::full_key(at, key), at.on_bytes(change), done, options);
  }};
}

template <typename AnyCache, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<WriteToken> co_erase(AnyCache& cache, std::string_view key) {
  return Awaitable<WriteToken>{[at = Handle{cache}, key = std::string{key}](auto done) mutable {
    at->erase_async(key, std::move(done));
  }};
}

template <typename AnyCache, typename Keys = detail::KeyList, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<WriteToken> co_erase_many(AnyCache& cache, Keys&& keys) {
  return Awaitable<WriteToken>{[at = Handle{cache}, keys = detail::copy_keys(keys)](auto done) {
    AsyncForms::erase_many(at.bytes(), detail::KeyViews{keys, at.prefix()}.all(), done);
  }};
}

template <typename AnyCache, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<WriteToken> co_erase_tag(AnyCache& cache, std::string_view tag) {
  return Awaitable<WriteToken>{
      [at = Handle{cache}, tag = std::string{tag}](auto done) mutable { at->erase_tag_async(tag, done); }};
}

inline Awaitable<WriteToken> co_clear(Cache& cache) {
  return Awaitable<WriteToken>{[&cache](auto done) { AsyncForms::clear(cache, std::move(done)); }};
}

template <typename AnyCache, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<std::optional<std::chrono::milliseconds>> co_touch(AnyCache& cache, std::string_view key,
                                                             std::chrono::milliseconds ttl,
                                                             TouchOptions options = {}) {
  return Awaitable<std::optional<std::chrono::milliseconds>>{
      [at = Handle{cache}, key = std::string{key}, ttl, options](auto done) mutable {
        at->touch_async(key, ttl, done, options);
      }};
}

// -- Atomic calls and counters -------------------------------------------------------------------------

template <typename AnyCache, typename Options = AtomicOptions, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<typename Handle::DecidedResult> co_add(AnyCache& cache, std::string_view key,
                                                 std::decay_t<typename Handle::Argument> value,
                                                 Options options = {}) {
  return Awaitable<typename Handle::DecidedResult>{
      [at = Handle{cache}, key = std::string{key}, value = typename Handle::Owned(std::move(value)),
       options = detail::options_or_ttl<AtomicOptions>(std::move(options))](auto done) mutable {
        at->add_async(key, value, done, options);
      }};
}

template <typename AnyCache, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<typename Handle::DecidedResult> co_take(AnyCache& cache, std::string_view key,
                                                  AtomicOptions options = {}) {
  return Awaitable<typename Handle::DecidedResult>{
      [at = Handle{cache}, key = std::string{key}, options = std::move(options)](auto done) mutable {
        at->take_async(key, done, options);
      }};
}

template <typename AnyCache, typename Options = AtomicOptions, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<typename Handle::DecidedResult> co_increment(AnyCache& cache, std::string_view key,
                                                       typename Handle::Amount amount, Options options = {}) {
  return Awaitable<typename Handle::DecidedResult>{
      [at = Handle{cache}, key = std::string{key}, amount,
       options = detail::options_or_ttl<AtomicOptions>(std::move(options))](auto done) mutable {
        at->increment_async(key, amount, done, options);
      }};
}

template <typename AnyCache, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<typename Handle::DecidedResult> co_expire(AnyCache& cache, std::string_view key,
                                                    std::chrono::milliseconds ttl,
                                                    AtomicOptions options = {}) {
  return Awaitable<typename Handle::DecidedResult>{
      [at = Handle{cache}, key = std::string{key}, ttl, options = std::move(options)](auto done) mutable {
        at->expire_async(key, ttl, done, options);
      }};
}

template <typename AnyCache, typename Change, typename Options = AtomicOptions,
          typename Handle = detail::HandleOf<AnyCache>>
Awaitable<typename Handle::DecidedResult> co_modify(AnyCache& cache, std::string_view key, Change&& change,
                                                    Options options = {}) {
  using Result = typename Handle::DecidedResult;
  return Awaitable<Result>{
      [at = Handle{cache}, key = std::string{key},
       change = detail::shared_function(std::forward<Change>(change)),
       options = detail::options_or_ttl<AtomicOptions>(std::move(options))](auto done) mutable {
        const auto finish = [done](Result decided) {
          const std::exception_ptr error = decided.error;
          done(std::move(decided), error);
        };
        at->modify_async(key, change, finish, options);
      }};
}

inline Awaitable<Swapped> co_swap(Cache& cache, std::string_view key, std::optional<FetchedEntry> seen,
                                  EntryChange change, AtomicOptions options = {}) {
  return Awaitable<Swapped>{[&cache, key = std::string{key}, seen = std::move(seen), change,
                             value = std::string{change.value},
                             options = std::move(options)](auto done) mutable {
    change.value = value;
    cache.swap_async(key, seen, change, std::move(done), options);
  }};
}

template <typename AnyCache, typename Handle = detail::HandleOf<AnyCache>>
Awaitable<std::optional<std::int64_t>> co_count(AnyCache& cache, std::string_view name, std::int64_t amount,
                                                std::chrono::milliseconds window,
                                                AtomicOptions options = {}) {
  return Awaitable<std::optional<std::int64_t>>{[at = Handle{cache}, name = std::string{name}, amount, window,
                                                 options = std::move(options)](auto done) mutable {
    at->count_async(name, amount, window, done, options);
  }};
}

// -- Waiting for the cluster. For a TypedCache, pass its `cache()`. ---------------------------------------

inline Awaitable<bool> co_wait(Cache& cache, WriteToken token, WaitFor wanted,
                               std::chrono::milliseconds timeout) {
  return Awaitable<bool>{[&cache, token, wanted, timeout](auto done) {
    AsyncForms::wait(cache, token, wanted, timeout, std::move(done));
  }};
}

inline Awaitable<bool> co_wait(Cache& cache, WriteToken token, std::size_t regions,
                               std::chrono::milliseconds timeout) {
  return co_wait(cache, token, WaitFor{.regions = regions}, timeout);
}

inline Awaitable<bool> co_wait_applied(Cache& cache, WriteToken token, std::chrono::milliseconds timeout) {
  return Awaitable<bool>{
      [&cache, token, timeout](auto done) { cache.wait_applied_async(token, timeout, std::move(done)); }};
}

inline Awaitable<bool> co_confirm(Cache& cache, WriteToken token) {
  return Awaitable<bool>{[&cache, token](auto done) { cache.confirm_async(token, std::move(done)); }};
}

inline Awaitable<bool> co_wait_ready(Cache& cache, std::chrono::milliseconds timeout) {
  return Awaitable<bool>{
      [&cache, timeout](auto done) { AsyncForms::wait_ready(cache, timeout, std::move(done)); }};
}

inline Awaitable<bool> co_drain(Cache& cache, std::chrono::milliseconds timeout) {
  return Awaitable<bool>{
      [&cache, timeout](auto done) { AsyncForms::drain(cache, timeout, std::move(done)); }};
}

}  // namespace geolru
