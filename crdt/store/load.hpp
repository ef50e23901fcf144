// crdt/store/load.hpp – running loads, and how a loader's result competes with concurrent writes. A Load is
// used by one thread at a time.
#pragma once

#include <cstdint>
#include <utility>

#include "crdt/stamp.hpp"

namespace geolru::crdt {

class CallerStore;

/// The load of one key, from before its loader reads anything until `CallerStore::finish_load` consumes it.
/// Destroying a Load earlier cancels it. A Load must not outlive its store.
///
/// The version of a load lies just above two times: the key's version or clear that the node held when the
/// load began, and wall time - `max_drift` - 1 ms. No node whose clock is within `max_drift` stamps a later
/// write at or below the second time. A node that has not yet seen the held version can stamp a later write
/// below the first time, and that write would lose against the load. In that case the loaded entry expires
/// within `max_drift` of the held version, and the next load of the key is not affected. The last erase of
/// each of the result's tags counts like a clear.
class Load {
 public:
  /// Describes a load for `CallerStore::is_current`. Any thread may keep a copy, also after the load has ended.
  struct Begun {
    KeyHash hash{};
    std::uint64_t ticket = 0;  ///< Identifies the load in its shard; 0 if the shard had too many loads.
    Hlc as_of;
    WallMs ends_by{};  ///< The latest expiry of the loaded entry.
    Origin incarnation = Origin::none;
    std::uint32_t resync_steps = 0;  ///< `GcFloor::resync_steps()` when the load began.
    std::uint64_t tag_erases = 0;    ///< `CallerStore::tag_erases()` when the load began.
    Hlc clock = {};  ///< The hybrid clock when the load began. No erase known by then is later.
    Hlc writes_from{
        ~std::uint64_t{0}};    ///< Other nodes stamp the writes that follow the begin from this time on.
    bool is_doubtful = false;  ///< A write that was forgotten before the load began may have overwritten it.

    /// Whether a later write may lose against the load, which limits the entry's lifetime to `max_drift`.
    [[nodiscard]] bool is_cut() const { return as_of > writes_from; }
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

  /// Abandons the load without touching the store, which may no longer exist.
  void abandon() { store_ = nullptr; }

  [[nodiscard]] KeyHash hash() const { return begun_.hash; }
  [[nodiscard]] Hlc as_of() const { return begun_.as_of; }
  [[nodiscard]] const Begun& begun() const { return begun_; }

 private:
  friend class CallerStore;

  Load(CallerStore& store, const Begun& begun) : store_{&store}, begun_{begun} {}
  void give_up();

  CallerStore* store_ = nullptr;  // Null after the load was finished or moved from.
  Begun begun_;
};

}  // namespace geolru::crdt
