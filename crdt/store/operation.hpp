// crdt/store/operation.hpp – an atomic step on one key, and its outcome. Plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "crdt/amendment.hpp"
#include "crdt/limits.hpp"
#include "crdt/lineage/spelling.hpp"
#include "crdt/memory/block.hpp"

namespace geolru::crdt {

/// Tests a key's entry and acts on it in one step. The caller keeps the viewed bytes alive.
struct Operation {
  enum class Condition : std::uint8_t {
    always,
    absent,
    present,
    unchanged,  ///< The key has the entry that `seen` identifies. Otherwise the outcome is a conflict.
  };
  enum class Action : std::uint8_t {
    keep,
    expire,  ///< Amends the expiry of an entry. Declined if the key is absent.
    /// Changes the value, and adds as many of `entry.tags` as fit. The new version is just above the old one,
    /// so a concurrent `set` or `erase` normally wins. If the key is absent, acts like `set`.
    amend,
    set,    ///< An ordinary write.
    erase,  ///< An ordinary erase. With `entry.is_hash`, it removes only the fields of the hash that it finds.
    increment,  ///< Like `amend`, with the sum of `amount` and the decimal value.
  };

  std::string_view key = {};
  Condition condition = Condition::always;
  Action action = Action::keep;
  std::uint64_t seen = 0;  ///< A result of `identify_entry`.
  std::int64_t amount = 0;
  std::string_view value = {};
  Ms ttl{1};                  ///< Positive. For a new entry, and for an existing one unless `keeps_expiry`.
  EntryOptions entry = {};    ///< The attributes of a new entry.
  bool keeps_expiry = false;  ///< For `set`, the new entry then also has the attributes of the old one.
  Renewal renewal = Renewal::none;
  /// A version whose value no node could supply, so that its stub counts as an absent key. Any version also
  /// lets a key without a stub count as absent.
  std::optional<Version> lost = std::nullopt;
  /// If set, the entry expires at exactly this time instead of after `ttl`.
  std::optional<WallMs> expires = std::nullopt;
  bool is_save = false;  ///< The erase of a session is no logout, and competes like a set of that session.
  std::optional<Ms> max_ttl = std::nullopt;  ///< That of the caller. Unset: that of the executing node.
  /// If set, `value` is a number in this spelling, and an `amend` is an addition. For a new entry, `amount` says how much
  /// of the value was added.
  Spelling spelling = Spelling::none;
  std::string_view edited_fields = {};  ///< For a hash; see LineageChange.

  /// Returns true if the operation replaces or erases the entry, whatever it is.
  [[nodiscard]] bool is_blind() const {
    return condition == Condition::always &&
           (action == Action::erase || (action == Action::set && !keeps_expiry));
  }
};

/// The terms of an operation that belong to the node which executes it.
struct Execution {
  /// A copy of the key's value. It is used if the store holds only the stub of the same write.
  const Block* copy = nullptr;
  std::size_t value_bytes_max = limits::value_bytes_max;  ///< A larger entry is left alone.
  /// The stamp of a write whose value the caller already has. `value_bytes_max` does not apply to that value.
  Stamp held_by_caller = {};
  /// If set, a key without a value here counts as absent, even if another node may hold the value.
  bool lacks_nothing = false;
  /// If set, a key without a record counts as absent despite the GC horizons, unless the store has ever lacked space.
  bool holds_all_live_keys = false;
  /// Makes `expire` optional: it writes nothing if it adds less than this, or if a resync would then drop the
  /// value.
  std::optional<Ms> slack = std::nullopt;
  /// The latest stamp that the write may get. After that time, the outcome is `moved`.
  std::optional<Hlc> stamp_by = std::nullopt;
  /// The time of a set that a follower repeats, from which its TTL and its key's rule count.
  std::optional<Hlc> made_at = std::nullopt;
  /// The version of the key's last record, if the caller knows it. It counts only if this node has forgotten the key.
  Hlc last_version = {};
};

/// Identifies an atomic call or a confirmation. The calling node chooses a locally unique id.
enum class CallId : std::uint64_t {};

/// The outcome of an atomic call, or of one attempt at it. The numeric values are part of the wire protocol.
enum class Outcome : std::uint8_t {
  written,
  kept,  ///< The condition held, and nothing had to be written.
  /// The `absent` or `present` condition failed, or the value does not suit the action: a hash cannot
  /// be taken (read and erased), and an increment needs an integer and a sum that does not overflow.
  declined,
  conflict,  ///< The key's entry is no longer the one that `Operation::seen` identifies.

  // The next five outcomes end only one attempt and not the call, so the application never sees them.
  lacks,      ///< The executing node lacks the key's value, and another node may hold it.
  too_large,  ///< The entry exceeds `Execution::value_bytes_max`.
  moved,      ///< The node is not the key's decider now, or the request is too late. Nothing was done.
  queued,     ///< The key is reserved for another call. The request waits, and a further answer follows.
  more,       ///< The decider has received part of a large value, and reserves the key for the next part.

  // A decider (the node that executes a key's atomic calls) never sends the remaining outcomes.
  unreachable,  ///< No decider accepted the call.
  unknown,      ///< The decider did not answer, so the call may have taken effect.
  granted,      ///< Answers a follower's request to load a key: the follower may run its loader.
};

[[nodiscard]] constexpr bool ends_call(Outcome outcome) {
  return outcome < Outcome::lacks || outcome > Outcome::more;
}

/// The result of an operation. Every layer from the store to the caller uses this type.
struct Decision {
  CallId id{};
  Outcome outcome = Outcome::unreachable;
  Stamp stamp = {};                         ///< The stamp of the write, if there was one.
  BlockRef entry = {};                      ///< The key's readable entry after the operation, or null.
  BlockRef taken = {};                      ///< The entry that `erase` removed.
  std::optional<Meta> meta = std::nullopt;  ///< The key's entry or stub after the operation.
  bool wake = false;                        ///< See `Written::wake`.
  /// If set, the executing node is still waiting for other nodes to acknowledge the write. It will report the
  /// result in a separate confirmation with the same `id`.
  bool is_confirming = false;
  /// If set, the calling node executed the call itself, bypassing the node that decides the key's calls.
  bool was_alone = false;
};

/// Returns a number that differs between any two entries of a key, on every node. It is 0 only for null.
[[nodiscard]] std::uint64_t identify_entry(const Block* entry);

/// Returns a block on the heap with the value of a record, which must have one.
[[nodiscard]] BlockRef copy_entry(const Incoming& record);

}  // namespace geolru::crdt
