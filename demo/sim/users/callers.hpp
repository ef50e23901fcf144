// demo/sim/users/callers.hpp – what the simulated users of atomic calls and confirmations share. Not thread-safe.
#pragma once

#include "demo/sim/checkers/checker.hpp"
#include "lib/atomic/operations.hpp"

namespace geolru::sim {

using Action = crdt::Operation::Action;
using Condition = crdt::Operation::Condition;

[[nodiscard]] inline bool is_answer(const gossip::Decision& decision) {
  return decision.outcome < crdt::Outcome::unreachable;
}

/// Returns 0 for an absent entry, and -1 for one that is no number.
[[nodiscard]] inline std::int64_t number_in(const crdt::BlockRef& entry) {
  return entry ? crdt::parse_decimal(entry->value()).value_or(-1) : 0;
}

class Callers {
 public:
  using Then = std::function<void(const gossip::Decision&)>;

  /// `check` follows the words "the check" in the text of a violation.
  Callers(World& world, std::string check) : world_{world}, check_{std::move(check)} {}

  /// Returns true if a load balancer would send requests to the node.
  [[nodiscard]] bool may_call(NodeId node) {
    return world_.in_service(node) && world_.engine(node).is_ready(world_.now_at(node));
  }
  void call(NodeId node, const crdt::Operation& operation, const gossip::CallTerms& terms, const Then& then) {
    Process& process = world_.process(node);
    process.start<DecisionRequest>(then, gossip::CallRequest{process.next_id(), operation, terms});
  }
  /// Makes a set or an erase as the library does: on a member at once, and on a follower through its member.
  void write(NodeId node, const crdt::Operation& operation, const gossip::ForwardedCall& forwarded) {
    Process& process = world_.process(node);
    if (process.role().try_write(operation, forwarded)) return;
    process.start<DecisionRequest>([](const gossip::Decision&) {},
                                   gossip::CallRequest{process.next_id(), operation}, forwarded);
  }
  void confirm(NodeId node, const Stamp& write, const std::function<void(bool is_everywhere)>& then) {
    world_.process(node).start<WriteWait>(then, gossip::Wait{write});
  }
  /// Changes the TTL of an entry that a member holds.
  void touch(NodeId node, const std::string& key, Ms ttl) {
    world_.process(node).role().touch({.key = key, .action = Action::expire, .ttl = ttl}, Ms{0});
    world_.act(node, [](gossip::Engine&, gossip::Now) {});
  }

  [[noreturn]] void fail(const std::string& rule, NodeId node, const std::string& what) const {
    throw Violation(rule, "at " + std::to_string(world_.now().count()) + " us of the check " + check_ +
                              ", node " + world_.name(node) + "\n  " + what +
                              "\n  replay: geolru-sim --seed " + std::to_string(world_.seed()) +
                              " --with scripts=2");
  }

 private:
  World& world_;
  const std::string check_;
};

}  // namespace geolru::sim
