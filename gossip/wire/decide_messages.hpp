// gossip/wire/decide_messages.hpp – the messages for atomic calls and confirmed writes, as plain values. They
// pass only between neighbours, since protocol 7.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "crdt/shard/outgoing.hpp"
#include "crdt/store/operation.hpp"

namespace geolru::gossip {

using crdt::CallId;
using crdt::Decision;
using crdt::Outcome;

enum class Reach : std::uint8_t;

/// How an atomic call finds its decider. See geolru::AtomicOptions.
struct CallTerms {
  crdt::Ms timeout{250};
  Reach reach{};  ///< A value that the decider lacks is fetched with this reach.
  bool alone_if_unreachable = false;
  bool is_alone = false;
  bool has_fetched = false;
  bool confirms = false;
  bool is_followed = false;
};

/// The numbers of other regions, and of other members of this region, that have acknowledged a write and all
/// earlier writes of the same origin. A region counts as soon as one of its nodes has acknowledged.
struct Acknowledged {
  std::size_t regions = 0, neighbours = 0;
  friend auto operator<=>(const Acknowledged&, const Acknowledged&) = default;
};

/// A wait for a write, for Engine::wait().
struct Wait {
  crdt::Stamp write;
  enum class Goal : std::uint8_t {
    confirmed,     ///< Every live neighbour has applied the write, which this node or a neighbour has made.
    acknowledged,  ///< The `wanted` peers have acknowledged it. See geolru::Cache::wait.
    applied,       ///< This node has applied it.
  } goal = Goal::confirmed;
  Acknowledged wanted = {};
  crdt::Ms timeout{};  ///< A confirmation ignores this, and waits for `fetch_timeout`.
};

/// How fit a node is to decide. The nodes of the highest rank in a region divide all keys among them.
enum class Rank : std::uint8_t {
  none,        ///< The node is joining, leaving or quarantined, and decides nothing.
  undialable,  ///< The node has no address, so some neighbours may have no link with it.
  spare,       ///< The node is draining, resyncing or not warm yet.
  full,
};

/// Tells a neighbour the sender's rank, and that the sender respects the neighbour's.
struct Candidacy {
  Rank rank = Rank::none;
  std::uint32_t term = 0;       ///< Rises whenever the sender's rank changes.
  std::uint32_t yields_to = 0;  ///< The receiver's latest term that the sender respects, or 0.
  /// The last write that the sender made as a decider, or confirmed without waiting for a joining node.
  crdt::Hlc after;
  /// The sender serves no value of other nodes, so confirmations do not wait for it.
  bool is_joining = false;
};

/// Asks a key's decider to execute an operation. It is never sent again unless it was answered.
template <typename Record>
struct BasicDecideRequest {
  CallId id{};
  crdt::Operation operation;
  bool confirms = false;  ///< The decider is to confirm a resulting write with its neighbours.
  /// At most one: the sender's record of the key. If it `is_held`, the sender has omitted its value.
  std::vector<Record> records = {};
  /// When the caller may give up, on the steady clock of the receiver. Zero if the sender cannot tell.
  crdt::SteadyMs deadline = {};
  /// If not zero, the size of a large value, of which the operation has the part at `offset`.
  std::uint32_t large_bytes = 0, offset = 0;
};
using DecideRequest = BasicDecideRequest<crdt::Outgoing>;
using ReceivedDecideRequest = BasicDecideRequest<crdt::Incoming>;

template <typename Record>
struct BasicDecideAnswer {
  CallId id{};
  Outcome outcome = Outcome::moved;
  bool is_confirming = false;  ///< A Confirmation with the same id follows.
  /// At most one: the decider's record of the key. It has a value exactly if the key is present.
  std::vector<Record> records = {};
  /// The value that an erase removed, unless it is large.
  std::optional<std::string_view> taken = std::nullopt;
  std::string_view attributes = {};  ///< The attributes of a large value, whose bytes the caller already has.
};
using DecideAnswer = BasicDecideAnswer<crdt::Outgoing>;
using ReceivedDecideAnswer = BasicDecideAnswer<crdt::Incoming>;

/// Asks a neighbour to confirm one of its own writes with its other neighbours, or answers that request.
struct Confirmation {
  enum class Kind : std::uint8_t { ask, applied, skipped };
  CallId id{};
  Kind kind = Kind::ask;
  crdt::Hlc write;  ///< In `ask`.
};

}  // namespace geolru::gossip
