// crdt/store/load.hpp – loads under way: how the result of a loader competes with the writes that race it. A Load belongs to
// one thread at a time; LoadsUnderWay is serialised by its shard's lock.
#pragma once

#include <cstdint>
#include <unordered_map>
#include <utility>

#include "crdt/stamp.hpp"

namespace geolru::crdt {

class Store;

/// The load of one key, from before its loader reads anything until `Store::finish_load` takes it. A load that is destroyed
/// before is given up. It must not outlive its store.
///
/// It competes as of a time above the version and the clear that its node held when it began, and above wall time -
/// `max_drift` - 1 ms. No node within `max_drift` of this one stamps a later write at or below the second. Below the
/// first it can, if it does not know that version yet: such a load expires within `max_drift` of it, and the next load of
/// the key does not meet it any more.
class Load {
 public:
  /// Describes a load for `Store::is_current`. Any thread may keep a copy, also after the load has ended.
  struct Begun {
    KeyHash hash{};
    std::uint64_t ticket = 0;  ///< Identifies the load in its shard; 0 if the shard had too many loads.
    Hlc as_of;
    WallMs ends_by{};  ///< The latest expiry of the loaded entry.
    Origin incarnation = Origin::none;
    std::uint32_t resync_steps = 0;  ///< The store's count when the load began.
  };

  Load(Load&& other) noexcept { *this = std::move(other); }
  Load& operator=(Load&& other) noexcept {
    if (this == &other) return *this;
    give_up();
    store_ = std::exchange(other.store_, nullptr);
    begun_ = other.begun_;
    return *this;
  }
  ~Load() { give_up(); }

  /// Gives the load up without touching the store, which may be gone.
  void abandon() { store_ = nullptr; }

  [[nodiscard]] KeyHash hash() const { return begun_.hash; }
  [[nodiscard]] Hlc as_of() const { return begun_.as_of; }
  [[nodiscard]] const Begun& begun() const { return begun_; }

 private:
  friend class Store;

  Load(Store& store, const Begun& begun) : store_{&store}, begun_{begun} {}
  void give_up();

  Store* store_ = nullptr;  // Null: finished, or moved from.
  Begun begun_;
};

/// The valid loads under way in one shard. A load is void once another record of its key has come.
class LoadsUnderWay {
 public:
  /// `held` is the version that the load competes above. The ticket that it leaves with; 0: there is no room, and the load
  /// is void. Throws std::bad_alloc, changing nothing.
  [[nodiscard]] std::uint64_t enter(KeyHash hash, Version held);
  /// False if the load was void.
  bool leave(KeyHash hash, std::uint64_t ticket);
  /// Returns whether the load is under way and not void.
  [[nodiscard]] bool contains(KeyHash hash, std::uint64_t ticket) const;

  /// A record of this key has come, whether or not it won: void are the loads that began before it did.
  void record_came(KeyHash hash, Version version) {
    if (!good_.empty()) [[unlikely]]
      void_all_but(hash, version);
  }
  /// The same for every key.
  void all_keys_came() { good_.clear(); }

 private:
  void void_all_but(KeyHash hash, Version held);

  struct UnderWay {
    std::uint64_t ticket = 0;
    Version held;
  };
  std::unordered_multimap<KeyHash, UnderWay> good_;  // never iterated, but for one key
  std::uint64_t last_ticket_ = 0;
};

}  // namespace geolru::crdt
