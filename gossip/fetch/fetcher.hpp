// gossip/fetch/fetcher.hpp – fetches the values that this node lacks.
// Not thread-safe: the engine serialises all calls.
//
// A key has at most one fetch, which all its callers share. Each caller has a radius: the distance of the
// farthest peer for which it waits. The fetch asks the peers within the largest radius. A caller stops
// waiting as soon as no peer within its own radius can still supply the value.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "gossip/cluster/cluster_state.hpp"
#include "gossip/fetch/fetch_source_selector.hpp"
#include "gossip/fetch/lateness.hpp"
#include "gossip/fetch/leases.hpp"
#include "gossip/fetch/local_absence_check.hpp"
#include "gossip/fetch/misses_while_joining.hpp"
#include "gossip/fetch/remote_hit_sampler.hpp"
#include "gossip/replication/replica.hpp"
#include "gossip/replication/streams/large_value_transfers.hpp"

namespace geolru::gossip {

/// The verdict on a key that this node misses.
enum class Whereabouts : std::uint8_t {
  absent,       ///< No peer within reach has a confirmed value.
  elsewhere,    ///< A responsive peer may hold the value.
  unreachable,  ///< The key may exist, but this node is behind or the peers that know are silent.
};

class Fetcher : Component {
 public:
  /// Called when search_region() can expect no more from the neighbours. `may_be_held` is true if a
  /// responsive one has not answered.
  using RegionSearched = std::function<void(Now, crdt::KeyHash, bool may_be_held)>;

  Fetcher(Context& context, Replica& replica, const ClusterState& cluster, const LoadLeases& leases,
          LargeValueTransfers& transfers, Sender& sender, RegionSearched on_region_searched)
      : Component{context},
        replica_{replica},
        leases_{leases},
        transfers_{transfers},
        on_region_searched_{std::move(on_region_searched)},
        absence_check_{context, replica, cluster},
        sources_{context, replica, cluster, sender, absence_check_},
        cluster_{cluster} {}

  /// See Engine::fetch().
  void fetch(Now now, std::span<const FetchRequest> requests);
  /// Fetches values in the background, and asks the neighbour `holder` first, because it has copies of them.
  /// Stops once half of limits::fetches_max is in use, to leave room for the fetches of callers.
  void fetch_from(Now now, const Link& holder, std::span<const crdt::KeyHash> hashes);
  /// Starts asking the neighbours for a key's value early, while a load or an atomic call still waits for its
  /// first answer. If that load or call later fetches the key, it skips the neighbours that lacked the value.
  void ask_ahead(Now now, crdt::KeyHash hash);
  /// Discards the negative answers to ask_ahead(), because the key may have been written since.
  void end_ahead(crdt::KeyHash hash) { denials_.erase(hash); }
  /// Called with each Claim message (part of the negotiation of who loads a key), before LoadLeases handles it.
  /// Calls end_ahead() unless this node may now load the key, and tells FetchSourceSelector whether the owner had the
  /// value.
  void on_claim(Now now, const ReceivedClaim& claim);
  /// Returns the results for the requests with `is_for_call` that have ended since the last call.
  [[nodiscard]] std::vector<FetchEnded> take_ended_for_calls() { return std::exchange(ended_for_calls_, {}); }
  void on_fetched(Now now, Link& link, const ReceivedFetched& fetched);
  /// Called when a key was written. Ends its fetch if no value is wanted any more. Otherwise the callers
  /// would wait for a distant answer, while a full store may evict the new value. If only the new version has arrived,
  /// the waiting atomic calls ask their deciders again.
  void on_written(Now now, crdt::KeyHash hash);
  /// Called when the last chunk of a large value has arrived.
  void on_transferred(Now now, const LargeValueTransfers::Ended& transfer);
  /// Returns true while the key's fetch transfers a large value that a newer write has already replaced.
  [[nodiscard]] bool is_chasing(Now now, crdt::KeyHash hash) const;
  /// Returns the version whose value no peer could supply when the key was last fetched with
  /// Purpose::rewrite. Returns nullopt if no such loss is recorded.
  [[nodiscard]] std::optional<crdt::Version> lost_version(crdt::KeyHash hash) const {
    const auto found = lost_.find(hash);
    return found != lost_.end() ? std::optional{found->second} : std::nullopt;
  }
  [[nodiscard]] std::string_view check() const;
  /// Returns the verdict before any peer is asked.
  [[nodiscard]] Whereabouts locate(Now now, crdt::KeyHash hash);
  void on_tick(Now now);
  /// Called at Timer::joining. Resumes or ends the fetches that wait for this node to join.
  void on_joining_tick(Now now);
  void on_round(Now now) {
    absence_check_.on_round(now);
    probes_.expire(now);
    std::erase_if(denials_, [&](const auto& each) { return now.steady >= each.second.until; });
  }
  /// Called when a link closes. Fetches that waited only for that link try the next peer at the next tick.
  void forget(const Link& gone);
  /// Starts or joins the fetch of a key from the neighbours, for a peer. Returns false if no neighbour is
  /// left to ask. The caller must then have sources() send the requests.
  bool search_region(Now now, crdt::KeyHash hash);
  [[nodiscard]] LocalAbsenceCheck& absence_check() { return absence_check_; }
  [[nodiscard]] const LocalAbsenceCheck& absence_check() const { return absence_check_; }
  [[nodiscard]] FetchSourceSelector& sources() { return sources_; }
  /// Returns true while this node joins or leaves, and so may have no link to some of its neighbours.
  [[nodiscard]] bool may_lack_links(Now now) const {
    return cluster_.lifecycle.is_joining(now) || cluster_.lifecycle.is_leaving();
  }
  [[nodiscard]] bool is_full() const { return fetching_.size() >= limits::fetches_max; }

 private:
  using Waiter = FetchWaiter;

  struct Fetching {
    struct Attempt {
      Source source;
      bool answered = false;
      SteadyMs due{};  // A responsive peer answers by this time.
    };

    crdt::Version version;  // The wanted version, or zero if this node knows no version of the key.
    Question question;      // Has the first `version`, which a large value's record may replace.
    Ms radius = Ms::min();
    LinkId holder{};              // A neighbour that is known to have had the value, and is asked first.
    unsigned restarts = 0;        // How often a newer write has made the fetch begin again.
    bool awaits_region = false;   // True if the last request went to all neighbours in `order` at once.
    bool is_ahead = false;        // Only ask_ahead() wants the value, so `stats_.fetches` omits this fetch.
    bool is_overtaken = false;    // The key was written since the fetch began.
    bool is_announced = false;    // A peer has answered that it holds the value, which is large.
    bool is_prolonged = false;    // A patient caller has put `give_up_at` beyond that of the other callers.
    bool may_probe = false;       // A caller has left the radius to RemoteFetchPolicy.
    bool was_found_afar = false;  // A distant region had the value, whether or not it was still needed.
    std::vector<Source> order;    // The peers to request the value from, best first.
    std::size_t next = 0;         // Index into `order`. Earlier peers were tried or skipped.
    std::vector<Attempt> attempts;
    SteadyMs hedge_at{};  // When the next peer is tried without waiting for the earlier ones.
    SteadyMs give_up_at{};
    std::vector<Waiter> waiters;  // Invariant: at most limits::fetches_max.
    bool is_for_peer = false;     // search_region() wants the value.

    [[nodiscard]] Attempt* find(LinkId link) {
      const auto found =
          std::ranges::find(attempts, link, [](const Attempt& each) { return each.source.link; });
      return found == attempts.end() ? nullptr : &*found;
    }
    [[nodiscard]] bool is_awaited() const { return !std::ranges::all_of(attempts, &Attempt::answered); }
  };

  /// The neighbours that told ask_ahead() that they lack `version`. A later fetch skips them until `until`.
  struct Denials {
    crdt::Version version;
    SteadyMs until{};
    std::vector<Fetching::Attempt> attempts = {};
  };

  void serve(Now now, Waiter waiter);
  [[nodiscard]] Fetching* find_or_add(Now now, crdt::KeyHash hash, bool is_ahead = false);
  void adopt_denials(Now now, crdt::KeyHash hash, Fetching& fetching);
  void extend(Now now, crdt::KeyHash hash, Fetching& fetching, Ms radius, SteadyMs give_up_at);
  [[nodiscard]] Link* next_source(Now now, crdt::KeyHash hash, Fetching& fetching, bool is_near_only);
  [[nodiscard]] bool is_still_wanted(Now now, crdt::KeyHash hash, Fetching& fetching);
  void request_next(Now now, crdt::KeyHash hash, Fetching& fetching);
  void end_exhausted(Now now, crdt::KeyHash hash, Fetching& fetching);
  [[nodiscard]] Ms nearest_source(crdt::KeyHash hash, Fetching& fetching, LinkId except = {}) const;
  void end_waits_for_distant_sources(Now now, crdt::KeyHash hash, Fetching& fetching);
  [[nodiscard]] Link* sole_silent_neighbour(crdt::KeyHash hash, Fetching& fetching) const;
  [[nodiscard]] SteadyMs passes_at(Now now, const Waiter& waiter, const Fetching& fetching,
                                   Link& silent) const;
  [[nodiscard]] bool passes_late_neighbour(Now now, const Waiter& waiter, Fetching& fetching) const;
  void release_from_late(Now now, crdt::KeyHash hash, Fetching& fetching);
  void end(Now now, crdt::KeyHash hash, bool found);
  [[nodiscard]] Whereabouts locate(Now now, const Waiter& waiter, Fetching* fetching);
  static void await_distant_answers(Now now, Fetching& fetching);
  void release_overdue(Now now, crdt::KeyHash hash, Fetching& fetching);
  [[nodiscard]] Whereabouts locate_in_sources(Now now, crdt::KeyHash hash, Fetching& fetching, Ms radius,
                                              crdt::Version version);
  void release(Now now, const Waiter& waiter, bool found, Fetching* fetching = nullptr);
  void output(const FetchRequest& request, FetchEnded ended);
  [[nodiscard]] Fetching* mark_answered(const Link& link, crdt::KeyHash hash, const crdt::Incoming* record);
  void take(Now now, Link& link, const crdt::Incoming& record, Fetching& fetching);
  void end_region_search(Now now, crdt::KeyHash hash, Fetching& fetching);

  Replica& replica_;
  const LoadLeases& leases_;
  LargeValueTransfers& transfers_;
  const RegionSearched on_region_searched_;
  RemoteFetchPolicy policy_;
  LocalAbsenceCheck absence_check_;
  FetchSourceSelector sources_;
  const ClusterState& cluster_;
  RemoteHitSampler probes_{context_, policy_, sources_};
  MissesWhileJoining joining_{context_, replica_, cluster_, sources_};
  std::map<crdt::KeyHash, Fetching> fetching_;  // Invariant: at most limits::fetches_max.
  std::map<crdt::KeyHash, Denials> denials_;    // Invariant: at most limits::fetches_max.
  std::vector<FetchEnded> ended_for_calls_;
  // The result of lost_version() for each key. Cleared when full.
  std::map<crdt::KeyHash, crdt::Version> lost_;
};

}  // namespace geolru::gossip
