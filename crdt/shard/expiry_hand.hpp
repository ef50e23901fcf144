// crdt/shard/expiry_hand.hpp – passes over a shard's index, to find dead entries and to sample live ones.
// Guarded by the shard's lock.
#pragma once

#include <algorithm>
#include <optional>
#include <utility>

#include "crdt/base/scratch.hpp"
#include "crdt/eviction/hand.hpp"
#include "crdt/eviction/pool.hpp"
#include "crdt/limits.hpp"

namespace geolru::crdt {

/// An entry is dead if it is expired, cleared or erased by a tag. The hand keeps a time before which no entry
/// dies or turns stale, so that it searches only when that may pay. It computes the next such time during
/// each pass, from the entries that it meets and those that are added meanwhile.
///
/// The hand removes nothing itself. It calls `reap(cell)`, which either removes a dead entry and returns
/// nullopt, or returns the time from which the entry may be dead or stale.
class ExpiryHand {
 public:
  explicit ExpiryHand(const Index& index) : index_{index} {}

  /// Called when an entry is added, and after a clear. `expires` is the earliest time at which an entry may
  /// be dead as a result.
  void note_due(WallMs expires) {
    due_ = std::min(due_, expires);
    met_due_ = std::min(met_due_, expires);
  }
  /// Called with the number of tag erases so far. Any entry may be dead after a new one.
  void note_tag_erases(std::uint64_t count) {
    if (std::exchange(tag_erases_swept_, count) != count) note_due(WallMs::min());
  }
  /// Called when the index has a new table.
  void restart() {
    hand_ = Hand{index_.groups()};
    round_ = 0;
    met_due_ = due_;
  }
  /// Called when the index was emptied.
  void reset() { due_ = met_due_ = WallMs::max(); }
  [[nodiscard]] WallMs due() const { return due_; }
  [[nodiscard]] bool begins_round() const { return round_ == 0; }
  [[nodiscard]] std::uint64_t expirations() const { return expirations_; }

  /// Examines about `looks` entries, unless none can be dead. Returns true if that ends a round of sweeps.
  template <typename Reap>
  bool sweep(std::size_t looks, WallMs now, Reap reap) {
    const std::size_t due = index_.groups() - std::min(round_, index_.groups());
    const std::size_t groups = std::min(std::max<std::size_t>(looks / Index::cells_of(1), 1), due);
    for (std::size_t i = 0; i < groups && now >= due_; ++i) advance(reap);
    round_ = groups == due ? 0 : round_ + groups;
    return groups == due;
  }

  /// Called before a batch of evictions, and for each dead entry. Lets `take_dead` search again.
  void expect_dead() { searches_left_ = searches_max; }
  /// Advances until it has removed a dead entry, and returns whether it did. The search distance grows
  /// after a success and halves after a failure. The searches pause after a few failures at the least distance.
  template <typename Reap>
  bool take_dead(WallMs now, Reap reap) {
    if (now < due_ || searches_left_ == 0) [[likely]]
      return false;
    const std::size_t groups = index_.size() <= limits::entries_exact ? index_.groups() : dead_reach_;
    for (std::size_t i = 0; i < groups; ++i) {
      if (advance(reap) == 0) continue;
      dead_reach_ = std::min(dead_reach_ * 8, dead_reach_max);
      return true;
    }
    searches_left_ -= groups == dead_reach_min ? 1 : 0;
    dead_reach_ = std::max(dead_reach_ / 2, dead_reach_min);
    return false;
  }

  /// Removes the dead entries among `cells`, and returns the others.
  template <typename Reap>
  std::span<Index::Cell> without_dead(std::span<Index::Cell> cells, WallMs now, Reap reap) {
    const auto is_taken = [&](const Index::Cell& cell) { return take_if_dead(cell, reap); };
    return {cells.begin(), now < due_ ? cells.end() : std::remove_if(cells.begin(), cells.end(), is_taken)};
  }

  struct Gathered {
    std::size_t entries = 0;
    std::size_t groups = 0;
    bool ends_pass = false;  // The hand came to the first group.
  };
  /// Advances until it has met `wanted` entries or has gone round, and writes their cells to `cells`.
  Gathered gather(std::size_t wanted, Index::Cell* cells) {
    Hand hand = hand_;
    for (std::size_t i = 0, group = hand.group(); i < Hand::far_steps; ++i, group = hand.after(group))
      index_.prefetch_group(group);
    Gathered gathered;
    for (const std::size_t round = index_.groups(); gathered.entries < wanted && gathered.groups < round;) {
      index_.prefetch_group(hand.far());
      gathered.entries += index_.gather_group(hand.group(), cells + gathered.entries);
      ++gathered.groups;
      hand.advance();
      gathered.ends_pass = gathered.ends_pass || hand.group() == 0;
    }
    hand_ = hand;
    return gathered;
  }
  /// Meets the entries that `gather_cells(cells)` yields. Removes the dead ones, and calls `found(candidate)` for
  /// the others. `reap` must keep `spare`. Returns the number of groups visited.
  template <typename Gather, typename Reap, typename Found>
  std::size_t sample(Gather gather_cells, const Block* spare, WallMs now, Reap reap, Found found) {
    Scratch<Index::Cell, Sample::entries_max> cells;
    const Gathered gathered = gather_cells(cells.data());
    const auto prefetch_block = [&](std::size_t i) { prefetch(cells[i].block(), Block::use_bytes); };
    for (std::size_t i = 0; i < std::min(blocks_ahead, gathered.entries); ++i) prefetch_block(i);
    const bool may_be_dead = now >= due_;
    WallMs due = WallMs::max();
    for (std::size_t i = 0; i < gathered.entries; ++i) {
      if (i + blocks_ahead < gathered.entries) prefetch_block(i + blocks_ahead);
      if (may_be_dead && take_if_dead(cells[i], reap)) continue;
      const Block* const block = cells[i].block();
      due = std::min(due, may_be_dead && block == spare ? now : block->due());
      found(Candidate{cells[i], block, block->use()});
    }
    met_due_ = std::min(met_due_, due);
    // A sample in which a pass ends counts for both that pass and the next.
    if (gathered.ends_pass) due_ = std::exchange(met_due_, due);
    return gathered.groups;
  }

 private:
  /// Bounds on the number of groups that an eviction searches for a dead entry, if there may be one.
  static constexpr std::size_t dead_reach_min = 1, dead_reach_max = 32;
  static constexpr std::size_t searches_max = 3;
  /// Number of entries by which a sample prefetches blocks ahead.
  static constexpr std::size_t blocks_ahead = 24;

  template <typename Reap>
  [[gnu::noinline]] bool take_if_dead(const Index::Cell& cell, Reap reap) {
    const std::optional<WallMs> due = reap(cell);
    if (due) met_due_ = std::min(met_due_, *due);
    if (!due) expect_dead();
    expirations_ += due ? 0 : 1;
    return !due;
  }
  /// Advances by one group, and removes the group's dead entries. Returns their number.
  template <typename Reap>
  [[gnu::noinline]] std::size_t advance(Reap reap) {
    std::size_t taken = 0;
    index_.prefetch_group(hand_.far());
    index_.prefetch_blocks_of(hand_.near());
    index_.visit_group(hand_.group(),
                       [&](const Index::Cell& cell) { taken += take_if_dead(cell, reap) ? 1 : 0; });
    hand_.advance();
    if (hand_.group() == 0) due_ = std::exchange(met_due_, WallMs::max());
    return taken;
  }

  WallMs due_ = WallMs::max();  // No entry is expired or cleared before this time.
  // The next value of `due_`: the earliest expiry of the entries added or visited in the hand's current pass.
  WallMs met_due_ = WallMs::max();
  const Index& index_;
  Hand hand_{index_.groups()};
  std::size_t dead_reach_ = dead_reach_max;  // Number of groups that an eviction searches for a dead entry.
  std::size_t searches_left_ = searches_max;
  std::size_t round_ = 0;               // Number of groups swept in the current round.
  std::uint64_t tag_erases_swept_ = 0;  // The count of tag erases at the last sweep.
  std::uint64_t expirations_ = 0;
};

}  // namespace geolru::crdt
