#include "server/resp/words.hpp"

namespace geolru::server {
namespace {

/// Matches `c` against the class whose `[` precedes `at`, and moves `at` behind the class.
bool matches_class(std::string_view pattern, std::size_t& at, char c) {
  const bool is_negated = at < pattern.size() && pattern[at] == '^';
  if (is_negated) ++at;
  bool is_member = false;
  for (; at < pattern.size() && pattern[at] != ']'; ++at) {
    if (pattern[at] == '\\' && at + 1 < pattern.size()) {
      is_member |= pattern[++at] == c;
    } else if (at + 2 < pattern.size() && pattern[at + 1] == '-') {
      const auto [low, high] = std::minmax(pattern[at], pattern[at + 2]);
      is_member |= c >= low && c <= high;
      at += 2;
    } else {
      is_member |= pattern[at] == c;
    }
  }
  if (at < pattern.size()) ++at;
  return is_member != is_negated;
}

/// Matches `c` against the element at `at`, which is not a star, and moves `at` behind the element.
bool matches_element(std::string_view pattern, std::size_t& at, char c) {
  const char first = pattern[at++];
  if (first == '?') return true;
  if (first == '[') return matches_class(pattern, at, c);
  if (first == '\\' && at < pattern.size()) return pattern[at++] == c;
  return first == c;
}

}  // namespace

std::string to_upper(std::string_view text) {
  std::string upper{text};
  for (char& c : upper) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c;
  return upper;
}

std::optional<std::int64_t> to_integer(std::string_view text) {
  if (text.empty() || (text.size() > 1 && (text[0] == '0' || text.starts_with("-0")))) return std::nullopt;
  return parse_digits<std::int64_t>(text);
}

bool matches_glob(std::string_view pattern, std::string_view text) {
  // After a mismatch, only the latest star has to take one more character. Earlier stars cannot do better.
  std::optional<std::size_t> after_star;
  std::size_t star_end = 0;
  std::size_t at = 0;
  for (std::size_t i = 0; i < text.size();) {
    if (at < pattern.size() && pattern[at] == '*') {
      after_star = ++at;
      if (at == pattern.size()) return true;
      star_end = i;
    } else if (at < pattern.size() && matches_element(pattern, at, text[i])) {
      ++i;
    } else if (after_star) {
      at = *after_star;
      i = ++star_end;
    } else {
      return false;
    }
  }
  return pattern.find_first_not_of('*', at) == std::string_view::npos;
}

std::string_view literal_prefix(std::string_view pattern) {
  return pattern.substr(0, pattern.find_first_of("*?[\\"));
}

}  // namespace geolru::server
