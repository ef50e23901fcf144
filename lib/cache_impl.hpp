// lib/cache_impl.hpp – the parts of a Cache: the store, the loop that replicates it, and the calls that wait for them.
// Thread-safe.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <geolru/cache.hpp>

#include "crdt/limits.hpp"
#include "crdt/mutex.hpp"
#include "crdt/store/store.hpp"
#include "gossip/transport/loop.hpp"
#include "lib/fetch_brake.hpp"
#include "lib/flights.hpp"
#include "lib/forking.hpp"
#include "lib/setup.hpp"
#include "lib/waits.hpp"
#include "lib/write_throttle.hpp"

namespace geolru {

/// LoadCounters that all threads count in. Thread-safe.
struct SharedLoadCounters {
  std::atomic<std::uint64_t> loads{0}, loads_empty{0}, loads_failed{0}, loads_shared{0}, decode_misses{0};

  static void count(std::atomic<std::uint64_t>& counter) { counter.fetch_add(1, std::memory_order_relaxed); }
  [[nodiscard]] LoadCounters now() const {
    return {loads, loads_empty, loads_failed, loads_shared, decode_misses};
  }
};

/// 16 digits.
[[nodiscard]] std::string to_hexadecimal(crdt::Origin origin);

/// Keys that a call for many prepares for at once.
inline constexpr std::size_t batch_keys_max = 16;
/// A batch of writes ends earlier once it has so many bytes.
inline constexpr std::size_t batch_bytes_max = 256 * 1024;

/// Keys that one call of a loader is given at most.
inline constexpr std::size_t loads_at_once = 1'024;
static_assert(loads_at_once <= crdt::limits::loads_per_shard_max, "the results of all can be stored");

/// A key that is not held here, and where its value goes.
struct Missed {
  std::string_view key;
  std::optional<Value>* value;
  const Value* rejected = nullptr;  ///< It is held, and counts as missed.
};

/// Throws std::length_error.
[[noreturn, gnu::cold]] void refuse_size(const char* what, std::size_t bytes, std::size_t most);
/// Throws std::length_error.
inline void check_key(std::string_view key) {
  if (key.size() > crdt::limits::key_bytes_max) refuse_size("key", key.size(), crdt::limits::key_bytes_max);
}
/// Throws std::length_error.
void check_loaded(std::string_view value);

/// In a child that a loader forked, the loads are none of its own.
struct LeavesAlone {
  ~LeavesAlone() {
    if (inherited) std::ranges::for_each(loads, &crdt::Load::abandon);
  }
  const bool& inherited;
  std::span<crdt::Load> loads;
};

struct Cache::Impl {
  explicit Impl(Setup&& setup, Options&& options);

  /// The held value, unless it is the one that the caller rejected.
  [[nodiscard]] std::optional<Value> find(std::string_view key, const Value* rejected);
  /// Appends the values of up to `batch_keys_max` keys. Notes which of them others may have.
  void find_batch(std::span<const std::string_view> keys, std::vector<std::optional<Value>>& values);
  /// The result of a look-up that found nothing here: loaded, or asked of others for the next time.
  [[nodiscard]] std::optional<Value> miss(std::string_view key);
  /// Waits for another caller's loader no longer than `wait_at_most` if given. Throws std::length_error as well.
  [[nodiscard]] std::optional<Value> load(std::string_view key, LoaderRef loader, crdt::Ms ttl,
                                          std::optional<crdt::Ms> wait_at_most, const Value* rejected);
  /// A value from elsewhere, or the loader's: run here only if no other node of the region is to, or none is heard of.
  [[nodiscard]] std::optional<Value> load_in_region(std::string_view key, LoaderRef loader, crdt::Ms ttl,
                                                    const Value* rejected);
  /// The loader's value, unless one is held by now.
  [[nodiscard]] std::optional<Value> run(std::string_view key, LoaderRef loader, crdt::Ms ttl,
                                         const Value* rejected);
  /// The held value, or a load that has begun.
  [[nodiscard]] std::optional<crdt::Load> take_or_begin_load(const Missed& missed);
  /// The value that a loader returned, null if it had none, stored unless a write came meanwhile.
  [[nodiscard]] std::optional<Value> finish(crdt::Load load, std::string_view key, const std::string* loaded,
                                            crdt::Ms ttl);

  /// Fills in the values that other nodes give within `fetch_timeout`, and takes those keys out.
  void fetch_many(std::vector<Missed>& missed);
  /// Fills in the loader's values, or those of callers that load the same keys.
  void load_many(std::span<const Missed> missed, ManyLoaderRef loader, crdt::Ms ttl,
                 std::optional<crdt::Ms> wait_at_most);
  /// The same for what one call of the loader takes. Adds to `others` the keys that other callers load.
  void load_group(std::span<const Missed> missed, ManyLoaderRef loader, crdt::Ms ttl,
                  std::vector<std::pair<Missed, FlightRef>>& others);

  /// Lets values come that other nodes may hold, and waits for all of them no longer than `at_most`. Whether any came.
  [[nodiscard]] bool fetch(std::span<const std::string_view> keys, crdt::Ms at_most);
  void fetch_in_background(std::string_view key);
  [[nodiscard]] bool may_fetch() const;

  /// The TTL a write gets. Throws std::invalid_argument.
  [[nodiscard]] crdt::Ms ttl_of(const SetOptions& options) const {
    return options.ttl ? checked_ttl(*options.ttl) : default_ttl;
  }
  [[nodiscard]] crdt::Ms checked_ttl(crdt::Ms ttl) const;
  /// Called after every write. Wakes the loop. After `close` there is none, and writes do the upkeep.
  WriteToken wrote(const crdt::Written& written) {
    if (written.wake) loop.wake();
    if (closed.load(std::memory_order_relaxed)) [[unlikely]]
      keep_up();
    WriteToken token;
    token.time_ = written.stamp.hlc.raw;
    token.origin_ = static_cast<std::uint64_t>(written.stamp.origin);
    return token;
  }
  void keep_up();
  /// `write(i, hash, wall)`, which writes `key_of(i)` and copies `bytes_of(i)`, for each i below `count`. The token is that of
  /// the last.
  template <typename KeyOf, typename BytesOf, typename Write>
  WriteToken write_many(std::size_t count, KeyOf key_of, BytesOf bytes_of, Write write) {
    WriteToken token;
    // Writes of others meanwhile rely on the wake-up that these may have taken upon them: not too late, then.
    for (std::size_t i = 0; i < count;) {
      crdt::Written last;
      bool wake = false;
      const std::size_t begin = i;
      std::size_t end = i;
      std::size_t bytes = 0;
      std::array<crdt::KeyHash, batch_keys_max> next;
      for (; end < std::min(count, i + batch_keys_max) && bytes < batch_bytes_max; bytes += bytes_of(end++))
        next[end - i] = store.hash(key_of(end));
      const WriteThrottle::Permit permit{throttle, bytes};
      store.prepare_writes(std::span{next}.first(end - i));
      const crdt::WallMs wall = clock.now();
      try {
        for (; i < end; ++i) {
          last = write(i, next[i - begin], wall);
          flights.written(key_of(i));
          wake = wake || last.wake;
        }
      } catch (...) {
        if (wake) loop.wake();
        throw;
      }
      token = wrote({.stamp = last.stamp, .wake = wake});
    }
    return token;
  }

  [[nodiscard]] bool wait(const crdt::Stamp& stamp, const WaitFor& wanted, crdt::Ms timeout);
  [[nodiscard]] bool acknowledged(const crdt::Stamp& stamp, const WaitFor& wanted);
  void note_progress();
  void close();

  const crdt::Ms default_ttl;
  const crdt::Ms fetch_timeout;  // 0: of a local cache, or not wished for
  const crdt::Ms load_wait;
  const bool replicated;
  const std::string region;
  decltype(Options::loader) loader;
  const std::string name;

  gossip::NodeClock clock;
  crdt::Store store;
  WriteThrottle throttle{store};
  Flights flights;
  FetchBrake fetch_brake;
  Waits<bool> fetches;  // whether the value was found
  Waits<gossip::Claimed::Answer> claims;
  mutable SharedLoadCounters counters;
  std::atomic<bool> closed{false};
  std::atomic<std::uint32_t> writes_after_close{0};

  bool inherited = false;  // This is a child of the process that made the cache: nothing here may be touched.
  std::optional<Forking::Heirloom> heirloom;

  crdt::Mutex close_mutex;  // held while closing

  crdt::Mutex progress_mutex;
  std::condition_variable progressed;
  std::uint64_t progress GUARDED_BY(progress_mutex) =
      0;  // Changes whenever an acknowledgement may have moved.

  gossip::Loop loop;  // Last: its thread uses the members above.
};

[[noreturn]] void refuse_inherited();

inline Cache::Impl& Cache::impl() const {
  if (!impl_) [[unlikely]]
    refuse_inherited();
  return *impl_;
}

}  // namespace geolru
