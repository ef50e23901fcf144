// crdt/store/store.hpp – the registers that a node holds, in shards: entries with values, stubs without, floors, and rings
// of changes to stream. Thread-safe.
// Reads no clock: callers pass their wall time, and the hybrid clock makes it go forward.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <variant>
#include <vector>

#include "crdt/clock.hpp"
#include "crdt/eviction/owners.hpp"
#include "crdt/limits.hpp"
#include "crdt/memory/epoch_domain.hpp"
#include "crdt/mutex.hpp"
#include "crdt/register.hpp"
#include "crdt/retention_priority.hpp"
#include "crdt/store/audit.hpp"
#include "crdt/store/explanation.hpp"
#include "crdt/store/load.hpp"
#include "crdt/store/options.hpp"
#include "crdt/store/scan.hpp"
#include "crdt/store/stats.hpp"
#include "crdt/store/stub_pressure.hpp"
#include "crdt/store/unsent_values.hpp"
#include "crdt/store/write.hpp"
#include "crdt/table/placement.hpp"

namespace geolru::crdt {

class Shard;

class Store {
 public:
  /// The least useful capacity: an empty store, its rings included, and one small entry.
  [[nodiscard]] static std::size_t capacity_min(const StoreOptions& options);

  Store(const StoreOptions& options, Origin self);
  ~Store();
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  // -- Local operations ------------------------------------------------------------------------------

  /// For `find`: a block that it returns stays valid as long as this guard lives. Be quick.
  [[nodiscard]] EpochDomain::Guard begin_reading() const { return EpochDomain::Guard{epochs_}; }
  /// A look-up that has begun to prefetch. See store_read.hpp.
  struct Lookup;
  [[nodiscard]] Lookup prepare(const EpochDomain::Guard& reading, std::string_view key) const;
  /// The value of a key, and notes its use; null if none may be served. Takes no lock.
  [[nodiscard]] const Block* find(const EpochDomain::Guard& reading, std::string_view key,
                                  const Lookup& wanted, WallMs wall);
  /// The same, to keep.
  [[nodiscard]] BlockRef get(std::string_view key, WallMs wall);
  /// The time that `key` has left, or nullopt. Does not touch the LRU order.
  [[nodiscard]] std::optional<Ms> ttl(std::string_view key, WallMs wall);

  /// Whether a value of such a key can be held at all, if nothing else is.
  [[nodiscard]] bool may_fit(std::size_t key_bytes, std::size_t value_bytes) const;

  /// Writes. The TTL is positive and at most max_ttl; sizes are within limits. Throws std::bad_alloc. A value for which
  /// there would be no room if all others went is not held, and none goes for it: the write is one without a value.
  Written set(std::string_view key, std::string_view value, Ms ttl, WallMs wall) {
    return set(draft(key, value), ttl, wall);
  }
  Written erase(std::string_view key, WallMs wall) { return erase(key, hash(key), wall); }
  /// A key that is about to be written, and its new block; none: there is no room for it.
  struct Draft {
    LookupKey key;
    BlockRef block;
  };
  /// A `set` in two steps. The first copies the value and prefetches for the second, so the caller reads its clock in between.
  [[nodiscard]] Draft draft(std::string_view key, std::string_view value, bool is_load = false) const;
  Written set(Draft&& draft, Ms ttl, WallMs wall);
  /// The same of keys that `prepare_writes` was given.
  Written set(std::string_view key, KeyHash key_hash, std::string_view value, Ms ttl, WallMs wall);
  Written erase(std::string_view key, KeyHash key_hash, WallMs wall);
  Written clear(WallMs wall);

  /// Begins a load, before its loader reads anything. Throws std::bad_alloc.
  [[nodiscard]] Load begin_load(std::string_view key, WallMs wall);
  /// Does so unless there is a value to serve, other than `rejected`: then returns that, and notes no use.
  [[nodiscard]] std::variant<BlockRef, Load> find_or_begin_load(std::string_view key,
                                                                std::optional<std::string_view> rejected,
                                                                WallMs wall);
  /// Stores the result of a load, for `ttl` from now. Stores nothing if the load is void, if its time is over, if a
  /// write that overwrote it may be forgotten, or if there would be no room for it if all other values went. Such a result
  /// changes nothing here or elsewhere, but `explain` tells of it. `key` is that of its beginning; otherwise like `set`.
  std::optional<Loaded> finish_load(Load load, std::string_view key, std::string_view value, Ms ttl,
                                    WallMs wall);

  /// Returns whether a load is under way and nothing has overtaken it: no write of its key, clear, resync or new incarnation.
  /// Only then may a new caller take its result.
  [[nodiscard]] bool is_current(const Load::Begun& load);

  /// A register has come that is not to be stored, since it was refused or is past its retention here: it voids
  /// loads of its key all the same.
  void void_loads(const Meta& came);

  /// Prefetches for the keys that are written or applied next, a few at most, so that their cache misses overlap.
  void prepare_writes(std::span<const KeyHash> next) const;

  // -- Replication -----------------------------------------------------------------------------------

  /// Merges a register that arrived. Its stamp was admitted; sizes and TTL were checked by the codec.
  Applied apply(const Incoming& incoming, AdmittedHlc admitted, const ApplyRules& rules, WallMs wall);

  /// Which members of the region share its keys from now on; null: none but this node, which keeps every key.
  void share_keys(const std::shared_ptr<const Owners>& owners);
  [[nodiscard]] bool shares_keys() const { return shares_keys_.load(std::memory_order_relaxed); }

  /// The version of a stub that might yet be served if it had its value, or of any where nothing is known of the key and
  /// keys are shared; nullopt: neither is so.
  [[nodiscard]] std::optional<Version> wanted(KeyHash hash, WallMs wall);
  /// Whether that may be so. It waits for no lock: where the shard is busy just now, it may be.
  [[nodiscard]] bool may_be_wanted(KeyHash hash, WallMs wall);
  /// Whether a stub of exactly this version might be served if it had its value, which never came here. (One that was
  /// evicted is not awaited: it had its time.)
  [[nodiscard]] bool awaits(KeyHash hash, Version version, WallMs wall);
  /// Gives a stub its value, if it is exactly that version's and not as of the danger or before: `stored`. Where the
  /// rules say to relay, its key is queued onward then. Where the value can never be held, the stub is `wanted` no more.
  Applied revive(const Incoming& incoming, const ApplyRules& rules, WallMs wall);

  /// Starts a walk over the whole store, shard by shard, in the order of places. It goes on from where another has
  /// `visited` it, and leaves what changed there since to the rings.
  [[nodiscard]] Scan begin_scan(ScanFilter filter, const Visited& visited = {});
  /// How far a walk has got with what it has appended.
  [[nodiscard]] Visited visited(const Scan& scan) const;
  /// Appends the next slots, until about `bytes` are gathered. Values as of `doubtful` or before are left out.
  /// True when the walk is complete.
  bool scan(Scan& scan, std::size_t bytes, WallMs wall, std::vector<Outgoing>& out, Hlc doubtful = {});
  /// Ends a walk, complete or not. Sets `cursor` to the changes since each shard's visit. Returns the
  /// floors that rose over slots which the walk should have visited and had not.
  Stamps end_scan(Scan scan, RingCursor& cursor);

  /// The newest change of every shard, each read under its lock: every write stamped before the call is
  /// at or below it.
  void mark_changes(std::vector<std::uint64_t>& heads);
  /// Appends changes between next and end of one shard, each key once, in its newest version. `lost`: the
  /// ring overran the cursor, or a queued key was dropped for lack of memory: catch up from the digest.
  /// `bytes` is the room left in `out`, and falls.
  Drained drain(std::size_t shard, RingCursor& cursor, Changes which, std::size_t& bytes,
                std::vector<Outgoing>& out);
  /// The newest change of one shard. A write in flight may be missed, unless the shard `is_dirty`: then its lock is taken.
  [[nodiscard]] std::uint64_t head(std::size_t shard, bool is_dirty = false) const;
  /// Shards changed since the last call, as bits. The next write after it asks for a wake-up.
  [[nodiscard]] std::uint64_t take_dirty() { return dirty_.exchange(0, std::memory_order_acq_rel); }

  /// floor(o) of every origin whose stubs were dropped here, or that was taken over from a peer.
  [[nodiscard]] Stamps gc_horizons();
  /// Rises whenever a floor does; equal values mean equal floors.
  [[nodiscard]] std::uint64_t gc_horizons_revision() const {
    return gc_horizons_revision_.load(std::memory_order_acquire);
  }
  /// closed(o) of every origin. Of stubs for which there is no room those go last that are stamped later. Null: there are no
  /// closes.
  void keep_uncovered(const std::shared_ptr<const Stamps>& closed);
  /// Sets, for each origin, the stamp up to which all peers have its writes. Later stubs are forgotten last, and may use the
  /// reserve. Null: there are no peers to wait for.
  void keep_unacknowledged(const std::shared_ptr<const Stamps>& acknowledged);
  [[nodiscard]] StubPressure stub_pressure();
  /// Sets how far all links have come in each shard. If a value that was written or relayed later is evicted, it stays in the
  /// reserve until links have sent it. Until the first call, no value does.
  void keep_unsent(std::span<const Streamed> streamed);
  /// Whether the reserve holds such values. Takes no lock.
  [[nodiscard]] bool has_unsent_values() const;
  /// Takes over a peer's floors at the end of a resync.
  void adopt_gc_horizons(const Stamps& gc_horizons);
  /// Where a shard can tell no more origins apart: drops all that it holds of those that matter least and were silent
  /// longest, which leaves a floor of Origin::others. False if nothing could be dropped.
  bool evict_origins(const PriorityOf& priority_of);
  /// While a resync is pending, loads as of this or before are not stored either. Zero: none.
  void set_pending_gc_horizon(Hlc pending);

  /// A part of a resync that nothing was confirmed in yet.
  [[nodiscard]] Confirming begin_confirming() {
    return Confirming{confirming_.fetch_add(1, std::memory_order_relaxed) + 1};
  }
  /// Turns live slots as of `up_to` or before that were not confirmed in any of these parts into stubs, looking at up to
  /// `slots` slots from `at` on. True when it has been through. Adds the number of values that could still have been
  /// served to `*dropped`.
  [[nodiscard]] bool drop_unconfirmed(Hlc up_to, const ConfirmingRanges& confirmed, ScanPoint& at,
                                      std::size_t slots, std::uint64_t* dropped = nullptr);
  /// Forgets which entries were confirmed, once no resync is under way.
  void end_confirming();

  /// Gives this node a new life: later writes carry `self`.
  void new_incarnation(Origin self);
  /// The same with nothing kept, and the hybrid clock set to `wall`: like a new process. No walk is under way.
  /// Writes made at the same time may be forgotten, too. Looks at `slots_per_turn_max` slots at most: memory of the others
  /// is freed by `sweep`, and by writes that need room. One thread at a time. Throws std::bad_alloc, changing nothing.
  void begin_from_nothing(Origin self, WallMs wall);
  [[nodiscard]] Origin self() const { return Origin{self_.load(std::memory_order_acquire)}; }

  // -- Upkeep and inspection -------------------------------------------------------------------------

  /// Reclaims expired values and slots past retention, looking at up to `slots` slots. Call it often.
  void sweep(std::size_t slots, WallMs wall);
  /// Bytes of replaced and evicted blocks that are not freed yet. They do not count against the capacity. Cheap.
  [[nodiscard]] std::size_t retired_bytes() const { return epochs_.retired_bytes(); }
  /// Frees the retired blocks that no reader can see.
  void free_retired() noexcept { epochs_.reclaim_all(); }
  /// Bytes of the capacity that are not in use.
  [[nodiscard]] std::size_t unused_bytes() const {
    return options_.capacity_bytes -
           std::min(options_.capacity_bytes, bytes_.load(std::memory_order_relaxed));
  }

  /// The origins of which anything is held, in ascending order.
  [[nodiscard]] std::vector<Origin> origins_held();
  /// Whether anything of an origin's may be held that is stamped above `above`, and so much as tells one such tail from
  /// another. Cheap.
  [[nodiscard]] OrphanSummary orphan_summary(Origin origin, Hlc above);
  /// No write of that origin that ever came is stamped later, whether it is still held or not.
  [[nodiscard]] Hlc newest(Origin origin);
  /// Over the slots of origins in `up_to` stamped above `above` (by origin) and at most `up_to`.
  [[nodiscard]] Fingerprint fingerprint(const Stamps& above, const Stamps& up_to, std::uint64_t key);
  /// Adds what is held in the next `slots` slots or so. True: that was all. A slot that changes meanwhile may be missed or met
  /// twice.
  [[nodiscard]] bool resume(AuditSums& sums, std::size_t slots);
  [[nodiscard]] bool resume(AuditList& list, std::size_t slots);
  /// Checks every invariant of the store, under the locks of all shards. Names the first that does not hold; empty: all do.
  /// No other thread may make or release a block meanwhile.
  [[nodiscard]] std::string_view check();
  /// For tests of audits: forgets a slot without a trace, as only a bug would. False if there is none.
  bool lose(KeyHash hash);
  /// Calls `visit` for every slot, each shard under its lock: `visit` must be quick and not call back.
  void for_each(const std::function<void(const Outgoing&)>& visit);
  /// Like get(), but does not note a use: the fetch that brought the value has counted as one.
  [[nodiscard]] BlockRef get_unused(std::string_view key, WallMs wall);
  /// The register held for a key's hash, served or not.
  [[nodiscard]] std::optional<Outgoing> peek(KeyHash hash);
  /// The same for a peer: a stub comes with its value if that is still in the reserve.
  [[nodiscard]] std::optional<Outgoing> show(KeyHash hash);
  /// The same if it can be served, for a peer that reads it: it counts as used here.
  [[nodiscard]] std::optional<Outgoing> give(KeyHash hash, WallMs wall);
  /// Which write of `key` won here, how it came, and why it is served or not. Does not touch the LRU order.
  [[nodiscard]] Explanation explain(std::string_view key, WallMs wall);
  /// True if this register would be served: live, not expired, not cleared.
  [[nodiscard]] bool serves(const Outgoing& held, WallMs wall);

  [[nodiscard]] StoreStats stats();
  [[nodiscard]] HybridClock& clock() { return clock_; }
  [[nodiscard]] const StoreOptions& options() const { return options_; }
  [[nodiscard]] std::size_t shard_count() const { return shards_.size(); }
  [[nodiscard]] KeyHash hash(std::string_view key) const { return hash_key(key, options_.hash_seed); }

 private:
  class Hold;
  struct LockedKey;
  struct Debt;
  friend class Load;

  [[nodiscard]] Lookup prepare(const EpochDomain::Guard& reading, Place place) const;
  [[nodiscard]] LookupKey lookup_key(KeyHash hash, std::string_view key = {}) const;
  /// The shards share out the lowest bits of places.
  [[nodiscard]] std::size_t shard_of(Place place) const {
    return static_cast<std::uint64_t>(place) & (shards_.size() - 1);
  }
  [[nodiscard]] std::size_t shard_of(KeyHash hash) const { return shard_of(placement_.place_of(hash)); }
  [[nodiscard]] BlockRef make_block(const LookupKey& key, std::string_view value, bool is_load) const;
  Written write(const LookupKey& key, BlockRef block, bool deletes, Ms ttl, WallMs wall);
  [[nodiscard]] std::size_t bytes_alone(std::size_t bytes) const;
  [[nodiscard]] std::optional<Absence> why_no_room(const LookupKey& key, std::size_t bytes) const;
  [[nodiscard]] std::optional<Absence> why_none_beside_stubs(const LookupKey& key, std::size_t needed) const;
  void note_oversize_load(const Meta& load);
  [[nodiscard]] std::optional<Meta> oversize_load(KeyHash hash, Version after, WallMs now);
  [[nodiscard]] bool is_outdated(const ApplyRules& rules) const;
  [[nodiscard]] bool is_round_over() const {
    return arena_->is_compacting() && shards_moving_.load(std::memory_order_acquire) == 0;
  }
  void review_memory();
  void help_moving(std::size_t bytes);
  /// The room that an eviction may leave free.
  struct Slack {
    std::size_t bytes;
    std::size_t entries;
  };
  [[nodiscard]] bool exceeds_capacity(std::size_t live, std::size_t bytes, Slack slack = {}) const {
    return bytes + slack.bytes > options_.capacity_bytes ||
           (options_.capacity_entries != 0 && live + slack.entries > options_.capacity_entries);
  }
  [[nodiscard]] bool over_capacity() const {
    return exceeds_capacity(live_.load(std::memory_order_relaxed), bytes_.load(std::memory_order_relaxed));
  }
  [[nodiscard]] bool owes(const Debt& debt) const;
  [[nodiscard]] Debt settle(Hold& shard, const Block* written, MayGo which);
  void evict_to_fit(std::size_t preferred, const Block* written, Debt debt);
  void admit(std::size_t shard, const LookupKey& key, const Block* arrived, const Meta& meta, MayGo which,
             Debt debt);
  bool evict_but(std::size_t preferred, const Block* spare, MayGo which, Debt& debt);
  std::size_t evict_from(Hold& shard, const Block* spare, MayGo which, Debt& debt);
  [[nodiscard]] bool may_be_overwritten(Hlc load) const;
  [[nodiscard]] Load begin_load(const LockedKey& locked, WallMs wall);
  void give_up(const Load& load);
  void note_gc_horizon(Hlc gc_horizon);
  bool note_change(std::size_t shard);
  void spread_clear(Version version);
  template <typename Visit>
  void each_shard(Visit visit);
  template <typename Visit>
  bool scan_some(ScanPoint& at, std::size_t slots, Visit visit);

  // Members that every call reads lie in other cache lines than members that every write changes.
  StoreOptions options_;
  Placement placement_;
  const Arena::Owned arena_;  // First: blocks of the other members lie in it.
  const std::unique_ptr<Reserve> reserve_;
  std::vector<std::unique_ptr<Shard>> shards_;
  std::atomic<std::uint64_t> self_;  // as an Origin; written with every shard's lock held in turn
  HybridClock clock_;
  mutable EpochDomain epochs_;
  Slack slack_{};
  std::size_t review_bytes_ = 0;  // Between two looks at the memory, so many are written to each shard.
  std::size_t bytes_empty_ = 0;   // An empty store takes so much,
  std::size_t bytes_sure_ = 0;    // and up to so much there is room beside any stubs.

  std::atomic<bool> shares_keys_{false};
  alignas(64) std::atomic<std::size_t> bytes_{0};  // of all shards
  std::atomic<std::size_t> live_{0};
  std::atomic<std::size_t> evict_hand_{0};
  std::atomic<std::size_t> move_hand_{0};
  std::atomic<std::size_t> shards_moving_{0};
  alignas(64) std::atomic<std::uint64_t> dirty_{0};
  std::atomic<std::uint64_t> too_large_{0};
  alignas(64) std::atomic<std::uint64_t> gc_horizon_max_{0};
  std::atomic<std::uint64_t> pending_gc_horizon_{0};
  std::atomic<std::uint32_t> resync_steps_{0};  // Counts the changes of `pending_floor_`.
  std::atomic<std::uint64_t> gc_horizons_revision_{0};
  std::atomic<std::uint32_t> confirming_{0};

  std::mutex compaction_mutex_;  // held to begin and to end a round

  // Keeps a clear and a life from nothing apart: a clear by the old clock would hide the writes by the new one.
  Mutex clear_mutex_;  // taken before all others

  Mutex upkeep_mutex_;
  Stamps adopted_gc_horizons_ GUARDED_BY(upkeep_mutex_);
  std::size_t sweep_shard_ GUARDED_BY(upkeep_mutex_) = 0;

  Mutex oversize_mutex_;  // taken with a shard's lock held, and none within it
  std::array<Meta, limits::oversize_loads_max> oversize_loads_
      GUARDED_BY(oversize_mutex_){};  // by hash; the newest takes the place
};

}  // namespace geolru::crdt
