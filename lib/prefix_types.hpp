// lib/prefix_types.hpp – finds TypedCaches of different types that share a prefix. Thread-safe.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "crdt/base/mutex.hpp"

namespace geolru {

class PrefixTypes {
 public:
  /// Maximum number of prefixes that are remembered. Later ones are not checked.
  static constexpr std::size_t prefixes_max = 1'024;

  /// Records that `prefix` holds values of `type`. Returns a warning the first time that a prefix is used for
  /// a second type.
  [[nodiscard]] std::optional<std::string> note(std::string_view prefix, std::string_view type);

 private:
  struct FirstUse {
    std::string type;
    bool has_warned = false;
  };

  crdt::Mutex mutex_;
  std::unordered_map<std::size_t, FirstUse> by_prefix_hash_ GUARDED_BY(mutex_);
};

}  // namespace geolru
