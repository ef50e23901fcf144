// crdt/shard/kept_values.hpp – counts the values of kept keys, and finds the other entries among them.
// KeptBudget is thread-safe, and KeptValues is guarded by its shard's lock.
#pragma once

#include <atomic>
#include <bit>
#include <vector>

#include "crdt/shard/expiry_hand.hpp"

namespace geolru::crdt {

/// The kept values of all shards. They are *protected* from eviction while they take at most half of the
/// capacity, in bytes and in entries. Beyond that, they count like all other entries.
class KeptBudget {
 public:
  KeptBudget(std::size_t capacity_bytes, std::size_t capacity_entries)
      : bytes_max_{capacity_bytes / 2},
        entries_max_{capacity_entries != 0 ? capacity_entries / 2 : capacity_bytes} {}

  /// A negative amount wraps around.
  void add(std::size_t bytes, std::size_t entries) {
    bytes_.fetch_add(bytes, std::memory_order_relaxed);
    entries_.fetch_add(entries, std::memory_order_relaxed);
  }
  [[nodiscard]] std::size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::size_t entries() const { return entries_.load(std::memory_order_relaxed); }
  [[nodiscard]] bool protects() const {
    return entries() != 0 && bytes() <= bytes_max_ && entries() <= entries_max_;
  }
  void note_use() { is_used_.store(true, std::memory_order_relaxed); }
  /// Returns true once a shard has prepared for kept values.
  [[nodiscard]] bool is_used() const { return is_used_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::size_t percent() const {
    return std::max(bytes() * 100 / std::max<std::size_t>(bytes_max_, 1),
                    entries() * 100 / std::max<std::size_t>(entries_max_, 1));
  }

 private:
  const std::size_t bytes_max_, entries_max_;
  std::atomic<std::size_t> bytes_{0}, entries_{0};
  std::atomic<bool> is_used_{false};
};

/// Millions of small sessions may lie between a few large pages, and each look at an entry costs a cache miss.
/// So one bit for each cell of the index says that the cell is known to be kept or free, and searches skip it.
class KeptValues {
 public:
  KeptValues(const Index& index, KeptBudget& budget) : index_{index}, budget_{budget} {}

  [[nodiscard]] bool protects(const Block& block) const { return block.is_kept() && budget_.protects(); }
  [[nodiscard]] std::size_t entries() const { return entries_; }
  /// Returns the number of entries that may be evicted.
  [[nodiscard]] std::size_t unprotected() const {
    return index_.size() - (entries_ != 0 && budget_.protects() ? entries_ : 0);
  }

  /// Must be called before `on_put`. Throws std::bad_alloc.
  void prepare() {
    if (!skipped_.empty()) return;
    skipped_.resize(index_.groups());
    budget_.note_use();
  }
  void on_put(const Index::Cell& cell, bool is_kept) {
    cell.block()->set_kept(is_kept);
    count(*cell.block(), 1);
    note(cell, is_kept);
  }
  /// Called with 1 for a block that enters the index, and with -1 for one that leaves it.
  void count(const Block& block, std::ptrdiff_t change) {
    const auto times = static_cast<std::size_t>(change);
    if (block.is_kept()) [[unlikely]]
      add(times * (block.footprint() + Index::bytes_per_entry), times);
  }
  /// Called when the index has a new table. The searches learn its cells as they meet them.
  void restart() {
    skipped_.clear();
    hand_ = Hand{index_.groups()};
    group_ = 0;
  }
  /// Called when the index was emptied.
  void reset() { add(-bytes_, -entries_); }

  /// Records whether searches may skip the cell.
  void note(const Index::Cell& cell, bool is_skipped) {
    if (skipped_.empty()) return;
    const std::size_t number = index_.number_of(cell), bit = 1U << number % group_cells;
    std::uint8_t& bits = skipped_[number / group_cells];
    bits = static_cast<std::uint8_t>(is_skipped ? bits | bit : bits & ~bit);
  }
  /// Calls `visit(cell)` for the entries of a group that are not known to be kept. If an entry turns out to
  /// be kept, `visit` should call `note`, so that the next search skips it.
  template <typename Visit>
  void visit_others(std::size_t group, Visit visit) {
    const unsigned wanted = unknown_in(group);
    if (wanted == 0) return;
    if (!skipped_.empty()) skipped_[group] = 0xff;
    index_.visit_group(group, [&](const Index::Cell& cell) {
      if ((wanted & 1U << index_.number_of(cell) % group_cells) == 0) return;
      note(cell, false);
      visit(cell);
    });
  }
  /// Like `ExpiryHand::gather`, for about `wanted` of those entries.
  ExpiryHand::Gathered gather_others(std::size_t wanted, Index::Cell* cells) {
    Scratch<std::size_t, Sample::entries_max> groups;
    std::size_t found = 0;
    ExpiryHand::Gathered gathered;
    for (std::size_t met = 0; met < wanted && gathered.groups < index_.groups();
         ++gathered.groups, group_ = hand_.after(group_)) {
      if (unknown_in(group_) == 0) continue;
      met += static_cast<std::size_t>(std::popcount(unknown_in(group_)));
      index_.prefetch_group(groups[found++] = group_);
    }
    for (std::size_t i = 0; i < found; ++i)
      visit_others(groups[i], [&](const Index::Cell& cell) { cells[gathered.entries++] = cell; });
    return gathered;
  }

 private:
  static constexpr std::size_t group_cells = Index::cells_of(1);

  [[nodiscard]] unsigned unknown_in(std::size_t group) const {
    return ((1U << group_cells) - 1) & (skipped_.empty() ? ~0U : ~unsigned{skipped_[group]});
  }
  void add(std::size_t bytes, std::size_t entries) {
    bytes_ += bytes;
    entries_ += entries;
    budget_.add(bytes, entries);
  }

  const Index& index_;
  KeptBudget& budget_;
  std::size_t bytes_ = 0, entries_ = 0;
  std::vector<std::uint8_t> skipped_;  // A byte for each group, or none if nothing is known.
  Hand hand_{index_.groups()};
  std::size_t group_ = 0;  // The next group to gather from.
};

}  // namespace geolru::crdt
