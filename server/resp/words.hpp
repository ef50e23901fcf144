// server/resp/words.hpp – interprets the arguments of a request as Redis does. Thread-safe.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "crdt/base/text.hpp"

namespace geolru::server {

[[nodiscard]] std::string to_upper(std::string_view text);

/// Returns whether `argument` is `lower_case` in any case.
[[nodiscard]] inline bool is_word(std::string_view argument, std::string_view lower_case) {
  return std::equal(argument.begin(), argument.end(), lower_case.begin(), lower_case.end(),
                    [](char given, char wanted) { return text::lower(given) == wanted; });
}

/// Parses a decimal number without spaces, a plus sign or leading zeros.
[[nodiscard]] std::optional<std::int64_t> to_integer(std::string_view text);

/// Matches a pattern with `*`, `?`, `[a-z]`, `[^a-z]` and `\`, in O(pattern size * text size) time.
[[nodiscard]] bool matches_glob(std::string_view pattern, std::string_view text);

/// Returns the part of a pattern that precedes its first special character.
[[nodiscard]] std::string_view literal_prefix(std::string_view pattern);

/// Returns nullopt unless all of `text` is a number in the range of `Integer`. Allows leading zeros.
template <typename Integer>
[[nodiscard]] std::optional<Integer> parse_digits(std::string_view text, int base = 10) {
  Integer number = 0;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number, base);
  return error == std::errc{} && stop == end ? std::optional{number} : std::nullopt;
}

}  // namespace geolru::server
