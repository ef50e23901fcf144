// gossip/session/health.hpp – decides whether this node is ready to serve, and lists problems for operators.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "gossip/cluster/cluster_state.hpp"

namespace geolru::gossip {

class HealthMonitor : Component {
 public:
  HealthMonitor(Context& context, Now now, const ClusterState& cluster)
      : Component{context},
        cluster_{cluster},
        has_copied_{options_.seeds.empty()},
        is_admitted_{has_copied_},
        served_at_{now.steady},
        started_at_{now.steady},
        unresolved_seeds_{options_.seeds.begin(), options_.seeds.end()} {}

  void on_caught_up() { has_copied_ = true; }
  /// Called once this node is admitted: every neighbour now waits for it when confirming a write.
  void on_admitted() { is_admitted_ = true; }
  /// Called when this node has first pulled its share of the keys.
  void on_warm() { was_warm_ = true; }
  [[nodiscard]] bool was_warm() const { return was_warm_; }
  /// Called when a peer may have begun or ceased to stream to this node.
  void on_streams_changed(Now now);
  /// Called when the look-up of a name has ended, with or without addresses.
  void on_resolved(const std::string& name) { unresolved_seeds_.erase(name); }
  /// Called when a seed does not resolve or cannot be connected to.
  void on_seed_failed(const Words& reason) { seed_failure_ = reason; }
  /// Called when a dial of a seed fails. Only the latest dial of an address says whether it refuses this node.
  void on_dial_failed(Now now, const Address& seed, bool were_credentials_refused);
  void on_refusal(Now now, const Words& reason) { refusal_ = {now.steady, reason}; }

  /// Returns true once this node has copied a peer's data and its neighbours have admitted it. Admission is
  /// no longer required once `connect_timeout` has passed since the start.
  [[nodiscard]] bool is_ready(Now now) const { return has_copied(now) && (is_admitted_ || is_overdue(now)); }
  /// Returns the value of Health::joining. `withholds_snapshot` is true while the values restored from a
  /// snapshot are hidden until a peer confirms them. During that time even a node without seeds counts as
  /// joining, because its former peers may dial it.
  [[nodiscard]] bool is_joining(Now now, bool withholds_snapshot) const {
    return (!has_copied_ || !is_admitted_ || withholds_snapshot) && may_wait(now);
  }
  /// Like is_joining(), but returns false if this node has its data and only waits for on_admitted().
  [[nodiscard]] bool is_copying(Now now, bool withholds_snapshot) const {
    return (!has_copied_ || withholds_snapshot) && may_wait(now);
  }
  [[nodiscard]] Health report(Now now) const;

 private:
  struct Refusal {
    SteadyMs at{};
    Words reason;
  };

  /// Returns true once a catch-up has completed. Also returns true once no peer has streamed to this node for
  /// `connect_timeout`, so that an isolated node still becomes ready.
  [[nodiscard]] bool has_copied(Now now) const {
    return has_copied_ || (!is_served_ && now.steady - served_at_ >= options_.connect_timeout);
  }
  [[nodiscard]] bool is_overdue(Now now) const {
    return now.steady - started_at_ >= options_.connect_timeout;
  }
  /// Returns false once joining has timed out, or if all seeds have failed and no connection is under way.
  [[nodiscard]] bool may_wait(Now now) const {
    return !is_overdue(now) && (options_.seeds.empty() || !unresolved_seeds_.empty() || !links_.empty());
  }
  void add_link_problems(Now now, std::vector<Problem>& problems) const;
  void add_clock_problems(std::vector<Problem>& problems) const;
  void add_member_problems(Now now, std::vector<Problem>& problems) const;

  const ClusterState& cluster_;
  bool has_copied_, is_admitted_;
  bool was_warm_ = false;
  bool is_served_ = false;  // True if some peer streams to this node, or is about to.
  SteadyMs served_at_;      // Time at which a peer last streamed to this node, or at which the node started.
  const SteadyMs started_at_;
  std::set<std::string> unresolved_seeds_;  // The seeds whose first look-up has not ended.
  std::optional<Words> seed_failure_;
  std::optional<Refusal> refusal_;
  std::optional<std::pair<Address, SteadyMs>>
      tls_refusal_;  // The seed whose TLS handshake failed last, and when.
};

}  // namespace geolru::gossip
