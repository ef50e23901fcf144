#include "gossip/core/stamps.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace geolru::gossip {

Hlc unsafe_up_to(const Stamps& gc_horizons, const Stamps& peer_watermarks, Origin excluded) {
  Hlc highest;
  auto watermark = peer_watermarks.begin();
  for (const auto& [origin, gc_horizon] : gc_horizons) {
    while (watermark != peer_watermarks.end() && watermark->first < origin) ++watermark;
    const bool known = watermark != peer_watermarks.end() && watermark->first == origin;
    if (origin == excluded || gc_horizon <= highest || (known && gc_horizon <= watermark->second)) continue;
    if (gc_horizon > crdt::find_stamp(peer_watermarks, origin_behind(origin))) highest = gc_horizon;
  }
  return highest;
}

void learn_stamp(Stamps& stamps, Origin origin, Hlc to) {
  if (stamps.size() >= limits::digest_rows_max && crdt::find_stamp(stamps, origin).is_zero()) return;
  crdt::raise_stamp(stamps, origin, to);
}

void learn_stamps(Stamps& stamps, Stamps updates) {
  const std::size_t total = stamps.size() + updates.size();
  if (updates.size() <= stamps.size() || total > limits::digest_rows_max) {
    for (const auto& [origin, to] : updates) learn_stamp(stamps, origin, to);
    return;
  }
  std::ranges::sort(updates);
  Stamps merged;
  merged.reserve(total);
  std::ranges::merge(stamps, updates, std::back_inserter(merged));
  // Keeps only the last row of each origin, which has the highest stamp.
  const auto same = [](const auto& one, const auto& other) { return one.first == other.first; };
  merged.erase(merged.begin(), std::unique(merged.rbegin(), merged.rend(), same).base());
  merged.shrink_to_fit();
  stamps = std::move(merged);
}

}  // namespace geolru::gossip
