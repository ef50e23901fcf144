// crdt/store/store.hpp – the data of one node, in shards: entries with values, stubs without values, GC
// horizons, and rings of changes to stream. A "slot" is a key's entry or stub. Thread-safe.
//
// The store reads no clock. Callers pass their wall time, and the hybrid clock keeps it from going back.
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
#include "crdt/shard/change_listener.hpp"
#include "crdt/shard/erased_tags.hpp"
#include "crdt/shard/scan.hpp"
#include "crdt/shard/stub_pressure.hpp"
#include "crdt/shard/unsent_values.hpp"
#include "crdt/shard/use_order.hpp"
#include "crdt/store/audit.hpp"
#include "crdt/store/explanation.hpp"
#include "crdt/store/listing.hpp"
#include "crdt/store/load.hpp"
#include "crdt/store/options.hpp"
#include "crdt/store/overdraft.hpp"
#include "crdt/store/saved.hpp"
#include "crdt/store/stats.hpp"
#include "crdt/store/write.hpp"
#include "crdt/table/placement.hpp"

namespace geolru::crdt {

class Shard;

class Store {
 public:
  /// Returns the smallest useful capacity: an empty store with its rings, plus one small entry.
  [[nodiscard]] static std::size_t capacity_min(const StoreOptions& options);

  Store(const StoreOptions& options, Origin self);
  ~Store();
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  // -- Local operations ------------------------------------------------------------------------------

  /// Returns the guard that `find` needs. Blocks that `find` returns stay valid while the guard lives. Hold
  /// it briefly, because it delays the freeing of memory.
  [[nodiscard]] EpochDomain::Guard begin_reading() const { return EpochDomain::Guard{epochs_}; }
  /// A look-up that has begun to prefetch. See store_read.hpp.
  struct Lookup;
  [[nodiscard]] Lookup prepare(const EpochDomain::Guard& reading, std::string_view key) const;
  /// Returns the entry of `key` and records the read, or returns null if none may be served. An entry that is
  /// stale or known to be absent is a miss. Takes no lock.
  [[nodiscard]] const Block* find(const EpochDomain::Guard& reading, std::string_view key,
                                  const Lookup& wanted, WallMs wall);
  /// Like `find`, but returns a counted reference that the caller may keep.
  [[nodiscard]] BlockRef get(std::string_view key, WallMs wall);
  /// Like `get`, but also returns an entry that is stale or known to be absent, and counts no hit or miss.
  [[nodiscard]] BlockRef get_held(std::string_view key, WallMs wall);
  /// Returns the remaining TTL of `key`, or nullopt on a miss. Does not change the LRU order.
  [[nodiscard]] std::optional<Ms> ttl(std::string_view key, WallMs wall);

  /// Returns whether an entry of this size would fit into an otherwise empty store.
  [[nodiscard]] bool may_fit(std::size_t key_bytes, std::size_t value_bytes) const;

  /// Writes a value. The TTL must be positive and at most max_ttl, and the sizes within the limits. If the
  /// value would not fit even after evicting all other values, nothing is evicted and the write is stored as
  /// a stub. Throws std::bad_alloc.
  Written set(std::string_view key, std::string_view value, Ms ttl, WallMs wall) {
    return set(draft(key, value), ttl, wall);
  }
  /// Like the above, with attributes. A stale period follows `ttl`, which is shortened to fit max_ttl.
  Written set(std::string_view key, std::string_view value, Ms ttl, WallMs wall, const EntryOptions& entry);
  Written erase(std::string_view key, WallMs wall) { return erase(key, hash(key), wall); }
  /// A key that is about to be written, and its new block. The block is empty if the value does not fit.
  struct Draft {
    LookupKey key;
    BlockRef block;
  };
  /// Splits `set` into two steps. `draft` copies the value and prefetches for `set`, and the caller reads its
  /// clock while the prefetches are in flight.
  [[nodiscard]] Draft draft(std::string_view key, std::string_view value, bool is_load = false,
                            std::string_view attributes = {}) const;
  Written set(Draft&& draft, Ms ttl, WallMs wall);
  /// Variants of `set` and `erase` for keys whose hashes were passed to `prepare_writes`.
  Written set(std::string_view key, KeyHash key_hash, std::string_view value, Ms ttl, WallMs wall);
  Written erase(std::string_view key, KeyHash key_hash, WallMs wall);
  Written clear(WallMs wall);

  /// The condition of `set_if`.
  struct Expected {
    /// A result of `get_unused`, which the caller keeps alive. Null: the key must still be a miss. An
    /// eviction of the entry does not fail the condition.
    const Block* entry = nullptr;
    bool keeps_expiry = false;  ///< The write ends when `entry` would have become a miss.
  };
  /// Like `set`, but changes nothing and returns nullopt unless the key still has the expected entry.
  std::optional<Written> set_if(const Expected& expected, std::string_view key, std::string_view value,
                                Ms ttl, WallMs wall, const EntryOptions& entry);

  /// Returns up to `count` entries that reads would hit and whose keys begin with `prefix`, from `position`
  /// on. If few keys match, it may return fewer before the end. Records no use.
  [[nodiscard]] Listing list(std::uint64_t position, std::size_t count, std::string_view prefix, WallMs wall);
  /// Sets the listener of all changes, or removes it. The old one may still be told of a clear that is under
  /// way. Only one thread may call this at a time.
  void listen(ChangeListener* listener);
  /// Removes the entries that tag erases have hidden, in one pass over the store. `sweep` does so gradually.
  void remove_tag_erased(WallMs wall);
  /// Removes every older entry with this tag, also entries that arrive later. Throws std::bad_alloc.
  Written erase_tag(Tag tag, WallMs wall);
  [[nodiscard]] Tag tag(std::string_view name) const { return tag_of(hash(name)); }

  /// Begins a load. Must be called before the loader reads anything. Throws std::bad_alloc.
  [[nodiscard]] Load begin_load(std::string_view key, WallMs wall);
  /// Returns the key's value, without recording a use, if it may be served and differs from `rejected`.
  /// Also returns an entry that is known to be absent. Otherwise begins a load.
  [[nodiscard]] std::variant<BlockRef, Load> find_or_begin_load(std::string_view key,
                                                                std::optional<std::string_view> rejected,
                                                                WallMs wall);
  /// Stores the result of a load, for `ttl` from now. `key` must be the key that the load began with. Returns
  /// nullopt and stores nothing if the load is void, if it took too long, if a write that overwrote it may
  /// have been forgotten, or if the value would not fit even after evicting all other values. A value that
  /// does not fit changes nothing on any node, but `explain` reports it. Otherwise behaves like `set`.
  std::optional<Loaded> finish_load(Load load, std::string_view key, std::string_view value, Ms ttl,
                                    WallMs wall, const EntryOptions& entry = {});
  /// Ends a load that found no value by removing the key's entry. The removal competes with other writes as
  /// the load's result would have. Returns nullopt, and changes nothing, if that result would be void.
  std::optional<Written> finish_load_empty(Load load, std::string_view key, WallMs wall);

  /// Returns the number of tag erases that this store has seen.
  [[nodiscard]] std::uint64_t tag_erases() const { return erased_tags_.count(); }
  /// Returns the `as_of` of the tag's latest erase, or zero. Takes no lock.
  [[nodiscard]] Hlc tag_erased_at(Tag tag) const {
    Tags tags;
    tags.add(tag);
    return erased_tags_.erased_at(tags);
  }
  /// Returns whether an erase of one of these tags has arrived since the load began, which makes a result
  /// with that tag void. May be called after the load has ended.
  [[nodiscard]] bool is_tag_erased_since(const Load::Begun& load, const Tags& tags) const {
    return erased_tags_.came_since(load.tag_erases, tags);
  }

  /// Returns whether a load is under way and nothing has overtaken it: no write of its key, clear, resync or
  /// new incarnation. Only then may a new caller take its result.
  [[nodiscard]] bool is_current(const Load::Begun& load);

  /// Voids the running loads of a record's key. Called for a record that arrived but is not stored, because
  /// it was refused or is past retention.
  void void_loads(const Meta& came);

  /// Prefetches for the next few keys to be written or applied, so that their cache misses overlap.
  void prepare_writes(std::span<const KeyHash> next) const;

  // -- Replication -----------------------------------------------------------------------------------

  /// Merges a record from a peer. The clock must have admitted its stamp, and the codec must have checked its
  /// sizes and TTL.
  Applied apply(const Incoming& incoming, AdmittedHlc admitted, const ApplyRules& rules, WallMs wall);

  /// Sets which members of the region own which keys. Null means that this node owns every key.
  void share_keys(const std::shared_ptr<const Owners>& owners);
  [[nodiscard]] bool shares_keys() const { return shares_keys_.load(std::memory_order_relaxed); }

  /// Appends the next values that may be sent, most recently used first, and examines about `slots` slots for
  /// that. Returns true when the walk is complete. Every value that stays in the store is appended once, or
  /// more often if it is used during the walk. Does not record a use.
  bool walk_by_use(UseOrder& order, std::size_t slots, WallMs wall, std::vector<Outgoing>& out);
  /// Returns whether a value of this key would probably displace no entry that is owned or read here.
  [[nodiscard]] bool has_spare_room(KeyHash hash);
  /// Protects a key's entry like an entry that was read, because this node has become an owner of the key. A
  /// `band` above 0 (see UseOrder) moves the entry back in the order of use, to about that band.
  void own(KeyHash hash, unsigned band = 0);
  /// Protects, like `own`, the entries that this node owns among about `slots` slots, starting at `at`, and
  /// advances `at`. Returns true at the end of the store.
  [[nodiscard]] bool protect_owned(ScanPoint& at, std::size_t slots);
  /// Puts a key's entry on probation until its next read, because another node has become its owner.
  void disown(KeyHash hash);

  /// Returns the version to fetch for a missed key: the version of its stub, if the value could still be
  /// served. If the key is unknown and keys are shared, returns the zero version, which stands for any.
  /// Otherwise returns nullopt.
  [[nodiscard]] std::optional<Version> wanted(KeyHash hash, WallMs wall);
  /// Returns whether `wanted` might return a version. Never blocks: returns true if the shard is locked.
  [[nodiscard]] bool may_be_wanted(KeyHash hash, WallMs wall);
  /// Returns whether the key is a stub of exactly this version whose value never arrived and could still be
  /// served. An evicted value is not awaited.
  [[nodiscard]] bool awaits(KeyHash hash, Version version, WallMs wall);
  /// Attaches a value to a stub of exactly the same version, unless that version is at or below
  /// `rules.unsafe_up_to`. Returns `stored` on success, and then queues the key for relaying if `rules.relay`
  /// is set. If the value can never fit, the stub is no longer `wanted`.
  Applied revive(const Incoming& incoming, const ApplyRules& rules, WallMs wall);

  /// Starts a scan of the whole store, shard by shard, in the order of places. If `visited` is given, resumes
  /// an interrupted scan, and leaves later changes in the part already scanned to the change rings.
  [[nodiscard]] Scan begin_scan(ScanFilter filter, const Visited& visited = {});
  /// Returns the progress of a scan, up to the last record that it appended.
  [[nodiscard]] Visited visited(const Scan& scan) const;
  /// Appends the scan's next slots to `out`, up to about `bytes`. Slots with a version at or below
  /// `unsafe_up_to` are appended without their values. Returns true when the scan is complete.
  bool scan(Scan& scan, std::size_t bytes, WallMs wall, std::vector<Outgoing>& out, Hlc unsafe_up_to = {});
  /// Ends a scan, complete or not. Points `cursor` at the changes made since the scan entered each shard.
  /// Returns the GC horizons that rose before the scan finished their shard, since it may have missed those
  /// stubs.
  Stamps end_scan(Scan scan, RingCursor& cursor);

  /// Fills `heads` with the head of every change ring, each read under its shard's lock. Every write that was
  /// stamped before the call lies before these heads.
  void read_heads(std::vector<std::uint64_t>& heads);
  /// Appends one shard's changes from `cursor.next` to `cursor.end` to `out`, each key in its newest version
  /// and normally once. `bytes` is the space left in `out`, and is reduced. Returns `lost` if the ring
  /// overran the cursor or a queued write was forgotten; the peer must then catch up from its digest.
  Drained drain(std::size_t shard, RingCursor& cursor, Changes which, std::size_t& bytes,
                std::vector<Outgoing>& out);
  /// Returns the head of one shard's change ring. A concurrent write may be missed, unless `is_dirty` is set,
  /// which makes the call take the shard's lock.
  [[nodiscard]] std::uint64_t head(std::size_t shard, bool is_dirty = false) const;
  /// Returns a bit mask of the shards that changed since the last call. The next write requests a wake-up.
  [[nodiscard]] std::uint64_t take_dirty() { return dirty_.exchange(0, std::memory_order_acq_rel); }

  /// Returns the GC horizon of every origin whose stubs were forgotten early, including horizons adopted from
  /// peers.
  [[nodiscard]] Stamps gc_horizons();
  /// Returns a counter that increases whenever a GC horizon rises, so that callers can cache `gc_horizons()`.
  [[nodiscard]] std::uint64_t gc_horizons_revision() const {
    return gc_horizons_revision_.load(std::memory_order_acquire);
  }
  /// Sets this node's watermarks. When stubs must be forgotten, those above their origin's watermark go last.
  /// Null means that there are no watermarks, and every stub counts as covered.
  void keep_uncovered(const std::shared_ptr<const Stamps>& watermarks);
  /// Sets, for each origin, the stamp up to which all peers have its writes. Later stubs are forgotten last,
  /// and may use the reserve. Null: there are no peers to wait for.
  void keep_unacknowledged(const std::shared_ptr<const Stamps>& acknowledged);
  [[nodiscard]] StubPressure stub_pressure();
  /// Sets how far all links have streamed in each shard. If a value that was written or relayed later is
  /// evicted, it stays in the reserve until the links have sent it. Before the first call, no value is kept.
  void keep_unsent(std::span<const Streamed> streamed);
  /// Returns whether the reserve holds evicted values that are still to be sent. Takes no lock.
  [[nodiscard]] bool has_unsent_values() const;
  /// Adopts a peer's GC horizons at the end of a resync.
  void adopt_gc_horizons(const Stamps& gc_horizons);
  /// In each shard whose table of origins is full, drops all slots of the origins with the lowest priority
  /// and the oldest last write, and raises the GC horizon of Origin::others to cover them. Returns false if
  /// nothing could be dropped.
  bool evict_origins(const PriorityOf& priority_of);
  /// Sets the GC horizon that a pending resync will adopt, or zero if none is pending. Loads with a version
  /// at or below that horizon are not stored.
  void set_pending_gc_horizon(Hlc pending);

  /// Returns a new identifier for one part of a resync. Entries that the part confirms are tagged with it.
  [[nodiscard]] Confirming begin_confirming() {
    return Confirming{confirming_.fetch_add(1, std::memory_order_relaxed) + 1};
  }
  /// Turns entries into stubs if their version is at or below `up_to` and no part in `confirmed` confirmed
  /// them. Examines up to `slots` slots, starting at `at`, and advances `at`. Returns true at the end of the
  /// store. Adds the number of dropped values that could still have been served to `*dropped`.
  [[nodiscard]] bool drop_unconfirmed(Hlc up_to, const ConfirmingRanges& confirmed, ScanPoint& at,
                                      std::size_t slots, std::uint64_t* dropped = nullptr);
  /// Forgets which entries were confirmed, once no resync is under way.
  void end_confirming();

  /// Starts a new incarnation: later writes carry the origin `self`.
  void new_incarnation(Origin self);
  /// Starts a new incarnation with an empty store and the hybrid clock reset to `wall`, like a new process.
  /// No scan may be running, and only one thread may call this at a time. Concurrent writes may be forgotten
  /// too. Frees at most `slots_per_turn_max` slots; `sweep` and writes that need space free the rest. If it
  /// throws std::bad_alloc, nothing has changed.
  void begin_from_nothing(Origin self, WallMs wall);
  [[nodiscard]] Origin self() const { return Origin{self_.load(std::memory_order_acquire)}; }

  // -- Snapshots -------------------------------------------------------------------------------------

  /// Replaces `out` with the next few slots, starting at `at`, and advances `at`. Withheld values are
  /// included. Returns true at the end of the store.
  [[nodiscard]] bool list_to_save(ScanPoint& at, WallMs wall, std::vector<SavedSlot>& out);
  /// Like `apply`, for a record of a snapshot. Its value takes its former place in the order of use.
  Applied restore(const Incoming& record, AdmittedHlc admitted, SavedUse use, WallMs wall);
  /// Keeps the values with a version at or below `as_of`, but neither serves, sends nor confirms them. Zero
  /// releases them.
  void withhold_up_to(Hlc as_of);
  /// Turns the withheld values among about `slots` slots into stubs, starting at `at`, and advances `at`.
  /// Returns true at the end of the store.
  [[nodiscard]] bool drop_withheld(ScanPoint& at, std::size_t slots);

  // -- Upkeep and inspection -------------------------------------------------------------------------

  /// Reclaims expired values and slots past retention, looking at up to `slots` slots. Call it often.
  void sweep(std::size_t slots, WallMs wall);
  /// Bytes of replaced and evicted blocks that are not freed yet. They do not count against the capacity.
  /// Cheap.
  [[nodiscard]] std::size_t retired_bytes() const { return epochs_.retired_bytes(); }
  /// Frees the retired blocks that no reader can see.
  void free_retired() noexcept { epochs_.reclaim_all(); }
  /// Bytes that wait to be released: retired blocks, and unused memory with which compaction is behind.
  /// Cheap.
  [[nodiscard]] std::size_t bytes_to_release() const { return retired_bytes() + arena_->compaction_lag(); }
  /// Releases some of those bytes. The caller must not hold a shard's lock.
  void release_memory();
  /// Bytes of the capacity that are not in use.
  [[nodiscard]] std::size_t unused_bytes() const {
    return options_.capacity_bytes -
           std::min(options_.capacity_bytes, bytes_.load(std::memory_order_relaxed));
  }

  /// Returns the origins that have an entry or a stub here, in ascending order.
  [[nodiscard]] std::vector<Origin> origins_held();
  /// Summarises the writes of `origin` above `above` that may be held here. The summary is empty if there are
  /// none, and changes when another such write arrives. Cheap.
  [[nodiscard]] OrphanSummary orphan_summary(Origin origin, Hlc above);
  /// Returns the highest stamp received from `origin`, whether or not that write is still held.
  [[nodiscard]] Hlc newest(Origin origin);
  /// Returns the fingerprint of the slots whose stamp is above `above` and at most `up_to`, each looked up by
  /// the slot's origin.
  [[nodiscard]] Fingerprint fingerprint(const Stamps& above, const Stamps& up_to, std::uint64_t key);
  /// Advances an audit by about `slots` slots. Returns true at the end of the store. A slot that changes
  /// during the audit may be missed or counted twice.
  [[nodiscard]] bool resume(AuditSums& sums, std::size_t slots);
  [[nodiscard]] bool resume(AuditList& list, std::size_t slots);
  /// Checks every invariant, under the locks of all shards. Returns the name of the first that is violated,
  /// or an empty string. No other thread may allocate or release a block during the call.
  [[nodiscard]] std::string_view check();
  /// For tests of audits: forgets a slot without a trace, as only a bug would. Returns false if the key is
  /// unknown.
  bool lose(KeyHash hash);
  /// Calls `visit` for every slot, each shard under its lock: `visit` must be quick and not call back.
  void for_each(const std::function<void(const Outgoing&)>& visit);
  /// Like `get`, but does not record a use, because the fetch that brought the value already counted as one.
  [[nodiscard]] BlockRef get_unused(std::string_view key, WallMs wall);
  /// Returns the record held for a key's hash, whether or not it may be served.
  [[nodiscard]] std::optional<Outgoing> peek(KeyHash hash);
  /// Like `peek`, but a stub comes with its value if that is still in the reserve. For sending to a peer.
  [[nodiscard]] std::optional<Outgoing> show(KeyHash hash);
  /// Like `show`, but returns only a value that may be served, and records a use. For answering a fetch.
  [[nodiscard]] std::optional<Outgoing> give(KeyHash hash, WallMs wall);
  /// Reports which write of `key` won here, how it arrived, and why it is or is not served. Does not change
  /// the LRU order.
  [[nodiscard]] Explanation explain(std::string_view key, WallMs wall);
  /// Returns whether the record has a value that is not expired, cleared or erased by a tag.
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
  /// The lowest bits of a place select its shard.
  [[nodiscard]] std::size_t shard_of(Place place) const {
    return static_cast<std::uint64_t>(place) & (shards_.size() - 1);
  }
  [[nodiscard]] std::size_t shard_of(KeyHash hash) const { return shard_of(placement_.place_of(hash)); }
  [[nodiscard]] BlockRef make_block(const LookupKey& key, std::string_view value, bool is_load,
                                    std::string_view attributes = {}) const;
  Written write(const LookupKey& key, BlockRef block, bool deletes, Ms ttl, WallMs wall,
                const Expected* expected = nullptr);
  void note_tag_erase(const Meta& erase);
  void report_cleared(bool is_local) const;
  [[nodiscard]] std::size_t bytes_alone(std::size_t bytes) const;
  [[nodiscard]] std::optional<Absence> why_no_space(const LookupKey& key, std::size_t bytes) const;
  [[nodiscard]] std::optional<Absence> why_none_beside_stubs(const LookupKey& key, std::size_t needed) const;
  void note_oversize_load(const Meta& load);
  [[nodiscard]] std::optional<Meta> oversize_load(KeyHash hash, Version after, WallMs now);
  [[nodiscard]] bool is_outdated(const ApplyRules& rules) const;
  [[nodiscard]] bool is_round_over() const {
    return arena_->is_compacting() && shards_moving_.load(std::memory_order_acquire) == 0;
  }
  void check_compaction();
  void help_moving(std::size_t bytes);
  /// How far below the capacity a batch of evictions may go, so that not every write has to evict.
  struct Slack {
    std::size_t bytes;
    std::size_t entries;
  };
  [[nodiscard]] std::size_t bytes_allowed() const { return options_.capacity_bytes + overdraft_.bytes(); }
  [[nodiscard]] bool exceeds_capacity(std::size_t live, std::size_t bytes, Slack slack = {}) const {
    return bytes + slack.bytes > bytes_allowed() ||
           (options_.capacity_entries != 0 && live + slack.entries > options_.capacity_entries);
  }
  [[nodiscard]] bool over_capacity() const {
    return exceeds_capacity(live_.load(std::memory_order_relaxed), bytes_.load(std::memory_order_relaxed));
  }
  [[nodiscard]] bool has_work(const Debt& debt) const;
  [[nodiscard]] Debt settle(Hold& shard, const Block* written, MayGo which);
  void spread_evictions(std::size_t written_bytes, Debt& debt);
  void evict_to_fit(std::size_t preferred, const Block* written, Debt debt);
  void admit(std::size_t shard, const LookupKey& key, const Block* arrived, const Meta& meta, MayGo which,
             Debt debt);
  bool evict_but(std::size_t preferred, const Block* spare, MayGo which, Debt& debt);
  std::size_t evict_from(Hold& shard, const Block* spare, MayGo which, Debt& debt);
  [[nodiscard]] bool may_be_overwritten(Hlc load) const;
  [[nodiscard]] Load begin_load(const LockedKey& locked, WallMs wall);
  void give_up(const Load& load);
  [[nodiscard]] bool lift_above_tags(Load::Begun& load, const Tags& tags);
  std::optional<Loaded> store_load(Load& load, Draft&& draft, Ms ttl, bool deletes, WallMs wall);
  void trim_stubs(Shard& shard, std::size_t added = 1);
  void note_gc_horizon(Hlc gc_horizon);
  bool note_change(std::size_t shard);
  void spread_clear(Version version, bool is_local);
  template <typename Visit>
  void each_shard(Visit visit);
  template <typename Visit>
  bool scan_some(ScanPoint& at, std::size_t slots, Visit visit);

  // Members that every call reads lie in other cache lines than members that every write changes.
  StoreOptions options_;
  Placement placement_;
  const Arena::Owned arena_;  // Declared early, because it must outlive the members whose blocks it holds.
  const std::unique_ptr<Reserve> reserve_;
  ErasedTags erased_tags_;
  std::vector<std::unique_ptr<Shard>> shards_;
  std::atomic<std::uint64_t> self_;  // An Origin. See `new_incarnation` for how it changes.
  HybridClock clock_;
  mutable EpochDomain epochs_;
  Slack slack_{};
  std::size_t check_interval_bytes_ = 0;  // Bytes written to a shard between two checks for compaction.
  std::size_t bytes_empty_ = 0;           // Size of an empty store.
  std::size_t bytes_sure_ = 0;            // Bytes of the capacity that stubs can never take.

  std::atomic<bool> shares_keys_{false};
  std::atomic<ChangeListener*> listener_{nullptr};
  alignas(64) std::atomic<std::size_t> bytes_{0};  // Total of all shards.
  std::atomic<std::size_t> live_{0};
  Overdraft overdraft_;
  std::atomic<std::size_t> evict_hand_{0};
  std::atomic<std::size_t> move_hand_{0};
  std::atomic<std::size_t> shards_moving_{0};
  alignas(64) std::atomic<std::uint64_t> dirty_{0};
  std::atomic<std::uint64_t> too_large_{0};
  alignas(64) std::atomic<std::uint64_t> gc_horizon_max_{0};
  std::atomic<std::uint64_t> pending_gc_horizon_{0};
  std::atomic<std::uint32_t> resync_steps_{0};  // Counts the changes of `pending_gc_horizon_`.
  std::atomic<std::uint64_t> gc_horizons_revision_{0};
  std::atomic<std::uint32_t> confirming_{0};

  std::mutex compaction_mutex_;  // Held to begin and to end a round of compaction.

  // Serialises `clear` and `erase_tag` with `begin_from_nothing`, since a clear stamped by the old clock
  // would hide the writes stamped by the new one. Taken before all other locks.
  Mutex clear_mutex_;

  Mutex upkeep_mutex_;
  Stamps adopted_gc_horizons_ GUARDED_BY(upkeep_mutex_);
  std::size_t sweep_shard_ GUARDED_BY(upkeep_mutex_) = 0;

  Mutex oversize_mutex_;  // May be taken under a shard's lock. No other lock is taken under it.
  std::array<Meta, limits::oversize_loads_max> oversize_loads_
      GUARDED_BY(oversize_mutex_){};  // Indexed by key hash. A newer load replaces an older one.
};

}  // namespace geolru::crdt
