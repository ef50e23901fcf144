// crdt/base/text.hpp – helpers for text that people typed or editors saved. Pure functions that ignore the
// locale.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace geolru::text {

/// Removes white space from both ends: spaces, tabs, line ends, no-break and zero-width spaces, and
/// byte-order marks.
[[nodiscard]] std::string_view trim(std::string_view text);

/// Converts ASCII letters to lower case.
[[nodiscard]] constexpr char lower(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
[[nodiscard]] std::string lower(std::string_view text);

/// Returns true if the two differ at most by the case of ASCII letters and by white space.
[[nodiscard]] bool looks_alike(std::string_view one, std::string_view other);

/// Splits at any of the `separators`, trims the items and drops the empty ones.
[[nodiscard]] std::vector<std::string> split_list(std::string_view text,
                                                  std::string_view separators = ",; \t\r\n");

/// Removes the first line from `text` and returns it without its line end, which is LF, CRLF or CR.
std::string_view take_line(std::string_view& text);

/// Returns the content of a text file without its byte-order mark. Throws std::runtime_error for UTF-16, which
/// Windows PowerShell writes. The message does not name the file.
[[nodiscard]] std::string_view utf8_content(std::string_view bytes);

inline constexpr std::size_t shown_bytes_max = 320;

/// Prepares foreign text for a message or a log line. Cuts it to `shown_bytes_max`, and escapes quotes, backslashes,
/// invalid UTF-8 and the characters that a terminal would interpret or hide.
[[nodiscard]] std::string escape(std::string_view text);

/// Returns the escaped text in quotation marks.
[[nodiscard]] std::string quote(std::string_view text);

}  // namespace geolru::text
