// demo/sim/users/trace.cpp – see trace.hpp.
#include "demo/sim/users/trace.hpp"

#include <algorithm>
#include <array>
#include <format>
#include <optional>
#include <stdexcept>
#include <unordered_set>
#include <utility>

#include "crdt/base/text.hpp"
#include "crdt/base/units.hpp"
#include "demo/sim/users/foreign_logs.hpp"
#include "demo/sim/users/trace_gaps.hpp"
#include "demo/sim/users/trace_guess.hpp"
#include "demo/sim/users/trace_layout.hpp"

namespace geolru::sim {

namespace {

constexpr crdt::Ms unix_seconds_min{1'000'000'000}, unix_ms_min{100'000'000'000};

constexpr std::size_t region_names_max = 1'000;

std::optional<Request::Op> parse_op(std::string_view cell) {
  const std::string name = text::lower(cell);
  if (name == "get") return Request::Op::get;
  if (name == "set") return Request::Op::set;
  if (name == "erase" || name == "delete" || name == "del") return Request::Op::erase;
  return std::nullopt;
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

/// Counts the lines of one kind, so that one warning can name them.
class LineCount {
 public:
  void add(std::size_t line) {
    if (count_++ == 0) first_line_ = line;
  }
  [[nodiscard]] std::size_t count() const { return count_; }
  /// Returns a text such as "line 7 and 2 more".
  [[nodiscard]] std::string lines() const {
    return std::format("line {}{}", first_line_, count_ == 1 ? "" : std::format(" and {} more", count_ - 1));
  }

 private:
  std::size_t count_ = 0, first_line_ = 0;
};

class TraceParser {
 public:
  /// Takes whole lines. The first block decides how the file is read.
  void read(std::string_view block) {
    if (block.contains('\0'))
      throw std::runtime_error("it has zero bytes, so it is binary; save it as UTF-8 text");
    if (line_number_ == 0) detect_form(block);
    while (!block.empty()) {
      ++line_number_;
      const std::string_view line = text::take_line(block);
      try {
        read_line(line);
      } catch (const std::invalid_argument& error) {
        throw std::runtime_error(at_line(cause_of(error.what(), line)));
      }
    }
  }

  Trace finish() {
    if (is_sum_last_) throw std::runtime_error(at_sum_ + "; remove it");
    if (trace_.requests.empty()) throw std::runtime_error("the trace has no requests");
    trace_.warnings = layout_.warnings;
    if (!at_sum_.empty()) trace_.warnings.push_back(at_sum_ + ", but is played; remove it");
    if (skipped_.count() != 0) {
      trace_.warnings.push_back("the trace's lines that start with # and are no requests are skipped: " +
                                skipped_.lines());
    }
    if (beyond_header_.count() != 0) {
      trace_.warnings.push_back(
          "the trace has lines with more cells than its header: " + beyond_header_.lines() +
          "; name every column, and quote the keys that contain the separator");
    }
    replace_stray_times();
    order_by_time();
    trace_.has_ops = has(op_column);
    if (!has(op_column)) {
      for (Request& request : trace_.requests) request.op = Request::Op::get;
    }
    if (!has(region_column)) trace_.drop_regions();
    fill_gaps(trace_);
    list_columns();
    return std::move(trace_);
  }

 private:
  [[nodiscard]] bool has(Column column) const { return layout_.field[column] != Layout::absent; }
  [[nodiscard]] std::string at_line(const std::string& problem) const {
    return std::format("line {}: {}", line_number_, problem);
  }

  void detect_form(std::string_view block) {
    constexpr std::size_t sample_lines = 1000;
    if (const std::string_view start = text::trim(block); start.starts_with("{\"") || start.starts_with("[{"))
      throw std::runtime_error("it is JSON; write one request a line, as: key size ttl t_ms");
    first_block_ = block;
    std::vector<std::string_view> comments, sample, below_comments;
    for (std::string_view rest = first_block_; !rest.empty();) {
      const std::string_view line = text::take_line(rest);
      const bool is_leading_comment = below_comments.empty() && text::trim(line).starts_with('#');
      if (is_leading_comment) comments.push_back(line);
      if (is_remark(line)) continue;
      first_lines_.push_back(line);
      if (sample.size() < sample_lines) sample.push_back(line);
      if (!is_leading_comment && below_comments.size() < sample_lines) below_comments.push_back(line);
    }
    const std::optional<TraceForm> commented = TraceForm::of_comments(comments, below_comments);
    form_ = commented ? *commented : TraceForm::detect(sample);
    before_header_ = !commented && !form_.header.empty();
    if (!before_header_) choose_layout();
  }

  void choose_layout() {
    if (form_.header.empty()) {
      guess_columns(first_lines_, form_, layout_);
    } else {
      layout_ = Layout::of_header(form_.header, form_.rows);
    }
    guess_time_unit(first_lines_, first_block_.size() < text_block_bytes / 2, form_.dialect, layout_);
  }

  /// A file without a header usually fails at its second column, whatever is wrong with it. This names the cause.
  [[nodiscard]] std::string cause_of(const std::string& error, std::string_view line) const {
    if (!form_.header.empty()) return error;
    const std::string remedy = " as in the guide \"Size a cluster with the simulator\"";
    if (const auto log = foreign_log_of(line))
      return "this is " + std::string{*log} + ", and not a trace; convert it with awk," + remedy;
    const std::string_view size = cell_of(split_fields(line, form_.dialect), size_column);
    if (trace_.has_sizes || layout_.field[key_column] != 0 || is_numeral(size) ||
        is_quantity(size, size_column))
      return error;
    return "the trace has no header, so its columns would be key, size, ttl and t_ms, but column 2 has " +
           text::quote(size) +
           "; name the columns in a first line, such as time_s,key,size, or convert the log" + remedy;
  }

  void list_columns() {
    constexpr std::array<std::string_view, column_count> meanings{"key",  "size",   "ttl",
                                                                  "time", "region", "op"};
    for (std::size_t column = 0; column < column_count; ++column) {
      if (layout_.field[column] >= fields_max_) continue;
      const std::chrono::microseconds tick = layout_.unit[column];
      const std::string_view unit = column == size_column             ? "bytes"
                                    : tick == tick.zero()             ? ""
                                    : tick == std::chrono::seconds{1} ? "s"
                                    : tick == crdt::Ms{1}             ? "ms"
                                                                      : "us";
      trace_.columns.push_back({layout_.field[column] + 1, meanings[column], unit});
    }
    std::ranges::sort(trace_.columns, {}, &Trace::ReadColumn::number);
  }

  void read_line(std::string_view line) {
    if (!text::trim(line).empty()) is_sum_last_ = false;
    if (is_remark(line) || line == form_.comment) return;
    const Fields fields = split_fields(line, form_.dialect);
    if (fields.empty()) return;
    at_sum_.clear();
    // Concatenated files repeat their header.
    if (fields == form_.header && (before_header_ || fields.size() > 1)) {
      if (std::exchange(before_header_, false)) choose_layout();
    } else if (!before_header_ && !is_comment(fields)) {
      if (form_.dialect.separators.size() == 1) refuse_decoration(line, fields);
      try {
        add_request(fields);
      } catch (const std::invalid_argument&) {
        if (!may_be_comment(fields)) throw;
        skipped_.add(line_number_);
      }
    }
  }

  /// Such a line may also be a request whose key starts with '#', or a spreadsheet's row of errors.
  [[nodiscard]] static bool may_be_comment(const Fields& fields) {
    return fields[0].starts_with('#') && fields.size() > 1 && !is_numeral(fields[1]);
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
      return text::quote(line) + " looks like a title or a sum, not like a request";
    };
    if (fields.size() == 1 && form_.has_columns &&
        (trace_.requests.empty() || !line.contains(form_.dialect.separators)))
      throw std::invalid_argument(problem() + "; remove it");
    if (fields[0] == "Total" && !key_numbers_.contains("Total")) {
      at_sum_ = at_line(problem());
      is_sum_last_ = true;
    }
  }

  [[nodiscard]] std::string_view cell_of(const Fields& fields, Column column) const {
    return layout_.field[column] < fields.size() ? fields[layout_.field[column]] : std::string_view{};
  }

  /// Adds nothing if it throws.
  void add_request(const Fields& fields) {
    const auto cell = [&](Column column) { return cell_of(fields, column); };
    const auto duration = [&](Column column) {
      if (cell(column).empty()) return crdt::Ms{0};
      if (column == time_column && cell(column).find(':') != std::string_view::npos)
        throw std::invalid_argument(text::quote(cell(column)) +
                                    " is a date or a time of day; write the milliseconds since 1970");
      if (column == time_column && is_numeral(cell(column)) && cell(column).size() == 19 &&
          cell(column)[0] != '0' && cell(column).find('.') == std::string_view::npos)
        throw std::invalid_argument(text::quote(cell(column)) +
                                    " looks like nanoseconds; write the milliseconds since 1970");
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
    const crdt::Ms ttl = std::min<crdt::Ms>(duration(ttl_column), no_ttl - Request::Ttl{1});
    Request request{.bytes = cell(size_column).empty()
                                 ? no_bytes
                                 : std::min(static_cast<std::uint32_t>(bytes), no_bytes - 1),
                    .ttl = cell(ttl_column).empty() ? no_ttl : std::chrono::duration_cast<Request::Ttl>(ttl),
                    .at = cell(time_column).empty() ? last_time() : checked_time(duration(time_column))};
    if (has(op_column)) request.op = op_of(fields);
    if (has(region_column)) request.region = region_of(fields);
    request.key = key_numbers_.number_of(key);
    if (request.at >= unix_ms_min) {
      unix_times_.add(line_number_);
    } else {
      relative_times_.add(line_number_);
    }
    if (!form_.header.empty() && fields.size() > form_.header.size()) beyond_header_.add(line_number_);
    trace_.has_sizes |= !cell(size_column).empty();
    fields_max_ = std::max(fields_max_, fields.size());
    trace_.requests.push_back(request);
  }

  /// Called when a cell does not fit the column `region` or `op`. A comment must not cost the trace that column.
  void give_up(Column column, const Fields& fields, const std::string& problem) {
    if (may_be_comment(fields)) throw std::invalid_argument(problem);
    layout_.ignore(column, at_line(problem));
  }

  Request::Op op_of(const Fields& fields) {
    const std::string_view name = cell_of(fields, op_column);
    const std::optional<Request::Op> op = parse_op(name);
    if (!op) give_up(op_column, fields, "the op " + text::quote(name) + " is not get, set or erase");
    return op.value_or(Request::Op::get);
  }

  std::uint16_t region_of(const Fields& fields) {
    const std::string_view name = cell_of(fields, region_column);
    auto known = std::ranges::find(trace_.regions, name, &Trace::Region::name);
    if (known == trace_.regions.end()) {
      if (name.empty() || trace_.regions.size() == region_names_max) {
        give_up(region_column, fields, name.empty() ? "the region is empty" : "there are over 1,000 regions");
        return 0;
      }
      known = trace_.regions.insert(known, {std::string{name}, line_number_});
    }
    return static_cast<std::uint16_t>(known - trace_.regions.begin());
  }

  [[nodiscard]] crdt::Ms last_time() const {
    return trace_.requests.empty() ? crdt::Ms{0} : trace_.requests.back().at;
  }

  [[nodiscard]] crdt::Ms checked_time(crdt::Ms time) const {
    if (trace_.requests.empty() && time < unix_ms_min && time >= unix_seconds_min)
      throw std::invalid_argument(
          "the time looks like Unix seconds; use milliseconds, or name the column time_s");
    return time;
  }

  /// All times should count from the same moment, which is either 1970 or the start of the trace. A request with a time
  /// of the other kind, such as a zero that stands for "unknown", gets the time of the request before it.
  void replace_stray_times() {
    if (unix_times_.count() == 0 || relative_times_.count() == 0) return;
    std::vector<Request>& requests = trace_.requests;
    const auto is_unix = [](const Request& request) { return request.at >= unix_ms_min; };
    const auto is_offset = [&](const Request& request) {
      return request.at.count() > 0 && !is_unix(request);
    };
    const bool counts_from_1970 = is_unix(requests.front()) || std::ranges::count_if(requests, is_unix) >=
                                                                   std::ranges::count_if(requests, is_offset);
    crdt::Ms last = std::ranges::find(requests, counts_from_1970, is_unix)->at;
    for (Request& request : requests)
      last = request.at = is_unix(request) == counts_from_1970 ? request.at : last;
    trace_.warnings.push_back(
        "the trace's time jumps by years, so these requests are played at the time of the one before: " +
        (counts_from_1970 ? relative_times_ : unix_times_).lines() +
        "; count all times from 1970, or all from the first request");
  }

  /// Logs may be newest first, or come from several servers in turn. Unix times become relative to the first request,
  /// and so do those of a slice from the middle of a log. A short wait before the first request is kept.
  void order_by_time() {
    std::vector<Request>& requests = trace_.requests;
    if (!std::ranges::is_sorted(requests, {}, &Request::at))
      std::ranges::stable_sort(requests, {}, &Request::at);
    const crdt::Ms first = requests.front().at;
    const bool is_slice =
        first > std::max<crdt::Ms>(std::chrono::seconds{1}, (requests.back().at - first) / 100);
    if (is_slice && first < unix_ms_min) {
      trace_.warnings.push_back(
          std::format("the trace's times begin at {} ms, so the run, its warm-up and its faults count from "
                      "there; to keep the idle time before, add a request at time 0",
                      first.count()));
    }
    const crdt::Ms start = is_slice ? first : crdt::Ms{0};
    for (Request& request : requests) request.at -= start;
    trace_.timed = requests.back().at.count() > 0;
  }

  std::string first_block_;  // `first_lines_` and `form_` point into it.
  std::vector<std::string_view> first_lines_;
  TraceForm form_;
  std::size_t line_number_ = 0, fields_max_ = 0;
  bool before_header_ = false;
  std::string at_sum_;        // Describes the last row so far, if it looks like a sum.
  bool is_sum_last_ = false;  // Not even a comment follows that row.
  LineCount skipped_, beyond_header_, unix_times_, relative_times_;
  Layout layout_;
  Trace trace_;
  KeyNumbers key_numbers_{trace_.keys};
};

Trace read_trace(auto& source, const std::string& name) {
  try {
    TraceParser parser;
    read_blocks(source, [&parser](std::string_view block) { parser.read(block); });
    return parser.finish();
  } catch (const std::runtime_error& error) {
    throw std::runtime_error("cannot read " + name + ": " + error.what());
  }
}

}  // namespace

void Trace::drop_regions() {
  regions.clear();
  std::erase_if(columns, [](const ReadColumn& column) { return column.meaning == "region"; });
  for (Request& request : requests) request.region = 0;
}

Trace Trace::read(const std::filesystem::path& file) { return read_trace(file, file.string()); }

Trace Trace::read(std::istream& in, const std::string& name) { return read_trace(in, name); }

Trace Trace::parse(std::string_view content) {
  TraceParser parser;
  parser.read(content);
  return parser.finish();
}

}  // namespace geolru::sim
