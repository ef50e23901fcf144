// crdt/memory/arena_reuse.cpp – keeps freed blocks of whole pages warm, reuses them, and limits their memory.
//
// Warm blocks use only memory that nothing else needs: whenever the arena grows, it releases those that exceed
// `warm_limit`. So they cannot raise the peak of the resident memory above the ceiling of that limit.
#include <algorithm>
#include <new>

#include "crdt/memory/arena.hpp"
#include "crdt/memory/poison.hpp"

namespace geolru::crdt {

namespace {

/// Warm blocks take at most this part of the capacity, and at most `warm_bytes_max`.
constexpr std::size_t warm_part = 16;
constexpr std::size_t warm_bytes_max = 32 * 1024 * 1024;
/// Warm blocks may raise the cache's memory above the capacity by at most this part of it.
constexpr std::size_t warm_ceiling_part = 12;

}  // namespace

/// Returns the bytes that warm blocks may take now. The limit is 0 once the last block of whole pages is freed,
/// because an empty store is not swept.
std::size_t Arena::warm_limit() const {
  if (allocated_beside_.load(std::memory_order_relaxed) == 0 || is_abandoned_.load(std::memory_order_relaxed))
    return 0;
  const std::size_t ceiling = capacity_ + capacity_ / warm_ceiling_part;
  const std::size_t needed = held_without_warm() + held_by_owner_.load(std::memory_order_relaxed);
  return std::min({capacity_ / warm_part, warm_bytes_max, ceiling - std::min(ceiling, needed)});
}

/// Returns a warm block that has room for `bytes`, without its pages beyond them. Returns an empty block if none
/// fits.
PagedBlock Arena::take_warm(std::size_t bytes) noexcept {
  // Unused room costs addresses. A slot and a mapping are freed differently, so neither serves as the other.
  const std::size_t room_max = is_mapped(bytes) ? bytes / 2 * 3 : std::min(bytes / 2 * 3, paged_bytes_max);
  const std::optional<PagedBlock> warm = warm_.take(bytes, room_max, warm_limit());
  if (!warm) return {};
  if (warm->bytes > bytes) AddressRange::give_back(warm->memory + bytes, warm->room - bytes);
  return *warm;
}

[[gnu::noinline]] void* Arena::allocate_paged(std::size_t bytes) noexcept {
  const std::size_t held = footprint(bytes);
  PagedBlock block = take_warm(held);
  if (block.memory == nullptr) block = is_mapped(bytes) ? map_block(held) : take_slot(held);
  if (block.memory == nullptr) return nullptr;
  held_.fetch_add(held, std::memory_order_relaxed);
  allocated_beside_.fetch_add(held, std::memory_order_relaxed);
  if (block.bytes < held) {
    shed_warm();
    AddressRange::populate(block.memory + block.bytes, held - block.bytes);
  }
  unpoison(block.memory, held);
  if (!is_mapped(bytes)) return block.memory;
  return new (block.memory) MappedHeader{this, block.room} + 1;
}

[[gnu::noinline]] void Arena::free_paged(const PagedBlock& block) noexcept {
  // Once the block is listed, another thread may release it, and with it the last holder of the arena.
  holders_.fetch_add(1, std::memory_order_relaxed);
  poison(block.memory, block.bytes);
  held_.fetch_sub(block.bytes, std::memory_order_relaxed);
  allocated_beside_.fetch_sub(block.bytes, std::memory_order_relaxed);
  const std::optional<PagedBlock> unwanted = block.bytes <= warm_limit() ? warm_.add(block) : block;
  if (unwanted) release(*unwanted);
  shed_warm();
  drop_holder();
}

void Arena::sweep(WallMs now) noexcept {
  warm_.age(now);
  release_warm_above(std::min(warm_limit(), allocated_beside_.load(std::memory_order_relaxed) / 2));
}

/// Releases the warm blocks that exceed the limit. Called when the limit may have fallen.
void Arena::shed_warm() noexcept {
  const std::size_t limit = warm_limit();
  if (warm_.bytes() > limit) release_warm_above(limit);
}

/// Also releases the expired blocks. The caller must not hold `mutex_`.
void Arena::release_warm_above(std::size_t limit) noexcept {
  while (const std::optional<PagedBlock> block = warm_.take_surplus(limit)) release(*block);
}

/// Gives a block's pages back to the system.
void Arena::release(const PagedBlock& block) noexcept {
  if (!is_mapped(block.room)) return give_slot(block);
  unmap_block(block);
  drop_holder();
}

}  // namespace geolru::crdt
