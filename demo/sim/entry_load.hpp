// demo/sim/entry_load.hpp – simulated users of tags, refreshes, stale values and remembered empty results.
// They use the same keys as the MixedLoad beside them. Serialised.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "demo/sim/entry_checker.hpp"
#include "demo/sim/faults.hpp"

namespace geolru::sim {

class EntryLoad {
 public:
  EntryLoad(World& world, const EntryChecker& checker, Faults faults, std::uint64_t seed);
  /// Starts the workload, or resumes it after stop().
  void run();
  void stop() {
    is_running_ = false;
    ++round_;
  }

  [[nodiscard]] std::uint64_t tag_erases() const { return tag_erases_; }
  [[nodiscard]] std::uint64_t refreshes() const { return refreshes_; }
  /// Reads that were answered by a remembered empty result, and failed loads that returned a stale value.
  [[nodiscard]] std::uint64_t absent_hits() const { return absent_hits_; }
  [[nodiscard]] std::uint64_t stale_hits() const { return stale_hits_; }

 private:
  struct Loading {
    NodeId node = 0;
    std::string key;
    LoadId load{};
    std::optional<gossip::ClaimId> lease;
    std::uint32_t incarnation = 0;
  };

  void next(NodeId node, std::uint64_t round);
  void operate(NodeId node);
  /// Does what `get_or_load` does: reads, and loads on a miss or when a refresh is due.
  void read_through(NodeId node, const std::string& key);
  void begin_load(NodeId node, const std::string& key, std::optional<gossip::ClaimId> lease);
  [[nodiscard]] gossip::LoadResult end_load(const Loading& loading);
  [[nodiscard]] crdt::EntryOptions draw_entry(NodeId node);
  [[nodiscard]] std::string draw_tag();

  World& world_;
  const EntryChecker& checker_;
  const Faults faults_;
  Random random_;
  bool is_running_ = false;
  std::uint64_t round_ = 0;
  std::uint64_t tag_erases_ = 0, refreshes_ = 0, absent_hits_ = 0, stale_hits_ = 0;
};

}  // namespace geolru::sim
