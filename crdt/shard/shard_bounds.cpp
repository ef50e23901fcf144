// crdt/shard/shard_bounds.cpp – the hand that passes over a shard's entries to expire and compact them.
// Live entries are evicted in shard_eviction.cpp, and stubs are forgotten in shard_forgetting.cpp.
#include <algorithm>
#include <utility>

#include "crdt/shard/shard.hpp"

namespace geolru::crdt {
namespace {

/// Bounds on the number of groups that an eviction searches for a dead entry, if there may be one.
constexpr std::size_t dead_reach_min = 1;
constexpr std::size_t dead_reach_max = 32;
/// If there are many stubs, they may outlive their retention by 1/256 of it, so that the sweep need not sift
/// them continuously.
constexpr int overdue_share = 256;
/// Number of groups by which compaction prefetches ahead.
constexpr std::size_t groups_ahead_of_moves = 12;
constexpr Shard::Effort effort_per_hold{.groups = 512, .bytes = 64 * 1024};

}  // namespace

/// Called for each entry that the hand meets. Removes the entry if it is dead and not `spare`, and returns
/// whether it did.
[[gnu::noinline]] bool Shard::take_if_dead(const Index::Cell& cell, const Block* spare, WallMs now,
                                           StubBatch& batch) {
  const Block& block = *cell.block();
  const bool is_served = is_valid(block, now);
  if (is_served || &block == spare) {
    met_due_ = std::min(met_due_, is_served ? block.expires() : now);
    return false;
  }
  ++expirations;
  if (!is_past_retention(block.stamp(), now)) {
    make_stub(cell, is_tag_erased(block, block.as_of()) ? Absence::tag_erased : Absence::never_came, batch);
  } else {
    remove_entry(cell, place_of(block), Absence::never_came);
  }
  return true;
}

/// Advances the hand by one group, and removes the group's dead entries except `spare`. Returns their number.
std::size_t Shard::advance_hand(const Block* spare, WallMs now, StubBatch& batch) {
  std::size_t taken = 0;
  index_.prefetch_group(hand_.far());
  index_.prefetch_blocks_of(hand_.near());
  index_.visit_group(hand_.group(), [&](const Index::Cell& cell) {
    taken += take_if_dead(cell, spare, now, batch) ? 1 : 0;
  });
  hand_.advance();
  if (hand_.group() == 0) due_ = std::exchange(met_due_, WallMs::max());
  return taken;
}

void Shard::move_leaving(Effort& left) {
  // Free the blocks of a previous incarnation first, because they would pin their areas.
  if (!dropped_.empty()) {
    const std::size_t groups = std::min(left.groups, effort_per_hold.groups);
    free_dropped(groups);  // A slot costs about as much as a look at a group.
    left.groups -= groups;
    return;
  }
  const std::size_t before = groups_to_move_.load(std::memory_order_relaxed);
  const std::size_t end = before - std::min({before, left.groups, effort_per_hold.groups});
  std::size_t group = before;
  std::size_t moved = 0;
  while (group != end && moved < std::min(left.bytes, effort_per_hold.bytes)) {
    index_.prefetch_group(group - std::min(group, groups_ahead_of_moves));
    index_.visit_group(--group, [&](const Index::Cell& cell) {
      if (arena_.is_leaving(cell.block()) && cell.block()->is_unshared()) moved += move(cell);
    });
    moved += stubs_.move_leaving({index_.begin_of(group), index_.begin_of(group + 1)});
  }
  groups_to_move_.store(group, std::memory_order_relaxed);
  left.groups -= before - group;
  left.bytes -= std::min(left.bytes, moved);
}

/// Reallocates an entry's block, or evicts the entry if that fails. Returns the size of the old block.
std::size_t Shard::move(const Index::Cell& cell) {
  Block* const from = cell.block();
  const std::size_t bytes = from->footprint();
  if (Block* const moved = from->make_moved(arena_)) {
    index_.replace(cell, place_of(*moved), moved);
    block_bytes_ += moved->footprint();
    retire(from);
  } else {
    ++evictions;
    make_stub(cell, Absence::evicted);
  }
  return bytes;
}

/// Advances the hand until it removes an expired or cleared entry, and returns whether it did. The search
/// distance doubles after a success and halves after a failure.
[[gnu::noinline]] bool Shard::take_dead(const Block* spare, WallMs now, StubBatch& batch) {
  const std::size_t groups = live() <= limits::entries_exact ? index_.groups() : dead_reach_;
  for (std::size_t i = 0; i < groups; ++i) {
    if (advance_hand(spare, now, batch) == 0) continue;
    dead_reach_ = std::min(dead_reach_ * 2, dead_reach_max);
    return true;
  }
  dead_reach_ = std::max(dead_reach_ / 2, dead_reach_min);
  return false;
}

bool Shard::sweep(WallMs now, std::size_t looks) {
  note_time(now);
  erase_superseded();
  reconsider_stubs(now);
  if (const std::uint64_t count = erased_tags_.count(); std::exchange(tag_erases_swept_, count) != count)
    note_due(WallMs::min());
  if (free_dropped(looks) != 0) return false;
  shrink_index();
  if (round_ == 0) forget_origins_past(now);
  if (is_past_retention(origins_.dropped_overrun(), now)) origins_.forget_dropped();
  if (clear_ && is_past_retention(clear_->stamp, now)) {
    --origins_[clear_->origin].held;
    clear_.reset();
  }
  const std::size_t due = index_.groups() - std::min(round_, index_.groups());
  const std::size_t groups = std::min(std::max<std::size_t>(looks / Index::cells_of(1), 1), due);
  StubBatch batch;
  for (std::size_t i = 0; i < groups && now >= due_; ++i) advance_hand(nullptr, now, batch);
  add_stubs(batch);
  round_ += groups;
  const Ms overdue = stubs() > StubBucket::rows_max ? options_.retention / overdue_share : Ms{0};
  if (is_sifted_ && stubs() != 0 && is_past_retention(oldest_, now - overdue)) begin_sifting();
  if (!is_sifted_) sift_next(now);
  if (round_ < index_.groups()) return false;
  round_ = 0;
  return is_sifted_;
}

void Shard::forget_origins_past(WallMs now) {
  for (std::size_t i = 0; i < origins_.rows().size(); ++i) {
    const auto number = static_cast<std::uint16_t>(i);
    const Origins::Row& row = origins_[number];
    if (row.origin != Origin::none && row.held == 0 && is_past_retention(row.newest, now) &&
        is_past_retention(row.gc_horizon, now))
      origins_.retire(number);
  }
}

std::size_t Shard::bytes_without_values(const Block* spare, WallMs now) const {
  const std::size_t live_ones = live() - (spare != nullptr ? 1 : 0);
  std::size_t young = 0;
  if (options_.stubs.age_min > Ms{0}) {
    std::size_t met = 0;
    const std::size_t sampled =
        stubs_.sample([&](const Stub& stub) { met += stub.stamp.ms() >= now - options_.stubs.age_min; });
    // Any entry may have been written just now.
    young = (stubs_.size() * met / std::max<std::size_t>(sampled, 1) + live_ones) * StubBudget::bytes_at_most;
  }
  const std::size_t all = stub_bytes_within_capacity() + live_ones * StubBudget::bytes_at_most;
  const std::size_t stubs =
      std::min(all, std::max(std::min(young, options_.stubs.bytes_hard), options_.stubs.kept()));
  return stubs + policy_->bytes() + index_.bytes() - Index{}.bytes();
}

Hlc Shard::drop_origins(std::size_t count, const PriorityOf& priority_of) {
  std::vector<Droppable<std::uint16_t>> rows;
  for (std::size_t i = 0; i < origins_.rows().size(); ++i) {
    const auto number = static_cast<std::uint16_t>(i);
    if (origins_[number].origin == Origin::none || (clear_ && clear_->origin == number)) continue;
    rows.push_back({priority_of(origins_[number].origin), origins_[number].newest, number});
  }
  std::vector<bool> goes(origins_.rows().size());
  Hlc highest;
  const std::vector<std::uint16_t> least = least_of(std::move(rows), count);
  for (const std::uint16_t number : least) {
    goes[number] = true;
    highest = std::max({highest, origins_[number].gc_horizon, origins_[number].newest});
  }
  erase_superseded();
  std::vector<Stub> stubs;
  stubs_.visit({}, [&](const Stub& stub) {
    if (goes[stub.origin]) stubs.push_back(stub);
  });
  // Nothing fails from here on.
  for (std::size_t group = 0; group < index_.groups(); ++group) {
    index_.visit_group(group, [&](const Index::Cell& cell) {
      if (goes[cell.block()->origin()]) remove_entry(cell, place_of(*cell.block()), Absence::doubtful);
    });
  }
  for (const Stub& stub : stubs) erase_stub(stubs_.locate(stub.place), stub);
  for (const std::uint16_t number : least) origins_.drop(number);
  dropped_gc_horizon_ = std::max(dropped_gc_horizon_, highest);
  return highest;
}

}  // namespace geolru::crdt
