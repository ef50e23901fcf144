// lib/config/credentials.hpp – turns the options for secrets and certificates into the security of links.
// Thread-safe.
#pragma once

#include <geolru/options.hpp>

#include "gossip/transport/loop.hpp"

namespace geolru {

/// Reads GEOLRU_SECRET if the options have no credentials and name an address beyond loopback. Throws
/// std::invalid_argument for bad credentials, or if such links would be plain without `Options::insecure`.
[[nodiscard]] gossip::Security security_of(const Options& options);

}  // namespace geolru
