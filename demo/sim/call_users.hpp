// demo/sim/call_users.hpp – simulated users of atomic calls, touches and confirmed writes, who check what they
// are told. Not thread-safe.
//
// These promises hold under all faults:
//   Once       No increment takes effect twice.
//   Undo       No node serves a session, however it was touched or changed, after it has applied its erase.
//   Confirmed  Once a write is confirmed, no linked neighbour serves an older value.
// These hold for the calls that begin after `calm_down`, while nodes only join, drain, leave and evict:
//   Atomic     The calls on a counter or a token are linearizable within their region.
//   Answers    Every call gets an answer, and no swap is starved.
//   First TTL  A counter that is created in several regions, and then given a TTL, has a TTL.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "demo/sim/random.hpp"
#include "demo/sim/world.hpp"

namespace geolru::sim {

class CallUsers final : public Watcher {
 public:
  /// With `fills`, the users also write so many other keys that small nodes evict.
  CallUsers(World& world, std::uint64_t seed, bool fills);

  void run();
  void stop() { ++round_; }
  void calm_down();
  /// Called when the users have stopped and the cluster has had time to agree.
  void check_end();

  /// Returns the number of calls that were checked for linearizability.
  [[nodiscard]] std::uint64_t atomic_calls() const { return atomic_calls_; }

 private:
  using Then = std::function<void(const gossip::Decision&)>;
  /// A key that only the nodes of one region increment.
  struct Counter {
    std::string key;
    bool is_atomic = false;  // False once the promise no longer applies, as after the eviction of all copies.
    std::int64_t begun = 0, highest = 0;
    std::set<std::int64_t> results = {};
  };
  using CounterRef = std::shared_ptr<Counter>;
  struct Session {
    std::string key;
    Stamp set, erase = {};
  };
  struct Confirming {
    KeyHash hash{};
    Stamp write;
  };

  void decided(NodeId node, const gossip::Output& output) override;
  void stepped(NodeId node) override;

  void next(NodeId node, std::uint64_t round);
  [[nodiscard]] bool may_call(NodeId node);
  void operate(NodeId node);
  void call(NodeId node, const crdt::Operation& operation, Then then, gossip::CallId id = {});
  void touch(NodeId node, const std::string& key);

  [[nodiscard]] CounterRef draw_counter(NodeId node);
  void increment(NodeId node);
  void swap(NodeId node, const CounterRef& counter, const crdt::BlockRef& seen, Then then, gossip::CallId id,
            unsigned conflicts);
  void read_counter(NodeId node);
  [[nodiscard]] bool may_be_lost(std::size_t region, const std::string& key);

  void race(std::size_t region, const crdt::Operation& operation, std::function<void(unsigned)> then);
  void use_token(NodeId node);
  void use_session(NodeId node);
  void use_limit(NodeId node);
  void write_confirmed(NodeId node);
  void check_confirmed(NodeId node, const Confirming& confirming);
  [[noreturn]] void fail(const std::string& rule, NodeId node, const std::string& what) const;

  World& world_;
  const std::uint64_t seed_;
  const bool fills_;
  Random random_;
  bool is_calm_ = false;
  std::uint64_t round_ = 0, last_id_ = 0, last_key_ = 0, atomic_calls_ = 0;
  std::map<gossip::CallId, Then> calls_;
  std::map<gossip::CallId, Confirming> confirmations_;
  std::vector<std::vector<CounterRef>> counters_;  // Of each region, the most used first.
  std::map<std::string, Version> newest_;      // The highest version that `may_be_lost` has seen of each key.
  std::deque<Session> sessions_;               // The latest few.
  std::map<std::string, bool> limits_;         // The keys for "First TTL", and whether it applies to them.
  std::vector<std::set<std::string>> tokens_;  // Of each region, those in use that cannot have been lost.
};

}  // namespace geolru::sim
