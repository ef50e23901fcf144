// gossip/sender.hpp – the outbound half of links: a peer is caught up by a walk through the store, then it is streamed every
// change, and told up to where it holds them all. Serialised by the engine.
// sender_walks.cpp catches up, sender.cpp streams, sender_closes.cpp closes.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "gossip/digests.hpp"
#include "gossip/keeping.hpp"
#include "gossip/step.hpp"
#include "gossip/timers.hpp"

namespace geolru::gossip {

class Sender {
 public:
  Sender(Digests& digests, Replica& replica, Knowledge& knowledge, const ClockWatch& clock_watch,
         Links& links, Keeping& keeping, Outbox& outbox, Timers& timers, EngineStats& stats)
      : digests_{digests},
        replica_{replica},
        store_{replica.store()},
        knowledge_{knowledge},
        clock_watch_{clock_watch},
        links_{links},
        keeping_{keeping},
        outbox_{outbox},
        timers_{timers},
        stats_{stats} {}

  // -- Changes ---------------------------------------------------------------------------------------

  /// Sends a link what it has room for.
  void pump(Now now, Link& link);
  /// Sends all links what was changed since this was last called, or what has become due.
  void pump_all(Now now);
  /// The next pump_all() looks at all links, whether anything was changed or not.
  void hasten() { pump_due_ = true; }
  /// Changes that the last pump_all() found.
  [[nodiscard]] std::uint64_t changes_found() const { return changes_found_; }
  /// Called when the handshake is complete and the link's role is set.
  void on_established(Now now, Link& link);
  /// Called when the peer reports how much it has read.
  void on_receipt(Now now, Link& link, const Receipt& receipt);
  /// The peer is to ask anew.
  void stop_stream(Now now, Link& link);
  void send_stopped(Now now, Link& link);
  /// No change is streamed any more. The end of the catch-up before is sent all the same, where it waits for the peer's
  /// clock: the peer may resync by it, and waits for nothing else.
  void end_live(Link& link);
  void on_refused(Now now, Link& link, const Refused& refused);
  /// Wakes this node when the peer admits the first record that is held back, as far as its clock is known now.
  void await_held(Now now, const Link& link);
  /// The link is gone. Its peer goes on holding what it has taken.
  void forget(Now now, Link& link);
  /// This node begins a new life.
  void start_over() { taken_by_peer_.clear(); }

  // -- Catch-ups -------------------------------------------------------------------------------------

  /// Sends what the peer has not closed, from its mark on; and up to `resync_up_to` everything that is held, if that is not zero.
  void start_catch_up(Now now, Link& link, Hlc resync_up_to, bool by_anti_entropy, const Mark& mark = {});
  /// The peer's digest allows to offer it something: what lags there, and nobody else may stream.
  void consider_offer(Now now, Link& link);
  /// The peer has taken all of the last offer.
  void note_offered(Now now, Link& link);

  // -- Closes ----------------------------------------------------------------------------------------

  /// Closes up to now, on all links. `answer`: peers are to acknowledge at once.
  void begin_round(Now now, bool answer);
  /// Makes the next round send this link a watermark, even if nothing has changed.
  static void request_watermark(Link& link) {
    link.closed_at = SteadyMs{};
    link.closed_changes = 0;
  }
  /// Every round closes, as this node leaves.
  void leave() { is_leaving_ = true; }
  void send_close(Now now, Link& link, Close close);
  /// The peer has told by a fresh digest where it stands.
  void on_report(Now now, Link& link);
  /// From now on what arrives from this peer is passed on.
  void begin_relaying(const Link& from);

 private:
  /// The header of a message of records.
  struct Batch {
    bool resync = false;
    bool late = false;
    bool is_paced = false;  // Counts against the link's CatchUpWindow.
    Mark mark;
  };
  struct Round {
    Hlc at;
    std::vector<std::uint64_t> heads;
    std::uint64_t changes = 0;  // ever made, as the heads count them
    Stamps closes;              // of this node and of those it relays
  };
  /// The writes that a peer holds, over whatever links they came.
  struct Taken {
    Stamps up_to;  // of offers
    Tails tails;   // over the last link, since that was lost
    SteadyMs at{};
  };

  void end_stream(Link& link);
  void pump_live(Now now, Link& link);
  [[nodiscard]] bool begin_pass(Link& link);
  [[nodiscard]] bool drain_pass(Now now, Link& link);
  [[nodiscard]] Step drain_step(Link& link, crdt::Changes which);
  [[nodiscard]] Step* find_step(const Link& link, crdt::Changes which, std::size_t& next);
  void send_step(Now now, Link& link, Step& step);
  [[nodiscard]] const Frame& frame_of(Frame& frame, std::vector<crdt::Outgoing>& records);
  void send_records(Now now, Link& link, std::vector<crdt::Outgoing>& records, Batch batch);
  void send_frame(Now now, Link& link, const Frame& frame, std::span<const crdt::Outgoing> records);
  [[nodiscard]] std::optional<Hlc> admitted_by(Now now, const Link& link) const;
  void hold_back(Now now, Link& link, std::vector<crdt::Outgoing>& records);
  void release_held(Now now, Link& link);

  void skip_changes(Link& link) const;
  void review_early(Now now, Link& link);
  void pump_early(Now now, Link& link);

  void abandon_walk(Link& link);
  void pump_walk(Now now, Link& link);
  void finish_walk(Now now, Link& link);
  void note_tails(Now now, Link& link);
  void leave_out_tails(const Link& link, Stamps& held_there);
  void keep_tails(Now now, Link& link);
  void recall_tails(Link& link);
  static void note_offer(Now now, Link& link);
  void leave_out_offered(const Link& link, Stamps& held_there);
  [[nodiscard]] Taken& taken_by(Now now, Origin peer);

  void acknowledge(Now now, Link& link);
  void close_in_turn(Now now, Link& link, Close close);
  void send_round_close(Now now, Link& link, Stamps closes);
  void ask_for_report(Now now, Link& link);
  [[nodiscard]] Hlc danger_beyond(const Link& link, Hlc own);
  [[nodiscard]] Stamps relayed_closes() const;
  [[nodiscard]] bool hold_back_uncovered(Link& link, Stamps& closes) const;

  Digests& digests_;
  Replica& replica_;
  crdt::Store& store_;
  Knowledge& knowledge_;
  const ClockWatch& clock_watch_;
  Links& links_;
  Keeping& keeping_;
  Outbox& outbox_;
  Timers& timers_;
  EngineStats& stats_;
  bool is_leaving_ = false;
  Round round_;
  std::vector<Step> steps_;           // of the pumping of all links that is under way
  std::vector<std::uint64_t> heads_;  // when it began
  bool pumps_all_ = false;
  bool pump_due_ = false;             // some have more to say than the changes since all were last pumped
  std::uint64_t pumped_changes_ = 0;  // ever made when they were
  std::uint64_t changes_found_ = 0;   // then, since the time before
  std::size_t walk_looks_ = 0;        // slots that all walks have looked at since the last pump_all() began
  std::map<Origin, Taken> taken_by_peer_;
};

}  // namespace geolru::gossip
