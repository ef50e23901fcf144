// gossip/decide/decider.hpp – executes the atomic calls on the keys that this node decides, for itself and
// for its neighbours. Not thread-safe: the engine serialises all calls.
//
// When a caller loses a compare-and-swap, the decider reserves the key for that caller's next attempt. Other
// requests for the key wait in the order of their arrival, so a slow or distant caller cannot starve.
// Requests also wait while the decider fetches a value that a caller could not find.
//
// A caller may also ask for a hold (hold.hpp). Its next request ends the hold, and is executed here even if the key is
// passing to another decider.
//
// No message carries a large value whole. A neighbour must first fetch a large entry, and it sends a large
// new value in parts. The key stays reserved for that neighbour while either transfer progresses.
#pragma once

#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "gossip/decide/hold.hpp"
#include "gossip/decide/remembered_answers.hpp"
#include "gossip/fetch/fetcher.hpp"
#include "gossip/wait/member_stall_recovery.hpp"
#include "gossip/wait/waiters.hpp"

namespace geolru::gossip {

/// A decider tells waiting callers at this interval that their requests are still queued.
inline constexpr Ms queue_notice_interval{100};

/// Merges a neighbour's record of a key, also into a stub of the same version. Returns false if the record's
/// stamp is too far ahead.
bool merge_record(Now now, crdt::StoreCore& store, Replica& replica, const Link& link,
                  const crdt::Incoming& record);

class Decider : Component {
 public:
  Decider(Context& context, Replica& replica, LargeValueTransfers& transfers, Fetcher& fetcher,
          DeciderElection& election, WriteWaiters& waiters, const Lifecycle& lifecycle,
          const MemberStallRecovery& doubt)
      : Component{context},
        replica_{replica},
        transfers_{transfers},
        fetcher_{fetcher},
        election_{election},
        waiters_{waiters},
        lifecycle_{lifecycle},
        doubt_{doubt} {}

  struct Request {
    Asker asker;
    Origin process{};  ///< The asker's node, unless that is this one.
    Manner manner = {};
    bool confirms = false;
    crdt::BlockRef copy = {};             ///< The key's value, for use if the store has only its stub.
    SteadyMs deadline = SteadyMs::max();  ///< After this time, the caller may have timed out.
    Stamp held = {};                      ///< The stamp of the large value that the caller already has.
    Stamp known = {};                     ///< The stamp of the small value that the caller already has.
    /// For a large value that is sent in parts: its total size (otherwise 0), and the offset of this part.
    std::uint32_t large_bytes = 0, offset = 0;
  };
  /// Executes, queues or refuses an operation. Each answer to a local asker goes to take_answers().
  void submit(Now now, const Request& request, const crdt::Operation& operation);
  /// Executes a local call at once, whoever decides its key.
  void submit_alone(Now now, const Request& request, const crdt::Operation& operation) {
    answer(request.asker, execute(now, request, operation).decision);
  }
  void on_request(Now now, Link& link, const ReceivedDecideRequest& request);
  /// Called when a fetch that begin_fetch() started has ended. Such fetches have the id zero.
  void on_fetched(Now now, const FetchEnded& ended);
  /// Called at Timer::reservations.
  void on_tick(Now now);

  [[nodiscard]] std::vector<Decision> take_answers() { return std::exchange(answers_, {}); }
  [[nodiscard]] std::string_view check() const {
    return reservations_.empty() || timers_.runs(Timer::reservations) ? "" : "reservations end";
  }

 private:
  struct Queued {
    Request request;
    SelfContainedOperation operation;
  };
  struct Reservation {
    Asker holder;  // The call for which the key is reserved. Empty while the decider fetches the value.
    SteadyMs until{};
    std::deque<Queued> queue;
    Outcome last = Outcome::moved;  // The outcome that was last sent to `holder`.
    Ms patience{};                  // How long the key stays reserved for the holder's next request.
    std::string upload;             // The parts of the holder's large value that have arrived.
    std::optional<Hold> hold;

    /// Returns true if `next`, the outcome of the holder's latest request, is progress rather than a lost
    /// race. Progress is another uploaded part, or the first conflict after the holder had to fetch a large
    /// value.
    [[nodiscard]] bool is_advanced_by(Outcome next) const {
      return next == Outcome::more || (next == Outcome::conflict && last == Outcome::too_large);
    }
  };
  /// The result of executing one request: the answer, and the reservation that the caller needs next.
  struct Step {
    Decision decision;
    // If set, the key is reserved this long for the caller's next request.
    std::optional<Ms> patience = std::nullopt;
    std::string upload = {};
    bool omits_value = false;                 // The caller has the value that the key now has.
    std::optional<Hold> hold = std::nullopt;  // If set, the reservation is this hold.
  };
  using Reservations = std::map<crdt::KeyHash, Reservation>;

  [[nodiscard]] bool may_decide(crdt::KeyHash hash, std::string_view key) const;
  [[nodiscard]] bool is_holder(Now now, crdt::KeyHash hash, const Request& request) const;
  [[nodiscard]] bool repeats_answer(Now now, const Request& request);
  void serve_holder(Now now, Reservations::iterator reservation, const Request& request,
                    const crdt::Operation& operation);
  [[nodiscard]] Step execute(Now now, const Request& request, crdt::Operation operation,
                             std::string upload = {}, const Hold* hold = nullptr);
  void plan_reservation(Now now, const Request& request, Step& step) const;
  void on_written(Now now, const Request& request, Decision& decision);
  [[nodiscard]] bool accepts_part(const Request& request, const std::string& upload) const;
  [[nodiscard]] bool begin_fetch(Now now, crdt::KeyHash hash, const Request& request,
                                 const crdt::Operation& operation);
  void notify_queued(Now now, Request& request);
  void enqueue(Now now, Reservation& reservation, const Request& request, const crdt::Operation& operation);
  void reserve(Now now, Reservations::iterator reservation, const Asker& holder, Step step);
  void pass_on(Now now, Reservations::iterator reservation);
  void answer(const Asker& asker, Decision decision, bool omits_value = false);

  Replica& replica_;
  LargeValueTransfers& transfers_;
  Fetcher& fetcher_;
  DeciderElection& election_;
  WriteWaiters& waiters_;
  const Lifecycle& lifecycle_;
  const MemberStallRecovery& doubt_;
  Reservations reservations_;  // Invariant: at most limits::atomic_calls_max.
  // For each call whose reservation expired before its retry, that reservation's length. Cleared when full.
  std::map<std::pair<LinkId, CallId>, Ms> lapsed_;
  std::size_t queued_bytes_ = 0;
  SteadyMs noticed_at_{};  // When the queued callers were last told that they still wait.
  std::vector<Decision> answers_;
  RememberedAnswers remembered_;
};

}  // namespace geolru::gossip
