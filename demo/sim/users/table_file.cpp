#include "demo/sim/users/table_file.hpp"

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <optional>
#include <stdexcept>
#include <string>
#include <system_error>
#include <utility>

#include "crdt/base/text.hpp"

namespace geolru::sim {

namespace {

/// Returns the position of the quote that closes a field at the start of `line`, if the field is quoted as in
/// RFC 4180.
std::optional<std::size_t> closing_quote(std::string_view line) {
  if (!line.starts_with('"')) return std::nullopt;
  std::size_t at = line.find('"', 1);
  while (at != std::string_view::npos && line.substr(at).starts_with("\"\"")) at = line.find('"', at + 2);
  return at == std::string_view::npos ? std::nullopt : std::optional{at};
}

}  // namespace

void read_blocks(const std::filesystem::path& file, const PieceSink& take) {
  if (std::filesystem::is_directory(file)) throw std::runtime_error("it is a directory");
  std::ifstream in{file, std::ios::binary};
  if (!in) throw std::runtime_error(std::generic_category().message(errno));
  read_blocks(in, take);
}

void read_blocks(std::istream& in, const PieceSink& take) {
  std::string pending;
  bool is_first = true;
  const auto pass_on = [&](std::string_view block) {
    take(std::exchange(is_first, false) ? text::utf8_content(block) : block);
  };
  decompress(in, [&](std::string_view piece) {
    pending += piece;
    if (pending.size() < text_block_bytes) return;
    // A CR in the last byte may be the first half of a line end.
    std::size_t end = pending.rfind('\n');
    if (end == pending.npos) end = pending.rfind('\r', pending.size() - 2);
    if (end == pending.npos) return;
    pass_on(std::string_view{pending}.substr(0, end + 1));
    pending.erase(0, end + 1);
  });
  pass_on(pending);
}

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

bool is_remark(std::string_view line) {
  line = text::trim(line);
  if (line.size() == 5 && line.starts_with("sep=")) return true;  // Excel's hint at the separator
  return line.empty() || line == "#" || line.starts_with("# ") || line.starts_with("#\t") ||
         line.starts_with("##");
}

}  // namespace geolru::sim
