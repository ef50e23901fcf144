// demo/sim/users/decompress.hpp – unpacks the content of a file by its magic number. Thread-safe.
#pragma once

#include <string>

namespace geolru::sim {

/// Unpacks zstd and gzip, and returns content that is not compressed as it is. Throws std::runtime_error if
/// the data is damaged or is in another well-known format, such as xz.
[[nodiscard]] std::string decompress(std::string content);

}  // namespace geolru::sim
