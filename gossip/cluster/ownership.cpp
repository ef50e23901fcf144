#include "gossip/cluster/ownership.hpp"

#include <algorithm>
#include <utility>

namespace geolru::gossip {
namespace {

/// Assumed size of an entry, for converting a capacity in entries to bytes.
constexpr std::size_t bytes_per_entry = 1024;
/// A store counts as full when less than 1/64 of its capacity is free, because eviction leaves some slack.
constexpr std::size_t slack_divisor = 64;

}  // namespace

std::uint64_t capacity_of(const crdt::StoreOptions& rules) {
  if (rules.capacity_entries == 0 || rules.capacity_entries >= rules.capacity_bytes / bytes_per_entry)
    return rules.capacity_bytes;
  return rules.capacity_entries * bytes_per_entry;
}

/// Returns this node and its live neighbours, sorted by origin, or nothing if every node owns every key.
std::vector<crdt::Owners::Member> Ownership::live_members(Now now) const {
  std::vector<crdt::Owners::Member> members;
  if (options_.copies == 0) return members;
  members.reserve(links_.established().size() + 1);
  members.push_back({store_.self(), capacity_of(store_.options())});
  for (const auto& [origin, link] : links_.established()) {
    if (!link->is_near() || link->progress.is_quarantined() || members.back().origin == origin) continue;
    if (link->peer().version < protocol_version_of_owners) continue;
    if (now.steady - link->activity.heard_at() >= timing::suspect_after) continue;
    const Member* member = membership_.find(origin);
    members.push_back({origin, member != nullptr ? member->capacity : link->peer().capacity});
  }
  std::ranges::sort(members, {}, &crdt::Owners::Member::origin);
  if (members.size() <= options_.copies) members.clear();
  return members;
}

void Ownership::update(Now now) {
  std::vector<crdt::Owners::Member> members = live_members(now);
  if (owners_ ? members != owners_->members() : !members.empty()) {
    owners_.reset();
    if (!members.empty())
      owners_ = std::make_shared<const crdt::Owners>(std::move(members), store_.self(), options_.copies);
    store_.share_keys(owners_);
  }
  for (const auto& [origin, link] : links_.established())
    link->roles.set_full(link->is_near() && !may_have_space(origin));
}

/// Returns true if the neighbour may have free space while this node is full. All nodes of a region hold the
/// same entries until they fill up, so a neighbour without a larger capacity is assumed to be full too.
bool Ownership::may_have_space(Origin member) const {
  if (!owners_) return true;
  const auto& members = owners_->members();
  const auto peer = std::ranges::lower_bound(members, member, {}, &crdt::Owners::Member::origin);
  return peer == members.end() || peer->origin != member || peer->weight > capacity_of(store_.options());
}

std::vector<const Link*> Ownership::owners_by_rank(crdt::KeyHash hash) const {
  std::vector<const Link*> owners;
  // Callers also want one peer that is not an owner. Take two extra members, as one of them may be this node.
  for (const Origin origin : owners_->ranked(hash, owners_->copies() + 2)) {
    const Link* link = links_.with(origin);
    if (link != nullptr || origin == store_.self()) owners.push_back(link);
  }
  return owners;
}

void Ownership::update_fullness() {
  if (!owners_) return;
  const crdt::StoreStats held = store_.stats();
  const std::size_t entries = store_.options().capacity_entries;
  is_full_ = held.bytes >= held.capacity_bytes - held.capacity_bytes / slack_divisor ||
             (entries != 0 && held.live >= entries - entries / slack_divisor);
}

}  // namespace geolru::gossip
