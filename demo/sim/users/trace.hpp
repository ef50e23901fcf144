// demo/sim/users/trace.hpp – recorded requests from a text file, one a line: `key[ size[ ttl[ t_ms]]]`. Values.
//
// The size is in bytes, the TTL in seconds and the time in milliseconds since the first request, unless a
// value names its unit. Spaces, tabs, commas, semicolons or bars separate the columns, and a field may be
// quoted. A header row may name the columns in any order, and add the columns `region` and `op`. The header decides
// the separator. Blank lines and comments that start with '#' are skipped. The header may be such a comment. The file
// may be compressed; see decompress.hpp. trace_guess.hpp decides what a header leaves open, and trace_gaps.hpp fills
// empty cells.
//
// Logs use the names `region` and `op` for other things too. Such a column is ignored as a whole, with a warning, if
// one of its cells does not fit.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <istream>
#include <string>
#include <string_view>
#include <vector>

#include "crdt/stamp.hpp"

namespace geolru::sim {

/// A trace may have tens of millions of these, so the members are narrow.
struct Request {
  enum class Op : std::uint8_t { get, set, erase };
  using Ttl = std::chrono::duration<std::uint32_t, std::milli>;

  std::uint32_t key = 0;  ///< Index into Trace::keys.
  std::uint32_t bytes = 0;
  Ttl ttl{0};                ///< 0: the source gave none. At most 49 days.
  std::uint16_t region = 0;  ///< Index into Trace::regions, if there are any.
  Op op = Op::get;
  crdt::Ms at{0};  ///< Since the first request.

  friend bool operator==(const Request&, const Request&) = default;
};

struct Trace {
  struct Region {
    std::string name;
    std::size_t first_line = 0;
  };

  struct ReadColumn {
    std::size_t number = 0;          ///< The first column of the file is 1.
    std::string_view meaning, unit;  ///< Such as "time" and "ms". Only quantities have a unit.
  };

  std::vector<ReadColumn> columns;  ///< In the order of the file, without the ignored ones.
  std::vector<std::string> keys;
  std::vector<Request> requests;  ///< In the order of their times. Never empty after read() or parse().
  std::vector<Region> regions;    ///< Empty without the column `region`.
  bool timed = false, has_sizes = false, has_ops = false;
  std::vector<std::string> warnings;  ///< The columns, lines and times that are not read as they stand.

  /// These throw std::runtime_error, which names the file, the line and the cause.
  [[nodiscard]] static Trace read(const std::filesystem::path& file);
  [[nodiscard]] static Trace read(std::istream& in, const std::string& name);
  [[nodiscard]] static Trace parse(std::string_view content);

  /// Makes this a trace without the column `region`.
  void drop_regions();
};

}  // namespace geolru::sim
