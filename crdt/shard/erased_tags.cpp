#include "crdt/shard/erased_tags.hpp"

#include <algorithm>

namespace geolru::crdt {
namespace {

/// The table of times is as large as 1/32 of the capacity, which gives it a row for every 512 bytes. Buckets
/// rarely overflow while at most half of the rows hold erases that are younger than the entries.
constexpr std::size_t tag_table_share = 32;
constexpr std::size_t tag_table_bytes_min = 4 * 1024;
constexpr std::size_t tag_table_bytes_max = 8 * 1024 * 1024;
/// The table of arrivals only has to span the duration of a load.
constexpr std::size_t arrival_buckets_share = 8;
constexpr std::size_t arrival_buckets_max = 256;

void raise_to(std::atomic<std::uint64_t>& maximum, std::uint64_t number) {
  if (maximum.load(std::memory_order_relaxed) < number) maximum.store(number, std::memory_order_release);
}

}  // namespace

void TagMaxima::raise(Tag tag, std::uint64_t number) noexcept {
  Bucket& bucket = buckets_[bucket_of(tag)];
  const auto id = static_cast<std::uint32_t>(tag);
  std::size_t lowest = 0;
  for (std::size_t row = 0; row < rows; ++row) {
    if (bucket.ids[row].load(std::memory_order_relaxed) == id) return raise_to(bucket.numbers[row], number);
    if (bucket.numbers[row].load(std::memory_order_relaxed) <
        bucket.numbers[lowest].load(std::memory_order_relaxed))
      lowest = row;
  }
  const std::uint64_t displaced = bucket.numbers[lowest].load(std::memory_order_relaxed);
  if (number <= displaced) return raise_to(bucket.folded[id % cells], number);
  // The cell rises first, so a reader that no longer finds the displaced row finds its number in the cell.
  raise_to(bucket.folded[bucket.ids[lowest].load(std::memory_order_relaxed) % cells], displaced);
  bucket.ids[lowest].store(id, std::memory_order_release);
  bucket.numbers[lowest].store(number, std::memory_order_release);
}

std::uint64_t TagMaxima::at_most(Tag tag) const noexcept {
  const Bucket& bucket = buckets_[bucket_of(tag)];
  const auto id = static_cast<std::uint32_t>(tag);
  std::uint64_t in_row = 0;
  for (std::size_t row = 0; row < rows; ++row) {
    if (bucket.ids[row].load(std::memory_order_acquire) != id) continue;
    const std::uint64_t number = bucket.numbers[row].load(std::memory_order_acquire);
    // If another tag has taken the row meanwhile, the number may be that tag's.
    if (bucket.ids[row].load(std::memory_order_acquire) == id) in_row = std::max(in_row, number);
  }
  return std::max(in_row, bucket.folded[id % cells].load(std::memory_order_acquire));
}

void TagMaxima::reset() noexcept {
  for (Bucket& bucket : buckets_) {
    for (auto& number : bucket.numbers) number.store(0, std::memory_order_release);
    for (auto& number : bucket.folded) number.store(0, std::memory_order_release);
  }
}

ErasedTags::ErasedTags(std::size_t capacity_bytes)
    : buckets_{std::clamp(capacity_bytes / tag_table_share, tag_table_bytes_min, tag_table_bytes_max) /
               TagMaxima::bucket_bytes} {}

void ErasedTags::prepare() {
  if (is_prepared()) return;
  const Lock lock{mutex_};
  if (tables_) return;
  const std::size_t arrival_buckets = std::min(buckets_ / arrival_buckets_share, arrival_buckets_max);
  tables_ = std::make_unique<Tables>(Tables{TagMaxima{buckets_}, TagMaxima{arrival_buckets}});
  published_.store(tables_.get(), std::memory_order_release);
}

void ErasedTags::note(Tag tag, Hlc at) noexcept {
  const Lock lock{mutex_};
  const std::uint64_t count = count_.load(std::memory_order_relaxed) + 1;
  // The order matters. A load that sees the time also sees the arrival, and a load that begins with the new
  // count sees the time.
  tables_->arrivals.raise(tag, count);
  tables_->times.raise(tag, at.raw);
  count_.store(count, std::memory_order_release);
}

void ErasedTags::reset() noexcept {
  const Lock lock{mutex_};
  if (!tables_) return;
  was_reset_.store(true, std::memory_order_release);
  tables_->times.reset();
}

bool ErasedTags::covers(Attributes attributes, Hlc as_of) const {
  const Tables* const known = tables();
  for (std::size_t i = 0; known != nullptr && i < attributes.tag_count(); ++i) {
    if (as_of.raw <= known->times.at_most(attributes.tag(i))) return true;
  }
  return false;
}

Hlc ErasedTags::erased_at(const Tags& tags) const {
  Hlc latest;
  if (const Tables* const known = tables()) {
    for (const Tag tag : tags) latest = std::max(latest, Hlc{known->times.at_most(tag)});
  }
  return latest;
}

bool ErasedTags::came_since(std::uint64_t count, const Tags& tags) const {
  const Tables* const known = tables();
  return known != nullptr &&
         std::ranges::any_of(tags, [&](Tag tag) { return known->arrivals.at_most(tag) > count; });
}

std::size_t ErasedTags::bytes() const {
  const Tables* const known = tables();
  return known == nullptr ? 0 : known->times.bytes() + known->arrivals.bytes();
}

}  // namespace geolru::crdt
