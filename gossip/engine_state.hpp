// gossip/engine_state.hpp – the components of the engine, in the order of their construction.
// Each component knows only the components declared before it. Not thread-safe.
#pragma once

#include "gossip/cluster/clear_log.hpp"
#include "gossip/decide/deciding.hpp"
#include "gossip/engine.hpp"
#include "gossip/fetch/key_lister.hpp"
#include "gossip/fetch/read_reports.hpp"
#include "gossip/follow/following.hpp"
#include "gossip/follow/serving.hpp"
#include "gossip/session/incarnation.hpp"

namespace geolru::gossip {

struct Engine::State : Context {
  State(EngineOptions engine_options, crdt::Store& engine_store, Now now);

  [[nodiscard]] Verdict dispatch(Now now, Link& link, std::span<const std::byte> payload);
  void receive_unlisted(Now now, LinkId from, std::span<const std::byte> payload);
  void close_unlisted(Now now, LinkId link, const std::string& reason,
                      std::uint64_t EngineStats::*counter = nullptr);
  void settle(Now now);
  void on_round(Now now);
  void on_gossip_round(Now now);

  ClusterState cluster;
  ClearLog clear_log{*this, cluster.membership};
  Replication replication;
  Leases leases;
  Fetcher fetcher;
  Sessions sessions;
  Incarnation incarnation;
  Deciding deciding;
  KeyLister key_lister{*this};
  ReadReports read_reports{*this, cluster.ownership, fetcher};
  FollowerLinks followers{*this, cluster, replication, sessions};
  Serving serving;
  /// Set only if this node is a follower. `following` then handles the engine's inputs in place of the
  /// components above, of which only `cluster` still answers queries.
  std::optional<Following> following;
  // The deadline for leaving the cluster, set by Engine::leave() on a member. The member first dismisses its
  // followers, and begins its own departure once they have all gone.
  std::optional<SteadyMs> leave_by;

 private:
  struct Dispatch;
};

}  // namespace geolru::gossip
