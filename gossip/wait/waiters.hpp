// gossip/wait/waiters.hpp – the table of all callers and neighbours that wait until a write has arrived
// somewhere. Not thread-safe: the engine serialises all calls.
//
// Watermarks answer every such question, and they travel in heartbeats. So a waiter only asks for prompt
// heartbeats, and asks again because a message may be lost with its link. Waiters with the same question form
// a queue in the order of their writes. One request serves a whole queue, and a heartbeat examines only its
// front.
//
// waiters.cpp keeps the table, and waiters_peers.cpp exchanges its messages.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "gossip/wait/confirmations.hpp"

namespace geolru::gossip {

/// Identifies a call among those of all nodes.
struct Asker {
  LinkId link{};  ///< Zero stands for this node.
  CallId id{};
  [[nodiscard]] bool is_local() const { return link == LinkId{}; }
  friend bool operator==(const Asker&, const Asker&) = default;
};

class Waiters : Component {
 public:
  Waiters(Context& context, const ClusterState& cluster, Replication& replication,
          Confirmations& confirmations)
      : Component{context}, cluster_{cluster}, replication_{replication}, confirmations_{confirmations} {}

  /// Begins a wait. Returns its result if there is nothing to wait for. Otherwise the result goes to
  /// take_ended() for a local asker, and into a message for a neighbour.
  [[nodiscard]] std::optional<bool> begin(Now now, Asker asker, const Wait& wait);
  /// Waits for the result of a confirmation that the neighbour has begun for this node.
  void await_writer(Now now, CallId id, const Link& writer);
  /// Runs the last step of a confirmation, which waits for this node's own followers. Returns like begin().
  [[nodiscard]] std::optional<bool> await_followers(Asker asker, bool is_everywhere);
  [[nodiscard]] std::vector<Confirmed> take_ended() { return std::exchange(ended_, {}); }

  void on_message(Now now, Link& link, const Confirmation& message);
  void on_message(Now now, Link& link, const WatermarkRequest& request);
  void on_message(Now now, Link& link, const Acknowledgements& message);
  /// Called after the acknowledgements of a heartbeat were recorded.
  void on_heartbeat(const Link& link);
  /// Called before a leaving peer's link closes. Relays the peer's last watermark, since no later round will.
  void on_peer_leaving(Now now, const Link& link);

  void schedule() { is_due_ = true; }
  /// Called after every input. Ends the waits that are complete or overdue, and sends the requests that are
  /// due.
  void update(Now now);

  /// See the methods of the same names in engine.hpp.
  [[nodiscard]] bool has_applied(Now now, const Stamp& write) const;
  [[nodiscard]] Acknowledged acknowledged(const Stamp& write) const;
  [[nodiscard]] std::string_view check() const {
    return queues_.empty() || timers_.runs(Timer::waiters) ? "" : "waits end";
  }

 private:
  /// The first three are the goals of a Wait.
  enum class Goal : std::uint8_t {
    confirmed,
    acknowledged,
    applied,
    delegated,  // The writer runs the confirmation. The queue is keyed by call id instead of stamp.
    noticed,    // This node's followers must apply a Barrier epoch. The queue is keyed by epoch.
    relayed,    // A neighbour waits for the watermark of a writer whose stream this node relays.
    reported,   // A neighbour is told of each acknowledgement of this node's write.
  };
  struct Question {
    Goal goal{};
    Origin writer{};
    LinkId link{};  // The link leads to the asking neighbour, or with Goal::delegated to the writer.
    Acknowledged wanted = {};
    bool has_skipped = false;  // With Goal::noticed, the confirmation has already skipped a neighbour.
    friend auto operator<=>(const Question&, const Question&) = default;
  };
  struct Waiter {
    CallId id{};
    SteadyMs give_up_at{};
    unsigned rounds = 0;  // Counts the intervals of `confirmation_retry` in which the write was asked for.
    SteadyMs next_round_at{};
  };
  struct Queue {
    std::multimap<Hlc, Waiter> waiters;
    SteadyMs ask_at{}, review_at = SteadyMs::max();
  };
  struct PeerState {
    Hlc acknowledged;  // The peer had acknowledged this node's writes up to here at its last heartbeat.
    Stamps reported;   // For each member, the stamp up to which it has acknowledged the peer's writes.
  };
  /// The heartbeats that the queues have asked for during one update.
  struct Round {
    Hlc of_neighbours;  // The neighbours that lack this write are asked to acknowledge it.
    bool of_all = false, has_answers = false;
  };

  bool add(const Question& question, Hlc write, const Waiter& waiter);
  [[nodiscard]] std::optional<bool> result_of(Now now, const Question& question, Hlc write, bool is_overdue);
  void review(Now now, const Question& question, Queue& queue);
  void end(const Question& question, CallId id, bool result);

  void ask(const Question& question, Hlc write);
  void request_watermark(const Stamp& write);
  void send_watermark(const Link& link);
  void send(Link& link, const Message& message);
  void begin_round(Now now);

  const ClusterState& cluster_;
  Replication& replication_;
  Confirmations& confirmations_;
  std::map<Question, Queue> queues_;
  std::size_t size_ = 0;  // Counts the waiters of all queues.
  std::vector<Confirmed> ended_;
  PerLink<PeerState> peers_{links_};
  Round round_;
  std::uint64_t progress_ = 0;  // Changes when a watermark has risen or spare copies have arrived.
  bool is_due_ = false;
};

}  // namespace geolru::gossip
