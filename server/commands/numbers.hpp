// server/commands/numbers.hpp – the arithmetic of counters, in strings and in hashes. Thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace geolru::server {

inline constexpr const char* sum_overflows = "ERR increment or decrement would overflow";
inline constexpr const char* not_a_float = "ERR value is not a valid float";

/// Parses a number as Redis does: as a long double, without blanks, and not NaN.
[[nodiscard]] std::optional<long double> to_float(std::string_view text);

// These throw Redis' error if the sum is out of range.
[[nodiscard]] std::int64_t checked_sum(std::int64_t a, std::int64_t b);
[[nodiscard]] std::string sum_as_text(long double a, long double b);

}  // namespace geolru::server
