// gossip/cluster/topology.hpp – who streams to whom: each node to every member of its own region and to one ingress in each other
// region, which relays. A node that nobody can dial has no links with its like: it enters its own region through an ingress,
// too. Serialised by the engine.
#pragma once

#include <set>
#include <string>

#include "gossip/cluster/clock_watch.hpp"
#include "gossip/cluster/ingress.hpp"
#include "gossip/cluster/membership.hpp"
#include "gossip/cluster/watermarks.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class Topology : Component {
 public:
  Topology(Context& context, Now now, const Watermarks& watermarks, const Membership& membership,
           const ClockWatch& clock_watch)
      : Component{context},
        watermarks_{watermarks},
        membership_{membership},
        clock_watch_{clock_watch},
        next_ranking_{now.steady + timing::ranking_wait} {}

  /// Ranks the members at once if the cluster is small. Returns true if the ranking may have changed.
  bool rank_small_cluster();
  /// Called every round. Ranks, schedules a review, and sets the timer for an ingress whose receipt is about to be overdue.
  void on_tick(Now now);
  /// Called when links, members or their states have changed.
  void schedule_review() { is_review_due_ = true; }
  /// Returns true if the roles of the links should be worked out again. Then the review is no longer due.
  [[nodiscard]] bool take_review(Now now);
  /// Called at the end of a review, which has dealt with the changes that it caused itself.
  void on_reviewed(Now now) {
    reviewed_at_ = now.steady;
    is_review_due_ = false;
  }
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
  void rank(Now now);
  bool rank_members();
  [[nodiscard]] bool is_dialable() const { return !options_.advertise.empty(); }

  const Watermarks& watermarks_;
  const Membership& membership_;
  const ClockWatch& clock_watch_;
  Ingresses ingresses_;
  bool is_review_due_ = false;
  SteadyMs reviewed_at_{};
  std::set<std::string> cut_regions_;
  std::uint64_t members_hash_ = 0;  // when ingresses were last to be ranked
  SteadyMs next_ranking_;           // when they are at the latest, if members go on changing
};

}  // namespace geolru::gossip
