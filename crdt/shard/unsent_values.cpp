#include "crdt/shard/unsent_values.hpp"

#include <algorithm>
#include <new>

namespace geolru::crdt {

[[gnu::noinline]] void UnsentValues::add(Place place, std::uint64_t event, const Block& block) noexcept {
  const std::size_t bytes = block.footprint() + overhead_bytes;
  if (bytes > reserve_.share()) return;
  evict_to_fit(bytes, Reserve::For::values, event < first_expired ? 0 : first_expired);
  if (!reserve_.take(bytes, Reserve::For::values)) return;
  try {
    Values added;  // Allocates the node before anything is changed.
    added.emplace(event, Value{place, BlockRef::share(&block)});
    Values::iterator& indexed = by_place_[place];
    indexed = values_.insert(values_.end(), added.extract(added.begin()));
  } catch (const std::bad_alloc&) {
    return reserve_.give_back(bytes, Reserve::For::values);
  }
  block_bytes_ += block.footprint();
  publish();
}

[[gnu::noinline]] void UnsentValues::add_unmerged(Place place, const Block& block,
                                                  bool has_expired) noexcept {
  has_had_unmerged_.store(true, std::memory_order_relaxed);
  add(place, (has_expired ? first_expired : first_unmerged) + offset_of(block.stamp()), block);
  if (find(place) == nullptr) ++unmerged_dropped_;
}

void UnsentValues::publish() noexcept {
  awaits_links_.store(!values_.empty() && values_.begin()->first < first_unmerged, std::memory_order_relaxed);
}

const Block* UnsentValues::find(Place place) const {
  const auto found = by_place_.find(place);
  return found == by_place_.end() ? nullptr : found->second->second.block.get();
}

[[gnu::noinline]] void UnsentValues::erase(Place place) noexcept {
  if (const auto found = by_place_.find(place); found != by_place_.end()) erase(found->second);
}

UnsentValues::Values::iterator UnsentValues::erase(Values::iterator value) noexcept {
  const std::size_t footprint = value->second.block->footprint();
  block_bytes_ -= footprint;
  reserve_.give_back(footprint + overhead_bytes, Reserve::For::values);
  by_place_.erase(value->second.place);
  if (by_place_.empty()) decltype(by_place_){}.swap(by_place_);  // Frees the buckets.
  value = values_.erase(value);
  publish();
  return value;
}

void UnsentValues::set_streamed(Streamed streamed) noexcept {
  streamed_ = streamed;
  const std::uint64_t end = std::min(streamed.next, first_unmerged);
  for (auto value = values_.begin(); value != values_.end() && value->first < end;)
    value = streamed.covers(value->first, *value->second.block) ? erase(value) : std::next(value);
}

void UnsentValues::evict_to_fit(std::size_t bytes, Reserve::For use, std::uint64_t from) noexcept {
  for (const std::uint64_t first : {first_expired, first_unmerged, std::uint64_t{0}}) {
    if (first < from || !reserve_.must_drop_values(bytes, use)) return;
    for (auto value = values_.lower_bound(first);
         value != values_.end() && reserve_.must_drop_values(bytes, use); value = erase(value))
      unmerged_dropped_ += first != 0;
  }
}

void UnsentValues::clear() noexcept {
  while (!values_.empty()) erase(values_.begin());
}

}  // namespace geolru::crdt
