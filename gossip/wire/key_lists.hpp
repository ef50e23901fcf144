// gossip/wire/key_lists.hpp – the messages by which a node lists the keys of a peer, as plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "crdt/store/listing.hpp"

namespace geolru::gossip {

/// The first protocol version with ListKeys and KeyList.
inline constexpr std::uint32_t protocol_version_of_key_lists = 7;

/// Maximum number of keys that a ListKeys asks for.
inline constexpr std::size_t listed_keys_max = 2'048;

/// Asks for one page of the keys that the receiver serves. The receiver keeps no state between pages.
struct ListKeys {
  std::uint64_t id = 0;
  std::uint64_t position = 0;  ///< 0, or the `next` of the receiver's previous page.
  std::uint32_t count = 1;     ///< From 1 to `listed_keys_max`.
  std::string prefix = {};
};

/// Answers the ListKeys with the same id. A page may be empty before the end.
struct KeyList {
  std::uint64_t id = 0;
  std::uint64_t next = 0;  ///< 0 after the last page.
  std::vector<crdt::Listed> entries = {};
};

}  // namespace geolru::gossip
