// gossip/fetch/fetch_source_selector.hpp – chooses the peers that are asked for a missed value, and sends them the
// requests. Not thread-safe: the engine serialises all calls.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "gossip/cluster/cluster_state.hpp"
#include "gossip/fetch/local_absence_check.hpp"
#include "gossip/fetch/remote_fetch_policy.hpp"
#include "gossip/replication/replica.hpp"
#include "gossip/replication/streams/sender.hpp"

namespace geolru::gossip {

struct Source {
  LinkId link{};
  Ms distance{};             ///< The round trip to the peer, or `within_region` for a neighbour.
  LinkId substitutes_for{};  ///< If set, this source is a fallback, dropped once the named peer answers.
};

/// Called when `answerer` has answered. Removes its substitutes from `order`, from index `next` on.
void drop_substitutes(std::vector<Source>& order, std::size_t next, LinkId answerer);

/// Returns how long a fetch waits for a peer before it also asks the next one.
[[nodiscard]] Ms hedge_delay(const Link& link);

class FetchSourceSelector : Component {
 public:
  FetchSourceSelector(Context& context, Replica& replica, const ClusterState& cluster, Sender& sender,
                      const LocalAbsenceCheck& absence_check)
      : Component{context},
        replica_{replica},
        cluster_{cluster},
        sender_{sender},
        absence_check_{absence_check} {}

  /// Returns the peers to ask for a key, best first. `version` is zero for a key without a stub. With
  /// `has_stalled`, the neighbours only seem silent, because this node has not read from them.
  [[nodiscard]] std::vector<Source> rank(Now now, crdt::KeyHash hash, crdt::Version version,
                                         bool has_fingerprint, bool has_stalled);
  /// Returns true for an unknown key if this node has bootstrapped, and has forgotten no write early or only
  /// ended ones. It then knows every live key, so asking another region or a silent neighbour is pointless.
  [[nodiscard]] bool is_new_key(Now now, crdt::Version version) const {
    return version == crdt::Version{} && !cluster_.lifecycle.awaits_bootstrap(now) &&
           (replica_.gc_horizons().empty() || absence_check_.holds_all_live_keys(now));
  }
  /// Returns the link to a source, or null if that peer cannot give this version now.
  [[nodiscard]] Link* usable(Now now, LinkId source, crdt::Version version);
  /// Returns false if the peer's value of this version may be stale, so that this node would reject it.
  [[nodiscard]] bool is_trusted(const Link& link, crdt::Version version);
  /// Returns true if a fetch should ask all neighbours among the key's sources at once. Returns false, so
  /// that they are asked in turn, if the first source almost certainly has the value. Also returns false
  /// during a hand-over, because simultaneous requests could miss a value that is moving between two sources.
  [[nodiscard]] bool are_asked_together(crdt::KeyHash hash, crdt::Version version) const;
  /// Called when the first source of a key has answered. Updates the hit rate that are_asked_together() uses.
  void on_first_answer(crdt::KeyHash hash, crdt::Version version, bool has_value);
  /// Returns true if another region has at least four times the capacity of this one.
  [[nodiscard]] bool has_large_region() { return !large_region().empty(); }
  /// Returns true if fetches skip a neighbour because its answer is overdue, although that neighbour has not
  /// been silent for long enough to be suspected of failure.
  [[nodiscard]] bool has_stalled_neighbour(Now now) const;
  /// Returns true if a link to another region should open soon. That is so if such a link has recently closed
  /// or fallen silent, while a member of another region still shows signs of life.
  [[nodiscard]] bool expects_distant_link(Now now) const;
  /// Called when a link closes.
  void forget(const Link& gone);
  /// Returns when the distant links that have closed will have been replaced, if their regions are healthy.
  [[nodiscard]] SteadyMs relinked_by() const { return relinked_by_; }

  /// Returns true if a fetch of this version, which may be zero, also asks for any newer one.
  [[nodiscard]] bool accepts_newer(crdt::Version version);
  /// Queues a request. The requests for one peer are sent together, by send_requests().
  void ask(Now now, Link& link, const KeyVersion& wanted, bool or_newer = false);
  void send_requests(Now now);
  void on_answer(const Link& link) { has_timed_out_[link] = false; }
  void on_timeout(LinkId source) {
    if (const Link* link = links_.find(source)) has_timed_out_[*link] = true;
  }

 private:
  [[nodiscard]] std::vector<Source> rank_by_distance(Now now, crdt::Version version) const;
  [[nodiscard]] const std::string& large_region();
  [[nodiscard]] bool has_likely_holder(crdt::KeyHash hash, crdt::Version version) const;
  [[nodiscard]] bool has_unlinked_neighbour(const Link& link) const;

  Replica& replica_;
  const ClusterState& cluster_;
  Sender& sender_;
  const LocalAbsenceCheck& absence_check_;
  std::map<LinkId, Fetch> unsent_;
  SteadyMs replaced_by_{};  // When the last closed link to another region should have a replacement.
  SteadyMs relinked_by_{};
  bool asks_for_own_write_ = false;      // A request in `unsent_` names a version that this node wrote.
  double holder_hit_rate_ = 1;           // Moving average of how often a key's first source had the value.
  PerLink<bool> has_timed_out_{links_};  // The peer has answered nothing in time since a timeout.
  std::string large_region_;             // Empty if there is none.
  std::uint64_t members_hash_ = 0;       // The membership from which `large_region_` was computed.
};

}  // namespace geolru::gossip
