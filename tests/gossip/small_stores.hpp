// tests/gossip/small_stores.hpp – a cluster of members that are short of room for stubs.
#pragma once

#include "tests/gossip/helpers.hpp"

namespace geolru::gossip::small_stores {

using Node = Wires::Node;

/// A node with room for 50 stubs.
inline Setup small(const std::string& region, std::size_t reserve = std::size_t{1} << 20) {
  Setup setup = in_region(region);
  setup.store.stub_slots = 50;
  setup.store.stub_age_min = 0ms;
  setup.store.reserve_bytes = reserve;
  return setup;
}

struct Cluster {
  Wires wires;
  int erased = 0;

  /// Runs the engines, and sweeps the stores as their owners do.
  void run(Ms span) {
    for (Ms done{}; done < span; done += 500ms) {
      wires.run(500ms);
      for (const auto& node : wires.nodes()) node->store->sweep(10'000, wires.wall(*node));
    }
  }
  /// All in one turn of the loop, as a thread does that is faster than the network.
  void at_once(Node& node, int count, const std::function<void(int)>& write) {
    for (int i = 0; i < count; ++i) write(i);
    wires.act(node, [](Engine& engine, Now now) { engine.wake(now); });
  }
  void erase_many(Node& node) {
    at_once(node, 3'000,
            [&](int) { node.store->erase("gone" + std::to_string(erased++), wires.wall(node)); });
  }
  /// Writes 100 values, more than a small node can confirm in a resync.
  void write_values(Node& node) {
    for (int i = 0; i < 100; ++i) wires.set(node, "value" + std::to_string(i), "v");
    run(1s);
  }
  static std::size_t reserve_of(const Node& node) { return node.store->stats().reserve_bytes; }
  static std::size_t values_of(const Node& node) { return node.store->stats().live; }
};

}  // namespace geolru::gossip::small_stores
