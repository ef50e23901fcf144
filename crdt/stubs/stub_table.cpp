#include "crdt/stubs/stub_table.hpp"

#include <algorithm>
#include <new>
#include <utility>

namespace geolru::crdt {

/// The guide is seldom more than one bucket behind. That step has no branch, since it would be unpredictable.
std::size_t StubTable::bucket_of(Place place) const {
  const auto is_behind = [&](std::size_t b) {
    return b + 1 < buckets_.size() && buckets_[b + 1].first() <= place;
  };
  std::size_t b = guide_.empty() ? 0 : guide_[slot_of(place)];
  b += is_behind(b) ? 1 : 0;
  while (is_behind(b)) ++b;
  return b;
}

/// Called after the bucket that begins at `first` was added (1) or removed (-1).
void StubTable::update_guide(Place first, int change) noexcept {
  for (std::size_t slot = slot_of(first) + 1; slot < guide_.size(); ++slot) guide_[slot] += change;
  if (guide_.size() < buckets_.size() || guide_.size() > 3 * buckets_.size()) rebuild_guide();
  directory_bytes_ = buckets_.capacity() * sizeof(StubBucket) + guide_.capacity() * sizeof(std::uint32_t);
}

void StubTable::rebuild_guide() noexcept try {
  constexpr std::size_t buckets_min = 4;
  guide_ = std::vector<std::uint32_t>(buckets_.size() >= buckets_min ? 2 * buckets_.size() : 0);
  for (std::uint32_t slot = 0, b = 0; slot < guide_.size(); ++slot) {
    while (b + 1 < buckets_.size() && slot_of(buckets_[b + 1].first()) < slot) ++b;
    guide_[slot] = b;
  }
} catch (const std::bad_alloc&) {
  // The guide is right at its old size too.
}

StubTable::Spot StubTable::spot_in(std::size_t b, Place place, std::size_t hint) const {
  const std::size_t row = buckets_[b].find(place, hint);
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

void StubTable::add(const Stub& stub, std::size_t hint) {
  StubBucket* const bucket = buckets_.empty() ? nullptr : &buckets_[bucket_of(stub.place, hint)];
  if (bucket == nullptr || bucket->size() == StubBucket::rows_max || !bucket->try_append(stub)) [[unlikely]]
    return put(prepare_new(stub), stub);
  ++size_;
}

/// Like `prepare`, but skips the search. The place must have no stub.
[[gnu::noinline]] StubTable::Spot StubTable::prepare_new(const Stub& stub) {
  if (buckets_.empty()) insert(0, {*arena_, Place{}, {}, stub});
  std::size_t b = bucket_of(stub.place);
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
  guide_.clear();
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
  update_guide(buckets_[b].first(), 1);
}

/// Splits a full bucket. Throws std::bad_alloc, changing nothing.
[[gnu::noinline]] void StubTable::split(std::size_t b) {
  const auto replace_by = [&](StubBucket lower, StubBucket upper) {
    insert(b + 1, std::move(upper));
    change(b, [&](StubBucket& bucket) { bucket = std::move(lower); });
  };
  const StubBucket& whole = buckets_[b];
  const auto first = static_cast<std::uint64_t>(whole.first());
  const std::uint64_t half = (static_cast<std::uint64_t>(end_of_bucket(whole.first())) - first - 1) / 2;
  const Place middle{first + half + 1};
  std::array<std::uint8_t, StubBucket::rows_max> rows;
  std::size_t below = 0;
  for (std::size_t row = 0; row < rows.size(); ++row) {
    rows[below] = rows[rows.size() - 1 - (row - below)] = static_cast<std::uint8_t>(row);
    below += whole.place(row) < middle ? 1 : 0;
  }
  // Packing the rows again, around their median, costs more than all additions since the last split.
  if (whole.is_tight_for(half) && std::min(below, rows.size() - below) >= rows.size() / 3) {
    return replace_by({*arena_, whole.first(), whole, std::span{rows}.first(below)},
                      {*arena_, middle, whole, std::span{rows}.subspan(below)});
  }
  std::vector<Stub> stubs;
  whole.unpack(stubs);
  const auto median = stubs.begin() + std::ssize(stubs) / 2;
  std::ranges::nth_element(stubs, median, {}, &Stub::place);
  replace_by({*arena_, whole.first(), {stubs.begin(), median}, stubs.front()},
             {*arena_, median->place, {median, stubs.end()}, *median});
}

/// With the next one. Throws std::bad_alloc, changing nothing.
[[gnu::noinline]] void StubTable::join(std::size_t b) {
  std::vector<Stub> stubs;
  for (const std::size_t each : {b, b + 1}) buckets_[each].unpack(stubs);
  if (!stubs.empty())
    change(b, [&](StubBucket& bucket) { bucket = {*arena_, bucket.first(), stubs, stubs.front()}; });
  footprints_ -= buckets_[b + 1].footprint();
  const Place gone = buckets_[b + 1].first();
  buckets_.erase(buckets_.begin() + static_cast<std::ptrdiff_t>(b + 1));
  if (buckets_.size() <= buckets_.capacity() / 4) buckets_.shrink_to_fit();
  update_guide(gone, -1);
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
  std::size_t stubs = 0, footprints = 0;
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
