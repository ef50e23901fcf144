// gossip/follow/member/resent_follower_write_merger.hpp – merges into a member's store the sets and erases that a
// follower repeats on a new link. Not thread-safe: the engine serialises all calls.
//
// A repeated write keeps its original time, so it loses to every later write. Whatever the outcome, the
// member then streams the record that it holds for the key, even if another node made that record. The
// record's writer may have crashed, and the follower forgets the write once the neighbours have acknowledged
// the member's stream.
#pragma once

#include "gossip/replication/replica.hpp"

namespace geolru::gossip {

class ResentFollowerWriteMerger : Component {
 public:
  /// Records for the follower, without which it could accept older values from a later member. The records in `made`
  /// replace its rows. `others` has the stubs that its sets became, and the records that beat its unanswered sets.
  struct Notices {
    std::vector<crdt::Meta> made, others;
  };

  ResentFollowerWriteMerger(Context& context, Replica& replica) : Component{context}, replica_{replica} {}

  /// Merges the very same record that a member once made of the write. Returns false, and changes nothing,
  /// if the record cannot be merged, as when its stamp is too far ahead of this node's clock. A
  /// set of a key with a rule may need a new record.
  [[nodiscard]] bool merge_answered(Now now, const crdt::Incoming& record, Notices& notices);
  /// Writes a set that no member has answered as this node's own record, backdated to `set.meta.as_of`.
  /// Returns false like merge_answered(). `sent_to` is the member that may have executed the set.
  [[nodiscard]] bool write_unanswered(Now now, crdt::Incoming set, Origin sent_to, Notices& notices);
  /// Returns whether the store has only a stub of what may be the execution of `set` by `sent_to`. That record
  /// beats the set's repetitions.
  [[nodiscard]] bool has_stub_of_call(Now now, const crdt::Incoming& set, Origin sent_to);

 private:
  [[nodiscard]] bool may_be_stub_of(Now now, const crdt::Meta& held, const crdt::Incoming& set,
                                    Origin sent_to);
  /// Returns the version up to which a write that this node has forgotten may have replaced the record's value.
  [[nodiscard]] Hlc forgotten_for(const crdt::Incoming& record) {
    return replica_.rules_for_follower().unsafe_for(record, store_.options().key_rules);
  }
  [[nodiscard]] bool may_store(Now now, const crdt::Incoming& set, const std::optional<crdt::Outgoing>& held,
                               Hlc forgotten_up_to);
  [[nodiscard]] bool may_be_lacked(const Stamp& write) const;

  Replica& replica_;
};

}  // namespace geolru::gossip
