// crdt/retention_priority.hpp – which origins a full table forgets first. Values and pure functions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <vector>

#include "crdt/stamp.hpp"

namespace geolru::crdt {

/// Priority of an origin in a bounded table: a full table drops the lowest first.
enum class RetentionPriority : std::uint8_t {
  stranger,  ///< It was never a member.
  gone,      ///< It was one.
  kept,      ///< It is one, or this node: its row is never dropped.
};
using PriorityOf = std::function<RetentionPriority(Origin)>;

/// A row that might be dropped, and the last that was heard of its origin.
template <typename Row>
struct Droppable {
  RetentionPriority priority{};
  Hlc newest;
  Row row{};

  auto operator<=>(const Droppable&) const = default;
};

/// Returns the `count` rows with the lowest priority, and among equals those with the oldest `newest`.
/// Returns fewer if not enough rows may be dropped.
template <typename Row>
[[nodiscard]] std::vector<Row> least_of(std::vector<Droppable<Row>> rows, std::size_t count) {
  std::erase_if(rows, [](const Droppable<Row>& row) { return row.priority == RetentionPriority::kept; });
  count = std::min(count, rows.size());
  std::ranges::nth_element(rows, rows.begin() + static_cast<std::ptrdiff_t>(count));
  std::vector<Row> least;
  least.reserve(count);
  for (std::size_t i = 0; i < count; ++i) least.push_back(rows[i].row);
  return least;
}

}  // namespace geolru::crdt
