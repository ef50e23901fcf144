#include "crdt/base/units.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <stdexcept>
#include <string>

#include "crdt/base/text.hpp"

namespace geolru::text {
namespace {

/// Holds every 64-bit integer exactly on x86-64 and ARM64.
using Real = long double;

/// Reads numbers and units from left to right, and words the errors.
class QuantityReader {
 public:
  QuantityReader(std::string_view input, std::string_view what, std::string_view advice)
      : input_{input}, what_{what}, advice_{advice}, rest_{trim(input)} {
    if (rest_.empty()) fail("it is empty");
    if (rest_.starts_with('-')) fail("it is negative");
    if (rest_.contains(','))
      fail("a comma is ambiguous (use a point for a fraction, and nothing between thousands)");
    skip("+");
  }

  [[nodiscard]] bool at_end() const { return rest_.empty(); }

  Real number() {
    Real value = 0;
    if (skip("0x") || skip("0X")) {
      if (digits(16, value) == 0) fail("no digit follows \"0x\"");
    } else {
      const int whole = digits(10, value);
      const int fraction = skip(".") ? digits(10, value) : 0;
      if (whole + fraction == 0) fail("a number is expected at " + quote(rest_));
      const Real power = exponent() - static_cast<Real>(fraction);
      has_three_decimals_ = fraction == 3 && power == -3;
      value = power < 0 ? value / std::pow(Real{10}, -power) : value * std::pow(Real{10}, power);
    }
    if (!std::isfinite(value)) fail("it is too large");
    rest_ = trim(rest_);
    return value;
  }

  /// Returns the text up to the next digit, which may be empty.
  std::string_view unit() {
    const std::string_view word = rest_.substr(0, rest_.find_first_of("0123456789"));
    rest_.remove_prefix(word.size());
    return trim(word);
  }

  void expect_end() const {
    if (!at_end()) fail(quote(rest_) + " is unexpected");
  }

  void expect_whole(Real value) const {
    // "10.000" is ten thousand in much of the world.
    if (has_three_decimals_) fail("its point could separate thousands");
    if (value != std::floor(value)) fail("it has a fraction");
  }

  template <typename Integer>
  [[nodiscard]] Integer narrow(Real value) const {
    if (value >= std::ldexp(Real{1}, std::numeric_limits<Integer>::digits)) fail("it is too large");
    return static_cast<Integer>(value);
  }

  [[noreturn]] void fail(const std::string& cause) const {
    throw std::invalid_argument{quote(input_) + " is not a valid " + std::string{what_} + ": " + cause +
                                "; write " + std::string{advice_}};
  }

 private:
  bool skip(std::string_view prefix) {
    if (!rest_.starts_with(prefix)) return false;
    rest_.remove_prefix(prefix.size());
    return true;
  }

  /// Returns the value of the digit at `position`, or 16 if there is no digit.
  [[nodiscard]] int digit_at(std::size_t position) const {
    const char c = position < rest_.size() ? rest_[position] : ' ';
    if (c >= '0' && c <= '9') return c - '0';
    if (c >= 'a' && c <= 'f') return c - 'a' + 10;
    return c >= 'A' && c <= 'F' ? c - 'A' + 10 : 16;
  }

  /// Appends the next digits to `value`, and returns how many there were.
  int digits(int base, Real& value) {
    int count = 0;
    for (; digit_at(0) < base; ++count) {
      value = value * static_cast<Real>(base) + static_cast<Real>(digit_at(0));
      rest_.remove_prefix(1);
      if (digit_at(1) < base && !skip("_")) skip("'");
    }
    return count;
  }

  /// An "e" that no digit follows is a unit, as in "1EB".
  Real exponent() {
    if (!rest_.starts_with('e') && !rest_.starts_with('E')) return 0;
    const bool negative = rest_.substr(1).starts_with('-');
    const std::size_t prefix = negative || rest_.substr(1).starts_with('+') ? 2 : 1;
    if (digit_at(prefix) >= 10) return 0;
    rest_.remove_prefix(prefix);
    Real power = 0;
    digits(10, power);
    return negative ? -power : power;
  }

  std::string_view input_, what_, advice_, rest_;
  bool has_three_decimals_ = false;
};

/// Returns the power of two that a unit of size stands for.
std::optional<int> size_unit_bits(std::string_view unit) {
  if (unit.empty() || unit == "b" || unit == "byte" || unit == "bytes") return 0;
  const std::size_t prefix = std::string_view{"kmgtpe"}.find(unit.front());
  unit.remove_prefix(1);
  if (prefix == std::string_view::npos || !(unit.empty() || unit == "b" || unit == "i" || unit == "ib"))
    return std::nullopt;
  return 10 * static_cast<int>(prefix + 1);
}

struct TimeUnit {
  std::chrono::microseconds length;
  std::array<std::string_view, 5> names;
};
constexpr std::array<TimeUnit, 7> time_units{{
    {std::chrono::microseconds{1}, {"us", "µs", "usec", "microsecond", "microseconds"}},
    {std::chrono::milliseconds{1}, {"ms", "msec", "millis", "millisecond", "milliseconds"}},
    {std::chrono::seconds{1}, {"s", "sec", "secs", "second", "seconds"}},
    {std::chrono::minutes{1}, {"m", "min", "mins", "minute", "minutes"}},
    {std::chrono::hours{1}, {"h", "hr", "hrs", "hour", "hours"}},
    {std::chrono::days{1}, {"d", "day", "days"}},
    {std::chrono::weeks{1}, {"w", "week", "weeks"}},
}};

std::chrono::microseconds time_unit_length(const QuantityReader& reader, std::string_view unit) {
  if (unit.empty()) reader.fail("a number has no unit");
  if (unit == "M") reader.fail("\"M\" could be minutes or months");
  const std::string name = lower(unit);
  for (const TimeUnit& each : time_units) {
    if (std::ranges::find(each.names, name) != each.names.end()) return each.length;
  }
  reader.fail(quote(unit) + " is not a unit of time");
}

template <typename Duration>
Duration read_duration(std::string_view input, std::optional<std::chrono::microseconds> default_unit) {
  QuantityReader reader{input, "duration", "250ms, 30s, 10min, 1h30m or 7d"};
  std::chrono::duration<Real, std::micro> sum{0};
  auto previous = std::chrono::microseconds::max();
  for (bool first = true; !reader.at_end(); first = false) {
    const Real number = reader.number();
    if (first && reader.at_end() && (default_unit || number == 0)) {
      sum = number * default_unit.value_or(std::chrono::microseconds{0});
      break;
    }
    const std::chrono::microseconds length = time_unit_length(reader, reader.unit());
    if (length >= previous) reader.fail("its units do not go from larger to smaller");
    previous = length;
    sum += number * length;
  }
  // The bound is some 30,000 years. It leaves callers room to add durations without overflow.
  if (sum.count() > 1e18L) reader.fail("it is too large");
  const Real rounded = std::round(std::chrono::duration<Real, typename Duration::period>{sum}.count());
  if (rounded == 0 && sum.count() > 0) reader.fail("it is so short that it would be rounded to 0");
  return Duration{static_cast<typename Duration::rep>(rounded)};
}

}  // namespace

double parse_number(std::string_view input, std::string_view what) {
  QuantityReader reader{input, what, "a number"};
  const Real number = reader.number();
  reader.expect_end();
  if (number > std::numeric_limits<double>::max()) reader.fail("it is too large");
  return static_cast<double>(number);
}

std::uint64_t parse_count(std::string_view input, std::string_view what) {
  QuantityReader reader{input, what, "a whole number"};
  const Real number = reader.number();
  reader.expect_end();
  reader.expect_whole(number);
  return reader.narrow<std::uint64_t>(number);
}

std::size_t parse_size(std::string_view input) {
  QuantityReader reader{input, "size", "4096, 64KiB, 256MiB or 1.5GiB"};
  const Real number = reader.number();
  const std::string_view unit = reader.unit();
  reader.expect_end();
  const std::optional<int> bits = size_unit_bits(lower(unit));
  if (!bits) reader.fail(quote(unit) + " is not a unit of size");
  if (*bits == 0) reader.expect_whole(number);
  return reader.narrow<std::size_t>(std::ldexp(number, *bits));
}

std::chrono::microseconds parse_duration(std::string_view input,
                                         std::optional<std::chrono::microseconds> default_unit) {
  return read_duration<std::chrono::microseconds>(input, default_unit);
}

std::chrono::milliseconds parse_milliseconds(std::string_view input,
                                             std::optional<std::chrono::microseconds> default_unit) {
  return read_duration<std::chrono::milliseconds>(input, default_unit);
}

}  // namespace geolru::text
