// crdt/store/write.hpp – value types for writes: the outcome of a local write, and the rules and outcome of
// merging a peer's write.
#pragma once

#include <cstdint>
#include <optional>

#include "crdt/key_rules.hpp"
#include "crdt/memory/block.hpp"
#include "crdt/provenance.hpp"
#include "crdt/register.hpp"
#include "crdt/shard/change_ring.hpp"

namespace geolru::crdt {

/// The outcome of a local write. `wake` says whether the caller must wake the network thread.
struct Written {
  Stamp stamp;
  WallMs expires{};
  bool wake = false;
  bool is_erase = false;  ///< Also true for a set that its key's rule has dropped.
  Hlc as_of = {};
};

/// The outcome of a load that was stored, with a reference to its entry.
struct Loaded : Written {
  BlockRef block;
};

enum class Applied {
  stored,  ///< The record won, and its value was stored.
  /// The record won, but became a stub: its value is missing, expired, unsafe, cleared or does not fit.
  stubbed,
  unchanged,  ///< The store already holds the same or a newer record.
  /// This node has repeated an amendment, a set or an erase above the winner. The caller must have the links send that
  /// write.
  outbid,
  /// This node has written the join of both records, and queued it only for its neighbours. The caller must `forward`
  /// the key before a watermark covers that write.
  joined,
  forgettable,  ///< The record is past retention. Nothing changed.
  refused,      ///< The table of origins is full, or the key does not match its hash. Nothing changed.
  outdated,     ///< A GC horizon rose since the rules were computed. Nothing changed; retry with new rules.
};

/// Controls how a peer's record is merged.
struct ApplyRules {
  /// A value with a version at or below this time is stored as a stub, because a forgotten write may have
  /// overwritten it.
  Hlc unsafe_up_to;
  /// The value of a kept key is unsafe only if its version is at or below this time too.
  Hlc kept_unsafe_up_to{~std::uint64_t{0}};
  /// The revision from which both times were computed.
  std::optional<std::uint64_t> gc_horizons_revision;
  bool relay = false;  ///< Queue the key for relaying, even if nothing changed.
  /// The part of a resync in which the record confirms an entry of the same version; 0: none.
  Confirming confirms{};
  Provenance provenance = Provenance::streamed;  ///< For `explain`.
  bool is_from_afar = false;    ///< The write comes from another region, and this node did not request it.
  bool is_missed = false;       ///< A local reader waits for the value, so it may evict any entry.
  bool forwards = false;        ///< Like `relay`, but for all links, as if this node had written the key.
  bool precedes_loads = false;  ///< The key's loader has yet to begin, so the record voids no load.
  /// This node is a member, and may write; see `Applied::outbid` and `Applied::joined`.
  bool may_repeat = false;
  bool has_hashed_key = false;  ///< The caller has computed the record's hash from its key, so the two match.

  /// Returns the version up to which the record's value is unsafe under these `lists`.
  [[nodiscard]] Hlc unsafe_for(const Incoming& record, const KeyRules& lists) const {
    const bool is_spared = kept_unsafe_up_to < unsafe_up_to && record.has_value && lists.keeps(record.key);
    return is_spared ? kept_unsafe_up_to : unsafe_up_to;
  }
  [[nodiscard]] Streams streams() const {
    return forwards ? Streams::writers : relay ? Streams::relays : Streams::nobody;
  }
};

}  // namespace geolru::crdt
