// crdt/store/store_load.cpp – loads, from their beginning to their end; see load.hpp.
#include <algorithm>

#include "crdt/store/load.hpp"
#include "crdt/store/shard.hpp"
#include "crdt/store/store.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {

std::uint64_t LoadsUnderWay::enter(KeyHash hash, Version held) {
  if (good_.size() >= limits::loads_per_shard_max) return 0;
  good_.emplace(hash, UnderWay{last_ticket_ + 1, held});
  return ++last_ticket_;
}

bool LoadsUnderWay::leave(KeyHash hash, std::uint64_t ticket) {
  const auto [begin, end] = good_.equal_range(hash);
  const auto it = std::find_if(begin, end, [&](const auto& load) { return load.second.ticket == ticket; });
  if (it == end) return false;
  good_.erase(it);
  return true;
}

bool LoadsUnderWay::contains(KeyHash hash, std::uint64_t ticket) const {
  const auto [begin, end] = good_.equal_range(hash);
  return std::any_of(begin, end, [&](const auto& load) { return load.second.ticket == ticket; });
}

[[gnu::noinline]] void LoadsUnderWay::void_all_but(KeyHash hash, Version held) {
  const auto [begin, end] = good_.equal_range(hash);
  for (auto it = begin; it != end;) it = it->second.held == held ? std::next(it) : good_.erase(it);
}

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
  const Block* served = locked.served(clock_.now(wall));
  if (served != nullptr && served->value() != rejected) return BlockRef::share(served);
  return begin_load(locked, wall);
}

Load Store::begin_load(const LockedKey& locked, WallMs wall) {
  const Version held = locked.known ? locked.meta().version() : Version{};
  Load::Begun begun{.hash = locked.key.hash,
                    .incarnation = self(),
                    .resync_steps = resync_steps_.load(std::memory_order_acquire)};
  if (options_.replicated) {
    const Hlc overwritten = std::max(held.as_of, locked.shard.cleared().as_of);
    // Other nodes stamp their writes from now on at this time or later.
    const Hlc later = Hlc::at(wall - options_.max_drift);
    begun.as_of = load_time_after(std::max(overwritten, Hlc::at(later.ms() - Ms{1})));
    begun.ends_by = begun.as_of.ms() + options_.max_ttl;
    if (begun.as_of > later) begun.ends_by = std::min(begun.ends_by, overwritten.ms() + options_.max_drift);
  } else {
    // Every write of the key comes here and voids the load, so that no other time is needed than this
    // clock's.
    static_cast<void>(clock_.now(wall));
    begun.as_of = load_time_after(clock_.last());
    begun.ends_by = begun.as_of.ms() + options_.max_ttl;
  }
  clock_.lift(begun.as_of);  // Later writes of this node, including the load, must be stamped above it.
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

std::optional<Loaded> Store::finish_load(Load load, std::string_view key, std::string_view value, Ms ttl,
                                         WallMs wall) {
  const Load::Begun& begun = load.begun_;
  auto [wanted, block] = draft(key, value, true);
  if (!block) {
    const Ms lifetime = std::min(clock_.now(wall) + ttl - begun.as_of.ms(), limits::ttl_max);
    note_oversize_load({wanted.hash,
                        {begun.as_of, begun.incarnation},
                        begun.as_of,
                        static_cast<std::uint32_t>(lifetime.count())});
    return std::nullopt;
  }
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
    written.expires = std::min(now + ttl, begun.ends_by);
    if (written.expires <= now) return std::nullopt;
    const Meta meta{wanted.hash, written.stamp, begun.as_of,
                    static_cast<std::uint32_t>((written.expires - begun.as_of.ms()).count()), false};
    shard->loads.record_came(wanted.hash, meta.version());
    put = shard->put(meta, wanted, shard->find(wanted), std::move(block),
                     {.provenance = Provenance::loaded, .at = now, .streams = Streams::writers});
    written.block = BlockRef::share(put);
    written.wake = note_change(index);
    debt = settle(shard, put, MayGo::any);
  }
  if (has_work(debt)) evict_to_fit(index, put, debt);
  return written;
}

}  // namespace geolru::crdt
