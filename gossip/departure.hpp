// gossip/departure.hpp – decides how long a node that leaves stays to deliver its last writes. Serialised by the engine.
// While writes are undelivered the node keeps dialling and finishes handshakes, so that a process which starts, erases a
// key and exits does not lose the erase.
#pragma once

#include "gossip/dialer.hpp"
#include "gossip/origin_room.hpp"
#include "gossip/outbox.hpp"
#include "gossip/timers.hpp"

namespace geolru::gossip {

class Departure {
 public:
  Departure(const EngineOptions& options, crdt::Store& store, const Links& links,
            const Membership& membership, const OriginRoom& origin_room, Dialer& dialer, Outbox& outbox,
            Timers& timers, EngineStats& stats)
      : options_{options},
        store_{store},
        links_{links},
        membership_{membership},
        origin_room_{origin_room},
        dialer_{dialer},
        outbox_{outbox},
        timers_{timers},
        stats_{stats} {}

  /// Starts leaving. The node delivers the writes made so far, and gives up after `timeout`.
  void begin(Now now, Ms timeout);
  /// Ends the delivery if it is complete or has timed out. Counts and logs the writes that no peer has acknowledged.
  void review(Now now);
  /// Remembers the acknowledgements of a link that is about to be closed.
  void on_link_closed(const Link& link) { acknowledged_ = std::max(acknowledged_, acknowledged_by(link)); }
  /// Called when this node takes a new origin, of which nothing is acknowledged yet.
  void on_new_origin() { acknowledged_ = last_write_ = {}; }

  [[nodiscard]] bool has_begun() const { return phase_ != Phase::member; }
  /// Returns true once the node opens no more links, and closes each one as soon as it is drained.
  [[nodiscard]] bool is_closing() const { return phase_ == Phase::closing; }

 private:
  enum class Phase : std::uint8_t { member, delivering, closing };

  [[nodiscard]] Hlc acknowledged_by(const Link& link) const { return link.peer_closed.find(store_.self()); }
  [[nodiscard]] bool reach_members(Now now);
  void report_unsent(Now now);

  const EngineOptions& options_;
  crdt::Store& store_;
  const Links& links_;
  const Membership& membership_;
  const OriginRoom& origin_room_;
  Dialer& dialer_;
  Outbox& outbox_;
  Timers& timers_;
  EngineStats& stats_;
  Phase phase_ = Phase::member;
  Hlc last_write_;    // This node's newest write when it began to leave.
  Hlc acknowledged_;  // The highest watermark of this node that any peer has acknowledged.
};

}  // namespace geolru::gossip
