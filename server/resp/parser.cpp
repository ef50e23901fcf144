#include "server/resp/parser.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <utility>

namespace geolru::server {
namespace {

constexpr std::size_t inline_bytes_max = std::size_t{64} << 10;
constexpr std::size_t length_digits_max = 18;

[[gnu::cold]] Parsed malformed(Request& request, std::string_view why) {
  request.error = why;
  return Parsed::malformed;
}

[[gnu::cold]] Parsed beyond_limit(Request& request, std::string_view why, std::size_t limit,
                                  std::string_view unit) {
  return malformed(
      request, std::string{why} + ": a request may have " + std::to_string(limit) + " " + std::string{unit});
}

/// Reads the digits and the line end at `at`, and moves `at` behind them.
inline Parsed read_length(std::string_view input, std::size_t& at, std::size_t& length) {
  const std::size_t digits_end = std::min(input.size(), at + length_digits_max);
  std::size_t end = at;
  std::size_t number = 0;
  for (; end < digits_end && input[end] >= '0' && input[end] <= '9'; ++end)
    number = number * 10 + static_cast<std::size_t>(input[end] - '0');
  if (end == input.size()) return Parsed::incomplete;
  if (end == at || input[end] != '\r' || (input[at] == '0' && end - at > 1)) return Parsed::malformed;
  if (end + 1 == input.size()) return Parsed::incomplete;
  if (input[end + 1] != '\n') return Parsed::malformed;
  at = end + 2;
  length = number;
  return Parsed::complete;
}

/// Appends the bulk string at `at` to the request's arguments, and moves `at` behind it.
inline Parsed read_bulk(std::string_view input, std::size_t& at, std::size_t bytes_max, Request& request) {
  if (at == input.size()) return Parsed::incomplete;
  if (input[at] != '$') return malformed(request, std::string{"expected '$', got '"} + input[at] + "'");
  std::size_t begin = at + 1;
  std::size_t length = 0;
  const Parsed header = read_length(input, begin, length);
  if (header == Parsed::malformed) return malformed(request, "invalid bulk length");
  if (header == Parsed::incomplete) return header;
  const std::size_t end = begin + length + 2;
  if (end > bytes_max) return beyond_limit(request, "invalid bulk length", bytes_max, "bytes");
  if (end > input.size()) return Parsed::incomplete;
  if (input[end - 2] != '\r' || input[end - 1] != '\n')
    return malformed(request, "a bulk string is longer than its announced length");
  request.arguments.emplace_back(input.data() + begin, length);
  at = end;
  return Parsed::complete;
}

bool is_blank(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

/// Decodes the escape sequence that follows a backslash between double quotes, and removes it from `rest`.
char take_escaped(std::string_view& rest) {
  std::uint8_t byte = 0;
  if (rest.size() >= 3 && rest[0] == 'x' &&
      std::from_chars(rest.data() + 1, rest.data() + 3, byte, 16).ptr == rest.data() + 3) {
    rest.remove_prefix(3);
    return static_cast<char>(byte);
  }
  const char letter = rest.front();
  rest.remove_prefix(1);
  const std::size_t known = std::string_view{"nrtba"}.find(letter);
  return known == std::string_view::npos ? letter : "\n\r\t\b\a"[known];
}

/// Moves the word at the start of `rest` to the end of `out`, by the quoting rules of redis-cli. Returns
/// false if its quotes are unbalanced.
bool take_word(std::string_view& rest, std::string& out) {
  std::optional<char> quote;
  while (!rest.empty()) {
    const char c = rest.front();
    rest.remove_prefix(1);
    if (!quote && is_blank(c)) return true;
    if (c == quote) return rest.empty() || is_blank(rest.front());
    if (!quote && (c == '"' || c == '\'')) {
      quote = c;
    } else if (c == '\\' && !rest.empty() && (quote == '"' || (quote == '\'' && rest.front() == '\''))) {
      out += take_escaped(rest);
    } else {
      out += c;
    }
  }
  return !quote;
}

}  // namespace

Parsed Parser::parse(std::string_view input, const RequestLimits& limits, Request& request) {
  if (input.empty()) return Parsed::incomplete;
  request.arguments.clear();
  if (input.front() != '*') return parse_inline(input, limits, request);
  if (checked_bytes_ != 0) [[unlikely]] {
    // The views of the earlier arguments are gone, so a request that is now complete is parsed once more.
    if (const Parsed rest = parse_array(input, limits, request); rest != Parsed::complete) return rest;
    request.arguments.clear();
  }
  return parse_array(input, limits, request);
}

Parsed Parser::parse_array(std::string_view input, const RequestLimits& limits, Request& request) {
  std::size_t at = std::exchange(checked_bytes_, 0);
  std::size_t left = arguments_left_;
  if (at == 0) {
    const bool is_negative = input.size() > 1 && input[1] == '-';
    at = is_negative ? 2 : 1;
    const Parsed header = read_length(input, at, left);
    if (header == Parsed::malformed) return malformed(request, "invalid multibulk length");
    if (header == Parsed::incomplete) return header;
    if (is_negative) left = 0;
    if (left > limits.arguments)
      return beyond_limit(request, "invalid multibulk length", limits.arguments, "arguments");
  }
  for (; left != 0; --left) {
    const Parsed bulk = read_bulk(input, at, limits.bytes, request);
    if (bulk == Parsed::complete) continue;
    if (bulk == Parsed::incomplete) {
      checked_bytes_ = at;
      arguments_left_ = left;
    }
    return bulk;
  }
  request.size = at;
  return Parsed::complete;
}

Parsed Parser::parse_inline(std::string_view input, const RequestLimits& limits, Request& request) {
  const std::size_t bytes_max = std::min(limits.bytes, inline_bytes_max);
  const std::size_t end = input.substr(0, bytes_max).find('\n', std::exchange(checked_bytes_, 0));
  // A node's frame need not contain a line end, and the node learns of its mistake only from an answer.
  if (is_from_node(input.substr(0, std::min(end, bytes_max)))) return malformed(request, not_for_nodes);
  if (end == std::string_view::npos) {
    if (input.size() >= bytes_max) return malformed(request, "too big inline request");
    checked_bytes_ = input.size();
    return Parsed::incomplete;
  }
  std::string_view rest = input.substr(0, end);
  request.unquoted.clear();
  request.unquoted.reserve(rest.size());  // The words are no longer than the line, so their views stay valid.
  while (true) {
    while (!rest.empty() && is_blank(rest.front())) rest.remove_prefix(1);
    if (rest.empty()) break;
    const std::size_t begin = request.unquoted.size();
    if (!take_word(rest, request.unquoted)) return malformed(request, "unbalanced quotes in request");
    request.arguments.push_back(std::string_view{request.unquoted}.substr(begin));
  }
  if (request.arguments.size() > limits.arguments)
    return beyond_limit(request, "too big inline request", limits.arguments, "arguments");
  request.size = end + 1;
  return Parsed::complete;
}

}  // namespace geolru::server
