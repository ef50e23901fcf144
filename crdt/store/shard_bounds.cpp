// crdt/store/shard_bounds.cpp – how a shard keeps its bounds: the hand that goes over its entries, and the threshold below
// which it forgets stubs.
#include <algorithm>
#include <array>
#include <utility>

#include "crdt/store/shard.hpp"

namespace geolru::crdt {
namespace {

/// Entries that the hand meets for one eviction, on average at least.
constexpr std::size_t met_per_eviction = 4;
/// The same where keys are shared. Few entries are on probation, and the hand has to find one for most evictions.
constexpr std::size_t met_per_eviction_shared = 8;
/// Groups that it goes over for a dead entry, while there may be some.
constexpr std::size_t dead_reach_min = 1;
constexpr std::size_t dead_reach_max = 32;
/// Groups that it goes over where nothing that was read may go.
constexpr std::size_t groups_for_unread = 64;
/// Beyond this part of the entries, those go first that are neither kept for others nor read here (2Q: Johnson and Shasha,
/// "2Q: a low overhead high performance buffer management replacement algorithm", 1994): a copy that is read again while
/// it is among so few is worth its place.
constexpr std::uint32_t probation_parts = 20;
/// The share follows the last so many entries that the hand met, about.
constexpr unsigned share_memory_bits = 9;
/// So few stubs are all looked at whenever there are too many.
constexpr std::size_t stubs_few = 64;
/// So large a part of the stubs is forgotten at once: their buckets are then gone through for more than one of each.
constexpr std::size_t forgotten_share = 8;
/// Where there are many stubs, they may outlive their retention by such a part of it. The sweep rests for as long.
constexpr int overdue_share = 256;
/// A sifted bucket loses `forgotten_share` of its rows, which is more than so many.
constexpr std::size_t added_per_bucket_sifted = 4;
/// Compaction prefetches the group that it comes to in so many steps.
constexpr std::size_t groups_ahead_of_moves = 12;
constexpr Shard::Effort effort_per_hold{.groups = 512, .bytes = 64 * 1024};

}  // namespace

/// Moves on by a group, takes the dead in it away but `spare`, and calls `live(cell)` for the others. How many it took.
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
    if (!is_past_retention(block.stamp(), now)) return make_stub(cell, Absence::never_came);
    drop_entry(cell, place_of(block));
  });
  hand_.advance();
  if (hand_.group() == 0) due_ = std::exchange(met_due_, WallMs::max());
  return taken;
}

void Shard::move_leaving(Effort& left) {
  // Blocks of a life that is over would pin their areas.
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

/// Bytes it took up.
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

/// Goes on until it has taken something away, but no further than is worth while: so far as it took lately.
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

Index::Cell Shard::choose(MayGo which, const Block* spare, Sampling sampling) {
  if (which == MayGo::any && shares_keys() && unread_share_ > whole_share / probation_parts) {
    if (const Index::Cell cell = policy_->choose(MayGo::unread, spare, sampling);
        cell && !is_unsent(*cell.block()))
      return cell;
  }
  return policy_->choose(which, spare, sampling);
}

[[gnu::noinline]] bool Shard::evict(const Block* spare, MayGo which, WallMs now) {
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
    const Sampling sampling = step >= round || left <= round ? Sampling::ended : Sampling::goes_on;
    if (const Index::Cell cell = choose(which, spare, sampling)) {
      make_stub(cell, Absence::evicted);
      ++evictions;
      return true;
    }
  }
  return false;
}

bool Shard::sweep(WallMs now, std::size_t looks) {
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
        is_past_retention(row.floor, now))
      origins_.retire(number);
  }
}

/// Raises the threshold over the oldest stubs, whose age a sample tells. False: that would forget none.
bool Shard::forget_oldest(Hlc at_most) {
  std::array<Hlc, StubTable::sample_max> stamps;
  std::size_t count = 0;
  bool are_closed_since = false;
  const std::size_t sampled = stubs_.sample([&](const Stub& stub) {
    const bool was_kept = stub.stamp <= threshold_;
    if (was_kept && stub.stamp > closed_of(origins_[stub.origin].origin)) return;
    are_closed_since = are_closed_since || was_kept;
    stamps[count++] = stub.stamp;
  });
  if (2 * count <= sampled) {  // Unclosed stubs may take up half of the room.
    closed_.reset();
    raise_threshold(threshold_);
    return true;
  }
  Hlc* const last = stamps.data() + std::max<std::size_t>(count / forgotten_share, 1) - 1;
  std::nth_element(stamps.data(), last, stamps.data() + count);
  const Hlc to = std::min(end_of_stubs(last->ms()), at_most);
  if (to <= threshold_ && !are_closed_since) return false;
  raise_threshold(std::max(to, threshold_));
  return true;
}

/// No stub of that millisecond or before is stamped later. No higher than need be: floors lift clocks.
Hlc Shard::end_of_stubs(WallMs ms) const { return Hlc::at(ms, counter_max_); }

void Shard::raise_floor(Origins::Row& row, Hlc to) {
  if (to <= row.floor) return;
  row.floor = to;
  risen_ = std::max(risen_, to);
}

/// An origin that died or is cut off has yet to close what it wrote last. Those stubs stay: by a floor above all closes, each
/// node would lack writes in the eyes of all others and in its own.
void Shard::raise_threshold(Hlc to) {
  for (Origins::Row& row : origins_.rows()) {
    row.kept_above = closed_of(row.origin);
    const Hlc up_to = std::min(to, row.kept_above);
    if (row.oldest_stub > up_to) continue;
    raise_floor(row, std::min(up_to, row.newest_stub));
    row.oldest_stub = Hlc{up_to.raw + 1};
  }
  threshold_ = to;
  begin_sifting();
}

void Shard::begin_sifting() {
  sifted_ = Place{};
  is_sifted_ = false;
  met_oldest_ = Hlc{~std::uint64_t{0}};
}

void Shard::sift_next(WallMs now) {
  const auto keep = [&](Hlc stamp) {
    met_oldest_ = std::min(met_oldest_, stamp);
    return false;
  };
  sifted_ = stubs_.sift(
      sifted_, [&](Hlc stamp) { return stamp <= threshold_ || is_past_retention(stamp, now) || keep(stamp); },
      [&](const Stub& stub) {
        const bool is_dropped = is_forgotten(stub);
        if (!is_dropped && !is_past_retention(stub.stamp, now)) return keep(stub.stamp);
        if (is_dropped) ++stubs_dropped;
        --origins_[stub.origin].held;
        return true;
      });
  is_sifted_ = sifted_ == Place{};
  if (is_sifted_) oldest_ = met_oldest_;
  has_stubs_.store(stubs_.size() != 0, std::memory_order_relaxed);
}

[[gnu::noinline]] Hlc Shard::trim_too_many(WallMs now, std::size_t added) {
  for (std::size_t sifted = 0;;) {
    const bool is_over = has_too_many_stubs();
    const bool presses = is_over && stubs_.bytes() > options_.stubs.bytes_hard;
    if (!is_sifted_) {
      if (sifted++ * added_per_bucket_sifted >= added && !presses && stubs_.size() > stubs_few) break;
      sift_next(now);
      continue;
    }
    if (!is_over || stubs_.size() == 0) break;
    const bool spares_young = !presses && options_.stubs.age_min > Ms{0};
    const Hlc at_most = spares_young ? end_of_stubs(now - options_.stubs.age_min) : Hlc{~std::uint64_t{0}};
    if (at_most <= threshold_ || at_most < oldest_ || !forget_oldest(at_most)) break;
  }
  return std::exchange(risen_, {});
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
  const std::size_t all = stubs_.bytes() + live_ones * StubBudget::bytes_at_most;
  const std::size_t stubs =
      std::min(all, std::max(std::min(young, options_.stubs.bytes_hard), options_.stubs.kept()));
  return stubs + index_.bytes() - Index{}.bytes();
}

Hlc Shard::drop_origins(std::size_t count, const WorthOf& worth_of) {
  std::vector<Droppable<std::uint16_t>> rows;
  for (std::size_t i = 0; i < origins_.rows().size(); ++i) {
    const auto number = static_cast<std::uint16_t>(i);
    if (origins_[number].origin == Origin::none || (clear_ && clear_->origin == number)) continue;
    rows.push_back({worth_of(origins_[number].origin), origins_[number].newest, number});
  }
  std::vector<bool> goes(origins_.rows().size());
  Hlc highest;
  const std::vector<std::uint16_t> least = least_of(std::move(rows), count);
  for (const std::uint16_t number : least) {
    goes[number] = true;
    highest = std::max({highest, origins_[number].floor, origins_[number].newest});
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
  dropped_floor_ = std::max(dropped_floor_, highest);
  return highest;
}

}  // namespace geolru::crdt
