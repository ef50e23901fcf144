// gossip/transport/security.hpp – the credentials with which nodes authenticate each other.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lib/include/geolru/counters.hpp"

namespace geolru::gossip {

/// Paths of the PEM files for certificate authentication, and the names of the peers that may join.
struct TlsFiles {
  std::string certificate;  ///< This node's certificate, followed by any intermediate certificates.
  std::string key;
  std::string ca;                  ///< Trusted CAs. A peer's certificate must chain to one of them.
  std::vector<std::string> allow;  ///< Accepted certificate names. If empty, any name is accepted.
};

/// The credentials of a node. Without secrets or TLS files, its links are plain TCP.
struct Security {
  std::vector<std::string> secrets;  ///< The node dials with the first secret, and accepts all of them.
  std::optional<TlsFiles> files;
  bool insecure = false;         ///< Allows unencrypted links to and from other machines.
  std::string secret_file = {};  ///< Path of a file that is used instead of `secrets`.

  [[nodiscard]] bool is_plain() const { return secrets.empty() && secret_file.empty() && !files; }
};

/// The reason why a TLS handshake failed or a TLS link ended.
enum class TlsFailure : std::uint8_t {
  secret,       ///< The peer has none of the secrets.
  certificate,  ///< The peer's certificate is missing, untrusted or not on the allow list.
  malformed,    ///< The peer's bytes are not TLS 1.3, were altered in transit, or exceed a size limit.
  refused,      ///< The peer sent a TLS alert.
  unfinished,   ///< The connection ended before the handshake did.
};
inline constexpr std::size_t tls_failures = static_cast<std::size_t>(TlsFailure::unfinished) + 1;

struct TlsStats : TlsCounters {
  int steps_in_turn = 0;  ///< The most TLS handshake steps that ran in one iteration of the event loop.
};

}  // namespace geolru::gossip
