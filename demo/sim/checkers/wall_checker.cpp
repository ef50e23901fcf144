// demo/sim/checkers/wall_checker.cpp – see wall_checker.hpp.
#include "demo/sim/checkers/wall_checker.hpp"

#include <algorithm>
#include <chrono>
#include <format>

namespace geolru::sim {

void WallChecker::wall_set(NodeId node) {
  if (views_.size() <= node) views_.resize(node + 1);
  note_past(node, world_.now());
  views_[node] = {};
}

void WallChecker::stepped(NodeId node) {
  const gossip::Now now = world_.now_at(node);
  const Ms near = world_.store(node).options().max_drift / 2;
  const Ms steady = now.steady.time_since_epoch();
  const Ms wall = now.wall.time_since_epoch() - steady;
  const Ms system = world_.system_wall(node).time_since_epoch() - steady;
  NodeView& view = views_[node];
  note_freeze(node, now.steady);
  // A paused node does not review its clock, even if a call of its application makes a step.
  if (!view.is_known || (!world_.paused(node) && std::chrono::abs(system - view.system) > near))
    note_system(view, now.steady, system, near);
  const Ms moved = std::chrono::abs(wall - view.wall);
  const bool is_step = view.is_known && moved > near;
  // The node may have started its settling time at an offset that is near both of the system clock's last two
  // offsets.
  gossip::SteadyMs since = view.system_since;
  if (!view.left.empty() && std::chrono::abs(view.system - view.left.back().system) <= 2 * near)
    since = std::min(since, view.left.back().since);
  const bool has_settled = now.steady - since >= gossip::DisciplinedWallClock::step_settles - late_most;
  if (is_step && !has_settled && !is_near_another(node)) {
    checker_.fail(
        "Wall time", node,
        std::format(
            "it was moved by {} ms, where the system's clock has been for {} ms and no other node's is",
            moved.count(), (now.steady - view.system_since).count()));
  }
  const bool was_agreed = view.agreed_since && world_.now() - *view.agreed_since >= agrees_for;
  if (is_step && was_agreed && !is_near_another(node) && agrees_with_all(node, WallMs{view.wall + steady})) {
    checker_.fail(
        "Wall time", node,
        std::format("it was moved by {} ms, away from all others, with whom it agreed", moved.count()));
  }
  if (is_step) note_past(node, world_.now());
  view.wall = wall;
  view.error = world_.wall_error(node);
  view.is_known = true;
  if (world_.now() >= view.next_look) look_at_others(node);
}

void WallChecker::look_at_others(NodeId node) {
  NodeView& view = views_[node];
  view.next_look = world_.now() + looks_every;
  if (!agrees_with_all(node, world_.wall(node))) {
    view.agreed_since.reset();
  } else if (!view.agreed_since) {
    view.agreed_since = world_.now();
  }
}

bool WallChecker::agrees_with_all(NodeId node, WallMs wall) const {
  const Ms near = world_.store(node).options().max_drift / 2;
  if (!are_quick_ || world_.engine(node).peers_clock(world_.now_at(node)).peers < 2) return false;
  for (const NodeId other : world_.members_up()) {
    if (other == node) continue;
    if (world_.paused_since(other, world_.now() - looks_every) ||
        std::chrono::abs(world_.wall(other) - wall) > near)
      return false;
  }
  return true;
}

void WallChecker::note_system(NodeView& view, gossip::SteadyMs now, Ms system, Ms near) {
  if (view.is_known) view.left.push_back({view.system, view.system_since, now});
  std::erase_if(view.left, [&](const Place& place) {
    return now - place.until > gossip::DisciplinedWallClock::tick_interval + late_most;
  });
  const auto before = std::ranges::find_if(
      view.left, [&](const Place& place) { return std::chrono::abs(system - place.system) <= near; });
  view.system = system;
  view.system_since = before == view.left.end() ? now : before->since;
}

/// Detects that a node was frozen. After the thaw, the node acts on its old view of the other clocks without
/// knowing how old that view is, and its peers act on the times that it sent before.
void WallChecker::note_freeze(NodeId node, gossip::SteadyMs now) {
  NodeView& view = views_[node];
  const Us behind = world_.now() - Us{now.time_since_epoch()};
  if (view.is_known && behind - view.behind > Us{1'000}) {
    if (now - view.thawed_at > known_within) view.frozen_for = Us{0};
    view.frozen_for += behind - view.behind;
    view.thawed_at = now;
    note_past(node, world_.now() - (behind - view.behind));
  }
  view.behind = behind;
}

/// Others may act by it until they hear of the new one.
void WallChecker::note_past(NodeId node, Us until) {
  std::erase_if(past_, [&](const Past& past) { return world_.now() - past.until > heard_within; });
  if (views_[node].is_known) past_.push_back({node, views_[node].error, until});
}

bool WallChecker::is_near_another(NodeId node) const {
  const Ms near = 2 * world_.store(node).options().max_drift + known_within;
  const NodeView& view = views_[node];
  const bool has_thawed = world_.now_at(node).steady - view.thawed_at <= known_within;
  const Ms unknown = has_thawed ? std::chrono::floor<Ms>(view.frozen_for) : Ms{0};
  for (const NodeId other : world_.members_up()) {
    if (other == node) continue;
    const Ms apart = world_.wall(other) - world_.wall(node);
    // Of one that is frozen now, what it said before counts for a while.
    const Us behind = world_.now() - Us{world_.now_at(other).steady.time_since_epoch()};
    const Us frozen_for = behind - views_[other].behind;
    const Ms before = frozen_for <= heard_within ? std::chrono::floor<Ms>(frozen_for) : Ms{0};
    for (const Ms known : {apart, apart - unknown, apart + before})
      if (std::chrono::abs(known) <= near) return true;
  }
  return std::ranges::any_of(past_, [&](const Past& past) {
    return past.node != node && world_.now() - past.until <= heard_within &&
           std::chrono::abs(past.error - world_.wall_error(node)) <= near;
  });
}

}  // namespace geolru::sim
