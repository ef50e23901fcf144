// crdt/store/store.cpp – local operations and upkeep. Replication is in store_replication.cpp, and eviction
// in store_capacity.cpp.
#include "crdt/store/store.hpp"

#include <algorithm>
#include <bit>
#include <limits>

#include "crdt/shard/shard.hpp"
#include "crdt/store/store_hold.hpp"
#include "crdt/store/store_read.hpp"

namespace geolru::crdt {
namespace {

/// A batch of evictions frees up to 1/4096 of the capacity more than is needed.
constexpr std::size_t slack_share = 4'096;
constexpr std::size_t slack_bytes_max = 16 * 1'024;
/// The store checks whether to compact each time that 1/128 of the capacity has been written.
constexpr std::size_t check_interval_share = 128;

void free_block(Retired& what, void*) noexcept { Block::of(what).release(); }
void free_table(Retired& what, void*) noexcept { delete &Index::Table::of(what); }

/// Size of a stub bucket that holds one stub.
constexpr std::size_t stub_bytes_min = 256;

/// One shard per MiB, so that a small cache has a single LRU order, and at least 512 entries per shard.
std::size_t shards_for(const StoreOptions& options) {
  std::size_t shards = options.capacity_bytes >> 20;
  if (options.capacity_entries != 0) shards = std::min(shards, options.capacity_entries / 512);
  return std::bit_floor(std::clamp<std::size_t>(shards, 1, limits::shards_max));
}

/// A sixty-fourth of the capacity goes into rings.
std::size_t ring_events_for(const StoreOptions& options, std::size_t shards) {
  if (!options.replicated) return 0;
  const std::size_t events = options.capacity_bytes / 64 / sizeof(ChangeRing::Event) / shards;
  return std::bit_floor(std::clamp(events, limits::ring_events_min, limits::ring_events_max));
}

StubBudget stub_budget_for(const StoreOptions& options, std::size_t shards) {
  // A local cache needs stubs only to explain why a key is missing.
  const std::size_t share = options.replicated ? 8 : 64;
  const std::size_t rings = shards * ring_events_for(options, shards) * sizeof(ChangeRing::Event);
  // Young stubs may take half of the bytes: beyond that the cache would hold nothing else for a while.
  const std::size_t half = (options.capacity_bytes - std::min(rings, options.capacity_bytes)) / 2;
  StubBudget budget{.bytes = options.capacity_bytes / share / shards,
                    .bytes_hard = std::max(half / shards, stub_bytes_min),
                    .age_min = options.replicated ? options.stub_age_min : Ms{0}};
  if (options.stub_slots) {
    budget.count = *options.stub_slots / shards;
    budget.bytes = budget.bytes_hard;
  }
  return budget;
}

/// During compaction, sweeping one slot does as much work as a write with this eviction quota, in bytes.
constexpr std::size_t debt_per_slot_swept = 1'024;
constexpr std::size_t debt_of_sweep_max = 8 * 1'024 * 1'024;
/// Bytes of the overdraft that a sweep repays for each slot that it may look at.
constexpr std::size_t repaid_per_slot_swept = 32;

}  // namespace

std::size_t Store::capacity_min(const StoreOptions& options) {
  constexpr std::size_t small_entry = 32;
  const std::size_t rings = options.replicated ? limits::ring_events_min * sizeof(ChangeRing::Event) : 0;
  return rings + (options.replicated ? stub_bytes_min : 0) + Index{}.bytes() + Block::footprint(small_entry);
}

Store::Store(const StoreOptions& options, Origin self)
    : options_{options},
      placement_{options.placement_secret},
      arena_{Arena::make(options.capacity_bytes)},
      reserve_{std::make_unique<Reserve>(options.reserve_bytes)},
      erased_tags_{options.capacity_bytes},
      self_{static_cast<std::uint64_t>(self)},
      clock_{options.max_drift},
      epochs_{{.of_kind = {free_block, free_table}}, options.fence_all} {
  const std::size_t count = options.shards != 0 ? options.shards : shards_for(options);
  const std::size_t events = ring_events_for(options, count);
  // A store with a single shard evicts no more than is needed.
  if (count > 1) {
    slack_ = {.bytes = std::min(options.capacity_bytes / slack_share, slack_bytes_max),
              .entries = std::min(options.capacity_entries / slack_share, evictions_per_hold)};
  }
  const ShardOptions shard{.ring_events = events,
                           .stubs = stub_budget_for(options, count),
                           .retention = options.retention(),
                           .eviction = options.eviction,
                           .counts_reads = count == 1,
                           .hash_seed = options.hash_seed,
                           .placement = placement_};
  for (std::size_t i = 0; i < count; ++i) {
    shards_.push_back(std::make_unique<Shard>(shard, epochs_, *arena_, *reserve_, erased_tags_));
    bytes_empty_ += shards_.back()->bytes() + events * sizeof(ChangeRing::Event);
  }
  bytes_ = bytes_empty_;
  check_interval_bytes_ = options.capacity_bytes / check_interval_share / count;
  const std::size_t stubs_max = count * std::max(shard.stubs.bytes_hard, shard.stubs.kept());
  bytes_sure_ = options.capacity_bytes - std::min(options.capacity_bytes, stubs_max);
}

Store::~Store() = default;

BlockRef Store::get(std::string_view key, WallMs wall) {
  const EpochDomain::Guard reading = begin_reading();
  return BlockRef::share(find(reading, key, prepare(reading, key), wall));
}

BlockRef Store::get_held(std::string_view key, WallMs wall) {
  const EpochDomain::Guard reading = begin_reading();
  const Lookup wanted = prepare(reading, key);
  return BlockRef::share(
      wanted.shard->look_up_held(wanted.probe, wanted.cleared_at, wanted.place, key, clock_.now(wall)));
}

LookupKey Store::lookup_key(KeyHash key_hash, std::string_view key) const {
  return {key_hash, placement_.place_of(key_hash), key};
}

std::optional<Ms> Store::ttl(std::string_view key, WallMs wall) {
  const WallMs now = clock_.now(wall);
  const LockedKey locked{*this, lookup_key(hash(key), key)};
  const Block* block = locked.served(now);
  return block == nullptr ? std::nullopt : std::optional{block->fresh_until() - now};
}

BlockRef Store::get_unused(std::string_view key, WallMs wall) {
  const LockedKey locked{*this, lookup_key(hash(key), key)};
  return BlockRef::share(locked.served(clock_.now(wall)));
}

/// `flatten` inlines every call in this function, except those to `noinline` functions. A write makes about
/// thirty calls, whose overhead would otherwise be a third of its instructions.
[[gnu::flatten, gnu::noinline]] Written Store::set(Draft&& draft, Ms ttl, WallMs wall) {
  return write(draft.key, std::move(draft.block), false, ttl, wall);
}

[[gnu::flatten]] Written Store::set(std::string_view key, KeyHash key_hash, std::string_view value, Ms ttl,
                                    WallMs wall) {
  const LookupKey wanted = lookup_key(key_hash, key);
  return set({wanted, make_block(wanted, value, false)}, ttl, wall);
}

Written Store::set(std::string_view key, std::string_view value, Ms ttl, WallMs wall,
                   const EntryOptions& entry) {
  const EntryPlan plan{entry, Ms::zero(), ttl, options_.max_ttl};
  return set(draft(key, value, false, plan.attributes()), plan.ttl(), wall);
}

std::optional<Written> Store::set_if(const Expected& expected, std::string_view key, std::string_view value,
                                     Ms ttl, WallMs wall, const EntryOptions& entry) {
  const EntryPlan plan{entry, Ms::zero(), ttl, options_.max_ttl};
  Draft prepared = draft(key, value, false, plan.attributes());
  // A clear or tag erase of this node is stamped before it takes effect. This write must not come in between,
  // or it would outlive the entry that it was computed from.
  const Lock clearing{clear_mutex_};
  const Written written = write(prepared.key, std::move(prepared.block), false, plan.ttl(), wall, &expected);
  return written.stamp.hlc.is_zero() ? std::nullopt : std::optional{written};
}

Written Store::erase(std::string_view key, KeyHash key_hash, WallMs wall) {
  if (is_tag_hash(key_hash)) [[unlikely]]
    return erase_tag(tag_of(key_hash), wall);
  return write(lookup_key(key_hash, key), {}, true, options_.max_ttl, wall);
}

Written Store::clear(WallMs wall) {
  const Lock clearing{clear_mutex_};
  const Written written = write(lookup_key(clear_hash), {}, true, options_.max_ttl, wall);
  spread_clear({written.stamp.hlc, written.stamp.origin}, true);
  return written;
}

Written Store::erase_tag(Tag erased, WallMs wall) {
  erased_tags_.prepare();
  const Lock clearing{clear_mutex_};
  return write(lookup_key(tag_hash(erased)), {}, true, options_.max_ttl, wall);
}

void Store::prepare_writes(std::span<const KeyHash> next) const {
  const EpochDomain::Guard reading = begin_reading();
  for (const KeyHash key_hash : next)
    prepare(reading, placement_.place_of(key_hash)).shard->prefetch_for_write();
  for (const KeyHash key_hash : next) {
    const Place place = placement_.place_of(key_hash);
    shards_[shard_of(place)]->probe_for(place).prefetch_block(place, line_bytes);
  }
}

/// No guard is held during the copy: a large one takes milliseconds, in which no thread could free a block.
[[gnu::flatten]] Store::Draft Store::draft(std::string_view key, std::string_view value, bool is_load,
                                           std::string_view attributes) const {
  const LookupKey wanted = lookup_key(hash(key), key);
  {
    const EpochDomain::Guard reading = begin_reading();
    const Lookup lookup = prepare(reading, wanted.place);
    lookup.probe.prefetch_third_group();
    lookup.shard->prefetch_for_write();
  }
  return {wanted, make_block(wanted, value, is_load, attributes)};
}

BlockRef Store::make_block(const LookupKey& key, std::string_view value, bool is_load,
                           std::string_view attributes) const {
  if (why_no_space(key, key.key.size() + value.size() + Block::stamp_bytes(is_load) + attributes.size()))
    return {};
  return BlockRef{Block::make(*arena_, key.key, value, is_load, attributes)};
}

/// If `block` is empty and `deletes` is false, the value was too large, and the write becomes a stub. If the
/// key does not have the `expected` entry, nothing is written, and the result has a zero stamp.
Written Store::write(const LookupKey& key, BlockRef block, bool deletes, Ms ttl, WallMs wall,
                     const Expected* expected) {
  const std::size_t index = shard_of(key.place);
  Written written;
  const Block* put = nullptr;
  Debt debt;
  {
    Hold shard{*this, index};
    // Stamped under the lock: a thread that visits every shard after a tick has then met every write before
    // that tick.
    written.stamp = {clock_.tick(wall), self()};
    if (expected != nullptr) {
      const WallMs now = written.stamp.hlc.ms();
      const Block* const served = shard->served(shard->find_entry(key), key, now);
      if (served != expected->entry && (served || !shard->was_evicted(key, *expected->entry, now))) return {};
      if (expected->keeps_expiry) ttl = expected->entry->fresh_until() - now;
    }
    const Meta meta{key.hash, written.stamp, written.stamp.hlc, static_cast<std::uint32_t>(ttl.count()),
                    deletes};
    written.expires = meta.expires();
    shard->loads.record_came(key.hash, meta.version());
    const bool is_too_large = !deletes && !block;
    const Known known = block ? shard->find_entry(key) : shard->find(key);
    put = shard->put(meta, key, known, std::move(block),
                     {.provenance = Provenance::written,
                      .at = written.stamp.hlc.ms(),
                      .absence = is_too_large ? Absence::too_large : Absence::never_came,
                      .streams = Streams::writers});
    // Noted under the lock, so the erase is in force here before any watermark covers it.
    if (is_tag_erase(meta)) note_tag_erase(meta);
    if (is_too_large) too_large_.fetch_add(1, std::memory_order_relaxed);
    written.wake = note_change(index);
    debt = settle(shard, put, MayGo::any);
  }
  if (has_work(debt)) evict_to_fit(index, put, debt);
  return written;
}

void Store::spread_clear(Version version, bool is_local) {
  bool is_new = false;
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    const Hold shard{*this, i};
    is_new = shard->clear(version) || is_new;
  }
  if (is_new) report_cleared(is_local);
}

bool Store::note_change(std::size_t shard) {
  if (!options_.replicated) return false;
  const std::uint64_t bit = std::uint64_t{1} << shard;
  // If the bit is set, the loop will clear it and then take the lock that is held here, so it will meet this
  // change.
  if (dirty_.load(std::memory_order_acquire) & bit) return false;
  return dirty_.fetch_or(bit, std::memory_order_acq_rel) == 0;
}

/// Must be called under the shard's lock after up to `added` stubs were added.
void Store::trim_stubs(Shard& shard, std::size_t added) {
  note_gc_horizon(shard.stubs().trim(clock_.last().ms(), added));
}

void Store::note_gc_horizon(Hlc gc_horizon) {
  if (gc_horizon.is_zero()) return;
  std::uint64_t highest = gc_horizon_max_.load(std::memory_order_relaxed);
  while (highest < gc_horizon.raw &&
         !gc_horizon_max_.compare_exchange_weak(highest, gc_horizon.raw, std::memory_order_acq_rel)) {
  }
  gc_horizons_revision_.fetch_add(1, std::memory_order_acq_rel);
}

void Store::sweep(std::size_t slots, WallMs wall) {
  const WallMs now = clock_.now(wall);
  epochs_.reclaim_all();  // Also frees blocks that were retired by threads which are now idle.
  if (const std::size_t repaid = overdraft_.repay(slots * repaid_per_slot_swept))
    evict_to_fit(evict_hand_.load(std::memory_order_relaxed) % shards_.size(), nullptr,
                 {.bytes = 2 * repaid});
  check_compaction();
  if (arena_->is_compacting()) help_moving(std::min(slots * debt_per_slot_swept, debt_of_sweep_max));
  const Lock upkeep{upkeep_mutex_};
  // A little of each shard in turn, so that writers do not wait long for one.
  for (std::size_t done = 0; done < shards_.size() && slots > 0;) {
    std::size_t step = std::min(slots, limits::swept_per_hold_max);
    Debt debt;
    {
      Hold shard{*this, sweep_shard_};
      const std::size_t stubs = shard->stubs().size();
      // Sifting a bucket costs its rows. The hand gets as many looks, or it would fall behind while stubs are
      // sifted.
      const std::size_t looks =
          std::max(step, shard->stubs().is_sifted() ? 0 : std::min(stubs, StubBucket::rows_max));
      const bool is_swept = shard->sweep(now, looks);
      trim_stubs(*shard, step);
      done = is_swept && shard->stubs().is_sifted() ? done + 1 : 0;
      debt = shard.publish();
      // Buckets and steps of a rebuild are larger than a step of the sweep.
      step = std::max(looks, stubs - std::min(stubs, shard->stubs().size()));
      if (shard->index().is_rebuilding()) step += Index::cells_of(Index::groups_per_step);
    }
    // The stubs of expired entries may take more memory than the entries did.
    if (over_capacity()) evict_to_fit(sweep_shard_, nullptr, debt);
    slots -= std::min(slots, step);
    sweep_shard_ = (sweep_shard_ + 1) % shards_.size();
  }
}

}  // namespace geolru::crdt
