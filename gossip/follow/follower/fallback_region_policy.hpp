// gossip/follow/follower/fallback_region_policy.hpp – decides when a follower uses a member of another region, and
// when it returns. Not thread-safe: the engine serialises all calls.
//
// A follower that a member of another region serves is a *guest*, and that region is its *host*. The follower's own
// region ranks first, and the fallback regions follow in their configured order.
// Two regions grant their locks independently, so a round of the search goes abroad only after all addresses at home
// have failed, and the host must agree that no better region serves. A guest returns once that region has its writes.
#pragma once

#include <set>
#include <utility>

#include "crdt/base/mix.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class FallbackRegionPolicy : Component {
 public:
  explicit FallbackRegionPolicy(Context& context);

  [[nodiscard]] bool is_enabled() const { return regions_.size() > 1; }
  [[nodiscard]] bool is_listed(const std::string& region) const { return rank_of(region) < regions_.size(); }
  [[nodiscard]] std::size_t rank_of(const std::string& region) const;
  /// Returns true if the address is known to lead to another region.
  [[nodiscard]] bool is_foreign(const Address& address) const { return foreign_.contains(address); }

  /// Called with a node's list. `is_present` says that the node is this follower's member.
  void learn(Now now, const Members& members, const Hello& sender, bool is_present);
  void on_answer(const Address& address, const Hello& hello, bool serves);
  /// Returns the round's next address abroad, in one of the first `ranks` regions.
  [[nodiscard]] std::optional<std::string> next_target(std::size_t ranks);
  /// Returns false if a host lists a serving member of a better region. The round then tries no worse region.
  [[nodiscard]] bool agrees(const Members& members, const Hello& host);
  /// Called with the first update of a member in a better region. Returns true if the guest should move there.
  [[nodiscard]] bool has_caught_up(Now now, const Hello& hello, const FollowerUpdate& first);
  /// Returns true if `has_caught_up` was called in the round.
  bool end_round();

 private:
  struct Region {
    std::string name;
    std::vector<Address> members = {};  // The serving members, or else all that were last known.
    bool is_tried = false, has_answered = false, has_warned = false;
    Ms least_lag = Ms::max();
    SteadyMs improved_at{};
  };

  std::vector<Region> regions_;  // Sorted by rank, best first.
  std::vector<Origin> hosts_;    // The serving members in the region of the present member.
  std::set<Origin> declined_;    // The members that have said in this round that they do not serve.
  std::set<Address> foreign_;
  bool is_seed_tried_ = false;
  // Starts at a different value on each follower, which spreads the guests over the host's members.
  std::uint64_t round_ = crdt::mix(std::to_underlying(store_.self()));
};

}  // namespace geolru::gossip
