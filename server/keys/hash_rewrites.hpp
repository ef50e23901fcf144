// server/keys/hash_rewrites.hpp – warns of a hash that is so large and busy that it loads the links, because
// each change replicates all of it. Loop-bound.
#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <string>
#include <string_view>

#include "server/base/log.hpp"
#include "server/keys/keyspace.hpp"

namespace geolru::server {

class HashRewrites {
 public:
  /// Called when a command changes an existing hash, which then has `bytes`. `now` is the event loop's clock.
  void add(const Keyspace& keyspace, std::string_view key, std::size_t bytes, std::chrono::milliseconds now) {
    const std::size_t hash = std::hash<std::string_view>{}(key);
    Row& row = rows_.at(hash % rows_.size());
    // Of two keys in one row, the one with more bytes stays, so no key is blamed for the other's writes.
    if (now - row.since >= std::chrono::seconds{1} || (row.hash != hash && row.bytes <= bytes))
      row = {.hash = hash, .since = now};
    if (row.hash != hash) {
      row.bytes -= bytes;
      return;
    }
    row.bytes += bytes;
    if (row.bytes <= bytes_per_second_max || now < quiet_until_) return;
    quiet_until_ = now + std::chrono::minutes{1};
    log(LogLevel::warning, "the rewrites of the hash " + keyspace.name_to_log(key) +
                               " send more than 1 MB a second, because each change replicates all its " +
                               std::to_string(bytes) +
                               " bytes; store its fields as keys, or keep it in a Redis of its own");
  }

 private:
  static constexpr std::size_t bytes_per_second_max = 1'000'000;

  struct Row {
    std::size_t hash = 0, bytes = 0;
    std::chrono::milliseconds since{};
  };

  std::array<Row, 256> rows_{};
  std::chrono::milliseconds quiet_until_{};
};

}  // namespace geolru::server
