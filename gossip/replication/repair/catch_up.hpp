// gossip/replication/repair/catch_up.hpp – what the receiver of a catch-up or resync remembers about it.
#pragma once

#include <optional>

#include "gossip/replication/repair/restoration.hpp"

namespace geolru::gossip {

/// The receiver's state of one catch-up. The catch-up can resume on a later link to the same sender.
struct CatchUp {
  std::uint32_t stream = 0;
  bool resync = false;
  bool replay = false;       ///< The catch-up covers only the sender's own writes.
  bool relayed = false;      ///< This node has relayed the records to its region.
  Stamps watermarks;         ///< The sender's watermarks when the catch-up first began; adopted at its end.
  Stamps first_gc_horizons;  ///< The sender's initial GC horizons; a resync adopts them as watermarks.
  Stamps gc_horizons;        ///< The sender's highest GC horizons so far. A resync's end adopts them.
  ResumeToken resume_token;  ///< The scan's position after the last fully accepted message.
  SteadyMs lost_at{};        ///< When the last link on which the catch-up made progress was lost.
  bool was_reset = false;    ///< That link broke while records were arriving, and not after a cut.
  std::optional<Restoration::Heard> heard = {};  ///< The sender's testimony when the catch-up first began.
};

}  // namespace geolru::gossip
