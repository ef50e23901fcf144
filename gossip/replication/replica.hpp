// gossip/replication/replica.hpp – the store as replication sees it: the rules for merging peers' records and
// watermarks, and for giving records to peers. Not thread-safe: the engine serialises all calls.
#pragma once

#include <map>
#include <set>

#include <optional>

#include "gossip/cluster/origin_table_evictor.hpp"
#include "gossip/cluster/own_clock_quarantine.hpp"
#include "gossip/replication/kept_key_loss_warning.hpp"
#include "gossip/replication/store_completeness.hpp"

namespace geolru::gossip {

class Replica : Component {
 public:
  Replica(Context& context, Watermarks& watermarks, OriginTableEvictor& origin_evictor,
          const OwnClockQuarantine& clock_skew)
      : Component{context},
        watermarks_{watermarks},
        origin_evictor_{origin_evictor},
        clock_skew_{clock_skew} {
    for (const Origin origin : store_.origins_held()) recent_writers_.insert(origin);
    recent_writers_.insert(store_.self());
  }

  [[nodiscard]] const Stamps& gc_horizons();
  /// Returns the GC horizons that are above the peer's watermarks. The result is cached for each link.
  [[nodiscard]] const Stamps& gc_horizons_above(const Link& link);
  /// Returns these GC horizons as the peer learns them: each only up to this node's watermark, or up to the kept
  /// horizon if that is higher. A resync adopts horizons as watermarks, and must not cover a logout that this node
  /// never saw. If that hides forgotten writes from the peer, the result has the whole horizon under an alias.
  [[nodiscard]] Stamps announced(const Link& link, Stamps horizons);
  /// Returns the announced GC horizons that are above the peer's watermarks.
  [[nodiscard]] Stamps announced_above(const Link& link);
  /// Returns the versions that a resync must not confirm to the peer, because this node may have missed their
  /// overwrites. Overwrites that the peer has had cannot matter, such as those that this node is receiving from it.
  [[nodiscard]] crdt::UnsafeVersions unconfirmable_to(const Link& link);
  /// Returns the announced GC horizons that may have risen since the last call for this link. The first call
  /// returns all.
  [[nodiscard]] Stamps take_unsent_gc_horizons(const Link& link);
  /// Returns every origin that may have stored writes above its watermark. The set may include other origins.
  [[nodiscard]] const std::set<Origin>& recent_writers() const { return recent_writers_; }
  /// Drops expired GC horizons. Also removes an origin from recent_writers() if its watermark has stopped
  /// advancing and the store has none of its writes above that watermark.
  void on_gossip_round(Now now, const FailureDetector& peers);
  /// A peer may have merged its watermarks of origins that ended long ago, or with release 0.9, dropped them. Without
  /// this call, it would seem to lack their writes, and their GC horizons would stop the stream.
  void note_expired_at(Now now, Link& link);
  /// Called during a resync with the GC horizons that this node will adopt at its end. Incoming records are
  /// checked against those horizons from now on.
  void expect_gc_horizons(const Stamps& gc_horizons) { learn_stamps(expected_gc_horizons_, gc_horizons); }
  /// Called before the resync drops any value, with the kept horizons that this node will adopt.
  void expect_kept_horizons(const Stamps& horizons) { expected_kept_horizons_ = horizons; }
  void forget_expected_gc_horizons() {
    expected_gc_horizons_.clear();
    expected_kept_horizons_.clear();
  }
  /// Returns true if the peer keeps the same keys as this node, so that its marks and kept horizons hold here.
  [[nodiscard]] bool keeps_alike(const Link& link) const {
    return link.is_established() && link.peer().version >= protocol_version_of_kept_horizons &&
           link.peer().key_rules == lists_fingerprint_;
  }
  [[nodiscard]] bool expects_gc_horizons() const { return !expected_gc_horizons_.empty(); }
  /// Returns the highest of `gc_horizons` that is above this node's watermark for the same origin, or zero.
  /// This node may have missed a write that is now forgotten, so its values up to that stamp may be stale.
  /// Its own origin is skipped, since it has all its own writes even if its watermark lags by a round.
  [[nodiscard]] Hlc unsafe_up_to(const Stamps& gc_horizons) const {
    const Hlc unsafe = gossip::unsafe_up_to(gc_horizons, watermarks_.all(), store_.self());
    return unsafe > watermarks_.of(Origin::all) ? unsafe : Hlc{};
  }

  [[nodiscard]] std::string_view check() const {
    if (store_.gc_horizons_revision() != gc_horizons_revision_) return {};
    // The cache may still hold GC horizons that have expired in the store.
    const bool ok =
        gossip::unsafe_up_to(store_.gc_horizons(), Stamps{}) <= gossip::unsafe_up_to(gc_horizons_, Stamps{});
    return ok ? "" : "the engine knows the GC horizons of the store";
  }

  // -- Records of peers ------------------------------------------------------------------------------

  /// Returns the stamp up to which the peer's values may be stale, because the peer may have missed writes
  /// that this node has since forgotten. Set `is_late` for a record that was delayed or forwarded. Such a
  /// record may be older than the peer's reported watermarks, so those are then ignored.
  [[nodiscard]] Hlc unsafe_for(const Link& link, bool is_late = false);
  /// Returns the stamp above which this node has forgotten no write.
  [[nodiscard]] Hlc highest_gc_horizon();
  [[nodiscard]] crdt::ApplyRules rules_for(const Link& link, bool is_late = false);
  /// Returns the rules for a write that a follower repeats. The follower may have missed any write.
  [[nodiscard]] crdt::ApplyRules rules_for_follower();
  /// Returns true if this node has had the write, or a later one of its key.
  [[nodiscard]] bool covers(const Stamp& write) const {
    return write.origin == store_.self() || write.hlc <= watermarks_.of(write.origin);
  }
  /// Prefetches the store's memory for the first `prefetch_batch` records, so that their cache misses overlap.
  void prefetch(std::span<const crdt::Incoming> records) const;
  static constexpr std::size_t prefetch_batch = 16;
  /// Merges a record into the store. Returns `outdated` if the caller must retry with new rules: the GC
  /// horizons have changed, or the store's table of origins was full and an entry has been freed.
  [[nodiscard]] crdt::Applied apply(Now now, const crdt::Incoming& record, crdt::AdmittedHlc admitted,
                                    const crdt::ApplyRules& rules);
  /// Erases a key as if that had happened at `as_of`, so that later writes survive. Returns the stamp of the erase.
  Stamp erase_as_of(Now now, crdt::KeyHash hash, std::string_view key, Hlc as_of);
  /// Like apply(), for a peer's record. Refreshes `rules` and retries as often as is necessary.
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
  /// Merges a value that a neighbour hands over, like a fetched one. Returns true if the value was stored.
  bool take_handed(Now now, const Link& link, const crdt::Incoming& record, bool is_late = false);
  /// Called before a peer's record is merged, if keys have rules. Those depend on writes that arrive late.
  void note_if_late(Now now, const Stamp& write);
  /// Returns the newest such write of each origin since the last call.
  [[nodiscard]] Stamps take_late_writes() { return std::exchange(late_writes_, {}); }
  /// Returns a counter that rises whenever this node learns of a write without keeping its value. It is zero
  /// only if the node has every value that it was ever sent, unless its store has evicted.
  [[nodiscard]] std::uint64_t values_lacked() const {
    return values_stubbed_ + stats_.values_dropped_by_resync + (options_.restart.restored ? 1 : 0);
  }
  [[nodiscard]] StoreCompleteness& completeness() { return completeness_; }
  [[nodiscard]] KeptKeyLossWarning& kept_losses() { return kept_losses_; }
  void add_to(Health& health, Now now) const { kept_losses_.add_to(health, now); }

  // -- Watermarks ------------------------------------------------------------------------------------

  /// Returns a time up to which all writes of this node are queued for all links.
  [[nodiscard]] Hlc tick_for_watermark(Now now);
  /// Advances this node's own watermark to now. All earlier writes are in the store.
  void advance_own(Now now) { advance_own_to(now, tick_for_watermark(now)); }
  void advance_own_to(Now now, Hlc at);
  /// Called when this node's clock is found wrong, after which its own watermark stops advancing. Raises that
  /// watermark to the last local write. Otherwise, once a peer had forgotten that write, this node would
  /// appear to have missed it.
  void advance_own_to_last_write(Now now) {
    watermarks_.advance(store_.self(), store_.newest(store_.self()), now.steady);
  }
  /// Called every round. Tells the store up to which stamp this node has all writes of each origin. The store
  /// drops newer stubs (versions without a value) last, because losing one can force a resync.
  void keep_uncovered(Now now);
  /// Tells a store that was just emptied that no write is covered.
  void start_from_nothing() { store_.keep_uncovered(std::make_shared<Stamps>()); }
  /// Raises this node's watermarks to those that a peer has sent, within the limits of admissible_at().
  void advance_watermarks(Now now, const Stamps& watermarks);
  /// Applies watermarks that arrived too far ahead of the clock, up to the present time plus max_drift.
  void apply_early_watermarks(Now now);
  /// Returns two limits for a peer's watermarks. A watermark is capped at max_drift ahead of this node's
  /// clock, and is ignored if it is over 2 × max_drift ahead. Nodes remember an overwrite only that much
  /// longer than the old value lives, so such a sender may have forgotten one whose old value is live here.
  [[nodiscard]] Watermarks::Admissible admissible_at(Now now) const;

  // -- Records for peers -----------------------------------------------------------------------------

  /// Returns true while this node's clock is wrong, during which it sends no records.
  [[nodiscard]] bool is_quarantined() const { return clock_skew_.is_wrong(); }
  /// Returns a key's record, even a stub or an expired one. Returns nullopt while this node's clock is wrong.
  [[nodiscard]] std::optional<crdt::Outgoing> show(crdt::KeyHash hash) const {
    return is_quarantined() ? std::nullopt : store_.show(hash);
  }
  /// Returns a key's value if this node serves it and its clock is not wrong. Counts as a use of the entry.
  [[nodiscard]] std::optional<crdt::Outgoing> give(Now now, crdt::KeyHash hash) const {
    return is_quarantined() ? std::nullopt : store_.give(hash, now.wall);
  }

 private:
  /// The subsets of `gc_horizons_` that are tracked for one peer. Nullopt means that a subset has not been
  /// computed yet, so any horizon may belong to it.
  struct PeerHorizons {
    // `above` holds the horizons above the peer's watermarks, and `unsent` those not yet sent to the peer.
    std::optional<Stamps> above, unsent;
    // The value of losses() of the peer's watermarks when `above` was computed. If that counter has changed,
    // a watermark may have fallen, so `above` must be computed again.
    std::uint64_t losses = 0;
  };

  void raise_gc_horizon(Origin origin, Hlc to);
  [[nodiscard]] const Stamps& kept_horizons();
  [[nodiscard]] Hlc announced_part(Origin origin, Hlc horizon);
  [[nodiscard]] crdt::ApplyRules doubts_for(Hlc unsafe, const auto& senders_watermarks);

  void forward_joins();

  Watermarks& watermarks_;
  OriginTableEvictor& origin_evictor_;
  const OwnClockQuarantine& clock_skew_;
  StoreCompleteness completeness_{context_};
  KeptKeyLossWarning kept_losses_{context_};
  Stamps gc_horizons_;  // A cache of the store's GC horizons, as of `gc_horizons_revision_`.
  std::uint64_t gc_horizons_revision_ = ~std::uint64_t{0};
  bool is_cache_whole_ = false;  // False if `gc_horizons_` needs a rebuild, not an incremental update.
  Stamps kept_horizons_;  // A cache that is read only on demand, as of `kept_horizons_revision_` or later.
  std::optional<std::uint64_t> kept_horizons_revision_;
  const std::uint64_t lists_fingerprint_ = store_.options().key_rules.fingerprint();
  PerLink<PeerHorizons> peers_{links_};
  std::set<Origin> recent_writers_;
  // The origin that `apply` last added to `recent_writers_`. Consecutive records of one writer skip the insertion.
  Origin last_writer_ = Origin::none;
  // The keys whose joins only the neighbours were sent, each with a time at or after its last join. Other regions get
  // the same changes from their writers, so a busy key need not send them more than one join in each round.
  std::map<crdt::KeyHash, Hlc> unsent_joins_;
  Stamps expected_gc_horizons_, expected_kept_horizons_;
  Stamps late_writes_;
  std::uint64_t values_stubbed_ = 0;
  SteadyMs store_updated_at_{};  // When the store was last given the watermarks.
};

}  // namespace geolru::gossip
