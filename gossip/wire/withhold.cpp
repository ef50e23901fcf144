#include "gossip/wire/withhold.hpp"

#include <algorithm>

namespace geolru::gossip {
namespace {

/// Tells the records whose values a peer does not get.
struct IsWithheld {
  std::uint32_t version;
  bool operator()(const crdt::Outgoing& record) const {
    return record.block && is_withheld(*record.block, version);
  }
};

void make_stubs(std::vector<crdt::Outgoing>& records, IsWithheld is_kept_back) {
  for (crdt::Outgoing& record : records) {
    if (is_kept_back(record)) record.block = {};
  }
}

void withhold(Records& message, IsWithheld is_kept_back) { make_stubs(message.records, is_kept_back); }

void withhold(Versions& message, IsWithheld is_kept_back) { make_stubs(message.records, is_kept_back); }

void withhold(Fetched& message, IsWithheld is_kept_back) {
  if (message.whole) return make_stubs(message.records, is_kept_back);
  for (const crdt::Outgoing& record : message.records) {
    if (is_kept_back(record)) message.missing.push_back(record.meta.hash);
  }
  std::erase_if(message.records, is_kept_back);
}

/// A claim cannot carry a stub. Without its record, an offer makes the peer fetch the key, and then load it.
void withhold(Claim& message, IsWithheld) { message.records.clear(); }

/// Only peers that understand all attributes are sent an atomic call or a repetition.
void withhold(DecideRequest&, IsWithheld) {}
void withhold(Repetition&, IsWithheld) {}
void withhold(DecideAnswer&, IsWithheld) {}

/// The values of a hand-over cannot be stubs either, and each has a mark.
void withhold(Handover& message, IsWithheld is_kept_back) {
  if (message.kind != HandoverKind::values) return make_stubs(message.records, is_kept_back);
  for (std::size_t i = message.records.size(); i-- != 0;) {
    if (is_kept_back(message.records[i]))
      message.marks.erase(message.marks.begin() + static_cast<std::ptrdiff_t>(i));
  }
  std::erase_if(message.records, is_kept_back);
}

/// Every kind of message with records needs an overload of `withhold`.
template <typename Kind>
std::optional<Message> withheld(const Kind& message, std::uint32_t version) {
  if constexpr (requires { message.records; }) {
    if (!has_withheld_values(message.records, version)) return std::nullopt;
    Kind copy = message;
    withhold(copy, IsWithheld{version});
    return copy;
  }
  return std::nullopt;
}

std::optional<Message> withheld(const Chunk& chunk, std::uint32_t version) {
  if (!chunk.block || !is_withheld(*chunk.block, version)) return std::nullopt;
  return Chunk{.wanted = chunk.wanted, .offset = chunk.offset};
}

}  // namespace

bool is_withheld(const crdt::Block& value, std::uint32_t version) {
  if (version < protocol_version_of_attributes) return value.has_attributes();
  return version < protocol_version_of_hashes && value.is_hash();
}

bool has_withheld_values(std::span<const crdt::Outgoing> records, std::uint32_t version) {
  return version < protocol_version_of_hashes && std::ranges::any_of(records, IsWithheld{version});
}

std::optional<Message> without_withheld_values(const Message& message, std::uint32_t version) {
  return std::visit([&](const auto& one) { return withheld(one, version); }, message);
}

Message with_ttls_cut(Message message, Ms longest, bool& cuts_value) {
  const auto cut = [&](crdt::Meta& meta) {
    cuts_value = cuts_value || (!meta.deleted && Ms{meta.ttl_ms} > longest);
    meta.ttl_ms = std::min(meta.ttl_ms, static_cast<std::uint32_t>(longest.count()));
  };
  const auto cut_records = [&](auto& one) {
    if constexpr (requires { one.records; }) {
      for (crdt::Outgoing& record : one.records) cut(record.meta);
    }
  };
  std::visit(cut_records, message);
  if (auto* const update = std::get_if<FollowerUpdate>(&message)) {
    std::ranges::for_each(update->notices, cut);
    if (update->record) cut(update->record->meta);
  }
  return message;
}

}  // namespace geolru::gossip
