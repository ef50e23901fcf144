// gossip/cluster/ingress.hpp – chooses the member through which this node's writes enter each other region.
// Each node ranks the dialable members differently, by rendezvous hashing (Thaler and Ravishankar, 1998), so
// losing a member affects only the nodes that chose it. Not thread-safe: the engine serialises all calls.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "gossip/cluster/membership.hpp"
#include "gossip/core/types.hpp"

namespace geolru::gossip {

/// The health of this node's stream to a member, from worst to best.
enum class Standing : std::uint8_t {
  gone,    ///< The member's clock is wrong, or it has no link and has long shown no progress.
  absent,  ///< The member has no link.
  linked,  ///< The member has a link, but its receipts or acknowledgements are missing or late.
  sound,   ///< The member acknowledges this node's writes in time.
};

class Ingresses {
 public:
  /// Ranks the members again if the membership has changed, and returns true if so. Skips region `direct`.
  bool rank(const Membership& membership, Origin self, const std::string& direct);

  /// Called when a dial to the member fails or its link is lost. Other members are preferred for a while.
  void failed(Origin member, SteadyMs now);

  /// Chooses, in each region not in `cut`, the best-ranked member that acknowledges in time, and
  /// better-ranked ones that may recover. Until one does, adds a candidate per timeout, up to `tries_max`.
  void choose(SteadyMs now, const std::set<std::string>& cut,
              const std::function<Standing(Origin)>& standing);

  [[nodiscard]] bool is_chosen(Origin member) const;
  [[nodiscard]] std::vector<Origin> chosen() const;
  /// Returns true if the region has a member that can be dialled.
  [[nodiscard]] bool has_candidates(const std::string& region) const { return ranking_.contains(region); }
  /// Count the choices of a lower-ranked member because a better one was lost (failover) or stuck (hedge).
  [[nodiscard]] std::uint64_t failovers() const { return failovers_; }
  [[nodiscard]] std::uint64_t hedges() const { return hedges_; }

  static constexpr std::size_t tries_max = 3;
  static constexpr Ms dial_timeout{1'000};   ///< Time that a candidate has to connect.
  static constexpr Ms sound_timeout{3'000};  ///< Time that a linked candidate has to acknowledge writes.
  static constexpr Ms failed_rest{3'000};    ///< Time for which a member is skipped after failed().

 private:
  struct Trial {
    bool chosen = false;
    SteadyMs since{};
    SteadyMs skipped_until{};
  };
  void choose(SteadyMs now, const std::vector<Origin>& ranked,
              const std::function<Standing(Origin)>& standing, std::set<Origin>& chosen);

  std::map<std::string, std::vector<Origin>> ranking_;  // Each region's candidates, best first; never empty.
  std::uint64_t ranked_hash_ = 0;
  std::map<Origin, Trial> trials_;  // Has an entry for each member that is chosen or has failed recently.
  std::uint64_t failovers_ = 0, hedges_ = 0;
};

}  // namespace geolru::gossip
