// demo/sim/checkers/mirror_checker.hpp – checks that a mirror, kept by scans and a watch, stays equal to its node. Not
// thread-safe.
#pragma once

#include <cstdint>
#include <map>

#include "demo/sim/checkers/checker.hpp"

namespace geolru::sim {

/// Each node has a mirror that scans at the start and after a clear or an overrun, and otherwise only follows
/// the events. The mirror must hold every entry that a read would hit, in the same version. It may hold an
/// entry that reads miss only for the few seconds in which a sweep finds that entry.
class MirrorChecker final : public RuleChecker {
 public:
  using RuleChecker::RuleChecker;

  void started(NodeId node) override;
  void stepped(NodeId node) override;
  void lost_slot(NodeId node) override { mirrors_[node].needs_scan = true; }

 private:
  struct Mirrored {
    Hlc as_of;
    unsigned times_missed = 0;  // The number of comparisons in which the node did not serve the entry.
  };
  using Entries = std::map<KeyHash, Mirrored>;

  struct Mirror final : crdt::ChangeListener {
    Entries entries;
    bool needs_scan = true;
    Us compared_at{0};

    void on_change(const crdt::Change& change) noexcept override;
    void on_tag_erased() noexcept override {}
  };

  [[nodiscard]] Entries scan(NodeId node);
  void compare(NodeId node, Entries& mirrored);

  std::map<NodeId, Mirror> mirrors_;
};

}  // namespace geolru::sim
