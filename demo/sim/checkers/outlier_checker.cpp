// demo/sim/checkers/outlier_checker.cpp – see outlier_checker.hpp.
#include "demo/sim/checkers/outlier_checker.hpp"

#include <algorithm>
#include <format>

#include "demo/sim/world/messages.hpp"

namespace geolru::sim {

namespace {

/// The latest stamp of an origin that a message tells.
Hlc latest_of(Origin origin, const gossip::Received& message) {
  if (const auto* heartbeat = std::get_if<gossip::Heartbeat>(&message))
    return crdt::find_stamp(heartbeat->watermarks, origin);
  if (const auto* digest = std::get_if<gossip::Digest>(&message))
    return crdt::find_stamp(digest->watermarks, origin);
  Hlc latest;
  for (const crdt::Incoming& record : records_of(message)) {
    if (record.meta.stamp.origin == origin) latest = std::max(latest, record.meta.stamp.hlc);
  }
  if (const auto* members = std::get_if<gossip::Members>(&message)) {
    for (const gossip::Member& member : members->members) {
      if (member.origin == origin) latest = std::max(latest, member.stamp);
    }
  }
  return latest;
}

}  // namespace

/// Of an even number of peers the two in the middle are off as far as the median of all is, this node
/// included.
bool OutlierChecker::is_outlier(NodeId node) const {
  const Ms limit = world_.store(node).options().max_drift / 2;
  const gossip::PeerMedian peers = world_.engine(node).peers_clock(world_.now_at(node));
  return peers.peers != 0 && peers.peers % 2 == 0 && (peers.low.least > limit || peers.high.most < -limit);
}

void OutlierChecker::stepped(NodeId node) {
  NodeView& view = views_[node];
  if (world_.now() < view.next_look) return;
  view.next_look = world_.now() + looks_every;
  const Origin self = world_.store(node).self();
  const bool was_there = view.since && !world_.paused_since(node, *view.since);
  if (self != view.self || (view.since && !was_there) || !is_outlier(node)) {
    view = {.since = {}, .self = self, .last = {}, .next_look = view.next_look};
    return;
  }
  if (!view.since) view.since = world_.now();
  if (!view.last && world_.now() - *view.since > notices_within)
    view.last = world_.store(node).clock().last();
}

void OutlierChecker::sending(NodeId from, NodeId to, const Frame& frame) {
  const NodeView& view = views_[from];
  if (!view.last || world_.paused_since(from, *view.since)) return;
  const crdt::StoreOptions& options = world_.store(from).options();
  const auto received = message_in(frame, {options.hash_seed});
  if (!received || latest_of(view.self, *received) <= *view.last) return;
  checker_.fail("Outlier: a node whose clock is wrong sends what it stamps", from,
                std::format("to node {}, {} ms after it could tell by the clocks of its peers",
                            world_.name(to), (world_.now() - *view.since).count() / 1'000));
}

}  // namespace geolru::sim
