// crdt/memory/arena_compaction.cpp – chooses the areas that a round of compaction empties, and releases them.
#include <algorithm>
#include <array>
#include <span>

#include "crdt/memory/arena.hpp"

namespace geolru::crdt {

namespace {

// A round begins where more than so much of what is allocated is held beyond it, and aims at half as much.
// Where little is allocated, so much of the capacity counts instead.
constexpr std::size_t excess_part = 12;
constexpr std::size_t excess_part_of_capacity = 32;
/// A round lags by the unused memory beyond this part of the capacity. The margin counts as unused, too. It
/// stands for the values that threads are writing meanwhile.
constexpr std::size_t lagging_part = 10;
constexpr std::size_t lagging_margin = 1'792 * 1024;
constexpr unsigned futile_rounds_max = 8;

/// A histogram of areas by fill, and the number to empty of each: the emptiest first.
class AreaChoice {
 public:
  void add(std::size_t live, std::size_t bytes) { ++areas_[fill_of(live, bytes)]; }
  void choose(std::size_t count) {
    for (std::size_t fill = 0; fill < fills_chosen; ++fill) {
      chosen_[fill] = std::min(count, areas_[fill]);
      count -= chosen_[fill];
    }
  }
  [[nodiscard]] bool takes(std::size_t live, std::size_t bytes) {
    std::size_t& left = chosen_[fill_of(live, bytes)];
    return left != 0 && left-- != 0;
  }

 private:
  static constexpr std::size_t fills = 64;
  static constexpr std::size_t fills_chosen = 62;  // One that is nearly full would cost more than it gives.
  [[nodiscard]] static std::size_t fill_of(std::size_t live, std::size_t bytes) {
    return live * (fills - 1) / bytes;
  }

  std::array<std::size_t, fills> areas_{};
  std::array<std::size_t, fills> chosen_{};
};

}  // namespace

/// Of the blocks in an area that is held.
std::size_t Arena::live_bytes(std::size_t area) const {
  std::size_t live = 0;
  for (std::size_t at = 0; at < slabs_per_area(); ++at) {
    const Slab& slab = slabs_[area * slabs_per_area() + at];
    live += slab.used.load(std::memory_order_relaxed) * SizeClass{slab.size_class}.bytes();
  }
  return live;
}

/// Returns the extra unused memory that a small cache tolerates in partly used slabs. Large caches get none.
std::size_t Arena::allowance_for_partial_slabs() const {
  return partial_slabs_bytes - std::min(partial_slabs_bytes, capacity_ / 16);
}

std::size_t Arena::excess_max() const {
  return std::max(allocated_bytes() / excess_part, capacity_ / excess_part_of_capacity) +
         empty_areas_max() * area_bytes() + allowance_for_partial_slabs();
}

std::size_t Arena::lag_of_round() const {
  const std::size_t excess = excess_bytes() + lagging_margin;
  return excess - std::min(excess, capacity_ / lagging_part + pinned_bytes());
}

bool Arena::should_compact(std::size_t held_beside) {
  held_by_owner_.store(held_beside, std::memory_order_relaxed);
  if (range_.size() == 0 || is_compacting()) return false;
  if (held_without_warm() + held_beside <= capacity_ || excess_bytes() <= excess_max()) return false;
  if (excess_bytes() > excess_urgent_.load(std::memory_order_relaxed)) return true;
  const unsigned left = checks_to_skip_.load(std::memory_order_relaxed);
  if (left != 0) checks_to_skip_.store(left - 1, std::memory_order_relaxed);
  return left == 0;
}

void Arena::begin_compaction(std::size_t held_beside) noexcept {
  // Moves release no pinned area, so those do not count.
  const std::size_t most = capacity_ / 20 * 23 + pinned_bytes();
  const std::size_t bound =
      std::max(most - std::min(most, held_beside + area_bytes()), held_without_warm() + area_bytes() * 3 / 2);
  held_tight_.store(bound / 20 * 19, std::memory_order_relaxed);
  excess_before_ = excess_bytes();
  const Lock lock{mutex_};
  // Areas that an earlier round could not empty are tried again: their blocks may no longer be pinned.
  const std::size_t expected = excess_max() / 3 + allowance_for_partial_slabs() / 2 + pinned_bytes();
  const std::size_t count = (excess_before_ - std::min(excess_before_, expected)) / area_bytes() + 1;
  const auto is_choice = [&](const Area& area) {
    return area.is_held && area.free_slabs != all_slabs() && !area.is_leaving.load(std::memory_order_relaxed);
  };
  // Moves gain nothing in a size class that has less than a slab of free blocks, so its slabs count as full.
  std::array<std::size_t, SizeClass::count> free_blocks{};
  for (const Slab& slab : std::span{slabs_.get(), areas_end_ * slabs_per_area()}) {
    const std::size_t used = slab.used.load(std::memory_order_relaxed);
    if (used != 0 && !is_in_leaving_area(slab)) free_blocks[slab.size_class] += slab.blocks - used;
  }
  const auto needed_bytes = [&](std::size_t area) {
    std::size_t bytes = 0;
    for (const Slab& slab : std::span{&slabs_[area * slabs_per_area()], slabs_per_area()}) {
      const std::size_t used = slab.used.load(std::memory_order_relaxed);
      bytes += used != 0 && free_blocks[slab.size_class] < slab.blocks ? slab_bytes : used * slab.block_bytes;
    }
    return bytes;
  };
  AreaChoice choice;
  for (std::size_t number = 1; number < areas_end_; ++number) {
    if (is_choice(areas_[number])) choice.add(needed_bytes(number), area_bytes());
  }
  choice.choose(count);
  for (std::size_t number = 1; number < areas_end_; ++number) {
    if (is_choice(areas_[number]) && choice.takes(needed_bytes(number), area_bytes()))
      areas_[number].is_leaving.store(true, std::memory_order_relaxed);
  }
  is_compacting_.store(true, std::memory_order_release);
}

void Arena::end_compaction() noexcept {
  const Lock lock{mutex_};
  std::size_t pinned = 0;
  for (std::size_t number = 1; number < areas_end_; ++number) {
    areas_[number].is_pinned = areas_[number].is_leaving.load(std::memory_order_relaxed);
    if (areas_[number].is_pinned) pinned += area_bytes();
  }
  pinned_.store(pinned, std::memory_order_relaxed);
  // The next round may start at once if this one gained an area. Otherwise it backs off exponentially, unless
  // the excess grows.
  excess_urgent_.store(excess_bytes() + capacity_ / excess_part_of_capacity, std::memory_order_relaxed);
  const bool has_gained = excess_bytes() + area_bytes() <= excess_before_;
  futile_rounds_ = has_gained ? 0 : std::min(futile_rounds_ + 1, futile_rounds_max);
  checks_to_skip_.store((1U << futile_rounds_) - 1, std::memory_order_relaxed);
  is_compacting_.store(false, std::memory_order_release);
}

}  // namespace geolru::crdt
