// crdt/shard/erased_tags.hpp – remembers, in bounded memory, when each tag was last erased. Thread-safe, and
// queries take no lock.
//
// The table is an index for readers. The erase itself is a stub, which replication and snapshots carry.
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

namespace geolru::crdt {

/// Maps each tag to an upper bound on the numbers that were recorded for it. The bound is exact while the tag
/// has a row. When a bucket overflows, the row with the lowest number folds into a cell, which keeps a
/// maximum for many tags. The owner serialises changes, and `at_most` is wait-free.
class TagMaxima {
 public:
  static constexpr std::size_t bucket_bytes = 256;

  explicit TagMaxima(std::size_t buckets) : buckets_(buckets) {}

  void raise(Tag tag, std::uint64_t number) noexcept;
  [[nodiscard]] std::uint64_t at_most(Tag tag) const noexcept;
  void reset() noexcept;
  /// Calls `visit(bucket, id, number)` for each row, where `id` has the low 32 bits of the tag.
  void for_each_row(auto visit) const {
    for (std::size_t bucket = 0; bucket < buckets_.size(); ++bucket) {
      for (std::size_t row = 0; row < rows; ++row)
        visit(bucket, buckets_[bucket].ids[row].load(), buckets_[bucket].numbers[row].load());
    }
  }
  [[nodiscard]] std::size_t bytes() const { return buckets_.size() * bucket_bytes; }

 private:
  static constexpr std::size_t rows = 16;
  static constexpr std::size_t cells = 8;

  /// A row holds the low 32 bits of its tag. The high bits choose the bucket.
  struct alignas(64) Bucket {
    std::array<std::atomic<std::uint32_t>, rows> ids{};
    std::array<std::atomic<std::uint64_t>, rows> numbers{};
    std::array<std::atomic<std::uint64_t>, cells> folded{};
  };
  static_assert(sizeof(Bucket) == bucket_bytes);

  [[nodiscard]] std::size_t bucket_of(Tag tag) const {
    return (static_cast<std::uint64_t>(tag) >> (tag_bits - 32)) * buckets_.size() >> 32;
  }

  std::vector<Bucket> buckets_;
};

/// A tag's time may be too late, but is never too early. The times of namespaces are kept apart, so that a
/// flood of erases of other tags does not reach them: each database has a word of its own, and the reserved
/// range a table.
class ErasedTags {
 public:
  /// The size of the table depends on the store's capacity. Nothing is allocated before `prepare`.
  explicit ErasedTags(std::size_t capacity_bytes, std::uint64_t hash_seed = 0);

  /// Allocates the tables that this tag needs, unless they exist. Must precede `note`. Throws std::bad_alloc.
  void prepare(Tag tag);
  /// Records an erase of the tag. It kills the entries whose `as_of` is at or below `at`, and voids the
  /// running loads with that tag. An `at` of zero only voids the loads.
  void note(Tag tag, Hlc at) noexcept;
  /// Forgets the times of all erases. Called after the store has forgotten its entries.
  void reset() noexcept;

  /// Returns the number of erases that were noted.
  [[nodiscard]] std::uint64_t count() const { return count_.load(std::memory_order_acquire); }
  /// Returns whether an entry with these attributes and this `as_of` counts as erased. May be true of an
  /// entry whose tags were not erased, if the table has overflowed.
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

    Tables(std::size_t buckets, std::uint64_t hash_seed);
    [[nodiscard]] std::optional<std::size_t> database_of(Tag tag) const;
  };

  [[nodiscard]] bool is_in_database_zero(const Tags& tags) const;
  [[nodiscard]] const Tables* tables() const { return published_.load(std::memory_order_acquire); }

  // Members that readers use.
  const std::size_t buckets_;
  const std::uint64_t hash_seed_;
  std::atomic<const Tables*> published_{nullptr};
  std::atomic<const TagMaxima*> published_namespaces_{nullptr};
  std::atomic<bool> was_reset_{false};
  // The time and the arrival of the last flush. They are exact, so no other erase affects untagged entries.
  std::atomic<std::uint64_t> flushed_at_{0}, flush_arrival_{0};

  alignas(64) std::atomic<std::uint64_t> count_{0};
  Mutex mutex_;  // May be taken under a shard's lock. No other lock is taken under it.
  std::unique_ptr<Tables> tables_ GUARDED_BY(mutex_);
  std::unique_ptr<TagMaxima> namespaces_ GUARDED_BY(mutex_);
};

}  // namespace geolru::crdt
