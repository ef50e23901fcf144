// demo/sim/users/trace.cpp – see trace.hpp.
#include "demo/sim/users/trace.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <fstream>
#include <iterator>
#include <optional>
#include <stdexcept>
#include <system_error>
#include <unordered_map>

#include "crdt/base/text.hpp"
#include "crdt/base/units.hpp"
#include "demo/sim/users/decompress.hpp"

namespace geolru::sim {

namespace {

using Fields = std::vector<std::string_view>;

// -- Fields --------------------------------------------------------------------------------------------

/// How the lines of one file are split into fields.
struct Dialect {
  std::string_view separators;
  bool aligned = false;  ///< A run of separators counts as one, so that no field is empty.
};

/// Returns the position of the quote that closes a field at the start of `line`, if the field is quoted as in
/// RFC 4180.
std::optional<std::size_t> closing_quote(std::string_view line) {
  if (!line.starts_with('"')) return std::nullopt;
  std::size_t at = line.find('"', 1);
  while (at != std::string_view::npos && line.substr(at).starts_with("\"\"")) at = line.find('"', at + 2);
  return at == std::string_view::npos ? std::nullopt : std::optional{at};
}

/// Returns the trimmed and unquoted fields of a line, without a trailing comment and without empty fields at
/// the end.
Fields split_fields(std::string_view line, const Dialect& dialect) {
  Fields fields;
  while (!line.empty()) {
    line.remove_prefix(std::min(line.find_first_not_of(' '), line.size()));
    const std::optional<std::size_t> quote = closing_quote(line);
    const std::size_t end = std::min(line.find_first_of(dialect.separators, quote.value_or(0)), line.size());
    std::string_view field = text::trim(line.substr(0, end));
    line.remove_prefix(std::min(end + 1, line.size()));
    // A trailing comment needs a space after its sign, which tells it from a spreadsheet's "#N/A".
    if (!fields.empty() && (field == "#" || field.starts_with("# "))) break;
    if (const std::size_t comment = field.find(" # "); !fields.empty() && !quote && comment != field.npos) {
      field = text::trim(field.substr(0, comment));
      line = {};
    }
    if (quote && *quote + 1 == field.size()) field = text::trim(field.substr(1, *quote - 1));
    if (!field.empty() || !dialect.aligned) fields.push_back(field);
  }
  while (!fields.empty() && fields.back().empty()) fields.pop_back();
  return fields;
}

bool is_numeral(std::string_view field) {
  return !field.empty() && field.find_first_not_of("0123456789.+-") == std::string_view::npos;
}

bool has_thousands_point(std::string_view field) {
  return is_numeral(field) && field.size() <= 7 && field.find('.') + 4 == field.size() && field[0] != '0' &&
         field.size() > 4;
}

/// Returns true if a number follows the first field, as it does in every request with more than a key.
bool has_numerals(const Fields& fields) {
  return fields.size() > 1 && std::any_of(fields.begin() + 1, fields.end(), is_numeral);
}

// -- Columns -------------------------------------------------------------------------------------------

/// The columns of a trace, in their default order.
enum Column : std::uint8_t { key_column, size_column, ttl_column, time_column, column_count };

struct ColumnName {
  Column column;
  std::string_view names;  ///< In lower case and without punctuation, each between spaces.
  std::chrono::microseconds unit{0};
};
constexpr std::array<ColumnName, 6> column_names{{
    {key_column, " key keys cachekey id object objectid objid url "},
    {size_column, " size bytes sizebytes valuesize valuebytes objectsize objsize length len "},
    {ttl_column, " ttl ttls ttlsec ttlseconds ", std::chrono::seconds{1}},
    {ttl_column, " ttlms ", crdt::Ms{1}},
    {time_column, " tms t time timems timestamp timestampms ts at atms ms ", crdt::Ms{1}},
    {time_column, " times timesec timeseconds timestamps seconds ", std::chrono::seconds{1}},
}};

const ColumnName* find_column(std::string_view field) {
  std::string name = text::lower(field);
  std::erase_if(name, [](char c) { return std::string_view{" _-()[]"}.find(c) != std::string_view::npos; });
  if (name.empty()) return nullptr;
  const auto found = std::ranges::find_if(column_names, [&](const ColumnName& each) {
    return each.names.find(' ' + name + ' ') != std::string_view::npos;
  });
  return found == column_names.end() ? nullptr : &*found;
}

/// A header has no numbers, and either two known names or nothing but "key".
bool is_header(const Fields& fields) {
  if (fields.size() == 1) return text::lower(fields[0]) == "key";
  return !has_numerals(fields) && std::ranges::count_if(fields, find_column) >= 2;
}

/// Which field of a line holds each column, and in which unit.
struct Layout {
  static constexpr std::size_t absent = std::string_view::npos;

  /// A column with an unknown name keeps its default meaning if the known ones are in their default places.
  static Layout of_header(const Fields& header) {
    Layout layout;
    layout.field.fill(absent);
    bool reordered = false;
    std::optional<std::string_view> unknown;
    for (std::size_t i = 0; i < header.size(); ++i) {
      const ColumnName* name = find_column(header[i]);
      if (name == nullptr && !header[i].empty()) unknown = header[i];
      if (name == nullptr) continue;
      if (layout.field[name->column] != absent) {
        throw std::invalid_argument("the columns " + text::quote(header[layout.field[name->column]]) +
                                    " and " + text::quote(header[i]) + " mean the same; rename one");
      }
      layout.field[name->column] = i;
      layout.unit[name->column] = name->unit;
      reordered |= i != name->column;
    }
    if (!reordered) {
      layout.field = Layout{}.field;
    } else if (layout.field[key_column] == absent ||
               (unknown && std::ranges::count(layout.field, absent) > 0)) {
      throw std::invalid_argument(
          (unknown ? "the column " + text::quote(*unknown) + " is unknown" : "no column has the keys") +
          "; name the columns key, size, ttl and t_ms");
    }
    return layout;
  }

  std::array<std::size_t, column_count> field{0, 1, 2, 3};
  std::array<std::chrono::microseconds, column_count> unit{{{}, {}, std::chrono::seconds{1}, crdt::Ms{1}}};
};

// -- Lines ---------------------------------------------------------------------------------------------

/// Returns true for a blank line, and for a comment that cannot be a request: "#tag 30" is a request for
/// "#tag".
bool is_remark(std::string_view line) {
  line = text::trim(line);
  if (line.size() == 5 && line.starts_with("sep=")) return true;  // Excel's hint at the separator
  return line.empty() || line == "#" || line.starts_with("# ") || line.starts_with("#\t") ||
         line.starts_with("##");
}

/// Picks the dialect that turns most of the lines into a key and numbers. Keys may themselves contain
/// separators, so the presence of a character proves nothing. A file of keys alone is split at white space.
Dialect detect_dialect(const std::vector<std::string_view>& lines) {
  Dialect best{" \t", true};
  std::size_t best_score = 0;
  for (const Dialect& dialect : {Dialect{"\t"}, Dialect{";"}, Dialect{","}, Dialect{"|"}, best}) {
    std::size_t fitting = 0, score = 0;
    for (const std::string_view line : lines) {
      const Fields fields = split_fields(line, dialect);
      if (fields.size() == 1 || !(fields.empty() || has_numerals(fields) || is_header(fields))) continue;
      ++fitting;
      score += fields.empty() || fields[1].empty() || is_numeral(fields[1]) ? 2 : 1;
    }
    if (2 * fitting > lines.size() && score > best_score) {
      best = dialect;
      best_score = score;
    }
  }
  // Repeated tabs align columns if every line has the same number of values. Otherwise they stand for empty
  // cells.
  if (best.separators == "\t") {
    const auto values = [](std::string_view line) { return split_fields(line, {"\t", true}).size(); };
    best.aligned =
        std::ranges::all_of(lines, [&](auto line) { return values(line) == values(lines.back()); });
  }
  return best;
}

class TraceParser {
 public:
  explicit TraceParser(std::string_view content) : rest_{content} {
    constexpr std::size_t sample_lines = 1000;
    std::vector<std::string_view> sample;
    while (!content.empty() && sample.size() < sample_lines) {
      if (const std::string_view line = text::take_line(content); !is_remark(line)) sample.push_back(line);
    }
    dialect_ = detect_dialect(sample);
    // Only a title can precede the header, and a title has no numbers in columns of their own.
    for (const std::string_view line : sample) {
      const Fields fields = split_fields(line, dialect_);
      if (is_header(fields) && (fields.size() > 1 || line.data() == sample.front().data())) header_ = fields;
      if (!header_.empty() || (fields.size() > 1 && is_numeral(fields[1]))) break;
    }
    before_header_ = !header_.empty();
    has_columns_ =
        std::ranges::any_of(sample, [&](auto line) { return has_numerals(split_fields(line, dialect_)); });
  }

  Trace run() && {
    for (std::size_t number = 1; !rest_.empty(); ++number) {
      try {
        read_line(text::take_line(rest_));
      } catch (const std::invalid_argument& error) {
        throw std::runtime_error("line " + std::to_string(number) + ": " + error.what());
      }
    }
    if (trace_.requests.empty()) throw std::runtime_error("the trace has no requests");
    return std::move(trace_);
  }

 private:
  void read_line(std::string_view line) {
    if (is_remark(line)) return;
    const Fields fields = split_fields(line, dialect_);
    if (fields.empty()) return;
    // Concatenated files repeat their header.
    if (fields == header_ && (before_header_ || fields.size() > 1)) {
      layout_ = Layout::of_header(fields);
      before_header_ = false;
    } else if (!before_header_ && !is_comment(fields)) {
      if (dialect_.separators.size() == 1) refuse_decoration(line, fields);
      add_request(fields);
    }
  }

  /// A line such as "#recorded today" is a comment, because it does not have the shape of this file's
  /// requests.
  [[nodiscard]] bool is_comment(const Fields& fields) const {
    if (!fields[0].starts_with('#')) return false;
    return fields.size() == 1 ? has_columns_ : !is_numeral(fields[1]);
  }

  /// A table from a spreadsheet may have a title or a sum, which must not count as requests.
  void refuse_decoration(std::string_view line, const Fields& fields) const {
    const bool is_title = fields.size() == 1 && has_columns_ &&
                          (trace_.requests.empty() || line.find(dialect_.separators) == line.npos);
    const bool is_sum = fields[0] == "Total" && text::trim(rest_).empty() && !key_numbers_.contains("Total");
    if (is_title || is_sum)
      throw std::invalid_argument(text::quote(line) +
                                  " looks like a title or a sum, not like a request; remove it");
  }

  void add_request(const Fields& fields) {
    const auto cell = [&](Column column) {
      return layout_.field[column] < fields.size() ? fields[layout_.field[column]] : std::string_view{};
    };
    const auto duration = [&](Column column) {
      if (cell(column).empty()) return crdt::Ms{0};
      // Three decimals are ordinary only for a time in seconds.
      if (has_thousands_point(cell(column)) && (column == ttl_column || layout_.unit[column] == crdt::Ms{1}))
        throw std::invalid_argument("the point in " + text::quote(cell(column)) +
                                    " could separate thousands; write a whole number, or add a unit");
      return std::chrono::round<crdt::Ms>(text::parse_duration(cell(column), layout_.unit[column]));
    };
    const std::string_view key = cell(key_column);
    if (key.empty()) throw std::invalid_argument("the key is empty");
    const std::size_t bytes = cell(size_column).empty() ? 0 : text::parse_size(cell(size_column));
    if (bytes > UINT32_MAX)
      throw std::invalid_argument(text::quote(cell(size_column)) + " is a size of 4 GiB or more");
    const auto [entry, is_new] =
        key_numbers_.try_emplace(key, static_cast<std::uint32_t>(trace_.keys.size()));
    if (is_new) trace_.keys.emplace_back(key);
    const Request request{.key = entry->second,
                          .bytes = static_cast<std::uint32_t>(bytes),
                          .ttl = duration(ttl_column),
                          .at = since_start(duration(time_column))};
    trace_.timed |= request.at.count() > 0;
    trace_.requests.push_back(request);
  }

  /// Makes Unix times relative to the first request. Without that, nothing would be played for decades.
  crdt::Ms since_start(crdt::Ms time) {
    if (trace_.requests.empty() && time >= crdt::Ms{1'000'000'000}) {
      if (time < crdt::Ms{100'000'000'000})
        throw std::invalid_argument(
            "the time looks like Unix seconds; use milliseconds, or name the column time_s");
      start_ = time;
    }
    return std::max(time - start_, crdt::Ms{0});
  }

  std::string_view rest_;
  Dialect dialect_;
  Fields header_;  // Empty if the file has none.
  bool before_header_ = false;
  bool has_columns_ = false;  // The requests have more than a key.
  Layout layout_;
  crdt::Ms start_{0};
  std::unordered_map<std::string_view, std::uint32_t> key_numbers_;
  Trace trace_;
};

}  // namespace

Trace Trace::read(const std::filesystem::path& file) {
  try {
    if (std::filesystem::is_directory(file)) throw std::runtime_error("it is a directory");
    std::ifstream in{file, std::ios::binary};
    if (!in) throw std::runtime_error(std::generic_category().message(errno));
    return parse(text::decode_file(decompress({std::istreambuf_iterator<char>{in}, {}})));
  } catch (const std::runtime_error& error) {
    throw std::runtime_error("cannot read " + file.string() + ": " + error.what());
  }
}

Trace Trace::parse(std::string_view content) {
  if (content.find('\0') != std::string_view::npos)
    throw std::runtime_error("it has zero bytes, so it is binary or UTF-16; save it as UTF-8 text");
  if (const std::string_view start = text::trim(content); start.starts_with("{\"") || start.starts_with("[{"))
    throw std::runtime_error("it is JSON; write one request a line, as: key size ttl t_ms");
  return TraceParser{content}.run();
}

}  // namespace geolru::sim
