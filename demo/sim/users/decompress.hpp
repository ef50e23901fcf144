// demo/sim/users/decompress.hpp – unpacks the content of a file by its magic number. Thread-safe.
#pragma once

#include <functional>
#include <istream>
#include <string_view>

namespace geolru::sim {

using PieceSink = std::function<void(std::string_view)>;

/// Passes the content of `in` to `take` piece by piece. Unpacks gzip, zstd and xz, and passes on other content
/// as it is. Throws std::runtime_error if the data is damaged or is in another well-known format, such as ZIP.
void decompress(std::istream& in, const PieceSink& take);

}  // namespace geolru::sim
