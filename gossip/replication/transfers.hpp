// gossip/replication/transfers.hpp – large values, which travel apart from their registers: gets them in pieces from whoever holds exactly
// that version, and gives peers theirs. Serialised by the engine.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>

#include "gossip/link/context.hpp"
#include "gossip/replication/replica.hpp"
#include "gossip/replication/transfer.hpp"

namespace geolru::gossip {

class Transfers : Component {
 public:
  /// `over` is called whenever nobody gets a value any more: it came, or is not to be had.
  Transfers(Context& context, Replica& replica, std::function<void(crdt::KeyHash)> over)
      : Component{context}, replica_{replica}, over_{std::move(over)} {}

  struct Awaited {
    bool is_missed = false;   ///< Somebody here reads it.
    bool is_relayed = false;  ///< It is to be queued onward once it is here.
  };
  /// The peer sent a register whose value travels apart.
  void await_value(Now now, Link& link, const crdt::Incoming& record, const Awaited& awaited);
  /// When pieces of a value are asked for.
  enum class Turn : std::uint8_t { none, later, now };
  /// Somebody here reads this value: it goes before those that nobody reads.
  Turn note_miss(crdt::KeyHash hash);
  /// The key's value is on its way, or waits for a peer that gives it.
  [[nodiscard]] bool contains(crdt::KeyHash hash) const { return transfers_.contains(hash); }

  struct Ended {
    crdt::KeyHash hash{};
    bool is_here = false;
    bool is_relayed = false;
  };
  /// A piece came. If it was the last of its value, the caller is to call go_on() once it has dealt with that.
  [[nodiscard]] std::optional<Ended> on_chunk(Now now, Link& link, const ReceivedChunk& chunk);
  /// There may be room on the link to ask for more.
  void resume(Now now, Link& link);
  /// Empty, or the invariant that does not hold.
  [[nodiscard]] std::string_view check() const {
    return transfers_.size() <= crdt::limits::transfers_waiting_max ? std::string_view{}
                                                                    : "large values on their way are bounded";
  }
  void on_tick(Now now);
  /// The link is gone: others are asked for the rest.
  void forget(const Link& gone);
  void clear() { transfers_.clear(); }

  /// Returns true while chunks move on the link in either direction, or are about to.
  [[nodiscard]] bool is_busy(Now now, const Link& link) const {
    return queues_[link].running || link.activity.is_serving_chunks(now.steady);
  }
  /// Returns true if the peer waits for chunks.
  [[nodiscard]] bool has_requests(const Link& link) const { return !queues_[link].to_answer.empty(); }
  /// A peer asks for a piece.
  void on_chunk_request(Now now, Link& link, const ChunkRequest& ask);
  /// There may be room on the link for pieces that it asked for.
  void send_chunks(Now now, Link& link);

 private:
  using Map = std::map<crdt::KeyHash, Transfer>;
  void wait_for_turn(std::deque<crdt::KeyHash>& queue, Map::iterator it);
  void start(Now now, Link& link);
  void start_lost(Now now, Link& link, bool begun);
  [[nodiscard]] bool is_over(Now now, Map::iterator it) const;
  [[nodiscard]] bool begin(Now now, Link& link, Map::iterator it);
  [[nodiscard]] bool has_room_for(std::size_t value_bytes);
  void request_chunks(Now now, Link& link, Map::iterator it);
  [[nodiscard]] std::optional<Ended> take_next(Now now, Link& link, Map::iterator it,
                                               const ReceivedChunk& chunk);
  [[nodiscard]] bool take(Link& link, Transfer& transfer, const ReceivedChunk& chunk);
  [[nodiscard]] std::optional<Ended> end(Now now, Link& link, Map::iterator it);
  void share_room(Now now, LinkId last);
  void leave_source(Transfer& transfer);
  void give_up_source(const Link& link, Map::iterator it);
  void lose_source(Map::iterator it);
  void drop(Map::iterator it);

  [[nodiscard]] Chunk chunk_of(Now now, const ChunkRequest& ask);
  [[nodiscard]] std::uint64_t content_hash_of(const KeyVersion& wanted, const crdt::Block& block);

  Replica& replica_;
  const std::function<void(crdt::KeyHash)> over_;
  Map transfers_;                   // Invariant: limits::transfers_waiting_max at most.
  std::deque<crdt::KeyHash> lost_;  // transfers of which no peer is known that holds the value
  bool lacks_room_ = false;         // One waits for others to end.
  bool has_left_room_ = false;      // One has ended since.
  struct ContentHash {
    KeyVersion wanted;
    std::uint64_t hash = 0;
  };
  std::deque<ContentHash> content_hashes_;  // the last that were worked out
  PerLink<ChunkQueue> queues_{links_};
};

}  // namespace geolru::gossip
