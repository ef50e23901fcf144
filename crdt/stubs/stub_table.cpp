#include "crdt/stubs/stub_table.hpp"

#include <algorithm>
#include <new>
#include <utility>

namespace geolru::crdt {

/// A binary search without branches: places are random, so each branch would be mispredicted half of the
/// time.
std::size_t StubTable::bucket_of(Place place) const {
  std::size_t b = 0;
  for (std::size_t left = buckets_.size(); left > 1; left -= left / 2) {
    __builtin_prefetch(&buckets_[b + left / 4]);
    __builtin_prefetch(&buckets_[b + left / 2 + left / 4]);
    b += buckets_[b + left / 2].first() <= place ? left / 2 : 0;
  }
  return b;
}

StubTable::Spot StubTable::spot_in(std::size_t b, Place place) const {
  const std::size_t row = buckets_[b].find(place);
  return {static_cast<std::uint32_t>(b), static_cast<std::uint16_t>(row), row != buckets_[b].size()};
}

/// Calls `change(bucket)`, which changes nothing if it throws, and counts the bucket's memory anew.
template <typename Change>
void StubTable::change(std::size_t b, Change change) {
  const std::size_t before = buckets_[b].footprint();
  change(buckets_[b]);
  footprints_ += buckets_[b].footprint() - before;
}

std::uint32_t StubTable::prefetch_for_new(Place place) const {
  if (buckets_.empty()) return 0;
  const std::size_t b = bucket_of(place);
  buckets_[b].prefetch_for_append();
  return static_cast<std::uint32_t>(b);
}

StubTable::Spot StubTable::prepare_new(const Stub& stub, std::size_t hint) {
  if (buckets_.empty()) insert(0, {*arena_, Place{}, {}, stub});
  std::size_t b = bucket_of(stub.place, hint);
  if (buckets_[b].size() == StubBucket::rows_max) {
    split(b);
    b = bucket_of(stub.place);
  }
  change(b, [&](StubBucket& bucket) { bucket.prepare(*arena_, stub); });
  return {static_cast<std::uint32_t>(b), static_cast<std::uint16_t>(buckets_[b].size()), false};
}

void StubTable::erase(const Spot& spot) {
  buckets_[spot.bucket].erase(spot.row);
  --size_;
  tidy(spot.bucket, buckets_[spot.bucket].size() / 5 + 4);
}

std::size_t StubTable::pop_bucket() noexcept {
  const std::size_t count = buckets_.back().size();
  size_ -= count;
  footprints_ -= buckets_.back().footprint();
  buckets_.pop_back();
  return count;
}

std::size_t StubTable::move_leaving(PlaceRange range) noexcept try {
  std::size_t moved = 0;
  for (std::size_t b = bucket_of(range.from); reaches(range, b); ++b)
    change(b, [&](StubBucket& bucket) { moved += bucket.move_if_leaving(*arena_); });
  return moved;
} catch (const std::bad_alloc&) {
  return 0;  // Their areas stay until the next round.
}

[[gnu::noinline]] void StubTable::insert(std::size_t b, StubBucket bucket) {
  footprints_ +=
      buckets_.insert(buckets_.begin() + static_cast<std::ptrdiff_t>(b), std::move(bucket))->footprint();
}

/// At the median place. Throws std::bad_alloc, changing nothing.
[[gnu::noinline]] void StubTable::split(std::size_t b) {
  std::vector<Stub> stubs;
  buckets_[b].unpack(stubs);
  const auto median = stubs.begin() + std::ssize(stubs) / 2;
  std::ranges::nth_element(stubs, median, {}, &Stub::place);
  StubBucket lower{*arena_, buckets_[b].first(), {stubs.begin(), median}, stubs.front()};
  insert(b + 1, {*arena_, median->place, {median, stubs.end()}, *median});
  change(b, [&](StubBucket& bucket) { bucket = std::move(lower); });
}

/// With the next one. Throws std::bad_alloc, changing nothing.
[[gnu::noinline]] void StubTable::join(std::size_t b) {
  std::vector<Stub> stubs;
  for (const std::size_t each : {b, b + 1}) buckets_[each].unpack(stubs);
  if (!stubs.empty())
    change(b, [&](StubBucket& bucket) { bucket = {*arena_, bucket.first(), stubs, stubs.front()}; });
  footprints_ -= buckets_[b + 1].footprint();
  buckets_.erase(buckets_.begin() + static_cast<std::ptrdiff_t>(b + 1));
  if (buckets_.size() <= buckets_.capacity() / 4) buckets_.shrink_to_fit();
}

/// Gives back memory of a bucket that has lost stubs. A small one joins a neighbour.
void StubTable::tidy(std::size_t b, std::size_t spare_rows) noexcept try {
  if (size_ == 0) {
    *this = StubTable{*arena_};
    return;
  }
  change(b, [&](StubBucket& bucket) { bucket.shrink(*arena_, spare_rows); });
  if (buckets_[b].size() >= StubBucket::rows_max / 4) return;
  for (std::size_t first = b - (b > 0 ? 1 : 0); first <= b && first + 1 < buckets_.size(); ++first) {
    if (buckets_[first].size() + buckets_[first + 1].size() <= StubBucket::rows_max / 2) return join(first);
  }
} catch (const std::bad_alloc&) {
  // The memory stays until the next call.
}

bool StubTable::is_sound() const {
  std::size_t stubs = 0;
  std::size_t footprints = 0;
  for (std::size_t b = 0; b < buckets_.size(); ++b) {
    if (b == 0 ? buckets_[b].first() != Place{} : buckets_[b].first() <= buckets_[b - 1].first())
      return false;
    for (std::size_t row = 0; row < buckets_[b].size(); ++row, ++stubs) {
      const Spot spot = locate(buckets_[b].place(row));
      if (spot.bucket != b || spot.row != row) return false;
    }
    footprints += buckets_[b].footprint();
  }
  return stubs == size_ && footprints == footprints_;
}

}  // namespace geolru::crdt
