// gossip/replication/repair/resync_receiver.hpp – the resync with a peer that has forgotten writes which this node
// lacks. Not thread-safe: the engine serialises all calls.
#pragma once

#include <optional>

#include "gossip/replication/repair/catch_up.hpp"
#include "gossip/replication/replica.hpp"

namespace geolru::gossip {

/// In a resync, the peer sends the entries that this node lacks, and confirms the older ones that it holds.
/// This node then drops every older value that was not confirmed, because a forgotten write may have
/// overwritten it, and adopts the peer's GC horizons. A kept value is dropped only if the peer's kept horizons
/// put it in doubt too. CatchUpClient decides when, and sends the requests.
///
/// At most one resync runs at a time. It is receiving on a link, suspended until its peer returns, or ending.
/// While it runs, the store tags confirmed entries, and incoming records are checked against the GC horizons
/// that it will adopt. Timer::resync runs exactly while it is ending. A resumption keeps the confirmations up
/// to the last resume token, and repeats the later ones. The end adopts the GC horizons of every resumption,
/// but promises only the watermarks of the first start: the peer may have confirmed a value, and then
/// forgotten the write that replaced it.
class ResyncReceiver : Component {
 public:
  ResyncReceiver(Context& context, Replica& replica) : Component{context}, replica_{replica} {}

  [[nodiscard]] bool is_running() const { return run_.has_value(); }
  [[nodiscard]] bool runs_with(const Link& link) const { return run_ && run_->with == link.id; }
  [[nodiscard]] bool ends_with(const Link& link) const { return runs_with(link) && run_->ending; }
  /// Returns true if the resync is suspended, and can resume on this link.
  [[nodiscard]] bool awaits(const Link& link) const {
    return is_suspended() && run_->peer.origin == link.peer().origin;
  }
  /// Returns the stamp up to which the peer must confirm its entries.
  [[nodiscard]] Hlc up_to() const { return run_->up_to; }
  /// Returns the tag to put on each entry that the peer confirms.
  [[nodiscard]] crdt::Confirming confirming() const { return run_->confirming; }
  [[nodiscard]] SteadyMs last_ended_at() const { return last_ended_at_; }
  [[nodiscard]] std::string_view check() const {
    return !run_ || !run_->ending || timers_.runs(Timer::resync) ? "" : "a resync that ends goes on";
  }

  /// Begins a resync that puts the values up to `behind` in doubt. Returns false, and does nothing, if a GC
  /// horizon of the peer is too far ahead of this node's clock.
  [[nodiscard]] bool begin(Now now, const Link& link, Hlc behind);
  void resume(Now now, const Link& link);
  /// Called when all records up to a resume token have arrived. The entries that the peer has confirmed so
  /// far then stay confirmed if the link is lost.
  void on_resume_token() {
    if (!run_->ending) keep_confirmations();
  }
  /// Called when the peer restarts its scan. Values that it confirmed earlier may have been overwritten since.
  void on_scan_restarted();
  /// Called when the link is lost or the peer stops the stream. Keeps the resync if it has a resume token.
  void suspend(Now now);
  /// Abandons a suspended resync whose peer has not returned in time.
  void expire_if_due(Now now);
  void abandon();

  /// Called when all records have arrived. The caller must then call drop_some() at every Timer::resync.
  void begin_ending(CatchUp promised, Stamps kept_horizons);
  /// Keeps watermarks that arrive while the resync is ending, which are adopted with the promised ones.
  void advance_at_end(const Stamps& watermarks) {
    learn_stamps(run_->ending->promised.watermarks, watermarks);
  }
  struct Ended {
    LinkId with{};
    CatchUp promised;
  };
  /// Drops a bounded number of unconfirmed values. The last call ends the resync, and returns the promised
  /// watermarks, which the caller may now adopt.
  [[nodiscard]] std::optional<Ended> drop_some(Now now);

 private:
  struct Ending {
    CatchUp promised;
    Stamps kept_horizons;
    Hlc unsafe_up_to;       // Unconfirmed values up to this stamp are dropped.
    Hlc kept_unsafe_up_to;  // Kept values above this stamp stay.
    crdt::ScanPoint at{};
    std::uint64_t dropped = 0;  // Number of values dropped so far.
  };
  struct Run {
    Hello peer;  // A copy, since the link may be gone by the end.
    SteadyMs begun_at{};
    LinkId with{};                     // Empty while the resync is suspended.
    SteadyMs lost_at{};                // When the last link on which the resync made progress was lost.
    bool has_advanced = false;         // The current link has delivered a resume token.
    Hlc up_to;                         // The peer confirms the entries with stamps up to here.
    crdt::ConfirmingRanges confirmed;  // Tags of the entries confirmed before the last resume token.
    crdt::Confirming confirming{};     // Tag of the entries confirmed since the last resume token.
    std::optional<Ending> ending;
  };

  [[nodiscard]] bool is_suspended() const { return run_ && run_->with == LinkId{} && !run_->ending; }
  [[nodiscard]] Hlc settled(Now now) const;
  void keep_confirmations();
  void log_dropped(Now now, std::uint64_t values);

  Replica& replica_;
  std::optional<Run> run_;
  SteadyMs last_ended_at_{};
};

}  // namespace geolru::gossip
