// crdt/store/store_core.cpp – builds a store, passes clears to all shards, and sweeps.
#include "crdt/store/store_core.hpp"

#include <algorithm>
#include <bit>

#include "crdt/base/flatten.hpp"
#include "crdt/lineage/encoding.hpp"
#include "crdt/store/store_hold.hpp"
#include "crdt/store/store_read.hpp"

namespace geolru::crdt {
namespace {

/// A batch of evictions frees up to 1/4096 of the capacity more than is needed, and in a local cache, 1/200
/// of the entries.
constexpr std::size_t slack_share = 4'096, local_slack_share = 200;
constexpr std::size_t slack_bytes_max = 16 * 1'024;
/// The store checks whether to compact each time that 1/128 of the capacity has been written.
constexpr std::size_t check_interval_share = 128;

GEOLRU_FLATTEN void free_block(Retired& what, void*) noexcept { Block::of(what).release(); }
void free_table(Retired& what, void*) noexcept { delete &Index::Table::of(what); }

Hlc end_before(std::string_view lineage) {
  return LineageReader{lineage}.head().value_or(LineageHead{}).after;
}

/// Size of a stub bucket that holds one stub.
constexpr std::size_t stub_bytes_min = 256;
/// The fingerprints of evicted keys take this fraction of the capacity. About as many fit as stubs into their budget.
constexpr std::size_t fingerprints_share = 64;
/// A local cache gives them at most half as much, since they save it no query. Within that, a shard explains 32
/// evictions for each entry, but 4,000 to 32,000 in all.
constexpr std::size_t explaining_bytes_min = 8 * 1'024, explaining_bytes_max = 64 * 1'024;
constexpr std::size_t explaining_bytes_per_entry = 64;

/// One shard per MiB, so that a small cache has a single LRU order, and at least 512 entries per shard.
std::size_t shards_for(const StoreOptions& options) {
  std::size_t shards = options.capacity_bytes >> 20;
  if (options.capacity_entries != 0) shards = std::min(shards, options.capacity_entries / 512);
  return std::bit_floor(std::clamp<std::size_t>(shards, 1, limits::shards_max));
}

constexpr std::size_t displaced_table_share = 256;

/// A sixty-fourth of the capacity goes into rings.
std::size_t ring_events_for(const StoreOptions& options, std::size_t shards) {
  if (!options.replicated) return 0;
  if (options.ring_events != 0) return options.ring_events;
  const std::size_t events = options.capacity_bytes / 64 / sizeof(ChangeRing::Event) / shards;
  return std::bit_floor(std::clamp(events, limits::ring_events_min, limits::ring_events_max));
}

StubBudget stub_budget_for(const StoreOptions& options, std::size_t shards) {
  // A local cache needs stubs only to explain why a key is missing.
  const std::size_t share = options.replicated ? 8 : 64;
  const std::size_t rings = shards * ring_events_for(options, shards) * sizeof(ChangeRing::Event);
  // Young stubs may take half of the bytes: beyond that the cache would hold nothing else for a while.
  // Kept values may take the same, so beside them the stubs get a quarter.
  const std::size_t room = (options.capacity_bytes - std::min(rings, options.capacity_bytes)) / shards;
  StubBudget budget{.bytes = options.capacity_bytes / share / shards,
                    .bytes_hard = std::max(room / (options.key_rules.keeps_any() ? 4 : 2), stub_bytes_min),
                    .bytes_hard_beside_kept = std::max(room / 4, stub_bytes_min),
                    .age_min = options.replicated ? options.stub_age_min : Ms{0},
                    .fingerprint_bytes = options.capacity_bytes / fingerprints_share / shards};
  if (!options.replicated) {
    const std::size_t entries = options.capacity_entries != 0 ? options.capacity_entries : SIZE_MAX;
    const std::size_t wanted =
        std::min(entries, explaining_bytes_max / explaining_bytes_per_entry) * explaining_bytes_per_entry;
    budget.fingerprint_bytes = std::min(budget.fingerprint_bytes / 2, std::max(wanted, explaining_bytes_min));
  }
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
/// Evicting this many bytes counts as sweeping one slot.
constexpr std::size_t displaced_bytes_per_slot = 128;

}  // namespace

std::size_t StoreCore::capacity_min(const StoreOptions& options) {
  constexpr std::size_t small_entry = 32;
  const std::size_t rings = options.replicated ? limits::ring_events_min * sizeof(ChangeRing::Event) : 0;
  return rings + (options.replicated ? stub_bytes_min : 0) + Index{}.bytes() + Block::footprint(small_entry);
}

StoreCore::StoreCore(const StoreOptions& options, Origin self)
    : options_{options},
      placement_{options.placement_secret},
      arena_{Arena::make(options.capacity_bytes)},
      reserve_{std::make_unique<Reserve>(options.reserve_bytes)},
      erased_tags_{options.capacity_bytes, options.capacity_entries, options.hash_seed, options.tag_rows},
      follower_rows_{
          options.follower_rows.value_or(std::max<std::size_t>(options.capacity_bytes / 256, 65'536))},
      self_{static_cast<std::uint64_t>(self)},
      clock_{options.max_drift},
      epochs_{{.of_kind = {free_block, free_table}}, options.fence_all} {
  const std::size_t count = options.shards != 0 ? options.shards : shards_for(options);
  shard_mask_ = count - 1;
  const std::size_t events = ring_events_for(options, count);
  if (count > 1) {
    sizes_.slack = {.bytes = std::min(options.capacity_bytes / slack_share, slack_bytes_max),
                    .entries = std::min(options.capacity_entries / slack_share, evictions_per_hold)};
  }
  if (!options.replicated)
    sizes_.slack.entries = std::min(options.capacity_entries / local_slack_share, evictions_per_hold);
  unowned_budget_ = std::make_unique<UnownedBudget>(options.capacity_bytes, options.capacity_entries, count);
  const ShardOptions shard{.ring_events = events,
                           .stubs = stub_budget_for(options, count),
                           .retention = options.retention(),
                           .eviction = options.eviction,
                           .counts_reads = count == 1,
                           .hash_seed = options.hash_seed,
                           .placement = placement_,
                           .check_interval = options.capacity_bytes / check_interval_share / count,
                           .displaced_bytes = options.capacity_bytes / displaced_table_share / count,
                           .rules = &options_.key_rules,
                           .lists = options.key_rules.items().empty() ? nullptr : &options_.key_rules,
                           .end_before = end_before,
                           .keeps_any = options.key_rules.keeps_any()};
  for (std::size_t i = 0; i < count; ++i) {
    shards_.push_back(
        std::make_unique<Shard>(shard, epochs_, *arena_, *reserve_, erased_tags_, *unowned_budget_));
    sizes_.empty += shards_.back()->bytes() + events * sizeof(ChangeRing::Event);
  }
  bytes_ = sizes_.empty;
  const bool may_keep = shard.keeps_any || options.key_rules.keeps_sessions;
  const std::size_t young_max = may_keep ? shard.stubs.bytes_hard_beside_kept : shard.stubs.bytes_hard;
  const std::size_t stubs_max =
      count * (std::max(young_max, shard.stubs.kept()) + shard.stubs.fingerprint_bytes);
  const std::size_t kept_max = may_keep ? options.capacity_bytes / 2 : 0;
  sizes_.sure = options.capacity_bytes - std::min(options.capacity_bytes, stubs_max + kept_max);
  for (std::size_t bytes = 1; bytes <= limits::value_bytes_max && bytes_alone(bytes) <= sizes_.sure;
       bytes *= 2)
    sizes_.small = bytes;
}

StoreCore::~StoreCore() = default;

GEOLRU_FLATTEN LookupKey StoreCore::prepare_write(std::string_view key) const {
  const LookupKey wanted = lookup_key(hash(key), key);
  shards_[shard_of(wanted.place)]->prefetch_for_write(wanted.place);
  return wanted;
}

void StoreCore::prepare_writes(std::span<const KeyHash> next) const {
  const EpochDomain::Guard reading = begin_reading();
  for (const KeyHash key_hash : next) {
    const Place place = placement_.place_of(key_hash);
    shards_[shard_of(place)]->prefetch_for_write(place);
  }
  for (const KeyHash key_hash : next) {
    const Place place = placement_.place_of(key_hash);
    shards_[shard_of(place)]->probe_for(place).prefetch_block(place, line_bytes);
  }
}

void StoreCore::spread_clear(Version version, bool is_local, bool is_flush) {
  bool is_new = false;
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    const Hold shard{*this, i};
    is_new = shard->clear(version, is_flush) || is_new;
  }
  if (!is_new) return;
  if (!is_flush) clears_.fetch_add(1, std::memory_order_release);
  report({.kind = Change::Kind::cleared, .is_local = is_local});
}

void StoreCore::report(const Change& change) const {
  if (ChangeListener* const listener = listener_.load(std::memory_order_acquire)) listener->on_change(change);
}

void StoreCore::supersede_loads(KeyHash key_hash) {
  const LockedKey locked{*this, lookup_key(key_hash)};
  // `record_came` voids the key's loads, except those that began when the key had the given version. No key
  // has this dummy version, so all of the loads are voided.
  locked.shard.loads.record_came(key_hash, {Hlc{1}});
}

void StoreCore::void_loads(const Meta& came) {
  follower_rows_.record_came({.hash = came.hash});
  if (came.hash == clear_hash) return each_shard([](Shard& shard) { shard.loads.all_keys_came(); });
  if (is_tag_erase(came)) {
    erased_tags_.prepare(tag_of(came.hash));
    erased_tags_.note(tag_of(came.hash), Hlc{});
  }
  Shard& shard = shard_for(came.hash);
  const std::lock_guard lock{shard.mutex};
  shard.loads.record_came(came.hash, came.version());
}

/// Marks a shard as changed. Returns whether the network thread must be woken.
bool StoreCore::note_change(Place place) {
  if (!options_.replicated) return false;
  const std::uint64_t bit = std::uint64_t{1} << shard_of(place);
  // If the bit is set, the loop will clear it and then take the lock held here, so it will meet this change.
  if (dirty_.load(std::memory_order_acquire) & bit) return false;
  return dirty_.fetch_or(bit, std::memory_order_acq_rel) == 0;
}

/// Must be called under the shard's lock after up to `added` stubs were added.
void StoreCore::trim_stubs(Shard& shard, std::size_t added) {
  if (shard.stubs().is_trim_due()) [[unlikely]]
    gc_floor_.raise(shard.stubs().trim(clock_.last().ms(), added));
}

void StoreCore::sweep(std::size_t slots, WallMs wall) {
  const WallMs now = clock_.now(wall);
  swept_at_.store(wall, std::memory_order_relaxed);
  epochs_.reclaim_all();  // Also frees blocks that were retired by threads which are now idle.
  const Lock upkeep{upkeep_mutex_};
  overdraft_.release_deferred(wall);
  if (const std::size_t repaid = overdraft_.repay(slots * repaid_per_slot_swept))
    evict_to_fit(evict_hand_.load(std::memory_order_relaxed) % shards_.size(), nullptr,
                 {.bytes = 2 * repaid});
  check_compaction();
  if (arena_->is_compacting()) help_moving(std::min(slots * debt_per_slot_swept, debt_of_sweep_max));
  // A little of each shard in turn, so that writers do not wait long for one.
  for (std::size_t done = 0; done < shards_.size() && slots > 0;) {
    std::size_t step = std::min(slots, limits::swept_per_hold_max);
    Debt debt;
    {
      Hold shard{*this, sweep_shard_};
      const std::size_t stubs = shard->stubs().size();
      const std::size_t fingerprints = shard->stubs().fingerprints().bytes();
      // Sifting a bucket costs its rows. The hand gets as many looks, or it would fall behind during sifting.
      const std::size_t looks =
          std::max(step, shard->stubs().is_sifted() ? 0 : std::min(stubs, StubBucket::rows_max));
      const bool is_swept = shard->sweep(now, looks);
      const std::size_t made = shard->stubs().size() - std::min(stubs, shard->stubs().size());
      trim_stubs(*shard, std::max(step, made));
      done = is_swept && shard->stubs().is_sifted() ? done + 1 : 0;
      debt.bytes = shard.publish();
      // Buckets and steps of a rebuild are larger than a step of the sweep.
      step = std::max(looks, stubs - std::min(stubs, shard->stubs().size()));
      // A new filter of fingerprints displaces entries, which this sweep must evict.
      step += (std::max(shard->stubs().fingerprints().bytes(), fingerprints) - fingerprints) /
              displaced_bytes_per_slot;
      if (shard->index().is_rebuilding()) step += Index::cells_of(Index::groups_per_step);
    }
    // The stubs of expired entries may take more memory than the entries did.
    if (over_capacity()) evict_to_fit(sweep_shard_, nullptr, debt);
    slots -= std::min(slots, step);
    sweep_shard_ = (sweep_shard_ + 1) % shards_.size();
  }
  arena_->sweep(wall);  // This comes last, because no further sweep may follow if the store is now empty.
}

}  // namespace geolru::crdt
