// gossip/wire/withhold.hpp – keeps values with attributes from peers that predate them. Thread-safe.
//
// Such a peer would ignore the attributes. It would serve a value after the erase of its tag or after its
// logical expiry, and an empty value for a key that is known to be absent. So it gets only the version.
#pragma once

#include <optional>
#include <span>

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

[[nodiscard]] bool has_attributes(std::span<const crdt::Outgoing> records);

/// Returns the message as a node would send it that had evicted every value with attributes. Returns nullopt
/// if the message has no such value.
[[nodiscard]] std::optional<Message> without_attributed_values(const Message& message);

}  // namespace geolru::gossip
