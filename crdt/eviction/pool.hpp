// crdt/eviction/pool.hpp – the entries of one kind that the hand has met and a policy may choose of.
// Serialised by the shard's lock.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "crdt/table/index.hpp"

namespace geolru::crdt {

struct Candidate {
  Index::Cell cell;
  const Block* block = nullptr;
  std::uint32_t tick = 0;  ///< Of its last use when the hand met it.

  /// It was not used since.
  [[nodiscard]] bool holds() const { return cell.block() == block && block->use().tick == tick; }
};

/// A few candidates, in the order in which they go.
class Pool {
 public:
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] bool is_full() const { return size_ == all_.size(); }
  [[nodiscard]] const Candidate& operator[](std::size_t i) const { return all_[i]; }

  /// Inserts a candidate at `at`, unless it is already among the candidates with the same tick just before
  /// that position. A full pool drops its last candidate.
  void insert(std::size_t at, const Candidate& candidate) {
    for (std::size_t i = at; i > 0 && all_[i - 1].tick == candidate.tick; --i) {
      if (all_[i - 1].cell == candidate.cell && all_[i - 1].block == candidate.block) return;
    }
    size_ = std::min(size_ + 1, all_.size());
    std::shift_right(all_.data() + at, all_.data() + size_, 1);
    all_[at] = candidate;
    prefetch(candidate.block, line_bytes);  // Its key gives the place of its stub.
  }
  /// Removes and returns the next candidate that still holds and is not `spare`. Drops candidates that no
  /// longer hold. None: the pool has no such, or fewer than `among` candidates are left.
  [[nodiscard]] Index::Cell take(const Block* spare, bool unread_only, std::size_t among = 1) {
    for (std::size_t i = 0; i < size_;) {
      const Candidate each = all_[i];
      if (size_ < among && each.holds()) break;
      if (each.block == spare && each.holds()) {
        ++i;
        continue;
      }
      std::shift_left(all_.data() + i, all_.data() + size_--, 1);
      if (each.holds() && !(unread_only && each.block->use().read)) return each.cell;
    }
    return {};
  }
  /// Returns the block of the candidate that `take` would come to first, or null. Drops the candidates before
  /// it that no longer hold, or they would keep others out.
  [[nodiscard]] const Block* peek(const Block* spare, bool unread_only) {
    for (std::size_t i = 0; i < size_;) {
      const Candidate each = all_[i];
      if (!each.holds() || (unread_only && each.block->use().read)) {
        std::shift_left(all_.data() + i, all_.data() + size_--, 1);
      } else if (each.block == spare) {
        ++i;
      } else {
        return each.block;
      }
    }
    return nullptr;
  }
  void clear() { size_ = 0; }

 private:
  std::array<Candidate, 16> all_;
  std::size_t size_ = 0;
};

}  // namespace geolru::crdt
