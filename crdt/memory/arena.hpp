// crdt/memory/arena.hpp – memory in which the blocks of one cache live. Thread-safe.
// A cache can move any block, so its memory can be compacted: what is held stays near what is
// allocated, also when the sizes of values change. Three kinds of blocks:
// - up to 16 KiB: in slabs of 64 KiB, each of one size class, as in Bonwick 1994. Slabs lie in areas of up to
//   a huge page,
//   which are given back to the system whole; compaction empties the emptiest areas.
// - up to 256 KiB: in slots of whole pages, which are given back one by one. Only addresses are lost between
//   them.
// - larger ones are mapped by themselves.
// Some freed blocks of the last two kinds stay resident for reuse; see arena_reuse.cpp.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "crdt/base/mutex.hpp"
#include "crdt/memory/address_range.hpp"
#include "crdt/memory/size_class.hpp"
#include "crdt/memory/slab.hpp"
#include "crdt/memory/table_pages.hpp"
#include "crdt/memory/warm_blocks.hpp"

namespace geolru::crdt {

/// Where a block lies, as stored in its header: on the heap, in a mapping of its own, or in an arena. Any
/// other value is the log2 of that arena's range, less `home_log2_bias` so that it fits into five bits.
enum class Home : std::uint8_t { heap = 0, mapped = 1 };
inline constexpr unsigned home_log2_bias = 16;

class Arena {
 public:
  /// Its owner calls `abandon` in the end. Throws std::bad_alloc.
  [[nodiscard]] static Arena* make(std::size_t capacity_bytes);
  /// The owner is done with the arena, which deletes itself once its last block is freed.
  void abandon() noexcept;

  struct Abandon {
    void operator()(Arena* arena) const { arena->abandon(); }
  };
  using Owned = std::unique_ptr<Arena, Abandon>;

  /// Memory for `bytes`, aligned to eight. Throws std::bad_alloc, changing nothing.
  [[nodiscard]] void* allocate(std::size_t bytes, Home& home);
  /// Takes back what `allocate` gave for so many bytes, on any thread, also after `abandon`. In a child
  /// process it frees nothing of the parent's: another thread of the parent may have held a lock of the
  /// arena's at the fork.
  static void free(void* memory, Home home, std::size_t bytes) noexcept;
  /// Called in a child process before it calls anything else here.
  static void after_fork_in_child() noexcept { process_.fetch_add(1, std::memory_order_relaxed); }

  /// Bytes that a block of `bytes` takes up.
  [[nodiscard]] static constexpr std::size_t footprint(std::size_t bytes) {
    if (bytes <= SizeClass::bytes_max) return SizeClass::of(bytes).bytes();
    return pages_for(bytes + (is_mapped(bytes) ? sizeof(MappedHeader) : 0)) * page_bytes;
  }
  /// Footprints of all blocks.
  [[nodiscard]] std::size_t allocated_bytes() const;
  /// Bytes held from the system for blocks, including `warm_bytes`.
  [[nodiscard]] std::size_t held_bytes() const { return held_without_warm() + warm_bytes(); }
  /// Bytes of freed blocks above 16 KiB that stay resident for reuse.
  [[nodiscard]] std::size_t warm_bytes() const { return warm_.bytes(); }
  /// Gives back the warm blocks that were not reused for a second or two, and those that exceed half of the
  /// allocated blocks above 16 KiB. The owner calls it periodically.
  void sweep(WallMs now) noexcept;
  /// Bytes of areas that could not be emptied, since callers still refer to blocks in them.
  [[nodiscard]] std::size_t pinned_bytes() const { return pinned_.load(std::memory_order_relaxed); }

  /// Returns where the owner's index tables should lie, or null if the capacity is too small for huge pages.
  [[nodiscard]] TablePages* table_pages() {
    return capacity_ >= TablePages::capacity_min ? &table_pages_ : nullptr;
  }

  // -- Compaction ------------------------------------------------------------------------------------
  // The owner asks whether a round is needed, begins it, moves each of its blocks that is leaving,
  // and ends the round. The owner serialises these calls, except for `is_leaving` and `allocate_to_move`.

  /// Returns whether the arena's memory plus `held_beside`, which the owner uses for other things, exceeds
  /// the capacity, and too much of the arena's memory is unused. Called periodically. Backs off after rounds
  /// that gained nothing. Compaction ignores warm blocks, which give way by themselves.
  [[nodiscard]] bool should_compact(std::size_t held_beside);
  /// Begins a round by choosing the emptiest areas. Nothing more is allocated in them.
  void begin_compaction(std::size_t held_beside) noexcept;
  /// Returns whether the held memory is so near its bound that the round must hurry.
  [[nodiscard]] bool is_tight() const {
    return held_without_warm() > held_tight_.load(std::memory_order_relaxed);
  }
  /// Returns by how much the unused memory exceeds about a tenth of the capacity, while a round is under way
  /// that may release it. Otherwise returns 0.
  [[nodiscard]] std::size_t compaction_lag() const { return is_compacting() ? lag_of_round() : 0; }
  [[nodiscard]] bool is_compacting() const { return is_compacting_.load(std::memory_order_acquire); }
  /// Whether a block should be moved.
  [[nodiscard]] bool is_leaving(const void* block) const {
    const std::uintptr_t offset =
        reinterpret_cast<std::uintptr_t>(block) - reinterpret_cast<std::uintptr_t>(range_.begin());
    const std::size_t area = offset >> area_log2_;
    return area < areas_.size() && areas_[area].is_leaving.load(std::memory_order_relaxed);
  }
  /// Like `allocate`, for a block that is being moved. Prefers a free block of any stripe to a new slab.
  /// Returns null if the system has no memory.
  [[nodiscard]] void* allocate_to_move(std::size_t bytes, Home& home) noexcept {
    return allocate(bytes, home, true);
  }
  /// Ends a round. Chosen areas that still have blocks remain leaving, and count as pinned until they are
  /// empty or needed again.
  void end_compaction() noexcept;

  /// Whether all records agree with each other, for `StoreCore::check`. No other thread may use the arena.
  [[nodiscard]] bool is_consistent() const NOT_CHECKED;

  Arena(const Arena&) = delete;
  Arena& operator=(const Arena&) = delete;

 private:
  /// Blocks of threads that share a lock. Each slab belongs to one stripe.
  struct alignas(64) Stripe {
    UnnotedMutex mutex;  // taken before `mutex_`
    /// Slabs with free blocks, by size class. Slabs of leaving areas are removed lazily.
    std::array<SlabList, SizeClass::count> partial_slabs GUARDED_BY(mutex);
    std::atomic<std::size_t> allocated{0};  // bytes; written under the mutex
  };
  struct Area {
    std::uint32_t free_slabs = 0;  // a bit for each
    bool is_held = false;
    bool is_pinned = false;  // It was still leaving at the end of a round.
    std::atomic<bool> is_leaving{false};
  };
  /// Stands before a block that is mapped by itself.
  struct MappedHeader {
    Arena* arena;
    std::size_t room;  // Size of the mapping.
  };
  /// The first bytes of the range.
  struct Owner {
    Arena* arena;
  };

  /// Maximum size of the empty areas that are kept for later allocations. One area is always allowed.
  static constexpr std::size_t empty_bytes_max = 512 * 1024;
  /// Each size class has a slab that is partly used, which no compaction fills. A small cache tolerates up to
  /// this much more unused memory for them.
  static constexpr std::size_t partial_slabs_bytes = 1'536 * 1024;
  static constexpr std::size_t stripe_share = 64 * 1024 * 1024;  // of the capacity, for each stripe
  static constexpr std::size_t stripes_max = 8;
  // Slots of whole pages: four sizes to a doubling.
  static constexpr unsigned paged_log2 = 20;  // of a slab of these
  static constexpr std::size_t paged_slab_bytes = std::size_t{1} << paged_log2;
  static constexpr std::size_t paged_bytes_max = 256 * 1024;
  static constexpr unsigned paged_classes = 16;

  explicit Arena(std::size_t capacity_bytes);
  ~Arena();

  [[nodiscard]] static constexpr std::size_t pages_for(std::size_t bytes) {
    return (bytes + page_bytes - 1) / page_bytes;
  }
  [[nodiscard]] static constexpr bool is_mapped(std::size_t bytes) { return bytes > paged_bytes_max; }
  [[nodiscard]] static unsigned paged_class_of(std::size_t bytes);
  [[nodiscard]] static std::size_t pages_of(unsigned paged_class);
  /// A bit for each slot of a slab.
  [[nodiscard]] static std::uint64_t all_slots(unsigned paged_class);
  [[nodiscard]] static Arena& of(const void* block, Home home);

  [[nodiscard]] void* allocate(std::size_t bytes, Home& home, bool any_stripe) noexcept;
  [[nodiscard]] void* allocate_in_slab(SizeClass size_class, bool any_stripe) noexcept;
  [[nodiscard]] void* take_from_partial(Stripe& stripe, SizeClass size_class) noexcept REQUIRES(stripe.mutex);
  [[nodiscard]] void* allocate_elsewhere(SizeClass size_class, std::size_t own, bool any_stripe) noexcept;
  [[nodiscard]] static std::byte* next_block(const Slab& slab);
  [[nodiscard]] static void* take_block(Stripe& stripe, Slab& slab) noexcept REQUIRES(stripe.mutex);
  [[nodiscard]] void* allocate_after_failure(std::size_t bytes, Home& home);
  void free_in_slab(void* memory) noexcept;
  void free_slot(void* memory, std::size_t bytes) noexcept;
  static void free_mapped(void* memory, std::size_t bytes) noexcept;

  [[nodiscard]] PagedBlock take_slot(std::size_t bytes) noexcept;
  void give_slot(const PagedBlock& block) noexcept;
  [[nodiscard]] PagedBlock map_block(std::size_t bytes) noexcept;
  static void unmap_block(const PagedBlock& block) noexcept;

  [[nodiscard]] void* allocate_paged(std::size_t bytes) noexcept;
  void free_paged(const PagedBlock& block) noexcept;
  [[nodiscard]] std::size_t warm_limit() const;
  [[nodiscard]] PagedBlock take_warm(std::size_t bytes) noexcept;
  void shed_warm() noexcept;
  void release_warm_above(std::size_t limit) noexcept;
  void release(const PagedBlock& block) noexcept;

  [[nodiscard]] Slab* take_slab(SizeClass size_class, std::size_t stripe) noexcept;
  [[nodiscard]] bool reopen_area() noexcept REQUIRES(mutex_);
  [[nodiscard]] bool hold_area() noexcept REQUIRES(mutex_);
  void give_slab(Slab& slab) noexcept;
  void give_area(Area& area, std::size_t number) noexcept REQUIRES(mutex_);
  void add_paged(unsigned paged_class) noexcept REQUIRES(mutex_);
  void drop_holder() noexcept;

  [[nodiscard]] std::size_t number_of(const Slab& slab) const {
    return static_cast<std::size_t>(&slab - slabs_.get());
  }
  [[nodiscard]] bool is_in_leaving_area(const Slab& slab) const {
    return areas_[slab.area].is_leaving.load(std::memory_order_relaxed);
  }
  [[nodiscard]] std::size_t area_bytes() const { return std::size_t{1} << area_log2_; }
  [[nodiscard]] std::size_t empty_areas_max() const {
    return std::max<std::size_t>(empty_bytes_max >> area_log2_, 1);
  }
  [[nodiscard]] std::size_t slabs_per_area() const { return std::size_t{1} << (area_log2_ - slab_log2); }
  [[nodiscard]] std::uint32_t all_slabs() const {
    return static_cast<std::uint32_t>((std::uint64_t{1} << slabs_per_area()) - 1);
  }
  [[nodiscard]] std::byte* memory_of_paged(const Slab& slab) const {
    return first_paged() + (static_cast<std::size_t>(&slab - paged_.get()) << paged_log2);
  }
  [[nodiscard]] std::byte* first_paged() const { return range_.begin() + range_.size() / 2; }
  [[nodiscard]] std::size_t live_bytes(std::size_t area) const;
  [[nodiscard]] std::size_t held_without_warm() const { return held_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::size_t excess_bytes() const {
    const std::size_t held = held_without_warm();
    return held - std::min(held, allocated_bytes());
  }
  [[nodiscard]] std::size_t allowance_for_partial_slabs() const;
  [[nodiscard]] std::size_t excess_max() const;
  [[nodiscard]] std::size_t lag_of_round() const;
  [[nodiscard]] bool is_of_this_process() const {
    return made_in_ == process_.load(std::memory_order_relaxed);
  }

  static inline std::atomic<unsigned> process_{0};  // counts forks on the way to this process
  const unsigned made_in_ = process_.load(std::memory_order_relaxed);
  const std::size_t capacity_;
  AddressRange range_;  // areas in the first half, slabs of slots in the second
  TablePages table_pages_;
  const unsigned area_log2_;
  const std::size_t stripe_count_;
  const std::unique_ptr<Stripe[]> stripes_;
  const Slabs slabs_;  // by place
  const Slabs paged_;
  std::vector<Area> areas_;                       // The first has no slab, but the owner's name.
  std::atomic<std::size_t> holders_{1};           // the owner, and each slab and mapping in use
  std::atomic<std::size_t> held_{0};              // bytes, without warm blocks
  std::atomic<std::size_t> allocated_beside_{0};  // bytes of slots and of mapped blocks
  std::atomic<std::size_t> pinned_{0};

  // Also guards the areas, except for `is_leaving`, and the slabs of slots. No lock is taken under it.
  UnnotedMutex mutex_;
  std::size_t areas_end_ GUARDED_BY(mutex_) = 1;         // No area from here on was ever held.
  std::size_t first_with_space_ GUARDED_BY(mutex_) = 1;  // No area before has a free slab to hand out.
  std::size_t empty_areas_ GUARDED_BY(mutex_) = 0;       // that are held
  std::size_t given_areas_ GUARDED_BY(mutex_) = 0;       // that are not held any more
  std::array<SlabList, paged_classes> partial_paged_ GUARDED_BY(mutex_);
  std::size_t paged_end_ GUARDED_BY(mutex_) = 0;  // No slab from here on was ever used.
  SlabList free_paged_ GUARDED_BY(mutex_);

  // Of the owner.
  std::atomic<bool> is_compacting_{false};
  std::atomic<std::size_t> held_tight_{0};
  std::size_t excess_before_ = 0;  // the last round
  unsigned futile_rounds_ = 0;     // the last so many, up to a most
  std::atomic<unsigned> checks_to_skip_{0};
  std::atomic<std::size_t> excess_urgent_{0};  // Above it none is skipped.
  std::atomic<std::size_t> held_by_owner_{0};  // The last `held_beside` of `should_compact`.
  std::atomic<bool> is_abandoned_{false};

  alignas(64) WarmBlocks warm_;
};

}  // namespace geolru::crdt
