// demo/sim/users/table_file.hpp – reads text files of rows and columns, as people and spreadsheets save them.
// Thread-safe.
#pragma once

#include <filesystem>
#include <string_view>
#include <vector>

#include "demo/sim/users/decompress.hpp"

namespace geolru::sim {

inline constexpr std::size_t text_block_bytes = std::size_t{1} << 20;

/// Passes the text of a UTF-8 file to `take`, in blocks of whole lines. Each block but the last has about
/// `text_block_bytes`. The file may be compressed. Throws std::runtime_error, which does not name the file.
void read_blocks(const std::filesystem::path& file, const PieceSink& take);
void read_blocks(std::istream& in, const PieceSink& take);

using Fields = std::vector<std::string_view>;

/// How the lines of one file are split into fields.
struct Dialect {
  std::string_view separators;
  bool aligned = false;  ///< A run of separators counts as one, so that no field is empty.
};

/// The dialects in the order in which a reader should prefer them.
inline constexpr Dialect dialects[] = {{"\t"}, {";"}, {","}, {"|"}, {" \t", true}};

/// Returns the trimmed and unquoted fields of a line, without a trailing comment and without empty fields at
/// the end.
[[nodiscard]] Fields split_fields(std::string_view line, const Dialect& dialect);

/// Returns true for a blank line, and for a comment that cannot be a row: "#tag 30" is a row that begins with
/// "#tag".
[[nodiscard]] bool is_remark(std::string_view line);

[[nodiscard]] bool is_numeral(std::string_view field);
/// Returns true for a number such as "3.600", whose point could separate thousands.
[[nodiscard]] bool has_thousands_point(std::string_view field);

}  // namespace geolru::sim
