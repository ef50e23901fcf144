#include "crdt/base/text.hpp"

#include <algorithm>
#include <array>
#include <cstdint>

#include "crdt/base/hexadecimal.hpp"

namespace geolru::text {
namespace {

constexpr std::string_view utf8_mark = "\xef\xbb\xbf";
constexpr std::array<std::string_view, 9> white_space{
    " ", "\t", "\r", "\n", "\v", "\f", "\xc2\xa0" /* U+00A0 */, "\xe2\x80\x8b" /* U+200B */, utf8_mark};

std::string_view trim_front(std::string_view text) {
  for (;;) {
    const auto found = std::ranges::find_if(white_space, [&](auto space) { return text.starts_with(space); });
    if (found == white_space.end()) return text;
    text.remove_prefix(found->size());
  }
}

char lower_letter(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

void append_utf8(std::string& text, std::uint32_t character) {
  constexpr std::array<std::uint32_t, 4> lead{0x00, 0xc0, 0xe0, 0xf0};
  const unsigned following = character < 0x80 ? 0 : character < 0x800 ? 1 : character < 0x10000 ? 2 : 3;
  text += static_cast<char>(lead[following] | character >> (6 * following));
  for (unsigned i = following; i-- > 0;) text += static_cast<char>(0x80 | (character >> (6 * i) & 0x3f));
}

std::string from_utf16(std::string_view bytes, bool big_endian) {
  const auto unit = [&](std::size_t at) {
    const std::uint32_t first = static_cast<unsigned char>(bytes[at]);
    const std::uint32_t second = static_cast<unsigned char>(bytes[at + 1]);
    return big_endian ? first << 8 | second : second << 8 | first;
  };
  std::string text;
  for (std::size_t at = 0; at + 1 < bytes.size(); at += 2) {
    std::uint32_t character = unit(at);
    if ((character & 0xfc00) == 0xd800 && at + 3 < bytes.size() && (unit(at + 2) & 0xfc00) == 0xdc00) {
      at += 2;
      character = 0x10000 + ((character & 0x3ff) << 10 | (unit(at) & 0x3ff));
    }
    append_utf8(text, character);
  }
  return text;
}

}  // namespace

std::string_view trim(std::string_view text) {
  text = trim_front(text);
  for (;;) {
    const auto found = std::ranges::find_if(white_space, [&](auto space) { return text.ends_with(space); });
    if (found == white_space.end()) return text;
    text.remove_suffix(found->size());
  }
}

std::string lower(std::string_view text) {
  std::string lowered{text};
  for (char& c : lowered) c = lower_letter(c);
  return lowered;
}

bool looks_alike(std::string_view one, std::string_view other) {
  for (;; one.remove_prefix(1), other.remove_prefix(1)) {
    one = trim_front(one);
    other = trim_front(other);
    if (one.empty() || other.empty()) return one == other;
    if (lower_letter(one.front()) != lower_letter(other.front())) return false;
  }
}

std::vector<std::string> split_list(std::string_view text, std::string_view separators) {
  std::vector<std::string> items;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find_first_of(separators), text.size());
    if (const std::string_view item = trim(text.substr(0, end)); !item.empty()) items.emplace_back(item);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return items;
}

std::string_view take_line(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
  text.remove_prefix(line.size());
  if (!text.empty()) text.remove_prefix(text.starts_with("\r\n") ? 2 : 1);
  return line;
}

std::string decode_file(std::string bytes) {
  if (bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff"))
    return from_utf16(std::string_view{bytes}.substr(2), bytes.front() == '\xfe');
  if (bytes.starts_with(utf8_mark)) bytes.erase(0, utf8_mark.size());
  return bytes;
}

std::string quote(std::string_view text) {
  constexpr std::size_t shown_max = 300;
  std::string quoted = "\"";
  for (const char c : text.substr(0, shown_max)) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x20 && byte != 0x7f) {
      quoted += c;
    } else {
      quoted += "\\x";
      crdt::append_hexadecimal(quoted, byte, 2);
    }
  }
  return quoted + (text.size() > shown_max ? "...\"" : "\"");
}

}  // namespace geolru::text
