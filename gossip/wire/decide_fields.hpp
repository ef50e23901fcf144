// gossip/wire/decide_fields.hpp – encodes and decodes the fields of the messages of decide_messages.hpp.
// Internal to gossip/wire/. Pure functions.
#pragma once

#include <cstddef>

#include <message.capnp.h>

#include "gossip/wire/codec.hpp"

namespace geolru::gossip {

/// Return the number of words that `fill_fields` needs, including the message's struct.
[[nodiscard]] std::size_t words_beside_records(const DecideRequest& request);
[[nodiscard]] std::size_t words_beside_records(const DecideAnswer& answer);

/// Fill in everything except the records.
void fill_fields(const Candidacy& from, schema::Candidacy::Builder to);
void fill_fields(const DecideRequest& from, schema::DecideRequest::Builder to);
void fill_fields(const DecideAnswer& from, schema::DecideAnswer::Builder to);
void fill_fields(const Confirmation& from, schema::Confirmation::Builder to);

/// Throw decoding::Malformed.
[[nodiscard]] Candidacy read_fields(schema::Candidacy::Reader from);
[[nodiscard]] ReceivedDecideRequest read_fields(schema::DecideRequest::Reader from, const DecodeRules& rules);
[[nodiscard]] ReceivedDecideAnswer read_fields(schema::DecideAnswer::Reader from, const DecodeRules& rules);
[[nodiscard]] Confirmation read_fields(schema::Confirmation::Reader from);

}  // namespace geolru::gossip
