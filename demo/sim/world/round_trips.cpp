#include "demo/sim/world/round_trips.hpp"

#include <algorithm>
#include <array>
#include <format>
#include <optional>
#include <stdexcept>

#include "crdt/base/text.hpp"
#include "crdt/base/units.hpp"
#include "crdt/limits.hpp"
#include "demo/sim/users/table_file.hpp"
#include "demo/sim/world/square_table.hpp"

namespace geolru::sim {

namespace {

constexpr Us round_trip_inside{500};
constexpr Us round_trip_max = 10s;
/// A node's name is that of its region, and a suffix such as "-100".
constexpr std::size_t region_name_bytes_max = crdt::limits::name_bytes_max - 8;

/// Reads the lines of a file in turn. A header may reorder the three columns, and add others.
class RowReader {
 public:
  struct Row {
    std::string_view from, to, round_trip;
  };

  /// Returns nullopt for a title and for the header. Throws std::invalid_argument.
  std::optional<Row> read(std::string_view line) {
    const Fields fields = split(line);
    if (is_at_start_ && fields.size() < 2) return std::nullopt;
    if (std::exchange(is_at_start_, false) && fields.size() >= 3 &&
        std::ranges::none_of(fields, starts_with_digit)) {
      take_header(fields);
      return std::nullopt;
    }
    if (fields.size() <= std::ranges::max(places_) || fields.size() > columns_)
      throw std::invalid_argument(text::quote(line) +
                                  " is not of the form region,region,milliseconds, nor a row of a table with "
                                  "the same regions above its columns");
    return Row{fields[places_[0]], fields[places_[1]], fields[places_[2]]};
  }

 private:
  static bool starts_with_digit(std::string_view field) { return is_numeral(field.substr(0, 1)); }

  /// Splits at the first separator that the line has. Spaces come last, since names may contain them.
  static Fields split(std::string_view line) {
    const auto is_used = [line](const Dialect& each) {
      return line.find_first_of(each.separators) != line.npos;
    };
    const Dialect* const dialect = std::ranges::find_if(dialects, is_used);
    return dialect == std::end(dialects) ? Fields{line} : split_fields(line, *dialect);
  }

  void take_header(const Fields& names) {
    const auto is_time = [](std::string_view name) {
      const std::string word = text::lower(name);
      return word == "ms" ||
             std::ranges::any_of(std::array{"rtt", "milli", "latency", "round", "_ms", "(ms)"},
                                 [&](const char* part) { return word.contains(part); });
    };
    columns_ = names.size();
    const auto time = static_cast<std::size_t>(std::ranges::find_if(names, is_time) - names.begin());
    if (time < names.size()) places_ = {time == 0 ? 1U : 0U, time <= 1 ? 2U : 1U, time};
  }

  bool is_at_start_ = true;
  std::size_t columns_ = 3;
  std::array<std::size_t, 3> places_{0, 1, 2};  // The fields of a Row.
};

Us parse_round_trip(std::string_view field) {
  const Us round_trip = text::parse_duration(field, 1ms);
  if (round_trip > round_trip_max)
    throw std::invalid_argument(text::quote(field) +
                                " is a round trip of over 10 s; the unit is milliseconds");
  return round_trip;
}

}  // namespace

bool is_same_name(std::string_view one, std::string_view other) {
  return text::lower(one) == text::lower(other);
}

RoundTrips RoundTrips::read(const std::filesystem::path& file) {
  try {
    std::string content;
    read_blocks(file, [&content](std::string_view block) { content += block; });
    return parse(content);
  } catch (const std::runtime_error& error) {
    throw std::runtime_error("cannot read " + file.string() + ": " + error.what());
  }
}

RoundTrips RoundTrips::parse(std::string_view content) {
  RoundTrips all;
  if (const std::optional<SquareTable> table = SquareTable::find(content)) {
    all.add_all(*table);
    return all;
  }
  RowReader reader;
  for (std::size_t number = 1; !content.empty(); ++number) {
    const std::string_view line = text::trim(text::take_line(content));
    if (is_remark(line) || line.starts_with('#') || line.find_first_not_of(",;|\t \"") == line.npos) continue;
    try {
      if (const auto row = reader.read(line)) all.add(row->from, row->to, parse_round_trip(row->round_trip));
    } catch (const std::invalid_argument& error) {
      throw std::runtime_error(std::format("line {}: {}", number, error.what()));
    }
  }
  if (all.regions_.empty()) throw std::runtime_error("it has no line of the form region,region,milliseconds");
  return all;
}

void RoundTrips::add_all(const SquareTable& table) {
  std::size_t line = table.header_line;
  try {
    for (const std::string_view name : table.columns) {
      if (const std::size_t known = regions_.size(); add_region(name) < known)
        throw std::invalid_argument(text::quote(name) + " names two columns");
    }
    for (const SquareTable::Row& row : table.rows) {
      line = row.line;
      if (row.cells.size() > table.columns.size())
        throw std::invalid_argument("the row " + text::quote(row.name) +
                                    " has more cells than the table has columns");
      if (table.is_aligned && row.cells.size() < table.columns.size())
        throw std::invalid_argument("the row " + text::quote(row.name) +
                                    " lacks a cell; write - for an empty one");
      if (const std::size_t known = regions_.size(); add_region(row.name) == known)
        without_column_.emplace_back(row.name);
      for (std::size_t i = 0; i < row.cells.size(); ++i) {
        if (!row.cells[i].empty()) add(row.name, table.columns[i], parse_round_trip(row.cells[i]));
      }
    }
  } catch (const std::invalid_argument& error) {
    throw std::runtime_error(std::format("line {}: {}", line, error.what()));
  }
}

void RoundTrips::add(std::string_view from, std::string_view to, Us round_trip) {
  const std::size_t first = add_region(from);
  const auto [known, is_new] = round_trips_.try_emplace({first, add_region(to)}, round_trip);
  if (!is_new && known->second != round_trip)
    throw std::invalid_argument(text::quote(from) + " to " + text::quote(to) +
                                " has another round trip further up");
}

std::size_t RoundTrips::add_region(std::string_view name) {
  if (name.empty()) throw std::invalid_argument("a region's name is empty");
  const bool has_control = std::ranges::any_of(name, [](unsigned char c) { return c < ' ' || c == 0x7f; });
  if (name.size() > region_name_bytes_max || has_control) {
    throw std::invalid_argument(std::format("the name {} has a control character, or more than {} bytes",
                                            text::quote(name), region_name_bytes_max));
  }
  const auto known =
      std::ranges::find_if(regions_, [&](const std::string& each) { return is_same_name(each, name); });
  if (known != regions_.end()) return known - regions_.begin();
  regions_.emplace_back(name);
  return regions_.size() - 1;
}

std::size_t RoundTrips::index_of(const std::string& region) const {
  std::string known;
  for (std::size_t i = 0; i < regions_.size(); ++i) {
    if (is_same_name(regions_[i], region)) return i;
    known += (i == 0 ? "" : ", ") + text::quote(regions_[i]);
  }
  throw std::invalid_argument("--round-trips has no region " + text::quote(region) + "; it has " + known);
}

const std::string& RoundTrips::spelling_of(const std::string& region) const {
  return regions_[index_of(region)];
}

std::vector<std::vector<Us>> RoundTrips::one_way_delays(const std::vector<std::string>& regions) const {
  std::vector<std::vector<Us>> delays;
  for (const std::string& from : regions) {
    if (std::ranges::count(regions, from) > 1)
      throw std::invalid_argument("region '" + from + "' is named twice");
    std::vector<Us>& row = delays.emplace_back();
    for (const std::string& to : regions) {
      auto found = round_trips_.find({index_of(from), index_of(to)});
      if (found == round_trips_.end()) found = round_trips_.find({index_of(to), index_of(from)});
      if (found == round_trips_.end() && from != to)
        throw std::invalid_argument("--round-trips has no line for " + text::quote(from) + " and " +
                                    text::quote(to));
      row.push_back((found == round_trips_.end() ? round_trip_inside : found->second) / 2);
    }
  }
  return delays;
}

}  // namespace geolru::sim
