// crdt/store/caller_listing.cpp – lists the entries that a store serves, and explains the state of a key.
//
// A listing passes each shard in the order of places. A key's place never changes, so a listing finds every
// key that is there throughout, however the tables are rebuilt meanwhile.
#include <algorithm>
#include <bit>

#include "crdt/store/caller_store.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {
namespace {

/// A position is a shard's number, followed by the leading bits of a place. It fits a double, in which some
/// clients keep it.
constexpr unsigned position_place_bits = 47;
static_assert(std::bit_width(limits::shards_max - 1) + position_place_bits <= 53);

/// One call examines at most this many slots for each entry that is wanted, and at least the minimum. That
/// bounds the time of a call whose prefix matches few keys.
constexpr std::size_t looks_per_listed = 16;
constexpr std::size_t listing_looks_min = 4'096;
constexpr std::size_t listing_step_min = 32;
/// A call ends at this size of its keys, so that its result fits a message.
constexpr std::size_t listing_key_bytes_max = 256 * 1024;

std::uint64_t position_of(ScanPoint at) {
  return std::uint64_t{at.shard} << position_place_bits |
         static_cast<std::uint64_t>(at.from) >> (64 - position_place_bits);
}

ScanPoint point_at(std::uint64_t position) {
  return {.shard = position >> position_place_bits, .from = Place{position << (64 - position_place_bits)}};
}

}  // namespace

Listing StoreCore::list(std::uint64_t position, std::size_t count, std::string_view prefix, WallMs wall) {
  const WallMs now = clock_.now(wall);
  const std::size_t step = std::clamp(count, listing_step_min, limits::slots_per_hold_max);
  Listing listing;
  listing.is_partial = gc_floor_.covers(Hlc::at(std::max(now - options_.cap().span(), WallMs{}), 1));
  std::size_t key_bytes = 0;
  ScanPoint at = point_at(position);
  std::vector<Slot> slots;
  for (std::size_t looks = 0; at.shard < shards_.size(); looks += std::max(step, slots.size())) {
    if (looks >= listing_looks_min && looks / looks_per_listed >= count) {
      listing.next = position_of(at);
      return listing;
    }
    const Hold shard{*this, at.shard};
    const Place end = shard->list_slots(at.from, step, slots);
    std::ranges::sort(slots, {}, &Slot::place);
    for (const Slot& slot : slots) {
      const Block* const block = slot.block();
      if (block == nullptr && !listing.is_partial)
        listing.is_partial = shard->may_revive(shard->find(lookup_key(slot.meta.hash)), now);
      if (block == nullptr || !shard->is_hit(*block, now) || shard->hides(*block) ||
          !block->key().starts_with(prefix))
        continue;
      // A position is rounded down, so the call must not end before it has advanced.
      const std::uint64_t here = position_of({at.shard, slot.place});
      if ((listing.entries.size() >= count || key_bytes >= listing_key_bytes_max) && here != position) {
        listing.next = here;
        return listing;
      }
      listing.entries.push_back(
          {std::string{block->key()}, block->fresh_until() - now, block->value().size(), block->is_hash()});
      key_bytes += block->key().size();
    }
    at.from = end;
    if (end == Place{}) ++at.shard;
  }
  return listing;
}

Explanation CallerStore::explain(std::string_view key, WallMs wall) {
  Explanation explanation = explain_slot(key, wall);
  if (explanation.state != Explanation::State::cleared) return explanation;
  const LockedKey clear{*this, lookup_key(clear_hash)};
  if (!clear.known) return explanation;
  explanation.cleared_by = clear.meta().stamp;
  explanation.provenance = clear.known.stub->provenance;
  explanation.arrived_after = clear.known.stub->arrived_after.get();
  return explanation;
}

Explanation CallerStore::explain_slot(std::string_view key, WallMs wall) {
  const WallMs now = clock_.now(wall);
  const LockedKey locked{*this, lookup_key(hash(key), key)};
  const Known& known = locked.known;
  const bool is_served = known.cell && locked.shard.serves(locked.meta(), known.block(), now);
  const Version last = std::max(locked.shard.cleared(), known ? locked.meta().version() : Version{});
  if (const auto load = oversize_load(locked.key.hash, last, now); load && !is_served)
    return {.state = Explanation::State::absent,
            .absence = Absence::too_large,
            .meta = *load,
            .provenance = Provenance::loaded};
  if (!known && locked.shard.stubs().fingerprints().contains(locked.key.place))
    return {.state = Explanation::State::absent, .absence = Absence::evicted, .meta = {}};
  if (!known) return {};
  Explanation explanation{.absence = known.absence(), .meta = locked.meta()};
  explanation.provenance = known.cell ? known.block()->provenance() : known.stub->provenance;
  explanation.arrived_after =
      known.cell ? known.block()->arrived_after().get() : known.stub->arrived_after.get();
  if (known.cell) explanation.stale_for = known.block()->expires() - known.block()->fresh_until();
  if (explanation.meta.deleted) {
    explanation.state = Explanation::State::erased;
  } else if (explanation.meta.version() <= locked.shard.cleared()) {
    explanation.state = Explanation::State::cleared;
  } else if (known.cell ? locked.shard.is_tag_erased(*known.block(), explanation.meta.as_of)
                        : known.absence() == Absence::tag_erased) {
    explanation.state = Explanation::State::tag_erased;
  } else if (explanation.meta.expires() - explanation.stale_for <= now) {
    explanation.state = Explanation::State::expired;
  } else if (!known.cell) {
    explanation.state = Explanation::State::absent;
  } else if (locked.shard.withholds(explanation.meta.as_of)) {
    explanation.state = Explanation::State::absent;
    explanation.absence = Absence::doubtful;
  } else if (known.block()->key() != key) {
    explanation.state = Explanation::State::other_key;
  } else {
    explanation.state =
        known.block()->is_absent() ? Explanation::State::known_absent : Explanation::State::served;
  }
  return explanation;
}

}  // namespace geolru::crdt
