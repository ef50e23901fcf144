// crdt/store/caller_store.cpp – the reads and writes of the application.
#include "crdt/store/caller_store.hpp"

#include "crdt/store/store_hold.hpp"
#include "crdt/store/store_read.hpp"

namespace geolru::crdt {
namespace {

/// Sets a flag for this object's lifetime.
class Raised {
 public:
  explicit Raised(std::atomic<bool>& flag) : flag_{flag} { flag_.store(true, std::memory_order_relaxed); }
  ~Raised() { flag_.store(false, std::memory_order_release); }
  Raised(const Raised&) = delete;
  Raised& operator=(const Raised&) = delete;

 private:
  std::atomic<bool>& flag_;
};

}  // namespace

BlockRef CallerStore::get(std::string_view key, WallMs wall) {
  const EpochDomain::Guard reading = begin_reading();
  return BlockRef::share(find(reading, key, prepare(reading, key), wall));
}

BlockRef CallerStore::get_held(std::string_view key, WallMs wall) {
  const EpochDomain::Guard reading = begin_reading();
  const Lookup wanted = prepare(reading, key);
  return BlockRef::share(
      wanted.shard->look_up_held(wanted.probe, wanted.cleared_at, wanted.place, key, clock_.now(wall)));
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

/// `flatten` inlines every call in this function, except those to `noinline` functions. A write makes about
/// thirty calls, whose overhead would otherwise be a third of its instructions.
[[gnu::flatten, gnu::noinline]] Written CallerStore::set(Draft&& draft, Ms ttl, WallMs wall) {
  return write(std::move(draft), false, ttl, wall);
}

[[gnu::flatten]] Written CallerStore::set(std::string_view key, KeyHash key_hash, std::string_view value,
                                          Ms ttl, WallMs wall) {
  const LookupKey wanted = lookup_key(key_hash, key);
  return set({wanted, make_block(wanted, value, false)}, ttl, wall);
}

Written CallerStore::set(std::string_view key, std::string_view value, Ms ttl, WallMs wall,
                         const EntryOptions& entry) {
  const EntryPlan plan{entry, Ms::zero(), ttl, options_.max_ttl};
  return set(draft(key, value, false, plan.attributes()), plan.ttl(), wall);
}

std::optional<Written> CallerStore::set_if(const Expected& expected, std::string_view key,
                                           std::string_view value, Ms ttl, WallMs wall,
                                           const EntryOptions& entry) {
  const EntryPlan plan{entry, Ms::zero(), ttl, options_.max_ttl};
  Draft prepared = draft(key, value, false, plan.attributes());
  // A failed attempt leaves the draft as it was.
  const auto attempt = [&] { return write(std::move(prepared), false, plan.ttl(), wall, &expected); };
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
  return write({lookup_key(key_hash, key), {}}, true, options_.max_ttl, wall);
}

Written CallerStore::clear(WallMs wall) {
  const Lock clearing{clear_mutex_};
  const Raised under_way{is_clearing_};
  const Written written = write({lookup_key(clear_hash), {}}, true, options_.max_ttl, wall);
  spread_clear({written.stamp.hlc, written.stamp.origin}, true);
  return written;
}

Written CallerStore::erase_tag(Tag erased, WallMs wall) {
  erased_tags_.prepare(erased);
  const Lock clearing{clear_mutex_};
  const Raised under_way{is_clearing_};
  return write({lookup_key(tag_hash(erased)), {}}, true, options_.max_ttl, wall);
}

/// No guard is held during the copy: a large one takes milliseconds, in which no thread could free a block.
[[gnu::flatten]] CallerStore::Draft CallerStore::draft(std::string_view key, std::string_view value,
                                                       bool is_load, std::string_view attributes) const {
  const LookupKey wanted = lookup_key(hash(key), key);
  {
    const EpochDomain::Guard reading = begin_reading();
    const Lookup lookup = prepare(reading, wanted.place);
    lookup.probe.prefetch_third_group();
    lookup.shard->prefetch_for_write();
  }
  return {wanted, make_block(wanted, value, is_load, attributes)};
}

BlockRef StoreCore::make_block(const LookupKey& key, std::string_view value, bool is_load,
                               std::string_view attributes) const {
  if (why_no_space(key, key.key.size() + value.size() + Block::stamp_bytes(is_load) + attributes.size()))
    return {};
  return BlockRef{Block::make(*arena_, key.key, value, is_load, attributes)};
}

/// If the draft has no block and `deletes` is false, the value was too large, and the write becomes a stub.
/// If the key does not have the `expected` entry, nothing is written, and the result has a zero stamp.
Written CallerStore::write(Draft&& draft, bool deletes, Ms ttl, WallMs wall, const Expected* expected) {
  const LookupKey& key = draft.key;
  Written written;
  commit(key, [&](Shard& shard) -> std::optional<Stored> {
    const Stamp stamp{clock_.tick(wall), self()};
    if (expected != nullptr) {
      // A clear or tag erase of this node is stamped before it takes effect. This write must not come in
      // between, or it would outlive the entry that it was computed from. The clock orders the flag before
      // the later tick.
      if (is_clearing_.load(std::memory_order_acquire)) return std::nullopt;
      const WallMs now = stamp.hlc.ms();
      const Block* const served = shard.served(shard.find_entry(key), key, now);
      if (served != expected->entry && (served != nullptr || !shard.was_evicted(key, *expected->entry, now)))
        return std::nullopt;
      if (expected->keeps_expiry) ttl = expected->entry->fresh_until() - now;
    }
    const Meta meta{key.hash, stamp, stamp.hlc, static_cast<std::uint32_t>(ttl.count()), deletes};
    const Stored stored = put_own(shard, meta, std::move(draft), Provenance::written, written);
    // Noted under the lock, so the erase is in force here before any watermark covers it.
    if (is_tag_erase(meta)) note_tag_erase(meta);
    return stored;
  });
  return written;
}

/// Puts a write or load of this node into its locked shard, queues it for all links, and fills `written`.
StoreCore::Stored StoreCore::put_own(Shard& shard, const Meta& meta, Draft&& draft, Provenance provenance,
                                     Written& written) {
  const bool is_too_large = !meta.deleted && !draft.block;
  shard.loads.record_came(meta.hash, meta.version());
  const Known known =
      draft.block && provenance == Provenance::written ? shard.find_entry(draft.key) : shard.find(draft.key);
  const Block* const put = shard.put(meta, draft.key, known, std::move(draft.block),
                                     {.provenance = provenance,
                                      .at = meta.stamp.hlc.ms(),
                                      .absence = is_too_large ? Absence::too_large : Absence::never_came,
                                      .streams = Streams::writers});
  if (is_too_large) too_large_.fetch_add(1, std::memory_order_relaxed);
  written = {meta.stamp, meta.expires(), note_change(draft.key.place)};
  return {put, meta.stamp};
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
