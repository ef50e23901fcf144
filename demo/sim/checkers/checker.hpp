// demo/sim/checkers/checker.hpp – the store's invariants, checked after every step on what the step touched.
// A violation is thrown as a Violation, which says what to type to see it again. Serialised.
#pragma once

#include <set>
#include <stdexcept>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "crdt/store/write.hpp"
#include "demo/sim/checkers/history.hpp"
#include "demo/sim/world/world.hpp"

namespace geolru::sim {

class Violation : public std::runtime_error {
 public:
  Violation(const std::string& rule, const std::string& what)
      : std::runtime_error{"violated: " + rule + "\n  " + what} {}
};

struct CheckerOptions {
  std::uint64_t seed = 0;          ///< For the replay command.
  std::string replay;              ///< What to type; empty: `geolru-sim --seed SEED`.
  Us everything_every{500'000};    ///< How often all keys of a node are looked at, not only those touched.
  Us invariants_every{5'000'000};  ///< And those of its engine and its store.
  /// The history has every write of the keys that are checked, so a run of millions of requests needs a sample.
  std::uint64_t one_key_of = 1;
  /// The largest value of any follower, if that exceeds a chunk. Only members send values to each other in chunks.
  std::size_t unchunked_bytes = 0;
};

class Checker final : public Watcher {
 public:
  Checker(World& world, CheckerOptions options);

  void wrote(NodeId node, const Write& write) override;
  void read(NodeId node, const std::string& key, const std::optional<std::string>& value) override;
  void delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame& frame) override;
  void stepped(NodeId node) override;
  void crashing(NodeId node) override;
  void clock_changing(NodeId node) override { check_clock(node, views_[node]); }
  void started(NodeId node) override;

  /// Looks at all keys of all nodes now.
  void check_everything();
  /// Returns why the cluster does not agree yet, or nullopt if it does. Agreement includes that every node
  /// has heard of every write.
  [[nodiscard]] std::optional<std::string> disagreement();
  /// Like `disagreement`, but returns up to `most` reasons.
  [[nodiscard]] std::vector<std::string> disagreements(std::size_t most);
  /// Returns whether a running node is correctly quarantined: other nodes agree on a different wall time,
  /// so none of them receives its writes.
  [[nodiscard]] bool is_outvoted(NodeId node) const;
  /// Two other clocks lie beyond the limit of an outlier, on one side. That is the least that it takes to be
  /// one.
  [[nodiscard]] bool may_be_outvoted(NodeId node) const;
  /// Whether some node is excused from agreement as yet, because its clock is outvoted.
  [[nodiscard]] bool is_any_outvoted() const;
  /// Returns true if the clock of this node was corrected, and its fault lasts until it has reached the last stamp.
  [[nodiscard]] bool waits_out_lead(NodeId node) const;

  /// Returns true if all clocks have been within half of `max_drift` of the true time since then.
  [[nodiscard]] bool were_clocks_right(Us since) const { return clock_fault_ < since; }
  [[nodiscard]] const History& history() const { return history_; }
  [[nodiscard]] std::uint64_t checks() const { return checks_; }

  /// This node is made to lack this slot: audits may find that, with each other node one that either of the
  /// two began. Until then it may take an older version from a link that has yet to deliver one.
  void expect_repair(NodeId node, const crdt::Meta& lost);
  [[nodiscard]] bool awaits_repair(NodeId node, KeyHash hash) const {
    return views_.at(node).lost.contains(hash);
  }

  /// Exempts a key that only atomic calls write. The history has no such writes, so their callers check them.
  void leave_to_deciders(KeyHash hash) { decided_.insert(hash); }

  /// Throws a Violation with the seed, the time and the replay command.
  [[noreturn]] void fail(const std::string& rule, NodeId node, const std::string& what) const;
  [[nodiscard]] std::string describe(NodeId node, KeyHash key) const;

 private:
  /// What the checker remembers about one node, since the node last started with an empty store.
  struct NodeView {
    std::uint64_t revision = 0;                   // The engine's `watermarks_revision` at the last check.
    std::unordered_map<KeyHash, Version> newest;  // by key hash, ever held; never iterated
    crdt::Stamps watermarks;
    std::vector<KeyHash> touched;
    Hlc clock;
    Us clock_moved_at{0};
    Ms wall_lead{};           // of its wall time over the truth, as of the last step
    std::vector<Origin> own;  // The origins that this process has had.
    Us looked_at_everything{0};
    Us invariants_at{0};
    std::unordered_map<KeyHash, Version> lost;  // by key hash, until it is held again, or a newer one
    std::uint64_t repairs_expected = 0;
    std::uint64_t lives_from_nothing = 0;
    std::uint64_t evictions = 0, expirations = 0;
    std::size_t live = 0;  ///< Entries after the last step.
    Us pace_from{0};       // The catch-ups that it has begun are counted from then on.
    std::uint64_t catch_ups_before = 0;
  };

  [[nodiscard]] bool is_checked(KeyHash hash) const {
    return hash == crdt::clear_hash || std::to_underlying(hash) % options_.one_key_of == 0;
  }
  [[nodiscard]] std::string text(const Write& write) const;
  void check_clock(NodeId node, NodeView& view);
  void note_clock_faults();
  void note_swept_rows(NodeId node);
  void check_true_time(NodeId node, const Write& write) const;
  void check_audits(NodeId node, const NodeView& view) const;
  void check_incarnation(NodeId node, NodeView& view, WallMs clock_before);
  void check_emptied(NodeId node, WallMs clock_before) const;
  void check_watermarks(NodeId node, NodeView& view);
  void check_key(NodeId node, NodeView& view, KeyHash hash);
  void check_served(NodeId node, const NodeView& view, const crdt::Outgoing& held, WallMs wall) const;
  void check_bounds(NodeId node, const crdt::StoreStats& stats) const;
  void check_evictions(NodeId node, NodeView& view, const crdt::StoreStats& stats);
  void check_pace(NodeId node, NodeView& view);
  void check_invariants(NodeId node, NodeView& view);
  void check_all_keys(NodeId node, NodeView& view);
  [[nodiscard]] bool knows(NodeId node, const Write& write) const;
  /// Whether any node that is up, but for one, knows it.
  [[nodiscard]] bool is_known(const Write& write, std::optional<NodeId> without) const;
  void write_off(std::optional<NodeId> without);
  /// Returns whether the node is correctly quarantined with a clock that is behind, and so refuses the write,
  /// or the GC horizons of its peers, until its clock catches up.
  [[nodiscard]] bool is_to_refuse(NodeId node, const Write& write) const;
  /// Nodes that are up, but for outliers: these tell nobody what they know, also of the writes of others. By
  /// its wrong clock one may be the last who knows.
  struct Tellers {
    std::vector<NodeId> nodes;
    std::vector<crdt::Stamps> gc_horizons;  // of each
    bool are_all = true;                    // There is no outlier.
  };
  [[nodiscard]] Tellers tellers() const;
  [[nodiscard]] const Write* newest_told(const Tellers& tellers, KeyHash key) const;
  [[nodiscard]] std::optional<std::string> unheard(NodeId node, KeyHash key, const Write* newest) const;
  [[nodiscard]] std::optional<std::string> logs_differ(NodeId a, NodeId b);

  World& world_;
  CheckerOptions options_;
  History history_;
  std::vector<NodeView> views_;
  std::set<KeyHash> decided_;
  std::set<KeyHash> rows_;                             // The keys of `database_keys`.
  std::optional<std::pair<NodeId, KeyHash>> unheard_;  // of what was found last
  std::uint64_t checks_ = 0;
  Us clock_fault_{-1h};  // when some node's wall time was last off by more than half of the drift
};

/// The base of the watchers that check further rules of the members. They read the Checker's history, and
/// report a violation through it.
class RuleChecker : public Watcher {
 public:
  RuleChecker(World& world, const Checker& checker) : world_{world}, checker_{checker} { world.watch(*this); }
  [[nodiscard]] bool sees_followers() const final { return false; }

 protected:
  World& world_;
  const Checker& checker_;
};

}  // namespace geolru::sim
