// lib/observe/cache_observe.cpp – the calls of a Cache that list entries and report their changes; see
// geolru/cache.hpp.
#include <stdexcept>
#include <utility>

#include <geolru/cache.hpp>

#include "lib/cache_impl.hpp"

namespace geolru {
namespace {

std::vector<gossip::PeerPosition> all_peers(const gossip::Engine& engine, gossip::Now now) {
  std::vector<gossip::PeerPosition> peers;
  for (const gossip::MemberView& member : engine.members(now))
    if (!member.self && member.liveness != gossip::Liveness::left)
      peers.push_back({member.origin, member.name});
  return peers;
}

/// Returns true if this node knows that the key is erased or expired. A lagging peer may still list it.
bool is_known_gone(const crdt::Explanation& key) {
  using State = crdt::Explanation::State;
  return key.state == State::erased || key.state == State::cleared || key.state == State::tag_erased ||
         key.state == State::expired;
}

}  // namespace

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

std::vector<Found> Cache::scan_peers(PeerCursor& cursor, std::size_t count, std::string_view prefix) {
  Impl& cache = impl();
  cache.role().require_all_keys();
  if (count == 0) throw std::invalid_argument{"geolru: the count of a scan is 0; make it positive"};
  if (cursor.done()) return {};
  std::vector<gossip::PeerPosition> peers;
  peers.reserve(cursor.members_.size());
  for (const PeerCursor::Progress& each : cursor.members_)
    peers.push_back({crdt::Origin{each.origin}, each.name, each.position});
  if (!cursor.has_begun_) peers = cache.ask_engine(&all_peers);

  const auto await = [&](const auto& has_ended) { return cache.wait_for_engine(has_ended, wait_max); };
  std::optional<gossip::PeerPages> pages = cache.role().list(peers, count, prefix, await);
  if (!pages) pages = {.entries = {}, .next = {}, .left_out = peers.size()};  // The cache is closed.

  std::vector<Found> found;
  for (crdt::Listed& each : pages->entries)
    if (!crdt::is_counter_cell(each.key) && !is_known_gone(cache.store.explain(each.key, cache.clock.now())))
      found.push_back({std::move(each.key), each.ttl, each.value_bytes, each.is_hash});
  PeerCursor advanced;
  advanced.has_begun_ = true;
  advanced.left_out_ = cursor.left_out_ + pages->left_out;
  for (gossip::PeerPosition& each : pages->next)
    advanced.members_.push_back({std::to_underlying(each.peer), std::move(each.name), each.position});
  cursor = std::move(advanced);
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
