// tests/bench/locality/exact_lru.hpp – an exact LRU cache of bytes, in which an expired entry takes no room.
#pragma once

#include <cstdint>
#include <list>
#include <set>
#include <unordered_map>

#include "tests/bench/locality/site.hpp"

namespace geolru::bench {

class ExactLru {
 public:
  explicit ExactLru(std::size_t capacity) : capacity_{capacity} {}

  /// Returns whether the key is held, and stores it if not.
  bool read(std::uint64_t key, std::size_t bytes, Ms ttl, Us now) {
    while (!expiries_.empty() && expiries_.begin()->first <= now) drop(expiries_.begin()->second);
    const auto found = entries_.find(key);
    if (found == entries_.end()) {
      write(key, bytes, ttl, now);
      return false;
    }
    by_use_.splice(by_use_.end(), by_use_, found->second);
    return true;
  }

  void write(std::uint64_t key, std::size_t bytes, Ms ttl, Us now) {
    if (entries_.contains(key)) drop(key);
    entries_[key] = by_use_.insert(by_use_.end(), {key, bytes + entry_overhead, now + ttl});
    expiries_.emplace(now + ttl, key);
    for (used_ += bytes + entry_overhead; used_ > capacity_;) drop(by_use_.front().key);
  }

 private:
  struct Entry {
    std::uint64_t key;
    std::size_t bytes;
    Us expires;
  };

  void drop(std::uint64_t key) {
    const auto entry = entries_.extract(key).mapped();
    used_ -= entry->bytes;
    expiries_.erase({entry->expires, key});
    by_use_.erase(entry);
  }

  const std::size_t capacity_;
  std::size_t used_ = 0;
  std::list<Entry> by_use_;  // The least recently used comes first.
  std::unordered_map<std::uint64_t, std::list<Entry>::iterator> entries_;
  std::set<std::pair<Us, std::uint64_t>> expiries_;
};

}  // namespace geolru::bench
