// demo/sim/checkers/entry_checker.hpp – the invariants of entries with attributes. Serialised.
//
//   Tags        A node serves no entry that is older than an erase of one of its tags, once it holds that
//               erase or its watermark covers it. It removes no entry for a tag that was not erased. It
//               stores no load with a tag whose erase arrived while the load ran.
//   Attributes  Every copy of a value has the attributes that it was written with. So all nodes agree on its
//               refresh time, and the LeaseChecker's rules cover the refreshes.
//   Freshness   A read returns no value beyond the TTL that its writer chose, and none for an absent key.
//   Fallback    A stale value or a remembered empty result is returned only while nothing has ended it.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "demo/sim/checkers/checker.hpp"

namespace geolru::sim {

class EntryChecker final : public RuleChecker {
 public:
  using RuleChecker::RuleChecker;

  void wrote(NodeId node, const Write& write) override;
  void read(NodeId node, const std::string& key, const std::optional<std::string>& value) override;
  void stepped(NodeId node) override;

  /// Called when a load returns a held entry that a read would miss, or that it failed to refresh.
  void check_returned(NodeId node, const std::string& key, const crdt::Block& held) const;

 private:
  void check_slot(NodeId node, const crdt::Outgoing& slot) const;
  void check_tags(NodeId node, const Write& served) const;
  void check_spared(NodeId node, const Write& held) const;
  /// Returns the newest write of this hash that the node holds, or that its watermarks cover.
  [[nodiscard]] const Write* newest_known(NodeId node, KeyHash hash) const;

  bool has_attributes_ = false;      // Until the first write with attributes, there is nothing to check.
  std::map<NodeId, Us> checked_at_;  // When all slots of each node were last checked.
};

}  // namespace geolru::sim
