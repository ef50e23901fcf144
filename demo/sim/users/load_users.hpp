// demo/sim/users/load_users.hpp – simulated users of `get_or_load` on members, who check what they are told. They
// share loads, refresh, verify, load in batches and give up after `wait_at_most`. Not thread-safe.
//
//   Current   No call returns a value that was read or written before a write of its key, an erase of its tag
//             or a clear that the node had when the call began, unless that value has the later version. Nor
//             does it return one that had expired by then.
//   Patience  A call with `wait_at_most` that runs no loader ends by then, apart from waits for other nodes.
#pragma once

#include "demo/sim/checkers/entry_checker.hpp"
#include "demo/sim/faults/faults.hpp"
#include "demo/sim/users/load_call.hpp"

namespace geolru::sim {

class LoadUsers {
 public:
  LoadUsers(World& world, const Checker& checker, const EntryChecker& entries, Faults faults,
            std::uint64_t seed)
      : world_{world}, checker_{checker}, entries_{entries}, faults_{std::move(faults)}, random_{seed} {}

  /// Loads the key, sometimes in a batch. One loader in five finds nothing, and one in ten throws.
  void load(NodeId node, const std::string& key, SetOptions options = {});
  [[nodiscard]] std::uint64_t batches() const { return batches_; }
  [[nodiscard]] std::uint64_t empty_results() const { return empty_; }
  [[nodiscard]] std::uint64_t given_up() const { return given_up_; }

 private:
  /// What a node had when a call began.
  struct Call {
    Us began{};
    WallMs wall{};
    std::vector<Write> known = {};
    bool has_loaded = false;
  };
  void check(NodeId node, const Call& call, const std::string& key, const Value& value) const;

  World& world_;
  const Checker& checker_;
  const EntryChecker& entries_;
  const Faults faults_;
  Random random_;
  std::map<std::uint64_t, std::pair<Us, crdt::Tags>>
      rows_;  // When each value was read from the source, by its id.
  std::uint64_t batches_ = 0, given_up_ = 0, empty_ = 0;
};

}  // namespace geolru::sim
