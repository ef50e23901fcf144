// lib/cache_impl.hpp – the parts of a Cache: the store, the loop that replicates it, and the calls that wait
// for them.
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
#include "lib/atomic/atomic_calls.hpp"
#include "lib/config/entry_policy.hpp"
#include "lib/config/setup.hpp"
#include "lib/forking.hpp"
#include "lib/load/async_calls.hpp"
#include "lib/load/loader.hpp"
#include "lib/observe/watchers.hpp"
#include "lib/prefix_types.hpp"
#include "lib/snapshot_dir.hpp"
#include "lib/write_throttle.hpp"

namespace geolru {

/// 16 digits.
[[nodiscard]] std::string to_hexadecimal(crdt::Origin origin);

/// Maximum number of keys whose memory is prefetched together.
inline constexpr std::size_t batch_keys_max = 16;
/// A batch of writes ends earlier once it has so many bytes.
inline constexpr std::size_t batch_bytes_max = 256 * 1024;

/// Throws std::length_error.
[[noreturn, gnu::cold]] void refuse_size(const char* what, std::size_t bytes, std::size_t most);
/// Throws std::length_error.
inline void check_key(std::string_view key) {
  if (key.size() > crdt::limits::key_bytes_max) refuse_size("key", key.size(), crdt::limits::key_bytes_max);
}
/// Throws std::length_error if `value` is too long.
inline void check_value(std::string_view value) {
  if (value.size() > crdt::limits::value_bytes_max)
    refuse_size("value", value.size(), crdt::limits::value_bytes_max);
}

// Without this attribute, a nested class would be exported like Cache itself.
#define GEOLRU_HIDDEN [[gnu::visibility("hidden")]]

struct GEOLRU_HIDDEN Cache::Impl {
  explicit Impl(Setup&& setup, Options&& options);

  /// Returns the value that this node holds, and counts a hit or a miss. A caller with a loader passes `due`,
  /// which is set if that caller should refresh the value.
  [[nodiscard]] std::optional<Value> find(std::string_view key,
                                          std::optional<Refreshes::Attempt>* due = nullptr);
  /// Receives a hit that has attributes, and so may be due for a refresh, with the place of its result.
  using OnAttributes = std::function<void(const Miss& place, const crdt::Block& hit)>;
  /// Like `find`, for many keys. If `hits` is not null, it receives which keys were found.
  [[nodiscard]] std::vector<std::optional<Value>> find_many(std::span<const std::string_view> keys,
                                                            std::vector<bool>* hits,
                                                            const OnAttributes& on_attributes = nullptr);
  /// Called when `get` hits an entry with attributes. Starts a refresh with `Options::loader` if one is due.
  void refresh_if_due(const crdt::Block& hit);
  /// Called on a hit. For a share of hits (`verify_share`), runs `Options::loader` to check the value.
  void verify_if_due(std::string_view key);
  /// Decides whether to check a hit against its source (`verify_share`). Pass the `due` that `find` filled
  /// in. If the hit is chosen, sets `due`, which tells the caller to run its loader. Does nothing if `due` is
  /// already set for a refresh.
  void note_if_verified(std::string_view key, const SetOptions& options,
                        std::optional<Refreshes::Attempt>& due);
  [[nodiscard]] Why why(std::string_view key);
  /// Returns the result of `get` for a key that this node does not hold.
  [[nodiscard]] std::optional<Value> get_missed(std::string_view key);
  /// Returns nullopt for a null block, and for one which records that the source has no value.
  [[nodiscard]] std::optional<FetchedEntry> to_entry(crdt::BlockRef block);
  /// Defined in cache_async.cpp, which alone uses it. `done` takes a LoadReport.
  template <typename Done>
  void load_async(AsyncCalls::Load&& load, bool* hit, Done done);
  // These are defined in cache_read.cpp, which alone uses them.
  [[nodiscard]] const crdt::Block* unless_expired(const crdt::Block* hit, crdt::WallMs coarse_now);
  [[nodiscard]] const crdt::Block* check_expiry(const crdt::Block& hit);
  [[nodiscard]] const crdt::Block* find_block(const crdt::EpochDomain::Guard& reading, std::string_view key);

  // These take checked arguments. They are defined in cache.cpp, which alone uses them.
  WriteToken set(std::string_view key, std::string_view value, crdt::Ms ttl);
  WriteToken set(std::string_view key, std::string_view value, const SetOptions& options);

  /// Called after every write. Wakes the loop. After `close` there is no loop, so writes do the upkeep,
  /// and they outdate the snapshot.
  WriteToken wrote(const crdt::Written& written) {
    if (written.wake) loop.wake();
    if (closed.load(std::memory_order_relaxed)) [[unlikely]]
      keep_up();
    return token_of(written.stamp);
  }
  [[nodiscard]] static WriteToken token_of(const crdt::Stamp& stamp) {
    WriteToken token;
    token.time_ = stamp.hlc.raw;
    token.origin_ = static_cast<std::uint64_t>(stamp.origin);
    return token;
  }
  [[nodiscard]] static crdt::Stamp stamp_of(WriteToken token) {
    return {.hlc = {token.time_}, .origin = crdt::Origin{token.origin_}};
  }
  /// Called last by every call that writes, except for loads. Applies `Options::confirm_writes`.
  WriteToken confirmed(WriteToken token) {
    if (confirms_writes) [[unlikely]]
      confirm(token);
    return token;
  }
  // These are defined in atomic/cache_atomic.cpp.
  bool confirm(WriteToken token);
  [[nodiscard]] static Decided to_decided(const gossip::Decision& decision);
  [[nodiscard]] Swapped to_swapped(gossip::Decision decision);
  void ask_async(const gossip::CallRequest& request, DecidedCallback done);
  void modify_async(std::string_view key, ValueChange change, DecidedCallback done,
                    const AtomicOptions& options);

  // The following methods send a follower's calls to the member that serves it, and are defined in
  // following.cpp. They do not check their arguments, so the caller must have done so.
  [[nodiscard]] gossip::CallRequest set_request(std::string_view key, std::string_view value,
                                                const SetOptions& options);
  WriteToken set_at_member(std::span<const std::pair<std::string_view, std::string_view>> entries,
                           const SetOptions& options);
  WriteToken erase_at_member(const std::vector<crdt::KeyHash>& hashes);
  std::optional<WriteToken> update_at_member(std::string_view key, const ValueChange& change,
                                             const SetOptions& options);
  [[nodiscard]] crdt::BlockRef touch_at_member(const crdt::Operation& operation, crdt::Ms slack);
  [[nodiscard]] crdt::BlockRef look_at_member(std::string_view key);
  /// Throws std::logic_error if this node is a follower.
  void require_member() const;
  void write_async(const gossip::CallRequest& request, const gossip::Errand& errand, WriteCallback done);

  void keep_up();
  /// Calls `write(i, hash, wall)` for each i below `count`. That call writes `key_of(i)` and copies
  /// `bytes_of(i)` bytes. Returns the token of the last write.
  template <typename KeyOf, typename BytesOf, typename Write>
  WriteToken write_many(std::size_t count, KeyOf key_of, BytesOf bytes_of, Write write) {
    WriteToken token;
    // The loop is woken after each batch. Only one writer is told to wake it, and concurrent writers rely on
    // that writer.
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
          wake = wake || last.wake;
        }
      } catch (...) {
        if (wake) loop.wake();
        throw;
      }
      token = wrote({.stamp = last.stamp, .wake = wake});
    }
    return confirmed(token);
  }

  /// Waits until the predicate `holds` is true. Returns false after `timeout`, or when the cache is closed.
  [[nodiscard, gnu::visibility("hidden")]] bool wait_for_engine(
      const std::function<bool(gossip::Engine&, gossip::Now)>& holds, crdt::Ms timeout);
  void note_progress();
  void close();
  [[nodiscard]] gossip::LoopOptions with_restore(gossip::LoopOptions options);
  void save_snapshot();
  void log_snapshot_lines();

  const bool replicated;
  const bool verifies_gets;
  const std::string region;
  const Loader::LoadOne default_loader;
  const std::string name;

  SnapshotDir snapshot_dir;
  gossip::NodeClock clock;
  crdt::Store store;
  Watchers watchers{store, clock};
  WriteThrottle throttle{store};
  const EntryPolicy policy;
  const HeldValues values{store, clock};
  Peers peers;
  Loader loader;
  AsyncCalls async{loader};
  AtomicCalls atomic_calls;
  PrefixTypes prefix_types;
  const bool confirms_writes;
  std::atomic<bool> closed{false};
  std::atomic<std::uint32_t> writes_after_close{0};

  std::optional<ForkRegistration> fork_registration;

  crdt::Mutex close_mutex;  // held while closing

  crdt::Mutex progress_mutex;
  std::condition_variable progressed;
  // Changes whenever an acknowledgement may have moved.
  std::uint64_t progress GUARDED_BY(progress_mutex) = 0;

  gossip::Loop loop;  // Last: its thread uses the members above.
};

inline Cache::Impl& Cache::impl() const {
  if (!impl_) [[unlikely]]
    refuse_inherited();
  return *impl_;
}

}  // namespace geolru
