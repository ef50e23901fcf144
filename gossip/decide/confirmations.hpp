// gossip/decide/confirmations.hpp – waits until the neighbours have applied a write.
// Not thread-safe: the engine serialises all calls.
//
// Neighbours acknowledge a write to its writer in their heartbeats, so one prompt round of heartbeats confirms
// all writes that wait. A write of another node is confirmed by that node. A neighbour that does not
// acknowledge a write within `fetch_timeout` is skipped until it has done so. One that is joining is not waited
// for; see Admission.
#pragma once

#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "gossip/decide/admission.hpp"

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
  Confirmations(Context& context, Election& election, const Admission& admission)
      : Component{context}, election_{election}, admission_{admission} {}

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
  /// Returns the newest waiting write, once, when the neighbours that lack it should be asked. Otherwise zero.
  [[nodiscard]] Hlc take_awaited() { return std::exchange(awaited_, {}); }
  void add_to(Health& health, Now now) const;
  [[nodiscard]] std::string_view check() const {
    return waiters_.empty() || timers_.runs(Timer::confirmations) ? "" : "confirmations end";
  }

 private:
  struct Waiter {
    Asker asker;
    Hlc write;
    LinkId writer{};  // Zero if the write is this node's.
    SteadyMs give_up_at{};
    unsigned rounds = 0;  // The intervals of `confirmation_retry` in which this node has asked for the write.
    SteadyMs next_round_at{};
  };
  /// The times at which a neighbour has held up confirmations.
  struct Lateness {
    static constexpr std::size_t times_reported = 5;

    Hlc write;  // It is late again only once it has acknowledged this write.
    std::size_t count = 0;
    std::array<SteadyMs, times_reported> times{};  // A ring.
  };

  [[nodiscard]] std::optional<bool> result_of(Now now, const Waiter& waiter);
  [[nodiscard]] bool is_awaited(const Link& link, const Waiter& waiter) const;
  void note_late(Now now, const Waiter& waiter);
  void end(const Asker& asker, bool is_everywhere);

  Election& election_;
  const Admission& admission_;
  std::vector<Waiter> waiters_;  // Invariant: about limits::atomic_calls_max at most.
  std::vector<Confirmed> ended_;
  PerLink<Hlc> missed_{links_};  // The last write that the neighbour did not acknowledge in time.
  PerLink<Lateness> lateness_{links_};
  Hlc awaited_;
  bool has_missed_joining_ = false;
  bool is_due_ = false;
};

}  // namespace geolru::gossip
