// gossip/decide/atomic_call_router.hpp – sends each atomic call of this node to the key's decider (the node that
// executes such calls for the region), and ends the call with one Decision.
// Not thread-safe: the engine serialises all calls.
//
// A call takes effect at most once: it has one request under way at a time, and the request is sent again
// only if the decider answered that it did nothing. The exception is a call with `alone_if_unreachable` (the
// option to execute locally if no decider answers), whose request may also be repeated when no answer comes. It then
// takes effect twice only if another node executes the repetition; see RememberedAnswers.
//
// The request that ends a *hold* (hold.hpp) goes to the node that has granted it, even if that no longer decides the key.
//
// A *renewal* gives a session a new TTL. If its decider is silent for so long that the decider must catch up before it
// decides again (see MemberStallRecovery), the request expires, and this node executes the renewal like a touch.
//
// A *count* needs no decider, because concurrent counts merge. While its decider is late, this node executes it, unless
// the request was already sent.
//
// If the decider lacks the key's value, this node supplies or fetches the value. This node reports the value
// as lost only after every responsive peer has denied holding it.
#pragma once

#include <map>
#include <optional>

#include "gossip/decide/decider.hpp"
#include "gossip/fetch/fetcher.hpp"
#include "gossip/replication/streams/sender.hpp"
#include "gossip/wait/member_stall_recovery.hpp"

namespace geolru::gossip {

class AtomicCallRouter : Component {
 public:
  AtomicCallRouter(Context& context, Replica& replica, Sender& sender, Fetcher& fetcher,
                   const DeciderElection& election, Decider& decider, WriteWaiters& waiters,
                   const Lifecycle& lifecycle, const MemberStallRecovery& doubt)
      : Component{context},
        replica_{replica},
        sender_{sender},
        fetcher_{fetcher},
        election_{election},
        decider_{decider},
        waiters_{waiters},
        lifecycle_{lifecycle},
        doubt_{doubt} {}

  /// See Engine::decide().
  [[nodiscard]] std::optional<Decision> begin(Now now, const CallRequest& request);
  void on_answer(Now now, Link& link, const ReceivedDecideAnswer& answer);
  /// Called when a neighbour has given up its rank or says goodbye. It has answered every request that it
  /// executed, so the others may be asked again if the link closes.
  void on_withdrawn(const Link& link);
  /// Called when this node resumes after a stall. Restarts the calls' timeouts, because their answers may be
  /// waiting to be read.
  void on_stall(Now now) {
    for (auto& [id, call] : calls_) call.give_up_at = now.steady + call.terms.timeout;
  }
  /// Returns false if no call waits for this confirmation.
  bool on_confirmed(const Confirmed& confirmed);
  /// Called at Timer::calls, and with `has_changed` when links or deciders have changed.
  void review(Now now, bool has_changed);
  /// Takes the answers of this node's own decider, and the fetches that have ended.
  void take_results(Now now);

  [[nodiscard]] std::string_view check() const;

 private:
  /// What a call is waiting for. A call may enter each state several times, except the final `confirming`.
  enum class State : std::uint8_t {
    pausing,      ///< No decider is available. The call is retried at `since`, or when the deciders change.
    asking_self,  ///< The request went to this node's own Decider, which always answers.
    asking_neighbour,  ///< The request went to a neighbour. If the link closes, the outcome is unknown.
    asking_withdrawn,  ///< The asked neighbour has stopped deciding. If the link closes, the call is retried.
    /// This node is fetching the key's value, because it or the decider lacks it. The fetch began at `since`.
    fetching,
    /// The write succeeded. `decision` is held back until the neighbours have applied the write.
    confirming,
  };

  struct Call {
    SelfContainedOperation operation;
    crdt::KeyHash hash{};
    CallTerms terms;
    crdt::BlockRef copy;  // The key's value as the caller or a fetch saw it. The store may have evicted it.
    SteadyMs give_up_at{};

    State state = State::pausing;
    SteadyMs since{};                     // While the call is remote, when its request was sent.
    SteadyMs alone_at = SteadyMs::max();  // When a renewal next checks whether its decider is silent.
    LinkId asked{};                       // The link of the latest request, or zero if this node was asked.
    unsigned pauses = 0, fetches = 0;
    std::uint32_t uploaded = 0;  // Bytes of the operation's large value that the decider has received.
    // The version whose value the decider lacks. It is reported as lost if the fetch finds no holder.
    std::optional<crdt::Version> lacked = std::nullopt;
    // True if the call is held up by a missing value, here or at the decider, not by an unreachable decider.
    bool awaits_value = false;
    bool carries_value = false;  // The decider lacks the value, so requests carry it whatever its size.
    bool is_on_cell = false;     // The key holds a region's share of a count.
    bool is_renewal = false;
    bool seems_paused = false;  // The renewal's last check has found its decider silent for long enough.
    // A decider has answered without executing the call, so no short deadline applies.
    bool was_refused = false;
    bool is_repeated = false;            // A request has had no answer.
    std::optional<Origin> granter = {};  // The node that holds the key for this call.
    Hlc erases_as_of = {};               // When an erase that needs no value was sent.
    Decision decision = {};

    [[nodiscard]] bool has_copy_of(const crdt::Meta& record) const {
      return copy && copy->stamp() == record.stamp.hlc && copy->as_of() == record.as_of;
    }
    [[nodiscard]] bool is_remote() const {
      return state == State::asking_neighbour || state == State::asking_withdrawn;
    }
    /// Returns true if Timer::calls must end the call's wait. In the other states, this node's Decider,
    /// Fetcher or WriteWaiters ends the wait.
    [[nodiscard]] bool needs_timer() const { return state == State::pausing || is_remote(); }
  };
  /// A neighbour has left a request unanswered. That counts until the neighbour is heard again.
  struct Overdue {
    SteadyMs since;
    SteadyMs passed_from;  // Renewals go round the neighbour from this time.
  };
  struct Grant {
    Origin granter{};
    SteadyMs until;
  };
  using Table = std::map<CallId, Call>;

  [[nodiscard]] bool is_renewal(const CallRequest& request) const;
  [[nodiscard]] bool is_count(const Call& call) const;
  [[nodiscard]] bool passes_silent_decider(Now now, Call& call, const Link& link);
  [[nodiscard]] bool is_overdue(const Link& link);
  void note_overdue(Now now, const Link& link, Ms until_passed);
  [[nodiscard]] static bool only_holds(const Call& call);
  [[nodiscard]] Link* link_to_granter(const Call& call) const;
  void note_grant(Now now, CallId id, const Call& call);
  void ask(Now now, Table::iterator call);
  void send(Now now, Table::iterator call, Link& link);
  [[nodiscard]] std::optional<crdt::Outgoing> own_record(Now now, const Call& call) const;
  void pause(Now now, Call& call);
  void retry(Now now, Table::iterator call);
  void take(Now now, Table::iterator call, Decision decision);
  void supply(Now now, Table::iterator call, crdt::Version lacked);
  void fetch(Now now, Table::iterator call, std::optional<crdt::Version> lacked);
  void on_fetched(Now now, Table::iterator call, const FetchEnded& ended);
  void abandon_hold(Now now, Table::iterator call, Decision decision);
  void erase_alone(Now now, Table::iterator call);
  void give_up(Now now, Table::iterator call, Outcome outcome);
  void finish(Table::iterator call, Decision decision);

  Replica& replica_;
  Sender& sender_;
  Fetcher& fetcher_;
  const DeciderElection& election_;
  Decider& decider_;
  WriteWaiters& waiters_;
  const Lifecycle& lifecycle_;
  const MemberStallRecovery& doubt_;
  Table calls_;                     // Invariant: at most limits::atomic_calls_max.
  std::map<CallId, Grant> grants_;  // The holds of this node's callers, until their next requests.
  PerLink<std::optional<Overdue>> overdue_{links_};
  std::optional<CallId> beginning_;  // The call that begin() is working on, and its result.
  std::optional<Decision> immediate_;
};

}  // namespace geolru::gossip
