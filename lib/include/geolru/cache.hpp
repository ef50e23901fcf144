// geolru/cache.hpp – a local replica of a cache that all nodes of a cluster share. Thread-safe.
//
//   #include <iostream>
//   #include <geolru/cache.hpp>
//
//   int main() {
//     using namespace std::chrono_literals;
//     geolru::Cache cache;  // It works alone. With `Options::seeds`, the same calls work across regions.
//
//     std::string row = "Ada";  // This stands in for a database.
//     auto query = [&](std::string_view) { return std::optional{row}; };
//     if (auto user = cache.get_or_load("row:user:42", query, 5min)) std::cout << *user << '\n';  // Ada
//
//     row = "Grace";
//     cache.erase("row:user:42");  // After the commit, this invalidates the row in every region.
//     if (auto user = cache.get_or_load("row:user:42", query, 5min)) std::cout << *user << '\n';  // Grace
//
//     cache.set("session:7", "user=42", 30min);
//     geolru::Checked session = cache.fetch_checked("session:7", 5s);  // A miss asks the other nodes.
//     if (session.is_unreachable) std::cout << "Try again later\n";
//     if (session.value) std::cout << *session.value << '\n';  // user=42
//   }
//
// A hit is a memory read. A write is seen here at once, and everywhere else a network hop later.
#pragma once

#include <chrono>
#include <compare>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <geolru/arguments.hpp>
#include <geolru/async.hpp>
#include <geolru/atomic.hpp>
#include <geolru/entry.hpp>
#include <geolru/export.hpp>
#include <geolru/health.hpp>
#include <geolru/options.hpp>
#include <geolru/scan.hpp>
#include <geolru/stats.hpp>
#include <geolru/value.hpp>
#include <geolru/watch.hpp>
#include <geolru/why.hpp>
#include <geolru/write_token.hpp>

namespace geolru {

/// The acknowledgements that `Cache::wait` waits for.
struct WaitFor {
  std::size_t regions = 0;     ///< Number of other regions; one member of each suffices.
  std::size_t neighbours = 0;  ///< Number of other members of the own region.
};

/// Keys are up to 32 KiB, values up to 8 MiB of any bytes; both may be empty. Any call may throw
/// std::bad_alloc. Only these calls block:
///   - `get_or_load`, `fetch`, their `_many` forms, `fetch_checked`, `fetch_entry`, `scan_peers` and the
///     atomic calls;
///   - the `wait` calls, `confirm`, `drain` and `close`;
///   - a miss of `get`, `read` or `get_many` with `Options::loader`, and a write with
///     `Options::confirm_writes`;
///   - on a follower (`Options::follow`), every write and every miss, which go to its member.
///
/// On a follower, `peek`, `presence`, `is_current`, `predates_erase`, `reuse`, `why` and `stats` are local,
/// so a key without a copy is unknown. `staleness` and `members` repeat its member's last report. Call these
/// on a member, as well as `scan_peers`, and `health` for the cluster's problems.
///
/// Calls for many keys take a span of views, any other range of strings, or a braced list: `{"a", "b"}`.
///
/// A forked child does not inherit the caches of its parent. It closes their descriptors as it begins; there,
/// their destructors and `close` do nothing, and every other call throws std::logic_error. If a loader forks,
/// the call that loads throws it in the child. The child may make caches of its own. All descriptors close on
/// exec, so `posix_spawn`, `system` and `popen` leave nothing behind.
class GEOLRU_API Cache {
 public:
  /// Starts the cache and, if it listens or has seeds, joins the cluster in the background. Throws
  /// std::invalid_argument that says what is wrong with the options and what to do, and std::system_error
  /// when it cannot listen.
  explicit Cache(Options options = {});
  /// Ends the asynchronous calls, closes the cache, and waits for callbacks that are running. No other call
  /// may be running, except for calls that callbacks make. Must not be called from `Options::log` or from a
  /// loader of this cache.
  ~Cache();
  Cache(const Cache&) = delete;
  Cache& operator=(const Cache&) = delete;

  // -- The five calls that most programs need -----------------------------------------------------------

  /// The value of `key`. On a miss the cache asks the nodes within `Options::reach`, for up to
  /// `Options::fetch_timeout`, and then calls `loader(key)` and stores the result with `options`.
  ///   - Callers of one key share one loader call, on the thread of the first caller. They all get its result
  ///     or its exception. `SetOptions::wait_at_most` limits how long a caller waits for another caller's
  ///     loader, on this node or another. Then the call throws TimedOut.
  ///   - One node of the region loads the key at a time. The call takes that node's value if it was stored.
  ///     It takes nullopt, or a value that was not stored, only from a load that began after this node asked.
  ///     It runs its own loader if the other node's loader throws, or after `Options::load_wait`.
  ///   - nullopt is stored only with an `empty_ttl`. A result too large for this cache (see `set`) is
  ///     returned and not stored.
  ///   - A hit that is due for a refresh (`refresh_after`) runs the loader and returns its result, unless
  ///     another caller in the region does so. If that loader throws, the call returns the held value.
  ///   - With `stale_if_error`, the call returns the expired value instead of an exception, and instead of
  ///     waiting past `wait_at_most` for a loader of this node or another.
  ///   - With `verify_share`, some hits also run the loader, to check that the cached value is still right.
  ///   - The TTL counts from the return of the loader. The entry expires at most 49 days, or `max_ttl`, after the
  ///     time as of which it competes with writes.
  ///
  /// A loaded value loses to every set, erase or clear that had not reached this node when the loader began,
  /// also after a partition. If the write came before the loader returned, the value is not stored; the
  /// callers get it all the same. A call that begins after this node has applied the write does not share
  /// that load. A loader that reads a lagging replica reports `Loaded::as_of`, or the call sets `source_lag`.
  /// The value then also loses to the erase of every commit that it lacks, and is not stored if that erase
  /// may be known.
  ///
  /// A loaded value must win over the writes of its key that this node knows, so it may also win over an
  /// earlier write that is still in transit. Such a value gets a short TTL: until `Options::max_drift` after
  /// a write that has just been made, and otherwise at most the lag of this node or of the loader's source.
  /// If clocks differ, the value can also survive a later write, even a confirmed one, that is stamped before
  /// a write which this node knew. Reads then return the value for at most 3 * `max_drift`.
  ///
  /// `erase_tag` counts like a clear for the loads with that tag, also if the loader adds the tag. A tagged
  /// value may go unstored if, while the loader runs, more than 32,768 tags are erased, or more than one tag
  /// for each 8 KiB of capacity.
  ///
  /// While a member of the region pauses, the call waits if a follower of that member is loading the key.
  /// Otherwise it waits for that member only as long as a loader usually takes, so that a slow database gets
  /// no more queries. Before the first load, that time is `fetch_timeout`. A pause can still cause additional
  /// loads of a key that several nodes miss at once.
  ///
  /// The loader may use this and other caches, also to load other keys. Throws the exceptions of the loader,
  /// std::length_error if the key or the value is too long, std::invalid_argument for bad options, and
  /// std::logic_error if the loader waits for itself: it loads its own key again, directly or through loaders
  /// of other threads or caches.
  ///
  /// The loader may yield its fiber. Waiting would block the whole thread, so while a loader is suspended, the other
  /// fibers of its thread run their own loaders instead of sharing a load. `get_or_load_async` shares it.
  template <typename Loader>
  std::optional<Value> get_or_load(std::string_view key, Loader&& loader, SetOptions options = {}) {
    static_assert(ByteLoader<Loader>,
                  "geolru: the loader must be like `std::optional<std::string> load(std::string_view key)`");
    if constexpr (ByteLoader<Loader>) {
      auto call = [&loader](std::string_view wanted) {
        return detail::call_loader<std::string>(loader, wanted, [](auto&& result) {
          return detail::to_loaded(std::forward<decltype(result)>(result));
        });
      };
      return load(key, LoaderRef::to(call), options, nullptr, nullptr);
    }
    return std::nullopt;
  }
  /// The same with only a TTL.
  template <typename Loader, typename Rep, typename Period>
  std::optional<Value> get_or_load(std::string_view key, Loader&& loader,
                                   std::chrono::duration<Rep, Period> ttl) {
    return get_or_load(key, loader, detail::options_with_ttl(ttl));
  }

  /// Removes `key`, on this node before the call returns, on the others a network hop later. Throws
  /// std::length_error if the key is too long.
  WriteToken erase(std::string_view key);

  /// Sets `key`: on this node before the call returns, on the others a network hop later. If two nodes set a
  /// key, the later write wins everywhere. Throws std::length_error if the key or the value is too long,
  /// std::invalid_argument for a bad TTL.
  ///
  /// A value larger than this cache can hold, even without other entries, is not stored, and evicts nothing.
  /// The write still overwrites the old value: the key has none then, on any node. `why` and
  /// `Stats::too_large` tell of it. If another node wrote the value, only this node lacks it.
  ///
  /// A write waits for the network on a follower, and with `Options::confirm_writes`. It may wait for memory
  /// where values pile up beyond the capacity: with more busy threads than cores, or with several values of
  /// megabytes at once. It waits about 1 ms at most for each 16 KiB. Writes of 128 KiB or more take turns at
  /// that. `Stats::writes_delayed` counts the waits.
  ///
  /// A follower without a member queues the set, and sends it when a member is back. A queued set has these
  /// limits:
  ///   - It removes the old value without storing the new one if the value exceeds 256 KiB, if the write is
  ///     an `update`, or if it follows a queued erase of the key. So do the oldest sets once the queued sets
  ///     take more memory than `Options::follower_bytes`.
  ///   - The member also drops the value if it cannot tell whether the key was erased after the set. That is
  ///     so if the member has no older value of the key, and has discarded stubs that are newer than the set.
  ///   - It can lose to a write that was made just before it, and to a value that was loaded later. It wins
  ///     over a later `touch` or `increment` that another node applied to the key's old value.
  ///   - For a key in `session_keys` or `database_keys`, it loses to every later set or `touch` that the
  ///     member knows. If it has lost its value, it can win over those instead, and so end a session.
  ///   - Until the follower has first connected, it stamps its sets with its own clock. If that clock is slow
  ///     by more than the TTL, the set has already expired when it arrives.
  WriteToken set(std::string_view key, std::string_view value);
  WriteToken set(std::string_view key, std::string_view value, SetOptions options);
  WriteToken set(std::string_view key, std::span<const std::byte> value, SetOptions options = {});
  /// The same with only a TTL: `set(key, value, 30s)`. It is rounded up to a millisecond.
  template <typename Rep, typename Period>
  WriteToken set(std::string_view key, std::string_view value, std::chrono::duration<Rep, Period> ttl) {
    return set(key, value, detail::options_with_ttl(ttl));
  }
  template <typename Rep, typename Period>
  WriteToken set(std::string_view key, std::span<const std::byte> value,
                 std::chrono::duration<Rep, Period> ttl) {
    return set(key, value, detail::options_with_ttl(ttl));
  }

  /// Returns the value of `key`. On a miss, waits up to `Options::fetch_timeout` for the nodes within
  /// `Options::reach` that hold the key, and calls no loader. Use it instead of `get` for values that are
  /// only ever `set`, such as sessions. A fetched value counts as a miss and in `Stats::fetches_found`.
  ///   - The timeout starts again with each chunk of a value of more than 256 KiB. If such a value is
  ///     overwritten during the transfer, the call returns the version that it received, and does not cache
  ///     that version.
  ///   - The call goes on without a member that pauses, unless no other member has the key and the paused one
  ///     may have the only copy. That applies to `fetch_checked`, to `Options::session_keys` and
  ///     `Options::kept_keys`, and to all keys if `Options::copies` is 1.
  [[nodiscard]] std::optional<Value> fetch(std::string_view key);
  [[nodiscard]] std::optional<Value> fetch(std::string_view key, FetchOptions options);

  /// Returns the value of `key` and marks it as used, or returns nullopt on a miss.
  ///   - A member reads only its own memory, and never waits. It fetches a missed value in the background.
  ///     While it joins, and once its memory is full, it thus misses keys that `fetch` finds.
  ///   - A follower finds every key that its region holds. Its member waits up to `Options::fetch_timeout`
  ///     for the neighbours, and asks other regions in the background.
  ///   - With `Options::loader`, a miss waits for the fetch and then calls the loader, like `get_or_load`.
  [[nodiscard]] std::optional<Value> get(std::string_view key);

  // -- More ways to read --------------------------------------------------------------------------------

  /// Like `get`, but passes the value to `reader(std::string_view)` in place, without a copy or a reference
  /// count. Returns false on a miss. Faster than `get` where threads read the same large value at once.
  ///
  /// The view is valid only during the call. `reader` holds no lock, and may throw and use the cache. Keep it
  /// brief, since the cache frees no replaced value while it runs, and do not move its fiber to another thread.
  template <std::invocable<std::string_view> Reader>
  bool read(std::string_view key, Reader&& reader) {
    auto call = [&reader](std::string_view value) { static_cast<void>(std::invoke(reader, value)); };
    bool hit = false;
    return read_in_place(key, ReaderRef::to(call), hit);
  }

  /// Returns the results of `get` for `keys`, in their order. It is much faster than single calls if the
  /// entries do not fit in the CPU's caches, because the memory accesses for several keys overlap. The result
  /// is not a snapshot: other threads may write between two keys. With `Options::loader`, misses are loaded
  /// one after another, and the first exception ends the call.
  [[nodiscard]] std::vector<std::optional<Value>> get_many(std::span<const std::string_view> keys);
  template <KeyRange Keys = detail::KeyList>
  [[nodiscard]] std::vector<std::optional<Value>> get_many(Keys&& keys) {
    return get_many(detail::KeyViews{keys}.all());
  }

  /// Like `fetch`, for callers to whom an absent key means something, such as the end of a session. It asks
  /// again until the key is found or known to be absent, and after `timeout` reports it as unreachable.
  ///
  /// A key is unreachable if no member answers a follower, if the asking member is joining or overloaded, or
  /// if a linked node that may hold the key is silent. Once that node is `MemberState::unreachable`, the key
  /// counts as absent, so keep two `Options::copies`. A closed cache reports every miss as unreachable at
  /// once. The call waits for other regions unless its reach is `region`.
  [[nodiscard]] Checked fetch_checked(std::string_view key, std::chrono::milliseconds timeout,
                                      FetchOptions options = {});
  /// The same without blocking. See `fetch_async`.
  void fetch_checked_async(std::string_view key, std::chrono::milliseconds timeout, CheckedCallback done,
                           FetchOptions options = {});

  /// Like `fetch`, but also returns the entry's expiry and tags.
  [[nodiscard]] std::optional<FetchedEntry> fetch_entry(std::string_view key, FetchOptions options = {});

  /// The results of `fetch` for `keys`, in their order. All misses are asked for at once, and share one
  /// `fetch_timeout`.
  [[nodiscard]] std::vector<std::optional<Value>> fetch_many(std::span<const std::string_view> keys);
  [[nodiscard]] std::vector<std::optional<Value>> fetch_many(std::span<const std::string_view> keys,
                                                             FetchOptions options);
  template <KeyRange Keys = detail::KeyList>
  [[nodiscard]] std::vector<std::optional<Value>> fetch_many(Keys&& keys, FetchOptions options = {}) {
    return fetch_many(detail::KeyViews{keys}.all(), options);
  }

  /// The values of `keys`, in their order, with one loader call for all misses. They are first asked of the
  /// nearest nodes that hold them, all at once, for up to `Options::fetch_timeout`. `loader(missed)` is given
  /// 1,024 keys at most, and called again for more. A key that it returns no value for is not stored.
  ///   - A key that another caller of this cache is loading is left to that call. This call takes its result
  ///     or exception, after its own loader has returned. `SetOptions::wait_at_most` limits all such waits
  ///     together. Then the call throws TimedOut, and the values that it has loaded stay stored.
  ///   - Other nodes of the region may load or refresh the same keys meanwhile.
  ///   - Hits that are due for a refresh are passed to the loader with the misses. If the loader throws, the
  ///     call returns only if each of its keys has a held or stale value (`stale_if_error`).
  ///   - All keys of a loader call are its own: it must not load one of them again. So do not ask at once for
  ///     users and teams if the loader of a user loads its team.
  ///
  /// Each loaded value is stored, competes with writes, and expires as if by `get_or_load`. An exception ends
  /// the call, and nothing of that loader call is stored. Throws like `get_or_load`, and std::logic_error if
  /// the loader returns a key that it was not given.
  template <typename Loader>
  std::vector<std::optional<Value>> get_or_load_many(std::span<const std::string_view> keys, Loader&& loader,
                                                     SetOptions options = {}) {
    constexpr bool is_loader = ManyLoader<Loader> || ManyLoader<Loader, Loaded>;
    static_assert(is_loader,
                  "geolru: the loader must be like `std::map<std::string, std::string> load(std::span<const "
                  "std::string_view>)`");
    if constexpr (is_loader) {
      auto call = [&loader](std::span<const std::string_view> missed) {
        return detail::call_loader<std::vector<std::string>>(
            loader, missed, [](auto&& pairs) { return detail::to_loaded_entries(pairs); });
      };
      return load_many(keys, ManyLoaderRef::to(call), options, {}, nullptr);
    }
    return {};
  }
  template <typename Loader, KeyRange Keys = detail::KeyList>
  std::vector<std::optional<Value>> get_or_load_many(Keys&& keys, Loader&& loader, SetOptions options = {}) {
    return get_or_load_many(detail::KeyViews{keys}.all(), loader, std::move(options));
  }

  /// Like `fetch`, but returns at once, and passes the result to `done(std::optional<Value>)`.
  ///
  /// Coroutines use <geolru/coroutine.hpp> or <geolru/asio.hpp>. These rules hold for all asynchronous calls:
  ///   - `done` is called exactly once, unless the call throws. If nothing has to be waited for, as for a
  ///     hit, it runs before the call returns. Otherwise it runs on the thread that fulfils the promise, or
  ///     on the cache's callback thread, which is not the network thread and starts when it is first needed.
  ///   - Callbacks may be move-only. They may use the cache, and `done` may destroy it. Exceptions from
  ///     `done` are dropped. A slow callback delays the others, and one that waits for another never ends.
  ///   - A blocking load on the callback thread runs its own loader instead of waiting for another caller's,
  ///     unless it has a `SetOptions::wait_at_most`.
  ///   - The calls ask other nodes for 2,048 fetches and 1,024 loads at a time. Further calls queue, and
  ///     their timeouts begin with their turn. A node holds up to 4,096 leases; beyond that, other nodes may
  ///     load the same keys. With 1,048,576 calls under way, the next one throws std::length_error.
  ///   - `close` ends the waits for other nodes. The destructor ends all calls: fetches miss, and loads fail
  ///     with std::runtime_error. In a forked child, the parent's calls never end.
  void fetch_async(std::string_view key, FetchCallback done);
  void fetch_async(std::string_view key, FetchCallback done, FetchOptions options);

  /// Like `fetch_many`, but returns at once, and passes the results to
  /// `done(std::vector<std::optional<Value>>)`. See `fetch_async`.
  void fetch_many_async(std::span<const std::string_view> keys, FetchManyCallback done);
  void fetch_many_async(std::span<const std::string_view> keys, FetchManyCallback done, FetchOptions options);
  template <KeyRange Keys = detail::KeyList>
  void fetch_many_async(Keys&& keys, FetchManyCallback done, FetchOptions options = {}) {
    fetch_many_async(detail::KeyViews{keys}.all(), std::move(done), options);
  }

  /// Like `get_or_load`, with all its guarantees, but returns at once; see `fetch_async`. Blocking and
  /// asynchronous callers of a key share one load. `loader(std::string_view key, LoadPromise)` starts the
  /// work and returns. It is called at most once, on the calling thread or on the callback thread. Its
  /// exceptions count like `LoadPromise::set_exception`. `done(std::optional<Value>, std::exception_ptr)`
  /// receives the result or the error. The call itself throws only for its arguments, and for lack of memory.
  ///
  /// A hit that is due for a refresh calls `done` at once, and the loader in the background. So the loader
  /// must own what it uses, and may run after `done`. It also goes on after `done` has taken a stale value.
  void get_or_load_async(std::string_view key, AsyncLoader loader, LoadCallback done,
                         SetOptions options = {});

  /// Whether `get` would find a value. Does not touch the LRU order, unless a follower has to ask its member.
  [[nodiscard]] bool contains(std::string_view key) const;

  /// The remaining time to live of `key`, never more than it was set with; nullopt: a miss. Treats the
  /// LRU order as `contains` does.
  [[nodiscard]] std::optional<std::chrono::milliseconds> ttl(std::string_view key) const;

  /// The next entries of this node whose keys begin with `prefix`: at most `count`, in no particular order.
  /// Call it until `cursor.done()`; a call may return none before that. A scan finds every key that is there
  /// throughout, normally once, and may or may not find those that come or go. It holds a lock only briefly,
  /// and does not touch the LRU order. Throws std::invalid_argument if `count` is zero.
  [[nodiscard]] std::vector<Found> scan(Cursor& cursor, std::size_t count,
                                        std::string_view prefix = {}) const;

  /// Like `scan`, but finds the entries of all other members, in every region. Each call waits for up to
  /// `count` entries, at most 2,048, from each member. A key comes once from each member that holds it,
  /// unless this node knows that it is gone. A member that has no link, does not support scans, or is silent
  /// for 2 s is left out, which is logged and counted in `scans_unanswered`.
  [[nodiscard]] std::vector<Found> scan_peers(PeerCursor& cursor, std::size_t count,
                                              std::string_view prefix = {});

  /// Calls `callback` for each later change of an entry that this node holds or receives, until the
  /// subscription or the cache is destroyed.
  ///   - Each watch has a thread of its own. Its events come one at a time, in order for each key, and after
  ///     reads can see the change. Of several quick writes of a key on another node, only the last may
  ///     arrive.
  ///   - Writers never wait for the callback. If 65,536 events or 32 MiB wait for it, further events are
  ///     dropped until it has caught up. It then gets one `Event::Kind::overrun`.
  ///   - The callback may call the cache and end its own watch, but must not destroy the cache. Its
  ///     exceptions are ignored.
  ///
  /// Throws std::invalid_argument if the callback is empty, and std::system_error if no thread can be
  /// started.
  [[nodiscard]] Subscription watch(Watch selected, std::function<void(const Event&)> callback);

  /// The hash by which the nodes of this cluster know `key`. See `Event::key_hash`.
  [[nodiscard]] std::uint64_t hash(std::string_view key) const;

  // -- More ways to write, and waits for writes ---------------------------------------------------------

  /// Sets each key to its value, in this order, like single calls of `set`. Returns the token of the last
  /// write: waiting for it waits for all. It names no write if `entries` is empty. Throws like `set`, before
  /// any key is set; only std::bad_alloc may come in between.
  WriteToken set_many(std::span<const std::pair<std::string_view, std::string_view>> entries,
                      SetOptions options = {});
  /// The same for a map, another range of pairs, or a braced list. It copies the entries first.
  template <EntryRange Entries = detail::EntryList<detail::ListedText>>
  WriteToken set_many(Entries&& entries, SetOptions options = {}) {
    detail::EntryCopies copies;
    for (auto&& each : entries)
      copies.add(std::string{static_cast<std::string_view>(each.first)},
                 std::string{static_cast<std::string_view>(each.second)});
    return set_many(copies.views(), std::move(options));
  }

  /// Replaces the value of `key` by `change(held)`, where `held` is this node's value or nullopt. If `change`
  /// returns nullopt, the key is left alone and the call returns nullopt. `change` runs without a lock, and
  /// again whenever the key has changed meanwhile. The write is like a `set`, but it keeps the entry's tags
  /// if `options` has none; see also `SetOptions::keep_ttl`. Throws like `set`, and what `change` throws.
  ///
  /// **This is atomic on this node only**, so it can lose another node's update or undo an erase. Prefer
  /// `modify`, which is atomic in the region. `update` neither fetches nor loads a missing value.
  template <typename Change>
  std::optional<WriteToken> update(std::string_view key, Change&& change, const SetOptions& options = {}) {
    return update(key, FetchedEntry{}, change, options);
  }
  /// The same after a fetch of `key`. If this node has evicted `fetched` again and it `is_current`, it counts
  /// as the held entry. So a counter in a full cache does not start again.
  template <typename Change>
  std::optional<WriteToken> update(std::string_view key, const FetchedEntry& fetched, Change&& change,
                                   const SetOptions& options = {}) {
    static_assert(std::is_invocable_r_v<std::optional<std::string>, Change&, std::optional<std::string_view>>,
                  "geolru: update takes std::optional<std::string>(std::optional<std::string_view>)");
    auto call = [&change](std::optional<std::string_view> held) -> std::optional<std::string> {
      return std::invoke(change, held);
    };
    return update_with(key, fetched, call, options);
  }

  /// Removes each of `keys`, in this order, like single calls of `erase`. Token and exceptions are like those
  /// of `set_many`.
  WriteToken erase_many(std::span<const std::string_view> keys);
  template <KeyRange Keys = detail::KeyList>
  WriteToken erase_many(Keys&& keys) {
    return erase_many(detail::KeyViews{keys}.all());
  }

  /// Like `set` and `erase`, but these return at once, even on a follower or with `Options::confirm_writes`.
  /// They pass the token to `done(WriteToken)`. The writes take effect in the order of the calls. The rules
  /// of `fetch_async` apply.
  void set_async(std::string_view key, std::string_view value, WriteCallback done, SetOptions options = {});
  void erase_async(std::string_view key, WriteCallback done);

  /// Removes every entry of the cluster that is older than this call, also entries that arrive later.
  ///
  /// Under `Options::session_keys`, a clear or tag erase logs out the existing sessions. Until it reaches a
  /// member that has forgotten stubs, logins made there within 3 s after it are lost too. So keep
  /// sessions out of what you clear.
  ///
  /// A clear or tag erase may concern any key, so on a follower all later misses wait for it, even while the
  /// follower's member pauses.
  WriteToken clear();

  /// Removes every entry of the cluster that has this tag (`SetOptions::tags`) and is older than this call,
  /// also entries that arrive later. It is one small write, whatever the number of entries. Loads with the
  /// tag that are running are not stored. Very rarely, an erase also removes an entry with another tag,
  /// because tags are hashes of 40 bits. Entries without tags are never affected, except by "geolru:db0",
  /// which is reserved for the server's FLUSHDB in database 0.
  WriteToken erase_tag(std::string_view tag);
  /// The same without blocking. See `erase_async`.
  void erase_tag_async(std::string_view tag, WriteCallback done);

  /// Waits until so many regions and neighbours have acknowledged the write, and with it every earlier write
  /// of the same cache. Returns false after `timeout` (zero or less: checks once), and at once if this cache
  /// is a local one; true at once if `wanted` is zero or the token names no write.
  ///   - On a follower, it returns false at once for a write that had to be queued.
  ///   - Only members with a connection to this node can acknowledge. Another region counts once one of its
  ///     members has acknowledged; the others there have the write a hop later. A follower's own member does
  ///     not count as a neighbour.
  ///   - With `neighbours` of one or more, it also waits until a neighbour holds the value, and those of this
  ///     cache's recent earlier writes, unless they were superseded or no neighbour can hold them. A full
  ///     neighbour is sent a spare copy for that. The values then survive a crash of this node.
  ///   - Any other acknowledgement only says that the member serves no older value. A member whose memory is
  ///     full may have kept just the version, and the bytes of a value of more than 256 KiB may arrive a
  ///     moment later.
  ///   - The token may be of another cache of the cluster. That cache and its region then count, too, and no
  ///     spare copy is made.
  bool wait(WriteToken token, WaitFor wanted, std::chrono::milliseconds timeout);
  /// The same for `regions` other regions.
  bool wait(WriteToken token, std::size_t regions, std::chrono::milliseconds timeout);
  /// Like `wait`, but returns at once, and passes the result to `done(bool)`; see `fetch_async`. `wait` ends
  /// early in a local cache, and for a token that names no write. In these two cases `wait_async` instead
  /// waits until the cluster has the wanted number of members, as Redis' WAIT does.
  void wait_async(WriteToken token, WaitFor wanted, std::chrono::milliseconds timeout, ConfirmCallback done);

  /// Waits until this node has applied the write, wherever it was made, and all earlier writes of the same
  /// cache. Later reads here return nothing older. In health that takes one round trip to the writer at most.
  /// Returns false after `timeout` (zero or less: checks once), and at once where the write cannot arrive: in
  /// a local cache, and after `close`.
  bool wait_applied(WriteToken token, std::chrono::milliseconds timeout);
  /// Like `wait_applied`, but returns at once, and passes the result to `done(bool)`. See `fetch_async`.
  void wait_applied_async(WriteToken token, std::chrono::milliseconds timeout, ConfirmCallback done);

  /// Waits until every live neighbour has applied the write, so that the next read on any node of the region
  /// sees it. That takes one local round trip, and also covers the earlier writes of the same writer.
  ///
  /// Returns false if a neighbour was skipped: one that does not answer within `Options::fetch_timeout` is
  /// left out until it has caught up. Also returns false for a write that was made by a node that is no
  /// linked neighbour, by this cache after `close` took it out of its cluster, or by a follower without a
  /// member, even after its delivery. Use `drain` to wait for such a follower's writes. Otherwise returns
  /// true at once in a cache without peers, and for a token that names no write.
  bool confirm(WriteToken token);
  /// Like `confirm`, but returns at once, and passes the result to `done(bool)`. See `fetch_async`.
  void confirm_async(WriteToken token, ConfirmCallback done);

  // -- Sliding expiry, atomic calls and counters -------------------------------------------------------

  /// Makes the entry of `key` expire `ttl` from now, and returns its remaining TTL. Unlike a `set` of the
  /// same value, it loses to another node's concurrent set, erase, clear or tag erase, except as listed
  /// below. Only a follower waits. Throws std::invalid_argument if `ttl` is not positive.
  ///   - It returns nullopt if the member does not hold the value, so fetch the key first.
  ///   - It replicates the whole value again (see `TouchOptions::slack`), so keep sessions small.
  ///   - The entry keeps its tags. `TouchOptions::renews` says how long it can live.
  ///   - It can undo a write that follows the value's own write within 2 ms, or within `Options::max_drift`
  ///     if clocks differ. That window grows by 1 ms for each 2,048 atomic changes of the value.
  ///   - With `TouchOptions::renews`, it can undo an erase that a long partition has delayed.
  ///   - It loses to a concurrent `modify`. If it meets a concurrent `increment`, both hold.
  ///   - It may not lengthen a TTL of up to `Options::max_drift`, which marks a load just after a write. Set
  ///     the value again, or use `AtomicOptions::renews_fully`; both can undo a concurrent erase.
  ///   - It can lengthen the short TTL of an outdated row, so do not use it on `Options::database_keys`.
  ///   - On a follower whose member pauses, a second member executes the call. It waits for the paused member
  ///     only behind a recent write of the key, or if the second member finds no value.
  std::optional<std::chrono::milliseconds> touch(std::string_view key, std::chrono::milliseconds ttl,
                                                 TouchOptions options = {});
  /// Like `touch`, but returns at once, and passes the result to `done`. See `fetch_async`.
  void touch_async(std::string_view key, std::chrono::milliseconds ttl, TouchCallback done,
                   TouchOptions options = {});

  /// Sets `key` if it is absent. Otherwise the outcome is `declined`, with the value that was found.
  ///
  /// These rules hold for `add`, `take`, `increment`, `expire`, `modify` and `swap`:
  ///   - One node of the region, the key's decider, executes them. That costs one local round trip, or no
  ///     message if it is this node.
  ///   - The calls on one key are linearizable within a region whose nodes answer in time, also while nodes
  ///     join, drain and close. A call sees this node's earlier writes, and later reads here see its result.
  ///   - **They are no lock for correctness.** Regions and the sides of a partition decide independently, a
  ///     crash can lose a decider's last results, and a key that all nodes have evicted is absent.
  ///   - If another node may hold the key's value, the call waits for it; see `AtomicOptions::timeout`.
  ///   - A change of an existing entry loses to a concurrent set or erase, with the exceptions of `touch`.
  ///   - Concurrent increments add up. Of concurrent calls of `modify` or `swap`, only one holds.
  ///   - A decider that resumes after a freeze skips a waiting call if the caller may have timed out, or if
  ///     another member may have executed the call meanwhile. It can detect either case only if its clock
  ///     kept running during the freeze.
  ///   - In a cache with peers, a new value of more than 256 KiB needs room on all neighbours, and throws
  ///     std::length_error unless `AtomicOptions::alone_if_unreachable` is set.
  ///   - `take` and `increment` decline a hash of the server, or a value that they cannot decode, whereas
  ///     `modify` replaces it. Give each type its own prefix.
  ///   - The asynchronous forms follow the rules of `fetch_async`, with 2,048 calls at a time.
  Decided add(std::string_view key, std::string_view value, const AtomicOptions& options = {});
  /// Erases `key` and returns its value. If the key is absent, the call is `declined`, and erases nothing. A
  /// key that the members have evicted is absent even if followers have copies; `erase` removes those too.
  Decided take(std::string_view key, const AtomicOptions& options = {});
  /// Adds `amount` to the value of `key`, which is decimal text, and returns the sum as such text. An absent
  /// key counts as 0 and is created with `options.set`; an existing one keeps its expiry and tags. The
  /// outcome is `declined` if the value is no 64-bit integer or the sum overflows.
  ///
  /// The increments of all regions add up once they have arrived, so two regions can return the same sum.
  Decided increment(std::string_view key, std::int64_t amount, const AtomicOptions& options = {});
  /// Like `touch` without slack, but in order with the key's other atomic calls. Returns the value, or the
  /// outcome `declined` if the key is absent.
  Decided expire(std::string_view key, std::chrono::milliseconds ttl, const AtomicOptions& options = {});
  /// Like `update`, but atomic in the region. `change` runs on this node, first with this node's value, and
  /// again if the decider has a different value. If `change` returns nullopt, the outcome is `declined`.
  ///
  /// The entry gets the TTL of `options.set` within the limits of `touch`, unless `keep_ttl` is set there. It
  /// keeps its tags and gains those of `options.set`; more than 8 throw std::invalid_argument. An earlier
  /// `erase_tag` of an added tag may remove the entry. Constant sets or touches of the key can starve the
  /// call, so do not mix them with `modify`.
  template <typename Change>
  Decided modify(std::string_view key, Change&& change, const AtomicOptions& options = {}) {
    static_assert(std::is_invocable_r_v<std::optional<std::string>, Change&, std::optional<std::string_view>>,
                  "geolru: modify takes std::optional<std::string>(std::optional<std::string_view>)");
    auto call = [&change](std::optional<std::string_view> held) -> std::optional<std::string> {
      return std::invoke(change, held);
    };
    return modify_with(key, call, options);
  }

  /// These three forms take only a TTL, as in `add(key, value, 30s)`. It is rounded up to a millisecond.
  template <typename Rep, typename Period>
  Decided add(std::string_view key, std::string_view value, std::chrono::duration<Rep, Period> ttl) {
    return add(key, value, {.set = detail::options_with_ttl(ttl)});
  }
  template <typename Rep, typename Period>
  Decided increment(std::string_view key, std::int64_t amount, std::chrono::duration<Rep, Period> ttl) {
    return increment(key, amount, {.set = detail::options_with_ttl(ttl)});
  }
  template <typename Change, typename Rep, typename Period>
  Decided modify(std::string_view key, Change&& change, std::chrono::duration<Rep, Period> ttl) {
    return modify(key, change, {.set = detail::options_with_ttl(ttl)});
  }

  /// Adds `amount` to the counter `name`, and returns its sum over all regions in the current window. Returns
  /// nullopt if this region's decider did not answer, or on an overflow.
  ///
  /// Windows begin at multiples of `window` since 1970. The sum has all of this region's counts and those
  /// that have arrived from other regions, for which the call never waits. While the decider is late, each
  /// member adds its counts itself, and learns those of its neighbours in the same way. `get`, `erase`, `scan`
  /// and `watch` do not see counters: read one by adding 0, and reset it with `erase_tag(name)`. Throws
  /// std::invalid_argument unless `window` is positive, and at most 49 days and `Options::max_ttl`.
  std::optional<std::int64_t> count(std::string_view name, std::int64_t amount,
                                    std::chrono::milliseconds window, const AtomicOptions& options = {});

  void add_async(std::string_view key, std::string_view value, DecidedCallback done,
                 const AtomicOptions& options = {});
  void take_async(std::string_view key, DecidedCallback done, const AtomicOptions& options = {});
  void increment_async(std::string_view key, std::int64_t amount, DecidedCallback done,
                       const AtomicOptions& options = {});
  void expire_async(std::string_view key, std::chrono::milliseconds ttl, DecidedCallback done,
                    const AtomicOptions& options = {});
  /// `change` runs on the calling thread or the callback thread. Its exception ends up in `Decided::error`.
  void modify_async(std::string_view key, ValueChange change, DecidedCallback done,
                    const AtomicOptions& options = {});
  void count_async(std::string_view name, std::int64_t amount, std::chrono::milliseconds window,
                   CountCallback done, const AtomicOptions& options = {});

  // -- The cluster -------------------------------------------------------------------------------------

  /// Whether this node should get traffic, and the problems that need an operator. After `close` it is ready,
  /// like a local cache.
  [[nodiscard]] Health health() const;

  /// Waits until `Health::ready`, so that the first reads do not load what the cluster already holds. Returns
  /// false after `timeout` (zero or less: checks once).
  ///
  /// `Health::joining` says how calls behave before that.
  bool wait_ready(std::chrono::milliseconds timeout);

  /// For each other region, ordered by name, how far behind it this node may be. An unreachable region stays
  /// listed, and its age grows, until all its members have left or all its writes have expired. A region is
  /// listed once this node has caught up with it for the first time. Empty after `close`. The ages do not
  /// count the writes of a member that has restarted, or values of more than 256 KiB that are still in
  /// transit.
  [[nodiscard]] std::vector<Staleness> staleness() const;

  /// Estimates which kinds of keys and which keys this node's calls used in about the last minute. A member
  /// includes the calls that it executes for followers. The result holds keys, which may be secrets.
  [[nodiscard]] Usage usage() const;

  /// Every known node, this one included, in no particular order. After `close`, this node alone.
  [[nodiscard]] std::vector<Member> members() const;

  /// Explains the state of `key` on this node: which write won and how it came, or why `get` misses. For
  /// debugging; slower than `get`. Does not touch the LRU order.
  [[nodiscard]] Why why(std::string_view key) const;

  /// Gauges and counters. Each one is exact, but they are not read at one moment.
  [[nodiscard]] Stats stats() const;

  /// Hands the entries that this node owns or reads to the neighbours (nodes of the same region) that will
  /// own them next, most recently used first. Call it before `close`. The node never owns keys again, but
  /// goes on serving reads and writes. A neighbour whose memory is full evicts its least recently used
  /// entries to make room, so a rolling restart can lose idle keys.
  ///
  /// Returns true when the neighbours have answered the offer of every value, or if there is no neighbour. A
  /// local or closed cache returns true at once. Returns false after `timeout` (zero or less: checks once).
  /// The hand-over then continues in the background, and another call of `drain` waits for it again.
  bool drain(std::chrono::milliseconds timeout);

  /// Leaves the cluster, and ends the background work. The cache then goes on as a local one: a member keeps
  /// its entries, and a follower drops its copies. Idempotent, and never throws. Stop your requests first.
  ///
  /// For at most a second, it delivers this node's last writes, connecting if necessary, and does as much of
  /// `drain` as fits. Unacknowledged writes are logged, and counted in `Stats::writes_unsent_at_close`.
  /// Without memory for its goodbye, the node leaves as if it had crashed. Running calls of `wait` and
  /// `wait_applied` return false. Unless it is called from `Options::log`, it waits up to another second for
  /// pending log lines, and drops the rest. If the cache had a cluster, its next write logs a warning.
  ///
  /// With `Options::snapshot_dir`, it then writes the snapshot, which takes as long as the size of the cache
  /// requires, and releases the directory. A failure is logged. A write or stored load during or after
  /// `close` deletes the snapshot, so a closed cache begins no refresh.
  void close();

  // -- For language bindings and the server; applications rarely need these -----------------------------

  /// Like `read`, but calls `before_wait()` before a miss blocks, so that a binding can release its
  /// interpreter's lock.
  template <std::invocable<std::string_view> Reader, std::invocable BeforeWait>
  bool read(std::string_view key, Reader&& reader, BeforeWait&& before_wait) {
    auto call = [&reader](std::string_view value) { static_cast<void>(std::invoke(reader, value)); };
    auto warn = [&before_wait](std::string_view) { std::invoke(before_wait); };
    const ReaderRef warning = ReaderRef::to(warn);
    bool hit = false;
    return read_in_place(key, ReaderRef::to(call), hit, &warning);
  }

  /// Like `fetch_many_async`, but each key has its own options, and `done` receives FetchedEntry objects.
  /// Each request counts as one hit or miss. `done` gets a fetched entry even if this node has evicted it.
  void fetch_entries_async(std::span<const EntryRequest> requests, FetchEntriesCallback done);

  /// Like `fetch_checked_async` for many keys. Without a timeout, it asks once and waits like `fetch`. `hits`
  /// may be null. It receives whether each key counted as a hit, before `done` runs.
  void fetch_many_checked_async(std::span<const std::string_view> keys,
                                std::optional<std::chrono::milliseconds> timeout,
                                Callback<std::vector<Checked>> done, FetchOptions options,
                                std::vector<bool>* hits);

  /// For event loops. Call it before any asynchronous call. The cache then starts no callback thread, and
  /// later callbacks run only in `run_callbacks` and in the destructor. `ring` says that some are due. It
  /// runs on any thread and under locks, so it must only wake the loop, and must not throw. The loop's thread
  /// counts as the callback thread, so a blocking load there runs its own loader; see `fetch_async`.
  void host_callbacks(std::function<void()> ring);
  /// Runs the callbacks that are due. Call it after `ring`, and several times a second for deadlines.
  void run_callbacks();

  /// Makes `close` write no snapshot, for a node that another one has replaced. The peers then do not wait
  /// for this node's return. Call it before `drain`, which then hands over idle values too.
  void forgo_snapshot();

  /// Like the other `get_or_load_async`, but `done` receives a report that also says how the result was
  /// obtained. `refresh` says whether to wait for a refresh. On a hit, `done` runs before the call returns.
  void get_or_load_async(std::string_view key, AsyncLoader loader, LoadReportCallback done,
                         SetOptions options, RefreshMode refresh);

  /// Returns this node's entry of `key`, or nullopt on a miss. Does not fetch, count a hit or miss, or touch
  /// the LRU order.
  [[nodiscard]] std::optional<FetchedEntry> peek(std::string_view key) const;

  /// Whether `key` exists, as far as this node knows without waiting. Does not touch the LRU order.
  [[nodiscard]] KeyPresence presence(std::string_view key) const;

  /// Returns whether `entry` is unexpired and still the latest write of its key on this node. `entry` must
  /// come from this cache. An evicted entry stays current as long as this node remembers the key's version.
  [[nodiscard]] bool is_current(const FetchedEntry& entry) const;

  /// Returns the cap on the TTLs of this node's writes, or `no_expiry`. That is `Options::max_ttl`, except that a
  /// member's cap is 24 hours while its cluster has a node of release 0.9.
  [[nodiscard]] std::chrono::milliseconds max_ttl() const;

  /// Returns true from a stall of this node until it has caught up, which usually takes one round trip.
  /// Meanwhile it may lack confirmed writes. Checked fetches and atomic calls wait by themselves. Takes no lock.
  [[nodiscard]] bool has_stalled() const;

  /// Returns true while a member or follower of release 0.9 may belong to the cluster. Takes no lock.
  [[nodiscard]] bool has_old_nodes() const;

  /// Returns true for a local cache, and for a member without links that is not joining. Takes no lock.
  [[nodiscard]] bool is_alone() const;

  /// Returns whether the caller may reuse an object that it decoded from `entry`, which must come from this
  /// cache. That is so if `get` would return the same entry, and the entry is not about to expire or need a
  /// refresh. If the result is true, the call counts a hit and marks the entry as used. If it is false, the
  /// caller should read or load the key as usual. Takes no lock.
  [[nodiscard]] bool reuse(const FetchedEntry& entry);

  /// The hash by which the nodes of this cluster know a tag. See `FetchedEntry::tags`.
  [[nodiscard]] std::uint64_t tag_hash(std::string_view tag) const;

  /// Returns whether this node holds an entry of `key` that is older than the last `erase_tag(tag)`. Expired
  /// entries and cached "no value" results count too. Such an entry survived the erase because it lacks the
  /// tag. A reader that knows the entry should have had the tag can then treat the entry as erased. The tag
  /// may be missing because the entry had too many tags, or because an older program wrote it. Takes no lock,
  /// unless the node has seen thousands of erased tags since the entry was written.
  [[nodiscard]] bool predates_erase(std::string_view key, std::string_view tag) const;

  /// Compare-and-swap: applies `change` if the key still has the entry `seen`, which must come from this
  /// cache. If `seen` is nullopt, the key must still be absent. `modify` repeats this step until it succeeds;
  /// use `swap` directly if you need the entry's TTL or run your own retry loop. C and Python lack it.
  Swapped swap(std::string_view key, const std::optional<FetchedEntry>& seen, const EntryChange& change,
               const AtomicOptions& options = {});
  void swap_async(std::string_view key, const std::optional<FetchedEntry>& seen, const EntryChange& change,
                  SwappedCallback done, const AtomicOptions& options = {});

  /// Like `count_async`, but `done` also receives a `Decided` with the write's token and the outcome. The
  /// outcome is `declined` if the sum overflows.
  void count_checked_async(std::string_view name, std::int64_t amount, std::chrono::milliseconds window,
                           Callback<std::optional<std::int64_t>, Decided> done,
                           const AtomicOptions& options = {});

  /// Adds one to `Stats::decode_misses`. For callers that decode values themselves, as TypedCache does, and
  /// fail to decode one. If `was_hit` is true, the read that was counted as a hit is recounted as a miss.
  void note_decode_miss(bool was_hit);

 private:
  struct Impl;
  friend struct Inspector;
  friend struct AsyncForms;
  template <typename T>
  friend class TypedCache;

  /// A callable of any type, called in place.
  template <typename Result, typename Wanted>
  struct CallRef {
    void* callable;
    Result (*call)(void* callable, Wanted wanted);

    Result operator()(Wanted wanted) const { return call(callable, wanted); }

    template <typename Callable>
    static CallRef to(Callable& callable) {
      return {&callable, [](void* self, Wanted wanted) { return (*static_cast<Callable*>(self))(wanted); }};
    }
  };
  using LoaderRef = CallRef<std::optional<Loaded>, std::string_view>;
  using ReaderRef = CallRef<void, std::string_view>;
  using ManyLoaderRef = CallRef<detail::LoadedEntries, std::span<const std::string_view>>;

  /// The steps that `get` and `read` share.
  template <typename OnHit, typename OnMiss>
  auto get_with(std::string_view key, OnHit on_hit, OnMiss on_miss);

  // The reading calls for TypedCache. `hit` and `hits` receive whether the store counted a key as a hit.
  // Pointers may be null.
  enum class Reading : std::uint8_t { get, fetch };
  bool read_in_place(std::string_view key, ReaderRef reader, bool& hit,
                     const ReaderRef* before_wait = nullptr);
  /// Like `fetch`.
  std::optional<Value> look_up(std::string_view key, bool& hit, FetchOptions options);
  Checked look_up_checked(std::string_view key, std::chrono::milliseconds timeout, bool& hit,
                          FetchOptions options);
  std::vector<std::optional<Value>> look_up_many(std::span<const std::string_view> keys, Reading reading,
                                                 std::vector<bool>* hits, FetchOptions options = {});
  /// Like `get_or_load`, but a stored value that equals `rejected` counts as absent.
  std::optional<Value> load(std::string_view key, LoaderRef loader, const SetOptions& options,
                            const Value* rejected, bool* hit);
  /// Like `get_or_load_many`. `rejected` is empty, or has for each key a value that counts as absent.
  std::vector<std::optional<Value>> load_many(std::span<const std::string_view> keys, ManyLoaderRef loader,
                                              const SetOptions& options, std::span<const Value> rejected,
                                              std::vector<bool>* hits);
  void look_up_async(std::string_view key, FetchCallback done, bool* hit, FetchOptions options);
  void look_up_many_async(std::span<const std::string_view> keys, FetchManyCallback done,
                          std::vector<bool>* hits, FetchOptions options);
  /// Like `get_or_load_async`; see `load`. `hit` is set before any callback runs.
  void load_async(std::string_view key, AsyncLoader loader, LoadCallback done, SetOptions options,
                  const Value* rejected, bool* hit);
  /// Logs a warning if `prefix` has been used for another type. Does nothing if `cache` has yet to be
  /// constructed.
  static void note_type(const Cache* cache, std::string_view prefix, std::string_view type);

  std::optional<WriteToken> update_with(
      std::string_view key, const FetchedEntry& fetched,
      const std::function<std::optional<std::string>(std::optional<std::string_view>)>& change,
      const SetOptions& options);

  Decided modify_with(std::string_view key, ValueChange change, const AtomicOptions& options);

  /// Throws std::logic_error in a child of the process that made the cache.
  [[nodiscard]] Impl& impl() const;

  std::unique_ptr<Impl> impl_;  // Null in such a child.
};

}  // namespace geolru
