// crdt/memory/warm_blocks.hpp – a list of freed blocks that keep their pages for the next allocation.
// Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <optional>

#include "crdt/base/mutex.hpp"
#include "crdt/stamp.hpp"

namespace geolru::crdt {

/// A block of whole pages.
struct PagedBlock {
  std::byte* memory = nullptr;
  std::size_t bytes = 0;  ///< Size of the leading part, which is resident.
  std::size_t room = 0;   ///< Size to which the block can grow in place.
};

/// A fault costs several times as much as a copy of its page, so an arena keeps some freed blocks *warm*, which
/// means resident. This list chooses the block to reuse, by best fit, and the blocks to release, oldest first.
/// It never touches their memory, and allocates nothing.
class WarmBlocks {
 public:
  static constexpr std::size_t count_max = 256;
  /// A block expires after one to two of these periods.
  static constexpr Ms period{1'000};

  /// Resident bytes of all blocks in the list.
  [[nodiscard]] std::size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

  /// Adds a block. If the list is full, removes the oldest block and returns it.
  [[nodiscard]] std::optional<PagedBlock> add(const PagedBlock& block) noexcept;
  /// Removes the block that is nearest in size to `bytes`, among those with a room of `bytes` to `room_max`.
  /// While the list is below half of `limit` bytes, only a close fit is returned. The caller then allocates a new
  /// block, so that the list gains the sizes that it lacks.
  [[nodiscard]] std::optional<PagedBlock> take(std::size_t bytes, std::size_t room_max,
                                               std::size_t limit) noexcept;
  /// Removes the oldest block if it has expired, or if the list has more than `limit` bytes.
  [[nodiscard]] std::optional<PagedBlock> take_surplus(std::size_t limit) noexcept;
  /// Begins a new period if one is due. The blocks that were in the list throughout the last period expire.
  void age(WallMs now) noexcept;

 private:
  [[nodiscard]] PagedBlock remove(std::size_t index) noexcept REQUIRES(mutex_);

  std::atomic<std::size_t> bytes_{0};  // Written under the mutex.
  AdaptiveMutex mutex_;                // No other lock is taken under it.
  std::size_t count_ GUARDED_BY(mutex_) = 0;
  std::size_t old_ GUARDED_BY(mutex_) = 0;  // Number of leading blocks that were added before this period.
  std::size_t expired_ GUARDED_BY(mutex_) = 0;  // Number of leading blocks that have expired.
  WallMs period_began_ GUARDED_BY(mutex_){};
  std::array<PagedBlock, count_max> blocks_ GUARDED_BY(mutex_){};  // The oldest is first.
};

}  // namespace geolru::crdt
