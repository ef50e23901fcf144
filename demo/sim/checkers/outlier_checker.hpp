// demo/sim/checkers/outlier_checker.hpp – a node that finds its own clock wrong sends no stamp of its own that is
// later than the last before. Serialised.
#pragma once

#include <map>
#include <optional>

#include "demo/sim/checkers/checker.hpp"

namespace geolru::sim {

/// Goes by what the node has measured of its peers' clocks, and not by what it makes of that.
class OutlierChecker final : public RuleChecker {
 public:
  using RuleChecker::RuleChecker;

  void started(NodeId node) override { views_[node] = {}; }
  void stepped(NodeId node) override;
  void sending(NodeId from, NodeId to, const Frame& frame) override;

 private:
  struct NodeView {
    std::optional<Us> since;  // when it began to be an outlier; it still is
    Origin self{};            // then
    std::optional<Hlc> last;  // It may send no later stamp of its own.
    Us next_look{};
  };

  [[nodiscard]] bool is_outlier(NodeId node) const;

  /// A node looks at the clocks of its peers several times within this.
  static constexpr Us notices_within{1'000'000};
  /// Shorter than the time that a node stays quarantined after its clock is correct again.
  static constexpr Us looks_every{100'000};

  std::map<NodeId, NodeView> views_;
};

}  // namespace geolru::sim
