// server/commands/numbers.hpp – parses numbers, and does the arithmetic of counters. Thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace geolru::server {

inline constexpr const char* sum_overflows = "ERR increment or decrement would overflow";
inline constexpr const char* not_an_integer = "ERR value is not an integer or out of range";
inline constexpr const char* not_a_float = "ERR value is not a valid float";

// These parse a number as Redis does. They throw CommandError with `error` for invalid text, which includes
// blanks and NaN.
[[nodiscard]] std::int64_t checked_integer(std::string_view text, const char* error = not_an_integer);
[[nodiscard]] long double checked_float(std::string_view text, const char* error = not_a_float);

// These throw Redis' error if the sum is out of range.
[[nodiscard]] std::int64_t checked_sum(std::int64_t a, std::int64_t b);
[[nodiscard]] std::string sum_as_text(long double a, long double b);

}  // namespace geolru::server
