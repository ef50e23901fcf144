// gossip/follow/member/member_side_follower_links.hpp – a member's links with its followers: attachment, invalidation
// notices, heartbeats and goodbyes. Not thread-safe: the engine serialises all calls.
//
// These links are not in Links, so no other component sees them. Each link delivers in order, and the member
// sends all pending notices before an answer. So a follower never receives a key's new value ahead of the
// notice that invalidates the old value.
//
// A follower's *second link* carries only reads, loads and touches, while its own member is late. Such a
// link is attached at once, gets no heartbeats, and gets notices only while it has a load. It takes only spare room.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>

#include "gossip/connect/link_manager.hpp"
#include "gossip/liveness/slow_peer_detector.hpp"

namespace geolru::gossip {

class MemberSideFollowerLinks : Component {
 public:
  /// The phases of a link, in order. In `dismissed`, the member ignores the follower's new calls, and waits
  /// until the earlier writes are answered and have reached the neighbours. It then says goodbye (`parted`).
  enum class Phase : std::uint8_t { greeted, attaching, attached, dismissed, parted, broken };
  struct Follower {
    LinkId link{};
    Origin origin{};
    EscapedLogText name;  ///< With its address, for the log.
    std::string bare_name;
    std::optional<Ms> longest_ttl;     ///< See Hello::longest_ttl().
    SteadyMs heard_at{}, framed_at{};  ///< When the last byte and the last whole message arrived.
    SteadyMs told_at{}, heartbeat_at{}, dismissed_at{};
    Phase phase = Phase::greeted;
    bool is_guest = false;  ///< The follower belongs to another region, so no confirmation waits for it.
    bool is_second = false;
    std::set<CallId> hedged_loads = {};  ///< The loads on a second link that the follower has yet to end.
    Hlc floor = {};  ///< The follower is attached once this node's clock has passed this time.
    /// `written` is the stamp of the follower's last write. `released` is the latest stamp that this node has
    /// reported to the follower as replicated: the neighbours have all of this node's writes up to it.
    Hlc written = {}, released = {};
    std::size_t unsent = 0;
    /// `calls` counts the follower's unanswered calls, and `writes` the atomic calls and confirmations among
    /// them. The follower must not repeat these two kinds, so the member answers them before it says goodbye.
    std::size_t calls = 0, writes = 0;
    /// The number of unanswered calls that are small plain writes waiting for their confirmation.
    std::size_t confirmations = 0;
    /// The follower's latest write that arrived while `confirmations` was at its limit. The member starts to
    /// confirm this write when a running confirmation ends, and thereby confirms all earlier writes too.
    std::optional<std::pair<CallId, Stamp>> deferred = {};
    /// The number (epoch) and send time of each batch of notices that the follower has not acknowledged.
    std::deque<std::pair<std::uint64_t, SteadyMs>> epochs = {};
    std::uint64_t watermarks_revision = 0, members_revision = 0;
    SlowPeerDetector delays = {};
    SteadyMs late_at{};  ///< The last late acknowledgement. Earlier notices belong to the same delay.
  };

  MemberSideFollowerLinks(Context& context, ClusterState& cluster, Replication& replication,
                          LinkManager& link_manager)
      : Component{context}, cluster_{cluster}, replication_{replication}, link_manager_{link_manager} {}

  /// Moves a link from the engine's peer links to this class. Called when a peer's hello names it a follower.
  void adopt(Now now, Link& link);
  /// While this is set, adopt() turns followers away, which leaves the last descriptors to members' links.
  void set_lacks_descriptors(bool lacks) { lacks_descriptors_ = lacks; }
  /// Closes half of the second links, or all of a few, and admits no others for a while.
  void shed_second_links(Now now);
  /// Closes the second links beyond `most`, and admits no more than that from now on.
  void limit_second_links(Now now, std::size_t most);
  /// Returns the follower on a link, or null if there is none or its link is closed. The pointer stays valid
  /// until take_closed() removes the follower.
  [[nodiscard]] Follower* find(LinkId link);
  [[nodiscard]] bool has(LinkId link) const { return followers_.contains(link); }
  void on_attach(Now now, Follower& follower, Hlc floor);
  void on_noticed(Now now, Follower& follower, std::uint64_t epoch);
  void on_sent(Follower& follower, std::size_t bytes);
  void dismiss(Now now, Follower& follower);
  /// Closes a link at once. Unless `reason` is empty, first sends it to the follower in a goodbye.
  void close(Now now, Follower& follower, const std::string& reason);
  [[nodiscard]] std::vector<LinkId> take_closed();

  /// Returns true if this node is current enough to answer a call on a second link.
  [[nodiscard]] bool may_answer_hedge(Now now, const FollowerCall& call) const;
  /// Subscribes the follower to the key's next change. Returns the key's record, which includes the value
  /// only if the value may be served.
  std::optional<crdt::Outgoing> watch(Now now, Follower& follower, crdt::KeyHash hash);
  /// Returns the version of the session that the follower has read, if it is still the latest, even if this node has
  /// forgotten the key. Otherwise returns zero.
  [[nodiscard]] Hlc version_read_by(const Follower& follower, crdt::KeyHash hash);
  /// Called before watch() if the answer will carry the follower's own load, which was stored with `stamp`.
  void spare_notice(const Follower& follower, crdt::KeyHash hash, const Stamp& stamp);
  /// Sends the pending invalidation notices and then `update`. If `update.has_row` is set, sends only
  /// `update`. The caller must then have called watch() just before, which sends the pending notices.
  void send(Now now, Follower& follower, FollowerUpdate update,
            const std::optional<crdt::Outgoing>& record = {});
  /// Called after every input. Sends pending notices, and does the timed work that has become due.
  void settle(Now now);

  [[nodiscard]] bool empty() const { return followers_.empty(); }
  [[nodiscard]] bool has_old_follower() const {
    return std::ranges::any_of(followers_,
                               [](const auto& row) { return row.second.longest_ttl.has_value(); });
  }
  /// Returns true if another large value leaves the unsent bytes of all links well below their limit.
  [[nodiscard]] bool has_room_for_large_value() const;
  [[nodiscard]] std::size_t attached() const;
  void add_to(Health& health, Now now) const;

 private:
  [[nodiscard]] bool serves(Now now) const;
  void attach_second(Now now, Follower& follower);
  [[nodiscard]] std::size_t second_links() const;
  std::size_t close_second_links(Now now, std::size_t most);
  void note_second_links_limited(Now now);
  [[nodiscard]] bool is_skipped(Now now, const Follower& follower) const;
  [[nodiscard]] Hlc released(Now now) const;
  [[nodiscard]] bool is_cut_off(Now now) const;
  void transmit(Now now, Follower& follower, const Message& message);
  void send_notices(Now now);
  [[nodiscard]] bool runs_abroad(Now now, Origin member) const;
  void list_members(Now now);
  [[nodiscard]] Stamps take_watermarks(Follower& follower) const;
  void send_heartbeat(Now now, Follower& follower, FollowerUpdate update);
  void on_tick(Now now);
  void review(Now now, Follower& follower, bool wants_reads);
  void settle_barrier(Now now);

  ClusterState& cluster_;
  Replication& replication_;
  LinkManager& link_manager_;
  std::map<LinkId, Follower> followers_;  // Invariant: at most limits::links_max.
  std::vector<LinkId> closed_;
  std::size_t unsent_ = 0;
  Members members_;  // The member list that is sent to the followers.
  std::uint64_t members_revision_ = 1;
  // The sum of the store's live entries and evictions at the last request for the followers' hits. The growth
  // of that sum measures how many entries have been added since.
  std::uint64_t turnover_ = 0, generation_ = 0;
  Origin origin_ = store_.self();
  SteadyMs refuses_seconds_until_{};
  std::size_t seconds_max_ = SIZE_MAX;
  bool has_logged_seconds_max_ = false;
  bool is_barrier_due_ = false;
  bool lacks_descriptors_ = false;
};

}  // namespace geolru::gossip
