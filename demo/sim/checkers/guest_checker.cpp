#include "demo/sim/checkers/guest_checker.hpp"

#include <algorithm>

namespace geolru::sim {

void GuestChecker::delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame&) {
  if (!world_.follows(to)) return;
  Search& search = searches_[to];
  if (const auto* const hello = std::get_if<gossip::Hello>(received)) search.senders[from] = hello->origin;
  const auto* const list = std::get_if<gossip::Members>(received);
  if (list == nullptr) return;
  if (!list->members.empty()) search.listed = list->members;
  // A member whose clock is wrong may have no record of itself, and declines by not listing itself at all.
  const auto own = std::ranges::find(list->members, search.senders[from], &gossip::Member::origin);
  if (own == list->members.end() || !own->serves) search.declined.insert(search.senders[from]);
}

void GuestChecker::stepped(NodeId node) {
  if (!world_.follows(node)) return;
  Search& search = searches_[node];
  const std::string host{world_.status(node).host_region};
  if (world_.engine(node).is_ready(world_.now_at(node))) search.declined.clear();
  if (std::exchange(search.is_guest, !host.empty()) || host.empty()) return;
  ++moves_;
  if (search.listed.empty() || std::ranges::count(world_.spec(node).fallback_regions, host) == 0)
    checker_.fail("Guests", node, "it follows " + host + ", which is unlisted or has named no members");
  for (const gossip::Member& member : search.listed) {
    if (member.serves && member.region == world_.spec(node).region &&
        !search.declined.contains(member.origin))
      checker_.fail("Guests", node, "it has moved to " + host + ", which still hears " + member.name);
  }
}

}  // namespace geolru::sim
