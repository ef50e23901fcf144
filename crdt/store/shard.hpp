// crdt/store/shard.hpp – one shard of the store: live entries in an index, stubs in their own table, and a ring of the
// changes of both. Serialised by `mutex`, which the store holds around every call where nothing else is said.
#pragma once

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "crdt/eviction/hand.hpp"
#include "crdt/eviction/owners.hpp"
#include "crdt/eviction/policy.hpp"
#include "crdt/eviction/tick_history.hpp"
#include "crdt/memory/epoch_domain.hpp"
#include "crdt/mutex.hpp"
#include "crdt/register.hpp"
#include "crdt/retention_priority.hpp"
#include "crdt/store/change_ring.hpp"
#include "crdt/store/load.hpp"
#include "crdt/store/origins.hpp"
#include "crdt/store/scan.hpp"
#include "crdt/store/stub_pressure.hpp"
#include "crdt/store/unsent_values.hpp"
#include "crdt/stubs/stub_table.hpp"
#include "crdt/table/index.hpp"

namespace geolru::crdt {

/// Bounds of a shard's share of the stubs.
struct StubBudget {
  std::size_t bytes = 0;                ///< Over it the oldest stubs of sufficient age go.
  std::size_t bytes_hard = 0;           ///< Over it the oldest go whatever their age.
  std::size_t count = ~std::size_t{0};  ///< As for `bytes`.
  Ms age_min{};

  /// Bytes of a stub, about; and a bound that hardly any exceeds.
  static constexpr std::size_t bytes_typical = 24;
  static constexpr std::size_t bytes_at_most = 36;
  /// Bytes that stubs of any age may take for good.
  [[nodiscard]] std::size_t kept() const { return std::min(bytes / bytes_typical, count) * bytes_typical; }
  /// Bytes by which `stubs` stubs that take `used` bytes exceed the budget.
  [[nodiscard]] std::size_t excess(std::size_t used, std::size_t stubs) const {
    return std::max(used - std::min(used, bytes), (stubs - std::min(stubs, count)) * bytes_typical);
  }
};

struct ShardOptions {
  std::size_t ring_events = 0;
  StubBudget stubs;
  Ms retention{};
  Eviction eviction = Eviction::lru;
  bool counts_reads = false;  ///< Each read is a tick of its own, for which readers take turns.
  std::uint64_t hash_seed = 0;
  Placement placement{0};
};

/// Result of a look-up under the lock: the cell of an entry, a stub, or neither.
struct Known {
  Index::Cell cell;
  std::optional<Stub> stub;
  StubTable::Spot spot{};     ///< Where that is.
  bool is_forgotten = false;  ///< The stub only waits to be erased: nothing is known.

  [[nodiscard]] explicit operator bool() const { return cell || is_stub(); }
  [[nodiscard]] bool is_stub() const { return stub && !is_forgotten; }
  [[nodiscard]] Block* block() const { return cell ? cell.block() : nullptr; }
  [[nodiscard]] Absence absence() const { return stub ? stub->absence : Absence::never_came; }
};

class Shard {
 public:
  /// Retires blocks to `epochs`, and allocates them in `arena`.
  Shard(const ShardOptions& options, EpochDomain& readers, Arena& arena, Reserve& reserve);
  ~Shard();
  Shard(const Shard&) = delete;
  Shard& operator=(const Shard&) = delete;

  AdaptiveMutex mutex;
  LoadsUnderWay loads;  ///< Of keys of this shard.

  // -- Without the lock, under a guard of the epoch domain ------------------------------------------------

  [[nodiscard]] Index::Probe probe_for(Place place) const { return index_.probe_for(place); }
  /// The time of the last clear: readers miss the entries as of then or before. They ask for it before `probe_for`.
  [[nodiscard]] Hlc cleared_at() const { return Hlc{cleared_at_.load(std::memory_order_acquire)}; }
  /// The entry of `key` that may be served at `now`, and notes its use. Null: there is none.
  [[nodiscard]] const Block* look_up(const Index::Probe& probe, Hlc cleared_at, Place place,
                                     std::string_view key, WallMs now) {
    const Block* block = Index::look_up(probe, place, key);
    // A write at the very time of a clear counts as cleared to readers: their origins decide, which only the lock tells.
    if (block == nullptr || block->expires() <= now || block->as_of() <= cleared_at) return nullptr;
    note_read(*block);
    return block;
  }
  /// Notes a use by a reader of this node.
  void note_read(const Block& block) {
    const std::uint32_t tick = ticks_.load(std::memory_order_relaxed);
    block.note_use({.tick = tick, .read = true});
    if (options_.counts_reads) [[unlikely]]
      ticks_.store(next_tick(tick), std::memory_order_relaxed);
  }
  /// Prefetches the lock and the members that a write changes.
  [[gnu::always_inline]] void prefetch_for_write() const {
    __builtin_prefetch(&mutex, 1);
    index_.prefetch_size();
    for (std::size_t line = 0; line < write_lines; ++line)
      __builtin_prefetch(reinterpret_cast<const char*>(&ticks_) + 64 * line, 1);
  }
  /// Whether there is any stub: a miss may be of a key whose value is elsewhere.
  [[nodiscard]] bool may_have_stubs() const { return has_stubs_.load(std::memory_order_relaxed); }

  // -- One key ---------------------------------------------------------------------------------------

  [[nodiscard]] Known find(const LookupKey& key) const;
  [[nodiscard]] Meta meta_of(const LookupKey& key, const Known& known) const;
  [[nodiscard]] Version version_of(const Block& block) const {
    return {block.as_of(), origins_[block.origin()].origin};
  }
  /// Whether it may be served at `now`: live, not expired, not cleared.
  [[nodiscard]] bool serves(const Block& block, WallMs now) const {
    return block.expires() > now && version_of(block) > cleared_;
  }
  /// The block that may be served for a key, of which `known` is known; null: there is none.
  [[nodiscard]] const Block* served(const Known& known, const LookupKey& key, WallMs now) const {
    const bool is_served = known.cell && serves(*known.block(), now) && known.block()->key() == key.key;
    return is_served ? known.block() : nullptr;
  }
  /// Whether a stub could be served if it had its value, and could have it.
  [[nodiscard]] bool may_revive(const Known& known, WallMs now) const;

  /// True if a number for this origin exists or can be made.
  [[nodiscard]] bool has_room_for(Origin origin) const {
    return !origins_.is_full() || origins_.find(origin).has_value();
  }
  [[nodiscard]] bool is_full_of_origins() const { return origins_.is_full(); }
  /// Drops all that is held of so many of the origins that matter least. The highest stamp among it; zero: nothing was.
  Hlc drop_origins(std::size_t count, const PriorityOf& priority_of);

  struct Arrival {
    Provenance provenance = Provenance::written;
    WallMs at{};
    Absence absence = Absence::never_came;  ///< Without a block: why.
    Streams streams = Streams::nobody;
    bool is_from_afar = false;  ///< Another region's write, which this node did not ask for.
  };
  /// Replaces `known`, the result of `find`, by the register `meta` with its block, or by a stub without one. Throws
  /// std::bad_alloc, changing nothing. Returns the block, now the shard's.
  Block* put(const Meta& meta, const LookupKey& key, const Known& known, BlockRef block,
             const Arrival& arrival);
  /// Gives a stub its value.
  Block* revive(const LookupKey& key, const Known& known, BlockRef block, bool is_missed,
                const Arrival& arrival);
  /// Says why a stub has no value.
  void note_absence(const Known& known, Absence absence);
  /// Queues the change of a key of which something is known.
  void note_change(const LookupKey& key, const Known& known, Streams who);
  /// Takes an entry's value away. Cannot fail: without memory for its stub, the floor of its origin rises.
  void make_stub(const Index::Cell& cell, Absence absence);

  /// When a resync last confirmed the version that an entry holds; 0: never.
  [[nodiscard]] Confirming confirmed(const Index::Cell& cell) const {
    return index_.number_of(cell) < confirmed_.size() ? confirmed_[index_.number_of(cell)] : Confirming{};
  }
  /// Lets `confirm` be called. Throws std::bad_alloc.
  void prepare_confirming() { confirmed_.resize(index_.cells()); }
  void confirm(const Index::Cell& cell, Confirming part) { confirmed_[index_.number_of(cell)] = part; }
  void forget_confirmed() { confirmed_ = std::vector<Confirming>{}; }

  // -- Bounds ----------------------------------------------------------------------------------------

  /// Null: no other node of the region shares the keys.
  void set_owners(std::shared_ptr<const Owners> owners) {
    if (owners_ == nullptr) unread_share_ = whole_share;  // until the hand has met some
    owners_ = std::move(owners);
  }
  /// See the store's.
  void keep_uncovered(std::shared_ptr<const Stamps> closed) { closed_ = std::move(closed); }
  void keep_unacknowledged(std::shared_ptr<const Stamps> stamps) { acknowledged_ = std::move(stamps); }
  [[nodiscard]] StubPressure stub_pressure() const;
  [[nodiscard]] bool shares_keys() const { return owners_ != nullptr; }
  /// Whether the value of a key is kept here for others, too.
  [[nodiscard]] bool keeps(KeyHash hash) const { return owners_ != nullptr && owners_->keeps(hash); }
  /// Entries that may be evicted for an arriving value. Where keys are shared, a value that another node keeps evicts none.
  [[nodiscard]] MayGo may_go_for(KeyHash arriving) const {
    return owners_ == nullptr ? MayGo::unread : owners_->keeps(arriving) ? MayGo::any : MayGo::none;
  }
  /// A neighbour is given the value that this node keeps for it: it counts as used.
  void note_given(const Block& block, KeyHash hash) {
    const std::uint32_t tick = ticks_.load(std::memory_order_relaxed);
    block.note_use({.tick = tick, .read = block.use().read || keeps(hash)});
  }
  /// Prefetches for the next evictions, so that their cache misses overlap.
  void prepare_evictions() const;
  /// Turns one entry into a stub: an expired or cleared one, else the policy's choice among the entries that may go. Never
  /// `spare`. False if there is none.
  bool evict(const Block* spare, MayGo which, WallMs now);
  [[nodiscard]] std::size_t live() const { return index_.size(); }
  /// Gives memory of the index back where many entries went, and goes on with a rebuild.
  void shrink_index() noexcept;
  [[nodiscard]] bool is_sparse() const { return index_.is_sparse(); }
  [[nodiscard]] bool is_rebuilding() const { return index_.is_rebuilding(); }
  /// A round of compaction has begun.
  void start_moving() { groups_to_move_.store(index_.groups(), std::memory_order_relaxed); }
  /// Also without the lock.
  [[nodiscard]] bool is_moving() const { return groups_to_move_.load(std::memory_order_relaxed) != 0; }
  /// An amount of compaction: groups to go over, and bytes to move.
  struct Effort {
    std::size_t groups;
    std::size_t bytes;
  };
  /// Moves the blocks that are leaving, or evicts them where there is no room. Stops when either part of `left` is spent, or
  /// when the lock has been held long enough.
  void move_leaving(Effort& left);
  /// A call adds so much. Whether it is `each` bytes again since this was so, and the store should look at its memory.
  [[nodiscard]] bool is_review_due(std::size_t bytes, std::size_t each) {
    until_review_ += bytes;
    return until_review_ >= each && std::exchange(until_review_, 0) != 0;
  }
  /// Drops what is over the budget, in proportion to the stubs that were `added`; more, if young stubs would exceed theirs. The
  /// highest floor that rose since the last call, zero if none did: to be called before the lock is given up.
  Hlc trim_stubs(WallMs now, std::size_t added = 1) {
    const bool is_idle = is_sifted_ && !is_loan_due_ && !has_too_many_stubs() && risen_.is_zero();
    return is_idle ? Hlc{} : trim_too_many(now, added);
  }
  /// Whether all buckets have lost the stubs that are forgotten.
  [[nodiscard]] bool is_sifted() const { return is_sifted_; }
  /// Bytes in use at `now` beyond those of an empty shard if all values but that of `spare` went, at most: young
  /// stubs stay, the others stay within their budget.
  [[nodiscard]] std::size_t bytes_without_values(const Block* spare, WallMs now) const;
  /// More than their budget and their loan from the reserve.
  [[nodiscard]] bool has_too_many_stubs() const {
    return options_.stubs.excess(stubs_.bytes(), stubs()) > loan_;
  }
  /// Forgets slots past retention and drops expired or cleared values, looking at about so many entries. True when
  /// it has been all round since the last time it had.
  bool sweep(WallMs now, std::size_t looks);
  /// For tests: drops the slot of a key and leaves no floor, as only a bug would. False if there is none.
  bool lose(const LookupKey& key);
  /// Forgets every entry, stub, floor and clear, in a time that does not depend on how many there are: their memory is left
  /// to `free_dropped`. No walk is under way. Cannot fail, as `prepare_forgetting` has allocated for it.
  void forget_everything(std::unique_ptr<Index::Table> prepared) noexcept;
  [[nodiscard]] std::unique_ptr<Index::Table> prepare_forgetting();
  /// Frees some of what was forgotten as a whole: about so many slots. How many it looked at; 0: none are left.
  std::size_t free_dropped(std::size_t slots) noexcept;
  /// So many slots, about, are yet to be freed.
  [[nodiscard]] std::size_t slots_dropped() const;
  /// Notes a clear. True if it is later than the ones before.
  bool clear(Version version);
  [[nodiscard]] Version cleared() const { return cleared_; }

  /// Bytes that count against the capacity.
  [[nodiscard]] std::size_t bytes() const {
    return index_.bytes() + block_bytes_ + stub_bytes_within_capacity() + dropped_bytes_;
  }
  [[nodiscard]] std::size_t reserve_bytes() const { return loan_ + unsent_.bytes(); }
  [[nodiscard]] std::size_t bytes_in_arena() const;
  [[nodiscard]] std::size_t stubs() const { return stubs_.size(); }
  /// No stub is older but for those that are kept for peers; zero: there is none.
  [[nodiscard]] Hlc oldest_stub() const { return stubs() == 0 ? Hlc{} : std::max(oldest_, threshold_); }
  [[nodiscard]] const Origins& origins() const { return origins_; }
  static constexpr std::size_t write_lines = 3;

  // -- Streaming -------------------------------------------------------------------------------------

  [[nodiscard]] const ChangeRing& ring() const { return ring_; }
  [[nodiscard]] UnsentValues& unsent() { return unsent_; }
  /// Returns the value to send for a slot: `block`, or for a stub its unsent value. Null: there is none that may be served.
  [[nodiscard]] const Block* value_to_send(const Meta& meta, const Block* block, WallMs now) const;
  Drained drain(std::uint64_t& next, std::uint64_t end, Changes which, std::size_t& bytes, WallMs now,
                std::vector<Outgoing>& out);

  /// One that a scan meets; no cell: a stub.
  struct Slot {
    Place place;
    Meta meta;
    Index::Cell cell{};
  };
  /// Puts the slots from a place on into `slots`: the entries of about `count` cells, and stubs of one bucket. Returns the
  /// place to go on from; Place{}: that was all.
  Place list_slots(Place from, std::size_t count, std::vector<Slot>& slots) const;

  /// One call of `Store::walk`.
  struct ScanStep {
    WallMs now;
    Hlc doubtful;       ///< Values as of this or before are left out.
    std::size_t bytes;  ///< Room that is left in `out`.
    std::vector<Outgoing>& out;
    std::vector<Slot> slots{};  ///< Those looked at last.
    std::size_t looks = 0;      ///< How many were looked at, roughly, since the lock was taken.
  };
  /// Goes on where another walk, which had `visited` so much, left the shard of this number.
  [[nodiscard]] Scan::Visit begin_visit(const Visited& visited, std::size_t number) const;
  /// True when this shard has been walked through.
  bool scan(Scan& scan, Scan::Visit& visit, ScanStep& step);
  /// Adds the floors that rose since the walk began to those that it missed.
  void end_visit(Scan& scan, Scan::Visit& visit) const;

  // -- Inspection ------------------------------------------------------------------------------------

  /// Checks every invariant. Names the first that does not hold; empty: all do.
  [[nodiscard]] std::string_view check() const;

  std::uint64_t evictions = 0, expirations = 0, stubs_dropped = 0, turned_away = 0, scanned = 0;
  std::atomic<std::uint64_t> misses{0};

 private:
  /// Tables of a life that is over. New readers cannot reach them.
  struct Dropped {
    std::unique_ptr<Index::Table> entries;
    std::size_t groups = 0;  // The first so many still have their blocks.
    StubTable stubs;
  };

  /// Which stubs may be forgotten; see shard_forgetting.cpp.
  enum class Forgets : std::uint8_t { acknowledged, closed, any };
  struct StubSample;

  /// Reads use the odd ticks, and writes the even ones in between.
  [[nodiscard]] static std::uint32_t next_tick(std::uint32_t tick) {
    return (tick + 2) & EvictionPolicy::tick_mask;
  }
  std::uint32_t count_tick();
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
    return closed_ ? find_stamp(*closed_, origin) : Hlc{~std::uint64_t{0}};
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
  void forget_at_once(const Stub& stub);
  void erase_stub(const StubTable::Spot& spot, const Stub& stub);
  Block* put_block(const Stub& write, const Known& known, BlockRef block, Use before, Streams who);
  std::uint32_t push_event(Place place, Hlc stamp, std::uint16_t origin, Streams who);
  void retire(Block* block);
  void drop_entry(const Index::Cell& cell, Place place);
  void forget_origins_past(WallMs now);
  void raise_gc_horizon(Origins::Row& row, Hlc to);
  void raise_threshold(Hlc to, Forgets which);
  Hlc trim_too_many(WallMs now, std::size_t added);
  void sift_next(WallMs now);
  void review_stubs(WallMs now);
  bool relieve_stubs(WallMs now);
  [[nodiscard]] StubSample sample_stubs(Forgets which, Hlc old) const;
  bool forget_oldest(StubSample& sample, std::size_t share, Forgets which, Hlc at_most);
  bool borrow(std::size_t bytes);
  void repay_loan();
  [[nodiscard]] Hlc end_of_stubs(WallMs ms) const;
  template <typename Live>
  std::size_t advance_hand(const Block* spare, WallMs now, Live live);
  void meet(const Index::Cell& cell, std::uint32_t tick);
  void note_time(WallMs now);
  void note_demand(const Known& known, bool is_needed_here);
  [[nodiscard]] bool has_many_unread() const;
  [[nodiscard]] bool goes_before(const Block& oldest, const Block* unread, WallMs now) const;
  [[nodiscard]] Index::Cell choose(MayGo which, const Block* spare, Sampling sampling, WallMs now);
  void keep_if_unsent(const Block& block, Place place);
  bool take_dead(const Block* spare, WallMs now);
  std::size_t move(const Index::Cell& cell);
  /// An entry came, or a clear may have ended some.
  void note_due(WallMs expires) {
    due_ = std::min(due_, expires);
    met_due_ = std::min(met_due_, expires);
  }

  [[nodiscard]] bool can_answer_from_ring(const ScanFilter& filter) const;
  bool scan_changes(const ScanFilter& filter, Scan::Visit& visit, ScanStep& step) const;
  bool scan_slots(const ScanFilter& filter, Scan::Visit& visit, ScanStep& step) const;
  void emit_scanned(const ScanFilter& filter, const Meta& meta, const Block* block, ScanStep& step) const;
  template <typename Filter>
  [[nodiscard]] bool is_last_before(const Known& known, std::uint64_t event, std::uint64_t end,
                                    Filter streams) const;

  // Members that readers look at. They share no cache line with members that writes change.
  alignas(64) std::atomic<std::uint64_t> cleared_at_{0};  // `cleared_` for readers, without its origin.
  std::atomic<bool> has_stubs_{false};
  EpochDomain& epochs_;
  Arena& arena_;
  const ShardOptions options_;
  Index index_;

  // Members that each write looks at, in `write_lines` cache lines.
  alignas(64) std::atomic<std::uint32_t> ticks_{1};
  std::size_t block_bytes_ = 0;
  std::size_t until_review_ = 0;  // bytes
  WallMs due_ = WallMs::max();    // No entry is dead before this,
  WallMs met_due_ =
      WallMs::max();  // nor one that came or that the hand has met since it was at the first group.
  std::unique_ptr<EvictionPolicy> policy_;
  std::shared_ptr<const Owners> owners_;
  static constexpr std::uint32_t whole_share = 65'536;
  std::uint32_t unread_share_ = whole_share;  // of the entries that the hand met lately
  std::uint32_t protection_ = 0;  // Number of arriving values against which idle entries are protected.
  std::atomic<std::size_t> groups_to_move_{0};  // in this round of compaction: the first so many
  std::size_t dropped_bytes_ = 0;               // of `dropped_` but for its blocks
  Origins origins_;
  ChangeRing ring_;
  std::vector<Confirming> confirmed_;  // By the numbers of cells; empty: no resync is under way.

  Hand hand_{index_.groups()};
  std::size_t dead_reach_ = 32;  // Groups that are worth going over for a dead entry.

  // Invariant: a key has an entry, or a stub, or neither.
  StubTable stubs_;
  std::size_t loan_ = 0;                  // Bytes of the reserve that the stubs may use beyond their budget.
  bool is_loan_due_ = false;              // The next trim checks whether the loan can be repaid.
  std::uint16_t counter_max_ = 0;         // No stub has a stamp with a higher one.
  Hlc oldest_;                            // No stub is stamped earlier,
  Hlc met_oldest_;                        // nor one that came or was kept since the sifting began.
  std::shared_ptr<const Stamps> closed_;  // null: no stub is kept for being unclosed
  std::shared_ptr<const Stamps> acknowledged_;  // Null: no peer has to acknowledge anything.
  Hlc threshold_;  // Stubs stamped up to here and up to `kept_above` of their origin are forgotten, and the floors say so.
  Place sifted_{};             // The buckets before this place have lost those up to the threshold,
  bool is_sifted_ = true;      // or all have.
  Hlc risen_;                  // The highest floor that rose since `trim_stubs` told of it.
  Hlc dropped_gc_horizon_;     // of origins whose number was freed early
  std::size_t round_ = 0;      // Groups that the hand has swept of this round.
  std::optional<Stub> clear_;  // the register of the last clear, which is never forgotten before its time
  std::size_t next_sample_at_ = 0;  // Number of stubs below which another sample is not worth taking.
  WallMs reviewed_at_{};

  Reserve& reserve_;
  UnsentValues unsent_{reserve_};
  TickHistory tick_history_;

  std::vector<Dropped> dropped_;
  Version cleared_;  // The latest clear: older versions are dead.
};

}  // namespace geolru::crdt
