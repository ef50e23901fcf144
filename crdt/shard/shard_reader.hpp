// crdt/shard/shard_reader.hpp – how links read a shard: from its change ring when live, by a scan when catching up,
// and in order of use for a hand-over. No function changes a slot. The caller must hold the shard's lock.
#pragma once

#include <vector>

#include "crdt/shard/lane.hpp"
#include "crdt/shard/shard.hpp"
#include "crdt/shard/use_order.hpp"

namespace geolru::crdt {

/// Appends the changes of the shard with the index `number` to `out`; see `EngineStore::drain`.
Drained drain(const Shard& shard, std::size_t number, RingCursor& cursor, Changes which, const Lane& lane,
              std::size_t& bytes, WallMs now, std::vector<Outgoing>& out);

/// The state of one call of `EngineStore::scan`.
struct ScanStep {
  WallMs now;
  UnsafeVersions unsafe;  ///< Such values are not sent.
  std::size_t bytes;      ///< Bytes that may still be appended to `out`.
  std::vector<Outgoing>& out;
  Lane lane;
  std::size_t shard = 0;      ///< Index of the shard that is being visited.
  std::vector<Slot> slots{};  ///< Scratch space for `Shard::list_slots`.
  std::size_t looks = 0;      ///< Approximate number of slots examined since the lock was taken.
};
/// Returns where a scan starts in a shard, which has the index `number`. `visited` is the progress of
/// the interrupted scan that it resumes, if any.
[[nodiscard]] Scan::Visit begin_visit(const Shard& shard, const Visited& visited, std::size_t number);
/// Advances the scan in a shard. Returns true when the shard is finished.
bool continue_visit(Shard& shard, Scan& scan, Scan::Visit& visit, ScanStep& step);
/// Ends the visit, and adds to `scan.missed` the GC horizons that rose since the scan began.
void end_visit(const Shard& shard, Scan& scan, Scan::Visit& visit);

/// Advances a walk in order of use by a few groups of the index. Returns the number of slots examined.
std::size_t walk_by_use(Shard& shard, UseOrder::Visit& visit, WallMs now, std::vector<Walked>& out);

}  // namespace geolru::crdt
