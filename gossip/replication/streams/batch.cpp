#include "gossip/replication/streams/batch.hpp"

namespace geolru::gossip {

void Batch::leave_out_loads(const crdt::Owners& owners, const crdt::KeyRules& rules) {
  for (std::size_t i = 0; i < records.size(); ++i) {
    const crdt::Outgoing& record = records[i];
    const bool is_load = record.meta.as_of != record.meta.stamp.hlc && !record.is_written_here;
    if (!is_load || !record.block || record.block->attributes().refresh_after() ||
        rules.keeps(record.block->key()))
      continue;
    if (for_full.empty()) for_full = records;
    for_full[i].block = {};
    for (const Origin owner : owners.ranked(record.meta.hash, owners.copies()))
      omitted.push_back({.record = i, .owner = owner});
  }
}

std::vector<crdt::Outgoing> Batch::for_owner(Origin peer) const {
  std::vector<crdt::Outgoing> own;
  for (const Omitted& each : omitted) {
    if (each.owner != peer) continue;
    if (own.empty()) own = for_full;
    own[each.record] = records[each.record];
  }
  return own;
}

}  // namespace geolru::gossip
