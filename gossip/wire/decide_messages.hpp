// gossip/wire/decide_messages.hpp – the messages for atomic calls and confirmed writes, as plain values. They
// pass only between neighbours.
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

/// What a call asks of its decider besides its operation. Each flag mirrors a member of geolru::EntryChange.
struct Manner {
  bool holds = false, is_impatient = false, needs_no_value = false;
};

/// The options of an atomic call, or of a follower's call. Most mirror a member of geolru::AtomicOptions.
struct CallTerms {
  crdt::Ms timeout{250};
  Reach reach{};  ///< Which nodes are asked for the key's value if the decider lacks it.
  bool alone_if_unreachable = false;
  bool is_alone = false;
  bool has_fetched = false;
  bool confirms = false;
  bool is_followed = false;
  bool is_update = false;     ///< The call writes the result of a follower's `update`. It is not sent.
  bool needs_member = false;  ///< Like `is_update`, this flag is not sent.
  Manner manner = {};         ///< A follower does not send it either.
};

/// Counts who has acknowledged a write and all earlier writes of its origin: how many other regions, and how
/// many other members of this region. A region counts as soon as one of its nodes has acknowledged.
struct Acknowledged {
  std::size_t regions = 0, neighbours = 0;
  friend auto operator<=>(const Acknowledged&, const Acknowledged&) = default;
};

/// The argument of Engine::wait(): a write, and how far it must have spread for the wait to succeed.
struct Wait {
  crdt::Stamp write;
  enum class Goal : std::uint8_t {
    confirmed,     ///< Every live neighbour has applied the write. The writer must be in this region.
    acknowledged,  ///< At least `wanted` regions and neighbours have acknowledged the write.
    applied,       ///< This node has applied the write.
  } goal = Goal::confirmed;
  Acknowledged wanted = {};
  crdt::Ms timeout{};  ///< The longest wait. Goal::confirmed uses `fetch_timeout` instead.
};

/// How fit a node is to decide. The nodes of the highest rank in a region divide all keys among them.
enum class Rank : std::uint8_t {
  none,        ///< The node is joining, leaving or quarantined, and decides nothing.
  undialable,  ///< The node has no address, so some neighbours may have no link with it.
  spare,       ///< The node is draining, resyncing, not warm yet or impaired.
  full,
};

/// Tells a neighbour the sender's rank, and that the sender respects the neighbour's.
struct Candidacy {
  Rank rank = Rank::none;
  std::uint32_t term = 0;       ///< Rises whenever the sender's rank changes.
  std::uint32_t yields_to = 0;  ///< The receiver's latest term that the sender respects, or 0.
  /// The stamp of the last write that the sender made as a decider, or confirmed without waiting for a
  /// joining node. The receiver applies `rank` and `yields_to` once it has that write, or after a timeout.
  crdt::Hlc after;
  /// True if the sender is still joining. Confirmed writes need not wait for the sender, because it does not
  /// serve the values of other nodes yet.
  bool is_joining = false;
  bool stands_aside = false;  ///< The sender points its callers to its neighbours.
  bool is_cold = false;       ///< The sender has not received its share of the keys yet.
};

/// Asks a key's decider to execute an operation.
template <typename Record>
struct BasicDecideRequest {
  CallId id{};
  crdt::Operation operation;
  bool confirms = false;  ///< The decider is to confirm a resulting write with its neighbours.
  /// At most one: the sender's record of the key. If it `is_held`, the sender has omitted its value.
  std::vector<Record> records = {};
  /// The time at which the caller may give up, on the receiver's steady clock. The receiver does not execute
  /// the request after this time. Zero if the sender cannot convert the time to the receiver's clock.
  crdt::SteadyMs deadline = {};
  /// A large value is sent in several requests. `large_bytes` is then its total size, and `operation.value`
  /// is the part that begins at `offset`. Otherwise `large_bytes` is zero.
  std::uint32_t large_bytes = 0, offset = 0;
  Manner manner = {};
  bool is_repeated =
      false;             ///< An earlier request of the call has had no answer, and may have been executed.
  crdt::Hlc after = {};  ///< If not zero, the write must get a later stamp.
};
using DecideRequest = BasicDecideRequest<crdt::Outgoing>;
using ReceivedDecideRequest = BasicDecideRequest<crdt::Incoming>;

template <typename Record>
struct BasicDecideAnswer {
  CallId id{};
  Outcome outcome = Outcome::moved;
  bool is_confirming = false;  ///< A Confirmation with the same id follows.
  /// At most one: the decider's record of the key. It has a value exactly if the key is present, unless it
  /// `is_held`: the call has then written the value, or has changed only the expiry of the caller's value.
  std::vector<Record> records = {};
  /// The value that the operation removed, if it was an erase. Omitted if the value is large, and empty if the
  /// caller needs no value.
  std::optional<std::string_view> taken = std::nullopt;
  /// The attributes of a large or held value, which the answer omits because the caller already has it.
  std::string_view attributes = {};
  std::string_view lineage = {};  ///< That of a held value. Only the caller can validate it.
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
