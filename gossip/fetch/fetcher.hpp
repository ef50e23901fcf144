// gossip/fetch/fetcher.hpp – fetches the values that local readers miss, and answers the fetches of peers.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "gossip/cluster/ownership.hpp"
#include "gossip/fetch/leases.hpp"
#include "gossip/link/context.hpp"
#include "gossip/replication/replica.hpp"
#include "gossip/replication/transfers.hpp"

namespace geolru::gossip {

class Fetcher : Component {
 public:
  Fetcher(Context& context, Replica& replica, const Ownership& ownership, const Leases& leases,
          Transfers& transfers)
      : Component{context},
        replica_{replica},
        ownership_{ownership},
        leases_{leases},
        transfers_{transfers} {}

  /// Starts fetching the values of these keys from peers. The end of each fetch is output as a FetchEnded.
  void fetch(Now now, std::span<const crdt::KeyHash> hashes);
  void on_fetched(Now now, Link& link, const ReceivedFetched& fetched);
  /// Ends the fetch of a key, if there is one, and answers the remote peers that waited for the value.
  void end(Now now, crdt::KeyHash hash, bool found);
  [[nodiscard]] std::string_view check() const;
  void on_tick(Now now);
  /// Called when a link closes. Fetches that waited only for that link try the next peer at the next tick.
  void forget(LinkId gone);

  /// Answers a peer's request. The keys for which the link's send window has no space wait for resume().
  void on_fetch(Now now, Link& link, const Fetch& fetch);
  /// Called when a link's send window has space again.
  void resume(Now now, Link& link);

 private:
  struct Fetching {
    enum class Reach : std::uint8_t { region, everywhere };
    struct Attempt {
      LinkId link{};
      bool answered = false;
    };
    /// A peer in another region that asked for the value, and is answered when this fetch ends.
    struct Requester {
      LinkId link{};
      KeyVersion wanted;
    };

    crdt::Version version;  // The wanted version, or zero if this node knows no version of the key.
    Reach reach = Reach::everywhere;
    std::vector<LinkId> order;  // The peers to request the value from, best first.
    std::size_t next = 0;       // Index into `order`. Earlier peers were tried or skipped.
    std::vector<Attempt> attempts;
    SteadyMs hedge_at{};  // When the next peer is tried without waiting for the earlier ones.
    SteadyMs give_up_at{};
    std::vector<Requester> requesters;

    [[nodiscard]] auto find(LinkId link) { return std::ranges::find(attempts, link, &Attempt::link); }
    [[nodiscard]] bool is_awaited() const { return !std::ranges::all_of(attempts, &Attempt::answered); }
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

  [[nodiscard]] bool begin(Now now, crdt::KeyHash hash, Fetching::Reach reach);
  [[nodiscard]] std::vector<LinkId> rank_sources(Now now, crdt::KeyHash hash, crdt::Version version,
                                                 Fetching::Reach reach);
  [[nodiscard]] std::vector<LinkId> rank_by_distance(Now now, crdt::Version version) const;
  [[nodiscard]] bool is_congested(const Link& link) const;
  [[nodiscard]] Link* next_source(Now now, crdt::KeyHash hash, Fetching& fetching);
  void request_next(Now now, crdt::KeyHash hash, Fetching& fetching);
  void send_requests();
  void report_end(crdt::KeyHash hash, bool found);
  [[nodiscard]] Fetching* mark_answered(LinkId link, crdt::KeyHash hash);
  void take(Now now, Link& link, const crdt::Incoming& record, Fetching& fetching);

  void accept(Now now, Link& link, PeerRequest request);
  void answer(Now now, Link& link, PeerRequest& request);
  [[nodiscard]] std::optional<crdt::Outgoing> value_for(Now now, const KeyVersion& wanted, bool or_newer);
  [[nodiscard]] std::optional<crdt::Outgoing> record_for_audit(Now now, const KeyVersion& wanted);
  [[nodiscard]] bool fetch_for_peer(Now now, Link& link, const KeyVersion& wanted);

  Replica& replica_;
  const Ownership& ownership_;
  const Leases& leases_;
  Transfers& transfers_;
  std::map<crdt::KeyHash, Fetching> fetching_;        // Invariant: at most limits::fetches_max.
  std::map<LinkId, std::vector<KeyVersion>> unsent_;  // Requests that send_requests() will send together.
  std::set<LinkId> timed_out_;         // Peers that have answered nothing in time since a timeout.
  std::map<LinkId, Waiting> waiting_;  // Invariant: no queue is empty.
};

}  // namespace geolru::gossip
