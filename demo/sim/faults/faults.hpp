// demo/sim/faults/faults.hpp – the fault model as one struct: what kind of cluster, what its users do, and what
// goes wrong how often. Values.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "demo/sim/world/world.hpp"

namespace geolru::sim {

/// How often each thing happened: every rule of the protocol that a run can exercise, in a fixed order.
using Tally = std::vector<std::pair<std::string, std::uint64_t>>;

struct Capacity {
  std::size_t entries = 1000, stubs = 1000;
};

struct Faults {
  std::uint64_t seed = 0;

  /// The scripted scenarios that follow the random cluster.
  enum class Scripts : std::uint8_t { none, by_seed, all } scripts = Scripts::by_seed;

  // The cluster.
  bool has_lists =
      false;  ///< The members have the manual's lists of keys, and the default `snapshot_max_age`.
  unsigned regions = 1;
  unsigned nodes = 3;                    ///< Node i is in region i modulo `regions`.
  unsigned dial_only = 0;                ///< So many of the last nodes cannot be dialled.
  bool by_name = false;                  ///< Nodes say a name where they can be dialled.
  bool balancer = false;                 ///< The only seed leads to any node, also to the one that dials.
  bool same_names = false;               ///< All nodes bear one name.
  bool identities = false;               ///< The names of the nodes determine their shares of the keys.
  std::vector<Capacity> capacities{{}};  ///< Node i has the i-th, counted round.
  std::size_t capacity_bytes = std::size_t{1} << 20;
  unsigned shards = 1;
  bool are_rings_short = false;  ///< The change rings have their smallest size, whatever the capacity.
  Ms stub_age_min{0};
  std::size_t reserve_bytes = 0;  ///< Of each node, beyond its capacity.
  Ms max_ttl{60'000};
  /// If not 0, deploys move `max_ttl` between its value and this longer one, back and forth.
  Ms long_ttl{0};
  bool begins_long = false;  ///< The cluster begins with `long_ttl`.
  /// The nodes remember writes only for their longest `max_ttl`, so that a short run outlasts the retention.
  bool is_retention_short = false;
  unsigned zones = 0;  ///< The members of a region are dealt out to this many zones.
  Ms max_drift{500};
  Ms gossip_interval{1'000};

  // Operations of its users.
  unsigned keys = 20;
  unsigned operations_per_s = 20;                                     ///< Of each node.
  unsigned sets = 40, erases = 5, gets = 40, loads = 10, clears = 0;  ///< Weights.
  std::vector<Ms> ttls{Ms{60'000}};
  unsigned races = 0;  ///< Weight of loads and writes of one key at nearly the same time, on several nodes.
  Ms load_max{2'000};
  std::size_t value_bytes_max = 32;
  unsigned large_values = 0;  ///< Per mille of the sets; every other node is then too small to hold one.
  bool fetches = true;        ///< What was evicted is asked of others when it is missed.
  gossip::Reach reach = gossip::Reach::everywhere;
  unsigned copies = 0;       ///< Members of a region that keep a key for the others; 0: all keep every key.
  bool skewed_keys = false;  ///< The i-th key is used in proportion to 1 / i.
  /// Number of different tags. If it is not 0, further users write and load entries with attributes.
  unsigned tags = 0;
  bool is_tag_table_small = false;  ///< The table of erased tags has three rows, so that it forgets erases.
  unsigned followers = 0;           ///< Followers beside the `nodes`, each with users of its own.
  unsigned guests = 0;              ///< So many of the followers have all regions as their fallback.
  /// Number of keys that members set and confirm, and that no follower writes. 0 turns all bystanders off.
  unsigned bystanders = 0;

  // The network.
  Us delay_near{250};
  Us delay_far{20'000};
  unsigned jitter_per_mille = 100;
  std::size_t bytes_per_s = 0;
  std::size_t line_bytes_per_s = 0;  ///< Shared by all connections from one region to another.
  std::size_t buffer_bytes = 256 * 1024;
  unsigned resolve_fails = 0;  ///< Per mille.
  Us wake_lateness{0};

  // Faults: events per minute of virtual time in the whole cluster.
  unsigned link_cuts = 0, one_way_cuts = 0, region_cuts = 0, resets = 0;
  unsigned crashes = 0, leaves = 0, pauses = 0, slow_readers = 0, clock_changes = 0;
  /// The clocks of one node, of several or of all step for a moment or a minute, and back.
  unsigned blips = 0;
  unsigned freezes = 0;      ///< A machine and its clocks stand still. The system clock is corrected later.
  unsigned drains = 0;       ///< A node drains, serves for a while, and then leaves and restarts.
  unsigned detours = 0;      ///< One direction is slow for a while: what goes by other nodes overtakes it.
  unsigned floods = 0;       ///< A node writes many keys at once, which press values and stubs out.
  unsigned snapshots = 0;    ///< This many of the first nodes save a snapshot when they leave.
  unsigned shutdowns = 0;    ///< All nodes leave at about the same time, and then restart.
  unsigned isolations = 0;   ///< A follower is cut off from all members, sometimes for long.
  unsigned strandings = 0;   ///< A member is cut off from the other members, and soon from the followers too.
  unsigned zone_losses = 0;  ///< All nodes of a zone crash at once, and then restart.
  unsigned deploys = 0;      ///< A node restarts with the next options on the way to the other `max_ttl`.
  unsigned hiccups = 0;      ///< A member pauses for up to 400 ms, as a throttled container does.
  Ms cut_max{8'000};
  Ms down_max{5'000};
  Ms pause_max{3'000};
  Ms skew_max{0};  ///< Clocks are this wrong at most, either way …
  Ms jump_max{0};  ///< … but for sudden jumps, which last until the next change.
  int drift_ppm_max = 0;
  Ms blip_max{0};  ///< How far they step, either way.

  /// Then a node begins anew, and no link lasts for more bytes than these until the cluster agrees; 0: links
  /// last.
  std::size_t link_bytes = 0;
  /// After all that the clocks of two nodes are too far apart, while both write.
  bool clocks_apart = false;
  Us active_for{60'000'000};  ///< How long users and faults are active.
  /// Number of slots to remove after agreement without telling the engine, for audits to find.
  unsigned slots_lost = 0;
  /// Per mille of the `records` messages that are lost, while the heartbeats after them arrive. No real
  /// network does that; it tests that the checker notices.
  unsigned records_lost = 0;

  static constexpr unsigned shared_keys = 8;  ///< Both members and followers write these keys.
  static constexpr unsigned sessions = 20;    ///< Logins in a run with lists.
  static constexpr std::size_t large_value_bytes = 300'000;
  static constexpr std::size_t small_capacity_bytes = 256 * 1024;

  /// A healthy cluster.
  [[nodiscard]] static Faults none(std::uint64_t seed = 0) { return {.seed = seed}; }
  /// A random cluster, with a random subset of the faults turned on.
  [[nodiscard]] static Faults drawn(std::uint64_t seed);
  /// Like drawn(), but every fourth seed has the manual's production configuration.
  [[nodiscard]] static Faults swarm(std::uint64_t seed);
  /// Like swarm(), with at most four members and no scripts.
  [[nodiscard]] static Faults quick(std::uint64_t seed);

  /// Returns the limit of the values that followers give the shared keys.
  [[nodiscard]] std::size_t shared_value_bytes() const {
    return followers == 0 ? 0 : std::min<std::size_t>(value_bytes_max, 20'000);
  }
  /// Returns the longest delay of a message, with jitter.
  [[nodiscard]] Us way() const {
    return (regions > 1 ? delay_far : delay_near) * (1'000 + jitter_per_mille) / 1'000;
  }
  /// Returns whether a member's store can hold all keys of the run at once.
  [[nodiscard]] bool has_room(const crdt::StoreOptions& store) const;
  [[nodiscard]] std::string bystander_key(std::uint64_t number) const {
    return (has_lists && number % 2 == 0 ? "lock:" : "quiet") + std::to_string(number);
  }

  /// One line that says what is on.
  [[nodiscard]] std::string describe() const;
};

/// One number of a Faults by its name, and the least it can be. Times are in the unit that the name ends in.
struct Knob {
  const char* name;
  std::int64_t least;
  std::int64_t (*get)(const Faults&);
  void (*set)(Faults&, std::int64_t);
};

/// The knobs that make a run smaller when they are turned down; first the ones that do most.
[[nodiscard]] std::span<const Knob> knobs();

/// Changes what "NAME=NUMBER[,…]" says. Throws std::invalid_argument.
void turn(Faults& faults, const std::string& changes);
/// The changes that lead from one to the other, as `turn` takes them.
[[nodiscard]] std::string difference(const Faults& from, const Faults& to);

}  // namespace geolru::sim
