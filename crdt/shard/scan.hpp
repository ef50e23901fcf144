// crdt/shard/scan.hpp – value types for catch-ups and streams: which records a scan selects, how far it has
// come, and where a link is in the change rings.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "crdt/shard/outgoing.hpp"
#include "crdt/stamps.hpp"
#include "crdt/table/placement.hpp"

namespace geolru::crdt {

/// Selects the records that a scan sends: those above the peer's watermark for their origin. A resync also
/// sends every record with a version at or below `resync_up_to`. If the peer's watermark covers such a
/// record, the peer already has it or a newer one, so it is sent without its value.
struct ScanFilter {
  Stamps watermarks;
  Hlc resync_up_to;
  /// If this is the store's origin, the scan is a *replay*: it selects only the keys that this node has written.
  Origin writer = Origin::none;
  /// For each shard, an event before which the peer was sent every change. May be empty.
  std::vector<std::uint64_t> sent_before = {};

  /// Returns the stamp up to which the peer has the origin's writes.
  [[nodiscard]] Hlc watermark_of(Origin origin) const {
    const Hlc own = find_stamp(watermarks, origin);
    return own.is_zero() ? find_stamp(watermarks, Origin::all) : own;
  }
  [[nodiscard]] bool is_resync() const { return !resync_up_to.is_zero(); }
  [[nodiscard]] bool is_replay() const { return writer != Origin::none; }
  [[nodiscard]] std::uint64_t first_unsent(std::size_t shard) const {
    return sent_before.empty() ? 0 : sent_before[shard];
  }
};

/// The versions up to which a scan's own node may hold stale values, because it has missed forgotten writes.
struct UnsafeVersions {
  Hlc ordinary = {}, kept = ordinary;
};

/// The progress of a scan, from which another scan can resume.
struct Visited {
  /// The scan's state in the last shard that it entered: finished, reading slots, or reading the change ring.
  enum class Last : std::uint8_t { through, slots, changes };

  /// For each shard that the scan entered, the head of the change ring at that moment. If `last` is
  /// `changes`, the last element is instead the next event to read.
  std::vector<std::uint64_t> heads;
  Last last = Last::through;
  KeyHash next{};  ///< If `last` is `slots`: all slots before the place of this hash were visited.

  friend bool operator==(const Visited&, const Visited&) = default;
};

/// The parts of a resync whose confirmations count, as inclusive ranges in ascending order.
using ConfirmingRanges = std::vector<std::pair<Confirming, Confirming>>;

/// The state of a scan of the whole store, which `EngineStore::scan` advances. Not thread-safe.
struct Scan {
  /// The progress of the scan in one shard.
  struct Visit {
    enum class Phase { waiting, changes, slots, done } phase = Phase::waiting;
    /// The phase `changes` only looks for erases that a value has replaced, and the phase `slots` follows.
    bool seeks_erases = false;
    Place next{};                 ///< In the phase `slots`: all slots before this place were visited.
    std::uint64_t event = 0;      ///< In the phase `changes`: the next event to read.
    std::uint64_t ring_head = 0;  ///< The head of the change ring when the scan entered the shard.
    /// The GC horizons when the scan began, by origin number. The last element is for the dropped origins.
    std::vector<Hlc> gc_horizons;
  };
  ScanFilter filter;
  std::vector<Visit> visits;  ///< Indexed by shard.
  Stamps missed;              ///< The GC horizons that rose before the scan finished their shard.
  /// Number of slots that the last call examined. A call stops at `limits::slots_per_turn_max`.
  std::size_t looks = 0;

  /// Returns the part of the store that has been scanned, from 0 to 1.
  [[nodiscard]] double share() const {
    double shards = 0;
    for (const Visit& visit : visits)
      shards += visit.phase == Visit::Phase::done ? 1 : share_before(visit.next);
    return visits.empty() ? 0 : shards / static_cast<double>(visits.size());
  }
};

/// For each shard, a link's position in the change ring and the end of its current pass. Empty until
/// `EngineStore::end_scan` sets it.
struct RingCursor {
  std::vector<std::uint64_t> next;
  std::vector<std::uint64_t> end;
  [[nodiscard]] bool finished(std::size_t shard) const { return next[shard] == end[shard]; }
  friend bool operator==(const RingCursor&, const RingCursor&) = default;
};

/// Summarises the writes of one origin that are held above some stamp. If two summaries are equal, no write
/// of that origin arrived between them.
struct OrphanSummary {
  Hlc newest;  ///< The highest stamp, or zero if there are no such writes.
  /// Number of the origin's writes that were stored before a watermark covered them.
  std::uint64_t puts = 0;
  [[nodiscard]] bool empty() const { return newest.is_zero(); }
  friend bool operator==(const OrphanSummary&, const OrphanSummary&) = default;
};

/// Which change events a link wants.
enum class Changes : std::uint8_t {
  own,              ///< Local writes.
  own_and_relayed,  ///< Local writes, and peers' writes that this node relays.
};

enum class Drained : std::uint8_t { done, more, lost };

}  // namespace geolru::crdt
