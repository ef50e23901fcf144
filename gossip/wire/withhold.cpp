#include "gossip/wire/withhold.hpp"

#include <algorithm>

namespace geolru::gossip {
namespace {

bool is_attributed(const crdt::Outgoing& record) { return record.block && record.block->has_attributes(); }

void make_stubs(std::vector<crdt::Outgoing>& records) {
  for (crdt::Outgoing& record : records) {
    if (is_attributed(record)) record.block = {};
  }
}

void withhold(Records& message) { make_stubs(message.records); }

void withhold(Versions& message) { make_stubs(message.records); }

void withhold(Fetched& message) {
  if (message.whole) return make_stubs(message.records);
  for (const crdt::Outgoing& record : message.records) {
    if (is_attributed(record)) message.missing.push_back(record.meta.hash);
  }
  std::erase_if(message.records, is_attributed);
}

/// A claim cannot carry a stub. Without its record, an offer makes the peer fetch the key, and then load it.
void withhold(Claim& message) { message.records.clear(); }

/// Only peers that understand attributes are sent a hand-over or an atomic call.
void withhold(Handover&) {}
void withhold(DecideRequest&) {}
void withhold(DecideAnswer&) {}

/// Every kind of message with records needs an overload of `withhold`.
template <typename Kind>
std::optional<Message> withheld(const Kind& message) {
  if constexpr (requires { message.records; }) {
    if (!has_attributes(message.records)) return std::nullopt;
    Kind copy = message;
    withhold(copy);
    return copy;
  }
  return std::nullopt;
}

std::optional<Message> withheld(const Chunk& chunk) {
  if (!chunk.block || !chunk.block->has_attributes()) return std::nullopt;
  return Chunk{.wanted = chunk.wanted, .offset = chunk.offset};
}

}  // namespace

bool has_attributes(std::span<const crdt::Outgoing> records) {
  return std::ranges::any_of(records, is_attributed);
}

std::optional<Message> without_attributed_values(const Message& message) {
  return std::visit([](const auto& one) { return withheld(one); }, message);
}

}  // namespace geolru::gossip
