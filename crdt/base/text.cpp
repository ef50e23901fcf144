#include "crdt/base/text.hpp"

#include <algorithm>
#include <array>
#include <format>
#include <stdexcept>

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
  for (char& c : lowered) c = lower(c);
  return lowered;
}

bool looks_alike(std::string_view one, std::string_view other) {
  for (;; one.remove_prefix(1), other.remove_prefix(1)) {
    one = trim_front(one);
    other = trim_front(other);
    if (one.empty() || other.empty()) return one == other;
    if (lower(one.front()) != lower(other.front())) return false;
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

std::string_view utf8_content(std::string_view bytes) {
  // Without a mark, UTF-16 shows by the zero byte in its first character, if that character is ASCII.
  const std::string_view start = bytes.substr(0, 2);
  if (start == "\xff\xfe" || start == "\xfe\xff" || start.contains('\0'))
    throw std::runtime_error("it is UTF-16; save it as UTF-8");
  return bytes.substr(bytes.starts_with(utf8_mark) ? utf8_mark.size() : 0);
}

std::string escape(std::string_view text) {
  const std::string quoted = std::format("{:?}", text.substr(0, shown_bytes_max));
  return quoted.substr(1, quoted.size() - 2) + (text.size() > shown_bytes_max ? "…" : "");
}

std::string quote(std::string_view text) { return '"' + escape(text) + '"'; }

}  // namespace geolru::text
