// crdt/shard/erased_tags.hpp – remembers, in bounded memory, when each tag was last erased. Thread-safe, and
// queries take no lock.
//
// The erase itself is a stub, which replication and snapshots carry. The table hides the erased entries until a
// pass over the store has removed them. The erase is then *swept*, and the table may forget it. So the table
// speaks only for the values that a shard holds. Any other value is also compared with the stubs of its tags,
// by `StoreCore::tag_erases_of`. Where such a stub is forgotten too, the erase lies below a GC horizon, as it
// does for a member that joined later.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "crdt/attributes.hpp"
#include "crdt/base/mutex.hpp"
#include "crdt/shard/tag_maxima.hpp"
#include "crdt/table/placement.hpp"

namespace geolru::crdt {

/// The position of the pass. In each shard, it visits the index, and then the values that left it unsent.
struct TagSweepPoint {
  std::size_t shard = 0;
  Place from{};
  std::optional<std::uint64_t> unsent_from = std::nullopt;  ///< An event. Set once the index is done.
  bool is_shard_done = false;

  [[nodiscard]] double share_of_shard() const { return is_shard_done ? 1 : share_before(from); }
};

/// Each erase adds a part of a pass to the debt, so that on average at most three rows of a bucket are not
/// swept, at any rate of erases. A bucket without a swept row folds, and some tags' times are then too late.
///
/// The times of namespaces are kept apart, so that a flood of erases of other tags does not reach them: each
/// database has a word of its own, and the reserved range a table.
class ErasedTags {
 public:
  /// Up to this debt, in passes, erases leave the pass to the store's upkeep. Beyond it, they pay for themselves.
  static constexpr double debt_tolerated = 1;

  /// The size of the table depends on the store's capacity, unless `rows` is given. Nothing is allocated before
  /// `prepare`.
  ErasedTags(std::size_t capacity_bytes, std::size_t capacity_entries, std::uint64_t hash_seed,
             std::optional<std::size_t> rows);

  /// Allocates the tables that this tag needs, unless they exist. Must precede `note`. Throws std::bad_alloc.
  void prepare(Tag tag);
  /// Records an erase of the tag. It kills the entries whose `as_of` is at or below `at`, and voids the
  /// running loads with that tag. An `at` of zero only voids the loads.
  void note(Tag tag, Hlc at) noexcept;
  /// Forgets the times of all erases. Called after the store has forgotten its entries.
  void reset() noexcept;
  /// Called when the pass has advanced by `share` of the store. Takes the lock of `note`, so that the next pass
  /// sees every erase that counts as noted before it.
  void on_swept(double share, bool ends_pass) noexcept;

  /// Returns how many passes are due. The result is negative if the pass is ahead.
  [[nodiscard]] double debt() const { return debt_.load(std::memory_order_relaxed); }
  /// Returns the number of rows that were folded, each of which may have removed unrelated entries.
  [[nodiscard]] std::uint64_t folds() const;
  /// Returns the number of erases that were noted.
  [[nodiscard]] std::uint64_t count() const { return count_.load(std::memory_order_acquire); }
  /// Returns whether an entry with these attributes and this `as_of` counts as erased. May be true of an
  /// entry whose tags were not erased, if a row was folded.
  [[nodiscard]] bool covers(Attributes attributes, Hlc as_of) const {
    return is_flushed(attributes, as_of) || covers_own_tags(attributes, as_of);
  }
  /// The two halves of `covers`. A hit needs only the second, because `Shard::cleared_at` includes flushes.
  [[nodiscard]] bool is_flushed(Attributes attributes, Hlc as_of) const {
    return !flushed_at().is_zero() && as_of <= flushed_at() && is_in_database_zero(attributes.tags());
  }
  [[nodiscard]] bool covers_own_tags(Attributes attributes, Hlc as_of) const;
  [[nodiscard]] Hlc flushed_at() const { return Hlc{flushed_at_.load(std::memory_order_acquire)}; }
  /// Returns the time at which the tag counts as erased, or zero.
  [[nodiscard]] Hlc erased_at(Tag tag) const;
  /// Returns the latest time at which one of an entry's tags counts as erased, or zero. Here and in
  /// `came_since`, the tags imply `database_zero` unless they name another database.
  [[nodiscard]] Hlc erased_at(const Tags& tags) const;
  /// Returns whether an erase of one of the tags may have been noted since `count()` returned `count`.
  [[nodiscard]] bool came_since(std::uint64_t count, const Tags& tags) const;
  /// Returns the time up to which erases of the tag may have been forgotten, or zero. Call it after `erased_at`.
  [[nodiscard]] Hlc forgotten_up_to(Tag tag) const;
  /// Returns whether an erase that covers a value may have been forgotten. Call it after `covers`.
  [[nodiscard]] bool may_have_forgotten(Attributes attributes, Hlc as_of) const {
    const Tables* const known = tables();
    if (known == nullptr || attributes.tag_count() == 0) return false;
    const TagMaxima* const namespaces = published_namespaces_.load(std::memory_order_acquire);
    return as_of.raw <= known->times.forgotten() ||
           (namespaces != nullptr && as_of.raw <= namespaces->forgotten());
  }
  /// Returns whether an erase that covers a value may have been noted since `count()` returned `earlier`.
  [[nodiscard]] bool may_be_erased_since(std::uint64_t earlier, Attributes attributes, Hlc as_of) const {
    return count() != earlier && came_since(earlier, attributes.tags()) &&
           (covers_own_tags(attributes, as_of) || may_have_forgotten(attributes, as_of));
  }
  /// Returns each erased namespace with the time of its last erase. Omits a namespace whose row was dropped
  /// from the fixed-size table to make room.
  [[nodiscard]] std::vector<std::pair<Tag, Hlc>> namespaces();
  /// Returns true from the start of the first `reset`.
  [[nodiscard]] bool was_reset() const { return was_reset_.load(std::memory_order_acquire); }
  [[nodiscard]] bool is_prepared() const { return tables() != nullptr; }
  [[nodiscard]] std::size_t bytes() const;

 private:
  struct Tables {
    TagMaxima times;     // The `as_of` of each tag's latest erase.
    TagMaxima arrivals;  // The value of `count_` after each tag's last erase. Only running loads need it.
    std::array<Tag, database_tags> databases{};
    std::uint64_t database_filter = 0;  // Has the bit `tag % 64` of each database.
    std::array<std::atomic<std::uint64_t>, database_tags> database_times{};

    Tables(std::size_t buckets, std::size_t arrival_buckets, std::size_t rows, std::uint64_t hash_seed);
    [[nodiscard]] std::optional<std::size_t> database_of(Tag tag) const;
  };

  void owe_pass_per(std::size_t erases) REQUIRES(mutex_);
  [[nodiscard]] bool is_in_database_zero(const Tags& tags) const;
  [[nodiscard]] const Tables* tables() const { return published_.load(std::memory_order_acquire); }

  // Members that readers use.
  const std::size_t buckets_, arrival_buckets_, rows_;
  const std::uint64_t hash_seed_;
  std::atomic<const Tables*> published_{nullptr};
  std::atomic<const TagMaxima*> published_namespaces_{nullptr};
  std::atomic<bool> was_reset_{false};
  // The time and the arrival of the last flush. They are exact, so no other erase affects untagged entries.
  std::atomic<std::uint64_t> flushed_at_{0}, flush_arrival_{0};

  alignas(64) std::atomic<std::uint64_t> count_{0};
  std::atomic<double> debt_{0};
  Mutex mutex_;  // May be taken under a shard's lock. No other lock is taken under it.
  std::unique_ptr<Tables> tables_ GUARDED_BY(mutex_);
  std::unique_ptr<TagMaxima> namespaces_ GUARDED_BY(mutex_);
};

}  // namespace geolru::crdt
