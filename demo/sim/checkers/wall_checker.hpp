// demo/sim/checkers/wall_checker.hpp – a node's wall time takes part in no step of the system's clock that passes
// soon, unless another node's wall time lies there, or lay there when it was heard last; nor in one that
// stays, as long as its peers agree with the node. Serialised.
#pragma once

#include <optional>
#include <vector>

#include "demo/sim/checkers/checker.hpp"

namespace geolru::sim {

class WallChecker final : public RuleChecker {
 public:
  /// Where messages are quick, a node knows the clocks of its peers well.
  WallChecker(World& world, const Checker& checker, bool are_quick)
      : RuleChecker{world, checker}, are_quick_{are_quick} {}

  void started(NodeId node) override { wall_set(node); }
  void crashing(NodeId node) override { wall_set(node); }
  void wall_set(NodeId node) override;
  void stepped(NodeId node) override;

 private:
  /// Where the system's clock was, and for how long.
  struct Place {
    Ms system{};
    gossip::SteadyMs since{}, until{};
  };
  /// Clocks less the node's steady one, as of its last step.
  struct NodeView {
    bool is_known = false;
    Ms wall{}, system{};
    Ms error{};                       // of the wall time
    gossip::SteadyMs system_since{};  // when the system's clock was first seen there
    Us behind{};  // How far the node's steady clock lags, because it stands still during freezes.
    Us frozen_for{};
    gossip::SteadyMs thawed_at{};
    std::optional<Us> agreed_since;  // with all others, two at least, until the last look
    Us next_look{};
    // lately, the last one last: a node that looks seldom enough sees no short stay elsewhere
    std::vector<Place> left;
  };

  /// How far a node's wall time was off until then.
  struct Past {
    NodeId node = 0;
    Ms error{};
    Us until{};
  };

  static void note_system(NodeView& view, gossip::SteadyMs now, Ms system, Ms near);
  void note_freeze(NodeId node, gossip::SteadyMs now);
  void note_past(NodeId node, Us until);
  [[nodiscard]] bool is_near_another(NodeId node) const;
  void look_at_others(NodeId node);
  /// Returns whether `wall` is near the wall time of all other nodes, and the node knows at least two of
  /// their clocks.
  [[nodiscard]] bool agrees_with_all(NodeId node, WallMs wall) const;

  /// So long it takes to know all peers' clocks.
  static constexpr Us agrees_for{10'000'000}, looks_every{1'000'000};
  /// Of what one node knows of another's clock: the way of a message, and the time since.
  static constexpr Ms known_within{3'000};
  /// Then the link of a node that was not heard since is given up, and its clock with it; also of one that is
  /// down, as nobody may have told, and whose last words may have been on their way for as long.
  static constexpr Us heard_within{20'000'000};
  /// Of wake-ups.
  static constexpr Ms late_most{500};

  const bool are_quick_;
  std::vector<NodeView> views_;
  std::vector<Past> past_;
};

}  // namespace geolru::sim
