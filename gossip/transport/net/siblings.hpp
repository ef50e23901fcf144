// gossip/transport/net/siblings.hpp – lets the processes that share a port find each other without that port.
// The functions are thread-safe.
//
// Each process holds a *beacon*: a Unix socket in the abstract namespace, whose name contains the shared
// address and the process's own. The kernel lists such names for each network namespace, and removes them
// with their process. A beacon carries no traffic, and a link to its address is authenticated like any other.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gossip/transport/net/socket.hpp"

namespace geolru::gossip::transport {

/// Returns the name of a seed that resolves to the addresses of the beacons for `shared`.
[[nodiscard]] std::string sibling_seed(const Address& shared);
[[nodiscard]] bool is_sibling_seed(std::string_view seed);
/// Returns no address if the system does not list its sockets.
[[nodiscard]] std::vector<Address> find_siblings(const std::string& seed);
/// Returns no descriptor if the system refuses the socket.
[[nodiscard]] FileDescriptor open_beacon(const std::string& seed, const Address& own);

}  // namespace geolru::gossip::transport
