#include "demo/sim/users/served_writes.hpp"

#include "demo/sim/world/messages.hpp"

namespace geolru::sim {

void ServedWrites::delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame&) {
  if (!world_.follows(from)) return;
  member_ = to;
  clock_before_ = world_.store(to).clock().last();
  if (const auto* call = std::get_if<gossip::FollowerCall>(received)) {
    const crdt::Operation& operation = call->operation;
    if (const auto* erase = std::get_if<gossip::forwarded::Erase>(&call->forwarded)) {
      for (const KeyHash hash : erase->hashes) expect(hash, {}, {});
    } else if (is<gossip::forwarded::Set>(call->forwarded) ||
               is<gossip::forwarded::Loaded>(call->forwarded)) {
      expect(world_.hash(std::string{operation.key}), operation.key, operation.value);
    }
  } else if (const auto* repetition = std::get_if<gossip::ReceivedRepetition>(received)) {
    for (const crdt::Incoming& record : repetition->records)
      expect(record.meta.hash, record.key, record.value);
  }
}

void ServedWrites::expect(KeyHash hash, std::string_view key, std::string_view value) {
  constexpr std::size_t id_digits_max = 20;
  expected_.push_back({hash, std::string{key}, World::write_id(std::string{value.substr(0, id_digits_max)})});
}

void ServedWrites::stepped(NodeId node) {
  if (node != member_) return;
  for (Expected& each : std::exchange(expected_, {})) {
    const auto held = world_.store(node).peek(each.hash);
    if (!held || held->meta.stamp.origin != world_.store(node).self() ||
        held->meta.stamp.hlc <= clock_before_)
      continue;
    world_.report_write({.key = std::move(each.key),
                         .hash = each.hash,
                         .stamp = held->meta.stamp,
                         .as_of = held->meta.as_of,
                         .ttl = held->meta.lifetime(),
                         .deleted = held->meta.deleted,
                         .id = each.id != 0 ? each.id : world_.next_write_id(),
                         .made_at = world_.now(),
                         .made_by = node});
  }
}

}  // namespace geolru::sim
