// demo/sim/users/trace_layout.hpp – finds out from the first lines of a trace how its columns are separated, and what
// they mean. Values.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "demo/sim/users/table_file.hpp"

namespace geolru::sim {

/// The columns of a trace. A file without a header has the first four, in this order.
enum Column : std::uint8_t {
  key_column,
  size_column,
  ttl_column,
  time_column,
  region_column,
  op_column,
  column_count
};

/// Returns the warning that the column `region` or `op` is ignored.
[[nodiscard]] std::string warning_of_ignored(Column column, const std::string& reason);

/// Returns true if the cell is empty, or can be read as the size or the time that the column holds.
[[nodiscard]] bool is_quantity(std::string_view cell, Column column);

/// Which field of a line holds each column, and in which unit.
struct Layout {
  static constexpr std::size_t absent = std::string_view::npos;

  /// Where the unit of the time comes from.
  enum class TimeUnit : std::uint8_t {
    by_place,  ///< The fourth column has milliseconds by default.
    named,     ///< The column's name has a unit, such as "t_ms".
    open,      ///< The column's name has none, such as "timestamp".
  };

  /// A column with an unknown name keeps its default meaning if the known ones are in their default places, and
  /// its cells in `rows` fit that meaning. Otherwise it is ignored. Throws std::invalid_argument.
  [[nodiscard]] static Layout of_header(const Fields& header, const std::vector<Fields>& rows);

  /// Stops reading the column `region` or `op`, and adds a warning.
  void ignore(Column column, const std::string& reason);

  std::array<std::size_t, column_count> field{0, 1, 2, 3, absent, absent};
  std::array<std::chrono::microseconds, column_count> unit{
      {{}, {}, std::chrono::seconds{1}, std::chrono::milliseconds{1}}};
  TimeUnit time_unit = TimeUnit::by_place;
  std::vector<std::string> warnings;  ///< What has become of the columns that are not read as named.
};

struct TraceForm {
  /// `lines` are the first lines of the file, without remarks.
  [[nodiscard]] static TraceForm detect(const std::vector<std::string_view>& lines);

  /// Returns the form that one of the `comments` above the `lines` gives them, if it names their columns.
  [[nodiscard]] static std::optional<TraceForm> of_comments(const std::vector<std::string_view>& comments,
                                                            const std::vector<std::string_view>& lines);

  Dialect dialect;
  Fields header;             ///< Empty if the file has none.
  std::string_view comment;  ///< The line of the header, if that line is a comment.
  std::vector<Fields> rows;  ///< The lines after the header.
  bool has_columns = false;  ///< The requests have more than a key.
};

}  // namespace geolru::sim
