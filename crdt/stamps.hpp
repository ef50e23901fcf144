// crdt/stamps.hpp – one stamp per origin: the representation of watermarks and GC horizons.
#pragma once

#include <algorithm>
#include <utility>
#include <vector>

#include "crdt/stamp.hpp"

namespace geolru::crdt {

/// Sorted by origin.
using Stamps = std::vector<std::pair<Origin, Hlc>>;

/// The entry of `origin`, or zero.
[[nodiscard]] inline Hlc find_stamp(const Stamps& stamps, Origin origin) {
  const auto it = std::ranges::lower_bound(stamps, origin, {}, &Stamps::value_type::first);
  return it != stamps.end() && it->first == origin ? it->second : Hlc{};
}
/// Raises the entry of `origin` to at least `to`, adding it where it is missing.
inline void raise_stamp(Stamps& stamps, Origin origin, Hlc to) {
  auto it = std::ranges::lower_bound(stamps, origin, {}, &Stamps::value_type::first);
  if (it == stamps.end() || it->first != origin) it = stamps.insert(it, {origin, to});
  it->second = std::max(it->second, to);
}

}  // namespace geolru::crdt
