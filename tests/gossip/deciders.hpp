// tests/gossip/deciders.hpp – a region of three engines that make atomic calls.
#pragma once

#include <algorithm>
#include <string>

#include "tests/gossip/sharing.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip::deciders {

using Action = crdt::Operation::Action;
using Condition = crdt::Operation::Condition;
using Node = Wires::Node;

inline crdt::Operation plus_one(std::string_view key) {
  return {.key = key, .action = Action::increment, .amount = 1, .ttl = hour, .keeps_expiry = true};
}

inline std::string value_of(const Decision& decision) {
  return decision.entry ? std::string{decision.entry->value()} : "-";
}

/// Three nodes of one region. `first` decides the key "k", `second` would be next, and `third` is the other.
struct Deciders : Region {
  Node &first = *ranked("k")[0], &second = *ranked("k")[1], &third = *ranked("k")[2];
  std::uint64_t last_id = 0;

  Deciders() : Region{3} {}

  CallId begin(Node& node, const crdt::Operation& operation, CallTerms terms = {}, CallId id = {}) {
    if (id == CallId{}) id = CallId{++last_id};
    std::erase_if(node.decisions, [&](const Decision& each) { return each.id == id; });
    wires.act(node, [&](Engine& engine, Now at) {
      if (auto decision = engine.decide(at, {id, operation, terms})) node.decisions.push_back(*decision);
    });
    return id;
  }
  static bool has_ended(const Node& node, CallId id) {
    return std::ranges::find(node.decisions, id, &Decision::id) != node.decisions.end();
  }
  Decision await(Node& node, CallId id) {
    REQUIRE(wires.run_until([&] { return has_ended(node, id); }, 10s));
    return *std::ranges::find(node.decisions, id, &Decision::id);
  }
  Decision call(Node& node, const crdt::Operation& operation, CallTerms terms = {}) {
    return await(node, begin(node, operation, terms));
  }
  bool confirm(Node& node, const Stamp& write) {
    std::optional<bool> result;
    node.confirmed.clear();
    wires.act(node, [&](Engine& engine, Now at) { result = engine.wait(at, CallId{++last_id}, {write}); });
    if (result) return *result;
    REQUIRE(wires.run_until([&] { return !node.confirmed.empty(); }, 10s));
    return node.confirmed.front().is_everywhere;
  }
  /// Begins calls of `caller` whose answers fill the send window of `first` several times over.
  std::vector<CallId> overfill_window_to(Node& caller) {
    const std::string value(200'000, 'v');
    call(first, {.key = "k", .action = Action::set, .value = value, .ttl = hour});
    wires.run(1s);
    wires.stall(first, caller);
    std::vector<CallId> ids(20);
    for (CallId& id : ids) id = begin(caller, {.key = "k", .action = Action::keep}, {.timeout = 1s});
    wires.run(20ms);
    return ids;
  }
  template <typename Work>
  Ms time_of(Work work) {
    const SteadyMs began = wires.steady;
    work();
    return wires.steady - began;
  }
};

}  // namespace geolru::gossip::deciders
