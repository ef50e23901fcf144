// lib/load/miss.hpp – a key that a call missed, and the place for its result. Used by one thread at a time.
#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include <geolru/options.hpp>
#include <geolru/value.hpp>

#include "crdt/memory/block.hpp"

namespace geolru {

struct Miss {
  std::string_view key;
  std::optional<Value>* value;      ///< Receives the result.
  const Value* rejected = nullptr;  ///< A value that the caller cannot decode. It counts as absent.
  FetchOptions options = {};
  crdt::BlockRef* block = nullptr;  ///< If not null, receives the entry of the result, even a negative one.
  bool takes_hash = false;
  /// Used only on a follower. If true, its member answers without waiting for other regions.
  bool is_look = false;
  bool* is_unreachable = nullptr;  ///< If not null, receives `Checked::is_unreachable`.

  void set_unreachable(bool is_so) const {
    if (is_unreachable != nullptr) *is_unreachable = is_so;
  }
  [[nodiscard]] bool accepts(const crdt::Block& entry) const {
    if (entry.is_hash()) return takes_hash;
    return rejected == nullptr || entry.is_absent() || rejected->view() != entry.value();
  }
  /// An entry which records that the source has no value leaves the result empty.
  void fill(const crdt::Block& entry) const {
    if (!entry.is_absent()) value->emplace(entry, entry.value());
    if (block != nullptr) *block = crdt::BlockRef::share(&entry);
  }
};

/// Returns a Miss for each key without a value. `rejected` is empty or has an element for each key.
[[nodiscard]] inline std::vector<Miss> misses_among(std::span<const std::string_view> keys,
                                                    std::span<std::optional<Value>> values,
                                                    FetchOptions options,
                                                    std::span<const Value> rejected = {}) {
  std::vector<Miss> misses;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (!values[i])
      misses.push_back({keys[i], &values[i], rejected.empty() ? nullptr : &rejected[i], options});
  }
  return misses;
}

}  // namespace geolru
