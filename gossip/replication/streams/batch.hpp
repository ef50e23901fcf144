// gossip/replication/streams/batch.hpp – changes drained from the store's rings, and their encoded message, shared by
// all links at the same cursor. Not thread-safe: the engine serialises all calls.
#pragma once

#include <vector>

#include "crdt/eviction/owners.hpp"
#include "crdt/key_rules.hpp"
#include "crdt/shard/scan.hpp"
#include "gossip/wire/codec.hpp"

namespace geolru::gossip {

struct Batch {
  crdt::Changes which{};
  crdt::RingCursor from, to;
  crdt::Drained drained{};
  std::vector<crdt::Outgoing> records;
  Hlc newest;   // The highest stamp in `records`.
  Frame frame;  // `records` encoded, once a link has needed the frame.

  /// `records` without the values that came from a loader, for peers that are full. Empty if none did.
  std::vector<crdt::Outgoing> for_full;
  Frame frame_for_full;
  struct Omitted {
    std::size_t record = 0;  // The index of a record whose value `for_full` omits.
    Origin owner{};          // An owner of the record's key, which is still sent the value.
  };
  std::vector<Omitted> omitted;

  /// Builds `for_full` by omitting the values that came from a loader. A load shows that no neighbour held
  /// the key, so a full peer would discard the value unless it owns the key. Values written by `set` stay in,
  /// since any peer may have readers of the old value. So do values with a refresh time, which replace
  /// values that are being served, kept values, and values with a lineage, whose stubs could not be joined.
  void leave_out_loads(const crdt::Owners& owners, const crdt::KeyRules& rules) {
    for (std::size_t i = 0; i < records.size(); ++i) {
      const crdt::Outgoing& record = records[i];
      const bool is_load = record.meta.as_of != record.meta.stamp.hlc && !record.is_written_here;
      if (!is_load || !record.block || record.block->attributes().refresh_after() ||
          record.block->has_lineage() || rules.keeps(record.block->key()))
        continue;
      if (for_full.empty()) for_full = records;
      for_full[i].block = {};
      for (const Origin owner : owners.ranked(record.meta.hash, owners.copies()))
        omitted.push_back({.record = i, .owner = owner});
    }
  }
  /// Returns `for_full` with the values that `peer` owns restored, or nothing if `peer` owns none of them.
  [[nodiscard]] std::vector<crdt::Outgoing> for_owner(Origin peer) const {
    std::vector<crdt::Outgoing> own;
    for (const Omitted& each : omitted) {
      if (each.owner != peer) continue;
      if (own.empty()) own = for_full;
      own[each.record] = records[each.record];
    }
    return own;
  }
};

}  // namespace geolru::gossip
