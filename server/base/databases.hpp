// server/base/databases.hpp – maps Redis' numbered databases to the cache's single key space. Thread-safe.
//
// Database 0 is the key space itself. A key of another database is stored behind a reserved prefix, and
// carries its database's tag, so that FLUSHDB is one `erase_tag`. The cache counts every other entry as having
// the tag of database 0.
#pragma once

#include <charconv>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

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

/// Translates the items of a setting such as `database_keys`, where `db2/cache:` is `cache:` in database 2.
[[nodiscard]] inline std::vector<std::string> stored_prefixes(const std::string& setting,
                                                              const std::vector<std::string>& items) {
  std::vector<std::string> prefixes;
  for (const std::string& item : items) {
    const std::size_t slash = item.starts_with("db") ? item.find_first_not_of("0123456789", 2) : 0;
    const bool names_database = slash > 2 && slash < item.size() && item[slash] == '/';
    unsigned database = names_database ? database_count : 0;
    if (names_database) std::from_chars(item.data() + 2, item.data() + slash, database);
    if (database >= database_count)
      throw std::invalid_argument{setting + " names " + item.substr(0, slash) +
                                  ", but the last database is db15"};
    const std::string prefix = database_prefix(database) + item.substr(names_database ? slash + 1 : 0);
    // Database 0 has no prefix of its own, so it is all keys that do not begin like the others.
    const bool is_whole_zero = names_database && (prefix.empty() || prefix == "*");
    for (int first = 0; is_whole_zero && first < 0xff; ++first)
      prefixes.push_back({static_cast<char>(first), '*'});
    if (!is_whole_zero) prefixes.push_back(prefix);
  }
  return prefixes;
}

}  // namespace geolru::server
