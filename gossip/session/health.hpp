// gossip/session/health.hpp – decides whether this node is ready to serve, and lists problems for operators.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <optional>

#include "gossip/cluster/clock_watch.hpp"
#include "gossip/cluster/freshness.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class HealthMonitor : Component {
 public:
  HealthMonitor(Context& context, Now now, const ClockWatch& clock_watch, const Freshness& freshness)
      : Component{context},
        clock_watch_{clock_watch},
        freshness_{freshness},
        is_ready_{options_.seeds.empty()},
        served_at_{now.steady} {}

  void on_caught_up() { is_ready_ = true; }
  /// Called when this node has first pulled its share of the keys.
  void on_warm() { was_warm_ = true; }
  [[nodiscard]] bool was_warm() const { return was_warm_; }
  /// Called when a peer may have begun or ceased to stream to this node.
  void on_streams_changed(Now now);
  /// Called when a seed does not resolve or cannot be connected to.
  void on_seed_failed(const Words& reason) { seed_failure_ = reason; }
  void on_refusal(Now now, const Words& reason) { refusal_ = {now.steady, reason}; }

  /// Returns true once this node has copied a peer's data. Also returns true if no peer has sent it writes
  /// for `connect_timeout`, so that an isolated node still starts serving.
  [[nodiscard]] bool is_ready(Now now) const {
    return is_ready_ || (!is_served_ && now.steady - served_at_ >= options_.connect_timeout);
  }
  [[nodiscard]] Health report(Now now) const;

 private:
  struct Refusal {
    SteadyMs at{};
    Words reason;
  };

  void add_link_problems(Now now, std::vector<Problem>& problems) const;
  void add_clock_problems(std::vector<Problem>& problems) const;
  void add_member_problems(Now now, std::vector<Problem>& problems) const;

  const ClockWatch& clock_watch_;
  const Freshness& freshness_;
  bool is_ready_;
  bool was_warm_ = false;
  bool is_served_ = false;  // True if some peer streams to this node, or is about to.
  SteadyMs served_at_;      // Time at which a peer last streamed to this node, or at which the node started.
  std::optional<Words> seed_failure_;
  std::optional<Refusal> refusal_;
};

}  // namespace geolru::gossip
