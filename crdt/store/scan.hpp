// crdt/store/scan.hpp – the words of catching up: which registers a walk visits, and where links are in the changes.
// Values.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "crdt/stamps.hpp"
#include "crdt/store/outgoing.hpp"
#include "crdt/table/placement.hpp"

namespace geolru::crdt {

/// Which registers a walk visits: those above the peer's closed stamp of their origin and, in a resync, all
/// as of `resync_up_to` or before. Of these the peer holds what it has closed, or newer ones: they travel without values.
struct ScanFilter {
  Stamps watermarks;
  Hlc resync_up_to;

  [[nodiscard]] bool is_resync() const { return !resync_up_to.is_zero(); }
};

/// How far a walk has got, so that another may go on from there.
struct Visited {
  /// Where the walk stands in the last shard that it has entered: at its end, among its slots, or among its changes.
  enum class Last : std::uint8_t { through, slots, changes };

  /// The ring's head when the walk entered the shard, for each in order. Of the last one, if the walk is among its
  /// changes: the first that is left.
  std::vector<std::uint64_t> heads;
  Last last = Last::through;
  KeyHash next{};  ///< Among slots: all at places before that of this hash were visited.

  friend bool operator==(const Visited&, const Visited&) = default;
};

/// The confirmed parts of a resync: ranges from the first to the last, ascending.
using ConfirmingRanges = std::vector<std::pair<Confirming, Confirming>>;

/// A walk over the whole store, which `Store::walk` takes further. Serialised by its owner.
struct Scan {
  /// How far it is in one shard.
  struct Visit {
    enum class Phase { waiting, changes, slots, done } phase = Phase::waiting;
    Place next{};                  ///< Slots: all at places before this one were visited.
    std::uint64_t event = 0;       ///< Changes: all before this one were looked at.
    std::uint64_t ring_head = 0;   ///< At the beginning.
    std::vector<Hlc> gc_horizons;  ///< Of the origins by number, when the walk began.
  };
  ScanFilter filter;
  std::vector<Visit> visits;  ///< By shard.
  Stamps missed;              ///< The floors that rose before their shard was walked through.
  /// Slots that the last call looked at, which ends at `limits::slots_per_turn_max` of them.
  std::size_t looks = 0;
};

/// Where one link is in the change rings, and how far its current pass goes, per shard.
/// Empty until a walk ends in it.
struct RingCursor {
  std::vector<std::uint64_t> next;
  std::vector<std::uint64_t> end;
  [[nodiscard]] bool finished(std::size_t shard) const { return next[shard] == end[shard]; }
  friend bool operator==(const RingCursor&, const RingCursor&) = default;
};

/// Summarises the writes held of one origin above some stamp. Two equal ones: no write of that origin came in between.
struct OrphanSummary {
  Hlc newest;              ///< Zero: there is none.
  std::uint64_t puts = 0;  ///< Of its registers, before they were closed.
  [[nodiscard]] bool empty() const { return newest.is_zero(); }
  friend bool operator==(const OrphanSummary&, const OrphanSummary&) = default;
};

/// Which change events a link wants.
enum class Changes : std::uint8_t {
  own,              ///< Local writes.
  own_and_relayed,  ///< And writes that arrived to be relayed.
};

enum class Drained : std::uint8_t { done, more, lost };

}  // namespace geolru::crdt
