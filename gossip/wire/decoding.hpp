// gossip/wire/decoding.hpp – the checks that the decoders of all messages share. Internal to gossip/wire/.
// Pure functions, which throw Malformed.
#pragma once

#include <optional>
#include <span>
#include <string_view>

#include <message.capnp.h>

#include "gossip/wire/bounds.hpp"
#include "gossip/wire/codec.hpp"
#include "gossip/wire/rows.hpp"

namespace geolru::gossip::decoding {

struct Malformed {
  const char* reason;
};

inline void require(bool holds, const char* otherwise) {
  if (!holds) throw Malformed{otherwise};
}

inline Origin origin(std::uint64_t from) {
  require(from != 0, "an origin of 0");
  return Origin{from};
}

inline std::span<const std::byte> bytes(kj::ArrayPtr<const kj::byte> from) {
  return {reinterpret_cast<const std::byte*>(from.begin()), from.size()};
}

inline std::string_view chars(capnp::Data::Reader from) { return {from.asChars().begin(), from.size()}; }

inline Stamps stamps(capnp::Data::Reader from) {
  auto to = unpack_stamps(bytes(from));
  require(to.has_value(), "stamps that make no sense");
  return *std::move(to);
}

inline std::vector<crdt::KeyHash> key_hashes(capnp::List<std::uint64_t>::Reader from, const char* too_many) {
  require(from.size() <= limits::records_per_frame_max, too_many);
  std::vector<crdt::KeyHash> to;
  to.reserve(from.size());
  for (const std::uint64_t hash : from) to.push_back(crdt::KeyHash{hash});
  return to;
}

inline ResumeToken resume_token(capnp::Data::Reader from) {
  require(from.size() <= limits::resume_token_bytes_max, "a mark too long");
  const auto all = bytes(from);
  return {all.begin(), all.end()};
}

inline bool is_large(std::uint32_t value_bytes) {
  return value_bytes > limits::whole_value_bytes_max && value_bytes <= limits::value_bytes_max;
}

/// Decodes a batch of records. Their keys and values point into the message, or, if that was packed, into
/// `trailer`: the bytes that follow it. Those are then removed from `trailer`.
[[nodiscard]] ReceivedRecords decode_records(schema::Records::Reader from, const DecodeRules& rules,
                                             std::optional<std::string_view>& trailer);

}  // namespace geolru::gossip::decoding
