// crdt/shard/use_order.cpp – walks the values in order of use (see use_order.hpp), and places values that a
// neighbour hands over into that order.
#include "crdt/shard/use_order.hpp"

#include <algorithm>

#include "crdt/shard/shard.hpp"

namespace geolru::crdt {
namespace {

/// Number of entries of a shard from which the limits of the bands are estimated.
constexpr std::size_t band_sample_size = 256;
/// Number of index groups that a walk visits in one hold of a shard's lock.
constexpr std::size_t groups_per_visit = 64;
/// A shard has entries to spare if at least `spare_min` of `spare_sample_size` entries are unread. That is
/// just above the share at which eviction stops preferring unread entries.
constexpr std::size_t spare_sample_size = 64;
constexpr std::size_t spare_min = 4;

/// Returns whether `tick` is `mark` or later. Ticks wrap around, and no entry is older than half their range.
bool is_at_or_after(std::uint32_t tick, std::uint32_t mark) {
  return ((tick - mark) & EvictionPolicy::tick_mask) <= EvictionPolicy::tick_mask / 4;
}

std::uint32_t age_at(std::uint32_t mark, std::uint32_t tick) {
  // SIEVE clears the lowest bit of a tick, which must not move the entry into another band.
  return (mark - (tick | 1)) & EvictionPolicy::tick_mask;
}

/// Returns whether the pass for `band` yields an entry that was last used at `tick`. An entry that is used
/// during the walk loses its band, so it is yielded by the current and the next pass instead.
bool is_in_pass(const UseOrder::Visit& visit, unsigned band, std::uint32_t tick) {
  if (is_at_or_after(tick, visit.began)) return is_at_or_after(tick, visit.previous_pass);
  const std::uint32_t age = age_at(visit.began, tick);
  return age <= visit.age_max[band] && (band == 0 || age > visit.age_max[band - 1]);
}

}  // namespace

void Shard::begin_pass_by_use(UseOrder::Visit& visit) {
  const std::uint32_t now = count_tick();
  visit.previous_pass = visit.passes_begun == 0 ? now : visit.pass;
  visit.pass = now;
  if (visit.passes_begun++ != 0) return;
  visit.began = now;
  // The index is in the order of hashes, so its first entries are a random sample.
  std::array<std::uint32_t, band_sample_size + Index::cells_of(1)> ages{};
  std::size_t count = 0;
  for (std::size_t group = 0; group < index_.groups() && count < band_sample_size; ++group) {
    index_.visit_group(group, [&](const Index::Cell& cell) {
      const std::uint32_t tick = time_of(cell.block()->use());
      ages[count++] = is_at_or_after(tick, now) ? 0 : age_at(now, tick);
    });
  }
  std::sort(ages.begin(), ages.begin() + static_cast<std::ptrdiff_t>(count));
  for (unsigned band = 0; band < UseOrder::bands; ++band)
    visit.age_max[band] = ages[std::max<std::size_t>((band + 1) * count / UseOrder::bands, 1) - 1];
  visit.age_max.back() = EvictionPolicy::tick_mask;
}

std::size_t Shard::walk_by_use(UseOrder::Visit& visit, WallMs now, std::vector<Outgoing>& out) {
  if (visit.passes_begun == visit.passes_ended) begin_pass_by_use(visit);
  const std::size_t first = index_.home_of(visit.next);
  const std::size_t end = std::min(first + groups_per_visit, index_.groups());
  const PlaceRange range{visit.next, index_.begin_of(end)};
  index_.visit_range(range, [&](const Index::Cell& cell) {
    const Block& block = *cell.block();
    if (!is_in_pass(visit, visit.passes_ended, time_of(block.use()))) return;
    const KeyHash hash = hash_of(block);
    if (!range.holds(options_.placement.place_of(hash))) return;
    const Meta meta = meta_of(block, hash);
    if (value_to_send(meta, &block, now) != nullptr) out.push_back({meta, BlockRef::share(&block)});
  });
  visit.next = range.end;
  if (range.end == Place{}) ++visit.passes_ended;
  return Index::cells_of(end - first);
}

// -- Values that change their owner ------------------------------------------------------------------------

bool Shard::has_entries_to_spare(Place near) const {
  std::size_t met = 0;
  std::size_t unread = 0;
  const std::size_t first = index_.home_of(near);
  for (std::size_t i = 0; i < index_.groups() && met < spare_sample_size && unread < spare_min; ++i) {
    index_.visit_group((first + i) % index_.groups(), [&](const Index::Cell& cell) {
      ++met;
      unread += cell.block()->use().read ? 0 : 1;
    });
  }
  return shares_keys() && unread >= spare_min;
}

void Shard::backdate(const Block& block, unsigned band) const {
  // The last uses of a shard's entries span at least one step of ticks per entry. Half a step more makes up
  // for the ticks that the arriving values themselves count, so that a later band stays older than an earlier
  // one.
  const auto age = static_cast<std::uint32_t>(3 * live() * band / UseOrder::bands / 2 * tick_step_);
  block.note_use({.tick = (block.use().tick - age) & EvictionPolicy::tick_mask, .read = true});
}

}  // namespace geolru::crdt
