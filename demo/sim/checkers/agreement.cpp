// demo/sim/checkers/agreement.cpp – the checker's liveness half: when a cluster counts as agreeing.
#include <algorithm>
#include <optional>
#include <vector>

#include "demo/sim/checkers/checker.hpp"

namespace geolru::sim {

bool Checker::is_outvoted(NodeId node) const {
  if (!world_.engine(node).gauges().clock_is_wrong) return false;
  std::vector<WallMs> others;
  for (const NodeId other : world_.members_up()) {
    if (other != node) others.push_back(world_.wall(other));
  }
  if (others.size() < 2) return false;
  std::ranges::sort(others);
  const Ms near = world_.store(node).options().max_drift / 2;
  // Of an even number the nearer of the two in the middle.
  const WallMs low = others[(others.size() - 1) / 2], high = others[others.size() / 2];
  return world_.wall(node) < low - near || world_.wall(node) > high + near;
}

bool Checker::may_be_outvoted(NodeId node) const {
  const Ms near = world_.store(node).options().max_drift / 2;
  unsigned ahead = 0, behind = 0;
  for (const NodeId other : world_.members_up()) {
    const Ms apart = world_.wall(other) - world_.wall(node);
    if (apart > near) ++ahead;
    if (apart < -near) ++behind;
  }
  return std::max(ahead, behind) >= 2;
}

bool Checker::is_any_outvoted() const {
  return std::ranges::any_of(world_.members_up(), [this](NodeId node) { return is_outvoted(node); });
}

bool Checker::is_to_refuse(NodeId node, const Write& write) const {
  const auto& store = world_.store(node);
  if (!is_outvoted(node)) return false;
  const WallMs admits = world_.wall(node) + store.options().max_drift;
  if (write.stamp.hlc.ms() > admits) return true;
  // The node also refuses a resync with a peer whose GC horizons are too far ahead of its clock.
  return world_.highest_gc_horizon().ms() > admits;
}

Checker::Tellers Checker::tellers() const {
  Tellers tellers;
  for (const NodeId node : world_.members_up()) {
    if (is_outvoted(node)) {
      tellers.are_all = false;
    } else {
      tellers.nodes.push_back(node);
      tellers.gc_horizons.push_back(world_.store(node).gc_horizons());
    }
  }
  return tellers;
}

/// Of those that some teller holds, or held what superseded it, or has forgotten.
const Write* Checker::newest_told(const Tellers& tellers, KeyHash key) const {
  if (tellers.are_all) return history_.newest(key);
  const auto newest_held = [&](KeyHash hash) {
    Version newest;
    for (const NodeId node : tellers.nodes) newest = std::max(newest, world_.version_at(node, hash));
    return newest;
  };
  const Version own = newest_held(key), cleared = newest_held(crdt::clear_hash);
  return history_.newest(key, [&](const Write& write) {
    return write.version() <= (write.is_clear() ? cleared : own) ||
           std::ranges::any_of(tellers.gc_horizons, [&](const crdt::Stamps& gc_horizons) {
             return crdt::find_stamp(gc_horizons, write.stamp.origin) >= write.stamp.hlc;
           });
  });
}

std::optional<std::string> Checker::unheard(NodeId node, KeyHash key, const Write* newest) const {
  if (!newest || is_to_refuse(node, *newest)) return std::nullopt;
  if (const auto writer = world_.member_of(newest->stamp.origin); writer && is_outvoted(*writer))
    return std::nullopt;
  auto& store = world_.store(node);
  const auto held = store.peek(key);
  const std::string where = "node " + world_.name(node) + " key " + history_.name(key) + ": ";
  if (held && store.serves(*held, world_.wall(node)) && held->meta.version() < newest->version()) {
    return where + describe(node, key) + "; newest is " + text(*newest);
  }
  if (held && held->meta.version() >= newest->version()) return std::nullopt;
  // A clear stands for every older write of a key.
  if (newest->is_clear() && key != crdt::clear_hash) return std::nullopt;
  const auto& options = store.options();
  const WallMs kept_until = newest->stamp.hlc.ms() + options.retention();
  if (kept_until <= store.clock().now(world_.wall(node))) return std::nullopt;
  if (knows(node, *newest)) return std::nullopt;
  // An outlier may have overwritten it by what it tells nobody, and have forgotten that since.
  const Write* known = history_.newest(
      key, [&](const Write& write) { return write.version() <= newest->version() || knows(node, write); });
  if (known->version() > newest->version()) return std::nullopt;
  // A write may arrive after its node has crashed, supersede it, and be forgotten before anybody looks.
  const bool may_have_been_superseded = history_.any_lost(key, [&](const Write& write) {
    return write.version() > newest->version() && is_known(write, std::nullopt);
  });
  if (may_have_been_superseded) return std::nullopt;
  return where + describe(node, key) + "; has not heard of " + text(*newest);
}

std::optional<std::string> Checker::logs_differ(NodeId a, NodeId b) {
  if (is_outvoted(a) || is_outvoted(b)) return std::nullopt;
  // Two kinds of slots are not compared. Up to the highest GC horizon, one node may have forgotten the write
  // that replaced a slot which the other still has. Near the end of retention, each node drops slots whenever
  // its sweep reaches them.
  Hlc above = Hlc::at(world_.true_wall() - world_.store(a).options().max_ttl -
                      world_.store(a).options().max_drift + Ms{1'000});
  bool complete = true;
  for (NodeId n : {a, b}) {
    for (const auto& [origin, gc_horizon] : world_.store(n).gc_horizons()) {
      above = std::max(above, gc_horizon);
      complete = false;
    }
  }
  crdt::Stamps up_to, from;
  const crdt::Stamps& watermarks_b = world_.engine(b).watermarks();
  for (const auto& [origin, watermark] : world_.engine(a).watermarks()) {
    const Hlc both = std::min(watermark, crdt::find_stamp(watermarks_b, origin));
    // The origin died, and no watermark covers its last writes.
    if (both < history_.last_of(origin)) continue;
    crdt::raise_stamp(up_to, origin, both);
    crdt::raise_stamp(from, origin, above);
  }
  const auto counts = [&](const std::optional<crdt::Outgoing>& held) {
    return held && held->meta.as_of > above &&
           held->meta.stamp.hlc <= crdt::find_stamp(up_to, held->meta.stamp.origin);
  };
  const std::string where = "nodes " + world_.name(a) + " and " + world_.name(b);
  for (const KeyHash key : history_.keys()) {
    const auto at_a = world_.store(a).peek(key);
    const auto at_b = world_.store(b).peek(key);
    if (!counts(at_a) && !counts(at_b)) continue;
    if (at_a && at_b && at_a->meta.version() == at_b->meta.version()) continue;
    return where + " differ in key " + history_.name(key) + ": " + describe(a, key) + "; " + describe(b, key);
  }
  constexpr std::uint64_t seed = 1;
  if (complete &&
      world_.store(a).fingerprint(from, up_to, seed) != world_.store(b).fingerprint(from, up_to, seed)) {
    return where + " have different fingerprints over equal logs";
  }
  return std::nullopt;
}

std::optional<std::string> Checker::disagreement() {
  // While the one that was found last lasts, there is no need to look for others.
  if (unheard_ && world_.up(unheard_->first)) {
    const auto [node, key] = *unheard_;
    if (auto why = unheard(node, key, newest_told(tellers(), key))) return why;
  }
  unheard_.reset();
  auto reasons = disagreements(1);
  if (reasons.empty()) return std::nullopt;
  return std::move(reasons.front());
}

std::vector<std::string> Checker::disagreements(std::size_t most) {
  check_everything();
  std::vector<std::pair<KeyHash, const Write*>> newest;
  const Tellers tellers = this->tellers();
  for (const KeyHash key : history_.keys()) newest.emplace_back(key, newest_told(tellers, key));
  std::vector<std::string> reasons;
  std::optional<NodeId> first;
  for (const NodeId node : world_.members_up()) {
    for (const auto& [key, write] : newest) {
      if (auto why = reasons.size() < most ? unheard(node, key, write) : std::nullopt) {
        unheard_ = {node, key};
        reasons.push_back(std::move(*why));
      }
    }
    if (first && reasons.empty()) {
      if (auto why = logs_differ(*first, node)) reasons.push_back(std::move(*why));
    }
    first = first.value_or(node);
  }
  return reasons;
}

}  // namespace geolru::sim
