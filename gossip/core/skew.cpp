// gossip/core/skew.cpp – see skew.hpp.
#include "gossip/core/skew.hpp"

#include <algorithm>
#include <utility>

namespace geolru::gossip {

Offset median_offset(std::vector<Offset> others) {
  others.push_back({Ms{0}, Ms{0}});
  // Of an even number the two in the middle, each to the outside.
  const PeerMedian all = peer_median(std::move(others));
  return {all.low.least, all.high.most};
}

PeerMedian peer_median(std::vector<Offset> others) {
  if (others.empty()) return {};
  PeerMedian median{.peers = others.size()};
  for (const auto bound : {&Offset::least, &Offset::most}) {
    std::ranges::sort(others, {}, bound);
    median.low.*bound = others[(others.size() - 1) / 2].*bound;
    median.high.*bound = others[others.size() / 2].*bound;
  }
  return median;
}

}  // namespace geolru::gossip
