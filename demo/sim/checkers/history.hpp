// demo/sim/checkers/history.hpp – every write ever made in a world, by key and by origin, and which of them survive.
// Serialised.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <unordered_map>
#include <vector>

#include "demo/sim/world/world.hpp"

namespace geolru::sim {

class History {
 public:
  struct Entry {
    Write write;
    bool lost = false;  ///< Died with the node that made it, as far as is known.

    [[nodiscard]] Version version() const { return write.version(); }
  };

  void add(const Write& write);

  /// Returns the hashes of all keys, in the order of their first writes.
  [[nodiscard]] const std::vector<KeyHash>& keys() const { return keys_; }
  [[nodiscard]] bool contains(KeyHash key) const { return entries_.contains(key); }
  [[nodiscard]] const std::string& name(KeyHash key) const { return entries_.at(key).front().write.key; }
  /// The surviving write that the key's value has to be: its own newest or a newer clear. Returns null for a
  /// key that was never written.
  [[nodiscard]] const Write* newest(KeyHash key) const {
    return newest(key, [](const Write&) { return true; });
  }
  /// The same, if there were only the writes that `counts` accepts.
  template <typename Counts>
  [[nodiscard]] const Write* newest(KeyHash key, Counts counts) const;
  /// Whether a write of the key that counts as lost is accepted by `counts`.
  template <typename Counts>
  [[nodiscard]] bool any_lost(KeyHash key, Counts counts) const {
    return std::ranges::any_of(entries_of(key),
                               [&](const Entry& entry) { return entry.lost && counts(entry.write); });
  }
  [[nodiscard]] const Write* find(KeyHash hash, Version version) const;
  [[nodiscard]] const Write* by_id(std::uint64_t id) const;
  /// An origin's writes stamped above `after` and at most `up_to`.
  template <typename Visit>
  void between(Origin origin, Hlc after, Hlc up_to, Visit visit) const;
  [[nodiscard]] Hlc last_of(Origin origin) const;

  /// Marks as lost what `held` denies, newest first, until it meets a write of the key that is held.
  template <typename Held>
  void write_off(Held held);
  /// A version thought lost was met after all.
  void seen(KeyHash hash, Version version);
  [[nodiscard]] std::size_t lost() const { return lost_; }

 private:
  struct Logged {
    Hlc stamp;
    KeyHash key{};
  };

  [[nodiscard]] std::span<const Entry> entries_of(KeyHash key) const;
  template <typename Counts>
  [[nodiscard]] const Write* newest_of(KeyHash key, Counts counts) const;
  [[nodiscard]] Entry* entry(KeyHash hash, Version version);

  std::vector<KeyHash> keys_;
  std::unordered_map<KeyHash, std::vector<Entry>> entries_;  // Each is sorted by version; never iterated.
  std::unordered_map<Origin, std::vector<Logged>> logs_;     // by origin, in stamp order; never iterated
  std::unordered_map<std::uint64_t, std::pair<KeyHash, Version>> by_id_;
  std::size_t lost_ = 0;
};

template <typename Counts>
const Write* History::newest_of(KeyHash key, Counts counts) const {
  const std::span<const Entry> entries = entries_of(key);
  for (auto it = entries.rbegin(); it != entries.rend(); ++it) {
    if (!it->lost && counts(it->write)) return &it->write;
  }
  return nullptr;
}

template <typename Counts>
const Write* History::newest(KeyHash key, Counts counts) const {
  if (!contains(key)) return nullptr;
  const Write* own = newest_of(key, counts);
  const Write* cleared = newest_of(crdt::clear_hash, counts);
  if (!own || (cleared && cleared->version() > own->version())) return cleared;
  return own;
}

template <typename Visit>
void History::between(Origin origin, Hlc after, Hlc up_to, Visit visit) const {
  const auto log = logs_.find(origin);
  if (log == logs_.end()) return;
  auto it = std::ranges::upper_bound(log->second, after, {}, &Logged::stamp);
  for (; it != log->second.end() && it->stamp <= up_to; ++it) visit(it->key);
}

template <typename Held>
void History::write_off(Held held) {
  for (const KeyHash key : keys_) {
    std::vector<Entry>& entries = entries_.at(key);
    for (auto it = entries.rbegin(); it != entries.rend(); ++it) {
      if (it->lost) continue;
      if (held(it->write)) break;
      it->lost = true;
      ++lost_;
    }
  }
}

}  // namespace geolru::sim
