// crdt/store/engine_origins.cpp – the origins whose writes a store holds, including this node's incarnations.
#include <algorithm>
#include <ranges>

#include "crdt/store/engine_store.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {

void EngineStore::new_incarnation(Origin self) {
  // Taking each shard's lock once ensures that no write of the old incarnation is running when this returns.
  self_.store(static_cast<std::uint64_t>(self), std::memory_order_release);
  each_shard([](const Shard&) {});
}

void EngineStore::begin_from_nothing(Origin self, WallMs wall) {
  const Lock clearing{clear_mutex_};
  // Blocks atomic writes, because an amendment of an old entry could push the restarted clock ahead again.
  const ScopedFlag under_way{is_clearing_};
  std::vector<std::unique_ptr<Index::Table>> prepared;
  each_shard([&](Shard& shard) { prepared.push_back(shard.prepare_forgetting()); });
  // Nothing fails from here on.
  clock_.restart(wall);
  new_incarnation(self);  // After this call, no write stamped by the old clock is running.
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    const Hold shard{*this, i};
    shard->forget_everything(std::move(prepared[i]));
    shard->free_dropped(limits::slots_per_turn_max / shards_.size());
  }
  erased_tags_.reset();
  report({.kind = Change::Kind::cleared});  // Not local: no call of the application knows of it.
  {
    const Lock adopting{adopted_mutex_};
    adopted_gc_horizons_.clear();
    adopted_kept_horizons_.clear();
    merged_up_to_ = Hlc{};
  }
  {
    const Lock lock{oversize_.mutex};
    oversize_.loads = {};
  }
  are_gc_horizons_replaced_ = true;
  gc_floor_.reset();
}

std::vector<Origin> EngineStore::origins_held() {
  std::vector<Origin> held;
  each_shard([&](const Shard& shard) {
    for (const Origins::Row& row : shard.origins().rows()) {
      if (row.held() != 0) held.push_back(row.origin);
    }
  });
  std::ranges::sort(held);
  held.erase(std::unique(held.begin(), held.end()), held.end());
  return held;
}

OrphanSummary EngineStore::orphan_summary(Origin origin, Hlc above) {
  OrphanSummary summary;
  each_shard([&](const Shard& shard) {
    const auto number = shard.origins().find(origin);
    if (!number) return;
    const Origins::Row& row = shard.origins()[*number];
    // Counts every shard: a sum that could fall as `above` rises might hide a new write.
    summary.puts += row.puts;
    if (row.held() != 0 && row.newest > above) summary.newest = std::max(summary.newest, row.newest);
  });
  return summary.empty() ? OrphanSummary{} : summary;
}

Hlc EngineStore::newest(Origin origin) {
  Hlc newest;
  each_shard([&](const Shard& shard) {
    if (const auto number = shard.origins().find(origin))
      newest = std::max(newest, shard.origins()[*number].newest);
  });
  return newest;
}

void EngineStore::retire_writers(WallMs old) {
  const Lock adopting{adopted_mutex_};
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    const Hold shard{*this, i};
    if (!shard->origins().is_crowded()) continue;
    // The horizons keep their origins. Under Origin::others, they would make every peer resync.
    const Origins& origins = shard->origins();
    for (const auto [number, row] : std::views::enumerate(origins.rows())) {
      if (!row.is_idle_since(old) || row.gc_horizon.is_zero()) continue;
      raise_stamp(adopted_gc_horizons_, row.origin, row.gc_horizon);
      if (const Hlc kept = origins.bounds(static_cast<std::uint16_t>(number)).kept_horizon; !kept.is_zero())
        raise_stamp(adopted_kept_horizons_, row.origin, kept);
      are_gc_horizons_replaced_ = true;
    }
    shard->retire_idle_origins(old);
    shard->stubs().forget_up_to(old);
    trim_stubs(*shard);
  }
  for (Stamps* const adopted : {&adopted_gc_horizons_, &adopted_kept_horizons_}) condense(*adopted);
}

bool EngineStore::evict_origins(const PriorityOf& priority_of) {
  bool has_dropped = false;
  const Lock adopting{adopted_mutex_};
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    const Hold shard{*this, i};
    if (!shard->origins().is_full()) continue;
    // Allocates first, so that the GC horizon cannot be lost.
    adopted_gc_horizons_.reserve(adopted_gc_horizons_.size() + 1);
    const Hlc highest = shard->drop_origins(limits::origins_dropped_at_once, priority_of);
    has_dropped = has_dropped || !shard->origins().is_full();
    if (!highest.is_zero()) raise_stamp(adopted_gc_horizons_, Origin::others, highest);
    are_gc_horizons_replaced_ = true;
    gc_floor_.raise(highest);
  }
  return has_dropped;
}

}  // namespace geolru::crdt
