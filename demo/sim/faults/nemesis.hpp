// demo/sim/faults/nemesis.hpp – makes go wrong in a World what a Faults asks for, and heals it. Serialised.
#pragma once

#include <vector>

#include "demo/sim/faults/faults.hpp"
#include "demo/sim/world/world.hpp"

namespace geolru::sim {

class Nemesis {
 public:
  Nemesis(World& world, const Faults& faults, std::uint64_t seed);

  void run();
  /// Ends all faults: links, nodes, pauses, readers and clocks are well from here on; links may be
  /// short-lived.
  void heal();

  /// Returns the name of each kind of fault, and how often it has struck.
  [[nodiscard]] const Tally& tally() const { return tally_; }

 private:
  /// What a fault strikes. The last three need zones, several regions, and followers.
  enum class Target { node, cluster, zone, region, follower_links };
  struct Kind {
    const char* name;
    unsigned Faults::* per_minute;
    Target target;
    void (*strike)(Nemesis&);
  };
  static const std::vector<Kind> kinds;

  void next(std::size_t kind);
  void reset_connection();
  void pause(NodeId node, Ms most);
  void read_slowly(NodeId node);
  void cut(bool both_ways);
  void cut_region();
  void stop(NodeId node, bool politely);
  void harm_disk(NodeId node);
  void shut_down_all();
  void lose_zone();
  void deploy_to_next_node();
  void drain_and_stop(NodeId node);
  void set_clock(NodeId node);
  void step_and_back();
  void freeze_one(NodeId node);
  void delay_one_way();
  void write_many(NodeId node);
  void shorten_links(NodeId node);
  void isolate_follower();
  void strand_member();
  void cut_for(Us time, NodeId from, NodeId to);
  [[nodiscard]] NodeId any_member() { return random_.below(world_.size()); }
  [[nodiscard]] NodeId any_node() { return random_.below(nodes()); }
  [[nodiscard]] std::size_t nodes() const { return world_.size_with_followers(); }
  [[nodiscard]] Us up_to(Ms max) {
    return Us{1 + static_cast<std::int64_t>(random_.below(static_cast<std::uint64_t>(Us{max}.count())))};
  }

  World& world_;
  const Faults faults_;
  Random random_;
  Random disks_{faults_.seed ^ 0xd15c};
  Timers timers_{world_.events()};  // heal() cancels all that is scheduled.
  Tally tally_;                     // In the order of `kinds`.
};

}  // namespace geolru::sim
