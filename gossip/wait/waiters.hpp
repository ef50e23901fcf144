// gossip/wait/waiters.hpp – the table of the local callers and the neighbours that wait until a write has
// reached certain nodes. Not thread-safe: the engine serialises all calls.
//
// Watermarks show whether a write has arrived, and heartbeats carry them. So a waiter only requests prompt
// heartbeats, and repeats the request because a message may be lost with its link. Waiters with the same
// condition (a Question) form a queue, ordered by the stamps of their writes. One request serves a whole
// queue, and after a heartbeat only the front of each queue is examined.
//
// waiters.cpp keeps the table, and waiters_peers.cpp exchanges its messages.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "gossip/replication/replication.hpp"
#include "gossip/wait/write_confirmations.hpp"

namespace geolru::gossip {

/// Identifies a call by the node that made it and by that node's id for the call.
struct Asker {
  LinkId link{};  ///< The link to the calling node, or zero if the call is local.
  CallId id{};
  [[nodiscard]] bool is_local() const { return link == LinkId{}; }
  friend bool operator==(const Asker&, const Asker&) = default;
};

class WriteWaiters : Component {
 public:
  WriteWaiters(Context& context, const ClusterState& cluster, Replication& replication,
               WriteConfirmations& confirmations)
      : Component{context}, cluster_{cluster}, replication_{replication}, confirmations_{confirmations} {}

  /// Begins a wait, and returns its result if that is known at once. Otherwise returns nullopt. A local
  /// caller then gets the result from take_ended(), and a neighbour gets it in a message.
  [[nodiscard]] std::optional<bool> begin(Now now, Asker asker, const Wait& wait);
  /// Begins to confirm a write of this node. Returns false if there is nothing to wait for.
  [[nodiscard]] bool begin_confirming(Now now, Asker asker, Stamp write) {
    return !begin(now, asker, {write}).has_value();
  }
  /// Makes the local call `id` wait until the neighbour `writer` reports that its write is confirmed.
  void await_writer(Now now, CallId id, const Link& writer);
  /// Runs the last step of confirming a write: waits until this node's followers have applied all
  /// invalidations so far. `is_everywhere` is false if an earlier step skipped a neighbour. Returns like
  /// begin().
  [[nodiscard]] std::optional<bool> await_followers(Asker asker, bool is_everywhere);
  [[nodiscard]] std::vector<Confirmed> take_ended() { return std::exchange(ended_, {}); }
  /// Returns true if the local call `id` is waiting. Takes linear time.
  [[nodiscard]] bool contains(CallId id) const;

  void on_message(Now now, Link& link, const Confirmation& message);
  void on_message(Now now, Link& link, const WatermarkRequest& request);
  void on_message(Now now, Link& link, const Acknowledgements& message);
  /// Called when `writer` says that it is still working on the local call `id`.
  void on_prolonged(Now now, const Link& writer, CallId id);
  /// See WriteConfirmations::note_unanswered().
  void on_unanswered(const Link& link, SteadyMs since) { confirmations_.note_unanswered(link, since); }
  /// Called for each heartbeat from the peer, after `link.progress` has recorded its acknowledgements.
  void on_heartbeat(const Link& link);
  /// Called before a leaving peer's link closes. If this node relays the peer's writes, it sends the peer's
  /// last watermark to the neighbours now, because later heartbeats will not carry that watermark.
  void on_peer_leaving(Now now, const Link& link);

  void schedule() { is_due_ = true; }
  /// Ends the waits that are complete or overdue, and notes the heartbeats that the others need.
  /// The engine calls this after each event that it handles.
  void update(Now now);
  [[nodiscard]] bool has_round() const {
    return round_.of_all || round_.has_answers || !round_.of_neighbours.is_zero();
  }
  /// Sends the heartbeats that `update` has noted, and requests the peers' answers. The engine calls this once
  /// in each turn of the event loop, so all messages of that turn share one round.
  void begin_round(Now now);

  [[nodiscard]] Acknowledged acknowledged(const Stamp& write) const;
  [[nodiscard]] std::string_view check() const {
    return queues_.empty() || timers_.runs(Timer::waiters) ? "" : "waits end";
  }

 private:
  /// What a waiter waits for. The first three enumerators equal those of Wait::Goal.
  enum class Goal : std::uint8_t {
    confirmed,
    acknowledged,
    applied,
    copied,     // A neighbour must have the large value of a write that is otherwise confirmed.
    delegated,  // A neighbour must confirm its own write. The queue's keys are call ids, not stamps.
    noticed,  // This node's followers must apply invalidations. The queue's keys are InvalidationBarrier epochs.
    relayed,   // A neighbour waits for the watermark of a writer whose stream this node relays.
    reported,  // A neighbour wants a report whenever a peer acknowledges a write of this node.
  };
  struct Question {
    Goal goal{};
    Origin writer{};
    // The link to the neighbour that waits, or zero for a local caller. With Goal::delegated, the link to the
    // neighbour that made the write.
    LinkId link{};
    Acknowledged wanted = {};
    bool has_skipped = false;  // An earlier step of the confirmation has skipped a neighbour.
    friend auto operator<=>(const Question&, const Question&) = default;
  };
  struct Waiter {
    CallId id{};
    SteadyMs give_up_at{};
    SteadyMs counts_from{};  // With Goal::copied, only later chunks prolong the wait.
    unsigned rounds = 0;     // Number of `confirmation_retry` intervals in which this wait was pending.
    SteadyMs next_round_at{};
  };
  struct Queue {
    std::multimap<Hlc, Waiter> waiters;
    SteadyMs ask_at{}, review_at = SteadyMs::max();
  };
  struct PeerState {
    Hlc acknowledged;  // The result of received_by(), as of the peer's last heartbeat.
    Stamps reported;   // The peer's report of how far each member has acknowledged the peer's writes.
  };
  /// The heartbeats that the queues have asked for since the last round.
  struct Round {
    Hlc of_neighbours;  // Asks each neighbour that has not acknowledged this stamp for a heartbeat.
    bool of_all = false, has_answers = false;
  };

  bool add(const Question& question, Hlc write, const Waiter& waiter);
  [[nodiscard]] std::optional<bool> result_of(Now now, const Question& question, Hlc write, bool is_overdue);
  [[nodiscard]] std::optional<bool> await_copy(Now now, Asker asker, Hlc write, bool is_everywhere);
  [[nodiscard]] SteadyMs prolong(Now now, Asker asker);
  [[nodiscard]] bool is_transferring(Now now, const Link& link) const;
  [[nodiscard]] bool lacks_copy(Now now, Hlc write, LinkId asker, std::optional<SteadyMs> since = {}) const;
  void review(Now now, const Question& question, Queue& queue);
  [[nodiscard]] Hlc received_by(const Link& link) const;
  [[nodiscard]] bool may_lack_value(const Stamp& write) const;
  void end(const Question& question, CallId id, bool result);

  void ask(const Question& question, Hlc write);
  void request_watermark(const Stamp& write);
  void send_watermark(const Link& link);
  void send(Link& link, const Message& message) {
    if (outbox_.can_send(link, Priority::control)) outbox_.send(link, message);
  }

  const ClusterState& cluster_;
  Replication& replication_;
  WriteConfirmations& confirmations_;
  std::map<Question, Queue> queues_;
  std::size_t size_ = 0;  // Counts the waiters of all queues.
  std::vector<Confirmed> ended_;
  PerLink<PeerState> peers_{links_};
  Round round_;
  // The sum, at the last update(), of three counters that rise when a watermark changes, when SpareCopyConfirmer
  // ends a scan, and when followers apply invalidations. If the sum has changed, a wait may have ended.
  std::uint64_t progress_ = 0;
  bool is_due_ = false;
};

}  // namespace geolru::gossip
