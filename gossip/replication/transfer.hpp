// gossip/replication/transfer.hpp – one large value that comes to this node in pieces. Serialised by the engine.
// Its register came before it: here is a stub of exactly that version.
#pragma once

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "gossip/core/types.hpp"

namespace geolru::gossip {

struct Transfer {
  crdt::Version version;
  std::size_t value_bytes = 0;  // as its mark said
  LinkId told_by{};             // whose turn it waits for; none: whoever holds it
  LinkId source{};              // whom pieces are asked of now; none: it waits
  std::vector<LinkId> without;  // who were asked and do not hold it
  std::size_t key_bytes = 0;    // known with the first piece
  std::uint64_t content_hash = 0;
  std::string content;      // Key and value, as far as they have come.
  std::size_t asked = 0;    // up to where the source was asked
  SteadyMs moved_at{};      // when it was told of, or a piece came
  bool is_relayed = false;  // It came on a stream that this node passes on.
  bool is_missed = false;   // Somebody here reads it.

  [[nodiscard]] bool is_running() const { return source != LinkId{}; }
  /// The first piece tells how long the key is.
  [[nodiscard]] bool has_begun() const { return content_hash != 0; }
  [[nodiscard]] std::size_t content_bytes() const { return key_bytes + value_bytes; }
  [[nodiscard]] bool lacks(LinkId link) const { return std::ranges::find(without, link) != without.end(); }
  /// Forgets the pieces that came.
  void start_over() {
    content = std::string{};
    content_hash = 0;
    key_bytes = asked = 0;
  }
};

/// A piece that a peer was asked for.
struct RequestedChunk {
  KeyVersion wanted;
  std::size_t offset = 0;
  SteadyMs at{};
};

/// How many pieces one peer is asked for at a time: as many as come without waiting for each other much, so that small
/// keys wait no longer behind them (Shalunov et al., RFC 6817, has the same aim).
class ChunkWindow {
 public:
  [[nodiscard]] std::size_t chunks() const { return chunks_; }
  /// So long did one take from when it was asked for until it was here.
  void note(Ms took) {
    shortest_ = std::min(shortest_, took);
    if (took <= shortest_ + delay_max) {
      chunks_ = std::min(chunks_ + 1, crdt::limits::chunks_requested_max);
    } else {
      chunks_ = std::max<std::size_t>(chunks_ / 2, 1);
    }
  }

  static constexpr Ms delay_max{100};

 private:
  std::size_t chunks_ = 1;
  Ms shortest_ = Ms::max() - delay_max;
};

/// The transfers of large values on one link, in both directions.
struct ChunkQueue {
  std::optional<crdt::KeyHash> running;   ///< The transfer whose chunks the peer is being asked for.
  bool has_first = false;                 ///< The peer has sent a chunk of that transfer.
  std::deque<crdt::KeyHash> waiting;      ///< Further transfers whose values the peer holds.
  std::vector<RequestedChunk> requested;  ///< Unanswered requests of this node, oldest first.
  ChunkWindow window;
  std::vector<ChunkRequest> to_answer;  ///< Unanswered requests of the peer, oldest first.
};

}  // namespace geolru::gossip
