// geolru/asio.hpp – the calls of a Cache or TypedCache as operations of Boost.Asio (1.81 or later). Only
// programs that include this header need Boost.
//
//   geolru::AsioCache cache{io.get_executor(), plain_or_typed_cache};
//   auto row = co_await cache.get_or_load("user:42", query);  // `query` returns an asio::awaitable.
//   auto session = co_await cache.fetch("session:7", {}, asio::cancel_after(20ms, asio::use_awaitable));
//
// With GCC, it needs version 13 or later; see geolru/coroutine.hpp.
#pragma once

#include <geolru/standard.hpp>

#include <chrono>
#include <exception>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include <geolru/asio_adapters.hpp>
#include <geolru/coroutine.hpp>

namespace geolru {

/// Offers each call of a Cache or a TypedCache that can wait, except for `read`, `scan_peers` and `close`. A call
/// has the name and the arguments of its blocking form, and then a completion token. Thread-safe, and cheap to copy.
///   - The completion signature is `void(std::exception_ptr, Result)`. The handler runs on its own executor, and
///     never inside the call. The call has copied its keys and values.
///   - A cancelled call completes at once with a boost::system::system_error of `asio::error::operation_aborted`.
///     **A cancelled write may still take effect**, so writes ignore `cancellation_type::total`.
///   - A loader takes what a blocking loader takes, and returns an `asio::awaitable` of its result, or the result
///     itself. It runs on the caller's executor. It goes on for the key's other callers if its own caller is
///     cancelled, and `get_or_load` refreshes in the background. So **a loader must own what it uses**.
///   - The function of `modify` or `update` may run on a thread of the cache, but never after the call has completed.
///   - Loaders and those functions are destroyed on the caller's executor, unless the program has stopped it. A
///     loader may end just after the handler has run.
///   - The cache and the execution context may be destroyed in either order, even during a call. If a context ends
///     during its loader, the key's other callers load the key themselves. No call may begin after that.
///   - The cache's threads post to the executor, so its context must not have `BOOST_ASIO_CONCURRENCY_HINT_UNSAFE`.
template <typename AnyCache = Cache>
class AsioCache {
  using Handle = detail::HandleOf<AnyCache>;
  using Found = typename Handle::Found;
  using Await = boost::asio::use_awaitable_t<>;
  using Ms = std::chrono::milliseconds;
  using Caller = std::shared_ptr<detail::on_asio::Presence>;

 public:
  using executor_type = boost::asio::any_io_executor;

  /// `executor` serves the handlers that have no executor of their own, and passes on those whose executor
  /// is no any_io_executor. A TypedCache is copied.
  AsioCache(executor_type executor, AnyCache& cache) : executor_{std::move(executor)}, cache_{cache} {}

  [[nodiscard]] executor_type get_executor() const noexcept { return executor_; }
  /// Returns the wrapped cache. Use it for the calls that never wait, such as `stats` and `health`.
  [[nodiscard]] auto& cache() const { return *cache_; }

  // -- Reading -----------------------------------------------------------------------------------------

  template <typename Token = Await>
  auto fetch(std::string_view key, FetchOptions options = {}, Token&& token = {}) const {
    return read(co_fetch(cache(), key, options), std::forward<Token>(token));
  }
  template <typename Keys = detail::KeyList, typename Token = Await>
  auto fetch_many(Keys&& keys, FetchOptions options = {}, Token&& token = {}) const {
    return read(co_fetch_many(cache(), detail::copy_keys(keys), options), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto fetch_checked(std::string_view key, Ms timeout, FetchOptions options = {}, Token&& token = {}) const {
    return read(co_fetch_checked(cache(), key, timeout, options), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto fetch_entry(std::string_view key, FetchOptions options = {}, Token&& token = {}) const {
    return read(co_fetch_entry(cache(), key, options), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto get(std::string_view key, Token&& token = {}) const {
    return read(co_get(cache(), key), std::forward<Token>(token));
  }
  template <typename Keys = detail::KeyList, typename Token = Await>
  auto get_many(Keys&& keys, Token&& token = {}) const {
    return read(co_get_many(cache(), keys), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto contains(std::string_view key, Token&& token = {}) const {
    return read(co_contains(cache(), key), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto ttl(std::string_view key, Token&& token = {}) const {
    return read(co_ttl(cache(), key), std::forward<Token>(token));
  }

  // -- Loading -----------------------------------------------------------------------------------------

  /// `options` may also be a TTL, here and in `set`, `add`, `increment` and `modify`.
  template <typename Loader, typename Options = SetOptions, typename Token = Await>
  auto get_or_load(std::string_view key, Loader&& loader, Options options = {}, Token&& token = {}) const {
    auto make = [at = cache_, owned = std::string{key}, source = std::forward<Loader>(loader),
                 settings = detail::options_or_ttl<SetOptions>(std::move(options))](
                    const executor_type& executor, const Caller& caller) mutable {
      using Promise = typename Handle::Promise;
      auto load = detail::on_asio::loader_on<std::string_view, Promise>(executor, std::move(source), caller);
      return co_get_or_load(*at, owned, std::move(load), std::move(settings));
    };
    return begin<Found>(std::move(make), detail::on_asio::any_kind, std::forward<Token>(token));
  }
  template <typename Loader, typename Keys = detail::KeyList, typename Token = Await>
  auto get_or_load_many(Keys&& keys, Loader&& loader, SetOptions options = {}, Token&& token = {}) const {
    auto make = [at = cache_, owned = detail::copy_keys(keys), source = std::forward<Loader>(loader),
                 settings = std::move(options)](const executor_type& executor, const Caller& caller) mutable {
      using Promise = detail::BatchPromise<Handle>;
      auto load = detail::on_asio::loader_on<AsyncForms::Keys, Promise>(executor, std::move(source), caller);
      return co_get_or_load_many(*at, owned, std::move(load), std::move(settings));
    };
    return begin<std::vector<Found>>(std::move(make), detail::on_asio::any_kind, std::forward<Token>(token));
  }

  // -- Writing -----------------------------------------------------------------------------------------

  template <typename Options = SetOptions, typename Token = Await>
  auto set(std::string_view key, typename Handle::Argument value, Options options = {},
           Token&& token = {}) const {
    return write(co_set(cache(), key, value, std::move(options)), std::forward<Token>(token));
  }
  template <typename Entries = typename Handle::Entries, typename Token = Await>
  auto set_many(Entries&& entries, SetOptions options = {}, Token&& token = {}) const {
    return write(co_set_many(cache(), entries, std::move(options)), std::forward<Token>(token));
  }
  template <typename Change, typename Token = Await>
  auto update(std::string_view key, Change&& change, SetOptions options = {}, Token&& token = {}) const {
    auto make = [at = cache_, owned = std::string{key}, step = std::forward<Change>(change),
                 settings = std::move(options)](const executor_type& executor, const Caller& caller) mutable {
      return co_update(*at, owned, detail::on_asio::change_for(executor, std::move(step), caller),
                       std::move(settings));
    };
    return begin<std::optional<WriteToken>>(std::move(make), detail::on_asio::with_effects,
                                            std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto erase(std::string_view key, Token&& token = {}) const {
    return write(co_erase(cache(), key), std::forward<Token>(token));
  }
  template <typename Keys = detail::KeyList, typename Token = Await>
  auto erase_many(Keys&& keys, Token&& token = {}) const {
    return write(co_erase_many(cache(), keys), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto erase_tag(std::string_view tag, Token&& token = {}) const {
    return write(co_erase_tag(cache(), tag), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto clear(Token&& token = {}) const {
    return write(co_clear(cache()), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto touch(std::string_view key, Ms ttl, TouchOptions options = {}, Token&& token = {}) const {
    return write(co_touch(cache(), key, ttl, options), std::forward<Token>(token));
  }

  // -- Atomic calls and counters -----------------------------------------------------------------------

  template <typename Options = AtomicOptions, typename Token = Await>
  auto add(std::string_view key, std::decay_t<typename Handle::Argument> value, Options options = {},
           Token&& token = {}) const {
    return write(co_add(cache(), key, std::move(value), std::move(options)), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto take(std::string_view key, AtomicOptions options = {}, Token&& token = {}) const {
    return write(co_take(cache(), key, std::move(options)), std::forward<Token>(token));
  }
  template <typename Options = AtomicOptions, typename Token = Await>
  auto increment(std::string_view key, typename Handle::Amount amount, Options options = {},
                 Token&& token = {}) const {
    return write(co_increment(cache(), key, amount, std::move(options)), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto expire(std::string_view key, Ms ttl, AtomicOptions options = {}, Token&& token = {}) const {
    return write(co_expire(cache(), key, ttl, std::move(options)), std::forward<Token>(token));
  }
  template <typename Change, typename Options = AtomicOptions, typename Token = Await>
  auto modify(std::string_view key, Change&& change, Options options = {}, Token&& token = {}) const {
    auto make = [at = cache_, owned = std::string{key}, step = std::forward<Change>(change),
                 settings = std::move(options)](const executor_type& executor, const Caller& caller) mutable {
      return co_modify(*at, owned, detail::on_asio::change_for(executor, std::move(step), caller),
                       std::move(settings));
    };
    return begin<typename Handle::DecidedResult>(std::move(make), detail::on_asio::with_effects,
                                                 std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto swap(std::string_view key, std::optional<FetchedEntry> seen, EntryChange change,
            AtomicOptions options = {}, Token&& token = {}) const {
    return write(co_swap(cache(), key, std::move(seen), change, std::move(options)),
                 std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto count(std::string_view name, std::int64_t amount, Ms window, AtomicOptions options = {},
             Token&& token = {}) const {
    return write(co_count(cache(), name, amount, window, std::move(options)), std::forward<Token>(token));
  }

  // -- Waiting for the cluster -------------------------------------------------------------------------

  /// `wanted` may also be a number of regions.
  template <typename Wanted = WaitFor, typename Token = Await>
  auto wait(WriteToken written, Wanted wanted, Ms timeout, Token&& token = {}) const {
    return read(co_wait(cache_.bytes(), written, wanted, timeout), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto wait_applied(WriteToken written, Ms timeout, Token&& token = {}) const {
    return read(co_wait_applied(cache_.bytes(), written, timeout), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto confirm(WriteToken written, Token&& token = {}) const {
    return read(co_confirm(cache_.bytes(), written), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto wait_ready(Ms timeout, Token&& token = {}) const {
    return read(co_wait_ready(cache_.bytes(), timeout), std::forward<Token>(token));
  }
  template <typename Token = Await>
  auto drain(Ms timeout, Token&& token = {}) const {
    return write(co_drain(cache_.bytes(), timeout), std::forward<Token>(token));
  }

 private:
  template <typename Result, typename Call, typename Token>
  auto begin(Call call, boost::asio::cancellation_type honoured, Token&& token) const {
    return boost::asio::async_initiate<Token, void(std::exception_ptr, Result)>(
        detail::on_asio::Initiation<Result>{executor_, honoured}, token, std::move(call));
  }
  template <typename Result, typename Token>
  auto read(Awaitable<Result> call, Token&& token) const {
    return begin<Result>(std::move(call), detail::on_asio::any_kind, std::forward<Token>(token));
  }
  template <typename Result, typename Token>
  auto write(Awaitable<Result> call, Token&& token) const {
    return begin<Result>(std::move(call), detail::on_asio::with_effects, std::forward<Token>(token));
  }

  executor_type executor_;
  mutable Handle cache_;  // The calls of a TypedCache are not const, but change nothing in it.
};

}  // namespace geolru
