// gossip/fetch/leases.hpp – leases on loading a key. The owner of a key grants the lease to one node of the region at a time, and
// the other nodes wait for that node's result. Serialised by the engine.
//
// Waiting nodes are served in rounds. A round consists of the claims in the owner's queue at the moment it grants the lease.
// The loader starts after all of them were made, so they may take its result even if that is not stored: "no value", or a
// value that a write overtook. Later claims take only a stored value, and otherwise form the next round. A claim therefore
// waits for at most two loads.
//
// rights_claimed.cpp requests leases for this node; rights_given.cpp grants the leases of the keys that this node owns. When
// this node owns a key that it claims, the two halves call each other directly.
#pragma once

#include <algorithm>
#include <list>
#include <map>
#include <vector>

#include "gossip/cluster/ownership.hpp"
#include "gossip/link/context.hpp"
#include "gossip/replication/replica.hpp"
#include "gossip/replication/sender.hpp"
#include "gossip/replication/transfers.hpp"

namespace geolru::gossip {

class Leases : Component {
 public:
  Leases(Context& context, Replica& replica, const Ownership& ownership, const Transfers& transfers,
         Sender& sender)
      : Component{context},
        replica_{replica},
        ownership_{ownership},
        transfers_{transfers},
        sender_{sender} {}

  /// See Engine::claim and Engine::end_claim.
  void claim(Now now, crdt::KeyHash hash, ClaimId id);
  void end_claim(Now now, crdt::KeyHash hash, ClaimId id, const LoadResult& result);
  /// Sends the end of a lease that was deferred because the send window was full.
  void send_deferred_end(Now now, crdt::KeyHash hash, Link& owner);
  /// Called when this node leaves. Later claims load without a lease.
  void stop_claiming() { claims_none_ = true; }
  /// Returns the owner that was last asked for the lease of a key, or an id that no link has.
  [[nodiscard]] LinkId asked_last(crdt::KeyHash hash) const {
    const auto it = claiming_.find(hash);
    return it == claiming_.end() ? nobody : it->second.owner;
  }

  /// Called when the transfer of a large value has ended, with or without the value. Ends a lease that waited for it.
  void end_transfer(crdt::KeyHash hash);
  /// Returns the invariant that does not hold, or an empty string.
  [[nodiscard]] std::string_view check() const {
    return std::max(claiming_.size(), leases_.size()) <= crdt::limits::claims_max
               ? std::string_view{}
               : "claims and rights are bounded";
  }
  void on_claim(Now now, Link& link, const ReceivedClaim& claim);
  void review_claimed(Now now);
  void review_granted(Now now);
  void forget(LinkId gone);

 private:
  /// Stand in for a link: this node itself, and no known node.
  static constexpr LinkId this_node{};
  static constexpr LinkId nobody{~std::uint64_t{0}};
  static constexpr Ticket every_ticket = ~Ticket{0};

  /// The claims of this node on one key.
  struct Claiming {
    enum class Phase : std::uint8_t {
      asks,          ///< The owner has not answered yet.
      waits,         ///< Another node holds the lease.
      holds,         ///< This node holds the lease.
      grantor_lost,  ///< This node holds the lease, its grantor is lost, and the next owner has to be told.
    };
    struct Waiter {
      ClaimId id{};
      Ticket ticket = 0;
      SteadyMs deadline{};  // Then the caller loads without the lease.
    };

    Phase phase = Phase::asks;
    std::list<Waiter> waiters;  // Unanswered claims, oldest first. Empty only while the lease is held.
    bool is_held = false;       // An owner has said that another node holds the lease.
    std::vector<LinkId> order;  // The owners by rank.
    std::size_t next = 0;       // Index into `order`. Earlier owners were asked or skipped.
    LinkId owner = nobody;      // The owner that was asked last.
    Ticket round_ticket = 0;    // Claims up to this ticket belong to any round that `owner` has running.
    crdt::Version refused;      // The last version that was offered and could not be stored here.
    bool may_be_vouched_for =
        false;             // That version was only forwarded; an owner that holds it may offer it again.
    SteadyMs silent_at{};  // The next owner is asked unless this one is heard from before.
    // While this node holds the lease:
    ClaimId holder{};
    std::uint64_t lease = 0;  // The grantor's number for the lease; 0 if `owner` did not grant it.
    SteadyMs lease_until{};

    [[nodiscard]] bool has_lease() const { return phase == Phase::holds || phase == Phase::grantor_lost; }
    /// Returns when review_claim() has something to do.
    [[nodiscard]] SteadyMs due() const;
  };

  /// The lease on one key that this node owns.
  struct Lease {
    /// A waiting node. One of protocol 5 has no tickets: it joins no round, and gets a stored value or the lease.
    struct Claimant {
      LinkId who{};
      crdt::Version above;
      bool or_same = false;
      bool is_held = false;     // A lost owner told the claimant that another node holds the lease.
      Ticket ticket = 0;        // The newest claim of the node.
      Ticket round_ticket = 0;  // Its newest claim in the current round; 0 if there is none.
    };

    LinkId holder{};          // `nobody` while the owner waits for the holder's message or for a large value.
    std::uint64_t lease = 0;  // 0 if another owner granted the lease. Such a lease has no round.
    SteadyMs until{};
    bool is_given_up = false;   // The lease ends at the next review.
    LoadResult result;          // Set when the holder ends the lease.
    std::list<Claimant> queue;  // At most one entry for each node.
    SteadyMs next_word{};       // When the waiting nodes are next told that this owner is alive.

    [[nodiscard]] auto find(LinkId who) { return std::ranges::find(queue, who, &Claimant::who); }
  };

  void request_lease(Now now, crdt::KeyHash hash, Claiming& claim);
  [[nodiscard]] Claim wish_for(Now now, crdt::KeyHash hash, const Claiming& claim);
  void answer_waiters(Claiming& claim, Ticket up_to, Claimed answer);
  void answer_and_prune(Claiming& claim, Ticket up_to, const Claimed& answer);
  void drop_claiming(crdt::KeyHash hash);
  void take_answer(Now now, LinkId from, const Claim& answer);
  void take_grant(Now now, Claiming& claim, const Claim& grant);
  void take_value(Now now, Link& link, const ReceivedClaim& given);
  [[nodiscard]] bool take_given(Now now, Link& link, const crdt::Incoming& record, bool is_passed_on);
  void end_lease(Now now, crdt::KeyHash hash, Claiming& claim, const LoadResult& result);
  void release_lease(Now now, crdt::KeyHash hash, LinkId owner, std::uint64_t lease = 0,
                     const LoadResult& result = {});
  void tell_end(Now now, crdt::KeyHash hash, Link& owner, std::uint64_t lease, const LoadResult& result);
  void tell_next_owner(Now now, crdt::KeyHash hash, Claiming& claim);
  void review_claim(Now now, crdt::KeyHash hash);

  void take_ask(Now now, crdt::KeyHash hash, Lease::Claimant claimant);
  void take_holder(Now now, crdt::KeyHash hash, LinkId who);
  void take_end(Now now, crdt::KeyHash hash, LinkId who, std::uint64_t lease, const LoadResult& result);
  void grant(Now now, crdt::KeyHash hash, Lease& held_lease, const Lease::Claimant& claimant);
  void pass_lease(Now now, crdt::KeyHash hash);
  [[nodiscard]] bool serve(Now now, crdt::KeyHash hash, const Lease::Claimant& claimant,
                           const LoadResult& result);
  void pass_on(Now now, const Link& from, const ReceivedClaim& end);
  [[nodiscard]] std::optional<crdt::Outgoing> value_for(Now now, crdt::KeyHash hash,
                                                        const Lease::Claimant& claimant);
  void give_value(Now now, const Lease::Claimant& claimant, crdt::Outgoing record, bool is_passed_on);
  void answer(Now now, LinkId who, Claim message);

  Replica& replica_;
  const Ownership& ownership_;
  const Transfers& transfers_;
  Sender& sender_;
  bool claims_none_ = false;
  Ticket last_ticket_ = 0;
  std::uint64_t last_lease_ = 0;
  std::map<crdt::KeyHash, Claiming>
      claiming_;  // Invariant: at most limits::claims_max, with as many waiters each.
  std::map<crdt::KeyHash, Lease> leases_;  // Invariant: at most limits::claims_max.
};

}  // namespace geolru::gossip
