// gossip/wire/decide_fields.hpp – encodes and decodes the fields of DecideRequest, DecideAnswer and the
// messages of follower_messages.hpp.
// Internal to gossip/wire/. Pure functions.
#pragma once

#include <cstddef>

#include <message.capnp.h>

#include "gossip/wire/decoding.hpp"

namespace geolru::gossip {

inline capnp::Data::Reader data_of(std::string_view bytes) {
  return kj::arrayPtr(bytes.empty() ? "" : bytes.data(), bytes.size()).asBytes();
}

template <typename Enum>
Enum enumerator_up_to(Enum last, std::uint8_t from) {
  decoding::require(from <= static_cast<std::uint8_t>(last), "an unknown enumerator of an atomic call");
  return static_cast<Enum>(from);
}

inline std::string_view bytes_up_to(std::size_t most, capnp::Data::Reader from) {
  decoding::require(from.size() <= most, "a key or value of an atomic call too long");
  return decoding::chars(from);
}

/// Return the number of words that `fill_fields` needs, apart from the message's struct.
[[nodiscard]] std::size_t words_beside_records(const DecideRequest& request);
[[nodiscard]] std::size_t words_beside_records(const DecideAnswer& answer);

/// Fill in everything except the records.
void fill_fields(const DecideRequest& from, schema::DecideRequest::Builder to);
void fill_fields(const DecideAnswer& from, schema::DecideAnswer::Builder to);

/// Throw decoding::Malformed.
[[nodiscard]] ReceivedDecideRequest read_fields(schema::DecideRequest::Reader from, const DecodeRules& rules);
[[nodiscard]] ReceivedDecideAnswer read_fields(schema::DecideAnswer::Reader from, const DecodeRules& rules);

[[nodiscard]] std::size_t words_of(const FollowerCall& call);
void fill_fields(const FollowerCall& from, schema::FollowerCall::Builder to);
[[nodiscard]] FollowerCall read_fields(schema::FollowerCall::Reader from, const DecodeRules& rules);
[[nodiscard]] std::size_t words_of(const FollowerUpdate& update);
void fill_fields(const FollowerUpdate& from, schema::FollowerUpdate::Builder to);
[[nodiscard]] FollowerUpdate read_fields(schema::FollowerUpdate::Reader from, const DecodeRules& rules);

}  // namespace geolru::gossip
