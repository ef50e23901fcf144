// server/resp/words.hpp – interprets the arguments of a request as Redis does. Thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace geolru::server {

[[nodiscard]] constexpr char to_lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; }
[[nodiscard]] std::string to_lower(std::string_view text);
[[nodiscard]] std::string to_upper(std::string_view text);

[[nodiscard]] std::string_view trimmed(std::string_view text);

/// Returns whether `argument` is `lower_case` in any case.
[[nodiscard]] inline bool is_word(std::string_view argument, std::string_view lower_case) {
  return std::equal(argument.begin(), argument.end(), lower_case.begin(), lower_case.end(),
                    [](char given, char wanted) { return to_lower(given) == wanted; });
}

/// Parses a decimal number without spaces, a plus sign or leading zeros.
[[nodiscard]] std::optional<std::int64_t> to_integer(std::string_view text);

/// Matches a pattern with `*`, `?`, `[a-z]`, `[^a-z]` and `\`, in time proportional to the product of both
/// sizes at most.
[[nodiscard]] bool matches_glob(std::string_view pattern, std::string_view text);

/// Returns the part of a pattern that precedes its first special character.
[[nodiscard]] std::string_view literal_prefix(std::string_view pattern);

}  // namespace geolru::server
