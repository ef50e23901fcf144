// gossip/transport/net/siblings.hpp – lets the processes that share a port find each other, even while none
// of them listens on that port. The functions are thread-safe.
//
// Each process holds a *beacon*: a Unix socket in the abstract namespace, whose name contains the shared
// address and the process's own address. The kernel lists these names per network namespace, and removes a
// name when its process exits. A beacon carries no traffic. A link to an address found in a beacon is
// authenticated like any other link.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gossip/transport/net/socket.hpp"

namespace geolru::gossip::transport {

/// Returns a pseudo host name for use as a seed. It resolves to all processes that share the given address.
[[nodiscard]] std::string sibling_seed(const Address& shared);
[[nodiscard]] bool is_sibling_seed(std::string_view seed);
/// Returns the addresses in the beacons for `seed`, or none if the system does not list its sockets.
[[nodiscard]] std::vector<Address> find_siblings(const std::string& seed);
/// Opens a beacon that publishes `own` under `seed`. Returns no descriptor if the system refuses the socket.
[[nodiscard]] FileDescriptor open_beacon(const std::string& seed, const Address& own);

}  // namespace geolru::gossip::transport
