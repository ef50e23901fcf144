// geolru/watch.hpp – the types of Cache::watch, which reports the changes of this node's entries.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <geolru/export.hpp>
#include <geolru/value.hpp>

namespace geolru {

/// Selects the events of `Cache::watch`.
struct Watch {
  /// Only keys that begin with these bytes are reported. `cleared` and `overrun` are always reported. Other
  /// events without a key are reported only if the prefix is empty.
  std::string prefix = {};
};

/// A change on this node.
struct Event {
  enum class Kind : std::uint8_t {
    set,      ///< The key was written or loaded, or its value was fetched or released from a snapshot.
    erased,   ///< The key was erased, by itself or by one of its tags.
    expired,  ///< The TTL has ended, even if a stale period follows. Reported within a few seconds.
    evicted,  ///< This node dropped the value, for lack of memory or in a resync. Others may still hold it.
    cleared,  ///< All older entries, or after FLUSHDB those of database 0, are gone without other events.
    overrun,  ///< Events were lost, or a large snapshot was confirmed. Any entry may have changed.
  };
  Kind kind = Kind::set;

  /// The key, if `has_key`.
  std::string key = {};

  /// The new value of a `set`. Empty if this node did not get or keep the value. A value of more than 256 KiB
  /// from another node is reported twice: without the value when the write arrives, and then with it.
  std::optional<Value> value = std::nullopt;

  /// True if the event began on this node: by a call of this cache, or by expiry or eviction here. False for
  /// another node's write, also if this node executed it as the key's decider or for a follower. Also false
  /// for an atomic call that another node decided, for each entry that `erase_tag` removed, for the values of
  /// a snapshot, and for the `cleared` of a node that empties itself after a wrong clock.
  bool local = false;

  /// False for `cleared` and `overrun`. Also false for another node's write that carries no value, such as an
  /// erase, unless this node held the key: such a write names the key only by its hash.
  bool has_key = false;

  /// `Cache::hash` of the key, also where the key itself is unknown. Zero for `cleared` and `overrun`.
  std::uint64_t key_hash = 0;
};

class Watcher;

/// Keeps a watch alive. Move-only. It may outlive its cache; the watch ends with the cache. In a forked child
/// it does nothing.
class GEOLRU_API Subscription {
 public:
  /// Watches nothing.
  Subscription() = default;
  Subscription(Subscription&& other) noexcept = default;
  /// Ends the current watch first.
  Subscription& operator=(Subscription&& other) noexcept;
  ~Subscription() { reset(); }

  /// Ends the watch, and drops the events that still wait. When it returns, the callback is not running and
  /// will not be called again. If the callback itself calls it, that call of the callback is the last.
  void reset() noexcept;

 private:
  friend class Cache;
  explicit Subscription(std::shared_ptr<Watcher> watcher) : watcher_{std::move(watcher)} {}

  std::shared_ptr<Watcher> watcher_;
};

}  // namespace geolru
