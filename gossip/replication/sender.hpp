// gossip/replication/sender.hpp – the outbound half of links: a peer is caught up by a walk through the store, then it is streamed every
// change, and told up to where it holds them all. Serialised by the engine.
// sender_walks.cpp catches up, sender.cpp streams, sender_closes.cpp closes.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "gossip/cluster/ownership.hpp"
#include "gossip/link/context.hpp"
#include "gossip/replication/batch.hpp"
#include "gossip/replication/digests.hpp"
#include "gossip/replication/sender_state.hpp"

namespace geolru::gossip {

class Sender : Component {
 public:
  Sender(Context& context, Digests& digests, Replica& replica, Watermarks& watermarks,
         const ClockWatch& clock_watch, Ownership& ownership)
      : Component{context},
        digests_{digests},
        replica_{replica},
        watermarks_{watermarks},
        clock_watch_{clock_watch},
        ownership_{ownership} {}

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
  /// Called when the peer acknowledges more of this node's writes.
  void on_ack(const Link& link) { streams_[link].refusals = 0; }
  /// Called when the peer echoes the heartbeat that was sent at `sent_at`, and so has read everything before it.
  void on_pong(Now now, Link& link, SteadyMs sent_at);
  /// Called every round. Retries a refused stream, and stops waiting for a digest that does not come.
  void on_tick(Now now, Link& link);
  /// Called when records have arrived that must be relayed.
  void schedule_relay() { is_relay_due_ = true; }
  /// Sends those records. Returns false if there were none.
  bool relay_if_due(Now now);
  /// Returns true while the link has records or a heartbeat left to send.
  [[nodiscard]] bool is_draining(const Link& link) const;
  /// Returns true until the peer has answered the last anti-entropy push.
  [[nodiscard]] bool awaits_push_answer(const Link& link) const {
    return pushes_[link].pushed_at.has_value();
  }
  [[nodiscard]] const crdt::RingCursor& cursor(const Link& link) const { return streams_[link].cursor; }
  [[nodiscard]] const HeldBack& held_back(const Link& link) const { return streams_[link].held; }
  /// Wakes this node when the peer admits the first record that is held back, as far as its clock is known now.
  void await_held(Now now, const Link& link);
  /// The link is gone. Its peer goes on holding what it has taken.
  void forget(Now now, Link& link);
  /// This node begins a new life.
  void start_over() { taken_by_peer_.clear(); }

  // -- Catch-ups -------------------------------------------------------------------------------------

  /// Sends what the peer has not closed, from its mark on; and up to `resync_up_to` everything that is held, if that is not zero.
  void start_catch_up(Now now, Link& link, Hlc resync_up_to, bool is_push,
                      const ResumeToken& resume_token = {});
  /// The peer's digest allows to offer it something: what lags there, and nobody else may stream.
  void consider_push(Now now, Link& link);
  /// Called when the peer requests a catch-up or a resync.
  void on_catch_up_request(Now now, Link& link, Hlc resync_up_to, const ResumeToken& resume_token);

  // -- Closes ----------------------------------------------------------------------------------------

  /// Closes up to now, on all links. `answer`: peers are to acknowledge at once.
  void begin_round(Now now, bool answer);
  /// Makes the next round send this link a watermark, even if nothing has changed.
  void request_watermark(const Link& link);
  /// Every round closes, as this node leaves.
  void leave() { is_leaving_ = true; }
  void send_heartbeat(Now now, Link& link, Heartbeat heartbeat);
  /// The peer has told by a fresh digest where it stands.
  void on_report(Now now, Link& link);
  /// From now on what arrives from this peer is passed on.
  void begin_relaying(const Link& from);

 private:
  /// The header of a message of records.
  struct RecordsHeader {
    bool resync = false;
    bool late = false;
    bool is_paced = false;  // Counts against the link's CatchUpWindow.
    ResumeToken resume_token;
  };
  struct Round {
    Hlc at;
    std::vector<std::uint64_t> heads;
    std::uint64_t changes = 0;  // ever made, as the heads count them
    Stamps watermarks;          // of this node and of those it relays
  };
  /// The writes that a peer holds, over whatever links they came.
  struct Taken {
    Stamps up_to;          // of offers
    OrphanWrites orphans;  // over the last link, since that was lost
    SteadyMs at{};
  };

  void end_stream(Link& link);
  void pump_live(Now now, Link& link);
  [[nodiscard]] bool begin_pass(Link& link);
  [[nodiscard]] bool drain_pass(Now now, Link& link);
  [[nodiscard]] Batch drain_batch(Link& link, crdt::Changes which);
  [[nodiscard]] Batch* find_batch(const Link& link, crdt::Changes which, std::size_t& next);
  void send_batch(Now now, Link& link, Batch& batch);
  [[nodiscard]] const Frame& frame_of(Frame& frame, std::vector<crdt::Outgoing>& records);
  void send_records(Now now, Link& link, std::vector<crdt::Outgoing>& records, RecordsHeader header);
  void send_frame(Now now, Link& link, const Frame& frame, std::span<const crdt::Outgoing> records);
  [[nodiscard]] std::optional<Hlc> admitted_by(Now now, const Link& link) const;
  void hold_back(Now now, Link& link, std::vector<crdt::Outgoing>& records);
  void release_held(Now now, Link& link);

  void skip_changes(Link& link);
  void review_early(Now now, Link& link);
  void pump_early(Now now, Link& link);

  void abandon_scan(Link& link);
  void pump_scan(Now now, Link& link);
  void finish_scan(Now now, Link& link);
  void note_orphans(Now now, Link& link);
  void leave_out_orphans(const Link& link, Stamps& held_there);
  void keep_orphans(Now now, Link& link);
  void recall_orphans(Link& link);
  void note_push(Now now, Link& link);
  void note_pushed(Now now, Link& link);
  [[nodiscard]] bool takes_push(const Link& link) const;
  void leave_out_pushed(const Link& link, Stamps& held_there);
  [[nodiscard]] Taken& taken_by(Now now, Origin peer);

  void acknowledge(Now now, Link& link);
  void heartbeat_in_turn(Now now, Link& link, Heartbeat heartbeat);
  void send_round_heartbeat(Now now, Link& link, Stamps watermarks);
  void request_report(Now now, Link& link);
  [[nodiscard]] Hlc unsafe_beyond(const Link& link, Hlc own);
  [[nodiscard]] Stamps relayed_watermarks() const;
  [[nodiscard]] bool hold_back_uncovered(Link& link, Stamps& watermarks);

  Digests& digests_;
  Replica& replica_;
  Watermarks& watermarks_;
  const ClockWatch& clock_watch_;
  Ownership& ownership_;
  bool is_leaving_ = false;
  Round round_;
  std::vector<Batch> batches_;        // of the pumping of all links that is under way
  std::vector<std::uint64_t> heads_;  // when it began
  bool pumps_all_ = false;
  bool pump_due_ = false;             // some have more to say than the changes since all were last pumped
  std::uint64_t pumped_changes_ = 0;  // ever made when they were
  std::uint64_t changes_found_ = 0;   // then, since the time before
  std::size_t scan_looks_ = 0;        // slots that all walks have looked at since the last pump_all() began
  std::map<Origin, Taken> taken_by_peer_;
  bool is_relay_due_ = false;  // Records have arrived that must be relayed.
  PerLink<OutboundStream> streams_{links_};
  PerLink<WatermarkState> heartbeats_{links_};
  PerLink<CatchUpScan> scans_{links_};
  PerLink<AntiEntropyState> pushes_{links_};
};

}  // namespace geolru::gossip
