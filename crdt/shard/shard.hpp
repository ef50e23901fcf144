// crdt/shard/shard.hpp – one shard of the store: an index of live entries, a table of stubs, and a ring of
// the changes to both. A "slot" is a key's entry or stub. The caller must hold `mutex` for every call, unless
// the method's comment says otherwise.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "crdt/eviction/hand.hpp"
#include "crdt/eviction/owners.hpp"
#include "crdt/eviction/policy.hpp"
#include "crdt/eviction/s3fifo.hpp"
#include "crdt/eviction/tick_history.hpp"
#include "crdt/memory/epoch_domain.hpp"
#include "crdt/mutex.hpp"
#include "crdt/register.hpp"
#include "crdt/retention_priority.hpp"
#include "crdt/shard/change_listener.hpp"
#include "crdt/shard/change_ring.hpp"
#include "crdt/shard/erased_tags.hpp"
#include "crdt/shard/loads_under_way.hpp"
#include "crdt/shard/origins.hpp"
#include "crdt/shard/scan.hpp"
#include "crdt/shard/stub_pressure.hpp"
#include "crdt/shard/unsent_values.hpp"
#include "crdt/shard/use_order.hpp"
#include "crdt/stubs/stub_batch.hpp"
#include "crdt/stubs/stub_table.hpp"
#include "crdt/table/index.hpp"

namespace geolru::crdt {

/// Limits on the stubs of one shard.
struct StubBudget {
  std::size_t bytes = 0;  ///< Above this size, the oldest stubs that have reached `age_min` are forgotten.
  std::size_t bytes_hard = 0;  ///< Above this size, the oldest stubs are forgotten whatever their age.
  std::size_t count = ~std::size_t{0};  ///< Like `bytes`, but limits the number of stubs.
  Ms age_min{};

  /// The typical size of a stub, and a size that very few stubs exceed.
  static constexpr std::size_t bytes_typical = 24;
  static constexpr std::size_t bytes_at_most = 36;
  /// Returns the bytes that stubs may occupy permanently, whatever their age.
  [[nodiscard]] std::size_t kept() const { return std::min(bytes / bytes_typical, count) * bytes_typical; }
  /// Returns the bytes by which `stubs` stubs, which occupy `used` bytes, exceed the budget.
  [[nodiscard]] std::size_t excess(std::size_t used, std::size_t stubs) const {
    return std::max(used - std::min(used, bytes), (stubs - std::min(stubs, count)) * bytes_typical);
  }
};

struct ShardOptions {
  std::size_t ring_events = 0;
  StubBudget stubs;
  Ms retention{};
  Eviction eviction = Eviction::lru;
  /// Every read advances the LRU tick. The order is then exact, but readers contend for the counter.
  bool counts_reads = false;
  std::uint64_t hash_seed = 0;
  Placement placement{0};
};

/// The result of a locked look-up of a key: the cell of its entry, its stub, or neither.
struct Known {
  Index::Cell cell;
  std::optional<Stub> stub;
  StubTable::Spot spot{};  ///< The position of the stub in the stub table.
  /// The stub is logically gone and awaits removal, so the key counts as unknown.
  bool is_forgotten = false;
  /// The stubs were not searched, so a key without a cell may still have one. See `Shard::find_entry`.
  bool may_have_stub = false;

  [[nodiscard]] explicit operator bool() const { return cell || is_stub(); }
  [[nodiscard]] bool is_stub() const { return stub && !is_forgotten; }
  [[nodiscard]] Block* block() const { return cell ? cell.block() : nullptr; }
  [[nodiscard]] Absence absence() const { return stub ? stub->absence : Absence::never_came; }
};

class Shard {
 public:
  /// The shard allocates blocks in `arena`, and retires them to `readers`.
  Shard(const ShardOptions& options, EpochDomain& readers, Arena& arena, Reserve& reserve,
        const ErasedTags& erased_tags);
  ~Shard();
  Shard(const Shard&) = delete;
  Shard& operator=(const Shard&) = delete;

  AdaptiveMutex mutex;
  LoadsUnderWay loads;  ///< The running loads of this shard's keys.
  ChangeListener* listener = nullptr;

  // -- Without the lock, under a guard of the epoch domain ------------------------------------------------

  [[nodiscard]] Index::Probe probe_for(Place place) const { return index_.probe_for(place); }
  /// Returns the time of the last clear, or the later time up to which values are withheld. Readers must miss
  /// entries whose version is at or below that time, and must call this before `probe_for`.
  [[nodiscard]] Hlc cleared_at() const { return Hlc{cleared_at_.load(std::memory_order_acquire)}; }
  /// Returns the entry of `key` and records the read. Returns null if no entry may be served at `now`.
  [[nodiscard, gnu::always_inline]] const Block* look_up(const Index::Probe& probe, Hlc cleared_at,
                                                         Place place, std::string_view key, WallMs now) {
    const Block* block = Index::look_up(probe, place, key);
    // A write with exactly the time of a clear counts as cleared here. The tie is broken by origin, and
    // origins can be read only under the lock.
    if (block == nullptr || block->expires() <= now || block->as_of() <= cleared_at) return nullptr;
    if (block->has_attributes()) [[unlikely]]
      return read_attributed(*block, now);
    note_read(*block);
    return block;
  }
  /// Like `look_up`, but also returns entries that are stale or known to be absent.
  [[nodiscard]] const Block* look_up_held(const Index::Probe& probe, Hlc cleared_at, Place place,
                                          std::string_view key, WallMs now);
  /// Records that a local reader used the entry.
  void note_read(const Block& block) {
    if (!only_stamps_reads_) [[unlikely]]
      return count_read(block);
    block.note_use({.tick = ticks_.load(std::memory_order_relaxed), .read = true});
  }
  /// Prefetches the lock and the members that a write changes.
  [[gnu::always_inline]] void prefetch_for_write() const {
    __builtin_prefetch(&mutex, 1);
    index_.prefetch_size();
    for (std::size_t line = 0; line < write_lines; ++line)
      __builtin_prefetch(reinterpret_cast<const char*>(&ticks_) + 64 * line, 1);
  }
  /// Returns whether the shard has any stub. If so, a missed key may have a value on another node.
  [[nodiscard]] bool may_have_stubs() const { return has_stubs_.load(std::memory_order_relaxed); }

  // -- One key ---------------------------------------------------------------------------------------

  [[nodiscard]] Known find(const LookupKey& key) const;
  /// Like `find`, but may skip the search for a stub. Only for a `put` with a value that wins in any case.
  /// The shard then erases the key's stub later, together with others.
  [[nodiscard]] Known find_entry(const LookupKey& key) const;
  [[nodiscard]] Meta meta_of(const LookupKey& key, const Known& known) const;
  [[nodiscard]] Version version_of(const Block& block) const {
    return {block.as_of(), origins_[block.origin()].origin};
  }
  /// Returns whether one of the tags of an entry with this `as_of` was erased.
  [[nodiscard]] bool is_tag_erased(const Block& block, Hlc as_of) const {
    return erased_tags_.is_prepared() && erased_tags_.covers(block.attributes(), as_of);
  }
  /// Returns whether the entry is in force at `now`: it is not expired, cleared or erased by a tag.
  [[nodiscard]] bool is_valid(const Block& block, WallMs now) const {
    return block.expires() > now && version_of(block) > cleared_ && !is_tag_erased(block, block.as_of());
  }
  /// Returns whether the entry is valid and not withheld. Only such an entry may be sent to peers. It may
  /// still be stale or known to be absent.
  [[nodiscard]] bool serves(const Block& block, WallMs now) const {
    return is_valid(block, now) && !withholds(block.as_of());
  }
  /// Returns whether a read at `now` returns the entry's value.
  [[nodiscard]] bool is_hit(const Block& block, WallMs now) const {
    return serves(block, now) && has_fresh_value(block, now);
  }
  /// Returns the block to serve for `key`, or null. `known` is the result of `find(key)`.
  [[nodiscard]] const Block* served(const Known& known, const LookupKey& key, WallMs now) const {
    const bool is_served = known.cell && is_hit(*known.block(), now) && known.block()->key() == key.key;
    return is_served ? known.block() : nullptr;
  }
  /// Returns whether `known` is a stub whose value could be stored and served if it arrived now.
  [[nodiscard]] bool may_revive(const Known& known, WallMs now) const;
  /// Returns whether the key is a stub of the write of `entry`, which would be served but for lack of space.
  [[nodiscard]] bool was_evicted(const LookupKey& key, const Block& entry, WallMs now);

  /// Returns whether the origin has a number in this shard, or can be given one.
  [[nodiscard]] bool can_add_origin(Origin origin) const {
    return !origins_.is_full() || origins_.find(origin).has_value();
  }
  [[nodiscard]] bool is_full_of_origins() const { return origins_.is_full(); }
  /// Drops all entries and stubs of the `count` origins with the lowest priority. Returns the highest stamp
  /// or GC horizon of those origins, or zero if nothing was dropped.
  Hlc drop_origins(std::size_t count, const PriorityOf& priority_of);

  struct Arrival {
    Provenance provenance = Provenance::written;
    WallMs at{};
    Absence absence = Absence::never_came;  ///< Why the value is missing, if the write has no block.
    Streams streams = Streams::nobody;
    bool is_from_afar = false;  ///< The write comes from another region, and this node did not request it.
  };
  /// Replaces `known`, the result of `find`, with the write `meta`. Stores a stub if `block` is empty.
  /// Returns the block, which the shard now owns. If it throws std::bad_alloc, nothing has changed.
  Block* put(const Meta& meta, const LookupKey& key, const Known& known, BlockRef block,
             const Arrival& arrival);
  /// Turns a stub into an entry by attaching its value. `is_missed` means that a local reader waits for it.
  Block* revive(const LookupKey& key, const Known& known, BlockRef block, bool is_missed,
                const Arrival& arrival);
  /// Records why a stub has no value.
  void note_absence(const Known& known, Absence absence);
  /// Appends an event for a known key to the change ring, without changing the key.
  void note_change(const LookupKey& key, const Known& known, Streams who);
  /// Turns an entry into a stub. Cannot fail: if the stub cannot be allocated, the GC horizon of the entry's
  /// origin rises instead. In a local cache, a shard with many entries keeps no stubs for evictions.
  void make_stub(const Index::Cell& cell, Absence absence);

  /// Returns the part of a resync that last confirmed the entry's version, or 0 if none did.
  [[nodiscard]] Confirming confirmed(const Index::Cell& cell) const {
    return index_.number_of(cell) < confirmed_.size() ? confirmed_[index_.number_of(cell)] : Confirming{};
  }
  /// Must be called before `confirm`. Throws std::bad_alloc.
  void prepare_confirming() { confirmed_.resize(index_.cells()); }
  void confirm(const Index::Cell& cell, Confirming part) { confirmed_[index_.number_of(cell)] = part; }
  void forget_confirmed() { confirmed_ = std::vector<Confirming>{}; }

  // -- Bounds ----------------------------------------------------------------------------------------

  /// Sets which nodes of the region own which keys. Null means that no neighbour shares the keys.
  void set_owners(std::shared_ptr<const Owners> owners) {
    if (owners_ == nullptr) unread_share_ = whole_share;  // The estimate falls as the hand samples entries.
    owners_ = std::move(owners);
  }
  /// See `Store::keep_uncovered` and `Store::keep_unacknowledged`.
  void keep_uncovered(std::shared_ptr<const Stamps> watermarks) { watermarks_ = std::move(watermarks); }
  void keep_unacknowledged(std::shared_ptr<const Stamps> stamps) { acknowledged_ = std::move(stamps); }
  [[nodiscard]] StubPressure stub_pressure() const;
  [[nodiscard]] bool shares_keys() const { return owners_ != nullptr; }
  /// Returns whether keys are shared and this node is an owner of the key.
  [[nodiscard]] bool owns(KeyHash hash) const { return owners_ != nullptr && owners_->owns(hash); }
  /// Returns which entries may be evicted for an arriving value. If keys are shared, a value that this node
  /// does not own evicts nothing.
  [[nodiscard]] MayGo may_go_for(KeyHash arriving) const {
    return owners_ == nullptr ? MayGo::unread : owners_->owns(arriving) ? MayGo::any : MayGo::none;
  }
  /// Records that the value was served to a peer. That counts as a use, and as a read if this node owns the
  /// key.
  void note_given(const Block& block, KeyHash hash) {
    block.note_use({.tick = tick_after_read(block), .read = block.use().read || owns(hash)});
  }
  /// What `evict` should free. It stops once it has freed both `bytes` and `entries`, or at any of the
  /// limits.
  struct Evicting {
    const Block* spare = nullptr;  ///< This entry stays.
    MayGo which = MayGo::any;
    std::size_t bytes = 0;
    std::size_t entries = 1;
    std::size_t bytes_max = ~std::size_t{0};
    std::size_t count_max = 1;
    std::size_t live_min = 1;  ///< A shard with fewer entries evicts nothing.
  };
  /// Evicts entries. Prefers expired and cleared entries; otherwise the policy chooses among the entries that
  /// `wanted.which` allows. Returns the number of evictions, in which dead entries that lay together count
  /// once.
  std::size_t evict(const Evicting& wanted, WallMs now);
  [[nodiscard]] std::size_t live() const { return index_.size(); }
  /// Advances a running rebuild of the index, or starts one to shrink a sparse index.
  void shrink_index() noexcept;
  [[nodiscard]] bool is_sparse() const { return index_.is_sparse(); }
  [[nodiscard]] bool is_rebuilding() const { return index_.is_rebuilding(); }
  /// Called when a round of compaction begins.
  void start_moving() { groups_to_move_.store(index_.groups(), std::memory_order_relaxed); }
  /// Returns whether this shard has compaction work left. May be called without the lock.
  [[nodiscard]] bool is_moving() const { return groups_to_move_.load(std::memory_order_relaxed) != 0; }
  /// An amount of compaction work: index groups to examine, and bytes to move.
  struct Effort {
    std::size_t groups;
    std::size_t bytes;
  };
  /// Moves blocks out of the areas that compaction is emptying, and evicts those that cannot be reallocated.
  /// Subtracts the work from `left`. Stops when either part of `left` is spent, or at the limit for one hold
  /// of the lock.
  void move_leaving(Effort& left);
  /// Counts `bytes` as written. Returns true once per `each` bytes, when the store should check whether to
  /// compact.
  [[nodiscard]] bool is_check_due(std::size_t bytes, std::size_t each) {
    bytes_since_check_ += bytes;
    return bytes_since_check_ >= each && std::exchange(bytes_since_check_, 0) != 0;
  }
  /// Forgets stubs that exceed the budget. The work is proportional to the number of stubs `added`, unless
  /// the hard limit is exceeded. Returns the highest GC horizon that rose since the last call, or zero. A
  /// caller that may have added stubs must call this before it releases the lock.
  Hlc trim_stubs(WallMs now, std::size_t added = 1) {
    const bool is_idle = is_sifted_ && !is_loan_due_ && !has_too_many_stubs() && risen_.is_zero();
    return is_idle ? Hlc{} : trim_too_many(now, added);
  }
  /// Returns whether all forgotten stubs have been removed from their buckets ("sifted").
  [[nodiscard]] bool is_sifted() const { return is_sifted_; }
  /// Estimates how many bytes more than an empty shard this shard would use if all entries except `spare`
  /// were evicted. Stubs that are young at `now` would stay, and older ones would shrink to their budget.
  [[nodiscard]] std::size_t bytes_without_values(const Block* spare, WallMs now) const;
  /// Returns whether the stubs exceed their budget plus their loan from the reserve.
  [[nodiscard]] bool has_too_many_stubs() const {
    return options_.stubs.excess(stubs_.bytes(), stubs()) > loan_;
  }
  /// Examines about `looks` entries. Drops expired and cleared values, and forgets slots that are past
  /// retention. Returns true when it completes a pass over the shard.
  bool sweep(WallMs now, std::size_t looks);
  /// For tests: drops the slot of a key without raising a GC horizon, as only a bug would. Returns false if
  /// the key is unknown.
  bool lose(const LookupKey& key);
  /// Forgets every entry, stub, GC horizon and clear, in a time that is independent of the number of slots.
  /// `free_dropped` frees their memory later. No scan may be running. `prepared` comes from
  /// `prepare_forgetting`, which allocates in advance so that this call cannot fail.
  void forget_everything(std::unique_ptr<Index::Table> prepared) noexcept;
  [[nodiscard]] std::unique_ptr<Index::Table> prepare_forgetting();
  /// Frees about `slots` of the slots that `forget_everything` dropped. Returns the number examined, or 0 if
  /// none are left.
  std::size_t free_dropped(std::size_t slots) noexcept;
  /// Returns the approximate number of slots in tables that are still to be freed.
  [[nodiscard]] std::size_t slots_dropped() const;
  /// Applies a clear. Returns true if it is later than all previous clears.
  bool clear(Version version);
  [[nodiscard]] Version cleared() const { return cleared_; }
  /// See `Store::withhold_up_to`.
  void withhold_up_to(Hlc as_of);
  [[nodiscard]] bool withholds(Hlc as_of) const { return as_of <= withheld_up_to_; }
  /// Returns the tick that a read would record now.
  [[nodiscard]] std::uint32_t tick() const { return ticks_.load(std::memory_order_relaxed); }
  static constexpr std::uint32_t first_tick = 1;

  /// Bytes that count against the capacity.
  [[nodiscard]] std::size_t bytes() const {
    return index_.bytes() + policy_->bytes() + block_bytes_ + stub_bytes_within_capacity() + dropped_bytes_;
  }
  [[nodiscard]] std::size_t reserve_bytes() const { return loan_ + unsent_.bytes(); }
  [[nodiscard]] std::size_t bytes_in_arena() const;
  /// Returns the size of the stub table, which includes a few superseded stubs.
  [[nodiscard]] std::size_t stubs() const { return stubs_.size(); }
  /// Returns the number of keys that are stubs. Slower than `stubs`.
  [[nodiscard]] std::size_t count_stubs() const;
  /// Returns a lower bound on the stamps of the stubs, or zero if there are none. Stubs that are kept only
  /// for peers may be older.
  [[nodiscard]] Hlc oldest_stub() const { return stubs() == 0 ? Hlc{} : std::max(oldest_, threshold_); }
  [[nodiscard]] const Origins& origins() const { return origins_; }
  static constexpr std::size_t write_lines = 3;

  // -- Streaming -------------------------------------------------------------------------------------

  [[nodiscard]] const ChangeRing& ring() const { return ring_; }
  [[nodiscard]] UnsentValues& unsent() { return unsent_; }
  /// Returns the value to send for a slot: `block`, or the unsent value of a stub. Returns null if there is
  /// none, or if it is expired, cleared, erased by a tag or withheld.
  [[nodiscard]] const Block* value_to_send(const Meta& meta, const Block* block, WallMs now) const;
  Drained drain(std::uint64_t& next, std::uint64_t end, Changes which, std::size_t& bytes, WallMs now,
                std::vector<Outgoing>& out);

  /// An entry or a stub, as a scan sees it. A stub has no cell.
  struct Slot {
    Place place;
    Meta meta;
    Index::Cell cell{};
  };
  /// Fills `slots` with the next slots, starting at `from`: the entries of about `count` cells, and stubs of
  /// one bucket. Returns the place at which to resume, or Place{} at the end of the shard.
  Place list_slots(Place from, std::size_t count, std::vector<Slot>& slots) const;

  /// The state of one call of `Store::scan`.
  struct ScanStep {
    WallMs now;
    Hlc unsafe_up_to;   ///< Values with a version at or below this time are not sent.
    std::size_t bytes;  ///< Bytes that may still be appended to `out`.
    std::vector<Outgoing>& out;
    std::vector<Slot> slots{};  ///< Scratch space for `list_slots`.
    std::size_t looks = 0;      ///< Approximate number of slots examined since the lock was taken.
  };
  /// Returns where a scan starts in this shard, which has the index `number`. `visited` is the progress of
  /// the interrupted scan that it resumes, if any.
  [[nodiscard]] Scan::Visit begin_visit(const Visited& visited, std::size_t number) const;
  /// Advances the scan in this shard. Returns true when the shard is finished.
  bool scan(Scan& scan, Scan::Visit& visit, ScanStep& step);
  /// Ends the visit, and adds to `scan.missed` the GC horizons that rose since the scan began.
  void end_visit(Scan& scan, Scan::Visit& visit) const;

  /// Advances a walk in order of use by a few groups of the index. Returns the number of slots examined.
  std::size_t walk_by_use(UseOrder::Visit& visit, WallMs now, std::vector<Outgoing>& out);
  /// Returns whether eviction would take an unread entry, judging by a sample of the entries near a place.
  [[nodiscard]] bool has_entries_to_spare(Place near) const;
  /// Marks an entry as read, and moves its last use back to about the given band of a UseOrder.
  void backdate(const Block& block, unsigned band) const;

  // -- Inspection ------------------------------------------------------------------------------------

  /// Checks every invariant. Returns the name of the first that is violated, or an empty string.
  [[nodiscard]] std::string_view check() const;

  std::uint64_t evictions = 0, expirations = 0, stubs_dropped = 0, turned_away = 0, scanned = 0;
  std::atomic<std::uint64_t> misses{0};

 private:
  /// The tables of a previous incarnation, which wait to be freed. New readers cannot reach them.
  struct Dropped {
    std::unique_ptr<Index::Table> entries;
    std::size_t groups = 0;  // Number of leading groups whose blocks have not been retired yet.
    StubTable stubs;
  };

  /// Which stubs may be forgotten; see shard_forgetting.cpp.
  enum class Forgets : std::uint8_t { acknowledged, covered, any };
  struct StubSample;
  struct Gathered {
    std::size_t entries = 0;
    std::size_t groups = 0;
    bool ends_pass = false;  // The hand came to the first group.
  };

  /// Reads use the odd ticks, and writes the even ones just before them.
  [[nodiscard]] std::uint32_t next_tick(std::uint32_t tick) const {
    return (tick + tick_step_) & ticks::mask;
  }
  /// Returns the time of a use, without the flags that the policy keeps in its tick.
  [[nodiscard]] std::uint32_t time_of(Use use) const { return use.tick & ~(tick_step_ - 1U); }
  [[nodiscard]] std::uint32_t tick_after_read(const Block& block) const {
    return options_.eviction == Eviction::s3fifo ? s3fifo::used(block.use().tick)
                                                 : ticks_.load(std::memory_order_relaxed);
  }
  /// Like `note_read`, for shards in which a read advances a counter: that of the entry, or the tick.
  void count_read(const Block& block) {
    const std::uint32_t tick = tick_after_read(block);
    block.note_use({.tick = tick, .read = true});
    if (options_.eviction != Eviction::s3fifo) ticks_.store(next_tick(tick), std::memory_order_relaxed);
  }
  std::uint32_t count_tick();
  [[nodiscard]] static bool has_fresh_value(const Block& block, WallMs now) {
    return !block.has_attributes() || (!block.is_absent() && block.fresh_until() > now);
  }
  [[nodiscard]] const Block* read_attributed(const Block& block, WallMs now);
  [[nodiscard]] bool survives_tag_erases(const Block& block) const;
  [[nodiscard]] KeyHash hash_of(const Block& block) const {
    return hash_key(block.key(), options_.hash_seed);
  }
  [[nodiscard]] Place place_of(const Block& block) const {
    return options_.placement.place_of(hash_of(block));
  }
  [[nodiscard]] Meta meta_of(const Block& block, KeyHash hash) const;
  [[nodiscard]] Meta meta_of(const Stub& stub) const;
  [[nodiscard]] Stub stub_of(const Block& block, Place place, Absence absence) const;
  [[nodiscard]] bool is_forgotten(const Stub& stub) const {
    return stub.stamp <= threshold_ && stub.stamp <= origins_[stub.origin].kept_above;
  }
  [[nodiscard]] Hlc watermark_of(Origin origin) const {
    return watermarks_ ? find_stamp(*watermarks_, origin) : Hlc{~std::uint64_t{0}};
  }
  [[nodiscard]] Hlc forgettable_up_to(Origin origin, Forgets which) const;
  [[nodiscard]] std::size_t stub_bytes_within_capacity() const {
    const std::size_t all = stubs_.bytes();
    return loan_ == 0 ? all : all - std::min(loan_, all - std::min(all, options_.stubs.bytes));
  }
  [[nodiscard]] bool do_stubs_press() const { return stubs_.bytes() > options_.stubs.bytes_hard + loan_; }
  void begin_sifting();
  [[nodiscard]] bool is_past_retention(Hlc stamp, WallMs now) const {
    return stamp.ms() + options_.retention <= now;
  }
  void rebuild_index();
  void leave_table();
  void retire_table(std::unique_ptr<Index::Table> left);
  void note_came(const Stub& write, Streams who);
  void put_stub(const Stub& stub, KeyHash hash, const Known& known, Streams who);
  void add_stub(const StubTable::Spot& spot, const Stub& stub);
  void make_stub(const Index::Cell& cell, Absence absence, StubBatch& batch);
  void add_stubs(StubBatch& batch);
  void supersede_stub(Place place);
  void erase_superseded() {
    if (superseded_count_ != 0) erase_superseded_now();
  }
  void erase_superseded_now();
  [[nodiscard]] std::span<const Place> superseded() const { return {superseded_.data(), superseded_count_}; }
  [[nodiscard]] bool is_superseded(Place place) const {
    return std::ranges::find(superseded(), place) != superseded().end();
  }
  [[nodiscard]] Index::Cell cell_of(const LookupKey& key) const;
  void forget_at_once(const Stub& stub);
  void erase_stub(const StubTable::Spot& spot, const Stub& stub);
  Block* put_block(const Stub& write, const Known& known, BlockRef block, Use before, Streams who);
  std::uint32_t push_event(Place place, Hlc stamp, std::uint16_t origin, Streams who);
  void retire(Block* block);
  void drop_entry(const Index::Cell& cell, Place place);
  void remove_entry(const Index::Cell& cell, Place place, Absence why);
  void report_write(const LookupKey& key, const Stub& write, const Block* stored,
                    const Block* replaced) const;
  void report_removal(const Block& block, Absence why) const;
  void forget_origins_past(WallMs now);
  void raise_gc_horizon(Origins::Row& row, Hlc to);
  void raise_threshold(Hlc to, Forgets which);
  Hlc trim_too_many(WallMs now, std::size_t added);
  void sift_next(WallMs now);
  void reconsider_stubs(WallMs now);
  bool relieve_stubs(WallMs now);
  [[nodiscard]] StubSample sample_stubs(Forgets which, Hlc old) const;
  bool forget_oldest(StubSample& sample, std::size_t share, Forgets which, Hlc at_most);
  bool borrow(std::size_t bytes);
  void repay_loan();
  [[nodiscard]] Hlc end_of_stubs(WallMs ms) const;
  bool take_if_dead(const Index::Cell& cell, const Block* spare, WallMs now, StubBatch& batch);
  std::size_t advance_hand(const Block* spare, WallMs now, StubBatch& batch);
  Gathered gather(std::size_t wanted, Index::Cell* cells);
  std::size_t sample(const Block* spare, bool seeks_unread, WallMs now, StubBatch& batch);
  bool evict_one(const Block* spare, MayGo which, WallMs now, StubBatch& batch);
  void note_time(WallMs now);
  void note_demand(Absence before, bool is_needed_here);
  [[nodiscard]] bool has_many_unread() const;
  [[nodiscard]] bool goes_before(const Block& oldest, const Block* unread, WallMs now) const;
  [[nodiscard]] Index::Cell choose(MayGo which, const Block* spare, Sampling sampling, WallMs now);
  void keep_if_unsent(const Block& block, Place place);
  bool take_dead(const Block* spare, WallMs now, StubBatch& batch);
  std::size_t move(const Index::Cell& cell);
  /// Called when an entry is added, and after a clear. `expires` is the earliest time at which an entry may
  /// be dead as a result.
  void note_due(WallMs expires) {
    due_ = std::min(due_, expires);
    met_due_ = std::min(met_due_, expires);
  }

  void begin_pass_by_use(UseOrder::Visit& visit);
  [[nodiscard]] bool can_answer_from_ring(const ScanFilter& filter) const;
  bool scan_changes(const ScanFilter& filter, Scan::Visit& visit, ScanStep& step) const;
  bool scan_slots(const ScanFilter& filter, Scan::Visit& visit, ScanStep& step) const;
  void emit_scanned(const ScanFilter& filter, const Meta& meta, const Block* block, ScanStep& step) const;
  template <typename Filter>
  [[nodiscard]] bool is_last_before(const Known& known, std::uint64_t event, std::uint64_t end,
                                    Filter streams) const;

  // Members that readers use. They share no cache line with members that writes change.
  alignas(64) std::atomic<std::uint64_t> cleared_at_{0};  // See `cleared_at()`.
  std::atomic<bool> has_stubs_{false};
  const bool only_stamps_reads_;  // A read just copies the shard's tick to the entry.
  const std::uint8_t tick_step_;
  EpochDomain& epochs_;
  Arena& arena_;
  const ErasedTags& erased_tags_;
  const ShardOptions options_;
  Index index_;

  // Members that every write uses, in `write_lines` cache lines.
  alignas(64) std::atomic<std::uint32_t> ticks_{first_tick};
  std::uint32_t superseded_count_ = 0;
  std::size_t block_bytes_ = 0;
  std::size_t bytes_since_check_ = 0;  // Bytes written since the last check for compaction.
  WallMs due_ = WallMs::max();         // No entry is expired or cleared before this time.
  // The next value of `due_`: the earliest expiry among the entries added or visited in the hand's current
  // pass.
  WallMs met_due_ = WallMs::max();
  std::unique_ptr<EvictionPolicy> policy_;
  std::shared_ptr<const Owners> owners_;
  static constexpr std::uint32_t whole_share = 65'536;
  // Moving average of the share of unread entries among those that the hand visits.
  std::uint32_t unread_share_ = whole_share;
  std::uint32_t protection_ = 0;  // Number of arriving values against which idle entries are protected.
  // Number of leading groups that this round of compaction has yet to examine.
  std::atomic<std::size_t> groups_to_move_{0};
  std::size_t dropped_bytes_ = 0;  // Bytes of the tables in `dropped_`, without their blocks.
  Origins origins_;
  ChangeRing ring_;
  std::vector<Confirming> confirmed_;  // Indexed by cell number. Empty unless a resync is running.

  Hand hand_{index_.groups()};
  std::size_t dead_reach_ = 32;  // Number of groups that an eviction searches for a dead entry.
  // Number of evictions until the hand looks for unread entries again.
  std::uint32_t unread_sampled_for_ = 0;

  // Invariant: a key has an entry, or a stub, or neither. Only the keys in `superseded_` may have both.
  StubTable stubs_;
  // Keys that got an entry without a search for their stub. Those stubs are erased before any entry leaves
  // the index, so a look-up never finds them.
  std::array<Place, StubTable::erased_at_once_max> superseded_{};
  std::size_t loan_ = 0;           // Bytes of the reserve that the stubs may use beyond their budget.
  bool is_loan_due_ = false;       // The next trim checks whether the loan can be repaid.
  std::uint16_t counter_max_ = 0;  // Upper bound on the logical counter of any stub's stamp.
  Hlc oldest_;                     // Lower bound on the stamps of all stubs.
  Hlc met_oldest_;  // The next value of `oldest_`: the lowest stamp added or kept since the sifting began.
  std::shared_ptr<const Stamps> watermarks_;    // This node's watermarks. Null: every stub counts as covered.
  std::shared_ptr<const Stamps> acknowledged_;  // Null: no peer has to acknowledge anything.
  // A stub is forgotten if its stamp is at or below both this threshold and `kept_above` of its origin. The
  // GC horizons already account for such stubs.
  Hlc threshold_;
  Place sifted_{};             // The buckets before this place contain no forgotten stubs.
  bool is_sifted_ = true;      // No bucket contains forgotten stubs.
  Hlc risen_;                  // The highest GC horizon that rose since `trim_stubs` last returned.
  Hlc dropped_gc_horizon_;     // The shared GC horizon of the origins that `drop_origins` removed.
  std::size_t round_ = 0;      // Number of groups swept in the current pass.
  std::optional<Stub> clear_;  // The record of the last clear. It is always kept until its retention ends.
  std::size_t next_sample_at_ = 0;  // The stubs are not sampled again until there are this many.
  WallMs reconsidered_at_{};
  std::uint64_t tag_erases_swept_ = 0;  // The count of tag erases at the last sweep.

  Reserve& reserve_;
  UnsentValues unsent_{reserve_};
  TickHistory tick_history_;

  std::vector<Dropped> dropped_;
  Version cleared_;  // The latest clear: older versions are dead.
  Hlc withheld_up_to_;
};

}  // namespace geolru::crdt
