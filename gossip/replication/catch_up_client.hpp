// gossip/replication/catch_up_client.hpp – gets this node caught up: it asks one peer after another for what it may lack, and resyncs with one where
// others have forgotten that. Serialised by the engine.
#pragma once

#include <map>
#include <optional>

#include "gossip/link/context.hpp"
#include "gossip/replication/sender.hpp"

namespace geolru::gossip {

/// A catch-up as the node that is caught up knows it. It may go on over another link with the same sender.
struct CatchUp {
  std::uint32_t stream = 0;
  bool resync = false;
  bool relayed = false;      // Its records were passed on.
  Stamps watermarks;         // promised when it first began: its end closes them
  Stamps first_gc_horizons;  // the sender's then: the end of a resync closes them, too,
  Stamps gc_horizons;        // and takes over those of each time that it went on
  ResumeToken resume_token;  // the sender's, of the last records that were all taken
  SteadyMs lost_at{};        // when it last lost a link by which something had come
};

class CatchUpClient : Component {
 public:
  CatchUpClient(Context& context, Digests& digests, Replica& replica, const Watermarks& watermarks,
                Sender& sender)
      : Component{context}, digests_{digests}, replica_{replica}, watermarks_{watermarks}, sender_{sender} {}

  /// Something was learned that may let this node ask.
  void hasten() { is_due_ = true; }
  /// Asks whom there is to ask, if that is due.
  void review(Now now);
  void request(Now now, Link& link, Request what);
  /// There is room now for the ask that was owed.
  void request_again(Now now, Link& link);
  /// This node has been caught up once in this life.
  [[nodiscard]] bool ever_caught_up() const { return ever_caught_up_; }
  /// Called every gossip round. Sends a random peer this node's digest, which invites an anti-entropy push.
  void gossip(Now now);

  // -- The catch-up under way ------------------------------------------------------------------------

  /// The peer's digest says that a stream begins, or that it has stopped.
  void on_begin(Link& link, const Digest& digest);
  void on_stopped(Now now, Link& link, const Digest& digest);
  /// Called when the peer starts or ceases to stream to this node, or to use it as its ingress.
  void on_role_changed(Now now, Link& link);
  /// Called when records of the peer's stream arrive.
  void on_records(Now now, const Link& link) { requests_[link].progress_at = now.steady; }
  /// Returns the catch-up that is under way on this stream, if any.
  [[nodiscard]] std::optional<CatchUp> catch_up_of(const Link& link, std::uint32_t stream) const {
    const std::optional<CatchUp>& current = requests_[link].current;
    return current && current->stream == stream ? current : std::nullopt;
  }
  /// Returns true while the peer sends this node a catch-up.
  [[nodiscard]] bool is_receiving(const Link& link) const {
    return requests_[link].current && requests_[link].current->stream == link.streams.announced_stream();
  }
  /// Called when the end of a catch-up does not count, and when it does.
  void discard_catch_up(const Link& link) { requests_[link].current.reset(); }
  void on_end_accepted(const Link& link) {
    requests_[link].current = requests_[link].resumed_from = std::nullopt;
  }
  /// All of these records were taken.
  void note_resume_token(Link& link, const ReceivedRecords& received);
  /// The records have all come, and were passed on or were not.
  void complete_catch_up(Now now, Link& link, bool is_relayed);
  /// The link is gone.
  void forget(Now now, Link& link);
  /// A new life: nothing goes on.
  void start_over();
  /// … and it holds nothing.
  void start_from_nothing() { ever_caught_up_ = false; }

  // -- The resync under way --------------------------------------------------------------------------

  [[nodiscard]] bool resyncs_with(const Link& link) const { return resync_ && resync_->with == link.id; }
  [[nodiscard]] bool ends_resync_with(const Link& link) const {
    return resyncs_with(link) && resync_->ending;
  }
  /// Records of the resync are confirmed by this.
  [[nodiscard]] crdt::Confirming confirming() const { return resync_->confirming; }
  /// All has come: what nobody confirmed goes, and then its closes are true.
  void begin_ending(Now now, CatchUp promised, std::uint32_t stream);
  /// Closes that came meanwhile.
  void advance_at_end(const Stamps& watermarks) { learn_stamps(resync_->ending->watermarks, watermarks); }
  /// Empty, or the invariant that does not hold.
  [[nodiscard]] std::string_view check() const {
    return !resync_ || !resync_->ending || timers_.runs(Timer::resync) ? std::string_view{}
                                                                       : "a resync that ends goes on";
  }
  /// Some at a time, since there may be millions; nothing is closed before all of it is gone.
  void drop_some_unconfirmed(Now now);

 private:
  /// The state of the requests to one peer.
  struct CatchUpRequest {
    std::uint32_t count = 0;               // Number of requests sent.
    SteadyMs progress_at{};                // Time of the last request, or of the last records.
    SteadyMs not_before{};                 // Earliest time of the next request.
    std::optional<SteadyMs> stopped_at;    // When the peer last stopped a stream.
    std::optional<SteadyMs> behind_since;  // Since when this node is behind the peer's GC horizons.
    unsigned resyncs = 0;                  // Number of resyncs with the peer since then.
    std::optional<SteadyMs> deferred_at;   // Since when the request waits for the catch-up from another peer.
    std::optional<CatchUp> resumed_from;   // The catch-up that the last request asked to resume.
    std::optional<CatchUp> current;        // The catch-up that is under way.
  };

  struct Resync {
    Origin peer = Origin::none;
    std::string peer_name, peer_region;  // For the log, since the link may be gone by the end.
    SteadyMs begun_at{};
    LinkId with{};         // none: the link was lost
    SteadyMs lost_at{};    // when it last lost a link by which something had come
    bool gets_on = false;  // Something has come by this link.
    Hlc up_to;             // how far the peer confirms
    crdt::ConfirmingRanges confirmed;
    crdt::Confirming confirming{};  // since the last mark
    struct Ending {
      std::uint32_t stream = 0;
      Stamps watermarks, gc_horizons;
      Hlc doubt;  // of these floors
      crdt::ScanPoint at;
      std::uint64_t dropped = 0;  // Number of values dropped so far.
    };
    std::optional<Ending> ending;  // Invariant: Timer::resync is due while there is one.
  };

  [[nodiscard]] bool wants_no_push(Now now, const Link& link) const;
  void consider_requests(Now now);
  [[nodiscard]] bool may_hear_from_others(const Link& forgetful) const;
  [[nodiscard]] bool lacks_much(const Link& link) const;
  [[nodiscard]] bool awaits_another(Now now, const Link& link) const;
  [[nodiscard]] bool is_deferred(Now now, Link& link, bool is_served);
  void send_request(Now now, Link& link, Request what);
  void keep_catch_up(Now now, Link& link);
  void begin_resync(Now now, Link& link, Hlc behind);
  [[nodiscard]] Hlc settled(Now now) const;
  void resume_resync(Now now, Link& link);
  [[nodiscard]] bool awaits_resync_with(const Link& link) const;
  void log_dropped(Now now, std::uint64_t values);
  void confirm_up_to_token();
  void forget_confirmed();
  void suspend_resync(Now now);
  void review_suspended_resync(Now now);
  void abandon_resync();

  Digests& digests_;
  Replica& replica_;
  const Watermarks& watermarks_;
  Sender& sender_;
  bool is_due_ = false;
  bool ever_caught_up_ = false;
  SteadyMs much_asked_at_{};           // when a peer was last asked for much
  SteadyMs resynced_at_{};             // when the last resync ended
  std::map<Origin, CatchUp> cut_off_;  // by sender: they lost their links, and go on from their marks
  std::optional<Resync> resync_;
  PerLink<CatchUpRequest> requests_{links_};
};

}  // namespace geolru::gossip
