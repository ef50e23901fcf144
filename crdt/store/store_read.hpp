// crdt/store/store_read.hpp – the read path, in a header so that it can be inlined. Thread-safe.
//
// The fewer instructions a look-up takes, the further the processor gets into the next look-up while this one
// waits for memory.
#pragma once

#include "crdt/base/thread_sanitizer.hpp"
#include "crdt/shard/shard.hpp"
#include "crdt/store/store_core.hpp"

namespace geolru::crdt {

struct StoreCore::Lookup {
  Place place{};
  Shard* shard = nullptr;
  Hlc cleared_at{};
  Index::Probe probe;

  /// The second prefetch. Call it once the cache lines that `prepare` prefetched have arrived.
  void prepare_block() const { probe.prefetch_block(place, 3 * line_bytes - 1); }
};

inline StoreCore::Lookup StoreCore::prepare(const EpochDomain::Guard&, std::string_view key) const {
  const Place place = placement_.place_of(hash(key));
  Shard& shard = *shards_[shard_of(place)];
  // Read the clear before the index, because `begin_from_nothing` forgets the clear after the entries.
  const Lookup wanted{place, &shard, shard.cleared_at(), shard.probe_for(place)};
  wanted.probe.prefetch_groups();
  return wanted;
}

/// Compilers find this too large to inline by themselves, which adds about twenty instructions to each read.
[[gnu::always_inline]] inline const Block* StoreCore::find(const EpochDomain::Guard& reading,
                                                           std::string_view key, const Lookup& wanted,
                                                           WallMs wall) {
  const WallMs now = clock_.now(wall);
  const Block* block = wanted.shard->look_up(wanted.probe, wanted.cleared_at, wanted.place, key, now);
  if (block != nullptr) [[likely]] {
    tsan::note_acquire(block);
    if (const std::uint32_t draw = reading.count_hit(); draw < CallSamples::hit_draw_end) [[unlikely]]
      samples_.note_hit(*block, draw);
  } else {
    const std::uint64_t misses = wanted.shard->misses.fetch_add(1, std::memory_order_relaxed) + 1;
    if (samples_.wants(CallSamples::miss, static_cast<std::uint32_t>(misses) * golden_step))
      samples_.add(CallSamples::miss, key);
  }
  return block;
}

}  // namespace geolru::crdt
