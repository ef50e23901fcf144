// crdt/eviction/tick_history.hpp – relates the ticks of a shard to time. Serialised by the shard's lock.
// An entry only records the tick of its last use, so that readers need no clock for it. The history tells
// from the tick whether the entry has been idle for a given time.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "crdt/eviction/ticks.hpp"
#include "crdt/stamp.hpp"

namespace geolru::crdt {

class TickHistory {
 public:
  [[nodiscard]] bool is_due(WallMs now) const { return size_ == 0 || now - newest(0).at >= interval; }
  /// Records that all uses up to `tick` were made by `now`. The caller gives later uses a later tick.
  void record(std::uint32_t tick, WallMs now) {
    last_ = (last_ + 1) % points_.size();
    points_[last_] = {now, tick};
    size_ = std::min(size_ + 1, points_.size());
  }
  /// Must be called when time goes back.
  void clear() { size_ = 0; }

  /// Returns true if the use at `tick` is known to be at least `span` old. The history covers 16 s or more.
  [[nodiscard]] bool is_older(std::uint32_t tick, Ms span, WallMs now) const {
    for (std::size_t back = 0; back < size_; ++back) {
      const Point& point = newest(back);
      if (now - point.at < span) continue;
      return ((point.tick - tick) & ticks::mask) <= ticks::mask / 2;
    }
    return false;
  }

 private:
  static constexpr Ms interval{250};

  struct Point {
    WallMs at{};
    std::uint32_t tick = 0;
  };
  [[nodiscard]] const Point& newest(std::size_t back) const {
    return points_[(last_ + points_.size() - back) % points_.size()];
  }

  std::array<Point, 64> points_{};
  std::size_t last_ = 0;
  std::size_t size_ = 0;
};

}  // namespace geolru::crdt
