// demo/sim/users/trace_guess.cpp – see trace_guess.hpp.
#include "demo/sim/users/trace_guess.hpp"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <format>
#include <string>
#include <unordered_set>
#include <vector>

namespace geolru::sim {

namespace {

using Rows = std::vector<Fields>;

/// Fewer rows may show any pattern by chance.
constexpr std::size_t telling_rows_min = 100;

Rows rows_of(std::span<const std::string_view> lines, const Dialect& dialect) {
  Rows rows;
  for (const std::string_view line : lines) {
    if (Fields row = split_fields(line, dialect); !row.empty() && !row[0].starts_with('#'))
      rows.push_back(std::move(row));
  }
  return rows;
}

/// Returns the cells of one field that are bare numbers.
std::vector<double> numbers_in(const Rows& rows, std::size_t field) {
  std::vector<double> numbers;
  for (const Fields& row : rows) {
    if (field >= row.size() || row[field].find_first_not_of("0123456789.+-eE") != std::string_view::npos)
      continue;
    const std::string cell{row[field]};
    char* end = nullptr;
    const double number = std::strtod(cell.c_str(), &end);
    if (!cell.empty() && *end == '\0' && std::isfinite(number)) numbers.push_back(number);
  }
  return numbers;
}

/// Returns true if nearly every row has a number in the field, and the numbers rise like the times of a log. Its lines
/// may be slightly out of order, or newest first.
bool rises(const Rows& rows, std::size_t field) {
  std::vector<double> numbers = numbers_in(rows, field);
  if (10 * numbers.size() <= 9 * rows.size() || numbers.back() == numbers.front()) return false;
  if (numbers.back() < numbers.front()) std::ranges::reverse(numbers);
  const double slack = (numbers.back() - numbers.front()) / 20;
  double highest = numbers.front();
  return std::ranges::all_of(numbers, [&](double number) {
    highest = std::max(highest, number);
    return number >= highest - slack;
  });
}

std::size_t distinct_in(const Rows& rows, std::size_t field) {
  std::unordered_set<std::string_view> cells;
  for (const Fields& row : rows) cells.insert(field < row.size() ? row[field] : "");
  return cells.size();
}

/// Returns true if a field rises through many values.
bool is_like_time(const Rows& rows, std::size_t field) {
  return rows.size() >= telling_rows_min && rises(rows, field) && distinct_in(rows, field) >= 10;
}

/// Returns true if the second field has many values, some of which come again.
bool is_second_like_key(const Rows& rows) {
  const std::size_t distinct = distinct_in(rows, 1);
  return distinct >= 5 && 10 * distinct <= 9 * rows.size();
}

/// Decides between a time before a numeric key, and sorted numeric keys before their sizes. A key rarely changes its
/// size from one request to the next. Numbers that never repeat may be a scan, so they stay keys.
bool are_first_numbers_times(const Rows& rows) {
  if (rows.size() < telling_rows_min || is_like_time(rows, time_column) || !is_second_like_key(rows))
    return false;
  const std::vector<double> numbers = numbers_in(rows, 0);
  std::size_t repeats = 0, changes = 0;
  for (std::size_t i = 1; i < rows.size(); ++i) {
    const bool is_repeat = numbers[i] == numbers[i - 1];
    repeats += is_repeat ? 1 : 0;
    changes += is_repeat && rows[i][1] != rows[i - 1][1] ? 1 : 0;
  }
  return 2 * changes > repeats;
}

bool begins_with_time(const Rows& rows) {
  const auto fits = [](const Fields& row) {
    return row.size() > 1 && !row[1].empty() && (row.size() == 2 || is_quantity(row[2], size_column));
  };
  if (numbers_in(rows, 0).size() != rows.size() || !rises(rows, 0) || !std::ranges::all_of(rows, fits))
    return false;
  const auto has_size = [](const Fields& row) { return is_quantity(row[1], size_column); };
  if (2 * std::ranges::count_if(rows, has_size) >= std::ssize(rows)) return are_first_numbers_times(rows);
  // With more columns, the third may be anything, such as the size of the key.
  return std::ranges::all_of(rows, [](const Fields& row) { return row.size() <= 3; });
}

/// Returns true if the first field begins with digits, and either never repeats or changes its size at most repeats.
bool is_first_unlike_key(const Rows& rows) {
  const auto has_digit = [](const Fields& row) { return row.size() > 1 && is_numeral(row[0].substr(0, 1)); };
  if (rows.size() < telling_rows_min || 10 * std::ranges::count_if(rows, has_digit) <= 9 * std::ssize(rows) ||
      !is_second_like_key(rows))
    return false;
  std::size_t changes = 0;
  for (std::size_t i = 1; i < rows.size(); ++i)
    changes += rows[i][0] == rows[i - 1][0] && rows[i] != rows[i - 1] ? 1 : 0;
  return 2 * changes > rows.size() || distinct_in(rows, 0) == rows.size();
}

/// Adds a warning if the default layout is in doubt.
void doubt_default_columns(const Rows& rows, Layout& layout) {
  const auto doubt = [&](Column column, const char* meaning) {
    layout.warnings.push_back(
        std::format("the trace has no header, so its column {} is read as the {}, although it looks like a "
                    "time; name the columns in a first line, such as t_ms,key,size",
                    column + 1, meaning));
  };
  if (is_like_time(rows, time_column)) return;
  if ((is_like_time(rows, key_column) && distinct_in(rows, 1) > 1) || is_first_unlike_key(rows))
    return doubt(key_column, "key");
  if (is_like_time(rows, size_column)) return doubt(size_column, "size");
  if (is_like_time(rows, ttl_column)) return doubt(ttl_column, "TTL");
}

/// Returns true if the times, as milliseconds, would mean 50,000 requests a second, or a dense trace that ends
/// within a second.
bool is_too_dense_for_ms(std::size_t requests, double span, bool is_whole) {
  const double per_tick = static_cast<double>(requests) / std::max(span, 1.0);
  return requests >= telling_rows_min && (per_tick >= 50 || (is_whole && span < 1'000 && per_tick >= 2));
}

/// Returns true if the times are written like "1.250" throughout.
bool has_three_decimals(const Rows& rows, std::size_t field) {
  bool has_any = false;
  for (const Fields& row : rows) {
    if (field >= row.size() || !is_numeral(row[field])) continue;
    if (row[field].find('.') == std::string_view::npos && row[field] != "0") return false;
    has_any |= has_thousands_point(row[field]);
  }
  return has_any;
}

}  // namespace

void guess_columns(std::span<const std::string_view> lines, TraceForm& form, Layout& layout) {
  const auto read_time_first = [&](const Dialect& dialect, const Rows& rows) {
    form.dialect = dialect;
    form.has_columns = true;
    layout.field = {1, 2, Layout::absent, 0, Layout::absent, Layout::absent};
    layout.time_unit = Layout::TimeUnit::open;
    layout.warnings.push_back(
        std::string{"the trace has no header, and its first column rises like a time, so its "
                    "columns are read as "} +
        (rows[0].size() == 2 ? "time and key" : "time, key and size") +
        "; name them in a first line, such as key,size,ttl, if they mean something else");
  };
  const Rows rows = rows_of(lines, form.dialect);
  if (begins_with_time(rows)) return read_time_first(form.dialect, rows);
  if (form.has_columns) return doubt_default_columns(rows, layout);
  // Without a number after the first field, the separator has not been detected.
  for (const Dialect& dialect : dialects) {
    const Rows split = rows_of(lines, dialect);
    if (split.size() < telling_rows_min ||
        std::ranges::any_of(split, [](auto& row) { return row.size() < 2; }))
      continue;
    if (begins_with_time(split)) return read_time_first(dialect, split);
    layout.warnings.emplace_back(
        "the trace has no header, so each whole line is read as a key, although it seems to have columns; "
        "name them in a first line, such as op,key, or write only key there");
    return;
  }
}

void guess_time_unit(std::span<const std::string_view> lines, bool is_whole, const Dialect& dialect,
                     Layout& layout) {
  const std::size_t field = layout.field[time_column];
  if (field == Layout::absent || layout.time_unit == Layout::TimeUnit::named) return;
  const Rows rows = rows_of(lines, dialect);
  std::vector<double> times = numbers_in(rows, field);
  if (times.empty()) return;
  std::ranges::sort(times);
  const double median = times[times.size() / 2], span = times.back() - times.front();
  // Times since 1970 show their unit by their magnitude.
  const bool is_unix_s = median >= 1e9 && median < 1e11, is_unix_ms = median >= 1e11 && median < 1e14;
  if (is_unix_ms || (is_whole && span == 0 && median < 1e9)) return;
  const bool is_dense = median < 1e9 && is_too_dense_for_ms(times.size(), span, is_whole);
  const auto warn = [&](const char* assumption) {
    layout.warnings.push_back(
        std::format("the trace's column {} has times without a unit, which are read as {}; name the column "
                    "t_ms for milliseconds, or time_s for seconds",
                    field + 1, assumption));
  };
  // A burst in milliseconds looks just like a calm log in seconds, so it keeps the default unit.
  if (is_dense) {
    warn("milliseconds, although they are so close together that they may be seconds");
  } else if (layout.time_unit == Layout::TimeUnit::by_place) {
    return;
  } else if (median >= 1e14) {
    layout.unit[time_column] = std::chrono::microseconds{1};
    warn("microseconds since 1970");
  } else if (is_unix_s || has_three_decimals(rows, field)) {
    layout.unit[time_column] = std::chrono::seconds{1};
    warn("seconds");
  } else {
    warn("milliseconds");
  }
}

}  // namespace geolru::sim
