#include "gossip/core/key_kind.hpp"

#include <algorithm>

#include "crdt/base/mix.hpp"
#include "crdt/register.hpp"

namespace geolru::gossip {
namespace {

constexpr unsigned kind_words_max = 6;

bool is_ascii_digit(char c) { return c >= '0' && c <= '9'; }
bool is_ascii_capital(char c) { return c >= 'A' && c <= 'Z'; }
bool is_ascii_letter(char c) { return is_ascii_capital(c) || (c >= 'a' && c <= 'z'); }
bool is_word_byte(char c) {
  return is_ascii_letter(c) || is_ascii_digit(c) || static_cast<unsigned char>(c) > 0x7f;
}
bool is_number(std::string_view word) { return !word.empty() && std::ranges::all_of(word, is_ascii_digit); }

bool is_version(std::string_view word) {
  return word.starts_with('v') ? is_number(word.substr(1)) : word.size() <= 2 && is_number(word);
}

/// Returns whether the word is a constant part of the key rather than an id. A word counts as an id if it has
/// a digit. Unless `is_first`, it also counts as an id if it has a capital after its first letter.
bool is_fixed(std::string_view word, bool is_first) {
  return std::ranges::none_of(word, is_ascii_digit) &&
         (is_first || std::ranges::none_of(word.substr(1), is_ascii_capital));
}

}  // namespace

std::string_view first_word_of(std::string_view name) {
  return {name.begin(), std::ranges::find_if_not(name, is_word_byte)};
}

KeyKind kind_of_key(std::string_view key) { return named_kind_of_key(key).kind; }

NamedKind named_kind_of_key(std::string_view key) {
  if (key.starts_with(crdt::database_key_prefix)) key.remove_prefix(crdt::database_key_prefix.size());
  std::uint64_t kind = 0;
  std::string_view prefix;
  const auto add = [&](std::string_view word) {
    kind = crdt::mix(kind + crdt::hash_content(word));
    prefix = {prefix.empty() ? word.begin() : prefix.begin(), word.end()};
  };
  for (unsigned words = 0; words < kind_words_max && !key.empty();) {
    const std::string_view word = first_word_of(key);
    key.remove_prefix(word.size());
    const bool is_last = key.empty();
    if (!word.empty() && !is_version(word)) {
      if (is_last || !is_fixed(word, words == 0)) {
        const std::string_view name{word.begin(), std::ranges::find_if(word, is_ascii_digit)};
        if (words == 0 && name.size() >= 3 && is_number(word.substr(name.size()))) add(name);
        break;
      }
      add(word);
      ++words;
    }
    if (is_last || (key.front() == '/' && words != 0)) break;  // Ignores the rest of a path.
    key.remove_prefix(1);
  }
  return {KeyKind{kind}, prefix};
}

}  // namespace geolru::gossip
