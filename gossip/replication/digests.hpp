// gossip/replication/digests.hpp – digests: how far this node has closed and forgotten, told to a peer together with what it is asked for.
// Serialised by the engine.
#pragma once

#include "gossip/cluster/clock_watch.hpp"
#include "gossip/cluster/membership.hpp"
#include "gossip/link/context.hpp"
#include "gossip/replication/replica.hpp"

namespace geolru::gossip {

class Digests : Component {
 public:
  Digests(Context& context, Replica& replica, Watermarks& watermarks, const Membership& membership,
          const ClockWatch& clock_watch)
      : Component{context},
        replica_{replica},
        watermarks_{watermarks},
        membership_{membership},
        clock_watch_{clock_watch} {}

  /// Without room on the link the digest is owed.
  void send(Now now, Link& link, Request request);
  /// A digest that is sent for what it says beside its rows, which the peer does not wait for.
  void send_note(Link& link, Request request);

  [[nodiscard]] Digest without_rows(const Link& link, Request request) const;
  /// Adds the rows and sends it. The caller has asked for room.
  void complete(Now now, Link& link, Digest& digest);
  /// A digest that asks for this waits for room.
  static void defer(Link& link, Request request);

  /// Called when this node sends its hello. Returns the hash of the origins that it knows, which the hello carries.
  [[nodiscard]] std::uint64_t on_hello_sent(const Link& link);
  /// Called with the peer's hash. If both are equal, the first digests list watermarks without naming their origins.
  void on_hello(const Link& link, std::uint64_t origins_hash);
  /// Records the rows of the peer's digest in `link.progress`. Returns false if the digest relies on a list of origins
  /// that the hellos did not agree on.
  [[nodiscard]] bool on_digest(Link& link, const Digest& digest);
  [[nodiscard]] bool has_heard(const Link& link) const { return states_[link].has_heard; }

 private:
  /// What the peer has been sent, so that the next digest holds only the changes.
  struct DigestState {
    std::uint64_t sent_revision = 0;
    Stamps sent_gc_horizons;
    // The origins behind this node's hello. Kept until both first digests have passed, if the peer knows the same ones.
    std::shared_ptr<const KnownOrigins> hello_origins;
    bool has_sent = false, has_heard = false;
  };

  void tell_rows(Link& link, Digest& digest);

  Replica& replica_;
  Watermarks& watermarks_;
  const Membership& membership_;
  const ClockWatch& clock_watch_;
  PerLink<DigestState> states_{links_};
};

}  // namespace geolru::gossip
