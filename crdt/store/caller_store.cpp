#include "crdt/store/caller_store.hpp"

#include "crdt/base/flatten.hpp"
#include "crdt/base/thread_sanitizer.hpp"
#include "crdt/store/store_hold.hpp"
#include "crdt/store/store_read.hpp"

namespace geolru::crdt {

BlockRef CallerStore::get(std::string_view key, WallMs wall) {
  const EpochDomain::Guard reading = begin_reading();
  return BlockRef::share(find(reading, key, prepare(reading, key), wall));
}

BlockRef CallerStore::get_held(std::string_view key, WallMs wall) {
  const EpochDomain::Guard reading = begin_reading();
  const Lookup wanted = prepare(reading, key);
  const Block* const held =
      wanted.shard->look_up_held(wanted.probe, wanted.cleared_at, wanted.place, key, clock_.now(wall));
  if (held != nullptr) tsan::note_acquire(held);
  return BlockRef::share(held);
}

std::optional<Ms> CallerStore::ttl(std::string_view key, WallMs wall) {
  const WallMs now = clock_.now(wall);
  const LockedKey locked{*this, lookup_key(hash(key), key)};
  const Block* block = locked.served(now);
  return block == nullptr || block->is_hash() ? std::nullopt : std::optional{block->fresh_until() - now};
}

BlockRef CallerStore::get_unused(std::string_view key, WallMs wall) {
  const LockedKey locked{*this, lookup_key(hash(key), key)};
  return BlockRef::share(locked.served(clock_.now(wall)));
}

bool CallerStore::may_be_wanted(KeyHash key_hash, WallMs wall) {
  const LookupKey key = lookup_key(key_hash);
  Shard& shard = *shards_[shard_of(key.place)];
  if (!may_lack_keys() && !shard.stubs().may_have_stubs()) return false;
  const std::unique_lock lock{shard.mutex, std::try_to_lock};
  if (!lock) return true;
  const Known known = shard.find(key);
  return (!known && may_lack_keys()) || shard.may_revive(known, clock_.now(wall));
}

Written CallerStore::set(std::string_view key, std::string_view value, Ms ttl, WallMs wall,
                         const EntryOptions& entry) {
  if (has_rule(key)) return write_by_rule(key, value, ttl, wall, &entry);
  const EntryPlan plan{entry, Ms::zero(), ttl};
  return set(draft(key, value, false, plan.attributes()), plan.ttl(), wall);
}

std::optional<Written> CallerStore::set_if(const Expected& expected, std::string_view key,
                                           std::string_view value, Ms ttl, WallMs wall,
                                           const EntryOptions& entry) {
  if (has_rule(key)) {
    const Written written = write_by_rule(key, value, ttl, wall, &entry, &expected);
    return written.stamp.hlc.is_zero() ? std::nullopt : std::optional{written};
  }
  const EntryPlan plan{entry, Ms::zero(), ttl};
  Draft prepared = draft(key, value, false, plan.attributes());
  // A failed attempt leaves the draft as it was.
  const auto attempt = [&] {
    return write(prepared.key, std::move(prepared.block), false, plan.ttl(), wall, &expected);
  };
  Written written = attempt();
  if (written.stamp.hlc.is_zero()) {
    const Lock clearing{clear_mutex_};  // The attempt may have failed only because a clear was under way.
    written = attempt();
  }
  return written.stamp.hlc.is_zero() ? std::nullopt : std::optional{written};
}

Written CallerStore::erase(std::string_view key, KeyHash key_hash, WallMs wall) {
  if (is_tag_hash(key_hash)) [[unlikely]]
    return erase_tag(tag_of(key_hash), wall);
  return write(lookup_key(key_hash, key), {}, true, standard_ttl_, wall);
}

Written CallerStore::clear(WallMs wall) {
  const Lock clearing{clear_mutex_};
  const ScopedFlag under_way{is_clearing_};
  const Written written = write(lookup_key(clear_hash), {}, true, standard_ttl_, wall);
  spread_clear({written.stamp.hlc, written.stamp.origin}, !OnBehalf::of_other());
  return written;
}

Written CallerStore::erase_tag(Tag erased, WallMs wall) {
  prepare_tag_erase(erased);
  const Lock clearing{clear_mutex_};
  const ScopedFlag under_way{is_clearing_};
  const Written written = write(lookup_key(tag_hash(erased)), {}, true, standard_ttl_, wall);
  if (erased == database_zero)
    spread_clear({written.stamp.hlc, written.stamp.origin}, !OnBehalf::of_other(), true);
  return written;
}

bool CallerStore::predates_erase(std::string_view key, Tag tag, WallMs wall) {
  const Hlc in_table = erased_tags_.erased_at(tag);
  const Hlc at_most = std::max(in_table, erased_tags_.forgotten_up_to(tag));
  if (at_most.is_zero()) return false;
  const BlockRef held = get_held(key, wall);
  // An entry with the tag would not have been returned.
  if (!held || held->as_of() > at_most || held->attributes().tags().contains(tag)) return false;
  if (held->as_of() <= in_table) return true;
  Tags tags;
  tags.add(tag);
  const TagErases erases = tag_erases_of(tags);
  return held->as_of() <= std::max(erases.latest, erases.unknown_up_to);
}

GEOLRU_FLATTEN CallerStore::Draft CallerStore::draft(std::string_view key, std::string_view value,
                                                     bool is_load, std::string_view attributes) const {
  const LookupKey wanted = prepare_write(key);
  return {wanted, make_block(wanted, value, is_load, attributes)};
}

void CallerStore::listen(ChangeListener* listener) {
  listener_.store(listener, std::memory_order_release);
  each_shard([&](Shard& shard) { shard.listener = listener; });
}

void CallerStore::remove_tag_erased(WallMs wall) {
  static_cast<void>(clock_.now(wall));
  const auto remove = [&](Shard& shard, const std::vector<Slot>& some) {
    for (const Slot& slot : some) {
      if (slot.cell && shard.is_tag_erased(*slot.cell.block(), slot.meta.as_of))
        shard.make_stub(slot.cell, Absence::tag_erased);
    }
    trim_stubs(shard, limits::slots_per_hold_max);
  };
  for (ScanPoint at; !scan_some(at, limits::slots_per_hold_max, remove);) {
    // Stubs may take more memory than the entries did.
    if (over_capacity()) evict_to_fit(at.shard, nullptr, {.bytes = limits::slots_per_hold_max * line_bytes});
  }
}

}  // namespace geolru::crdt
