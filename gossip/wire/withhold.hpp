// gossip/wire/withhold.hpp – keeps from a peer what it would misread or reject. Thread-safe.
//
// A peer of protocol 5 would ignore all attributes. It would serve a value after the erase of its tag or after
// its logical expiry, and an empty value for a key that is known to be absent. A peer of protocol 6 would reject
// a hash. So such a peer gets only the version.
#pragma once

#include <optional>
#include <span>

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

// `version` is the peer's protocol version.
[[nodiscard]] bool is_withheld(const crdt::Block& value, std::uint32_t version);
[[nodiscard]] bool has_withheld_values(std::span<const crdt::Outgoing> records, std::uint32_t version);

/// Returns the message as a node would send it that had evicted every withheld value. Returns nullopt if the
/// message has no such value.
[[nodiscard]] std::optional<Message> without_withheld_values(const Message& message, std::uint32_t version);

/// Returns the message with every TTL cut to `longest`. A peer rejects longer ones, which exist if a change
/// of `max_ttl` has skipped that peer. A record with the whole TTL wins against the cut one. Sets
/// `cuts_value` if that shortens the life of a value.
[[nodiscard]] Message with_ttls_cut(Message message, Ms longest, bool& cuts_value);

}  // namespace geolru::gossip
