#include "demo/sim/checkers/restore_checker.hpp"

#include <algorithm>

#include "demo/sim/world/messages.hpp"

namespace geolru::sim {

void RestoreChecker::saved(NodeId node, const gossip::SavedState& state) {
  std::vector<Downtime>& all = downtimes_[node];  // An unconfirmed node's earlier downtimes continue.
  if (!all.empty()) all.back().witnesses.clear();
  all.emplace_back().closed = state.closed;
  all.back().closed_at = world_.now();
  all.back().error_at_close = world_.wall_error(node);
  if (!state.continues_downtime) all.back().witnesses = {state.awaited.begin(), state.awaited.end()};
  for (const gossip::MemberView& member : world_.engine(node).members(world_.now_at(node))) {
    if (member.self || member.liveness == gossip::Liveness::left) continue;
    for (Downtime& downtime : all) downtime.members.insert(member.origin);
  }
}

void RestoreChecker::crashing(NodeId node) {
  if (!world_.has_snapshot(node)) downtimes_.erase(node);
  note_settled(std::nullopt);
}

void RestoreChecker::started(NodeId node) {
  note_settled(node);
  if (!world_.was_restored(node)) downtimes_.erase(node);
  if (!downtimes_.contains(node)) return;
  for (Downtime& downtime : downtimes_.at(node)) downtime.error_at_start = world_.wall_error(node);
}

/// Called just before the set of running nodes changes. `without` has only just started.
void RestoreChecker::note_settled(std::optional<NodeId> without) {
  if (downtimes_.empty()) return;
  std::vector<NodeId> running = world_.members_up();
  if (without) std::erase(running, *without);
  const auto is_down = [&](NodeId node) { return !world_.up(node) || node == without; };
  const auto is_known_to_all = [&](NodeId node) {
    return std::ranges::all_of(downtimes_, [&](const auto& each) {
      return !is_down(each.first) || each.second.front().members.contains(world_.store(node).self());
    });
  };
  if (std::ranges::none_of(running, is_known_to_all)) return;
  for (const KeyHash hash : checker_.history().keys()) {
    std::optional<Version> least;
    for (const NodeId node : running) {
      const Version version = world_.version_at(node, hash);
      least = std::min(least.value_or(version), version);
    }
    for (auto& [node, all] : downtimes_) {
      if (!is_down(node)) continue;
      for (Downtime& downtime : all) {
        Version& settled = downtime.settled[world_.now()][hash];
        settled = std::max(settled, *least);
      }
    }
  }
}

const RestoreChecker::Downtime* RestoreChecker::withheld_by(NodeId node) const {
  const auto found = downtimes_.find(node);
  if (found == downtimes_.end()) return nullptr;
  const auto last =
      std::ranges::find(found->second, world_.engine(node).gauges().withheld_up_to, &Downtime::closed);
  return last == found->second.end() ? nullptr : &*last;
}

void RestoreChecker::stepped(NodeId node) {
  const auto found = downtimes_.find(node);
  if (found == downtimes_.end()) return;
  std::vector<Downtime>& all = found->second;
  for (; !all.empty() && all.back().closed > world_.engine(node).gauges().withheld_up_to; all.pop_back())
    check_released(node, all.back());
  if (all.empty()) {
    downtimes_.erase(found);
  } else {
    check_need(node, all.back());
  }
}

void RestoreChecker::check_need(NodeId node, Downtime& downtime) {
  // A node does not believe a peer whose clock is far ahead of its own.
  for (NodeId peer = 0; peer < world_.size(); ++peer) {
    if (world_.up(peer) && world_.wall(peer) - world_.wall(node) > world_.store(node).options().max_drift)
      downtime.witnesses.erase(world_.store(peer).self());
  }
  const bool follows = std::ranges::any_of(world_.links(node), [&](const auto& link) {
    return link.live_in && downtime.witnesses.contains(link.origin);
  });
  downtime.followed_since =
      follows ? std::optional{downtime.followed_since.value_or(world_.now())} : std::nullopt;
  if (follows && world_.now() - *downtime.followed_since > std::chrono::seconds{10})
    checker_.fail("Restore: values are withheld without need", node, "it follows a peer that ran meanwhile");
}

/// Returns the newest settled write of each key that has no excuse.
RestoreChecker::Versions RestoreChecker::must_know(NodeId node, const Downtime& downtime) const {
  const Ms set_back = downtime.error_at_close - std::max(downtime.error_at_start, world_.wall_error(node));
  // The node allows for an error of `max_drift`.
  const Us hidden_until = downtime.closed_at + set_back - world_.store(node).options().max_drift;
  const bool have_all_stopped = std::ranges::none_of(
      downtime.members, [&](Origin member) { return world_.member_of(member).has_value(); });
  Versions newest;
  for (const auto& [at, settled] : downtime.settled) {
    if (have_all_stopped && at < hidden_until) continue;
    for (const auto& [hash, version] : settled) newest[hash] = std::max(newest[hash], version);
  }
  return newest;
}

void RestoreChecker::check_released(NodeId node, const Downtime& downtime) {
  crdt::Store& store = world_.store(node);
  const Versions known = must_know(node, downtime);
  const auto clear = known.find(crdt::clear_hash);
  const Version cleared = clear == known.end() ? Version{} : clear->second;
  bool serves_any = false;
  for (const auto& [hash, settled] : known) {
    const auto held = store.peek(hash);
    if (!held || held->meta.as_of > downtime.closed || !store.serves(*held, world_.wall(node))) continue;
    serves_any = true;
    if (held->meta.version() >= std::max(settled, cleared)) continue;
    checker_.fail("Restore: a value that was replaced during the downtime is served", node,
                  "key " + checker_.history().name(hash) + " " + checker_.describe(node, hash));
  }
  confirmations_ += serves_any ? 1 : 0;
}

void RestoreChecker::read(NodeId node, const std::string& key, const std::optional<std::string>& value) {
  const Downtime* downtime = withheld_by(node);
  const Write* write = downtime && value ? checker_.history().by_id(World::write_id(*value)) : nullptr;
  if (write != nullptr && write->as_of <= downtime->closed)
    checker_.fail("Restore: an unconfirmed value is served", node, "key " + key);
}

void RestoreChecker::sending(NodeId from, NodeId to, const Frame& frame) {
  const Downtime* downtime = withheld_by(from);
  if (downtime == nullptr || !gossip::carries_registers(payload_of(frame))) return;
  const crdt::StoreOptions& options = world_.store(from).options();
  const auto sent = message_in(frame, {options.hash_seed});
  if (!sent || !is_one_of<gossip::ReceivedRecords, gossip::ReceivedFetched, gossip::ReceivedHandover>(*sent))
    return;
  for (const crdt::Incoming& record : records_of(*sent)) {
    const bool vouches = record.has_value || record.is_held || record.large_bytes != 0;
    if (vouches && record.meta.as_of <= downtime->closed)
      checker_.fail("Restore: an unconfirmed value is sent or confirmed", from, "to " + world_.name(to));
  }
}

}  // namespace geolru::sim
