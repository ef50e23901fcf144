// gossip/core/key_kind.hpp – groups keys by prefix, since such keys tend to share an access pattern.
#pragma once

#include <cstdint>
#include <string_view>

namespace geolru::gossip {

/// Identifies a group of keys with the same prefix. Keys without a usable prefix have the kind `none`.
enum class KeyKind : std::uint64_t { none };

/// Returns a hash of the key's leading words, up to its first variable part. Prefixes that name a database or
/// a version are skipped. So `session:7`, `:1:session:Ab3xQ` and `session7` are of one kind.
[[nodiscard]] KeyKind kind_of_key(std::string_view key);

struct NamedKind {
  KeyKind kind{};
  std::string_view name;  ///< The part of the key from the kind's first word to its last.
};
[[nodiscard]] NamedKind named_kind_of_key(std::string_view key);
[[nodiscard]] std::string_view first_word_of(std::string_view name);

}  // namespace geolru::gossip
