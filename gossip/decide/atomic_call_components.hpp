// gossip/decide/atomic_call_components.hpp – the components for atomic calls and confirmed writes, and the order in
// which they run. Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/connect/link_manager.hpp"
#include "gossip/decide/atomic_call_router.hpp"
#include "gossip/elect/own_ack_set_joiner.hpp"

namespace geolru::gossip {

class AtomicCallComponents : Component {
 public:
  AtomicCallComponents(Context& context, ClusterState& cluster, Replication& replication, Fetcher& fetcher,
                       LinkManager& link_manager, const MemberStallRecovery& doubt)
      : Component{context},
        cluster_{cluster},
        replication_{replication},
        fetcher_{fetcher},
        link_manager_{link_manager},
        doubt_{doubt} {}

  /// See the methods of the same names in engine.hpp.
  [[nodiscard]] std::optional<Decision> decide(Now now, const CallRequest& request);
  [[nodiscard]] std::optional<bool> wait(Now now, CallId id, const Wait& wait);
  [[nodiscard]] WriteWaiters& waiters() { return waiters_; }
  [[nodiscard]] const WriteWaiters& waiters() const { return waiters_; }
  [[nodiscard]] bool decides(crdt::KeyHash hash) const { return election_.decides(hash); }
  [[nodiscard]] bool holds_keys() const { return election_.holds_keys(); }

  void on_message(Now now, Link& link, const Candidacy& candidacy);
  void on_message(Now now, Link& link, const ReceivedDecideRequest& request) {
    update_election(now);  // If this node has stalled, another node may have become the key's decider.
    decider_.on_request(now, link, request);
  }
  void on_message(Now now, Link& link, const ReceivedDecideAnswer& answer) {
    calls_.on_answer(now, link, answer);
  }
  void on_message(Now now, Link& link, const Confirmation& message) {
    waiters_.on_message(now, link, message);
  }
  void on_goodbye(const Link& link) { calls_.on_withdrawn(link); }
  void on_round() { election_.schedule(); }
  /// Called after each input of the engine. Does the work that has become due.
  void settle(Now now);

  void add_to(Health& health, Now now) const { confirmations_.add_to(health, now); }
  [[nodiscard]] std::string_view check() const;

 private:
  void update_election(Now now);
  void update_admission(Now now);

  ClusterState& cluster_;
  Replication& replication_;
  Fetcher& fetcher_;
  LinkManager& link_manager_;
  const MemberStallRecovery& doubt_;
  DeciderElection election_{context_, cluster_};
  OwnAckSetJoiner admission_{context_, cluster_, election_};
  WriteConfirmations confirmations_{context_, election_, cluster_};
  WriteWaiters waiters_{context_, cluster_, replication_, confirmations_};
  Decider decider_{context_,
                   replication_.replica,
                   replication_.transfers,
                   fetcher_,
                   election_,
                   waiters_,
                   cluster_.lifecycle,
                   doubt_};
  AtomicCallRouter calls_{context_,
                          replication_.replica,
                          replication_.sender,
                          fetcher_,
                          election_,
                          decider_,
                          waiters_,
                          cluster_.lifecycle,
                          doubt_};
};

}  // namespace geolru::gossip
