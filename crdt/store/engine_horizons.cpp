// crdt/store/engine_horizons.cpp – the GC horizons, which stand for the writes that a store has forgotten. A
// resync adopts those of a peer, and drops the values that those writes may have replaced.
#include <algorithm>
#include <optional>
#include <ranges>

#include "crdt/store/engine_store.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {
namespace {

/// If the GC horizons do not fit into a digest, merges the lowest ones into the horizon of Origin::others.
void fold_gc_horizons(Stamps& gc_horizons) {
  if (gc_horizons.size() < limits::digest_rows_max) return;
  std::vector<Hlc> heights;
  heights.reserve(gc_horizons.size());
  for (const auto& [origin, gc_horizon] : gc_horizons) heights.push_back(gc_horizon);
  const auto last = heights.begin() + static_cast<std::ptrdiff_t>(limits::origins_dropped_at_once);
  std::ranges::nth_element(heights, last);
  const Hlc up_to = *last;
  std::erase_if(gc_horizons, [&](const auto& gc_horizon) {
    return gc_horizon.second <= up_to && gc_horizon.first != Origin::others;
  });
  raise_stamp(gc_horizons, Origin::others, up_to);
}

Hlc highest_of(const std::shared_ptr<const Stamps>& stamps) {
  return stamps && !stamps->empty() ? std::ranges::max(*stamps | std::views::values) : Hlc{};
}

}  // namespace

/// Removes the horizons that are past retention, and merges the oldest of the others.
void EngineStore::condense(Stamps& horizons) const {
  const WallMs forgotten = clock_.last().ms() - retention_;
  Hlc merged;
  std::erase_if(horizons, [&, up_to = merged_up_to_.load()](const auto& row) {
    if (row.second.ms() > forgotten && row.second <= up_to) merged = std::max(merged, row.second);
    return row.second.ms() <= forgotten || row.second <= up_to;
  });
  if (!merged.is_zero()) raise_stamp(horizons, Origin::all, merged);
  fold_gc_horizons(horizons);
}

Stamps EngineStore::joined(Stamps horizons, const Stamps& adopted) const {
  for (const auto& [origin, horizon] : adopted) raise_stamp(horizons, origin, horizon);
  condense(horizons);
  return horizons;
}

void EngineStore::merge_horizons_up_to(Hlc covered) {
  if (merged_up_to_.exchange(covered) == covered) return;
  are_gc_horizons_replaced_ = true;
  gc_floor_.revise();
}

void EngineStore::keep_uncovered(const std::shared_ptr<const Stamps>& watermarks) {
  each_shard([&](Shard& shard) { shard.stubs().keep_uncovered(watermarks); });
}

void EngineStore::keep_unacknowledged(const std::shared_ptr<const Stamps>& acknowledged,
                                      const std::shared_ptr<const Stamps>& provisional) {
  std::optional<Hlc> highest;
  each_shard([&](Shard& shard) {
    shard.stubs().keep_unacknowledged(acknowledged, provisional);
    if (shard.unsent().empty()) return;
    if (!highest)
      highest = acknowledged ? std::max(highest_of(acknowledged), highest_of(provisional)) : clock_.last();
    shard.release_unmerged(*highest);
  });
}

StubPressure EngineStore::stub_pressure() {
  StubPressure most;
  each_shard([&](const Shard& shard) {
    const StubPressure own = shard.stubs().pressure(clock_.last().ms());
    most = {std::max(most.level, own.level), std::max(most.horizon, own.horizon)};
  });
  return most;
}

Stamps EngineStore::gc_horizons() {
  Stamps gc_horizons;
  {
    const Lock adopting{adopted_mutex_};
    gc_horizons = adopted_gc_horizons_;
  }
  each_shard([&](const Shard& shard) {
    for (const Origins::Row& row : shard.origins().rows()) {
      if (!row.gc_horizon.is_zero()) raise_stamp(gc_horizons, row.origin, row.gc_horizon);
    }
  });
  condense(gc_horizons);
  return gc_horizons;
}

Stamps EngineStore::kept_horizons() {
  Stamps kept;
  {
    const Lock adopting{adopted_mutex_};
    kept = adopted_kept_horizons_;
    // The origins that were dropped have lost their guarded stubs too.
    if (const Hlc of_others = find_stamp(adopted_gc_horizons_, Origin::others); !of_others.is_zero())
      raise_stamp(kept, Origin::others, of_others);
  }
  each_shard([&](const Shard& shard) {
    shard.origins().for_each([&](std::uint16_t, const Origins::Row& row, const Origins::Bounds& bounds) {
      if (!bounds.kept_horizon.is_zero()) raise_stamp(kept, row.origin, bounds.kept_horizon);
    });
  });
  condense(kept);
  return kept;
}

std::optional<Stamps> EngineStore::take_risen_gc_horizons() {
  if (are_gc_horizons_replaced_.exchange(false)) return std::nullopt;
  Stamps risen;
  each_shard([&](Shard& shard) { shard.stubs().take_risen(risen); });
  condense(risen);
  return risen;
}

void EngineStore::adopt_gc_horizons(const Stamps& gc_horizons, const Stamps& kept_horizons) {
  {
    const Lock adopting{adopted_mutex_};
    // Both are copied first, so that a failed allocation changes no horizon.
    Stamps all = joined(adopted_gc_horizons_, gc_horizons);
    adopted_kept_horizons_ = joined(adopted_kept_horizons_, kept_horizons);
    adopted_gc_horizons_ = std::move(all);
  }
  Hlc highest;
  for (const auto& [origin, gc_horizon] : gc_horizons) highest = std::max(highest, gc_horizon);
  are_gc_horizons_replaced_ = true;
  gc_floor_.adopt(highest);
  follower_rows_.all_keys_came();
}

void EngineStore::end_confirming() {
  each_shard([](Shard& shard) { shard.forget_confirmed(); });
}

bool EngineStore::drop_unconfirmed(Hlc up_to, const ConfirmingRanges& confirmed, ScanPoint& at,
                                   std::size_t slots, Dropped* dropped, Hlc kept_up_to) {
  const auto contains = [&](Confirming part) {
    const auto after = std::ranges::upper_bound(confirmed, part, {}, &ConfirmingRanges::value_type::first);
    return after != confirmed.begin() && part <= std::prev(after)->second;
  };
  return scan_some(at, slots, [&](Shard& shard, const std::vector<Slot>& some) {
    shard.prepare_confirming();  // Needed even if nothing was confirmed: it keeps the index from shrinking.
    for (const Slot& slot : some) {
      if (slot.meta.as_of > up_to || (!slot.meta.is_ordinary && slot.cell && slot.meta.as_of > kept_up_to))
        continue;
      shard.unsent().discard(slot.place);
      if (!slot.cell || contains(shard.confirmed(slot.cell))) continue;
      if (dropped != nullptr && shard.is_valid(*slot.cell.block(), clock_.last().ms())) {
        ++dropped->values;
        dropped->has_kept = dropped->has_kept || slot.cell.block()->is_kept();
      }
      shard.make_stub(slot.cell, Absence::doubtful);
    }
    // The count is the most stubs that this batch can have added.
    trim_stubs(shard, limits::slots_per_hold_max);
  });
}

}  // namespace geolru::crdt
