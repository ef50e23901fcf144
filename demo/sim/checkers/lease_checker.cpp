// demo/sim/checkers/lease_checker.cpp – see lease_checker.hpp.
#include "demo/sim/checkers/lease_checker.hpp"

#include <algorithm>
#include <format>
#include <set>

namespace geolru::sim {

namespace {

std::optional<std::string> loaded_bytes(const crdt::BlockRef& value) {
  return value ? std::optional<std::string>{value->value()} : std::nullopt;
}

}  // namespace

void LeaseChecker::claims(NodeId node, KeyHash hash, gossip::ClaimId id) {
  waits_[node].push_back({.hash = hash,
                          .id = id,
                          .since = world_.now_at(node).steady,
                          .at = world_.now(),
                          .membership = is_prompt_ ? membership(world_.region(node)) : std::nullopt});
}

void LeaseChecker::decided(NodeId node, const gossip::Output& output) {
  const auto* claimed = std::get_if<gossip::Claimed>(&output);
  if (claimed == nullptr || claimed->answer == gossip::Claimed::Answer::taken) return;
  const auto found = std::ranges::find(waits_[node], claimed->id, &Wait::id);
  if (found == waits_[node].end()) return;
  Wait wait = *found;
  waits_[node].erase(found);
  if (wait.membership && wait.membership != membership(world_.region(node))) wait.membership.reset();
  if (wait.membership && wait.loads > 2)
    checker_.fail("Rounds", node, std::format("a reader has waited for {} loads of others", wait.loads));
  if (claimed->answer == gossip::Claimed::Answer::granted) check_grant(node, wait);
  if (claimed->answer == gossip::Claimed::Answer::shared) check_shared(node, wait, claimed->value);
}

void LeaseChecker::check_grant(NodeId node, const Wait& wait) {
  auto& holders = leases_of(node, wait.hash).holders;
  for (const Holder& holder : holders) {
    const bool is_over = world_.now() - holder.since >= Us{load_wait - late_most};
    if (is_over || !wait.membership || holder.membership != wait.membership) continue;
    checker_.fail("Rights", node,
                  std::format("it may load a key that node {} has loaded for {} ms", world_.name(holder.node),
                              (world_.now() - holder.since).count() / 1'000));
  }
  if (wait.membership && grantors(node).size() > 1) ++checked_;
  holders.push_back({node, wait.id, world_.now(), wait.membership});
}

void LeaseChecker::check_shared(NodeId node, const Wait& wait, const crdt::BlockRef& value) {
  const auto& results = leases_of(node, wait.hash).results;
  const auto result = results.find(loaded_bytes(value));
  if (result == results.end() || result->second < wait.at)
    checker_.fail("Shared results", node, "a reader was given a result that no load after its call has had");
}

void LeaseChecker::ends_claim(NodeId node, KeyHash hash, gossip::ClaimId id,
                              const gossip::LoadResult& result) {
  std::erase_if(waits_[node], [&](const Wait& wait) { return wait.id == id; });
  Leases& leases = leases_of(node, hash);
  const auto holder = std::ranges::find(leases.holders, id, &Holder::id);
  if (holder == leases.holders.end()) return;
  if (result.is_answer()) {
    Us& granted = leases.results[loaded_bytes(result.value)];
    granted = std::max(granted, holder->since);
  }
  // A load that outlasts its lease runs beside the next one.
  const bool is_in_time = world_.now() - holder->since < Us{load_wait - late_most};
  if (result.kind != gossip::LoadResult::Kind::none && is_in_time) count_load(*holder, hash);
  leases.holders.erase(holder);
}

/// Counts a load that ends now for the claims that have waited for it. Loads that ran side by side, as after a change
/// of owners, count once.
void LeaseChecker::count_load(const Holder& holder, KeyHash hash) {
  for (auto& [node, waits] : waits_) {
    if (world_.region(node) != world_.region(holder.node)) continue;
    for (Wait& wait : waits) {
      if (wait.hash != hash || holder.since < wait.last_load_ended) continue;
      if (world_.now() - std::max(wait.at, holder.since) <= Us{overlap_min}) continue;
      ++wait.loads;
      wait.last_load_ended = world_.now();
    }
  }
}

void LeaseChecker::stepped(NodeId node) {
  if (waits_[node].empty()) return;
  const Wait& first = waits_[node].front();
  const Ms waited = world_.now_at(node).steady - first.since;
  if (waited <= load_wait + late_most) return;
  // Nobody waits in a node that stands still.
  if (!world_.paused_since(node, first.at)) {
    checker_.fail("Waits", node,
                  std::format("a reader has waited for another's load for {} ms", waited.count()));
  }
  waits_[node].pop_front();
}

void LeaseChecker::crashing(NodeId node) {
  waits_.erase(node);
  for (auto& [key, leases] : leases_)
    std::erase_if(leases.holders, [&](const Holder& holder) { return holder.node == node; });
}

/// Returns the members that the node asks for leases. A region of at most `copies` members divides no keys, and so
/// names no owners, but it has leases too.
std::vector<Origin> LeaseChecker::grantors(NodeId node) const {
  const gossip::Engine& engine = world_.engine(node);
  std::vector<Origin> members = world_.owners(node);
  if (!members.empty() || engine.health(world_.now_at(node)).joining) return members;
  std::set<Origin> linked{world_.store(node).self()};
  for (const gossip::LinkView& link : world_.links(node)) {
    const auto peer = world_.network().peer(node, link.id);
    if (link.live_in && link.live_out && peer && world_.region(*peer) == world_.region(node))
      linked.insert(link.origin);
  }
  if (linked.size() > 1 && linked.size() <= copies_) members.assign(linked.begin(), linked.end());
  return members;
}

std::optional<std::size_t> LeaseChecker::membership(std::size_t region) {
  std::optional<std::vector<Origin>> all;
  std::size_t changes = 0;
  for (const NodeId node : world_.members_up()) {
    if (world_.region(node) != region) continue;
    const auto is_deaf = [&](NodeId other) {
      return world_.region(other) == region && world_.network().is_cut(node, other);
    };
    if (world_.paused(node) || world_.leaving(node) || std::ranges::any_of(world_.members_up(), is_deaf))
      return std::nullopt;
    auto members = grantors(node);
    if (members.empty() || (all && members != *all)) return std::nullopt;
    all = std::move(members);
    const gossip::EngineStats& stats = world_.engine(node).stats();
    changes += stats.links_opened + stats.links_lost + 1'000'003 * world_.incarnations(node);
  }
  // A drain changes the owners, but no link.
  return all ? std::optional{changes + 1'009 * all->size()} : std::nullopt;
}

}  // namespace geolru::sim
