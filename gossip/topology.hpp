// gossip/topology.hpp – who streams to whom: each node to every member of its own region and to one ingress in each other
// region, which relays. A node that nobody can dial has no links with its like: it enters its own region through an ingress,
// too. Serialised by the engine.
#pragma once

#include <set>
#include <string>

#include "gossip/clock_watch.hpp"
#include "gossip/ingress.hpp"
#include "gossip/knowledge.hpp"
#include "gossip/links.hpp"
#include "gossip/membership.hpp"

namespace geolru::gossip {

class Topology {
 public:
  Topology(const EngineOptions& options, Now now, crdt::Store& store, const Links& links,
           const Knowledge& knowledge, const Membership& membership, const ClockWatch& clock_watch);

  /// Ranks the members that can be dialled. While many come in, as at the start of a large cluster, whom each node chooses
  /// among them changes with every list, and links would be made for nothing: then it waits.
  void rank(Now now);
  /// Ranks the members at once if the cluster is small. Returns true if the ranking may have changed.
  bool rank_small_cluster();
  /// Returns the next time at which an ingress counts as stuck unless it is heard from.
  [[nodiscard]] SteadyMs next_overdue(Now now) const;
  /// Chooses ingresses by how they stand now.
  void choose(Now now);
  /// A connection with this member failed or was lost.
  void failed(Origin member, SteadyMs now) { ingresses_.failed(member, now); }
  [[nodiscard]] const Ingresses& ingresses() const { return ingresses_; }

  /// The part that the peer plays for this node.
  [[nodiscard]] Role role_of(const Link& link) const;
  [[nodiscard]] Standing standing(Now now, Origin member) const;
  [[nodiscard]] bool wants_link_with(const Member& member) const;

  /// This node has nothing to do with these regions any more.
  void cut(std::set<std::string> regions) { cut_regions_ = std::move(regions); }
  [[nodiscard]] bool is_cut(const std::string& region) const { return cut_regions_.contains(region); }

 private:
  bool rank_members();
  [[nodiscard]] bool is_dialable() const { return !options_.advertise.empty(); }

  const EngineOptions& options_;
  crdt::Store& store_;
  const Links& links_;
  const Knowledge& knowledge_;
  const Membership& membership_;
  const ClockWatch& clock_watch_;
  Ingresses ingresses_;
  std::set<std::string> cut_regions_;
  std::uint64_t members_hash_ = 0;  // when ingresses were last to be ranked
  SteadyMs next_ranking_;           // when they are at the latest, if members go on changing
};

}  // namespace geolru::gossip
