// gossip/cluster/own_host.hpp – finds this node's dialable host when `advertise` names only a port.
// Each link offers two candidates: the local end of its socket, and the address at which the peer sees this
// node. The peer's view is right behind NAT but wrong behind a load balancer, so it is ignored on links that
// seem to pass through a balancer. Not thread-safe: the engine serialises all calls.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "gossip/cluster/membership.hpp"
#include "gossip/link/links.hpp"

namespace geolru::gossip {

class OwnHost {
 public:
  OwnHost(Links& links, const Membership& membership) : links_{links}, membership_{membership} {}

  /// Returns the host, or an empty string while the host is unknown.
  [[nodiscard]] const std::string& get() const { return host_; }

  /// Called when another node answers at a seed's address. If a peer later reaches this node at the same
  /// address, that address is taken to be a balancer's.
  void on_seed_answered(const Address& seed);

  /// Chooses the host with the strongest evidence on the established links, and returns true if it changed.
  /// The current host wins a tie, because peers on opposite sides of a NAT never agree.
  [[nodiscard]] bool update();

 private:
  /// Reasons to believe that a host is this node's, from weakest to strongest.
  enum class Evidence : std::uint8_t {
    socket,               // The link passes through a balancer, so only the socket's local end is known.
    accepted_translated,  // A peer reached this node at a host other than the socket's.
    accepted_confirmed,   // A peer reached this node at the socket's host, or confirmed that host earlier.
    dialled_translated,   // This node dialled a peer directly, and is seen at a host other than the socket's.
    dialled_confirmed,    // This node dialled a peer, and is seen at the socket's host.
  };
  struct Candidate {
    std::string host;
    Evidence evidence;
    bool is_loopback;
  };

  [[nodiscard]] Candidate candidate_of(const Link& link) const;
  [[nodiscard]] bool is_through_balancer(const Link& link) const;

  Links& links_;
  const Membership& membership_;
  std::string host_;
  bool is_confirmed_ = false;           // True if a peer and a socket have both reported `host_`.
  std::deque<Address> answered_seeds_;  // The latest distinct arguments of on_seed_answered().
};

}  // namespace geolru::gossip
