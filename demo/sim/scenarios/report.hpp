// demo/sim/scenarios/report.hpp – what a planned run measured, in figures. Values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "demo/sim/world/events.hpp"

namespace geolru::sim {

/// How long so many things took.
struct Delays {
  std::uint64_t count = 0;
  Us p50{0}, p99{0}, max{0}, mean{0};
};
[[nodiscard]] Delays summarise(std::vector<Us> delays);

/// The requests of one region.
struct RequestCounts {
  std::uint64_t gets = 0;  ///< Reads, each a get_or_load.
  std::uint64_t sets = 0;  ///< Overwrites. Loads count apart.
  /// Reads by who answered them: the node that was asked, another one of the region, another region, the
  /// loader. The rest of `gets` was lost with its node, or still waited at the end.
  std::uint64_t by_this_node = 0, by_neighbour = 0, by_other_region = 0, by_loader = 0;
  /// Loaders that ran; and of them, those that began while another one of the region was loading that key.
  std::uint64_t loads = 0, duplicate_loads = 0;
  /// The result of the same requests at one exact LRU with the combined capacity of the region's running
  /// nodes: its final number of entries, and its hits. Both are 0 if a node is bounded by bytes alone.
  std::uint64_t pooled_entries = 0, pooled_hits = 0;
};

struct RegionReport : RequestCounts {
  std::string name;
  /// Fetches that found the value, from the miss until it was here, by the region of the node that sent it.
  Delays fetched_near, fetched_far;
  /// Answered reads, from the call to its return. That includes the loader and every wait, also one that found
  /// nothing. A hit takes no time.
  Delays read_time;
  std::uint64_t bytes_inside = 0;  ///< Of frames between two nodes of the region.
  unsigned nodes = 0;
  /// The most that other regions' writes may have been missing here, sampled every 100 ms.
  Us staleness_healthy{0}, staleness_faults{0};
  std::vector<Us> staleness_by_second;  ///< The most in each second of the run.
};

/// Writes of one region as they became readable on the nodes of another.
struct PairReport {
  std::string from, to;
  Us one_way{0};
  Delays arrived;          ///< Writes that were made and arrived while all was well.
  std::uint64_t late = 0;  ///< Writes delayed by a fault.
  Us late_max{0};
};

struct LinkReport {
  std::string from, to;
  std::uint64_t frames = 0, bytes = 0;
};

/// Traffic from one region into another in good times.
struct CrossingReport {
  std::uint64_t records = 0;  ///< Records, whether or not they were new to the receiver.
  std::uint64_t writes = 0;   ///< Of these, the first of its write into that region.
  std::uint64_t bytes = 0;    ///< Bytes of all frames, including digests and heartbeats.
};

struct HealReport {
  Us at{0};               ///< Since the load began.
  Us caught_up_after{0};  ///< Time until all nodes' watermarks covered every write made before the heal.
  bool caught_up = false;
};

struct Report {
  std::uint64_t seed = 0;
  Us warm_up{0};   ///< What follows is not of this time …
  Us duration{0};  ///< … but of this, which comes after it.
  unsigned nodes = 0;
  std::vector<RegionReport> regions;
  std::vector<PairReport> pairs;
  std::vector<LinkReport> links;
  std::vector<HealReport> heals;
  CrossingReport crossings;
  Delays read_time;          ///< As in RegionReport, of all regions.
  std::uint64_t writes = 0;  ///< Of all nodes: overwrites and stored loads.
  std::uint64_t evictions = 0, expirations = 0, values_by_anti_entropy = 0;
  // Of the whole run, warm-up included.
  std::uint64_t messages = 0, steps_checked = 0;
  std::size_t store_bytes_max = 0;  ///< Of one node, bookkeeping included.
  bool agreed = false;
  Us agreed_after{0};  ///< After the last operation.
  std::size_t keys_compared = 0, disagreements = 0;
  std::string first_disagreement;
  std::string violation;  ///< Empty: all invariants held.
  std::uint64_t transcript = 0;

  [[nodiscard]] bool good() const { return agreed && violation.empty(); }
};

}  // namespace geolru::sim
