// demo/sim/checkers/lease_checker.hpp – checks the leases on loading a key. Serialised.
// Always: no claim waits past `load_wait`, and a result that is shared comes from a load that began after the
// claim was made. In a healthy region also: one node holds the lease at a time, and no claim waits for more
// than two loads.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "demo/sim/checkers/checker.hpp"

namespace geolru::sim {

class LeaseChecker final : public RuleChecker {
 public:
  /// `is_prompt`: messages within a region take 20 ms at most. Only then can the region count as healthy.
  LeaseChecker(World& world, const Checker& checker, std::size_t copies, bool is_prompt)
      : RuleChecker{world, checker}, copies_{copies}, is_prompt_{is_prompt} {}

  /// Called once the faults that have delayed messages are over.
  void expect_promptness(bool is_prompt) { is_prompt_ = is_prompt; }
  /// Returns the number of leases that were granted in a healthy region of several members.
  [[nodiscard]] std::uint64_t checked() const { return checked_; }

  void claims(NodeId node, KeyHash hash, gossip::ClaimId id) override;
  void decided(NodeId node, const gossip::Output& output) override;
  void ends_claim(NodeId node, KeyHash hash, gossip::ClaimId id, const gossip::LoadResult& result) override;
  void stepped(NodeId node) override;
  void crashing(NodeId node) override;

 private:
  struct Wait {
    KeyHash hash{};
    gossip::ClaimId id{};
    gossip::SteadyMs since{};
    Us at{};
    std::optional<std::size_t> membership;
    unsigned loads = 0;  // The number of loads that this claim has waited for.
    Us last_load_ended = Us::min();
  };
  struct Holder {
    NodeId node = 0;
    gossip::ClaimId id{};
    Us since{};
    std::optional<std::size_t> membership;  // Unset if the region was not healthy.
  };
  struct Leases {
    std::vector<Holder> holders;
    /// For each result, when the latest lease that had it was granted. nullopt stands for "no value".
    std::map<std::optional<std::string>, Us> results;
  };

  [[nodiscard]] Leases& leases_of(NodeId node, KeyHash hash) { return leases_[{world_.region(node), hash}]; }
  void check_grant(NodeId node, const Wait& wait);
  void check_shared(NodeId node, const Wait& wait, const crdt::BlockRef& value);
  void count_load(const Holder& holder, KeyHash hash);
  /// Of what the nodes of a region know of each other, and of all links that came and went; nullopt: they do
  /// not agree.
  [[nodiscard]] std::optional<std::size_t> membership(std::size_t region);
  [[nodiscard]] std::vector<Origin> grantors(NodeId node) const;

  /// Of timers, and of what waits for its turn.
  static constexpr Ms late_most{600};
  /// A load counts as waited for if the wait overlapped it for longer than a few messages take.
  static constexpr Ms overlap_min{100};
  const Ms load_wait = gossip::EngineOptions{}.load_wait;

  const std::size_t copies_;
  bool is_prompt_;
  std::uint64_t checked_ = 0;
  std::map<NodeId, std::deque<Wait>> waits_;                  // by node, in the order of time
  std::map<std::pair<std::size_t, KeyHash>, Leases> leases_;  // by region and key
};

}  // namespace geolru::sim
