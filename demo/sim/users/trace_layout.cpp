#include "demo/sim/users/trace_layout.hpp"

#include <algorithm>
#include <optional>
#include <span>
#include <stdexcept>
#include <tuple>
#include <utility>

#include "crdt/base/text.hpp"
#include "crdt/base/units.hpp"

namespace geolru::sim {

namespace {

constexpr std::size_t default_columns = time_column + 1;
constexpr std::size_t title_lines_max = 5;

/// Returns true if a number follows the first field, as it does in every request with more than a key.
bool has_numerals(const Fields& fields) {
  return fields.size() > 1 && std::any_of(fields.begin() + 1, fields.end(), is_numeral);
}

struct ColumnName {
  Column column;
  std::string_view names;  ///< In lower case and without punctuation, each between spaces.
  std::chrono::microseconds unit{0};
  bool names_unit = true;
};
constexpr std::array<ColumnName, 9> column_names{{
    {key_column, " key keys cachekey id object objectid objid url "},
    {size_column, " size bytes sizebytes valuesize valuebytes objectsize objsize length len "},
    {ttl_column, " ttl ttls ttlsec ttlseconds ", std::chrono::seconds{1}},
    {ttl_column, " ttlms ", std::chrono::milliseconds{1}},
    {time_column, " tms timems timestampms atms ms ", std::chrono::milliseconds{1}},
    {time_column, " t time timestamp ts at ", std::chrono::milliseconds{1}, false},
    {time_column, " times timesec timeseconds timestamps seconds ", std::chrono::seconds{1}},
    {region_column, " region "},
    {op_column, " op "},
}};

const ColumnName* find_column(std::string_view field) {
  std::string name = text::lower(field);
  std::erase_if(name, [](char c) { return std::string_view{" _-()[]"}.find(c) != std::string_view::npos; });
  if (name.empty()) return nullptr;
  const auto found = std::ranges::find_if(
      column_names, [&](const ColumnName& each) { return each.names.contains(' ' + name + ' '); });
  return found == column_names.end() ? nullptr : &*found;
}

bool names_default_column(std::string_view field) {
  const ColumnName* name = find_column(field);
  return name != nullptr && name->column < default_columns;
}

/// Returns true for a row without numbers that has two known names, or the name "key".
bool is_header(const Fields& fields) {
  const auto is_key = [](std::string_view field) { return text::lower(field) == "key"; };
  if (has_numerals(fields)) return false;
  return std::ranges::count_if(fields, find_column) >= 2 ||
         (std::ranges::any_of(fields, is_key) && !is_numeral(fields[0]));
}

/// Returns true for a row without numbers that names two of the first four columns, which a title rarely does.
bool names_default_columns(const Fields& fields) {
  return !has_numerals(fields) && std::ranges::count_if(fields, names_default_column) >= 2;
}

/// Returns true if the first row is only a title, such as "Requests by key", above the real header.
bool begins_with_title(std::span<const Fields> rows) {
  if (rows[0].size() == 1 || names_default_columns(rows[0])) return false;
  const auto is_number = [](std::string_view cell) { return cell.find_first_of("0123456789") == 0; };
  for (std::size_t i = 1; i <= title_lines_max && i + 1 < rows.size() && !has_numerals(rows[i]); ++i) {
    if (names_default_columns(rows[i])) return std::ranges::any_of(rows[i + 1], is_number);
  }
  return false;
}

/// Returns true if at least two of the first four columns are named, and each of those is in its default place.
bool has_default_order(const Fields& header) {
  for (std::size_t i = 0; i < header.size(); ++i) {
    if (names_default_column(header[i]) && find_column(header[i])->column != i) return false;
  }
  return std::ranges::count_if(header, names_default_column) >= 2;
}

/// Returns true if the first line is one such as "#sorted by key", in which only TraceForm::of_comments() may find a
/// header. A header such as "#id key" has as many cells as the next row, and is no sentence of unknown words.
bool is_worded_comment(std::span<const std::string_view> lines, const Dialect& dialect) {
  const std::string_view line = text::trim(lines.front());
  if (!line.starts_with('#') || !line.contains(' ')) return false;
  const Fields names = split_fields(line, dialect);
  const bool is_spaced = dialect.separators.contains(' ');
  if (is_spaced && 2 * std::ranges::count_if(names, find_column) < std::ssize(names)) return true;
  return lines.size() == 1 || split_fields(lines[1], dialect).size() != names.size();
}

/// A line that is a header in one dialect.
struct HeaderCandidate {
  Dialect dialect;
  std::ptrdiff_t known = 0, unknown = 0;  ///< Numbers of names.
  bool fits_next_line = false;            ///< That line is a request with as many cells.
};

/// Returns the dialect that makes line `at` a header with the fewest unknown names. The separator must occur below the
/// line too, and no request may precede the line.
std::optional<HeaderCandidate> header_at(std::span<const std::string_view> lines, std::size_t at) {
  std::optional<HeaderCandidate> best;
  for (const Dialect& dialect : dialects) {
    const auto is_request = [&](std::string_view line) {
      const Fields cells = split_fields(line, dialect);
      return cells.size() > 1 && is_numeral(cells[1]);
    };
    const auto has_separator = [&](std::string_view line) {
      return line.find_first_of(dialect.separators) != std::string_view::npos;
    };
    if (is_worded_comment(lines.subspan(at), dialect)) continue;
    // The request "key a,30" would pass for a header if spaces separated its cells.
    if (is_request(lines[at])) return std::nullopt;
    const Fields names = split_fields(lines[at], dialect);
    if (names.size() < 2 || !is_header(names) || std::ranges::any_of(lines.first(at), is_request) ||
        std::ranges::none_of(lines.subspan(at + 1), has_separator))
      continue;
    const std::ptrdiff_t known = std::ranges::count_if(names, find_column);
    const std::ptrdiff_t unknown = std::ssize(names) - known;
    const Fields next = split_fields(lines[at + 1], dialect);
    const bool fits_next_line = next.size() == names.size() && has_numerals(next);
    if (!best || unknown < best->unknown) best = HeaderCandidate{dialect, known, unknown, fits_next_line};
  }
  return best;
}

/// Returns the dialect of the header, which only a title of a few lines may precede. A title may mention columns too,
/// so a line that fits the next one counts first, and then the one with the most known names.
std::optional<Dialect> dialect_of_header(std::span<const std::string_view> lines) {
  if (lines.empty()) return std::nullopt;
  // The header "key" gets the first dialect, so that only a tab ends a key.
  for (const Dialect& dialect : dialects) {
    const Fields names = split_fields(lines[0], dialect);
    if (names.size() == 1 && is_header(names)) return dialect;
  }
  const auto rank = [](const HeaderCandidate& header) {
    return std::tuple{header.fits_next_line, header.known, -header.unknown};
  };
  std::optional<HeaderCandidate> best;
  for (std::size_t i = 0; i <= title_lines_max && i < lines.size(); ++i) {
    const std::optional<HeaderCandidate> header = header_at(lines, i);
    if (header && (!best || rank(*header) > rank(*best))) best = header;
  }
  return best ? std::optional{best->dialect} : std::nullopt;
}

/// Picks the dialect that turns most of the lines into a key and numbers. Keys may themselves contain
/// separators, so the presence of a character proves nothing. A file of keys alone is split at white space.
Dialect dialect_of_rows(const std::vector<std::string_view>& lines) {
  Dialect best{" \t", true};
  std::size_t best_score = 0;
  for (const Dialect& dialect : dialects) {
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
  return best;
}

/// Returns true if some separator would split most of these rows' first cells into a key and numbers.
bool keys_seem_to_have_columns(const std::vector<Fields>& rows) {
  return std::ranges::any_of(dialects, [&](const Dialect& dialect) {
    const auto has_columns = [&](const Fields& row) {
      return !row.empty() && has_numerals(split_fields(row[0], dialect));
    };
    return 2 * std::ranges::count_if(rows, has_columns) > std::ssize(rows);
  });
}

/// The header decides the dialect. The rows decide only in a file without a header.
Dialect detect_dialect(const std::vector<std::string_view>& lines) {
  const std::optional<Dialect> of_header = dialect_of_header(lines);
  Dialect best = of_header ? *of_header : dialect_of_rows(lines);
  // Repeated tabs align columns if every line has the same number of values. Otherwise they stand for empty
  // cells.
  if (best.separators == "\t") {
    const auto values = [](std::string_view line) { return split_fields(line, {"\t", true}).size(); };
    best.aligned =
        std::ranges::all_of(lines, [&](auto line) { return values(line) == values(lines.back()); });
  }
  return best;
}

/// Returns the text of a comment without its sign, and without a label such as "Fields:".
std::string_view text_of_comment(std::string_view comment) {
  comment = text::trim(comment);
  comment = text::trim(comment.substr(std::min(comment.find_first_not_of('#'), comment.size())));
  const std::size_t end = comment.find_first_of(":\t");
  const std::string label = text::lower(comment.substr(0, end));
  const bool has_label = label == "fields" || label == "columns" || label == "format";
  return has_label && end != std::string_view::npos ? text::trim(comment.substr(end + 1)) : comment;
}

/// Returns true if the words of a comment are a header of the rows. A sentence may mention columns too, so if spaces
/// separate the words, most must be known names. The rows must have as many cells, of the right kinds.
bool names_columns_of(const Fields& words, bool is_spaced, const std::vector<Fields>& rows) try {
  const auto known = std::ranges::count_if(words, find_column);
  const auto has_width = [&](const Fields& row) { return row.size() == words.size(); };
  const auto is_phrase = [](std::string_view word) {
    return find_column(word) == nullptr && word.contains(' ');
  };
  if (known < 2 || has_numerals(words) || std::ranges::any_of(words, is_phrase) ||
      std::ranges::none_of(rows, has_width))
    return false;
  if (is_spaced && known < std::ssize(words) && (known < 3 || 2 * known <= std::ssize(words))) return false;
  const Layout layout = Layout::of_header(words, rows);
  const auto fits = [&](const Fields& row) {
    return row.size() <= words.size() &&
           std::ranges::all_of(std::array{size_column, ttl_column, time_column}, [&](Column column) {
             return layout.field[column] >= row.size() || is_quantity(row[layout.field[column]], column);
           });
  };
  return 2 * std::ranges::count_if(rows, fits) > std::ssize(rows);
} catch (const std::invalid_argument&) {
  return false;
}

/// Returns the dialects that the `lines` below a commented header may have, best first. People also list the columns
/// of a CSV file with spaces, or the reverse, so the comment decides only with a separator that most lines have.
std::vector<Dialect> dialects_below_comment(const Dialect& of_comment, const TraceForm& plain,
                                            std::span<const std::string_view> lines) {
  // Rows without numbers after their first field do not reveal their dialect.
  std::vector<Dialect> candidates{std::begin(dialects), std::end(dialects)};
  if (plain.has_columns) candidates.assign(1, plain.dialect);
  const auto is_split = [&](std::string_view line) { return split_fields(line, of_comment).size() > 1; };
  if (!of_comment.aligned && of_comment.separators != plain.dialect.separators &&
      2 * std::ranges::count_if(lines, is_split) > std::ssize(lines))
    candidates.insert(candidates.begin(), of_comment);
  return candidates;
}

}  // namespace

bool is_quantity(std::string_view cell, Column column) try {
  if (cell.empty()) return true;
  column == size_column ? static_cast<void>(text::parse_size(cell))
                        : static_cast<void>(text::parse_duration(cell, std::chrono::seconds{1}));
  return true;
} catch (const std::invalid_argument&) {
  return false;
}

std::string warning_of_ignored(Column column, const std::string& reason) {
  return (column == op_column ? "the trace's column op is ignored, so its requests count as reads: "
                              : "the trace's column region is ignored, so its requests are spread evenly: ") +
         reason;
}

void Layout::ignore(Column column, const std::string& reason) {
  if (std::exchange(field[column], absent) != absent) warnings.push_back(warning_of_ignored(column, reason));
}

Layout Layout::of_header(const Fields& header, const std::vector<Fields>& rows) {
  Layout layout;
  layout.field.fill(absent);
  bool is_in_order = std::ranges::count_if(header, find_column) >= 2;
  std::vector<std::pair<Column, std::string>> repeated;
  for (std::size_t i = 0; i < header.size(); ++i) {
    const ColumnName* name = find_column(header[i]);
    if (name == nullptr) continue;
    if (layout.field[name->column] != absent) {
      const std::string problem = "the columns " + text::quote(header[layout.field[name->column]]) + " and " +
                                  text::quote(header[i]) + " mean the same; rename one";
      if (name->column < default_columns) throw std::invalid_argument(problem);
      repeated.emplace_back(name->column, problem);
    }
    layout.field[name->column] = i;
    layout.unit[name->column] = name->unit;
    if (name->column == time_column) layout.time_unit = name->names_unit ? TimeUnit::named : TimeUnit::open;
    is_in_order &= name->column < default_columns ? i == name->column : i >= default_columns;
  }
  for (const auto& [column, problem] : repeated) layout.ignore(column, problem);
  // Otherwise no column would have the keys.
  if (layout.field[key_column] == absent && has_default_order(header)) {
    is_in_order = true;
    if (const ColumnName* first = find_column(header[0])) {
      layout.ignore(first->column, "it is read as key because of its place");
      layout.field[key_column] = 0;
    }
  }
  for (std::size_t i = 0; i < std::max(header.size(), default_columns); ++i) {
    const std::string_view name = i < header.size() ? header[i] : "";
    if (find_column(name) != nullptr) continue;
    const auto fits = [i](const Fields& row) {
      return i == key_column || i >= row.size() || is_quantity(row[i], static_cast<Column>(i));
    };
    // A few bad cells are errors in a column, and do not change its meaning.
    const bool keeps_meaning =
        is_in_order && i < default_columns && 2 * std::ranges::count_if(rows, fits) >= std::ssize(rows);
    if (keeps_meaning) layout.field[i] = i;
    if (name.empty()) continue;
    constexpr std::array default_names{"key", "size", "ttl", "t_ms"};
    layout.warnings.push_back("the trace's column " + text::quote(name) + " is unknown, and " +
                              (keeps_meaning
                                   ? std::string{"is read as "} + default_names[i] + " because of its place"
                                   : "is ignored") +
                              "; the known ones are key, size, ttl, t_ms or time_s, region and op");
  }
  if (layout.field[key_column] == absent)
    throw std::invalid_argument(
        "no column has the keys; name the columns key, size, ttl, t_ms, region and op");
  if (header.size() == 1 && keys_seem_to_have_columns(rows)) {
    layout.warnings.emplace_back(
        "the trace's header names only the key, so each whole line is a key; if the numbers in the lines are "
        "columns, name them too");
  }
  return layout;
}

TraceForm TraceForm::detect(const std::vector<std::string_view>& lines) {
  TraceForm form{.dialect = detect_dialect(lines)};
  for (const std::string_view line : lines) form.rows.push_back(split_fields(line, form.dialect));
  form.has_columns = std::ranges::any_of(form.rows, has_numerals);
  // Only a title can precede the header, and a title has no numbers in columns of their own.
  for (auto row = form.rows.begin(); row != form.rows.end(); ++row) {
    if (row->size() > 1 && is_numeral((*row)[1])) break;
    if (!is_header(*row) || (row->size() == 1 && row != form.rows.begin())) continue;
    if (is_worded_comment(std::span{lines}.subspan(row - form.rows.begin()), form.dialect)) continue;
    const bool is_closing_comment = row + 1 == form.rows.end() && row->front().starts_with('#');
    if (is_closing_comment || begins_with_title({row, form.rows.end()})) continue;
    form.header = *row;
    form.has_columns |= row->size() > 1;
    form.rows.erase(form.rows.begin(), row + 1);
    break;
  }
  return form;
}

std::optional<TraceForm> TraceForm::of_comments(const std::vector<std::string_view>& comments,
                                                const std::vector<std::string_view>& lines) {
  if (comments.empty() || lines.empty()) return std::nullopt;
  const TraceForm plain = detect(lines);
  if (!plain.header.empty()) return std::nullopt;
  for (auto comment = comments.rbegin(); comment != comments.rend(); ++comment) {
    for (const Dialect& of_comment : dialects) {
      const Fields names = split_fields(text_of_comment(*comment), of_comment);
      if (std::ranges::count_if(names, find_column) < 2) continue;
      for (const Dialect& dialect : dialects_below_comment(of_comment, plain, lines)) {
        TraceForm form{.dialect = dialect, .header = names, .comment = *comment, .has_columns = true};
        for (const std::string_view line : lines) form.rows.push_back(split_fields(line, dialect));
        if (names_columns_of(names, of_comment.aligned, form.rows)) return form;
      }
    }
  }
  return std::nullopt;
}

}  // namespace geolru::sim
