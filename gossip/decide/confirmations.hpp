// gossip/decide/confirmations.hpp – waits until the neighbours have applied a write.
// Not thread-safe: the engine serialises all calls.
//
// Neighbours acknowledge a write to its writer in their heartbeats, so one prompt round of heartbeats confirms
// all writes that wait. A write of another node is confirmed by that node. A neighbour that does not
// acknowledge a write within `fetch_timeout` is skipped until it has done so.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "gossip/decide/election.hpp"

namespace geolru::gossip {

/// Identifies a call among those of all nodes.
struct Asker {
  LinkId link{};  ///< Zero for this node.
  CallId id{};

  [[nodiscard]] bool is_local() const { return link == LinkId{}; }
  friend bool operator==(const Asker&, const Asker&) = default;
};

class Confirmations : Component {
 public:
  Confirmations(Context& context, const Election& election) : Component{context}, election_{election} {}

  /// Begins a confirmation. Returns its result if there is nothing to wait for. Otherwise the result goes to
  /// take_ended() for a local asker, and into a message for a neighbour, who is not waited for itself.
  [[nodiscard]] std::optional<bool> begin(Now now, Asker asker, const Stamp& write);
  /// Waits for the result of a confirmation that the neighbour has begun for this node.
  void await_writer(Now now, CallId id, const Link& writer);
  void on_message(Now now, Link& link, const Confirmation& message);
  void schedule() { is_due_ = true; }
  /// Called after every input. Ends the confirmations that are complete or overdue.
  void update(Now now);

  [[nodiscard]] std::vector<Confirmed> take_ended() { return std::exchange(ended_, {}); }
  /// Returns true once when the neighbours should be asked for acknowledgements.
  [[nodiscard]] bool take_round_due() { return std::exchange(is_round_due_, false); }
  [[nodiscard]] std::string_view check() const {
    return waiters_.empty() || timers_.runs(Timer::confirmations) ? "" : "confirmations end";
  }

 private:
  struct Waiter {
    Asker asker;
    Hlc write;
    LinkId writer{};  // Zero if the write is this node's.
    SteadyMs give_up_at{};
  };

  [[nodiscard]] std::optional<bool> result_of(Now now, const Waiter& waiter);
  void end(const Asker& asker, bool is_everywhere);

  const Election& election_;
  std::vector<Waiter> waiters_;  // Invariant: about limits::atomic_calls_max at most.
  std::vector<Confirmed> ended_;
  PerLink<Hlc> missed_{links_};  // The last write that the neighbour did not acknowledge in time.
  bool has_missed_joining_ = false;
  bool is_due_ = false, is_round_due_ = false;
};

}  // namespace geolru::gossip
