// crdt/stubs/stub_table.hpp – a shard's stubs, in buckets that divide the places into ranges. Serialised by
// the shard's lock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "crdt/stubs/stub_bucket.hpp"

namespace geolru::crdt {

class StubTable {
 public:
  /// Where the stub of a place is, or belongs. Good until a call that is not const.
  struct Spot {
    std::uint32_t bucket = 0;
    std::uint16_t row = 0;
    bool is_taken = false;
  };

  /// Its buckets lie in `arena`.
  explicit StubTable(Arena& arena) : arena_{&arena} {}

  [[nodiscard]] Spot locate(Place place) const {
    return size_ == 0 ? Spot{} : spot_in(bucket_of(place), place);
  }
  /// At a spot that is taken.
  [[nodiscard]] Stub at(const Spot& spot) const { return buckets_[spot.bucket].at(spot.row); }

  /// Allocates what `put` needs for a stub, whether or not its place already has one. Returns the spot to
  /// pass to `put`. If it throws std::bad_alloc, no stub has changed.
  [[nodiscard]] Spot prepare(const Stub& stub) { return spot_in(prepare_new(stub).bucket, stub.place); }
  /// Like `prepare`, but skips the search. The place must have no stub.
  [[nodiscard]] Spot prepare_new(const Stub& stub);
  /// Adds the stub that the spot was prepared for, or replaces the one there by it.
  void put(const Spot& spot, const Stub& stub) {
    buckets_[spot.bucket].put(spot.row, stub);
    if (!spot.is_taken) ++size_;
  }
  /// At a spot that is taken.
  void erase(const Spot& spot);
  /// Erases the last bucket of a table that is not empty. Returns the number of its stubs.
  std::size_t pop_bucket() noexcept;
  /// Moves the buckets of a range out of the areas that compaction empties, as far as there is memory.
  /// Returns their bytes.
  std::size_t move_leaving(PlaceRange range) noexcept;

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] std::size_t bytes_in_arena() const { return footprints_; }
  [[nodiscard]] std::size_t bytes() const { return footprints_ + buckets_.capacity() * sizeof(StubBucket); }

  /// Returns the first place after the bucket that contains `place`, or Place{} if that bucket is the last.
  [[nodiscard]] Place end_of_bucket(Place place) const {
    const std::size_t next = bucket_of(place) + 1;
    return next < buckets_.size() ? buckets_[next].first() : Place{};
  }
  /// Calls `visit(stub)` for the stubs in a range, in no order.
  template <typename Visit>
  void visit(PlaceRange range, Visit visit) const {
    for (std::size_t b = bucket_of(range.from); reaches(range, b); ++b) {
      const StubBucket& bucket = buckets_[b];
      for (std::size_t row = 0; row < bucket.size(); ++row) {
        if (range.holds(bucket.place(row))) visit(bucket.at(row));
      }
    }
  }

  /// Calls `visit(stub)` for the first `sample_max` stubs or fewer, and returns their number. It takes whole
  /// buckets: places are random, so these are a uniform sample.
  template <typename Visit>
  std::size_t sample(Visit visit) const {
    std::size_t count = 0;
    for (std::size_t b = 0; b < buckets_.size() && count + buckets_[b].size() <= sample_max; ++b) {
      for (std::size_t row = 0; row < buckets_[b].size(); ++row, ++count) visit(buckets_[b].at(row));
    }
    return count;
  }
  static constexpr std::size_t sample_max = 2 * StubBucket::rows_max;

  /// Erases the stubs of one bucket, that of `from`, for which `may_go(stamp)` holds, and then `goes(stub)`.
  /// Returns the end of that bucket.
  template <typename MayGo, typename Goes>
  Place sift(Place from, MayGo may_go, Goes goes) {
    if (size_ == 0) return Place{};
    const std::size_t b = bucket_of(from);
    StubBucket& bucket = buckets_[b];
    for (std::size_t row = bucket.size(); row-- > 0;) {
      if (!may_go(bucket.stamp(row)) || !goes(bucket.at(row))) continue;
      bucket.erase(row);
      --size_;
    }
    const Place end = end_of_bucket(from);
    tidy(b, 0);
    return end;
  }

  /// Whether each stub is found where it lies, and the sums are right; for `check`.
  [[nodiscard]] bool is_sound() const;

 private:
  [[nodiscard]] std::size_t bucket_of(Place place) const;
  [[nodiscard]] bool reaches(PlaceRange range, std::size_t b) const {
    return b < buckets_.size() && (range.end == Place{} || buckets_[b].first() < range.end);
  }
  [[nodiscard]] Spot spot_in(std::size_t b, Place place) const;
  template <typename Change>
  void change(std::size_t b, Change change);
  void insert(std::size_t b, StubBucket bucket);
  void split(std::size_t b);
  void join(std::size_t b);
  void tidy(std::size_t b, std::size_t spare_rows) noexcept;

  Arena* arena_;
  std::vector<StubBucket> buckets_;  // Invariant: their first places ascend from Place{}.
  std::size_t size_ = 0;
  std::size_t footprints_ = 0;  // of the buckets
};

}  // namespace geolru::crdt
