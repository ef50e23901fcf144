// gossip/keeping.cpp – who keeps keys for the region, by who is alive and how much room each has. Serialised.
#include "gossip/keeping.hpp"

#include <algorithm>
#include <utility>

#include "gossip/timing.hpp"

namespace geolru::gossip {
namespace {

/// An entry is taken to need so much where a store is bounded by their number.
constexpr std::size_t bytes_per_entry = 1024;
/// A store with less than such a part of its capacity left is full: evictions leave a little free.
constexpr std::size_t room_parts = 64;

}  // namespace

std::uint64_t capacity_of(const crdt::StoreOptions& rules) {
  if (rules.capacity_entries == 0 || rules.capacity_entries >= rules.capacity_bytes / bytes_per_entry)
    return rules.capacity_bytes;
  return rules.capacity_entries * bytes_per_entry;
}

/// Members that are linked and were heard of just now, and this node. None: every node keeps every key.
std::vector<crdt::Keepers::Member> Keeping::members_that_share(Now now) const {
  std::vector<crdt::Keepers::Member> members;
  if (copies_ == 0) return members;
  members.reserve(links_.established().size() + 1);
  members.push_back({store_.self(), capacity_of(store_.options())});
  for (const auto& [origin, link] : links_.established()) {
    const bool is_alive = now.steady - link->heard_at < timing::suspect_after && !link->peer_silent;
    if (!link->is_near || !is_alive || link->peer.version < protocol_version_of_keepers ||
        members.back().origin == origin)
      continue;
    const Member* member = membership_.find(origin);
    members.push_back({origin, member != nullptr ? member->capacity : link->peer.capacity});
  }
  std::ranges::sort(members, {}, &crdt::Keepers::Member::origin);
  if (members.size() <= copies_) members.clear();
  return members;
}

void Keeping::review(Now now) {
  std::vector<crdt::Keepers::Member> members = members_that_share(now);
  const bool stands = keepers_ ? members == keepers_->members() : members.empty();
  if (!stands) {
    keepers_.reset();
    if (!members.empty())
      keepers_ = std::make_shared<const crdt::Keepers>(std::move(members), store_.self(), copies_);
    store_.share_keys(keepers_);
  }
  for (const auto& [origin, link] : links_.established())
    link->has_room_for_loads = !link->is_near || has_room_for_loads(origin);
}

/// While there is room all nodes of a region hold the same. So where this one is full, those are that have no more room.
bool Keeping::has_room_for_loads(Origin member) const {
  if (!keepers_) return true;
  const auto& members = keepers_->members();
  const auto peer = std::ranges::lower_bound(members, member, {}, &crdt::Keepers::Member::origin);
  return peer == members.end() || peer->origin != member || peer->weight > capacity_of(store_.options());
}

std::vector<const Link*> Keeping::owners_by_rank(crdt::KeyHash hash) const {
  std::vector<const Link*> owners;
  // Two more than the owners, so that one other successor remains if this node is among them.
  for (const Origin origin : keepers_->ranked(hash, keepers_->copies() + 2)) {
    if (origin == store_.self()) {
      owners.push_back(nullptr);
    } else if (const Link* link = links_.with(origin)) {
      owners.push_back(link);
    }
  }
  return owners;
}

void Keeping::review_room() {
  if (!keepers_) return;
  const crdt::StoreStats held = store_.stats();
  const std::size_t entries = store_.options().capacity_entries;
  is_full_ = held.bytes >= held.capacity_bytes - held.capacity_bytes / room_parts ||
             (entries != 0 && held.live >= entries - entries / room_parts);
}

}  // namespace geolru::gossip
