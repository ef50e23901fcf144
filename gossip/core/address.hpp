// gossip/core/address.hpp – parses and formats "host:port". Pure functions that never query DNS.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace geolru::gossip {

struct HostPort {
  std::string host;  ///< A name, an IPv4 address or an IPv6 address without its brackets; may be empty.
  std::uint16_t port = 0;

  friend bool operator==(const HostPort&, const HostPort&) = default;
};

/// Parses "host:port", "[v6]:port", "[v6%scope]:port" or ":port", with a decimal port from 0 to 65535.
/// Returns nullopt for other text or a malformed host. The caller decides whether an empty host is valid.
[[nodiscard]] std::optional<HostPort> parse_host_port(std::string_view text);

/// Appends the port 7400 to a host without a port. Returns any other text unchanged.
[[nodiscard]] std::string with_default_port(const std::string& seed);

[[nodiscard]] std::string to_address(std::string_view host, std::uint16_t port);
[[nodiscard]] std::string to_address(const HostPort& host_port);

[[nodiscard]] bool is_numeric(std::string_view text);
/// Returns true if the host of "host:port" is in 127.0.0.0/8, or is ::1 or localhost (in any letter case).
[[nodiscard]] bool is_loopback(std::string_view text);
/// Returns the host of "host:port" without validating it. An IPv6 host keeps its brackets.
[[nodiscard]] std::string_view host_of(std::string_view text);

}  // namespace geolru::gossip
