// gossip/session/connector.hpp – which of the addresses that are due get a link, who is kept waiting for whom, and who is let go when
// too many connect and say nothing. Serialised by the engine.
#pragma once

#include <optional>

#include "gossip/cluster/dialer.hpp"
#include "gossip/cluster/origin_evictor.hpp"
#include "gossip/cluster/topology.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class Connector : Component {
 public:
  Connector(Context& context, Now now, const Membership& membership, Dialer& dialer, Topology& topology,
            const OriginEvictor& origin_evictor)
      : Component{context},
        membership_{membership},
        dialer_{dialer},
        topology_{topology},
        origin_evictor_{origin_evictor},
        next_shared_{now.steady + timing::shared_dial_again} {}

  void dial(Now now);
  /// Seeds that may lead to another node each time are due now.
  void dial_shared(Now now) { next_shared_ = now.steady; }
  /// An address is not an identity: where a member was looked for another may answer. A new life of that member has taken
  /// its place; anybody else is welcome, and the member is looked for there once more, later.
  void note_answer(Now now, Link& link);
  /// Drops the addresses of members that are no more.
  void forget_addresses(Now now);

  /// Too many are connected: of the host that has most of the accepted links the newest, unless that of `remote` has as many.
  [[nodiscard]] const Link* surplus_for(const Address& remote) const;
  /// Connections that say nothing are limited, and those of each host more so. The newest is let in, as it is the likeliest
  /// to speak: who connects in earnest greets within a round trip. The one that goes for it, if any.
  [[nodiscard]] std::optional<LinkId> stranger_for(Now now, const Address& remote);

 private:
  void resolve_names(Now now);
  [[nodiscard]] std::optional<SteadyMs> defer(Now now, const Dialer::Due& due);
  void defer_shared(Now now);
  [[nodiscard]] bool may_be_shared(const Dialer::Due& due) const;
  [[nodiscard]] std::size_t strangers_to_dial(Now now) const;
  [[nodiscard]] bool is_doubtful(Now now, const Dialer::Due& due) const;
  void open_link(Now now, const Dialer::Due& due, const Address& place);

  const Membership& membership_;
  Dialer& dialer_;
  Topology& topology_;
  const OriginEvictor& origin_evictor_;
  std::uint64_t addresses_hash_ = 0;    // of the membership whose addresses are dialled
  SteadyMs next_stranger_{};            // when one more seed is dialled of whom nothing is known
  SteadyMs next_shared_;                // when a seed that may lead to another next time is dialled once more
  std::size_t strangers_left_ = 0;      // to dial now, of seeds of whom nothing is known
  std::size_t presumed_dead_left_ = 0;  // and of members who seem to be gone
  std::size_t dials_left_ = 0;          // of all
};

}  // namespace geolru::gossip
