// gossip/elect/admission.hpp – admits a new node to the set whose acknowledgements a confirmed write waits
// for. Not thread-safe: the engine serialises all calls.
//
//   1. While the node copies, its Candidacy says that it is joining. Its neighbours do not wait for it, and
// it      hides their values, any of which a confirmed write may have replaced.   2. Once it has caught up
// and is linked, it says so in a new term. Each neighbour then waits for it, and      yields, naming the last
// write that it confirmed without waiting for the node.   3. The node is admitted, and serves, once it has
// all yields and named writes, and all streams are live.
//
// Of two nodes that join at once, a common neighbour tells the later one of the earlier one. So the later one
// waits for the link between them. When Health::joining ends for another reason, the node serves all the
// same.
#pragma once

#include "gossip/elect/election.hpp"
#include "gossip/session/sessions.hpp"

namespace geolru::gossip {

class Admission : Component {
 public:
  Admission(Context& context, const ClusterState& cluster, const CatchUpClient& catch_up_client,
            Sessions& sessions, Election& election)
      : Component{context},
        cluster_{cluster},
        catch_up_client_{catch_up_client},
        sessions_{sessions},
        election_{election} {}

  /// Called after every input. Returns true if this node has advanced a step in its admission.
  bool update(Now now);
  /// Returns Health::joining, latched: once false, the result stays false.
  [[nodiscard]] bool is_joining() const { return is_joining_; }

 private:
  [[nodiscard]] bool is_linked(Now now);
  [[nodiscard]] bool has_neighbours() const;

  const ClusterState& cluster_;
  const CatchUpClient& catch_up_client_;
  Sessions& sessions_;
  Election& election_;
  bool is_joining_ = true, is_admitted_ = false;
};

}  // namespace geolru::gossip
