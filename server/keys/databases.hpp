// server/keys/databases.hpp – maps Redis' numbered databases to the cache's single key space. Thread-safe.
//
// Database 0 is the key space itself. A key of another database is stored behind a reserved prefix, and
// carries its database's tag, so that FLUSHDB is one `erase_tag`.
#pragma once

#include <charconv>
#include <string>
#include <string_view>

namespace geolru::server {

inline constexpr unsigned database_count = 16;

/// The first byte is not valid in UTF-8, so no text key begins like this.
inline constexpr std::string_view reserved_prefix = "\xffgeolru:db";

inline constexpr std::string_view reserved_tag_prefix = "geolru:db";

[[nodiscard]] inline std::string database_prefix(unsigned database) {
  return database == 0 ? "" : std::string{reserved_prefix} + std::to_string(database) + ':';
}

[[nodiscard]] inline std::string database_tag(unsigned database) {
  return std::string{reserved_tag_prefix} + std::to_string(database);
}

[[nodiscard]] inline bool is_reserved(std::string_view key) { return key.starts_with(reserved_prefix); }

[[nodiscard]] inline unsigned database_of(std::string_view stored) {
  if (!is_reserved(stored)) return 0;
  unsigned database = 0;
  std::from_chars(stored.data() + reserved_prefix.size(), stored.data() + stored.size(), database);
  return database;
}

/// Returns the name by which clients know a stored key.
[[nodiscard]] inline std::string_view client_key(std::string_view stored) {
  if (!is_reserved(stored)) return stored;
  return stored.substr(stored.find(':', reserved_prefix.size()) + 1);
}

}  // namespace geolru::server
