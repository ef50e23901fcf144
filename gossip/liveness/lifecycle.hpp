// gossip/liveness/lifecycle.hpp – how far this member has come in its start and in its departure. Neither ever goes
// back, and a departure can begin at any stage of the start. Not thread-safe: the engine serialises all calls.
#pragma once

#include <set>

#include "gossip/link/context.hpp"

namespace geolru::gossip {

class Lifecycle : Component {
 public:
  Lifecycle(Context& context, Now now) : Component{context}, started_at_{now.steady} {}

  void become_copied() { start_ = std::max(start_, Start::copied); }
  /// Called once every neighbour waits for this node when it confirms a write, or that wait has timed out.
  void become_admitted() { start_ = Start::admitted; }
  /// Called when a ready node has pulled its share of the keys.
  void become_warm() { is_warm_ = true; }
  void begin_dismissing() { exit_ = Exit::dismissing; }
  void begin_leaving() { exit_ = Exit::leaving; }
  void begin_closing() { exit_ = Exit::closing; }

  /// Called when a peer may have begun or ceased to stream to this node.
  void on_streams_changed(Now now) {
    if (has_copied(now)) return become_copied();
    const auto streams = [](const Link& link) { return link.roles.peer_role() != Role::none; };
    if (std::exchange(is_served_, links_.any_established(streams))) served_at_ = now.steady;
  }
  void on_resolved(const std::string& name) { unresolved_seeds_.erase(name); }
  /// While restored values are withheld, even a node without seeds joins, because its former peers may dial it.
  void set_withholding(bool withholds) { withholds_ = withholds; }
  /// Called after every input. A later dial can make is_joining() true again, but not the two waits below.
  void end_waits(Now now) {
    awaits_joining_ = awaits_joining_ && is_joining(now);
    awaits_copy_ = awaits_copy_ && awaits_joining_ && (start_ == Start::copying || withholds_);
  }

  /// Returns Health::ready. Admission is no longer required once `connect_timeout` has passed since the start.
  [[nodiscard]] bool is_ready(Now now) const {
    return has_copied(now) && (!needs_admission() || is_overdue(now));
  }
  /// Returns Health::joining, which is false if all seeds have failed and no connection is under way.
  [[nodiscard]] bool is_joining(Now now) const {
    return (needs_admission() || withholds_) && !is_leaving() && !is_overdue(now) &&
           (options_.seeds.empty() || !unresolved_seeds_.empty() || !links_.empty());
  }
  /// Returns true while confirmations wait for this node to join.
  [[nodiscard]] bool awaits_joining() const { return awaits_joining_; }
  /// Returns true while this node decides no atomic call, because its data is still to come.
  [[nodiscard]] bool awaits_copy() const { return awaits_copy_; }
  [[nodiscard]] bool is_admitted() const { return start_ == Start::admitted; }
  [[nodiscard]] bool is_warm() const { return is_warm_; }
  /// A member first dismisses its followers, then leaves by delivering its last writes, and then closes its links.
  [[nodiscard]] bool is_dismissing() const { return exit_ >= Exit::dismissing; }
  [[nodiscard]] bool is_leaving() const { return exit_ >= Exit::leaving; }
  [[nodiscard]] bool is_closing() const { return exit_ == Exit::closing; }

 private:
  enum class Start : std::uint8_t { copying, copied, admitted };
  enum class Exit : std::uint8_t { staying, dismissing, leaving, closing };

  /// An isolated node gives up its copy once no peer has streamed to it for `connect_timeout`.
  [[nodiscard]] bool has_copied(Now now) const {
    return start_ >= Start::copied || (!is_served_ && now.steady - served_at_ >= options_.connect_timeout);
  }
  [[nodiscard]] bool needs_admission() const { return !is_admitted() && !options_.seeds.empty(); }
  [[nodiscard]] bool is_overdue(Now now) const {
    return now.steady - started_at_ >= options_.connect_timeout;
  }

  Start start_ = options_.seeds.empty() ? Start::copied : Start::copying;
  Exit exit_ = Exit::staying;
  bool is_warm_ = false, withholds_ = false, awaits_joining_ = true, awaits_copy_ = true;
  bool is_served_ = false;  // True if some peer streams to this node, or is about to.
  const SteadyMs started_at_;
  SteadyMs served_at_ = started_at_;
  std::set<std::string> unresolved_seeds_{options_.seeds.begin(), options_.seeds.end()};
};

}  // namespace geolru::gossip
