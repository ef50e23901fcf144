// gossip/asker.hpp – gets this node caught up: it asks one peer after another for what it may lack, and resyncs with one where
// others have forgotten that. Serialised by the engine.
#pragma once

#include <map>
#include <optional>

#include "gossip/sender.hpp"

namespace geolru::gossip {

class Asker {
 public:
  Asker(Digests& digests, Replica& replica, const Knowledge& knowledge, Links& links, Sender& sender,
        Outbox& outbox, Timers& timers, EngineStats& stats)
      : digests_{digests},
        replica_{replica},
        store_{replica.store()},
        knowledge_{knowledge},
        links_{links},
        sender_{sender},
        outbox_{outbox},
        timers_{timers},
        stats_{stats} {}

  /// Something was learned that may let this node ask.
  void hasten() { is_due_ = true; }
  /// Asks whom there is to ask, if that is due.
  void review(Now now);
  void ask(Now now, Link& link, Ask what);
  /// There is room now for the ask that was owed.
  void ask_again(Now now, Link& link);
  /// This node has been caught up once in this life.
  [[nodiscard]] bool ever_caught_up() const { return ever_caught_up_; }
  /// An offer by this peer would be in vain: its catch-up is to go on from a mark, or another peer sends the same.
  [[nodiscard]] bool wants_no_offer(Now now, const Link& link) const;

  // -- The catch-up under way ------------------------------------------------------------------------

  /// The peer's digest says that a stream begins, or that it has stopped.
  void on_begin(Link& link, const Digest& digest);
  void on_stopped(Now now, Link& link, const Digest& digest);
  /// All of these records were taken.
  void note_mark(Link& link, const ReceivedRecords& received);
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
  void close_at_end(const Stamps& closes) { learn_stamps(resync_->ending->closes, closes); }
  /// Empty, or the invariant that does not hold.
  [[nodiscard]] std::string_view check() const {
    return !resync_ || !resync_->ending || timers_.runs(Timer::resync) ? std::string_view{}
                                                                       : "a resync that ends goes on";
  }
  /// Some at a time, since there may be millions; nothing is closed before all of it is gone.
  void drop_some_unconfirmed(Now now);

 private:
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
      Stamps closes, floors;
      Hlc doubt;  // of these floors
      crdt::ScanPoint at;
      std::uint64_t dropped = 0;  // Number of values dropped so far.
    };
    std::optional<Ending> ending;  // Invariant: Timer::resync is due while there is one.
  };

  void consider_asking(Now now);
  [[nodiscard]] bool may_hear_from_others(const Link& forgetful) const;
  [[nodiscard]] bool lacks_much(const Link& link) const;
  [[nodiscard]] bool awaits_another(Now now, const Link& link) const;
  [[nodiscard]] bool is_put_off(Now now, Link& link, bool is_served);
  void send_ask(Now now, Link& link, Ask what);
  void keep_catch_up(Now now, Link& link);
  void begin_resync(Now now, Link& link, Hlc behind);
  [[nodiscard]] Hlc settled(Now now) const;
  void go_on_with_resync(Now now, Link& link);
  [[nodiscard]] bool awaits_resync_with(const Link& link) const;
  void log_dropped(Now now, std::uint64_t values);
  void confirm_marked();
  void forget_confirmed();
  void suspend_resync(Now now);
  void review_suspended_resync(Now now);
  void abandon_resync();

  Digests& digests_;
  Replica& replica_;
  crdt::Store& store_;
  const Knowledge& knowledge_;
  Links& links_;
  Sender& sender_;
  Outbox& outbox_;
  Timers& timers_;
  EngineStats& stats_;
  bool is_due_ = false;
  bool ever_caught_up_ = false;
  SteadyMs much_asked_at_{};           // when a peer was last asked for much
  SteadyMs resynced_at_{};             // when the last resync ended
  std::map<Origin, CatchUp> cut_off_;  // by sender: they lost their links, and go on from their marks
  std::optional<Resync> resync_;
};

}  // namespace geolru::gossip
