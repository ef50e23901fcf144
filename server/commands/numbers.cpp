#include "server/commands/numbers.hpp"

#include <array>
#include <cctype>
#include <cerrno>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <optional>

#include "server/base/error.hpp"
#include "server/resp/words.hpp"

namespace geolru::server {
namespace {

/// Enough for the largest long double without an exponent.
constexpr std::size_t float_bytes_max = 5 * 1024;

}  // namespace

std::int64_t checked_integer(std::string_view text, const char* error) {
  const std::optional<std::int64_t> number = to_integer(text);
  if (!number) throw CommandError{error};
  return *number;
}

long double checked_float(std::string_view text, const char* error) {
  if (text.empty() || text.size() >= float_bytes_max ||
      std::isspace(static_cast<unsigned char>(text[0])) != 0)
    throw CommandError{error};
  const std::string terminated{text};
  char* end = nullptr;
  errno = 0;
  const long double number = std::strtold(terminated.c_str(), &end);
  const bool is_out_of_range = errno == ERANGE && (std::isinf(number) || number == 0);
  if (end != terminated.c_str() + terminated.size() || is_out_of_range || std::isnan(number))
    throw CommandError{error};
  return number;
}

std::int64_t checked_sum(std::int64_t a, std::int64_t b) {
  std::int64_t sum = 0;
  if (__builtin_add_overflow(a, b, &sum)) throw CommandError{sum_overflows};
  return sum;
}

std::string sum_as_text(long double a, long double b) {
  if (!std::isfinite(a + b)) throw CommandError{"ERR increment would produce NaN or Infinity"};
  std::array<char, float_bytes_max> digits{};
  std::snprintf(digits.data(), digits.size(), "%.17Lf", a + b);
  std::string text = digits.data();
  text.erase(text.find_last_not_of('0') + 1);
  if (text.ends_with('.')) text.pop_back();
  return text == "-0" ? "0" : text;
}

}  // namespace geolru::server
