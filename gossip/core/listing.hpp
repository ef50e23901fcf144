// gossip/core/listing.hpp – the value types of a listing of the peers' keys.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "crdt/stamp.hpp"
#include "crdt/store/listing.hpp"

namespace geolru::gossip {

enum class ListingId : std::uint64_t {};

/// Where the listing of one peer goes on.
struct PeerPosition {
  crdt::Origin peer{};
  std::string name;  ///< For the log.
  std::uint64_t position = 0;
};

/// One page of each peer.
struct PeerPages {
  std::vector<crdt::Listed> entries;
  std::vector<PeerPosition> next;  ///< The peers that have more pages.
  std::size_t left_out = 0;        ///< The number of peers that gave no page.
};

}  // namespace geolru::gossip
