#include "crdt/lineage/spelling.hpp"

#include <bit>
#include <charconv>
#include <utility>

namespace geolru::crdt {
namespace {

/// Reads an integer of up to 8 bytes.
std::optional<std::int64_t> parse_little_endian(std::string_view bytes, bool is_signed) {
  std::uint64_t bits = is_signed && !bytes.empty() && static_cast<std::int8_t>(bytes.back()) < 0 ? ~0ULL : 0;
  for (std::size_t i = bytes.size(); i-- != 0;) bits = bits << 8 | static_cast<std::uint8_t>(bytes[i]);
  const auto number = static_cast<std::int64_t>(bits);
  return is_signed || number >= 0 ? std::optional{number} : std::nullopt;
}

std::string spell_little_endian(std::int64_t number, std::size_t size = sizeof(std::int64_t)) {
  std::string bytes;
  for (std::size_t i = 0; i < size; ++i) bytes += static_cast<char>(number >> 8 * i);
  return bytes;
}

/// An integer is one byte from -32 to 127. Otherwise its first byte is 0xcc to 0xcf for 1, 2, 4 or 8 unsigned
/// bytes, or 0xd0 to 0xd3 for signed ones, which follow in big-endian order.
std::optional<std::int64_t> parse_msgpack(std::string_view value) {
  if (value.empty()) return std::nullopt;
  const auto first = static_cast<std::int8_t>(value.front());
  if (first >= -32) return value.size() == 1 ? std::optional<std::int64_t>{first} : std::nullopt;
  const unsigned form = static_cast<std::uint8_t>(first) - 0xccU;
  if (form >= 8 || value.size() != 1 + (std::size_t{1} << form % 4)) return std::nullopt;
  return parse_little_endian(std::string{value.rbegin(), value.rend() - 1}, form >= 4);
}

/// The pickle of an integer is PROTO with its version, perhaps a FRAME, one opcode with the number, and STOP.
std::optional<std::int64_t> parse_pickle(std::string_view value) {
  constexpr std::size_t frame_bytes = 9;
  if (value.size() < 5 || value.front() != '\x80' || value.back() != '.') return std::nullopt;
  value = value.substr(2, value.size() - 3);
  if (value.size() > frame_bytes + 1 && value.front() == '\x95') value.remove_prefix(frame_bytes);
  const char opcode = value.front();
  const std::string_view bytes = value.substr(1);
  if ((opcode == 'K' && bytes.size() == 1) || (opcode == 'M' && bytes.size() == 2))  // BININT1, BININT2
    return parse_little_endian(bytes, false);
  if (opcode == 'J' && bytes.size() == 4) return parse_little_endian(bytes, true);  // BININT
  const bool is_long1 = opcode == '\x8a' && std::cmp_equal(+bytes.front(), bytes.size() - 1);
  if (!is_long1 || bytes.size() > 1 + sizeof(std::int64_t)) return std::nullopt;
  return parse_little_endian(bytes.substr(1), true);
}

std::size_t width_of(Spelling binary) {
  return std::size_t{1} << (std::to_underlying(binary) - std::to_underlying(Spelling::int8)) % 4;
}

}  // namespace

std::optional<std::int64_t> parse_decimal(std::string_view text) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  const bool has_leading_zero = text.size() > 1 && text[text.front() == '-' ? 1 : 0] == '0';
  return has_leading_zero ? std::nullopt : std::optional{number};
}

std::optional<std::int64_t> parse_number(std::string_view value, Spelling spelling) {
  if (spelling == Spelling::decimal) return parse_decimal(value);
  if (spelling == Spelling::msgpack) return parse_msgpack(value);
  if (spelling == Spelling::pickle) return parse_pickle(value);
  if (spelling == Spelling::none || value.size() != width_of(spelling)) return std::nullopt;
  return parse_little_endian(value, spelling < Spelling::uint8);
}

std::optional<std::string> spell_number(std::int64_t number, Spelling spelling) {
  if (spelling == Spelling::none) return std::nullopt;
  if (spelling == Spelling::decimal) return std::to_string(number);
  if (spelling == Spelling::msgpack) return '\xd3' + spell_little_endian(std::byteswap(number));
  if (spelling == Spelling::pickle) return "\x80\x02\x8a\x08" + spell_little_endian(number) + '.';
  std::string bytes = spell_little_endian(number, width_of(spelling));
  if (parse_number(bytes, spelling) != number) return std::nullopt;
  return bytes;
}

bool looks_like_number(std::string_view value) {
  return parse_decimal(value) || parse_msgpack(value) || parse_pickle(value);
}

}  // namespace geolru::crdt
