// gossip/transport/security.hpp – by what the nodes of a cluster prove to each other that they belong to it. Values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lib/include/geolru/counters.hpp"

namespace geolru::gossip {

/// Paths of PEM files, and who may join.
struct TlsFiles {
  std::string certificate;  ///< This node's, then those between it and the CA.
  std::string key;
  std::string ca;                  ///< One or more; a peer's certificate has to lead to one of them.
  std::vector<std::string> allow;  ///< Names of peers' certificates; empty: all that the CA signed.
};

/// Neither secrets nor files: links are plain.
struct Security {
  std::vector<std::string> secrets;  ///< The first is offered, all are accepted.
  std::optional<TlsFiles> files;
  bool insecure = false;         ///< Plain links may leave this machine.
  std::string secret_file = {};  ///< Path of a file that is used instead of `secrets`.

  [[nodiscard]] bool is_plain() const { return secrets.empty() && secret_file.empty() && !files; }
};

/// Why a TLS link did not come to be, or ended.
enum class TlsFailure : std::uint8_t {
  secret,       ///< The peer has none of the secrets.
  certificate,  ///< The peer's certificate is missing, or not to be trusted, or not allowed.
  malformed,    ///< The bytes are not TLS 1.3, were changed on the way, or are too many.
  refused,      ///< The peer says that it refuses this node.
  unfinished,   ///< The connection ended before the handshake did.
};
inline constexpr std::size_t tls_failures = static_cast<std::size_t>(TlsFailure::unfinished) + 1;

struct TlsStats : TlsCounters {
  int steps_in_turn = 0;  ///< Steps of handshakes in that turn of the loop which had most.
};

}  // namespace geolru::gossip
