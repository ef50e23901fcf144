// gossip/fetch/fetcher.hpp – fetches the values that local readers miss, and answers the fetches of peers.
// Not thread-safe: the engine serialises all calls.
//
// A key has at most one fetch, which all its callers share. Each caller has a radius: the distance of the
// farthest peer for which it waits. The fetch asks the peers within the largest radius. A caller stops
// waiting as soon as no peer within its own radius can still supply the value. When this node forwards a
// peer's request, that peer counts as a caller whose radius is this region.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "gossip/cluster/cluster_state.hpp"
#include "gossip/fetch/leases.hpp"
#include "gossip/fetch/probes.hpp"
#include "gossip/fetch/sources.hpp"
#include "gossip/link/context.hpp"
#include "gossip/replication/replica.hpp"
#include "gossip/replication/transfers.hpp"

namespace geolru::gossip {

class Fetcher : Component {
 public:
  /// `is_joining` returns Health::joining.
  Fetcher(Context& context, Replica& replica, const ClusterState& cluster, const Leases& leases,
          Transfers& transfers, Sender& sender, std::function<bool(Now)> is_joining)
      : Component{context},
        replica_{replica},
        ownership_{cluster.ownership},
        leases_{leases},
        transfers_{transfers},
        is_joining_{std::move(is_joining)},
        sources_{context, replica, cluster, sender},
        probes_{context, policy_, sources_} {}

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
  /// Called with each Claim message (part of the negotiation of who loads a key), before Leases handles it.
  /// Calls end_ahead() unless this node may now load the key, and tells Sources whether the owner had the
  /// value.
  void on_claim(Now now, const ReceivedClaim& claim);
  /// Returns the results for the requests with `is_for_call` that have ended since the last call.
  [[nodiscard]] std::vector<FetchEnded> take_ended_for_calls() { return std::exchange(ended_for_calls_, {}); }
  void on_fetched(Now now, Link& link, const ReceivedFetched& fetched);
  /// Called when the last chunk of a large value has arrived.
  void on_transferred(Now now, const Transfers::Ended& transfer);
  /// Returns true while the key's fetch transfers a large value that a newer write has already replaced.
  [[nodiscard]] bool is_chasing(Now now, crdt::KeyHash hash) const;
  /// Returns the version whose value no peer could supply when the key was last fetched with
  /// Purpose::rewrite. Returns nullopt if no such loss is recorded.
  [[nodiscard]] std::optional<crdt::Version> lost_version(crdt::KeyHash hash) const {
    const auto found = lost_.find(hash);
    return found != lost_.end() ? std::optional{found->second} : std::nullopt;
  }
  [[nodiscard]] std::string_view check() const;
  void on_tick(Now now);
  /// Called at Timer::joining. Resumes or ends the fetches that wait for this node to join.
  void on_joining_tick(Now now);
  void on_round(Now now) {
    probes_.expire(now);
    regaining_.clear();
    std::erase_if(denials_, [&](const auto& each) { return now.steady >= each.second.until; });
  }
  /// Called when a link closes. Fetches that waited only for that link try the next peer at the next tick.
  void forget(const Link& gone);

  /// Answers a peer's request. The keys for which the link's send window has no space wait for resume().
  void on_fetch(Now now, Link& link, const Fetch& fetch);
  /// Called when a link's send window has space again.
  void resume(Now now, Link& link);

 private:
  /// A local caller.
  struct Waiter {
    FetchRequest request;
    SteadyMs give_up_at{};
    Ms radius{};
    crdt::Version known = {};  // The key's version when the call began. No older value may be returned.
    bool is_chasing = false;   // True if this caller awaits a second transfer, as the first was outdated.

    [[nodiscard]] bool only_reads() const { return request.purpose == FetchRequest::Purpose::fetch; }
  };

  struct Fetching {
    struct Attempt {
      Source source;
      bool answered = false;
    };
    /// A peer in another region that asked for the value, and is answered when this fetch ends.
    struct Requester {
      LinkId link{};
      KeyVersion wanted;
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
    bool may_probe = false;       // A caller has left the radius to ReachPolicy.
    bool was_found_afar = false;  // A distant region had the value, whether or not it was still needed.
    std::vector<Source> order;    // The peers to request the value from, best first.
    std::size_t next = 0;         // Index into `order`. Earlier peers were tried or skipped.
    std::vector<Attempt> attempts;
    SteadyMs hedge_at{};  // When the next peer is tried without waiting for the earlier ones.
    SteadyMs give_up_at{};
    std::vector<Waiter> waiters;  // Invariant: at most limits::fetches_max.
    std::vector<Requester> requesters;

    [[nodiscard]] Attempt* find(LinkId link) {
      for (Attempt& attempt : attempts) {
        if (attempt.source.link == link) return &attempt;
      }
      return nullptr;
    }
    [[nodiscard]] bool is_awaited() const { return !std::ranges::all_of(attempts, &Attempt::answered); }
  };

  /// The neighbours that told ask_ahead() that they lack `version`. A later fetch skips them until
  /// `until`.
  struct Denials {
    crdt::Version version;
    SteadyMs until{};
    std::vector<Fetching::Attempt> attempts = {};
  };

  /// A caller that must wait, because this node is still joining and cannot tell whether a key is absent.
  struct Early {
    Waiter waiter;
    bool has_asked = false;
  };
  /// A request for a key's current value, sent for one Early caller to a neighbour that has filled its cache.
  struct Vouching {
    crdt::KeyHash hash{};
    std::uint64_t early = 0;  // The caller's key in `early_`.
  };

  /// A request of a peer.
  struct PeerRequest {
    Fetch fetch;
    bool may_forward = true;  // False once this region has been asked for the value.
    std::size_t next = 0;     // Index of the first key that has no answer yet.
    SteadyMs expires_at{};

    [[nodiscard]] bool is_answered() const { return next == fetch.wanted.size(); }
  };

  /// The requests that wait for space in one link's send window, oldest first.
  struct Waiting {
    std::deque<PeerRequest> requests;
    std::size_t keys = 0;  // Of all requests.

    void pop() {
      keys -= requests.front().fetch.wanted.size();
      requests.pop_front();
    }
  };

  void serve(Now now, Waiter waiter);
  [[nodiscard]] Fetching* find_or_add(Now now, crdt::KeyHash hash, bool is_ahead = false);
  void adopt_denials(Now now, crdt::KeyHash hash, Fetching& fetching);
  void extend(Now now, crdt::KeyHash hash, Fetching& fetching, Ms radius, SteadyMs give_up_at);
  [[nodiscard]] Link* next_source(Now now, crdt::KeyHash hash, Fetching& fetching, bool is_near_only);
  [[nodiscard]] bool is_still_wanted(Now now, crdt::KeyHash hash, Fetching& fetching);
  void request_next(Now now, crdt::KeyHash hash, Fetching& fetching);
  void end_exhausted(Now now, crdt::KeyHash hash, Fetching& fetching);
  [[nodiscard]] Ms nearest_source(crdt::KeyHash hash, Fetching& fetching) const;
  void release_out_of_reach(Now now, crdt::KeyHash hash, Fetching& fetching);
  void end(Now now, crdt::KeyHash hash, bool found);
  [[nodiscard]] bool may_be_held(Now now, const Waiter& waiter, Fetching* fetching);
  [[nodiscard]] bool has_open_source(Now now, crdt::KeyHash hash, Fetching& fetching, Ms radius,
                                     crdt::Version version);
  void release(Now now, const Waiter& waiter, bool found, Fetching* fetching = nullptr);
  void output(const FetchRequest& request, FetchEnded ended);
  [[nodiscard]] Fetching* mark_answered(const Link& link, crdt::KeyHash hash, const crdt::Incoming* record);
  void take(Now now, Link& link, const crdt::Incoming& record, Fetching& fetching);

  void wait_for_joining(Now now, const Waiter& waiter);
  void ask_to_vouch(Now now, std::uint64_t number, Early& early);
  [[nodiscard]] const Link* voucher_of(Now now, crdt::KeyHash hash) const;
  [[nodiscard]] bool on_vouched(Now now, Link& link, crdt::KeyHash hash, const crdt::Incoming* record);

  void accept(Now now, Link& link, PeerRequest request);
  void answer(Now now, Link& link, PeerRequest& request);
  [[nodiscard]] std::optional<crdt::Outgoing> value_for(Now now, const KeyVersion& wanted, bool or_newer);
  [[nodiscard]] std::optional<crdt::Outgoing> record_for_audit(Now now, const KeyVersion& wanted);
  void regain(Now now, crdt::KeyHash hash);
  /// Returns true while this node joins or leaves, and so may have no link to some of its neighbours.
  [[nodiscard]] bool may_lack_links(Now now) const { return is_joining_(now) || leases_.is_leaving(); }
  [[nodiscard]] bool fetch_for_peer(Now now, Link& link, const KeyVersion& wanted);
  [[nodiscard]] Fetching* fetch_in_region(Now now, crdt::KeyHash hash);
  void answer_requesters(Now now, crdt::KeyHash hash, Fetching& fetching);
  void withhold_denial(Link& link);

  Replica& replica_;
  const Ownership& ownership_;
  const Leases& leases_;
  Transfers& transfers_;
  const std::function<bool(Now)> is_joining_;
  ReachPolicy policy_;
  Sources sources_;
  Probes probes_;
  std::map<crdt::KeyHash, Fetching> fetching_;  // Invariant: at most limits::fetches_max.
  // The callers that wait for this node to join, by sequence number. Invariant: at most limits::fetches_max.
  std::map<std::uint64_t, Early> early_;
  std::uint64_t last_early_ = 0;
  std::map<crdt::KeyHash, Denials> denials_;  // Invariant: at most limits::fetches_max.
  // The unanswered requests to each neighbour, oldest first. Invariant: at most limits::fetches_max per link.
  PerLink<std::vector<Vouching>> vouching_{links_};
  std::vector<FetchEnded> ended_for_calls_;
  // What lost_version() returns for each key. Cleared when full.
  std::map<crdt::KeyHash, crdt::Version> lost_;
  std::set<crdt::KeyHash> regaining_;  // The keys that regain() has fetched in this heartbeat round.
  // Peers' requests that wait for room in a link's send window. Invariant: no queue is empty.
  std::map<LinkId, Waiting> waiting_;
};

}  // namespace geolru::gossip
