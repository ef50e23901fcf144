// gossip/transport/net/congestion.hpp – selects the TCP congestion control of a socket. Thread-safe.
#pragma once

#include <string>

namespace geolru::gossip::transport {

/// Requests BBR (Cardwell et al. 2016) if the socket's shortest round trip is at least `bbr_round_trip_min`.
/// The usual default, CUBIC, treats every loss as congestion, and so crawls on long, slightly lossy paths.
/// Returns true if BBR was requested, even if the kernel refused. After false, call again later.
bool tune_congestion(int socket);

/// Returns the name of the socket's congestion control, such as "bbr", or an empty string if it is unknown.
[[nodiscard]] std::string congestion_of(int socket);

}  // namespace geolru::gossip::transport
