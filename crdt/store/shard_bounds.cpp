// crdt/store/shard_bounds.cpp – the hand that passes over a shard's entries to evict, expire and compact
// them. Stubs are forgotten in shard_forgetting.cpp.
#include <algorithm>
#include <utility>

#include "crdt/store/shard.hpp"

namespace geolru::crdt {
namespace {

/// Minimum average number of entries that the hand samples for one eviction.
constexpr std::size_t met_per_eviction = 4;
/// Replaces `met_per_eviction` if keys are shared. Few entries are on probation then, and the hand has to
/// find one for most evictions.
constexpr std::size_t met_per_eviction_shared = 8;
/// Bounds on the number of groups that an eviction searches for a dead entry, if there may be one.
constexpr std::size_t dead_reach_min = 1;
constexpr std::size_t dead_reach_max = 32;
/// Maximum number of groups to search if only unread entries may be evicted.
constexpr std::size_t groups_for_unread = 64;
/// Entries that this node neither owns nor has read are on probation. They are evicted first while they
/// exceed 1/20 of all entries (Johnson and Shasha, "2Q: a low overhead high performance buffer management
/// replacement algorithm", 1994). A copy that is read again during so short a stay deserves to be kept.
constexpr std::uint32_t probation_parts = 20;
/// The estimated share of unread entries averages over about 2^9 sampled entries.
constexpr unsigned share_memory_bits = 9;
/// An entry that was not used for this long is idle: having been read no longer protects it from new writes.
constexpr Ms idle_after{1'500};
/// A write of this node whose key a neighbour owns outlasts entries that have been idle for this many times
/// the write's age.
constexpr int fresh_write_weight = 8;
/// Each miss of an evicted entry that had been read protects idle entries against this many arriving values.
constexpr std::uint32_t arrivals_per_regret = 64;
constexpr std::uint32_t protection_max = 4 * arrivals_per_regret;
/// If there are many stubs, they may outlive their retention by 1/256 of it, so that the sweep need not sift
/// them continuously.
constexpr int overdue_share = 256;
/// Number of groups by which compaction prefetches ahead.
constexpr std::size_t groups_ahead_of_moves = 12;
constexpr Shard::Effort effort_per_hold{.groups = 512, .bytes = 64 * 1024};

}  // namespace

/// Advances the hand by one group. Removes the group's expired and cleared entries, except `spare`, and calls
/// `live(cell)` for the others. Returns the number removed.
template <typename Live>
std::size_t Shard::advance_hand(const Block* spare, WallMs now, Live live) {
  std::size_t taken = 0;
  index_.prefetch_group(hand_.far());
  index_.prefetch_blocks_of(hand_.near());
  index_.visit_group(hand_.group(), [&](const Index::Cell& cell) {
    const Block& block = *cell.block();
    const bool is_served = serves(block, now);
    if (is_served || &block == spare) {
      met_due_ = std::min(met_due_, is_served ? block.expires() : now);
      return live(cell);
    }
    ++taken;
    ++expirations;
    if (!is_past_retention(block.stamp(), now))
      return make_stub(cell, is_tag_erased(block, block.as_of()) ? Absence::tag_erased : Absence::never_came);
    drop_entry(cell, place_of(block));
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
bool Shard::take_dead(const Block* spare, WallMs now) {
  if (now < due_) return false;
  const std::size_t groups = live() <= limits::entries_exact ? index_.groups() : dead_reach_;
  for (std::size_t i = 0; i < groups; ++i) {
    if (advance_hand(spare, now, [](const Index::Cell&) {}) == 0) continue;
    dead_reach_ = std::min(dead_reach_ * 2, dead_reach_max);
    return true;
  }
  dead_reach_ = std::max(dead_reach_ / 2, dead_reach_min);
  return false;
}

void Shard::prepare_evictions() const {
  for (std::size_t i = 0, group = hand_.group(); i < Hand::far_steps; ++i, group = hand_.after(group))
    index_.prefetch_group(group);
  for (std::size_t i = 0, group = hand_.group(); i < Hand::near_steps; ++i, group = hand_.after(group))
    index_.prefetch_blocks_of(group);
}

void Shard::meet(const Index::Cell& cell, std::uint32_t tick) {
  unread_share_ -= unread_share_ >> share_memory_bits;
  unread_share_ += (whole_share >> share_memory_bits) * !cell.block()->use().read;
  policy_->meet(cell, tick);
}

/// Local caches need no history, since nothing arrives there.
void Shard::note_time(WallMs now) {
  if (options_.ring_events == 0 || !tick_history_.is_due(now)) return;
  tick_history_.record(count_tick(), now);
}

/// Called for each value that is stored. If this node needs a value again that it had read and then evicted,
/// its readers are short of capacity, and arriving values should not take more of it. The protection wears
/// off with each arrival.
void Shard::note_demand(const Known& known, bool is_needed_here) {
  if (!is_needed_here) {
    protection_ -= protection_ != 0 ? 1 : 0;
  } else if (known.absence() == Absence::evicted) {
    protection_ = std::min(protection_ + arrivals_per_regret, protection_max);
  }
}

bool Shard::has_many_unread() const { return unread_share_ > whole_share / probation_parts; }

/// Returns whether the policy's oldest entry should be evicted before `unread`. A null `unread` stands for an
/// arriving value.
bool Shard::goes_before(const Block& oldest, const Block* unread, WallMs now) const {
  const auto is_idle_for = [&](Ms span) { return tick_history_.is_older(oldest.use().tick, span, now); };
  if (!is_idle_for(idle_after)) return false;
  if (unread == nullptr || !shares_keys() || owns(hash_of(*unread)))
    return protection_ == 0 || !has_many_unread();
  // The region has another copy of the unread entry, and may have none of the oldest.
  return unread->provenance() == Provenance::written &&
         is_idle_for(std::max(idle_after, fresh_write_weight * (now - unread->stamp().ms())));
}

/// Chooses the entry to evict. Arriving values displace unread entries. So do all values if keys are shared
/// and many entries are unread. In both cases an idle entry may be evicted in place of an unread one.
Index::Cell Shard::choose(MayGo which, const Block* spare, Sampling sampling, WallMs now) {
  if (which == MayGo::any && !(shares_keys() && has_many_unread()))
    return policy_->choose(MayGo::any, spare, sampling);
  for (;;) {
    const Block* oldest = policy_->peek(MayGo::any, spare);
    const Block* unread = policy_->peek(MayGo::unread, spare);
    const bool is_spared = oldest != nullptr && oldest != unread && goes_before(*oldest, unread, now);
    if (unread == nullptr && (is_spared || which == MayGo::any)) break;
    if (!is_spared) return policy_->choose(MayGo::unread, spare, sampling);
    if (!shares_keys() || unread->provenance() != Provenance::written) break;
    // A fresh write of this node must not shelter the younger copies behind it.
    static_cast<void>(policy_->choose(MayGo::unread, spare, sampling));
  }
  return policy_->choose(MayGo::any, spare, sampling);
}

[[gnu::noinline]] bool Shard::evict(const Block* spare, MayGo which, WallMs now) {
  note_time(now);
  if (take_dead(spare, now)) return true;
  if (which == MayGo::none) return false;
  const std::size_t round = index_.groups();
  const std::size_t met = shares_keys() ? met_per_eviction_shared : met_per_eviction;
  const std::size_t step = live() <= limits::entries_exact ? round : met * round / live() + 1;
  // One round meets every entry. A second meets those again that the policy spared in the first.
  std::size_t left = which == MayGo::any ? 2 * round + step : std::min(2 * round, groups_for_unread) + step;
  const std::uint32_t tick = ticks_.load(std::memory_order_relaxed);
  for (; left >= step && live() > 0; left -= step) {
    std::size_t taken = 0;
    for (std::size_t i = 0; i < step; ++i)
      taken += advance_hand(spare, now, [&](const Index::Cell& cell) { meet(cell, tick); });
    if (taken != 0) return true;
    const Sampling sampling = step >= round || left <= round ? Sampling::ended : Sampling::continues;
    if (const Index::Cell cell = choose(which, spare, sampling, now)) {
      make_stub(cell, cell.block()->use().read ? Absence::evicted : Absence::evicted_unread);
      ++evictions;
      return true;
    }
  }
  return false;
}

bool Shard::sweep(WallMs now, std::size_t looks) {
  note_time(now);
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
  for (std::size_t i = 0; i < groups && now >= due_; ++i)
    advance_hand(nullptr, now, [](const Index::Cell&) {});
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
  return stubs + index_.bytes() - Index{}.bytes();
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
  std::vector<Stub> stubs;
  stubs_.visit({}, [&](const Stub& stub) {
    if (goes[stub.origin]) stubs.push_back(stub);
  });
  // Nothing fails from here on.
  for (std::size_t group = 0; group < index_.groups(); ++group) {
    index_.visit_group(group, [&](const Index::Cell& cell) {
      if (goes[cell.block()->origin()]) drop_entry(cell, place_of(*cell.block()));
    });
  }
  for (const Stub& stub : stubs) erase_stub(stubs_.locate(stub.place), stub);
  for (const std::uint16_t number : least) origins_.drop(number);
  dropped_gc_horizon_ = std::max(dropped_gc_horizon_, highest);
  return highest;
}

}  // namespace geolru::crdt
