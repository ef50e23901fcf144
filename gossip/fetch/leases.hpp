// gossip/fetch/leases.hpp – leases on loading a key. The key's owner grants the lease to one node of the
// region at a time, and the others wait for its result. Not thread-safe: the engine serialises all calls.
//
// A claim is one caller's request to load a key. The claims that are queued at the owner when it grants the
// lease form a round. Their callers asked before the loader started, so they may return its result even if it
// is not stored: "no value", or a value that a concurrent write has replaced. Later claims accept only a
// stored value. If there is none, they form the next round, so a claim waits for at most two loads.
//
// leases_claimed.cpp requests leases, and leases_granted.cpp grants them. When this node claims a key that it
// owns, the two halves call each other directly.
#pragma once

#include <algorithm>
#include <list>
#include <map>
#include <vector>

#include "gossip/cluster/cluster_state.hpp"
#include "gossip/replication/replica.hpp"
#include "gossip/replication/streams/large_value_transfers.hpp"
#include "gossip/replication/streams/sender.hpp"

namespace geolru::gossip {

class LoadLeases : Component {
 public:
  LoadLeases(Context& context, Replica& replica, const ClusterState& cluster,
             const LargeValueTransfers& transfers, Sender& sender)
      : Component{context}, replica_{replica}, cluster_{cluster}, transfers_{transfers}, sender_{sender} {}

  void claim(Now now, crdt::KeyHash hash, ClaimId id, bool reports_taken, LoaderTime load_time,
             std::optional<FetchRequest> fetch = std::nullopt);
  /// Returns the fetches of the claims that were granted since the last call. The caller must begin them.
  [[nodiscard]] std::vector<FetchRequest> take_fetches() { return std::exchange(fetches_, {}); }
  void end_claim(Now now, crdt::KeyHash hash, ClaimId id, const LoadResult& result);
  /// Tells `owner` that this node's lease has ended, after a full send window had delayed that message.
  void send_deferred_end(Now now, crdt::KeyHash hash, Link& owner);
  /// Returns the owner that was last asked for the lease of a key, or an id that no link has.
  [[nodiscard]] LinkId last_owner(crdt::KeyHash hash) const {
    const auto it = claiming_.find(hash);
    return it == claiming_.end() ? nobody : it->second.owner;
  }

  /// Returns true while this node waits for an owner to answer its request for the key's lease, unless an
  /// owner has already said that another node holds the lease.
  [[nodiscard]] bool awaits_owner(crdt::KeyHash hash) const {
    const auto it = claiming_.find(hash);
    return it != claiming_.end() && it->second.phase == Claiming::Phase::requesting && !it->second.is_held;
  }
  /// Called when a large value has arrived or failed to. Ends the key's lease if it was awaiting that value.
  void end_transfer(crdt::KeyHash hash);
  [[nodiscard]] std::string_view check() const {
    const bool is_bounded = std::max(claiming_.size(), leases_.size()) <= limits::claims_max;
    return is_bounded ? "" : "claims and leases are bounded";
  }
  void on_claim(Now now, Link& link, const ReceivedClaim& claim);
  void on_claims_tick(Now now);
  void on_leases_tick(Now now);
  void forget(LinkId gone);

 private:
  static constexpr LinkId this_node{};
  static constexpr LinkId nobody{~std::uint64_t{0}};
  static constexpr Ticket every_ticket = ~Ticket{0};

  /// This node's request for the lease on one key, shared by all local callers that want to load the key.
  struct Claiming {
    enum class Phase : std::uint8_t {
      requesting,    ///< The owner has not answered yet.
      waiting,       ///< Another node holds the lease.
      holding,       ///< This node holds the lease.
      grantor_lost,  ///< This node holds the lease, but its link to the granting owner has closed.
    };
    struct Waiter {
      ClaimId id{};
      Ticket ticket = 0;
      SteadyMs deadline{};         // When the caller stops waiting, and loads without the lease.
      bool reports_taken = false;  // The caller has yet to be told if another node holds the lease.
      std::optional<FetchRequest> fetch = std::nullopt;  // See MemberEngine::claim().
    };

    Phase phase = Phase::requesting;
    std::list<Waiter> waiters;   // Unanswered claims, oldest first. Never empty unless has_lease().
    bool is_held = false;        // True if an owner has said that another node holds the lease.
    std::vector<LinkId> order;   // The key's owners, in the order in which they are asked.
    std::size_t next = 0;        // Index into `order`. Earlier owners were asked or skipped.
    LinkId owner = nobody;       // The owner that was asked last.
    Ticket round_ticket = 0;     // Claims numbered up to this may share a load that `owner` has granted.
    crdt::Version refused;       // The last version that was offered and could not be stored here.
    bool was_forwarded = false;  // True if `owner` only relayed `refused`, so it may offer it again.
    SteadyMs timeout_at{};       // When the next owner is tried, unless `owner` answers first.
    bool seemed_silent = false;  // `timeout_at` has passed once since `owner` was asked or last answered.
    LoaderTime load_time;        // Until a loader has been timed, a late owner is awaited until `timeout_at`.
    SteadyMs look_at{};          // When to check whether the owner that has not answered is late.
    ClaimId holder{};            // The claim that runs the loader while this node holds the lease.
    std::uint64_t lease = 0;     // The number that `owner` gave the lease; 0 if another owner granted it.
    SteadyMs lease_until{};
    // The newest ticket (sequence number of a claim) when this node got the lease. Claims up to this ticket
    // were made before the loader started, so they may use its result even if it is not stored.
    Ticket last_before_grant = every_ticket;

    [[nodiscard]] bool has_lease() const { return phase == Phase::holding || phase == Phase::grantor_lost; }
    void await_owner(SteadyMs until);
    [[nodiscard]] SteadyMs due() const;
  };

  /// A node that waits for a lease.
  struct Claimant {
    LinkId who{};
    crdt::Version above;  // The claimant needs a later version than this, or with `or_same` an equal one.
    bool or_same = false;
    bool is_held = false;     // The owner that the claimant asked before said that the lease is taken.
    Ticket ticket = 0;        // Sequence number of the claimant's newest claim.
    Ticket round_ticket = 0;  // Sequence number of its last claim made before the running load began, or 0.
  };

  /// The lease on one key that this node owns.
  struct Lease {
    // `nobody` while this node waits for an unknown holder to identify itself or for a large value to arrive.
    LinkId holder{};
    std::uint64_t number = 0;  // Identifies the grant; 0 if another owner granted the lease.
    SteadyMs until{};
    bool is_abandoned = false;  // If true, the lease ends at the next tick.
    LoadResult result;          // The outcome of the load, set when the holder ends the lease.
    std::list<Claimant> queue;  // The nodes that wait for the lease, each at most once.
    SteadyMs remind_at{};       // When the waiting nodes are next told that this owner is alive.
  };

  void request_lease(Now now, crdt::KeyHash hash, Claiming& claim);
  [[nodiscard]] bool passes_late_owner(Now now, Claiming& claim, Link* owner);
  [[nodiscard]] Claim make_request(Now now, crdt::KeyHash hash, const Claiming& claim);
  void answer_waiters(Claiming& claim, Ticket up_to, Claimed answer);
  void report_taken(crdt::KeyHash hash, Claiming& claim);
  void answer_and_prune(Claiming& claim, Ticket up_to, const Claimed& answer);
  void drop_claiming(crdt::KeyHash hash);
  void take_answer(Now now, LinkId from, const Claim& answer);
  void take_grant(Now now, Claiming& claim, const Claim& grant);
  void take_value(Now now, Link& link, const ReceivedClaim& offer);
  [[nodiscard]] bool merge_offer(Now now, Link& link, const crdt::Incoming& record, bool is_passed_on);
  void end_lease(Now now, crdt::KeyHash hash, Claiming& claim, const LoadResult& result);
  void release_lease(Now now, crdt::KeyHash hash, LinkId owner, std::uint64_t lease = 0,
                     const LoadResult& result = {});
  void send_end(Now now, crdt::KeyHash hash, Link& owner, std::uint64_t lease, const LoadResult& result);
  void report_to_next_owner(Now now, crdt::KeyHash hash, Claiming& claim);
  void on_claim_due(Now now, crdt::KeyHash hash);

  void take_request(Now now, crdt::KeyHash hash, Claimant claimant);
  void take_holder(Now now, crdt::KeyHash hash, LinkId who);
  void take_end(Now now, crdt::KeyHash hash, LinkId who, std::uint64_t number, const LoadResult& result);
  void grant(Now now, crdt::KeyHash hash, Lease& lease, const Claimant& claimant);
  void pass_lease(Now now, crdt::KeyHash hash);
  [[nodiscard]] bool serve(Now now, crdt::KeyHash hash, const Claimant& claimant, const LoadResult& result);
  void forward_result(Now now, const Link& from, const ReceivedClaim& end);
  [[nodiscard]] std::optional<crdt::Outgoing> value_for(Now now, crdt::KeyHash hash,
                                                        const Claimant& claimant);
  void offer_value(Now now, const Claimant& claimant, crdt::Outgoing record, bool is_passed_on);
  void answer(Now now, LinkId who, Claim message);

  Replica& replica_;
  const ClusterState& cluster_;
  const LargeValueTransfers& transfers_;
  Sender& sender_;
  std::vector<FetchRequest> fetches_;
  Ticket last_ticket_ = 0;
  std::uint64_t last_lease_ = 0;
  // Invariant: at most limits::claims_max keys, each with at most as many waiters.
  std::map<crdt::KeyHash, Claiming> claiming_;
  std::map<crdt::KeyHash, Lease> leases_;  // Invariant: at most limits::claims_max.
};

}  // namespace geolru::gossip
