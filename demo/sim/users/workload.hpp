// demo/sim/users/workload.hpp – simulated users: each node's operations at their own times. Serialised.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "demo/sim/users/load_users.hpp"

namespace geolru::sim {

/// Draws 0 .. n-1, the i-th in proportion to 1 / (i + 1)^exponent.
class Zipf {
 public:
  Zipf(std::size_t n, double exponent);
  [[nodiscard]] std::size_t draw(Random& random) const;

 private:
  std::vector<double> cumulative_;
};

/// The mixed operations that a Faults asks for. With `tags`, further users of the same keys use tags,
/// refreshes, stale values and remembered empty results.
class MixedLoad {
 public:
  MixedLoad(World& world, LoadUsers& loads, const Faults& faults, Random& seeds);
  /// Starts the workload, or resumes it after stop().
  void run();
  void stop() {
    running_ = false;
    timers_.cancel();
  }

  [[nodiscard]] std::uint64_t loads_refused() const { return loads_refused_; }
  [[nodiscard]] std::uint64_t tag_erases() const { return tag_erases_; }

 private:
  /// Runs `operation` about `per_s` times a second, whenever the node is awake.
  void repeat(void (MixedLoad::*operation)(NodeId), NodeId node, unsigned per_s, Random& random);
  void operate(NodeId node);
  void use_attributes(NodeId node);
  /// Every node of a region loads the key at the same moment.
  void herd(NodeId first, const std::string& key);
  void read(NodeId node, const std::string& key);
  void end_load(NodeId node, LoadId load);
  /// Some nodes write and load one key within the time that clocks may be apart.
  void race(const std::string& key);
  /// Within that time, or an eighth of it.
  void soon(std::function<void()> what);
  [[nodiscard]] NodeId any_node() { return random_.below(world_.size()); }
  [[nodiscard]] std::string key();
  [[nodiscard]] std::size_t draw_bytes(Random& random) const;
  [[nodiscard]] std::string draw_tag();
  [[nodiscard]] SetOptions draw_options();

  World& world_;
  LoadUsers& loads_;
  const Faults faults_;
  Random random_, entry_random_;  // With a source of their own, attributes change no other draw.
  Zipf zipf_;
  bool running_ = false;
  Timers timers_{world_.events()};
  std::uint64_t operations_ = 0, loads_refused_ = 0, tag_erases_ = 0;
};

}  // namespace geolru::sim
