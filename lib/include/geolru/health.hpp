// geolru/health.hpp – the result of Cache::health: whether a node should get traffic, and what needs
// attention. Values.
#pragma once

#include <string>
#include <vector>

namespace geolru {

/// A condition that an operator should look at. The cache keeps serving meanwhile.
struct Problem {
  /// A stable word for alerts. Later versions may add more.
  ///   - `seed_unreachable`: the node has no link, and a seed does not resolve or answer. Or a seed has not
  ///     been reached for 30 s, and belongs to no known member.
  ///   - `refused`: a handshake failed for another cluster name, version, `max_drift`, secret or
  ///     certificate. A follower also reports it if its seeds have never named a member that could take it.
  ///   - `clock`: this node's clock, or that of a linked node, is wrong.
  ///   - `region_behind`: the writes of another region have been missing for 10 s or more.
  ///   - `member_unreachable`: a member of any region has not been heard of for 10 s, and may still run.
  ///   - `catching_up`: the node is linked, and still lacks writes that its peers have. On a follower, it
  ///     is still repeating its writes to a new member.
  ///   - `snapshot_unconfirmed`: the values restored from a snapshot are not served yet.
  ///   - `neighbour_slow`: a neighbour has delayed confirmed writes by 50 ms or more, five times within 30 s.
  ///   - `no_member`: this follower has no link to a member, and so caches nothing.
  ///   - `follower_slow`: a follower of this member is late to acknowledge an invalidation, so confirmed
  ///     writes do not wait for that follower.
  ///   - `writes_lost`: this follower has dropped writes that its region may lack, because it had too many to
  ///     repeat. It is reported until the follower has had a member again for five minutes.
  ///   - `source_behind`: within the last minute, a loader's `Loaded::as_of` was more than 5 s old.
  ///   - `reserve_low`: a member or region is absent, and three quarters of `Options::reserve_bytes` are
  ///     used.
  ///   - `neighbour_unlinked`: a neighbour that listens is heard of through others, but has no working link.
  ///   - `stands_aside`: this member has a wrong clock, is far behind, or lacks data after an emptying or a
  ///     stalled copy, and a neighbour can take its callers.
  ///   - `kept_full`: the values of `Options::kept_keys` take half of the capacity, and may be evicted.
  ///   - `kept_dropped`: within the last five minutes, this member may have dropped values of `Options::kept_keys`
  ///     after a long partition, after a follower's long outage, or because of very many restarts.
  ///   - `neighbour_far`: the shortest round trip to a member of the same `Options::region` exceeds 20 ms.
  ///   - `fallback_region`: one of `Options::fallback_regions` serves this follower, and not its own.
  ///   - `region_changed`: this member has restarted with another `Options::region`, and is not warm yet
  ///     because its former region still has running members.
  ///   - `no_address`: this member listens and has links, but knows no address that other hosts could dial.
  std::string code = {};
  std::string text = {};  ///< What happened and what to do. Text from other nodes is quoted and escaped.
};

struct Health {
  /// Whether the node should get traffic; use it for a readiness probe. A local cache and a node without
  /// seeds are ready at once. Any other member becomes ready once it has caught up and the other nodes of its
  /// region wait for it when they confirm writes. It also becomes ready after `Options::connect_timeout`
  /// without a link. A member stays ready, even when it is cut off. A follower is ready while it is served.
  bool ready = false;
  /// The node is ready, and has the writes of every member that it can reach, up to the last few seconds. A
  /// node that is cut off reaches nobody, so it is caught up; `problems` reports the partition.
  bool caught_up = false;
  std::vector<Problem> problems = {};  ///< Empty in health.
  /// The node is ready, and has pulled its share of the region's keys from its neighbours, or there is
  /// nothing to pull. In a rolling restart, wait for this before the next node stops. A node stays warm.
  /// A member does not become warm while more of its seeds refuse it than it hears other members. Nor
  /// does it, for up to `snapshot_max_age`, while it withholds a snapshot, has no link, and its seeds time
  /// out, or while it reports `region_changed`.
  bool warm = false;
  /// The node has just started, and cannot tell yet whether a key is absent: it is not ready, or its snapshot
  /// is unconfirmed. Checked fetches that miss are unreachable meanwhile. During the first
  /// `Options::connect_timeout`, other fetches and loads that miss wait, within `Options::fetch_timeout`.
  /// Joining ends for good if there is nobody to wait for, as when all seeds refuse the connection, or if the
  /// node's first copy has not advanced for `Options::connect_timeout`. Plain reads and atomic calls then
  /// treat the keys that were not copied as absent.
  bool joining = false;
  std::size_t followers = 0;  ///< The number of followers that are linked to this member.
  /// On a follower, the name of the member that serves it. Empty if none does, and on a member.
  std::string member = {};
};

}  // namespace geolru
