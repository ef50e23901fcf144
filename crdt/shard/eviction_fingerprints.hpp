// crdt/shard/eviction_fingerprints.hpp – the fingerprints that evicted keys leave in place of stubs, while stubs come
// faster than their budget can hold them. Guarded by the shard's lock.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "crdt/eviction/ghosts.hpp"
#include "crdt/shard/shard_options.hpp"

namespace geolru::crdt {

/// A fingerprint says that a key was probably evicted here not long ago, so that another node may have its value. It
/// has no version, and decides no conflict: a GC horizon covers the evicted write, as for any forgotten stub.
/// So a false or a lost fingerprint only changes how long a miss waits, and for which nodes.
///
/// Evictions may leave fingerprints for `StubBudget::age_min` after young stubs last exceeded their budget. That
/// period begins again whenever the fingerprints would have filled the budget as stubs. So a shard returns to stubs
/// once its keys change slowly enough.
class EvictionFingerprints {
 public:
  explicit EvictionFingerprints(const ShardOptions& options) : options_{options} {}

  /// Called while young stubs exceed their budget.
  void note_overflow(WallMs now) { wanted_until_ = now + options_.stubs.age_min; }
  /// Returns whether an eviction may leave a fingerprint.
  [[nodiscard]] bool are_wanted(WallMs now) const { return now < wanted_until_ && bytes() != 0; }
  /// Called by each sweep. Allocates the filter when it is wanted, and frees it once all its keys have expired.
  void sweep(WallMs now) {
    if (now < wanted_until_) {
      filter_.fit(options_.stubs.fingerprint_bytes / Ghosts::bytes_per_key);
    } else if (bytes() != 0 && now >= wanted_until_ + options_.retention) {
      reset();
    }
  }
  void reset() noexcept {
    filter_ = {};
    wanted_until_ = {};
    has_turned_over_ = false;
  }

  void add(Place place, WallMs now) {
    filter_.add(place);
    if (++added_ * StubBudget::bytes_typical < options_.stubs.kept()) return;
    added_ = 0;
    has_turned_over_ = true;
    note_overflow(now);
  }
  /// For a local cache, whose fingerprints only tell `CallerStore::explain` that a key was evicted.
  void add_to_explain(Place place, WallMs written) {
    if (bytes() == 0) filter_.fit(options_.stubs.fingerprint_bytes / Ghosts::bytes_per_key);
    filter_.add(place);
    wanted_until_ = std::max(wanted_until_, written);
  }
  /// Returns whether the fingerprints would have filled the budget as stubs, since this call last returned true.
  [[nodiscard]] bool take_turnover() { return std::exchange(has_turned_over_, false); }
  [[gnu::always_inline]] void prefetch(Place place) const { filter_.prefetch(place); }
  /// About one other key in 16,000 matches too.
  [[nodiscard]] bool contains(Place place) const { return filter_.contains(place); }

  [[nodiscard]] std::size_t bytes() const { return filter_.bytes(); }

 private:
  Ghosts filter_;
  const ShardOptions& options_;
  WallMs wanted_until_{};
  std::size_t added_ = 0;  // Number of fingerprints since they last prolonged `wanted_until_`.
  bool has_turned_over_ = false;
};

}  // namespace geolru::crdt
