// gossip/replication/batch.hpp – changes drained from the store's rings from one place on, and their message: made once for all links
// that are there. Serialised by the engine.
#pragma once

#include <span>
#include <vector>

#include "crdt/eviction/owners.hpp"
#include "crdt/store/scan.hpp"
#include "gossip/wire/codec.hpp"

namespace geolru::gossip {

struct Batch {
  crdt::Changes which{};
  crdt::RingCursor from, to;
  crdt::Drained drained{};
  std::vector<crdt::Outgoing> records;
  Hlc newest;   // of their stamps
  Frame frame;  // of the records, once a link has needed it

  /// The records for peers without room for the keys of others: loads without their values. Empty: there are no loads.
  std::vector<crdt::Outgoing> for_full;
  Frame frame_for_full;
  struct Kept {
    std::size_t record = 0;  // whose value is left out
    Origin owner{};          // who gets it all the same
  };
  std::vector<Kept> kept;

  /// Makes `for_full`.
  void leave_out_loads(const crdt::Owners& owners);
  /// `for_full` with the values that this peer keeps; empty: there are none.
  [[nodiscard]] std::vector<crdt::Outgoing> for_owner(Origin peer) const;
};

}  // namespace geolru::gossip
