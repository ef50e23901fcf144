// gossip/replication/batch.cpp – what full members of a region are sent of loads. Serialised.
#include "gossip/replication/batch.hpp"

namespace geolru::gossip {

/// A load is of a key that no node of the region had a value of. Where there is no room for the keys of others, its value
/// would be turned away: its keepers alone get it. A write goes to all, since some hold the value that it overwrites, and
/// read it.
void Batch::leave_out_loads(const crdt::Owners& owners) {
  for (std::size_t i = 0; i < records.size(); ++i) {
    const crdt::Outgoing& record = records[i];
    const bool is_load = record.meta.as_of != record.meta.stamp.hlc;
    if (!is_load || !record.block) continue;
    if (for_full.empty()) for_full = records;
    for_full[i].block = {};
    for (const Origin owner : owners.ranked(record.meta.hash, owners.copies()))
      kept.push_back({.record = i, .owner = owner});
  }
}

std::vector<crdt::Outgoing> Batch::for_owner(Origin peer) const {
  std::vector<crdt::Outgoing> own;
  for (const Kept& each : kept) {
    if (each.owner != peer) continue;
    if (own.empty()) own = for_full;
    own[each.record] = records[each.record];
  }
  return own;
}

}  // namespace geolru::gossip
