// gossip/replication/replica.hpp – this node's store as its peers see it: by which rules their records enter it, and what they are given.
// Serialised by the engine.
#pragma once

#include <optional>

#include "crdt/store/store.hpp"
#include "gossip/cluster/clock_watch.hpp"
#include "gossip/cluster/origin_evictor.hpp"
#include "gossip/cluster/watermarks.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class Replica : Component {
 public:
  Replica(Context& context, Watermarks& watermarks, OriginEvictor& origin_evictor,
          const ClockWatch& clock_watch)
      : Component{context},
        watermarks_{watermarks},
        origin_evictor_{origin_evictor},
        clock_watch_{clock_watch} {}

  [[nodiscard]] const Stamps& gc_horizons();
  /// Some floors may have outlived the writes that they are about.
  void refresh_gc_horizons() { gc_horizons_revision_ = ~std::uint64_t{0}; }
  /// Floors that a resync is going to take over are in force at once for the records of others.
  void expect_gc_horizons(const Stamps& gc_horizons) { learn_stamps(expected_gc_horizons_, gc_horizons); }
  void forget_expected_gc_horizons() { expected_gc_horizons_.clear(); }
  /// The highest of these floors below which this node may lack writes, or zero. It lacks none of its own, though it closes
  /// them only once a round.
  [[nodiscard]] Hlc behind(const Stamps& gc_horizons) const {
    return unsafe_up_to(gc_horizons, watermarks_.all(), store_.self());
  }
  /// Nothing was heard of its writes for a while.
  [[nodiscard]] bool is_stalled(Now now, Origin origin) const;

  /// Empty, or the invariant that does not hold.
  [[nodiscard]] std::string_view check() const {
    // The engine may still know floors that time has ended.
    const bool are_known =
        store_.gc_horizons_revision() != gc_horizons_revision_ ||
        unsafe_up_to(store_.gc_horizons(), Stamps{}) <= unsafe_up_to(gc_horizons_, Stamps{});
    return are_known ? std::string_view{} : "the engine knows the store's floors";
  }

  // -- Records of peers ------------------------------------------------------------------------------

  /// The receiver rule: up to there the peer may hold what this node saw overwritten and forgot. Of records that were held
  /// back (`is_late`) it may even when it has closed so far since.
  [[nodiscard]] Hlc unsafe_for(const Link& link, bool is_late = false);
  [[nodiscard]] crdt::ApplyRules rules_for(const Link& link, bool is_late = false);
  /// Merges a register, and makes the rules anew when they have grown old.
  [[nodiscard]] crdt::Applied take(Now now, const Link& link, const crdt::Incoming& record,
                                   crdt::AdmittedHlc admitted, crdt::ApplyRules& rules, bool is_late = false);
  /// Takes a version of which this node has yet to hear by its streams, or which it has forgotten. True if it is here now.
  [[nodiscard]] bool take_news(Now now, const Link& link, const crdt::Incoming& record, bool is_late = false);
  /// How the value of a stub came.
  struct Revival {
    bool is_missed = false;  ///< A reader of this node waits for it.
    bool relays = false;     ///< Its key is queued onward.
    bool is_late = false;    ///< As for `danger_of`.
  };
  /// Gives a stub its value back. True if it is here now.
  [[nodiscard]] bool revive(Now now, const Link& link, const crdt::Incoming& record, Revival how);

  // -- Closes ----------------------------------------------------------------------------------------

  /// Every write of this node up to now is in the store, and later ones carry later stamps.
  void advance_own(Now now) { advance_own_to(now, store_.clock().tick(now.wall)); }
  void advance_own_to(Now now, Hlc at);
  /// Up to its last write, as a node falls silent. Peers may have taken that write and forgotten it since: by its floor
  /// the node would otherwise lack what it wrote itself.
  void advance_own_to_last_write(Now now);
  /// The store is to forget nothing that is not closed, as far as it has room. To be called every round.
  void keep_uncovered(Now now);
  /// Peers have told that these are closed.
  void advance_watermarks(Now now, const Stamps& watermarks);
  /// Counts what has become admissible of closes that lay too far ahead.
  void apply_early_watermarks(Now now);
  /// A sender keeps what it knows of a write for two drifts longer than the write may live, so that it has forgotten nothing
  /// that lives here if its clock is no further ahead than that.
  [[nodiscard]] Watermarks::Admissible admissible_at(Now now) const;

  // -- Records for peers -----------------------------------------------------------------------------

  /// The clock is wrong: writes that it stamped go to nobody.
  [[nodiscard]] bool is_quarantined() const { return clock_watch_.is_wrong(); }
  /// The register of a key, served or not.
  [[nodiscard]] std::optional<crdt::Outgoing> show(crdt::KeyHash hash) const;
  /// The value of a key, if this node serves it: that counts as a use.
  [[nodiscard]] std::optional<crdt::Outgoing> give(Now now, crdt::KeyHash hash) const;

 private:
  [[nodiscard]] Ms quiet_since(Now now, Hlc closed) const;

  Watermarks& watermarks_;
  OriginEvictor& origin_evictor_;
  const ClockWatch& clock_watch_;
  Stamps gc_horizons_;  // Invariant: the store's, as of `floors_revision_`.
  std::uint64_t gc_horizons_revision_ = ~std::uint64_t{0};
  Stamps expected_gc_horizons_;
  SteadyMs store_updated_at_{};  // to the store
};

}  // namespace geolru::gossip
