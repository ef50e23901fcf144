// crdt/store/store_load.cpp – loads, from their beginning to their end; see load.hpp.
#include <algorithm>

#include "crdt/shard/shard.hpp"
#include "crdt/store/load.hpp"
#include "crdt/store/store.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {

void Load::give_up() {
  if (store_ != nullptr) std::exchange(store_, nullptr)->give_up(*this);
}

void Store::give_up(const Load& load) {
  Shard& shard = *shards_[shard_of(load.hash())];
  const std::lock_guard lock{shard.mutex};
  shard.loads.leave(load.begun_.hash, load.begun_.ticket);
}

Load Store::begin_load(std::string_view key, WallMs wall) {
  return begin_load(LockedKey{*this, lookup_key(hash(key), key)}, wall);
}

std::variant<BlockRef, Load> Store::find_or_begin_load(std::string_view key,
                                                       std::optional<std::string_view> rejected,
                                                       WallMs wall) {
  const LockedKey locked{*this, lookup_key(hash(key), key)};
  const WallMs now = clock_.now(wall);
  const Block* held = locked.known.block();
  if (held != nullptr && locked.shard.serves(locked.meta(), held, now) && held->key() == key &&
      held->fresh_until() > now && (held->is_absent() || held->value() != rejected))
    return BlockRef::share(held);
  return begin_load(locked, wall);
}

Load Store::begin_load(const LockedKey& locked, WallMs wall) {
  const Version held = locked.known ? locked.meta().version() : Version{};
  Load::Begun begun{.hash = locked.key.hash,
                    .incarnation = self(),
                    .resync_steps = resync_steps_.load(std::memory_order_acquire),
                    .tag_erases = tag_erases()};
  if (options_.replicated) {
    const Hlc overwritten = std::max(held.as_of, locked.shard.cleared().as_of);
    // Other nodes stamp their writes from now on at this time or later.
    const Hlc later = Hlc::at(wall - options_.max_drift);
    begun.as_of = load_time_after(std::max(overwritten, Hlc::at(later.ms() - Ms{1})));
    begun.ends_by = begun.as_of.ms() + options_.max_ttl;
    begun.writes_from = later;
    if (begun.is_cut()) begun.ends_by = std::min(begun.ends_by, overwritten.ms() + options_.max_drift);
  } else {
    // Every write of the key comes here and voids the load, so that no other time is needed than this
    // clock's.
    static_cast<void>(clock_.now(wall));
    begun.as_of = load_time_after(clock_.last());
    begun.ends_by = begun.as_of.ms() + options_.max_ttl;
  }
  clock_.lift(begun.as_of);  // Later writes of this node, including the load, must be stamped above it.
  begun.clock = clock_.last();
  begun.ticket = locked.shard.loads.enter(locked.key.hash, held);
  return {*this, begun};
}

bool Store::is_current(const Load::Begun& load) {
  if (load.incarnation != self()) return false;
  // A resync stands for writes that a peer has forgotten, and one of them may be of this key.
  if (load.resync_steps != resync_steps_.load(std::memory_order_acquire) && may_be_overwritten(load.as_of))
    return false;
  Shard& shard = *shards_[shard_of(load.hash)];
  const std::lock_guard lock{shard.mutex};
  return shard.loads.contains(load.hash, load.ticket);
}

void Store::set_pending_gc_horizon(Hlc pending) {
  if (pending_gc_horizon_.exchange(pending.raw, std::memory_order_acq_rel) != pending.raw)
    resync_steps_.fetch_add(1, std::memory_order_release);
}

void Store::void_loads(const Meta& came) {
  if (came.hash == clear_hash) return each_shard([](Shard& shard) { shard.loads.all_keys_came(); });
  if (is_tag_erase(came)) {
    erased_tags_.prepare();
    erased_tags_.note(tag_of(came.hash), Hlc{});
  }
  Shard& shard = *shards_[shard_of(came.hash)];
  const std::lock_guard lock{shard.mutex};
  shard.loads.record_came(came.hash, came.version());
}

/// Returns whether a forgotten write may have overwritten a load with this version, which is so at or below a
/// GC horizon. In a local cache, such a write has already voided the load.
bool Store::may_be_overwritten(Hlc load) const {
  if (!options_.replicated) return false;
  // The order of the two reads matters: a resync raises the GC horizon before it clears the pending one.
  const std::uint64_t pending = pending_gc_horizon_.load(std::memory_order_acquire);
  return load.raw <= std::max(pending, gc_horizon_max_.load(std::memory_order_acquire));
}

/// Remembers an oversize load for `explain`. Storing it as a stub would delete the value on nodes with more
/// capacity.
void Store::note_oversize_load(const Meta& load) {
  too_large_.fetch_add(1, std::memory_order_relaxed);
  const Lock lock{oversize_mutex_};
  oversize_loads_[static_cast<std::uint64_t>(load.hash) % oversize_loads_.size()] = load;
}

/// Returns the key's last oversize load, unless it has expired or its version is at or below `after`.
std::optional<Meta> Store::oversize_load(KeyHash key_hash, Version after, WallMs now) {
  const Lock lock{oversize_mutex_};
  const Meta& load = oversize_loads_[static_cast<std::uint64_t>(key_hash) % oversize_loads_.size()];
  if (load.hash != key_hash || load.version() <= after || load.expires() <= now) return std::nullopt;
  return load;
}

/// Raises a load above the last erase of its tags, by the rule that `begin_load` applies to a clear. Returns
/// false if the load is void, because such an erase arrived while it ran.
bool Store::lift_above_tags(Load::Begun& load, const Tags& tags) {
  const Hlc erased = erased_tags_.erased_at(tags);
  // The second condition is met if a later erase of another tag was folded into the same cell.
  if (is_tag_erased_since(load, tags) || erased > load.clock) return false;
  if (erased < load.as_of) return true;
  load.as_of = load_time_after(erased);
  load.ends_by = load.as_of.ms() + options_.max_ttl;
  if (load.is_cut()) load.ends_by = std::min(load.ends_by, erased.ms() + options_.max_drift);
  clock_.lift(load.as_of);
  return true;
}

std::optional<Loaded> Store::finish_load(Load load, std::string_view key, std::string_view value, Ms ttl,
                                         WallMs wall, const EntryOptions& entry) {
  Load::Begun& begun = load.begun_;
  if (!lift_above_tags(begun, entry.tags)) return std::nullopt;
  EntryOptions allowed = entry;
  // The cut bounds how long the load can hide a later write, so nothing of the entry may outlast it.
  if (begun.is_cut()) allowed.stale_for = Ms::zero();
  const WallMs as_of = begun.as_of.ms();
  const Ms age = std::max(clock_.now(wall) - as_of, Ms::zero());
  const EntryPlan plan{allowed, age, ttl, std::max(begun.ends_by - as_of, Ms::zero())};
  Draft result = draft(key, value, true, plan.attributes());
  if (result.block) return store_load(load, std::move(result), plan.ttl(), false, wall);
  note_oversize_load({result.key.hash,
                      {begun.as_of, begun.incarnation},
                      begun.as_of,
                      static_cast<std::uint32_t>(std::min(age + ttl, limits::ttl_max).count())});
  return std::nullopt;
}

std::optional<Written> Store::finish_load_empty(Load load, std::string_view key, WallMs wall) {
  return store_load(load, {lookup_key(hash(key), key), {}}, options_.max_ttl, true, wall);
}

/// Consumes the load, and stores its outcome unless the load is void. `ttl` counts from the load's version.
std::optional<Loaded> Store::store_load(Load& load, Draft&& draft, Ms ttl, bool deletes, WallMs wall) {
  const Load::Begun& begun = load.begun_;
  const LookupKey& wanted = draft.key;
  const std::size_t index = shard_of(wanted.place);
  Loaded written;
  const Block* put = nullptr;
  Debt debt;
  {
    Hold shard{*this, index};
    load.store_ = nullptr;
    if (!shard->loads.leave(wanted.hash, begun.ticket)) return std::nullopt;
    if (begun.incarnation != self()) return std::nullopt;
    if (may_be_overwritten(begun.as_of)) return std::nullopt;
    written.stamp = {clock_.tick(wall), begun.incarnation};
    const WallMs now = written.stamp.hlc.ms();
    const Meta meta{wanted.hash, written.stamp, begun.as_of, static_cast<std::uint32_t>(ttl.count()),
                    deletes};
    written.expires = meta.expires();
    if (written.expires <= now) return std::nullopt;
    shard->loads.record_came(wanted.hash, meta.version());
    put = shard->put(meta, wanted, shard->find(wanted), std::move(draft.block),
                     {.provenance = Provenance::loaded, .at = now, .streams = Streams::writers});
    written.block = BlockRef::share(put);
    written.wake = note_change(index);
    debt = settle(shard, put, MayGo::any);
  }
  if (has_work(debt)) evict_to_fit(index, put, debt);
  return written;
}

}  // namespace geolru::crdt
