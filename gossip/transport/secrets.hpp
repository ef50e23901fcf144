// gossip/transport/secrets.hpp – secrets as text: the file that lists them, and their spellings. Thread-safe.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gossip/transport/text_file.hpp"

namespace geolru::gossip::transport {

/// Reads one secret a line, and skips blank lines and lines that start with '#'. Returns at least one secret. Throws
/// std::invalid_argument, which names the line but never shows its content.
[[nodiscard]] std::vector<std::string> read_secrets(const TextFile& file);

/// Returns the spellings that count as the same secret: as given, trimmed, and trimmed with LF or CRLF appended. A secret
/// that was read from a file usually ends in a line end, and the same secret from the environment does not.
[[nodiscard]] std::vector<std::string> spellings_of(std::string_view secret);

}  // namespace geolru::gossip::transport
