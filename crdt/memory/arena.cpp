// crdt/memory/arena.cpp – allocates and frees blocks. Compaction is in arena_compaction.cpp, and the
// reuse of large blocks in arena_reuse.cpp.
#include "crdt/memory/arena.hpp"

#include <bit>
#include <cstring>
#include <new>
#include <span>
#include <utility>

#include "crdt/base/check.hpp"
#include "crdt/base/prefetch.hpp"
#include "crdt/memory/address_limit.hpp"
#include "crdt/memory/poison.hpp"
#include "crdt/memory/thread_number.hpp"

namespace geolru::crdt {

namespace {

constexpr std::size_t link_bytes = 8;  // of a free block; its first two hold the offset of the next
constexpr std::size_t prefetched_bytes_max = 1'280;
constexpr unsigned range_log2_max = 42;
static_assert(range_log2_max - home_log2_bias < 32);

/// A smaller cache takes its blocks from the heap: a slab for each size would be many times its capacity.
constexpr std::size_t capacity_in_range_min = 1024 * 1024;

unsigned range_log2_for(std::size_t capacity) {
  if (capacity < capacity_in_range_min) return 0;
  const std::size_t least = 8 * huge_page_bytes;
  const std::size_t most = (std::size_t{1} << range_log2_max) / 4;
  return static_cast<unsigned>(std::bit_width(std::clamp(capacity, least, most) * 4 - 1));
}

/// Some 64 areas at least, of up to a huge page. A small cache has more, so that compaction moves fewer full
/// slabs along with the partly used ones.
unsigned area_log2_for(std::size_t capacity) {
  const std::size_t areas = capacity < 16 * huge_page_bytes ? 256 : 64;
  const auto log2 = static_cast<unsigned>(std::bit_width(capacity / areas | 1)) - 1;
  return std::clamp(log2, slab_log2, static_cast<unsigned>(std::bit_width(huge_page_bytes)) - 1);
}

}  // namespace

Arena* Arena::make(std::size_t capacity_bytes) {
  if (capacity_bytes >= capacity_in_range_min) require_address_space(capacity_bytes);
  return new Arena{capacity_bytes};
}

Arena::Arena(std::size_t capacity_bytes)
    : capacity_{capacity_bytes},
      range_{range_log2_for(capacity_bytes)},
      area_log2_{area_log2_for(capacity_bytes)},
      stripe_count_{std::clamp(std::bit_floor(capacity_bytes / stripe_share), std::size_t{1}, stripes_max)},
      stripes_{std::make_unique<Stripe[]>(stripe_count_)},
      slabs_{make_slabs(range_.size() / 2 >> slab_log2)},
      paged_{make_slabs(range_.size() / 2 >> paged_log2)},
      areas_(range_.size() / 2 >> area_log2_) {
  if (range_.size() == 0) return;
  new (range_.begin()) Owner{this};
}

Arena::~Arena() {
  if (range_.size() == 0) return;
  unpoison(range_.begin(), areas_end_ * area_bytes());
  unpoison(first_paged(), paged_end_ << paged_log2);
  for (std::size_t number = 1; range_.is_sparse() && number < areas_end_; ++number) {
    if (areas_[number].is_held) range_.close(range_.begin() + number * area_bytes(), area_bytes());
  }
}

void Arena::abandon() noexcept {
  is_abandoned_.store(true, std::memory_order_relaxed);
  if (is_of_this_process()) release_warm_above(0);
  drop_holder();
}

[[gnu::noinline]] void Arena::drop_holder() noexcept {
  if (holders_.fetch_sub(1, std::memory_order_acq_rel) == 1) delete this;
}

Arena& Arena::of(const void* block, Home home) {
  const unsigned log2 = static_cast<unsigned>(home) + home_log2_bias;
  return *reinterpret_cast<const Owner*>(AddressRange::begin_of(block, log2))->arena;
}

void* Arena::allocate(std::size_t bytes, Home& home) {
  void* const memory = range_.size() != 0 ? allocate(bytes, home, false) : nullptr;
  return memory != nullptr ? memory : allocate_after_failure(bytes, home);
}

[[gnu::noinline]] void* Arena::allocate_after_failure(std::size_t bytes, Home& home) {
  if (warm_bytes() != 0) {
    release_warm_above(0);
    if (void* const memory = allocate(bytes, home, false)) return memory;
  }
  // There are no addresses, or all are in use, for blocks that others still refer to perhaps.
  home = Home::heap;
  void* const on_heap = ::operator new(std::max(bytes, SizeClass::bytes_min), std::nothrow);
  if (on_heap == nullptr) throw_out_of_memory();
  return on_heap;
}

void* Arena::allocate(std::size_t bytes, Home& home, bool any_stripe) noexcept {
  home = is_mapped(bytes) ? Home::mapped : Home{static_cast<std::uint8_t>(range_.log2() - home_log2_bias)};
  if (bytes <= SizeClass::bytes_max) return allocate_in_slab(SizeClass::of(bytes), any_stripe);
  return allocate_paged(bytes);
}

void Arena::free(void* memory, Home home, std::size_t bytes) noexcept {
  if (home == Home::heap) return ::operator delete(memory);
  if (home == Home::mapped) return free_mapped(memory, bytes);
  Arena& arena = of(memory, home);
  if (!arena.is_of_this_process()) return;
  bytes <= SizeClass::bytes_max ? arena.free_in_slab(memory) : arena.free_slot(memory, bytes);
}

std::size_t Arena::allocated_bytes() const {
  std::size_t bytes = allocated_beside_.load(std::memory_order_relaxed);
  for (const Stripe& stripe : std::span{stripes_.get(), stripe_count_})
    bytes += stripe.allocated.load(std::memory_order_relaxed);
  return bytes;
}

// -- In slabs ----------------------------------------------------------------------------------------

void* Arena::allocate_in_slab(SizeClass size_class, bool any_stripe) noexcept {
  const std::size_t own = ThreadNumber::get() & (stripe_count_ - 1);
  {
    Stripe& stripe = stripes_[own];
    const Lock lock{stripe.mutex};
    if (void* const memory = take_from_partial(stripe, size_class)) [[likely]]
      return memory;
  }
  return allocate_elsewhere(size_class, own, any_stripe);
}

/// Called if the stripe `own` has no free block of this size.
[[gnu::noinline]] void* Arena::allocate_elsewhere(SizeClass size_class, std::size_t own,
                                                  bool any_stripe) noexcept {
  for (std::size_t i = 1; any_stripe && i < stripe_count_; ++i) {
    Stripe& stripe = stripes_[(own + i) & (stripe_count_ - 1)];
    const Lock lock{stripe.mutex};
    if (void* const memory = take_from_partial(stripe, size_class)) return memory;
  }
  Stripe& stripe = stripes_[own];
  const Lock lock{stripe.mutex};
  // A partly used slab of every class would exceed the bound on a small cache's memory. So a block may lie in a
  // class that is up to an eighth larger. No compaction sees that waste.
  if (excess_bytes() > capacity_ / 8 + partial_slabs_bytes + pinned_bytes()) {
    for (unsigned larger = size_class.number() + 1;
         larger < SizeClass::count && class_sizes[larger] <= size_class.bytes() * 9 / 8; ++larger) {
      if (void* const memory = take_from_partial(stripe, SizeClass{larger})) return memory;
    }
  }
  Slab* const slab = take_slab(size_class, own);
  if (slab == nullptr) return nullptr;
  shed_warm();
  stripe.partial_slabs[size_class.number()].push(*slab);
  return take_block(stripe, *slab);
}

void* Arena::take_from_partial(Stripe& stripe, SizeClass size_class) noexcept {
  SlabList& partial_slabs = stripe.partial_slabs[size_class.number()];
  while (Slab* const slab = partial_slabs.front()) {
    if (!is_in_leaving_area(*slab)) return take_block(stripe, *slab);
    partial_slabs.remove(*slab);
  }
  return nullptr;
}

std::byte* Arena::next_block(const Slab& slab) {
  return slab.memory + (slab.free_block != Slab::none ? slab.free_block * link_bytes
                                                      : std::size_t{slab.carved} * slab.block_bytes);
}

/// A block of a slab that is listed.
void* Arena::take_block(Stripe& stripe, Slab& slab) noexcept {
  const std::size_t bytes = slab.block_bytes;
  SlabList& partial_slabs = stripe.partial_slabs[slab.size_class];
  std::byte* const memory = next_block(slab);
  if (slab.free_block != Slab::none) {
    std::memcpy(&slab.free_block, memory, sizeof slab.free_block);
  } else {
    ++slab.carved;
  }
  const auto used = static_cast<std::uint16_t>(slab.used.load(std::memory_order_relaxed) + 1);
  slab.used.store(used, std::memory_order_relaxed);
  if (used == slab.blocks) partial_slabs.remove(slab);
  stripe.allocated.store(stripe.allocated.load(std::memory_order_relaxed) + bytes, std::memory_order_relaxed);
  unpoison(memory, bytes);
  // The next block was last used long ago, and a lock that is taken after the copy waits for all of its
  // lines.
  if (const Slab* const next = partial_slabs.front())
    prefetch(next_block(*next), std::min(bytes - 1, prefetched_bytes_max));
  return memory;
}

void Arena::free_in_slab(void* memory) noexcept {
  const auto offset = static_cast<std::size_t>(static_cast<std::byte*>(memory) - range_.begin());
  Slab& slab = slabs_[offset / slab_bytes];
  Stripe& stripe = stripes_[slab.stripe];
  {
    const Lock lock{stripe.mutex};
    GEOLRU_CHECK(slab.used.load(std::memory_order_relaxed) != 0);
    std::memcpy(memory, &slab.free_block, sizeof slab.free_block);
    poison(static_cast<std::byte*>(memory) + link_bytes, slab.block_bytes - link_bytes);
    slab.free_block = static_cast<std::uint16_t>(offset % slab_bytes / link_bytes);
    stripe.allocated.store(stripe.allocated.load(std::memory_order_relaxed) - slab.block_bytes,
                           std::memory_order_relaxed);
    const auto used = static_cast<std::uint16_t>(slab.used.load(std::memory_order_relaxed) - 1);
    slab.used.store(used, std::memory_order_relaxed);
    SlabList& partial_slabs = stripe.partial_slabs[slab.size_class];
    if (used != 0) {
      if (!slab.is_listed && !is_in_leaving_area(slab)) partial_slabs.push(slab);
      return;
    }
    if (slab.is_listed) partial_slabs.remove(slab);
    give_slab(slab);
  }
  drop_holder();
}

/// Takes a free slab from the first area that has one, so that later areas become empty. Returns null if the
/// system has no memory.
[[gnu::noinline]] Slab* Arena::take_slab(SizeClass size_class, std::size_t stripe) noexcept {
  const Lock lock{mutex_};
  const auto has_space = [&](const Area& area) {
    return area.is_held && area.free_slabs != 0 && !area.is_leaving.load(std::memory_order_relaxed);
  };
  while (first_with_space_ < areas_end_ && !has_space(areas_[first_with_space_])) ++first_with_space_;
  if (first_with_space_ == areas_end_ && !reopen_area() && !hold_area()) return nullptr;
  Area& area = areas_[first_with_space_];
  if (area.free_slabs == all_slabs()) --empty_areas_;
  const auto at = static_cast<std::size_t>(std::countr_zero(area.free_slabs));
  area.free_slabs &= area.free_slabs - 1;
  Slab& slab = slabs_[first_with_space_ * slabs_per_area() + at];
  slab.free_block = Slab::none;
  slab.carved = 0;
  slab.size_class = static_cast<std::uint8_t>(size_class.number());
  slab.stripe = static_cast<std::uint8_t>(stripe);
  slab.block_bytes = static_cast<std::uint16_t>(size_class.bytes());
  slab.blocks = static_cast<std::uint16_t>(slab_bytes / size_class.bytes());
  slab.area = static_cast<std::uint32_t>(first_with_space_);
  slab.memory = range_.begin() + number_of(slab) * slab_bytes;
  holders_.fetch_add(1, std::memory_order_relaxed);
  return &slab;
}

/// Reuses a pinned area that is at least half free, in preference to asking the system for another. Makes it
/// the first area with free slabs.
bool Arena::reopen_area() noexcept {
  if (pinned_bytes() == 0) return false;
  for (std::size_t number = 1; number < areas_end_; ++number) {
    Area& area = areas_[number];
    const auto free_slabs = static_cast<std::size_t>(std::popcount(area.free_slabs));
    if (!area.is_pinned || 2 * free_slabs < slabs_per_area()) continue;
    area.is_pinned = false;
    area.is_leaving.store(false, std::memory_order_relaxed);
    pinned_.fetch_sub(area_bytes(), std::memory_order_relaxed);
    first_with_space_ = number;
    return true;
  }
  return false;
}

/// Obtains memory for the first area that has none, and makes it the first area with free slabs.
bool Arena::hold_area() noexcept {
  std::size_t number = areas_end_;
  for (std::size_t each = 1; given_areas_ != 0 && number == areas_end_; ++each) {
    if (!areas_[each].is_held) number = each;
  }
  if (number == areas_.size()) return false;
  std::byte* const first = range_.begin() + number * area_bytes();
  if (!range_.open(first, area_bytes(), area_bytes() == huge_page_bytes)) return false;
  held_.fetch_add(area_bytes(), std::memory_order_relaxed);
  poison(first, area_bytes());
  number == areas_end_ ? ++areas_end_ : --given_areas_;
  areas_[number].is_held = true;
  areas_[number].free_slabs = all_slabs();
  ++empty_areas_;
  first_with_space_ = number;
  return true;
}

[[gnu::noinline]] void Arena::give_slab(Slab& slab) noexcept {
  const Lock lock{mutex_};
  const std::size_t number = slab.area;
  Area& area = areas_[number];
  area.free_slabs |= 1U << (number_of(slab) % slabs_per_area());
  first_with_space_ = std::min(first_with_space_, number);
  if (area.free_slabs != all_slabs()) return;
  ++empty_areas_;
  if (empty_areas_ > empty_areas_max() || area.is_leaving.load(std::memory_order_relaxed))
    give_area(area, number);
}

/// Back to the system.
void Arena::give_area(Area& area, std::size_t number) noexcept {
  range_.close(range_.begin() + number * area_bytes(), area_bytes());
  if (std::exchange(area.is_pinned, false)) pinned_.fetch_sub(area_bytes(), std::memory_order_relaxed);
  area.is_leaving.store(false, std::memory_order_relaxed);
  area.is_held = false;
  --empty_areas_;
  ++given_areas_;
  held_.fetch_sub(area_bytes(), std::memory_order_relaxed);
}

// -- In slots ----------------------------------------------------------------------------------------

unsigned Arena::paged_class_of(std::size_t bytes) {
  const auto pages = static_cast<unsigned>(pages_for(bytes));
  const auto shift = static_cast<unsigned>(std::bit_width(pages - 1)) - 3;
  return shift * 4 + ((pages - 1) >> shift) - 4;
}

std::size_t Arena::pages_of(unsigned paged_class) {
  return std::size_t{paged_class % 4 + 5} << paged_class / 4;
}

std::uint64_t Arena::all_slots(unsigned paged_class) {
  return (std::uint64_t{1} << paged_slab_bytes / (pages_of(paged_class) * page_bytes)) - 1;
}

/// Returns a slot without resident pages, or an empty block if the system has no memory.
PagedBlock Arena::take_slot(std::size_t bytes) noexcept {
  const unsigned paged_class = paged_class_of(bytes);
  const std::size_t slot_bytes = pages_of(paged_class) * page_bytes;
  const Lock lock{mutex_};
  SlabList& partial_slabs = partial_paged_[paged_class];
  if (partial_slabs.front() == nullptr) add_paged(paged_class);
  Slab* const slab = partial_slabs.front();
  if (slab == nullptr) return {};
  const auto at = static_cast<std::size_t>(std::countr_zero(slab->free_slots));
  slab->free_slots &= slab->free_slots - 1;
  if (slab->free_slots == 0) partial_slabs.remove(*slab);
  return {.memory = memory_of_paged(*slab) + at * slot_bytes, .room = slot_bytes};
}

[[gnu::noinline]] void Arena::free_slot(void* memory, std::size_t bytes) noexcept {
  auto* const first = static_cast<std::byte*>(memory);
  const Slab& slab = paged_[static_cast<std::size_t>(first - first_paged()) >> paged_log2];
  free_paged({.memory = first, .bytes = footprint(bytes), .room = pages_of(slab.size_class) * page_bytes});
}

void Arena::give_slot(const PagedBlock& block) noexcept {
  // Before anybody else may have it.
  AddressRange::give_back(block.memory, block.room);
  const auto offset = static_cast<std::size_t>(block.memory - first_paged());
  Slab& slab = paged_[offset >> paged_log2];
  bool is_empty = false;
  {
    const Lock lock{mutex_};
    const std::uint64_t slot = std::uint64_t{1} << (offset % paged_slab_bytes) / block.room;
    GEOLRU_CHECK((slab.free_slots & slot) == 0);
    slab.free_slots |= slot;
    if (!slab.is_listed) partial_paged_[slab.size_class].push(slab);
    is_empty = slab.free_slots == all_slots(slab.size_class);
    if (is_empty) {
      // Where pages are larger than `page_bytes`, two slots may share one, which neither gave back.
      if (range_.is_sparse() || AddressRange::system_page() > page_bytes)
        range_.close(memory_of_paged(slab), paged_slab_bytes);
      partial_paged_[slab.size_class].remove(slab);
      free_paged_.push(slab);
    }
  }
  if (is_empty) drop_holder();
}

/// None where no addresses are left.
void Arena::add_paged(unsigned paged_class) noexcept {
  Slab* slab = free_paged_.front();
  if (slab != nullptr) {
    if (range_.is_sparse() && !range_.open(memory_of_paged(*slab), paged_slab_bytes, false)) return;
    free_paged_.remove(*slab);
  } else {
    if (paged_end_ * paged_slab_bytes == range_.size() / 2) return;
    if (!range_.open(memory_of_paged(paged_[paged_end_]), paged_slab_bytes, false)) return;
    slab = &paged_[paged_end_++];
    poison(memory_of_paged(*slab), paged_slab_bytes);
  }
  slab->size_class = static_cast<std::uint8_t>(paged_class);
  slab->free_slots = all_slots(paged_class);
  partial_paged_[paged_class].push(*slab);
  holders_.fetch_add(1, std::memory_order_relaxed);
}

// -- By themselves -----------------------------------------------------------------------------------

/// Returns a mapping without resident pages, or an empty block if the system has no memory. The mapping has a
/// quarter more room than `bytes`, so that a larger value can reuse it.
PagedBlock Arena::map_block(std::size_t bytes) noexcept {
  const std::size_t room = pages_for(bytes + bytes / 4) * page_bytes;
  auto* const memory = static_cast<std::byte*>(map_pages(room, Pages::small_on_demand));
  if (memory == nullptr) return {};
  holders_.fetch_add(1, std::memory_order_relaxed);
  poison(memory, room);
  return {.memory = memory, .room = room};
}

void Arena::unmap_block(const PagedBlock& block) noexcept {
  unpoison(block.memory, block.room);
  unmap_pages(block.memory, block.room);
}

[[gnu::noinline]] void Arena::free_mapped(void* memory, std::size_t bytes) noexcept {
  MappedHeader* const header = static_cast<MappedHeader*>(memory) - 1;
  Arena& arena = *header->arena;
  const PagedBlock block{
      .memory = reinterpret_cast<std::byte*>(header), .bytes = footprint(bytes), .room = header->room};
  arena.is_of_this_process() ? arena.free_paged(block) : unmap_block(block);
}

bool Arena::is_consistent() const {
  std::size_t allocated = allocated_beside_.load(std::memory_order_relaxed);
  std::size_t held = allocated;
  bool is_sound = true;
  for (std::size_t number = 1; number < areas_end_; ++number) {
    const Area& area = areas_[number];
    if (!area.is_held) continue;
    held += area_bytes();
    allocated += live_bytes(number);
    for (std::size_t at = 0; at < slabs_per_area(); ++at) {
      const Slab& slab = slabs_[number * slabs_per_area() + at];
      const std::size_t used = slab.used.load(std::memory_order_relaxed);
      const bool is_free = (area.free_slabs >> at & 1) != 0;
      const bool has_space = SizeClass{slab.size_class}.fits(used + 1);
      is_sound = is_sound && is_free == (used == 0) && (is_free || used <= slab.carved) &&
                 (!slab.is_listed || (!is_free && has_space));
    }
  }
  return is_sound && allocated == allocated_bytes() && held == held_without_warm();
}

}  // namespace geolru::crdt
