// demo/sim/callers.hpp – makes atomic calls, confirmations and fetches on simulated nodes, and passes each
// result to the user who waits for it. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "demo/sim/world.hpp"

namespace geolru::sim {

[[nodiscard]] inline bool is_answer(const gossip::Decision& decision) {
  return decision.outcome < crdt::Outcome::unreachable;
}

/// Returns 0 for an absent entry, and -1 for one that is no number.
[[nodiscard]] inline std::int64_t number_in(const crdt::BlockRef& entry) {
  return entry ? crdt::parse_decimal(entry->value()).value_or(-1) : 0;
}

class Callers final : public Watcher {
 public:
  using Then = std::function<void(const gossip::Decision&)>;

  /// `check` names the check in the text of a violation.
  Callers(World& world, std::uint64_t seed, std::string check);

  /// Returns true if a load balancer would send requests to the node.
  [[nodiscard]] bool may_call(NodeId node);
  /// Calls `then` in an event of its own, which may change the world. A zero `id` stands for a new one.
  void call(NodeId node, const crdt::Operation& operation, const gossip::CallTerms& terms, Then then,
            gossip::CallId id = {});
  void call(NodeId node, const gossip::CallRequest& request, Then then, const gossip::Errand& errand = {});
  [[nodiscard]] gossip::CallId next_id() { return gossip::CallId{++last_id_}; }
  [[nodiscard]] bool has_open_calls() const {
    return !calls_.empty() || !confirmations_.empty() || !fetches_.empty();
  }
  /// Called when a node stops. Drops its unfinished calls without running their callbacks.
  void abandon(NodeId node);
  /// Calls `then` at the moment of the result, so it must not change the world.
  void confirm(NodeId node, const Stamp& write, std::function<void(bool is_everywhere)> then);
  /// Reads a key like Cache::fetch. `then` gets null for a miss, and must not change the world.
  void fetch(NodeId node, const std::string& key, gossip::Reach reach,
             std::function<void(const crdt::BlockRef&)> then);
  /// Changes the TTL of an entry that the node holds, like Cache::touch.
  void touch(NodeId node, const std::string& key, Ms ttl);

  [[noreturn]] void fail(const std::string& rule, NodeId node, const std::string& what) const;

 private:
  void decided(NodeId node, const gossip::Output& output) override;
  [[nodiscard]] bool sees_followers() const override { return true; }

  World& world_;
  const std::uint64_t seed_;
  const std::string check_;
  std::uint64_t last_id_ = 0;
  std::map<gossip::CallId, Then> calls_;
  std::map<gossip::CallId, std::function<void(bool)>> confirmations_;
  std::map<gossip::FetchId, std::function<void(const crdt::BlockRef&)>> fetches_;
  std::map<std::uint64_t, NodeId> open_;  // The node of each call, confirmation and fetch above.
};

}  // namespace geolru::sim
