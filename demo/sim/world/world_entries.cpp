// demo/sim/world/world_entries.cpp – a World's writes with attributes, and its nodes of older protocols.
#include "demo/sim/world/messages.hpp"
#include "demo/sim/world/world.hpp"

namespace geolru::sim {

void World::set_entry(NodeId id, const std::string& key, Ms ttl, std::size_t bytes,
                      const crdt::EntryOptions& entry) {
  const std::uint64_t write = ++last_write_;
  const crdt::EntryPlan plan{entry, Ms::zero(), ttl, spec(id).store.longest_ttl()};
  const auto written = store(id).set(key, value(write, bytes, {}), ttl, wall(id), entry);
  note_write(id,
             {.key = key,
              .hash = hash(key),
              .ttl = plan.ttl(),
              .id = write,
              .attributes = std::string{plan.attributes()},
              .fresh_until_max = written.stamp.hlc.ms() + ttl},
             written);
}

void World::erase_tag(NodeId id, const std::string& tag) {
  const crdt::Tag erased = store(id).tag(tag);
  note_erase(id, "tag " + tag, crdt::tag_hash(erased), store(id).erase_tag(erased, wall(id)));
}

/// A node of an older protocol runs today's engine, but both ends of each of its links hear the other's hello
/// with that version. So both use only the messages and rules of that protocol on the link.
Frame World::as_heard(NodeId to, NodeId from, const Frame& frame) const {
  const std::uint32_t protocol = std::min(spec(to).protocol, spec(from).protocol);
  if (protocol == gossip::protocol_version) return frame;
  if (gossip::carries_registers(payload_of(frame))) return frame;
  auto message = message_in(frame, {spec(to).store.longest_ttl(), hash_seed_});
  auto* const hello = message ? std::get_if<gossip::Hello>(&*message) : nullptr;
  if (hello == nullptr) return frame;
  hello->version = std::max(protocol, hello->version_lowest);
  return gossip::encode(*hello);
}

}  // namespace geolru::sim
