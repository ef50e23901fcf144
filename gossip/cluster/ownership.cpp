// gossip/cluster/ownership.cpp – who keeps keys for the region, by who is alive and how much room each has. Serialised.
#include "gossip/cluster/ownership.hpp"

#include <algorithm>
#include <utility>

#include "gossip/core/timing.hpp"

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
std::vector<crdt::Owners::Member> Ownership::members_that_share(Now now) const {
  std::vector<crdt::Owners::Member> members;
  if (options_.copies == 0) return members;
  members.reserve(links_.established().size() + 1);
  members.push_back({store_.self(), capacity_of(store_.options())});
  for (const auto& [origin, link] : links_.established()) {
    const bool is_alive =
        now.steady - link->activity.heard_at() < timing::suspect_after && !link->progress.is_quarantined();
    if (!link->is_near() || !is_alive || link->peer().version < protocol_version_of_owners ||
        members.back().origin == origin)
      continue;
    const Member* member = membership_.find(origin);
    members.push_back({origin, member != nullptr ? member->capacity : link->peer().capacity});
  }
  std::ranges::sort(members, {}, &crdt::Owners::Member::origin);
  if (members.size() <= options_.copies) members.clear();
  return members;
}

void Ownership::review(Now now) {
  std::vector<crdt::Owners::Member> members = members_that_share(now);
  const bool stands = owners_ ? members == owners_->members() : members.empty();
  if (!stands) {
    owners_.reset();
    if (!members.empty())
      owners_ = std::make_shared<const crdt::Owners>(std::move(members), store_.self(), options_.copies);
    store_.share_keys(owners_);
  }
  for (const auto& [origin, link] : links_.established())
    link->roles.set_full(link->is_near() && !has_room_for_loads(origin));
}

/// While there is room all nodes of a region hold the same. So where this one is full, those are that have no more room.
bool Ownership::has_room_for_loads(Origin member) const {
  if (!owners_) return true;
  const auto& members = owners_->members();
  const auto peer = std::ranges::lower_bound(members, member, {}, &crdt::Owners::Member::origin);
  return peer == members.end() || peer->origin != member || peer->weight > capacity_of(store_.options());
}

std::vector<const Link*> Ownership::owners_by_rank(crdt::KeyHash hash) const {
  std::vector<const Link*> owners;
  // Two more than the owners, so that one other successor remains if this node is among them.
  for (const Origin origin : owners_->ranked(hash, owners_->copies() + 2)) {
    if (origin == store_.self()) {
      owners.push_back(nullptr);
    } else if (const Link* link = links_.with(origin)) {
      owners.push_back(link);
    }
  }
  return owners;
}

void Ownership::review_room() {
  if (!owners_) return;
  const crdt::StoreStats held = store_.stats();
  const std::size_t entries = store_.options().capacity_entries;
  is_full_ = held.bytes >= held.capacity_bytes - held.capacity_bytes / room_parts ||
             (entries != 0 && held.live >= entries - entries / room_parts);
}

}  // namespace geolru::gossip
