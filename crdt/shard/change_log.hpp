// crdt/shard/change_log.hpp – records the changes of a shard for the links, and keeps evicted values until they
// are streamed. Guarded by the shard's lock.
#pragma once

#include <algorithm>

#include "crdt/shard/change_ring.hpp"
#include "crdt/shard/displaced_writes.hpp"
#include "crdt/shard/origins.hpp"
#include "crdt/shard/unsent_values.hpp"

namespace geolru::crdt {

/// Every change of a slot has an event in the ring, and an entry knows its last event. When an event leaves the
/// ring, its origin's `overrun` rises to cover it, so the ring can answer every peer that is not behind that stamp.
class ChangeLog {
 public:
  ChangeLog(std::size_t events, std::size_t displaced_bytes, Origins& origins, Reserve& reserve)
      : ring_{events}, origins_{origins}, unsent_{reserve}, displaced_{displaced_bytes} {}

  [[nodiscard]] const ChangeRing& ring() const { return ring_; }
  [[nodiscard]] UnsentValues& unsent() { return unsent_; }
  [[nodiscard]] const UnsentValues& unsent() const { return unsent_; }
  [[nodiscard]] DisplacedWrites& displaced() { return displaced_; }
  [[nodiscard]] const DisplacedWrites& displaced() const { return displaced_; }

  /// Records a change of a slot. Returns the low 32 bits of the event's number.
  std::uint32_t push(Place place, Hlc stamp, std::uint16_t origin, Streams who, bool is_erase = false) {
    if (ring_.is_full()) {
      const ChangeRing::Event& oldest = ring_.oldest();
      Origins::Row& row = origins_[static_cast<std::uint16_t>(oldest.origin)];
      row.overrun = std::max(row.overrun, std::min(oldest.stamped_by(), row.newest));
    }
    return ring_.push(place, stamp, origin, who, is_erase);
  }
  /// Records a change of an entry, whose write has this stamp.
  void push(Place place, Hlc stamp, Block& block, Streams who) {
    block.set_last_event(push(place, stamp, block.origin(), who));
    if (who != Streams::nobody) block.set_queued();
  }
  /// Called before an entry is evicted. Keeps its value if a link has yet to stream it.
  void keep_if_unsent(const Block& block, Place place) {
    if (is_unsent(block)) unsent_.add(place, last_event_of(block), block);
  }
  /// Returns whether a link has yet to stream the entry, or a peer may still pull its chunks.
  [[nodiscard]] bool is_unsent(const Block& block) const {
    return block.was_queued() && unsent_.is_awaited(last_event_of(block), block);
  }

  /// Returns the number of the entry's last event, or a later number if that event is 2^32 or more events old.
  [[nodiscard]] std::uint64_t last_event_of(const Block& block) const {
    const std::uint32_t back = static_cast<std::uint32_t>(ring_.head()) - block.last_event();
    return ring_.head() - std::min<std::uint64_t>(back, ring_.head());
  }

 private:
  ChangeRing ring_;
  Origins& origins_;
  UnsentValues unsent_;
  DisplacedWrites displaced_;
};

}  // namespace geolru::crdt
