// demo/sim/users/pooled_lru.hpp – one exact LRU of entries, as if all nodes of a region were a single cache that
// saw every request: the yardstick of a region's hit ratio. Serialised.
#pragma once

#include <cstddef>
#include <list>
#include <set>
#include <unordered_map>
#include <utility>

#include "crdt/stamp.hpp"
#include "demo/sim/world/events.hpp"

namespace geolru::sim {

class PooledLru {
 public:
  explicit PooledLru(std::size_t capacity = 0) : capacity_{capacity} {}

  /// Whether the key is held and has not expired by `now`. Afterwards it is held as the one used last; a read
  /// that missed inserts it for `ttl`, one that hit leaves its expiry alone. `now` never decreases from call
  /// to call.
  bool read(crdt::KeyHash key, Us now, Us ttl);
  /// Holds the key for `ttl`, as the one used last.
  void write(crdt::KeyHash key, Us now, Us ttl);
  void erase(crdt::KeyHash key);
  /// Entries from now on. A smaller capacity drops the keys used longest ago.
  void resize(std::size_t capacity);

  [[nodiscard]] std::size_t capacity() const { return capacity_; }
  /// Includes expired entries until they are evicted.
  [[nodiscard]] std::size_t size() const { return by_use_.size(); }

 private:
  struct Entry {
    crdt::KeyHash key{};
    Us expires{};
  };
  using Iterator = std::list<Entry>::iterator;

  void drop(Iterator entry);
  void evict_to_fit(Us now);

  std::size_t capacity_;
  std::list<Entry> by_use_;                                     // the one used last in front
  std::unordered_map<crdt::KeyHash, Iterator> entries_by_key_;  // never iterated
  std::set<std::pair<Us, crdt::KeyHash>> expirations_;  // Invariant: one for each entry, with its key.
};

}  // namespace geolru::sim
