// crdt/shard/displaced_writes.hpp – remembers which keys this node has written, although they now hold the record
// of another origin. Guarded by the shard's lock.
//
// A replay promises each of this node's writes or a newer version, so it must send such records too. Once the
// change ring has overflowed, only this table knows them. Keys share its cells, which errs towards sending more.
#pragma once

#include <algorithm>
#include <vector>

#include "crdt/limits.hpp"
#include "crdt/table/placement.hpp"

namespace geolru::crdt {

class DisplacedWrites {
 public:
  explicit DisplacedWrites(std::size_t bytes)
      : size_{std::clamp<std::size_t>(bytes / sizeof(std::uint32_t), 512, 1 << 16)} {}

  /// The first call allocates the table.
  [[gnu::noinline]] void add(Place place, Hlc stamp) {
    seconds_.resize(size_);
    std::uint32_t& cell = seconds_[index_of(place)];
    cell = std::max(cell, second_of(stamp));
  }
  /// Returns false if the key has no displaced write after `stamp`.
  [[nodiscard]] bool may_follow(Place place, Hlc stamp) const {
    return !seconds_.empty() && seconds_[index_of(place)] >= second_of(stamp);
  }

 private:
  [[nodiscard]] std::size_t index_of(Place place) const {
    return static_cast<std::uint64_t>(place) / limits::shards_max % size_;
  }
  [[nodiscard]] static std::uint32_t second_of(Hlc stamp) {
    return static_cast<std::uint32_t>(
        std::clamp<Ms::rep>(stamp.ms().time_since_epoch().count() / 1'000, 1, UINT32_MAX));
  }

  std::size_t size_;
  std::vector<std::uint32_t> seconds_;  // The time of the latest displaced write in each cell, or 0.
};

}  // namespace geolru::crdt
