// demo/sim/history.hpp – every write ever made in a world, by key and by origin, and which of them survive.
// Serialised.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <unordered_map>
#include <vector>

#include "demo/sim/world.hpp"

namespace geolru::sim {

/// Dense numbers for keys, in order of first use; a key's hash may be met before its first write is noted.
enum class KeyId : std::uint32_t {};

class History {
 public:
  struct Entry {
    Write write;
    bool lost = false;  ///< Died with the node that made it, as far as is known.

    [[nodiscard]] Version version() const { return write.version(); }
  };

  void add(const Write& write);

  [[nodiscard]] std::optional<KeyId> find(KeyHash hash) const;
  [[nodiscard]] std::size_t keys() const { return keys_.size(); }
  [[nodiscard]] const std::string& name(KeyId key) const { return keys_[index(key)].name; }
  [[nodiscard]] KeyHash hash(KeyId key) const { return keys_[index(key)].hash; }

  /// The surviving write that the key's value has to be: its own newest or a newer clear.
  [[nodiscard]] const Write* newest(KeyId key) const {
    return newest(key, [](const Write&) { return true; });
  }
  /// The same, if there were only the writes that `counts` accepts.
  template <typename Counts>
  [[nodiscard]] const Write* newest(KeyId key, Counts counts) const;
  /// Whether a write of the key that counts as lost is accepted by `counts`.
  template <typename Counts>
  [[nodiscard]] bool any_lost(KeyId key, Counts counts) const {
    return std::ranges::any_of(keys_[index(key)].entries,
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
  struct Key {
    std::string name;
    KeyHash hash{};
    std::vector<Entry> entries;  // Invariant: sorted by version.
  };
  struct Logged {
    Hlc stamp;
    KeyId key{};
  };

  static std::size_t index(KeyId key) { return static_cast<std::size_t>(key); }
  template <typename Counts>
  [[nodiscard]] static const Write* newest_of(const Key& key, Counts counts);
  [[nodiscard]] Entry* entry(KeyHash hash, Version version);

  std::vector<Key> keys_;
  std::unordered_map<KeyHash, KeyId> by_hash_;            // never iterated
  std::unordered_map<Origin, std::vector<Logged>> logs_;  // by origin, in stamp order; never iterated
  std::unordered_map<std::uint64_t, std::pair<KeyHash, Version>> by_id_;
  std::size_t lost_ = 0;
};

template <typename Counts>
const Write* History::newest_of(const Key& key, Counts counts) {
  for (auto it = key.entries.rbegin(); it != key.entries.rend(); ++it) {
    if (!it->lost && counts(it->write)) return &it->write;
  }
  return nullptr;
}

template <typename Counts>
const Write* History::newest(KeyId id, Counts counts) const {
  const Write* own = newest_of(keys_[index(id)], counts);
  const auto clear = find(crdt::clear_hash);
  if (!clear || *clear == id) return own;
  const Write* cleared = newest_of(keys_[index(*clear)], counts);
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
  for (Key& key : keys_) {
    for (auto it = key.entries.rbegin(); it != key.entries.rend(); ++it) {
      if (it->lost) continue;
      if (held(it->write)) break;
      it->lost = true;
      ++lost_;
    }
  }
}

}  // namespace geolru::sim
