#include "gossip/fetch/fetch_source_selector.hpp"

#include <algorithm>
#include <string_view>
#include <tuple>
#include <utility>

namespace geolru::gossip {
namespace {

constexpr double large_region_factor = 4;
/// A key's likely holder is the first source of a key that exists and that another node should keep. While
/// the hit rate of likely holders is at least `certain_hit_rate`, a fetch asks the neighbours in turn instead
/// of all at once. The hit rate is a moving average over about `hit_rate_answers` answers.
constexpr double certain_hit_rate = 0.8, hit_rate_answers = 32;

/// Returns the link with the shortest round trip among the eligible links into `region`, or null. If `region`
/// is empty, considers the links into all other regions.
const Link* nearest_in(const Links& links, std::string_view region, const auto& is_eligible) {
  const Link* nearest = nullptr;
  for (const auto& [origin, link] : links.established()) {
    if (link->is_near() || (!region.empty() && link->peer().region != region)) continue;
    const bool is_nearer = nearest == nullptr || link->clock.round_trip() < nearest->clock.round_trip();
    if (is_nearer && is_eligible(*link)) nearest = link;
  }
  return nearest;
}

}  // namespace

Ms hedge_delay(const Link& link) {
  return std::clamp(2 * link.clock.round_trip(), timing::hedge_after_min, timing::hedge_after_max);
}

void drop_substitutes(std::vector<Source>& order, std::size_t next, LinkId answerer) {
  const auto untried = order.begin() + static_cast<std::ptrdiff_t>(next);
  const auto is_substitute = [&](const Source& source) { return source.substitutes_for == answerer; };
  order.erase(std::remove_if(untried, order.end(), is_substitute), order.end());
}

/// Orders the sources as follows. Nodes of another region pass the request on to that region's owners.
///   1. A draining owner of the key, the key's owners in this region, and the member next in line to own it.
///      An owner in this node's zone comes before the other owners.
///   2. The node that wrote `version`.
///   3. The nearest node of another region, and the nearest node of a much larger region.
///   4. A substitute for each node of step 3, in case that node does not answer.
std::vector<Source> FetchSourceSelector::rank(Now now, crdt::KeyHash hash, crdt::Version version,
                                              bool has_fingerprint, bool has_stalled) {
  const crdt::Owners* const owners = cluster_.ownership.owners();
  if (!owners && (version != crdt::Version{} || has_fingerprint)) return rank_by_distance(now, version);
  std::vector<Source> order;
  const auto add = [&](const Link* link) {
    if (link != nullptr && std::ranges::find(order, link->id, &Source::link) == order.end())
      order.push_back({link->id, distance_of(*link)});
  };
  if (owners) {
    add(cluster_.ownership.draining_owner(hash));
    std::size_t enough = order.size() + owners->copies() + 1;
    std::vector<const Link*> ranked = cluster_.ownership.owners_by_rank(hash);
    const auto last_owner = ranked.begin() + std::min<std::ptrdiff_t>(owners->copies(), std::ssize(ranked));
    const auto nearest = std::find_if(ranked.begin(), last_owner, [&](const Link* owner) {
      return owner != nullptr && options_.is_own_zone(owner->peer().zone);
    });
    if (nearest != last_owner) std::rotate(ranked.begin(), nearest, nearest + 1);
    for (const Link* owner : ranked) {
      if (order.size() == enough) break;
      add(owner);
      // An owner whose hand-over is still running may lack the key, so one more member is asked.
      if (owner != nullptr && owner->roles.is_moving_keys()) ++enough;
    }
  }
  add(links_.with(version.origin));
  const bool is_new = is_new_key(now, version);
  // Adds all neighbours if the region has at most `copies` nodes, because each then owns every key.
  for (const auto& [origin, link] : links_.established()) {
    const bool is_pointless = is_new && !has_stalled && !is_heard(now, link);
    if (!owners && options_.copies != 0 && link->is_near() && !is_pointless) add(link);
  }
  if (is_new) return order;
  // Lists `nearest` and `nearest_large` even if they cannot be asked now. Otherwise an atomic call could
  // conclude that the value is lost while one of them holds it.
  const auto any = [](const Link&) { return true; };
  const Link* const nearest = nearest_in(links_, {}, any);
  const Link* const nearest_large = has_large_region() ? nearest_in(links_, large_region(), any) : nullptr;
  add(nearest);
  add(nearest_large);
  const auto add_substitute = [&](const Link* first, std::string_view region) {
    if (first == nullptr) return;
    const Link* const second = nearest_in(
        links_, region, [&](const Link& link) { return &link != first && usable(now, link.id, version); });
    if (second != nullptr) order.push_back({second->id, distance_of(*second), first->id});
  };
  add_substitute(nearest, {});
  add_substitute(nearest_large, large_region());
  return order;
}

/// Returns all peers by round trip, except that neighbours come first, led by the writer of the version and
/// then by this node's zone. Peers that are late with an answer come last.
std::vector<Source> FetchSourceSelector::rank_by_distance(Now now, crdt::Version version) const {
  std::vector<const Link*> by_cost;
  by_cost.reserve(links_.established().size());
  for (const auto& [origin, link] : links_.established()) by_cost.push_back(link);
  const auto cost = [&](const Link* link) {
    const bool is_writer = link->peer().origin == version.origin;
    const bool is_late = link->activity.is_unresponsive(now.steady, hedge_delay(*link));
    const bool is_near = link->is_near(), is_in_zone = is_near && options_.is_own_zone(link->peer().zone);
    return std::tuple{is_late, !is_near, is_near && !is_writer, !is_in_zone, link->clock.round_trip(),
                      link->id};
  };
  std::ranges::sort(by_cost, {}, cost);
  std::vector<Source> order;
  order.reserve(by_cost.size());
  for (const Link* link : by_cost) order.push_back({link->id, distance_of(*link)});
  return order;
}

/// Returns true if the key is known to exist, and another node is responsible for keeping it.
bool FetchSourceSelector::has_likely_holder(crdt::KeyHash hash, crdt::Version version) const {
  return version != crdt::Version{} &&
         (cluster_.ownership.owners() == nullptr || !cluster_.ownership.owners()->owns(hash));
}

bool FetchSourceSelector::are_asked_together(crdt::KeyHash hash, crdt::Version version) const {
  if (has_likely_holder(hash, version) && holder_hit_rate_ >= certain_hit_rate) return false;
  return !links_.any_established([](const Link& link) { return link.roles.is_moving_keys(); });
}

void FetchSourceSelector::on_first_answer(crdt::KeyHash hash, crdt::Version version, bool has_value) {
  if (has_likely_holder(hash, version))
    holder_hit_rate_ += ((has_value ? 1 : 0) - holder_hit_rate_) / hit_rate_answers;
}

const std::string& FetchSourceSelector::large_region() {
  if (members_hash_ == cluster_.membership.hash()) return large_region_;
  std::map<std::string_view, double> capacities;
  for (const auto& [origin, member] : cluster_.membership.all()) {
    if (!member.left) capacities[member.region] += static_cast<double>(member.capacity);
  }
  double needed = large_region_factor * capacities[options_.region];
  large_region_.clear();
  for (const auto& [region, capacity] : capacities) {
    if (capacity < needed || region == options_.region) continue;
    needed = capacity;
    large_region_ = region;
  }
  members_hash_ = cluster_.membership.hash();
  return large_region_;
}

bool FetchSourceSelector::has_stalled_neighbour(Now now) const {
  return links_.any_established([&](const Link& link) {
    return link.is_near() && is_heard(now, &link) &&
           link.activity.is_unresponsive(now.steady, options_.fetch_timeout);
  });
}

bool FetchSourceSelector::expects_distant_link(Now now) const {
  // Once this node has given up on a silent distant peer, the link to a replacement gets as long again to open.
  const auto has_fallen_silent = [&](const Link& link) {
    return !link.is_near() && !is_heard(now, &link) && now.steady < suspect_at(PeerSilence::suspect_at(link));
  };
  const bool has_lost_link = now.steady < replaced_by_ || links_.any_established(has_fallen_silent);
  return has_lost_link && std::ranges::any_of(cluster_.membership.all(), [&](const auto& entry) {
           const auto& [origin, member] = entry;
           return member.region != options_.region && !member.left && cluster_.peers.is_alive(now, origin);
         });
}

void FetchSourceSelector::forget(const Link& gone) {
  if (!gone.is_established() || gone.is_near()) return;
  replaced_by_ = std::max(replaced_by_, suspect_at(PeerSilence::suspect_at(gone)));
  // A new link takes up to three round trips, with TLS.
  const Ms wait = std::max(6 * distance_of(gone), answer_time(gone));
  relinked_by_ = std::max(relinked_by_, PeerSilence::reaches_at(gone, wait));
}

Link* FetchSourceSelector::usable(Now now, LinkId source, crdt::Version version) {
  Link* const link = links_.find(source);
  if (link == nullptr || !is_trusted(*link, version)) return nullptr;
  // A send window is often full for only a moment, with the answers to the peer's own fetches. So requests
  // may exceed it a little, until one of them times out.
  const std::size_t allowance = has_timed_out_[*link] ? 0 : limits::link_request_bytes;
  if (link->window.unsent() >= limits::link_window_bytes + allowance) return nullptr;
  // A peer that is merely late is still asked, because it may have the only copy.
  const Ms patience = std::max(options_.fetch_timeout, std::min(answer_time(*link), unknown_answer_time));
  return link->activity.is_unresponsive(now.steady, patience) ? nullptr : link;
}

/// A peer is not trusted if it is quarantined, or if it may have missed an overwrite whose stub this node has
/// dropped. Without that stub, this node could not tell whether the peer's value is stale.
bool FetchSourceSelector::is_trusted(const Link& link, crdt::Version version) {
  if (link.progress.is_quarantined()) return false;
  return version == crdt::Version{} || version.as_of > replica_.unsafe_for(link);
}

/// A node that shares keys may not have been sent the newer value. And at or below a GC horizon, it may have
/// forgotten the newer write before the older one arrived, as a follower's repeated set does.
bool FetchSourceSelector::accepts_newer(crdt::Version version) {
  return cluster_.ownership.owners() != nullptr || version == crdt::Version{} ||
         version.as_of <= replica_.highest_gc_horizon();
}

/// Returns true if the peer is in another region, and this node cannot ask all members of that region itself.
bool FetchSourceSelector::has_unlinked_neighbour(const Link& link) const {
  return !link.is_near() && std::ranges::any_of(cluster_.membership.all(), [&](const auto& entry) {
    const auto& [origin, member] = entry;
    return !member.left && member.region == link.peer().region && links_.with(origin) == nullptr;
  });
}

void FetchSourceSelector::ask(Now now, Link& link, const KeyVersion& wanted, bool or_newer) {
  link.activity.on_value_requested(now.steady);
  Fetch& fetch = unsent_[link.id];
  fetch.wanted.push_back(wanted);
  if (wanted.version.origin == store_.self()) asks_for_own_write_ = true;
  // A peer searches its region only for a request that allows a newer version.
  fetch.or_newer =
      fetch.or_newer || or_newer || accepts_newer(wanted.version) || has_unlinked_neighbour(link);
  ++stats_.fetch_asks_out;
  if (!link.is_near()) ++stats_.remote_fetches;
}

void FetchSourceSelector::send_requests(Now now) {
  // If a request is for a value that this node wrote, sends the pending writes first. A full store may have
  // evicted the value before it was replicated, and a peer should have the write before it is asked.
  if (std::exchange(asks_for_own_write_, false)) {
    for (const auto& [origin, link] : links_.established()) sender_.pump(now, *link);
  }
  for (auto& [id, fetch] : std::exchange(unsent_, {})) {
    if (Link* link = links_.find(id)) outbox_.send(*link, std::move(fetch));
  }
}

}  // namespace geolru::gossip
