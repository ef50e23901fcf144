// geolru/async_forms.hpp – the non-blocking forms of those calls that have no public `_async` form. This header is
// no part of the API. Programs reach these forms through geolru/coroutine.hpp and geolru/asio.hpp.
#pragma once

#include <chrono>
#include <exception>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <geolru/cache.hpp>

namespace geolru {

/// Each function works like the call of Cache with the same name, under the rules of `Cache::fetch_async`. `hits`
/// may be null. It receives whether each key counted as a hit, before `done` runs.
struct GEOLRU_API AsyncForms {
  using Ms = std::chrono::milliseconds;
  using Keys = std::span<const std::string_view>;
  using Entries = std::vector<std::pair<std::string, std::string>>;
  using Values = std::vector<std::optional<Value>>;
  using ValuesCallback = Callback<Values, std::exception_ptr>;
  using UpdateCallback = Callback<std::optional<WriteToken>, std::exception_ptr>;
  /// Fulfils its promise with `set_entries`.
  using BatchLoader = Callback<Keys, LoadPromise>;

  static void get_many(Cache& cache, Keys keys, ValuesCallback done, std::vector<bool>* hits);
  static void ttl(Cache& cache, std::string_view key, TouchCallback done);

  /// `rejected` is empty, or has for each key a value that counts as absent. With `is_blocking`, the caller's thread
  /// waits for the call, which therefore does not queue with the asynchronous fetches.
  static void load_many(Cache& cache, Keys keys, BatchLoader loader, ValuesCallback done, SetOptions options,
                        std::vector<Value> rejected, std::vector<bool>* hits, bool is_blocking = false);
  /// Runs `begin`. If that starts a load that goes on, returns a function that tells the load that its caller has
  /// left. A load that only waits for another caller's load then ends at once.
  [[nodiscard]] static Callback<> begin_leavable(const Callback<>& begin);
  static void set_entries(LoadPromise& promise, detail::LoadedEntries entries);

  static void set_many(Cache& cache, Entries entries, WriteCallback done, SetOptions options);
  static void erase_many(Cache& cache, Keys keys, WriteCallback done);
  static void clear(Cache& cache, WriteCallback done);
  static void update(Cache& cache, std::string_view key, ValueChange change, UpdateCallback done,
                     const SetOptions& options);

  static void wait(Cache& cache, WriteToken token, WaitFor wanted, Ms timeout, ConfirmCallback done);
  static void wait_ready(Cache& cache, Ms timeout, ConfirmCallback done);
  static void drain(Cache& cache, Ms timeout, ConfirmCallback done);

  template <typename Typed>
  static const std::string& prefix_of(const Typed& cache) {
    return cache.prefix_;
  }

 private:
  /// The form of `get_many` in a cache with `Options::loader`.
  static void read_through(Cache& cache, Keys keys, ValuesCallback done, std::vector<bool>* hits);
};

}  // namespace geolru
