// demo/sim/users/trace.cpp – see trace.hpp.
#include "demo/sim/users/trace.hpp"

#include <algorithm>
#include <optional>
#include <stdexcept>
#include <unordered_set>

#include "crdt/base/text.hpp"
#include "crdt/base/units.hpp"
#include "demo/sim/users/trace_layout.hpp"

namespace geolru::sim {

namespace {

constexpr crdt::Ms unix_seconds_min{1'000'000'000}, unix_ms_min{100'000'000'000};

Request::Op parse_op(std::string_view cell) {
  const std::string name = text::lower(cell);
  if (name == "get") return Request::Op::get;
  if (name == "set") return Request::Op::set;
  if (name == "erase" || name == "delete" || name == "del") return Request::Op::erase;
  throw std::invalid_argument("the op " + text::quote(cell) + " is not get, set or erase");
}

/// Returns true for a spreadsheet's error, such as "#N/A", "#DIV/0!" or "#NAME?".
bool is_error_cell(std::string_view cell) {
  return cell == "#N/A" || (cell.find_first_not_of("#ABCDEFGHIJKLMNOPQRSTUVWXYZ/0") + 1 == cell.size() &&
                            (cell.ends_with('!') || cell.ends_with('?')));
}

/// Gives each key a number, and keeps only one copy of it.
class KeyNumbers {
 public:
  explicit KeyNumbers(std::vector<std::string>& keys) : keys_{keys}, known_{0, Same{&keys}, Same{&keys}} {}

  [[nodiscard]] bool contains(std::string_view key) const { return known_.contains(key); }
  std::uint32_t number_of(std::string_view key) {
    if (const auto found = known_.find(key); found != known_.end()) return *found;
    keys_.emplace_back(key);
    return *known_.insert(static_cast<std::uint32_t>(keys_.size() - 1)).first;
  }

 private:
  /// Hashes and compares keys and their numbers alike.
  struct Same {
    using is_transparent = void;
    [[nodiscard]] std::string_view key(std::uint32_t number) const { return (*keys)[number]; }
    [[nodiscard]] static std::string_view key(std::string_view text) { return text; }
    std::size_t operator()(const auto& one) const { return std::hash<std::string_view>{}(key(one)); }
    bool operator()(const auto& one, const auto& other) const { return key(one) == key(other); }
    const std::vector<std::string>* keys;
  };

  std::vector<std::string>& keys_;
  std::unordered_set<std::uint32_t, Same, Same> known_;
};

class TraceParser {
 public:
  /// Takes whole lines. The first block decides how the file is read.
  void read(std::string_view block) {
    if (block.find('\0') != std::string_view::npos)
      throw std::runtime_error("it has zero bytes, so it is binary or UTF-16; save it as UTF-8 text");
    if (line_number_ == 0) detect_form(block);
    while (!block.empty()) {
      ++line_number_;
      try {
        read_line(text::take_line(block));
      } catch (const std::invalid_argument& error) {
        throw std::runtime_error("line " + std::to_string(line_number_) + ": " + error.what());
      }
    }
  }

  Trace finish() {
    if (!sum_error_.empty()) throw std::runtime_error(sum_error_);
    if (trace_.requests.empty()) throw std::runtime_error("the trace has no requests");
    order_by_time();
    trace_.has_ops = layout_.field[op_column] != Layout::absent;
    trace_.warnings = layout_.warnings;
    return std::move(trace_);
  }

 private:
  void detect_form(std::string_view block) {
    constexpr std::size_t sample_lines = 1000;
    if (const std::string_view start = text::trim(block); start.starts_with("{\"") || start.starts_with("[{"))
      throw std::runtime_error("it is JSON; write one request a line, as: key size ttl t_ms");
    first_block_ = block;
    std::vector<std::string_view> sample;
    for (std::string_view rest = first_block_; !rest.empty() && sample.size() < sample_lines;) {
      if (const std::string_view line = text::take_line(rest); !is_remark(line)) sample.push_back(line);
    }
    form_ = TraceForm::detect(sample);
    before_header_ = !form_.header.empty();
  }

  void read_line(std::string_view line) {
    if (is_remark(line)) return;
    const Fields fields = split_fields(line, form_.dialect);
    if (fields.empty()) return;
    sum_error_.clear();
    // Concatenated files repeat their header.
    if (fields == form_.header && (before_header_ || fields.size() > 1)) {
      layout_ = Layout::of_header(fields, form_.rows);
      before_header_ = false;
    } else if (!before_header_ && !is_comment(fields)) {
      if (form_.dialect.separators.size() == 1) refuse_decoration(line, fields);
      add_request(fields);
    }
  }

  /// A line such as "#recorded today" is a comment, because it does not have the shape of this file's
  /// requests.
  [[nodiscard]] bool is_comment(const Fields& fields) const {
    if (!fields[0].starts_with('#')) return false;
    if (fields.size() == 1) return form_.has_columns;
    if (is_error_cell(fields[0])) return false;
    const bool has_words = layout_.field[region_column] == 1 || layout_.field[op_column] == 1;
    return layout_.field[key_column] != 0 || !(has_words || is_numeral(fields[1]));
  }

  /// A table from a spreadsheet may have a title or a sum, which must not count as requests.
  void refuse_decoration(std::string_view line, const Fields& fields) {
    const auto problem = [line] {
      return text::quote(line) + " looks like a title or a sum, not like a request; remove it";
    };
    if (fields.size() == 1 && form_.has_columns &&
        (trace_.requests.empty() || line.find(form_.dialect.separators) == line.npos))
      throw std::invalid_argument(problem());
    if (fields[0] == "Total" && !key_numbers_.contains("Total"))
      sum_error_ = "line " + std::to_string(line_number_) + ": " + problem();
  }

  void add_request(const Fields& fields) {
    const auto cell = [&](Column column) {
      return layout_.field[column] < fields.size() ? fields[layout_.field[column]] : std::string_view{};
    };
    const auto duration = [&](Column column) {
      if (cell(column).empty()) return crdt::Ms{0};
      if (column == time_column && cell(column).find(':') != std::string_view::npos)
        throw std::invalid_argument(text::quote(cell(column)) +
                                    " is a date or a time of day; write the milliseconds since 1970");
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
    const crdt::Ms ttl = std::min<crdt::Ms>(duration(ttl_column), Request::Ttl::max());
    Request request{.key = key_numbers_.number_of(key),
                    .bytes = static_cast<std::uint32_t>(bytes),
                    .ttl = std::chrono::duration_cast<Request::Ttl>(ttl),
                    .at = cell(time_column).empty() ? last_time() : checked_time(duration(time_column))};
    if (layout_.field[region_column] != Layout::absent)
      request.region = number_of_region(cell(region_column));
    if (layout_.field[op_column] != Layout::absent) request.op = parse_op(cell(op_column));
    trace_.has_sizes |= !cell(size_column).empty();
    trace_.requests.push_back(request);
  }

  std::uint16_t number_of_region(std::string_view name) {
    constexpr std::size_t names_max = 1'000;
    if (name.empty()) throw std::invalid_argument("the region is empty");
    auto known = std::ranges::find(trace_.regions, name, &Trace::Region::name);
    if (known == trace_.regions.end()) {
      if (trace_.regions.size() == names_max)
        throw std::invalid_argument(
            "the column region has more than 1,000 names; are the columns named rightly?");
      known = trace_.regions.insert(known, {std::string{name}, line_number_});
    }
    return static_cast<std::uint16_t>(known - trace_.regions.begin());
  }

  [[nodiscard]] crdt::Ms last_time() const {
    return trace_.requests.empty() ? crdt::Ms{0} : trace_.requests.back().at;
  }

  /// All times must count from the same moment, which is either 1970 or the start of the trace.
  crdt::Ms checked_time(crdt::Ms time) {
    const bool is_unix = time >= unix_ms_min;
    if (trace_.requests.empty() && !is_unix && time >= unix_seconds_min)
      throw std::invalid_argument(
          "the time looks like Unix seconds; use milliseconds, or name the column time_s");
    if (!trace_.requests.empty() && is_unix != (last_time() >= unix_ms_min))
      throw std::invalid_argument(
          "the time jumps by years; count all times from 1970, or all from the first request");
    return time;
  }

  /// Logs may be newest first, or come from several servers in turn. Unix times become relative to the first request.
  void order_by_time() {
    std::vector<Request>& requests = trace_.requests;
    if (!std::ranges::is_sorted(requests, {}, &Request::at))
      std::ranges::stable_sort(requests, {}, &Request::at);
    const crdt::Ms start = requests.front().at >= unix_ms_min ? requests.front().at : crdt::Ms{0};
    for (Request& request : requests) request.at -= start;
    trace_.timed = requests.back().at.count() > 0;
  }

  std::string first_block_;  // `form_` points into it.
  TraceForm form_;
  std::size_t line_number_ = 0;
  bool before_header_ = false;
  std::string sum_error_;  // Set while the last line so far looks like a sum.
  Layout layout_;
  Trace trace_;
  KeyNumbers key_numbers_{trace_.keys};
};

}  // namespace

Trace Trace::read(const std::filesystem::path& file) {
  try {
    TraceParser parser;
    read_blocks(file, [&parser](std::string_view block) { parser.read(block); });
    return parser.finish();
  } catch (const std::runtime_error& error) {
    throw std::runtime_error("cannot read " + file.string() + ": " + error.what());
  }
}

Trace Trace::parse(std::string_view content) {
  TraceParser parser;
  parser.read(content);
  return parser.finish();
}

}  // namespace geolru::sim
