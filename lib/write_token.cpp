// lib/write_token.cpp – tokens as text; see geolru/cache.hpp.
#include <charconv>

#include <geolru/cache.hpp>

#include "crdt/base/hexadecimal.hpp"

namespace geolru {
namespace {

constexpr std::size_t token_digits = 16;  // Of each half.

bool parse_hexadecimal(std::string_view text, std::uint64_t& number) {
  return text.find_first_not_of("0123456789abcdef") == std::string_view::npos &&
         std::from_chars(text.data(), text.data() + text.size(), number, 16).ec == std::errc{};
}

}  // namespace

std::string WriteToken::to_string() const {
  std::string text;
  crdt::append_hexadecimal(text, time_);
  text += '-';
  crdt::append_hexadecimal(text, origin_);
  return text;
}

std::optional<WriteToken> WriteToken::from_string(std::string_view text) {
  if (text.size() != 2 * token_digits + 1 || text[token_digits] != '-') return std::nullopt;
  WriteToken token;
  if (!parse_hexadecimal(text.substr(0, token_digits), token.time_)) return std::nullopt;
  if (!parse_hexadecimal(text.substr(token_digits + 1), token.origin_)) return std::nullopt;
  return token;
}

}  // namespace geolru
