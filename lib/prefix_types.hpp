// lib/prefix_types.hpp – finds TypedCaches of different types that share a prefix. Thread-safe.
// It takes no lock, because programs may construct a TypedCache for every request.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace geolru {

class Cache;

/// The addresses of the live caches that have a log. A TypedCache may be constructed before its Cache, as an
/// earlier member of the same struct, so it must not touch a cache that is not listed here. The table is
/// bounded: with hundreds of such caches in a process, some are not listed, and get no warning.
class LoggingCaches {
 public:
  static void add(const Cache* cache);
  static void remove(const Cache* cache);
  [[nodiscard]] static bool contains(const Cache* cache);
};

class PrefixTypes {
 public:
  /// Maximum number of prefixes that are remembered. Later ones are not checked.
  static constexpr std::size_t prefixes_max = 1'024;

  PrefixTypes() = default;
  ~PrefixTypes();
  PrefixTypes(const PrefixTypes&) = delete;
  PrefixTypes& operator=(const PrefixTypes&) = delete;

  /// Records that `prefix` holds values of `type`. Returns a warning the first time that a prefix is used for
  /// a second type.
  [[nodiscard]] std::optional<std::string> note(std::string_view prefix, std::string_view type);

 private:
  struct Use {
    std::size_t prefix_hash;
    std::string type;
    Use* next = nullptr;
    std::atomic<bool> has_warned = false;
  };

  /// Returns the first use of a prefix, which may be this one, or null if the table is full.
  Use* find_or_add(std::size_t prefix_hash, std::string_view type);

  std::array<std::atomic<Use*>, 16> buckets_{};  // Each is a list that only grows, at its front.
  std::atomic<std::size_t> size_ = 0;
};

}  // namespace geolru
