// crdt/shard/shard.cpp – changes to entries and stubs. Eviction is in shard_eviction.cpp, expiry in
// shard_bounds.cpp, the stub budget in shard_forgetting.cpp, and scans and drains in shard_scan.cpp.
#include "crdt/shard/shard.hpp"

#include <new>
#include <utility>

#include "crdt/check.hpp"

namespace geolru::crdt {
namespace {

/// A local cache needs the stubs of evicted entries only for `Store::explain`. They cost more time than the
/// evictions themselves, so only shards of up to this many entries keep them.
constexpr std::size_t entries_explained_max = 1'024;
/// A table of fewer stubs is in the processor's cache, so `find_entry` gains nothing by skipping it.
constexpr std::size_t stubs_skipped_min = 128;

}  // namespace

Shard::Shard(const ShardOptions& options, EpochDomain& readers, Arena& arena, Reserve& reserve,
             const ErasedTags& erased_tags)
    : only_stamps_reads_{!options.counts_reads && options.eviction != Eviction::s3fifo},
      tick_step_{options.eviction == Eviction::s3fifo ? std::uint8_t{s3fifo::tick_step} : std::uint8_t{2}},
      epochs_{readers},
      arena_{arena},
      erased_tags_{erased_tags},
      options_{options},
      index_{arena.table_pages()},
      policy_{EvictionPolicy::make(options.eviction, index_)},
      ring_{options.ring_events},
      stubs_{arena},
      reserve_{reserve} {}

Shard::~Shard() {
  for (std::size_t group = 0; group < index_.groups(); ++group)
    index_.visit_group(group, [](const Index::Cell& cell) { cell.block()->release(); });
  for (const Dropped& each : dropped_) {
    for (std::size_t group = 0; group < each.groups; ++group)
      Index::visit_blocks(*each.entries, group, [](const Block& block) { block.release(); });
  }
}

Index::Cell Shard::cell_of(const LookupKey& key) const {
  return index_.find(key.place, [&](const Block& block) {
    return (!key.key.empty() && block.has_key(key.key)) || hash_of(block) == key.hash;
  });
}

Known Shard::find_entry(const LookupKey& key) const {
  if (stubs_.size() < stubs_skipped_min || key.hash == clear_hash) return find(key);
  return {.cell = cell_of(key), .stub = {}, .may_have_stub = true};
}

Known Shard::find(const LookupKey& key) const {
  if (key.hash == clear_hash) return {.cell = {}, .stub = clear_, .spot = {}};
  if (const Index::Cell cell = cell_of(key)) return {.cell = cell, .stub = {}, .spot = {}};
  Known known{.cell = {}, .stub = {}, .spot = stubs_.locate(key.place)};
  if (!known.spot.is_taken) return known;
  known.stub = stubs_.at(known.spot);
  known.is_forgotten = is_forgotten(*known.stub);
  return known;
}

/// Finishes `look_up` for an entry with attributes. Not inlined, so that other reads do not pay for it.
[[gnu::noinline]] const Block* Shard::read_attributed(const Block& block, WallMs now) {
  if (!has_fresh_value(block, now) || !survives_tag_erases(block)) return nullptr;
  note_read(block);
  return &block;
}

const Block* Shard::look_up_held(const Index::Probe& probe, Hlc cleared_at, Place place, std::string_view key,
                                 WallMs now) {
  const Block* block = Index::look_up(probe, place, key);
  if (block == nullptr || block->expires() <= now || block->as_of() <= cleared_at) return nullptr;
  if (!survives_tag_erases(*block)) return nullptr;
  note_read(*block);
  return block;
}

/// For readers without the lock. `Store::begin_from_nothing` forgets the erased tags after the entries. A
/// reader may have found its block before that and the empty table afterwards, so it looks the key up again.
bool Shard::survives_tag_erases(const Block& block) const {
  if (is_tag_erased(block, block.as_of())) return false;
  if (!erased_tags_.was_reset()) return true;
  const Place place = place_of(block);
  const Block* const current = Index::look_up(probe_for(place), place, block.key());
  return current == &block;
}

Meta Shard::meta_of(const Block& block, KeyHash hash) const {
  return {hash, {block.stamp(), origins_[block.origin()].origin}, block.as_of(), block.ttl_ms(), false};
}

Meta Shard::meta_of(const Stub& stub) const {
  return {options_.placement.hash_at(stub.place),
          {stub.stamp, origins_[stub.origin].origin},
          stub.as_of,
          stub.ttl_ms,
          stub.deleted};
}

Meta Shard::meta_of(const LookupKey& key, const Known& known) const {
  return known.cell ? meta_of(*known.block(), key.hash) : meta_of(*known.stub);
}

Stub Shard::stub_of(const Block& block, Place place, Absence absence) const {
  return {.place = place,
          .stamp = block.stamp(),
          .as_of = block.as_of(),
          .ttl_ms = block.ttl_ms(),
          .origin = block.origin(),
          .deleted = false,
          .provenance = block.provenance(),
          .absence = absence,
          .arrived_after = block.arrived_after()};
}

bool Shard::may_revive(const Known& known, WallMs now) const {
  if (!known.is_stub() || known.stub->deleted || known.stub->absence == Absence::too_large ||
      known.stub->absence == Absence::tag_erased)
    return false;
  const Meta meta = meta_of(*known.stub);
  return meta.expires() > now && meta.version() > cleared_;
}

bool Shard::was_evicted(const LookupKey& key, const Block& entry, WallMs now) {
  const Known known = find(key);
  return may_revive(known, now) && known.absence() != Absence::doubtful &&
         meta_of(*known.stub).as_of == entry.as_of() && entry.fresh_until() > now &&
         !is_tag_erased(entry, entry.as_of());
}

std::uint32_t Shard::count_tick() {
  const std::uint32_t next = next_tick(ticks_.load(std::memory_order_relaxed));
  ticks_.store(next, std::memory_order_relaxed);
  return next - 1;
}

std::uint32_t Shard::push_event(Place place, Hlc stamp, std::uint16_t origin, Streams who) {
  if (ring_.is_full()) {
    const ChangeRing::Event& oldest = ring_.oldest();
    Origins::Row& row = origins_[static_cast<std::uint16_t>(oldest.origin)];
    row.overrun = std::max(row.overrun, std::min(oldest.stamped_by(), row.newest));
  }
  return ring_.push(place, stamp, origin, who);
}

/// Does one step of a rebuild. During a resync it does the whole rebuild, because confirmations are indexed
/// by cell number.
[[gnu::noinline]] void Shard::rebuild_index() {
  const std::size_t groups = index_.groups_wanted();
  std::vector<Confirming> confirmed;
  if (!confirmed_.empty()) confirmed.resize(Index::cells_of(groups));
  std::unique_ptr<Index::Table> outgrown = index_.rebuild(
      groups, confirmed_.empty() ? Index::groups_per_step : index_.groups(),
      [&](const Block& block) { return place_of(block); },
      [&](std::size_t from, std::size_t to) {
        if (!confirmed_.empty()) confirmed[to] = confirmed_[from];
      });
  if (!outgrown) return;
  confirmed_ = std::move(confirmed);
  leave_table();
  retire_table(std::move(outgrown));
}

void Shard::shrink_index() noexcept {
  // During a resync a rebuild is made all at once, and would hold up writers. A table that is too large can
  // wait.
  if (!confirmed_.empty()) return;
  if (!index_.is_sparse() && !index_.is_rebuilding()) return;
  try {
    rebuild_index();
  } catch (const std::bad_alloc&) {
    // The index keeps its size until the next call.
  }
}

/// Resets the state that refers to positions in the index. Called when the index has a new table.
void Shard::leave_table() {
  policy_->forget();
  hand_ = Hand{index_.groups()};
  round_ = 0;
  if (is_moving()) start_moving();
  met_due_ = due_;
}

void Shard::retire_table(std::unique_ptr<Index::Table> left) {
  const std::size_t bytes = left->bytes();
  epochs_.retire(left.release()->retired, Kind::table, bytes);
}

void Shard::retire(Block* block) {
  const std::size_t bytes = block->footprint();
  GEOLRU_CHECK(block_bytes_ >= bytes);
  block_bytes_ -= bytes;
  epochs_.retire(block->as_retired(), Kind::block, bytes);
}

/// `spot` must come from `StubTable::prepare` or `prepare_new`.
void Shard::add_stub(const StubTable::Spot& spot, const Stub& stub) {
  stubs_.put(spot, stub);
  oldest_ = stubs() == 1 ? stub.stamp : std::min(oldest_, stub.stamp);
  met_oldest_ = std::min(met_oldest_, stub.stamp);
  counter_max_ = std::max(counter_max_, stub.stamp.counter());
  Origins::Row& row = origins_[stub.origin];
  ++row.held;
  row.newest_stub = std::max(row.newest_stub, stub.stamp);
  row.oldest_stub = std::min(row.oldest_stub, stub.stamp);
  has_stubs_.store(true, std::memory_order_relaxed);
}

[[gnu::noinline]] void Shard::erase_stub(const StubTable::Spot& spot, const Stub& stub) {
  stubs_.erase(spot);
  --origins_[stub.origin].held;
  has_stubs_.store(stubs_.size() != 0, std::memory_order_relaxed);
}

/// Queues the stub of a key, if it has one, to be erased. Called when the key gets an entry.
void Shard::supersede_stub(Place place) {
  superseded_[superseded_count_++] = place;
  if (superseded_count_ == superseded_.size()) erase_superseded_now();
}

/// Invalidates all spots in the stub table.
[[gnu::flatten, gnu::noinline]] void Shard::erase_superseded_now() {
  stubs_.erase_each(superseded(), [&](const Stub& stub) {
    --origins_[stub.origin].held;
    note_demand(stub.absence, true);
  });
  superseded_count_ = 0;
  has_stubs_.store(stubs_.size() != 0, std::memory_order_relaxed);
}

std::size_t Shard::count_stubs() const {
  std::size_t count = stubs();
  for (const Place place : superseded()) count -= stubs_.locate(place).is_taken ? 1 : 0;
  return count;
}

void Shard::drop_entry(const Index::Cell& cell, Place place) {
  erase_superseded();
  Block* const block = cell.block();
  if (!confirmed_.empty()) confirmed_[index_.number_of(cell)] = {};
  index_.erase(cell, place);
  --origins_[block->origin()].held;
  retire(block);
}

/// Drops an entry that no write replaces. `why` is the absence that its stub has, or would have.
void Shard::remove_entry(const Index::Cell& cell, Place place, Absence why) {
  // The clear was reported for all its entries. This is checked first, because a retired block has no origin.
  const bool is_reported = listener != nullptr && version_of(*cell.block()) > cleared_;
  const BlockRef removed = BlockRef::share(is_reported ? cell.block() : nullptr);
  drop_entry(cell, place);
  if (removed) [[unlikely]]
    report_removal(*removed, why);
}

Block* Shard::put(const Meta& meta, const LookupKey& key, const Known& known, BlockRef block,
                  const Arrival& arrival) {
  const Stub write{.place = key.place,
                   .stamp = meta.stamp.hlc,
                   .as_of = meta.as_of,
                   .ttl_ms = meta.ttl_ms,
                   .origin = origins_.number_of(meta.stamp.origin),
                   .deleted = meta.deleted,
                   .provenance = arrival.provenance,
                   .absence = arrival.absence,
                   .arrived_after = CoarseMs{arrival.at - meta.stamp.hlc.ms()}};
  if (Origins::Row& row = origins_[write.origin]; row.newest.is_zero()) [[unlikely]]
    row.kept_above = forgettable_up_to(row.origin, Forgets::acknowledged);
  const BlockRef replaced = BlockRef::share(listener != nullptr ? known.block() : nullptr);
  if (!block) {
    put_stub(write, meta.hash, known, arrival.streams);
    if (listener != nullptr) report_write(key, write, nullptr, replaced.get());
    return nullptr;
  }
  if (!known.cell && index_.is_step_due()) rebuild_index();
  // Nothing fails from here on.
  note_came(write, arrival.streams);
  Use before = known.cell ? known.block()->use() : Use{};
  before.read = before.read || (!arrival.is_from_afar && owns(meta.hash));
  note_demand(known.absence(), before.read || arrival.streams == Streams::writers ||
                                   arrival.provenance == Provenance::fetched);
  Block* const stored = put_block(write, known, std::move(block), before, arrival.streams);
  if (listener != nullptr) [[unlikely]]
    report_write(key, write, stored, replaced.get());
  return stored;
}

void Shard::note_came(const Stub& write, Streams who) {
  Origins::Row& row = origins_[write.origin];
  row.newest = std::max(row.newest, write.stamp);
  // `Store::orphan_summary` uses this count to notice new writes from peers that no watermark covers.
  if (who != Streams::writers && (!watermarks_ || write.stamp > find_stamp(*watermarks_, row.origin)))
    ++row.puts;
}

/// Replaces what is known of the key by this write, without a value.
[[gnu::noinline]] void Shard::put_stub(const Stub& stub, KeyHash hash, const Known& known, Streams who) {
  if (known.cell) erase_superseded();  // This must not happen in `drop_entry`, once `spot` is prepared.
  const bool is_clear = hash == clear_hash;
  // A stub below the threshold is forgotten at once.
  const bool joins_stubs = !is_clear && !is_forgotten(stub);
  const StubTable::Spot spot = joins_stubs ? stubs_.prepare(stub) : known.spot;
  // Nothing fails from here on.
  note_came(stub, who);
  unsent_.discard(stub.place);
  push_event(stub.place, stub.stamp, stub.origin, who);
  if (is_clear) {
    if (clear_) --origins_[clear_->origin].held;
    clear_ = stub;
    ++origins_[stub.origin].held;
    return;
  }
  if (known.cell) drop_entry(known.cell, stub.place);
  if (known.stub) {
    --origins_[known.stub->origin].held;
    if (!joins_stubs) stubs_.erase(spot);
  }
  if (joins_stubs) return add_stub(spot, stub);
  forget_at_once(stub);
}

/// Replaces what is known of the key by this write, with its value. `before` is the key's previous use.
Block* Shard::put_block(const Stub& write, const Known& known, BlockRef block, Use before, Streams who) {
  Block* const put = block.detach();
  put->set_write(write.as_of, write.stamp, write.ttl_ms, write.origin);
  put->set_provenance(write.provenance, write.arrived_after);
  const std::uint32_t tick = count_tick();
  put->note_use(known.cell ? policy_->use_of_overwritten(tick, before)
                           : policy_->use_of_new(write.place, tick, before.read));
  put->set_last_event(push_event(write.place, write.stamp, write.origin, who));
  if (who != Streams::nobody) put->set_queued();
  block_bytes_ += put->footprint();
  note_due(put->expires());
  ++origins_[put->origin()].held;
  if (known.cell) {
    Block* const old = known.block();
    if (!confirmed_.empty()) confirmed_[index_.number_of(known.cell)] = {};
    index_.replace(known.cell, write.place, put);
    --origins_[old->origin()].held;
    retire(old);
  } else {
    if (known.stub) erase_stub(known.spot, *known.stub);
    if (known.may_have_stub) supersede_stub(write.place);
    unsent_.discard(write.place);
    index_.insert(write.place, put);
  }
  return put;
}

Block* Shard::revive(const LookupKey& key, const Known& known, BlockRef block, bool is_missed,
                     const Arrival& arrival) {
  if (index_.is_step_due()) rebuild_index();
  Stub write = *known.stub;
  if (is_missed) write.provenance = Provenance::fetched;
  write.arrived_after = CoarseMs{arrival.at - write.stamp.ms()};
  note_demand(known.absence(), is_missed);
  // If keys are shared, a copy of a value that this node does not own counts as read only at its second read.
  const bool counts_as_read = shares_keys() ? owns(key.hash) : is_missed;
  Block* const stored =
      put_block(write, known, std::move(block), {.tick = 0, .read = counts_as_read}, arrival.streams);
  if (listener != nullptr) report_write(key, write, stored, nullptr);
  return stored;
}

void Shard::note_absence(const Known& known, Absence absence) {
  Stub stub = *known.stub;
  stub.absence = absence;
  stubs_.put(stubs_.prepare(stub), stub);
}

void Shard::note_change(const LookupKey& key, const Known& known, Streams who) {
  if (known.cell) {
    Block* const block = known.block();
    block->set_last_event(push_event(key.place, block->stamp(), block->origin(), who));
    if (who != Streams::nobody) block->set_queued();
  } else if (known.stub) {
    push_event(key.place, known.stub->stamp, known.stub->origin, who);
  }
}

void Shard::make_stub(const Index::Cell& cell, Absence absence) {
  StubBatch batch;
  make_stub(cell, absence, batch);
  add_stubs(batch);
}

/// Removes the entry, and stages its stub. The caller must call `add_stubs` before it looks up a key or trims
/// the stubs.
void Shard::make_stub(const Index::Cell& cell, Absence absence, StubBatch& batch) {
  const Block& block = *cell.block();
  const Place place = place_of(block);
  const bool lacks_space =
      absence != Absence::never_came && absence != Absence::doubtful && absence != Absence::tag_erased;
  if (lacks_space && options_.ring_events == 0 && live() > entries_explained_max)
    return remove_entry(cell, place, absence);
  const Stub stub = stub_of(block, place, absence);
  const bool is_kept = !is_forgotten(stub);
  if (is_kept && lacks_space) keep_if_unsent(block, place);
  remove_entry(cell, place, absence);
  if (!is_kept) return forget_at_once(stub);
  batch.add({stub, stubs_.prefetch_for_new(place)});
  if (batch.is_full()) add_stubs(batch);
}

[[gnu::flatten, gnu::noinline]] void Shard::add_stubs(StubBatch& batch) {
  for (const auto& [stub, bucket] : batch.staged()) {
    try {
      add_stub(stubs_.prepare_new(stub, bucket), stub);
    } catch (const std::bad_alloc&) {
      unsent_.discard(stub.place);
      forget_at_once(stub);
    }
  }
  batch.clear();
}

void Shard::keep_if_unsent(const Block& block, Place place) {
  if (!block.was_queued() || options_.ring_events == 0) return;
  const std::uint32_t back = static_cast<std::uint32_t>(ring_.head()) - block.last_event();
  unsent_.keep(place, ring_.head() - std::min<std::uint64_t>(back, ring_.head()), block);
}

/// Accounts for a stub that is not stored, by raising the GC horizon of its origin.
void Shard::forget_at_once(const Stub& stub) {
  raise_gc_horizon(origins_[stub.origin], stub.stamp);
  ++stubs_dropped;
}

std::size_t Shard::bytes_in_arena() const {
  std::size_t bytes = block_bytes_ + unsent_.block_bytes() + stubs_.bytes_in_arena();
  for (const Dropped& each : dropped_) bytes += each.stubs.bytes_in_arena();
  return bytes;
}

bool Shard::clear(Version version) {
  if (version == cleared_) return false;
  loads.all_keys_came();
  if (version < cleared_) return false;
  cleared_ = version;
  note_due(WallMs::min());
  cleared_at_.store(std::max(version.as_of, withheld_up_to_).raw, std::memory_order_release);
  return true;
}

void Shard::withhold_up_to(Hlc as_of) {
  withheld_up_to_ = as_of;
  cleared_at_.store(std::max(cleared_.as_of, as_of).raw, std::memory_order_release);
}

/// Reports a write that has just become the key's slot. `stored` is its entry and `replaced` the previous
/// one; either may be null.
[[gnu::noinline]] void Shard::report_write(const LookupKey& key, const Stub& write, const Block* stored,
                                           const Block* replaced) const {
  const Meta meta = meta_of(write);
  if (key.hash == clear_hash || is_tag_erase(meta) || meta.version() <= cleared_) return;
  Change change{.is_local = is_own_write(write.provenance), .hash = key.hash};
  if (const Block* const named = stored != nullptr ? stored : replaced) {
    change.key = named->key();
  } else if (hash_key(key.key, options_.hash_seed) == key.hash) {
    change.key = key.key;
  }
  if (stored != nullptr && stored->is_absent()) {
    // To the application, the record that a source has no value is no entry.
    if (replaced == nullptr || replaced->is_absent()) return;
    change.kind = Change::Kind::erased;
  } else if (write.deleted || write.absence == Absence::tag_erased) {
    change.kind = Change::Kind::erased;
  } else {
    change.value = stored;
  }
  listener->on_change(change);
}

/// Reports an entry that has just left the index without a write. `why` is the absence of its stub.
[[gnu::noinline]] void Shard::report_removal(const Block& block, Absence why) const {
  if (block.is_absent()) return;
  const Change::Kind kind = is_tag_erased(block, block.as_of()) ? Change::Kind::erased
                            : why == Absence::never_came        ? Change::Kind::expired
                                                                : Change::Kind::evicted;
  listener->on_change(
      {.kind = kind, .is_local = kind != Change::Kind::erased, .hash = hash_of(block), .key = block.key()});
}

}  // namespace geolru::crdt
