// demo/sim/users/trace.hpp – recorded requests from a text file, one a line: `key[ size[ ttl[ t_ms]]]`. Values.
//
// The size is in bytes, the TTL in seconds and the time in milliseconds since the first request, unless a
// value names its unit. Spaces, tabs, commas, semicolons or bars separate the columns, and a field may be
// quoted. A header row may name the columns in any order. Blank lines and comments that start with '#' are
// skipped. The file may be compressed with zstd or gzip.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "crdt/stamp.hpp"

namespace geolru::sim {

struct Request {
  std::uint32_t key = 0;  ///< Index into Trace::keys.
  std::uint32_t bytes = 0;
  crdt::Ms ttl{0};  ///< 0: the source gave none.
  crdt::Ms at{0};   ///< Since the first request.

  friend bool operator==(const Request&, const Request&) = default;
};

struct Trace {
  std::vector<std::string> keys;
  std::vector<Request> requests;  ///< Never empty after read() or parse().
  bool timed = false;

  /// Both throw std::runtime_error, which names the file, the line and the cause.
  [[nodiscard]] static Trace read(const std::filesystem::path& file);
  [[nodiscard]] static Trace parse(std::string_view content);
};

}  // namespace geolru::sim
