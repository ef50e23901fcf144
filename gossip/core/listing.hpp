// gossip/core/listing.hpp – the value types of a listing of the peers' keys.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "crdt/stamp.hpp"
#include "crdt/store/listing.hpp"

namespace geolru::gossip {

/// Identifies a listing of the peers' keys.
enum class ListingId : std::uint64_t {};

/// The position at which `Cache::scan_peers` continues to list one peer's keys.
struct PeerPosition {
  crdt::Origin peer{};
  std::string name;  ///< For the log.
  std::uint64_t position = 0;
};

/// The result of one step of `Cache::scan_peers`: a page of keys from each peer.
struct PeerPages {
  std::vector<crdt::Listed> entries;
  std::vector<PeerPosition> next;  ///< The peers that have more pages.
  std::size_t left_out = 0;        ///< The number of peers that gave no page.
};

}  // namespace geolru::gossip
