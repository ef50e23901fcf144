// crdt/shard/use_order.hpp – the state of a walk over a store's values, most recently used first.
//
// The store keeps no list in order of use, and sorting would need memory for every entry. A walk therefore
// divides the entries into a few bands by the time of their last use, and makes one pass over the index for
// each band. It takes linear time and constant memory. The order within a band is arbitrary.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "crdt/memory/block.hpp"
#include "crdt/register.hpp"
#include "crdt/table/placement.hpp"

namespace geolru::crdt {

/// A default-constructed UseOrder begins a walk, which `EngineStore::walk_by_use` advances. Not thread-safe.
struct UseOrder {
  /// Number of bands. They hold about equally many entries, unless many entries were last used at one tick.
  static constexpr unsigned bands = 8;

  /// The walk's state in one shard. Times are ticks of that shard.
  struct Visit {
    std::uint32_t began = 0;                     ///< When the first pass began.
    std::uint32_t previous_pass = 0, pass = 0;   ///< When the previous and the current pass began.
    std::array<std::uint32_t, bands> age_max{};  ///< The greatest age at `began` of an entry of each band.
    unsigned bands_in_use = 0;  ///< Only this many of the first bands can hold keys that are in use.
    Place next{};               ///< The current pass has visited all places before this.
    unsigned passes_begun = 0, passes_ended = 0;  ///< These differ while a pass is under way.
  };

  unsigned band = 0;               ///< The band of the current pass. Band 0 is the most recent.
  std::vector<Visit> visits = {};  ///< Indexed by shard.
  std::size_t turn = 0;            ///< The shard that is visited next. The shards take turns.
  std::size_t shards_done = 0;     ///< Number of shards in which the pass for `band` has ended.

  /// Returns false if the values of a band were last used too long ago to be in use; see docs/guarantees.md.
  [[nodiscard]] bool may_be_in_use(unsigned which) const {
    return std::ranges::any_of(visits, [&](const Visit& visit) { return which < visit.bands_in_use; });
  }
};

/// An entry returned by `walk_by_use`.
struct Walked {
  Meta meta;
  BlockRef block;
  unsigned band = 0;        ///< The band of the pass, or 0 if the value was used during the walk.
  Provenance provenance{};  ///< A copy of the block's provenance, which can be read without the shard's lock.
};

}  // namespace geolru::crdt
