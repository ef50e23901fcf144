#include "crdt/memory/warm_blocks.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace geolru::crdt {

namespace {

/// A close fit differs from the wanted size by at most this part of it.
constexpr std::size_t close_fit_part = 32;

}  // namespace

std::optional<PagedBlock> WarmBlocks::add(const PagedBlock& block) noexcept {
  const Lock lock{mutex_};
  std::optional<PagedBlock> displaced;
  if (count_ == count_max) displaced = remove(0);
  blocks_[count_++] = block;
  bytes_.store(bytes() + block.bytes, std::memory_order_relaxed);
  return displaced;
}

std::optional<PagedBlock> WarmBlocks::take(std::size_t bytes, std::size_t room_max,
                                           std::size_t limit) noexcept {
  const Lock lock{mutex_};
  const bool is_half_full = this->bytes() + bytes > limit / 2 || count_ > count_max / 2;
  std::size_t to_beat = is_half_full ? std::numeric_limits<std::size_t>::max() : bytes / close_fit_part + 1;
  std::size_t best = count_;
  // The newest block wins a tie, since it is the most likely to be in the processor's caches.
  for (std::size_t index = count_; index-- > 0 && to_beat != 0;) {
    const PagedBlock& block = blocks_[index];
    const std::size_t difference = std::max(block.bytes, bytes) - std::min(block.bytes, bytes);
    if (difference >= to_beat || block.room < bytes || block.room > room_max) continue;
    to_beat = difference;
    best = index;
  }
  if (best == count_) return std::nullopt;
  return remove(best);
}

std::optional<PagedBlock> WarmBlocks::take_surplus(std::size_t limit) noexcept {
  const Lock lock{mutex_};
  if (expired_ == 0 && bytes() <= limit) return std::nullopt;
  return remove(0);
}

void WarmBlocks::age(WallMs now) noexcept {
  const Lock lock{mutex_};
  // A clock that was set back must not prolong the period.
  if (now < period_began_ + period && period_began_ < now + period) return;
  period_began_ = now;
  expired_ = std::exchange(old_, count_);
}

PagedBlock WarmBlocks::remove(std::size_t index) noexcept {
  const PagedBlock block = blocks_[index];
  std::copy(blocks_.begin() + index + 1, blocks_.begin() + count_, blocks_.begin() + index);
  --count_;
  if (index < old_) --old_;
  if (index < expired_) --expired_;
  bytes_.store(bytes() - block.bytes, std::memory_order_relaxed);
  return block;
}

}  // namespace geolru::crdt
