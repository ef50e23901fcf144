// gossip/core/stamps.cpp – see stamps.hpp.
#include <algorithm>
#include <iterator>
#include <utility>

#include "crdt/limits.hpp"
#include "gossip/core/stamps.hpp"

namespace geolru::gossip {

Hlc unsafe_up_to(const Stamps& gc_horizons, const Stamps& peer_watermarks, Origin but) {
  Hlc highest;
  auto closed = peer_watermarks.begin();
  for (const auto& [origin, gc_horizon] : gc_horizons) {
    while (closed != peer_watermarks.end() && closed->first < origin) ++closed;
    const bool known = closed != peer_watermarks.end() && closed->first == origin;
    if (origin != but && (!known || gc_horizon > closed->second)) highest = std::max(highest, gc_horizon);
  }
  return highest;
}

void learn_stamp(Stamps& stamps, Origin origin, Hlc to) {
  if (stamps.size() >= crdt::limits::digest_rows_max && crdt::find_stamp(stamps, origin).is_zero()) return;
  crdt::raise_stamp(stamps, origin, to);
}

void learn_stamps(Stamps& stamps, Stamps news) {
  const std::size_t total = stamps.size() + news.size();
  if (news.size() <= stamps.size() || total > crdt::limits::digest_rows_max) {
    for (const auto& [origin, to] : news) learn_stamp(stamps, origin, to);
    return;
  }
  std::ranges::sort(news);
  Stamps merged;
  merged.reserve(total);
  std::ranges::merge(stamps, news, std::back_inserter(merged));
  // Of several of one origin the last is the highest.
  const auto same = [](const auto& one, const auto& other) { return one.first == other.first; };
  merged.erase(merged.begin(), std::unique(merged.rbegin(), merged.rend(), same).base());
  merged.shrink_to_fit();
  stamps = std::move(merged);
}

}  // namespace geolru::gossip
