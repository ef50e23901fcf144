// demo/sim/world/world_entries.cpp – a World's writes with attributes.
#include "demo/sim/world/world.hpp"

namespace geolru::sim {

void World::set_entry(NodeId id, const std::string& key, Ms ttl, std::size_t bytes,
                      const crdt::EntryOptions& entry) {
  const std::uint64_t write = ++last_write_;
  ttl = std::clamp(spec(id).store.max_ttl - entry.stale_for, Ms{1}, ttl);  // As the library does.
  const crdt::EntryPlan plan{entry, Ms::zero(), ttl};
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

}  // namespace geolru::sim
