// lib/observe/cache_observe.cpp – the calls of a Cache that list its entries and report their changes; see
// geolru/cache.hpp.
#include <stdexcept>

#include <geolru/cache.hpp>

#include "lib/cache_impl.hpp"

namespace geolru {

std::vector<Found> Cache::scan(Cursor& cursor, std::size_t count, std::string_view prefix) const {
  Impl& cache = impl();
  cache.role().require_all_keys();
  if (count == 0) throw std::invalid_argument{"geolru: the count of a scan is 0; make it positive"};
  if (cursor.done()) return {};
  crdt::Listing listing = cache.store.list(cursor.position_, count, prefix, cache.clock.now());
  std::vector<Found> found;
  found.reserve(listing.entries.size());
  for (crdt::Listed& each : listing.entries) {
    if (!crdt::is_counter_cell(each.key))
      found.push_back({std::move(each.key), each.ttl, each.value_bytes, each.is_hash});
  }
  cursor.position_ = listing.next;
  cursor.is_partial_ = cursor.is_partial_ || (listing.is_partial && cache.replicated);
  cursor.done_ = listing.next == 0;
  return found;
}

Subscription Cache::watch(Watch selected, std::function<void(const Event&)> callback) {
  Impl& cache = impl();
  cache.role().require_all_keys();
  if (!callback) throw std::invalid_argument{"geolru: the callback of a watch is empty"};
  return Subscription{cache.watchers.add(std::move(selected), std::move(callback))};
}

Usage Cache::usage() const { return impl().usage_book.usage(impl().port.steady()); }

std::uint64_t Cache::hash(std::string_view key) const {
  return static_cast<std::uint64_t>(impl().store.hash(key));
}

}  // namespace geolru
