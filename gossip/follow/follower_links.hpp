// gossip/follow/follower_links.hpp – a member's links with its followers: attachment, notices, heartbeats and
// goodbyes. Not thread-safe: the engine serialises all calls.
//
// These links are not in Links, so no other component sees them. Each is strictly ordered, and the notices
// that are due leave before every answer. So a value never overtakes the notice that was meant for its
// predecessor.
#pragma once

#include <deque>
#include <map>

#include "gossip/session/sessions.hpp"

namespace geolru::gossip {

class FollowerLinks : Component {
 public:
  /// A dismissed follower's new calls are ignored. It gets the goodbye once its earlier writes are answered
  /// and have reached the neighbours.
  enum class Phase : std::uint8_t { greeted, attaching, attached, dismissed, parted, broken };
  struct Follower {
    LinkId link{};
    Words name;
    SteadyMs heard_at{}, told_at{}, heartbeat_at{}, dismissed_at{};
    Phase phase = Phase::greeted;
    Hlc floor = {};  ///< The follower is attached once this node's clock has passed this time.
    /// The stamp of the follower's last write, and the stamp up to which it was told that writes are
    /// replicated.
    Hlc written = {}, released = {};
    std::size_t unsent = 0;
    /// The numbers of unanswered calls, and of those among them that must not be repeated.
    std::size_t calls = 0, writes = 0;
    /// The number of unanswered calls that are plain writes waiting for their confirmation.
    std::size_t confirmations = 0;
    /// The latest write that arrived while `confirmations` was at its limit. Its confirmation begins when
    /// another ends, and also covers all earlier writes.
    std::optional<std::pair<CallId, Stamp>> deferred = {};
    /// Tells when each unacknowledged epoch was sent.
    std::deque<std::pair<std::uint64_t, SteadyMs>> epochs = {};
    std::uint64_t watermarks_revision = 0, members_revision = 0;
  };

  FollowerLinks(Context& context, ClusterState& cluster, Replication& replication, Sessions& sessions)
      : Component{context}, cluster_{cluster}, replication_{replication}, sessions_{sessions} {}

  /// Takes over a link whose hello has come from a follower.
  void adopt(Now now, Link& link);
  /// Returns null if the link leads to no follower. A follower stays in place until take_closed().
  [[nodiscard]] Follower* find(LinkId link);
  void on_attach(Follower& follower, Hlc floor);
  void on_noticed(Follower& follower, std::uint64_t epoch);
  void on_sent(Follower& follower, std::size_t bytes);
  void dismiss(Now now, Follower& follower);
  /// Closes a link at once. `reason` is empty if the follower has closed the link itself.
  void close(Now now, Follower& follower, const std::string& reason);
  [[nodiscard]] std::vector<LinkId> take_closed();
  void stop_serving() {
    is_leaving_ = true;
    timers_.now(Timer::followers);
  }

  /// Subscribes the follower to the key's invalidation, then returns the record, with its value if servable.
  std::optional<crdt::Outgoing> watch(Now now, Follower& follower, crdt::KeyHash hash);
  /// Sends an update. One with `has_row` must directly follow watch().
  void send(Now now, Follower& follower, FollowerUpdate update,
            const std::optional<crdt::Outgoing>& record = {});
  /// Called after every input.
  void settle(Now now);

  [[nodiscard]] bool empty() const { return followers_.empty(); }
  [[nodiscard]] std::size_t attached() const;
  void add_to(Health& health, Now now) const;

 private:
  [[nodiscard]] bool serves(Now now) const;
  [[nodiscard]] bool is_skipped(Now now, const Follower& follower) const;
  [[nodiscard]] Hlc released(Now now) const;
  void transmit(Now now, Follower& follower, const Message& message);
  void send_notices(Now now);
  void list_members(Now now);
  void send_heartbeat(Now now, Follower& follower, FollowerUpdate update);
  void on_tick(Now now);
  void review(Now now, Follower& follower, bool wants_reads);
  void settle_barrier(Now now);

  ClusterState& cluster_;
  Replication& replication_;
  Sessions& sessions_;
  std::map<LinkId, Follower> followers_;  // Invariant: at most limits::links_max.
  std::vector<LinkId> closed_;
  std::size_t unsent_ = 0;
  Members members_;  // The followers are told of these members.
  std::uint64_t members_revision_ = 1;
  // The store's live entries plus evictions when the followers were last asked to report their hits.
  std::uint64_t turnover_ = 0;
  Origin origin_ = store_.self();
  bool is_leaving_ = false, is_barrier_due_ = false;
};

}  // namespace geolru::gossip
