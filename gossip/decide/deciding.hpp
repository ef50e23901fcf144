// gossip/decide/deciding.hpp – the components for atomic calls and confirmed writes, and the order in which
// they run. Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/decide/calls.hpp"
#include "gossip/elect/admission.hpp"
#include "gossip/session/sessions.hpp"

namespace geolru::gossip {

class Deciding : Component {
 public:
  Deciding(Context& context, ClusterState& cluster, Replication& replication, Fetcher& fetcher,
           Sessions& sessions)
      : Component{context},
        cluster_{cluster},
        replication_{replication},
        sessions_{sessions},
        election_{context, cluster},
        admission_{context, cluster, election_},
        confirmations_{context, election_, cluster.lifecycle},
        waiters_{context, cluster, replication, confirmations_},
        decider_{context, replication.replica, replication.transfers, fetcher, election_, waiters_},
        calls_{context,  replication.replica, replication.sender, fetcher, election_, decider_,
               waiters_, cluster.lifecycle} {}

  /// See the methods of the same names in engine.hpp.
  [[nodiscard]] std::optional<Decision> decide(Now now, const CallRequest& request);
  [[nodiscard]] std::optional<bool> wait(Now now, CallId id, const Wait& wait);
  [[nodiscard]] Waiters& waiters() { return waiters_; }
  [[nodiscard]] const Waiters& waiters() const { return waiters_; }
  [[nodiscard]] bool decides(crdt::KeyHash hash) const { return election_.decides(hash); }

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
  Sessions& sessions_;
  Election election_;
  Admission admission_;
  Confirmations confirmations_;
  Waiters waiters_;
  Decider decider_;
  Calls calls_;
};

}  // namespace geolru::gossip
