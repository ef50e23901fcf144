// gossip/transport/tls/secrets.hpp – reads the secret file, and lists equivalent forms of a secret.
// Thread-safe.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gossip/transport/tls/text_file.hpp"

namespace geolru::gossip::transport {

/// Reads one secret per line, skipping blank lines and lines that start with '#'. Returns at least one
/// secret, or throws std::invalid_argument. The error never shows the content of a line.
[[nodiscard]] std::vector<std::string> read_secrets(const TextFile& file);

/// Returns the spellings that count as the same secret: as given, trimmed, and trimmed plus LF or CRLF. A
/// secret read from a file usually ends in a newline, while the same secret from the environment does not.
[[nodiscard]] std::vector<std::string> spellings_of(std::string_view secret);

}  // namespace geolru::gossip::transport
