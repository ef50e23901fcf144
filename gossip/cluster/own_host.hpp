// gossip/cluster/own_host.hpp – finds the host at which other nodes can dial this one, when `advertise` names only a port.
// Serialised by the engine.
//
// Each link offers two candidates: the local end of its socket, and the address that the peer reports in its greeting.
// They differ behind address translation, where the peer is right, and behind a load balancer, where the peer reports
// the balancer. The peer's report therefore counts only if the link does not seem to pass through a balancer.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "gossip/cluster/membership.hpp"
#include "gossip/link/links.hpp"

namespace geolru::gossip {

class OwnHost {
 public:
  OwnHost(Links& links, const Membership& membership) : links_{links}, membership_{membership} {}

  /// Empty while the host is unknown.
  [[nodiscard]] const std::string& get() const { return host_; }

  /// Called when another node has answered at a seed's address, which is therefore not this node's alone.
  void on_seed_answered(const Address& seed);

  /// Chooses the host that has the strongest evidence on the established links. The current host wins a tie, because
  /// peers on both sides of a NAT disagree for good. Returns true if the host changed.
  [[nodiscard]] bool review();

 private:
  /// Weakest first.
  enum class Evidence : std::uint8_t {
    socket,               // The link passes through a balancer, so only the local end of its socket is known.
    accepted_translated,  // A peer reached this node at an address that is not the socket's.
    accepted_confirmed,  // A peer reached this node at the socket's address, or confirmed that address earlier.
    dialled_translated,  // This node dialled a peer's own address, and is seen at another host than the socket's.
    dialled_confirmed,  // This node dialled, and is seen at the socket's host.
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
  bool is_confirmed_ = false;           // A peer and a socket have agreed on host_.
  std::deque<Address> answered_seeds_;  // The latest few, without duplicates.
};

}  // namespace geolru::gossip
