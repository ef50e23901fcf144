// gossip/replication/replica.hpp – the store as replication sees it: the rules for merging peers' records and
// watermarks, and for giving records to peers. Not thread-safe: the engine serialises all calls.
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
  /// Invalidates the cached GC horizons, so that expired horizons are dropped.
  void refresh_gc_horizons() { gc_horizons_revision_ = ~std::uint64_t{0}; }
  /// Applies the GC horizons that a running resync will adopt to all incoming records from now on.
  void expect_gc_horizons(const Stamps& gc_horizons) { learn_stamps(expected_gc_horizons_, gc_horizons); }
  void forget_expected_gc_horizons() { expected_gc_horizons_.clear(); }
  /// Returns the highest of these GC horizons that exceeds this node's watermark for its origin, or zero.
  /// Ignores this node's origin: the node has all its own writes, though its watermark advances once a round.
  [[nodiscard]] Hlc unsafe_up_to(const Stamps& gc_horizons) const {
    return gossip::unsafe_up_to(gc_horizons, watermarks_.all(), store_.self());
  }
  /// Returns true if another origin's watermark has not advanced for timing::suspect_after.
  [[nodiscard]] bool is_stalled(Now now, Origin origin) const;

  /// Returns the invariant that does not hold, or an empty string.
  [[nodiscard]] std::string_view check() const {
    if (store_.gc_horizons_revision() != gc_horizons_revision_) return {};
    // The cache may still hold GC horizons that have expired in the store.
    const bool ok =
        gossip::unsafe_up_to(store_.gc_horizons(), Stamps{}) <= gossip::unsafe_up_to(gc_horizons_, Stamps{});
    return ok ? "" : "the engine knows the GC horizons of the store";
  }

  // -- Records of peers ------------------------------------------------------------------------------

  /// Returns the stamp up to which the peer may hold values whose overwrites this node has forgotten. For a
  /// late (held-back or forwarded) record, the peer's watermarks prove nothing, so every GC horizon counts.
  [[nodiscard]] Hlc unsafe_for(const Link& link, bool is_late = false);
  [[nodiscard]] crdt::ApplyRules rules_for(const Link& link, bool is_late = false);
  /// Merges a record. Updates `rules` and retries if the GC horizons have changed or an origin was evicted.
  [[nodiscard]] crdt::Applied take(Now now, const Link& link, const crdt::Incoming& record,
                                   crdt::AdmittedHlc admitted, crdt::ApplyRules& rules, bool is_late = false);
  /// Merges a fetched record whose version this node does not know. Returns true if its value was stored.
  [[nodiscard]] bool take_news(Now now, const Link& link, const crdt::Incoming& record, bool is_late = false);
  struct Revival {
    bool is_missed = false;  ///< A local reader is waiting for the value.
    bool relays = false;     ///< The value is to be relayed to the neighbours.
    bool is_late = false;    ///< The record was held back or forwarded; see unsafe_for().
  };
  /// Restores the value of a stub with the same version. Returns true if the value was stored.
  [[nodiscard]] bool revive(Now now, const Link& link, const crdt::Incoming& record, Revival how);

  // -- Watermarks ------------------------------------------------------------------------------------

  /// Advances this node's own watermark to now. All earlier writes are in the store.
  void advance_own(Now now) { advance_own_to(now, store_.clock().tick(now.wall)); }
  void advance_own_to(Now now, Hlc at);
  /// Called when quarantine begins. Advances this node's own watermark to its last write. Otherwise a peer's
  /// GC horizon for that write would make this node appear to lack its own write.
  void advance_own_to_last_write(Now now);
  /// Called every round. Gives the store the watermarks, so that it forgets uncovered stubs last.
  void keep_uncovered(Now now);
  /// Raises this node's watermarks to those that a peer has sent, as far as the local clock admits them.
  void advance_watermarks(Now now, const Stamps& watermarks);
  /// Applies watermarks that were too far ahead of the clock, as far as they have become admissible.
  void apply_early_watermarks(Now now);
  /// Returns how far ahead of the clock a watermark may be. Stubs outlive values by 2 × max_drift, so a
  /// sender whose clock is at most that far ahead has forgotten no write that is still live here.
  [[nodiscard]] Watermarks::Admissible admissible_at(Now now) const;

  // -- Records for peers -----------------------------------------------------------------------------

  /// Returns true while this node's clock is wrong, during which it sends no records.
  [[nodiscard]] bool is_quarantined() const { return clock_watch_.is_wrong(); }
  /// Returns the record of a key even if it is a stub or has expired, or nullopt during quarantine.
  [[nodiscard]] std::optional<crdt::Outgoing> show(crdt::KeyHash hash) const {
    return is_quarantined() ? std::nullopt : store_.show(hash);
  }
  /// Returns the value of a key if this node serves it and is not quarantined. Counts as a use of the entry.
  [[nodiscard]] std::optional<crdt::Outgoing> give(Now now, crdt::KeyHash hash) const {
    return is_quarantined() ? std::nullopt : store_.give(hash, now.wall);
  }

 private:
  Watermarks& watermarks_;
  OriginEvictor& origin_evictor_;
  const ClockWatch& clock_watch_;
  Stamps gc_horizons_;  // A cache of the store's GC horizons, as of `gc_horizons_revision_`.
  std::uint64_t gc_horizons_revision_ = ~std::uint64_t{0};
  Stamps expected_gc_horizons_;
  SteadyMs store_updated_at_{};  // When the store was last given the watermarks.
};

}  // namespace geolru::gossip
