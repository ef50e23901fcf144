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
  /// values that are being served, and kept values.
  void leave_out_loads(const crdt::Owners& owners, const crdt::KeyRules& rules);
  /// Returns `for_full` with the values that `peer` owns restored, or nothing if `peer` owns none of them.
  [[nodiscard]] std::vector<crdt::Outgoing> for_owner(Origin peer) const;
};

}  // namespace geolru::gossip
