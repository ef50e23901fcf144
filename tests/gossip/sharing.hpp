// tests/gossip/sharing.hpp – some nodes of one region that share their keys and loads, for the tests of both.
#pragma once

#include "tests/gossip/helpers.hpp"

namespace geolru::gossip {

inline Setup sharing(Setup setup = {}) {
  setup.engine.copies = 1;
  return setup;
}

/// Some nodes of one region that share their keys and loads.
struct Region {
  Wires wires;
  std::vector<Wires::Node*> nodes;

  explicit Region(std::size_t count = 4, const Setup& first = {}) {
    std::vector<const Wires::Node*> seeds;
    for (std::size_t i = 0; i < count; ++i) {
      nodes.push_back(&wires.add(sharing(i == 0 ? first : joining(seeds))));
      seeds.push_back(nodes.back());
    }
    for (std::size_t i = 0; i < count; ++i) {
      for (std::size_t j = 0; j < i; ++j) settle(wires, *nodes[i], *nodes[j]);
    }
  }

  /// The nodes by rank for a key: the keeper first.
  std::vector<Wires::Node*> ranked(std::string_view key) {
    std::vector<crdt::Owners::Member> all;
    for (const Wires::Node* node : nodes)
      all.push_back({node->origin(), node->store->options().capacity_bytes});
    const crdt::Owners owners{all, nodes.front()->origin(), 1};
    std::vector<Wires::Node*> order;
    for (const Origin origin : owners.ranked(nodes.front()->store->hash(key), nodes.size()))
      order.push_back(
          *std::ranges::find(nodes, origin, [](const Wires::Node* node) { return node->origin(); }));
    return order;
  }
  std::optional<Claimed::Answer> answer(const Wires::Node& node) {
    if (node.claimed.empty()) return std::nullopt;
    return node.claimed.back().answer;
  }
  /// The loader of a node returns a value after a while.
  void load(Wires::Node& node, std::string_view key, std::string_view value, Ms takes = 50ms) {
    crdt::Load begun = node.store->begin_load(key, wires.wall(node));
    wires.run(takes);
    static_cast<void>(node.store->finish_load(std::move(begun), key, value, hour, wires.wall(node)));
    wires.act(node, [](Engine& engine, Now at) { engine.wake(at); });
    wires.end_claim(node, key, LoadResult::of(value));
  }
  std::uint64_t sum(std::uint64_t EngineStats::* counter) {
    std::uint64_t all = 0;
    for (const Wires::Node* node : nodes) all += node->stats().*counter;
    return all;
  }
};

}  // namespace geolru::gossip
