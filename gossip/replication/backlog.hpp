// gossip/replication/backlog.hpp – tells the store which writes other nodes do not have yet, so that it keeps them when memory is short.
// Serialised by the engine.
//
// A stub that is forgotten before a peer has it makes that peer drop its older values. The store therefore waits for
//
//   - every linked peer, by the closed stamps that the peer has reported;
//   - every member of this region without a link, until it leaves or a newer process has its address. Once its membership
//     row has expired, it only counts while this node is not linked with the majority of the region. So a crash does not
//     tie up the reserve for long, and a minority that returns from a long cut does not empty the majority;
//   - every other region without a link, until all its members have left, or for as long as its values can live;
//   - the cluster behind the seeds, until the first link, and at most for the lifetime of a membership row.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gossip/replication/sender.hpp"

namespace geolru::gossip {

class Backlog : Component {
 public:
  Backlog(Context& context, Now now, const Watermarks& watermarks, const Membership& membership,
          Digests& digests, const Sender& sender);

  /// Tells the store which stubs all peers have. Called every round.
  void review_acknowledged(Now now);
  /// Tells the store which changes all links have sent. Called every round, and when links or their roles change.
  void review_streamed(Now now);
  /// Called after links were pumped. Frees the evicted values that they have sent, if there are any.
  void release_streamed(Now now) {
    if (store_.has_unsent_values()) review_streamed(now);
  }

 private:
  /// A neighbour or a region, which is waited for also while there is no link with it.
  struct Awaited {
    Hlc acknowledged;  // How far it had closed this node's writes when it was last linked.
    Address address{};
    bool is_linked = false;
    bool is_member = false;  // It has a membership row.
  };

  void note_members();
  void note_links();
  void forget_ended(Now now);
  [[nodiscard]] bool awaits_first_link(Now now, Ms patience) const;
  [[nodiscard]] std::optional<Hlc> acknowledged_by_absent(Now now) const;
  [[nodiscard]] Stamps acknowledged_by_all(std::optional<Hlc> by_absent, Hlc needed);

  const Watermarks& watermarks_;
  const Membership& membership_;
  Digests& digests_;
  const Sender& sender_;

  std::optional<SteadyMs> unlinked_since_;  // Set from the start until the first link, if there are seeds.
  std::map<Origin, Awaited> neighbours_;
  std::map<std::string, Awaited> regions_;
  std::shared_ptr<const Stamps> acknowledged_;  // As the store was last told.
  SteadyMs acknowledged_at_{};

  std::vector<crdt::Streamed> streamed_;  // By shard, as the store was last told.
  std::vector<std::uint64_t> earlier_;    // Their `next` at `earlier_at_`.
  SteadyMs earlier_at_{};
};

}  // namespace geolru::gossip
