// demo/sim/users/truth.hpp – when each key changed in the database behind the caches. Serialised.
//
// Values and changes take their ids from one rising sequence. A value that a loader reads therefore has a higher id
// than every change that it includes, and a lower one than every later change.
#pragma once

#include <algorithm>
#include <optional>
#include <unordered_map>
#include <vector>

#include "demo/sim/world/world.hpp"

namespace geolru::sim {

class Truth {
 public:
  void note_change(KeyHash key, std::uint64_t id, Us now) { changes_[key].push_back({id, now}); }

  /// Returns for how long the value `id` had been overwritten when a read began, or nullopt if it was current.
  /// `last_id` is the highest id at that moment.
  [[nodiscard]] std::optional<Us> age_of(KeyHash key, std::uint64_t id, Us began,
                                         std::uint64_t last_id) const {
    const auto changes = changes_.find(key);
    if (changes == changes_.end()) return std::nullopt;
    const std::vector<Change>& all = changes->second;
    auto next = std::ranges::lower_bound(all, id, {}, &Change::id);
    // A trace cannot order the writes of one instant, so none of them overwrites another.
    if (next != all.end() && next->id == id) next = std::ranges::upper_bound(all, next->at, {}, &Change::at);
    if (next == all.end() || next->id > last_id) return std::nullopt;
    return began - next->at;
  }

 private:
  struct Change {
    std::uint64_t id;
    Us at;
  };

  std::unordered_map<KeyHash, std::vector<Change>> changes_;  // Never iterated.
};

}  // namespace geolru::sim
