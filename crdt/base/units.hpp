// crdt/base/units.hpp – the one parser for counts, sizes and durations, shared by the library and the tools.
// Pure functions.
//
// A number is decimal, also with leading zeros, and may have a fraction, an exponent and `_` or `'` between
// its digits. After "0x" it is hexadecimal. It is never negative. Units ignore case, and white space may
// surround numbers and units. Every function throws std::invalid_argument, which quotes the input and names
// the cause.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace geolru::text {

/// Parses a number without a unit. `what` names the expected value in the error message, as in "port".
[[nodiscard]] double parse_number(std::string_view input, std::string_view what = "number");

/// Parses a whole number without a unit.
[[nodiscard]] std::uint64_t parse_count(std::string_view input, std::string_view what = "count");

/// Parses a number of bytes, such as "4096", "256MB" or "1.5 GiB". All units are powers of 1,024.
[[nodiscard]] std::size_t parse_size(std::string_view input);

/// Parses a duration, such as "250ms", "10 min" or "1h30m", and rounds it to a microsecond. A number without
/// a unit counts in `default_unit`. Without a default unit, only 0 may lack a unit.
[[nodiscard]] std::chrono::microseconds parse_duration(
    std::string_view input, std::optional<std::chrono::microseconds> default_unit = std::nullopt);

/// Like parse_duration(), but rounds to a millisecond, and refuses a positive duration that would become 0.
[[nodiscard]] std::chrono::milliseconds parse_milliseconds(
    std::string_view input, std::optional<std::chrono::microseconds> default_unit = std::nullopt);

}  // namespace geolru::text
