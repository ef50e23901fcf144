// tests/gossip/regions.hpp – a settled cluster of two regions on Wires, for tests of how it serves its users.
#pragma once

#include "tests/gossip/helpers.hpp"

namespace geolru::gossip {

struct TwoRegions {
  using Node = Wires::Node;

  /// Starts `size` nodes in each of the regions "eu" and "us", with `latency` between any two nodes.
  explicit TwoRegions(std::size_t size, Ms latency = 20ms, const Setup& common = {}) {
    wires.latency = latency;
    for (std::size_t i = 0; i < 2 * size; ++i) {
      const Setup setup = in_region(i < size ? "eu" : "us", common);
      Node& node = wires.add(i == 0 ? setup : joining({eu.front()}, setup));
      (i < size ? eu : us).push_back(&node);
    }
    wires.run(15s);
  }

  /// Returns the member of "us" through which the writes of `writer` enter that region.
  Node& ingress_of(const Node& writer) {
    return **std::ranges::find_if(us, [&](const Node* node) { return streams_to(writer, *node); });
  }
  /// Cuts `node` off from all others.
  void isolate(const Node& node) {
    for (const auto& other : wires.nodes()) {
      if (other.get() != &node) wires.cut(node, *other);
    }
  }

  Wires wires;
  std::vector<Node*> eu, us;
};

}  // namespace geolru::gossip
