// crdt/store/engine_store.cpp – merges single records from peers, and gives single records to peers.
#include "crdt/store/engine_store.hpp"

#include "crdt/base/flatten.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {
namespace {

/// Returns the bytes that the record's block needs after its header, once the value has arrived.
std::size_t bytes_of(const Incoming& in) {
  const std::size_t extras = in.attributes.size() + Block::lineage_bytes(in.lineage);
  return (in.has_value ? in.key.size() + in.value.size() + extras : in.large_bytes) +
         Block::stamp_bytes(in.meta.as_of != in.meta.stamp.hlc);
}

BlockRef block_of(Arena& arena, const Incoming& in, bool is_backdated) {
  return BlockRef{Block::make(arena, in.key, in.value, is_backdated, in.attributes, in.lineage)};
}

/// Returns the record that `merge` takes for the result of `Shard::find`.
HeldRecord held_record(const Shard& shard, const LookupKey& key, const Known& known) {
  if (!known) return {};
  const Meta meta = shard.meta_of(key, known);
  return {as_incoming(meta, meta.deleted ? shard.value_of(key.place, known) : known.block()),
          known.absence()};
}

/// In a resync, confirms the key's entry if the peer holds the value of the same version.
void confirm_if_same(Shard& shard, const LookupKey& key, const Incoming& in, Confirming part) {
  if (!in.has_value && !in.is_held && in.large_bytes == 0) return;
  const Known held = shard.find(key);
  if (held.cell && shard.meta_of(key, held).version() == in.meta.version())
    shard.confirm(held.cell, key.place, part);
}

/// Ends a change that `commit` runs, without a write and with this result.
std::nullopt_t refuse(Applied& result, Applied why) {
  result = why;
  return std::nullopt;
}

}  // namespace

GEOLRU_FLATTEN Applied EngineStore::apply(const Incoming& in, AdmittedHlc admitted, const ApplyRules& rules,
                                          WallMs wall) {
  const Meta& meta = in.meta;
  const WallMs now = clock_.now(wall);
  if (admitted.get().ms() + retention_ <= now) {
    if (!rules.precedes_loads) void_loads(meta);  // By another node's clock, the write may be recent.
    return Applied::forgettable;
  }
  if (!rules.has_hashed_key && in.has_value && hash(in.key) != meta.hash) return Applied::refused;
  const LookupKey key = lookup_key(meta.hash, in.key);
  MergeFacts facts{.now = now, .unsafe_up_to = rules.unsafe_for(in, options_.key_rules)};
  if (in.has_value || in.large_bytes != 0) facts.no_space = why_no_space(key, bytes_of(in));
  // The value is copied before the lock is taken. The copy is seldom wasted.
  BlockRef block;
  if (may_keep_value(in, facts)) block = block_of(*arena_, in, meta.as_of != meta.stamp.hlc);
  const bool erases_tag = is_tag_erase(meta);
  if (erases_tag) prepare_tag_erase(tag_of(meta.hash));
  const Attributes attributes{in.attributes};
  const TagErases tag_erases = tag_erases_of(attributes, meta.as_of);
  Applied applied = Applied::unchanged;
  commit(key, [&](Shard& shard) -> std::optional<Stored> {
    if (!rules.precedes_loads) shard.loads.record_came(meta.hash, meta.version());
    follower_rows_.record_came(meta);
    if (is_outdated(rules)) return refuse(applied, Applied::outdated);
    const Known known = shard.find(key);
    add_locked_facts(facts, shard, key, known, in);
    facts.is_tag_erased = is_tag_erased(attributes, meta.as_of, tag_erases);
    const HeldRecord held = held_record(shard, key, known);
    const Merged merged = merge(held, in, facts);

    const bool wins = merged.holds != Merged::Holds::held_record;
    const Meta& before = held.record.meta;
    const bool may_have_lineage =
        wins ? !in.lineage.empty() : !held.record.lineage.empty() || !shard.unsent().empty();
    if (may_have_lineage && rules.may_repeat && before.stamp != meta.stamp) [[unlikely]] {
      const Meeting meeting{key, known, in, is_servable(held, in, facts), wins, rules.provenance, wall, now};
      if (const std::optional<Stored> successor = put_successor(shard, meeting, applied)) return successor;
    }
    if (wins && before.as_of != before.stamp.hlc && rules.may_repeat) {
      const std::optional<Stored> repeated = repeat_amendment(shard, key, known, in, wall);
      if (repeated) {
        applied = Applied::outbid;
        return repeated;
      }
    }
    const Origin own = self();
    if (meta.stamp.origin != own && (rules.forwards || (wins && before.stamp.origin == own)))
      shard.displaced().add(key.place, rules.forwards ? Hlc::at(now) : before.stamp.hlc);
    // An erase that loses against a later one still voids loads. Only a repetition of the held one does not.
    if (erases_tag && (wins || before.version() != meta.version())) note_tag_erase(meta);
    if (rules.confirms != Confirming{}) shard.prepare_confirming();
    const Streams streams = rules.streams();
    Stored stored;
    if (wins) {
      if (!shard.origins().can_add(meta.stamp.origin)) return refuse(applied, Applied::refused);
      if (merged.holds == Merged::Holds::incoming_stub) block = {};
      stored = put_winner(shard, meta, key, known, std::move(block), merged.absence, rules, wall);
      applied = stored.block != nullptr ? Applied::stored : Applied::stubbed;
    } else if (streams != Streams::nobody) {
      shard.note_change(key, known, streams);
    }
    if (streams != Streams::nobody) note_change(key.place);
    if (rules.confirms != Confirming{}) confirm_if_same(shard, key, in, rules.confirms);
    return wins ? std::optional{stored} : std::nullopt;
  });
  // Even a clear that lost voids loads.
  const bool is_flush = meta.deleted && meta.hash == flush_hash;
  if (applied != Applied::outdated && (is_flush || (meta.hash == clear_hash && applied != Applied::refused)))
    spread_clear(meta.version(), false, is_flush);
  return applied;
}

/// Adds the facts that may change until the key's shard is locked.
void EngineStore::add_locked_facts(MergeFacts& facts, const Shard& shard, const LookupKey& key,
                                   const Known& known, const Incoming& in) const {
  facts.cleared = shard.cleared();
  if (in.meta.as_of > facts.unsafe_up_to) return;
  const Block* const served = shard.served(known, key, facts.now);
  facts.is_held_current = served != nullptr && !gc_floor_.is_pending_for(served->as_of());
}

/// Called when a peer's record is about to replace an amendment. Writes a session again if `time_to_repeat` asks
/// for that, so that no read here misses the session.
///
/// The new version is below the stamp of the held record. So it loses to every erase that this node has made
/// since that record came, including a clear that has not reached this shard yet.
[[gnu::noinline]] std::optional<StoreCore::Stored> EngineStore::repeat_amendment(
    Shard& shard, const LookupKey& key, const Known& known, const Incoming& winner, WallMs wall) {
  const Block* const held = known.block();
  if (held == nullptr || options_.key_rules.of(held->key()) != KeyRule::session) return std::nullopt;
  const WallMs now = clock_.now(wall);
  if (!shard.is_hit(*held, now) || shard.hides(*held)) return std::nullopt;
  // A resync drops an old value unless the peer confirms exactly its version.
  if (gc_floor_.is_pending_for(held->as_of())) return std::nullopt;
  const RepeatFacts facts{.now = now,
                          .max_drift = options_.max_drift,
                          .applied_before = applied_before_.load(std::memory_order_acquire),
                          .is_own = held->provenance() == Provenance::written};
  const Incoming record = as_incoming(shard.meta_of(key, known), held);
  const std::optional<Hlc> as_of = time_to_repeat(record, winner, facts);
  if (!as_of) return std::nullopt;
  BlockRef block = block_of(*arena_, record, true);
  const Meta meta{key.hash, {clock_.tick(wall), self()}, *as_of, held->ttl_ms()};
  Written written;
  return put_own(shard, meta, key, std::move(block), Provenance::written, written);
}

/// Returns whether the application could load the value again after an eviction. That holds for `database_keys`,
/// and for loaded values outside `session_keys`.
bool EngineStore::has_source(std::string_view key, const Meta& meta) const {
  const KeyRule rule = options_.key_rules.of(key);
  return rule == KeyRule::none ? is_loaded(meta.as_of, meta.stamp.hlc) : rule == KeyRule::database;
}

/// Stores a peer's record that has won the merge. Without a block, it becomes a stub with this `absence`.
StoreCore::Stored EngineStore::put_winner(Shard& shard, const Meta& meta, const LookupKey& key,
                                          const Known& known, BlockRef&& block, Absence absence,
                                          const ApplyRules& rules, WallMs wall) {
  const bool has_no_source = block && rules.is_from_afar && !has_source(key.key, meta);
  Stored stored{.stamp = meta.stamp};
  stored.block = shard.put(meta, key, known, std::move(block),
                           {.provenance = rules.provenance,
                            .at = wall,
                            .absence = absence,
                            .streams = rules.streams(),
                            .is_from_afar = rules.is_from_afar,
                            .has_no_source = has_no_source});
  if (stored.block != nullptr) {
    if (!rules.is_missed) stored.may_go = shard.evictor().may_go_for(meta.hash, *stored.block, has_no_source);
    return stored;
  }
  if (absence == Absence::turned_away) turned_away_.fetch_add(1, std::memory_order_relaxed);
  if (absence == Absence::too_large) too_large_.fetch_add(1, std::memory_order_relaxed);
  // A burst of stubs, as after a partition, must not flush what is read here either. If keys are shared, eviction
  // prefers unread entries anyway.
  if (!shard.evictor().shares_keys()) stored.may_go = MayGo::unread;
  return stored;
}

bool EngineStore::awaits(KeyHash key_hash, Version version, WallMs wall) {
  const WallMs now = clock_.now(wall);
  const LockedKey locked{*this, lookup_key(key_hash)};
  return locked.shard.may_revive(locked.known, now) && locked.meta().version() == version &&
         locked.known.absence() == Absence::never_came;
}

Applied EngineStore::revive(const Incoming& in, const ApplyRules& rules, WallMs wall) {
  const WallMs now = clock_.now(wall);
  const LookupKey key = lookup_key(in.meta.hash, in.key);
  if (!in.has_value || hash(in.key) != in.meta.hash) return Applied::unchanged;
  std::optional<Absence> refusal = why_no_space(key, bytes_of(in));
  const Attributes attributes{in.attributes};
  const TagErases tag_erases = tag_erases_of(attributes, in.meta.as_of);
  // Copied before the lock: it may have megabytes.
  const bool is_load = in.meta.as_of != in.meta.stamp.hlc;
  BlockRef block = refusal ? BlockRef{} : block_of(*arena_, in, is_load);
  Applied applied = Applied::unchanged;
  commit(key, [&](Shard& shard) -> std::optional<Stored> {
    if (is_outdated(rules)) return refuse(applied, Applied::outdated);
    const Known known = shard.find(key);
    if (!shard.may_revive(known, now)) return std::nullopt;
    const Meta meta = shard.meta_of(key, known);
    if (meta.version() != in.meta.version() || meta.as_of <= rules.unsafe_for(in, options_.key_rules))
      return std::nullopt;
    if (is_tag_erased(attributes, meta.as_of, tag_erases)) refusal = Absence::tag_erased;
    if (refusal == Absence::turned_away) return std::nullopt;
    if (refusal) {
      shard.stubs().note_absence(*known.stub, *refusal);
      return Stored{};
    }
    if (is_load != (meta.as_of != meta.stamp.hlc))  // The stub's stamp counts, not the peer's.
      block = block_of(*arena_, in, !is_load);
    // A neighbour may pass on the value of a record that it has relayed from another region.
    const bool is_from_afar =
        rules.is_from_afar || (!rules.is_missed && known.stub->provenance == Provenance::relayed);
    const bool has_no_source = is_from_afar && !has_source(in.key, meta);
    const Block* const put = shard.revive(key, known, std::move(block), rules.is_missed,
                                          {.at = wall,
                                           .streams = rules.streams(),
                                           .is_from_afar = is_from_afar,
                                           .has_no_source = has_no_source});
    if (rules.streams() != Streams::nobody) note_change(key.place);
    applied = Applied::stored;
    return Stored{put, meta.stamp,
                  rules.is_missed ? MayGo::any : shard.evictor().may_go_for(meta.hash, *put, has_no_source)};
  });
  return applied;
}

void EngineStore::forward(KeyHash key_hash) {
  const LockedKey locked{*this, lookup_key(key_hash)};
  locked.shard.displaced().add(locked.key.place, clock_.last());
  locked.shard.note_change(locked.key, locked.known, Streams::writers);
  note_change(locked.key.place);
}

std::optional<Outgoing> EngineStore::show(KeyHash key_hash) {
  const LockedKey locked{*this, lookup_key(key_hash)};
  if (!locked.known) return std::nullopt;
  return Outgoing{locked.meta(), BlockRef::share(locked.shard.value_of(locked.key.place, locked.known))};
}

std::optional<Outgoing> EngineStore::give(KeyHash key_hash, WallMs wall, bool is_for_follower) {
  const LockedKey locked{*this, lookup_key(key_hash)};
  if (!locked.known.cell) locked.shard.evictor().aging().note_miss(locked.key.place);
  if (!locked.known || locked.meta().deleted) return std::nullopt;
  const Block* block = locked.shard.value_to_send(locked.meta(), locked.known.block(), clock_.now(wall));
  if (block == nullptr) return std::nullopt;
  locked.shard.evictor().note_given(*block, key_hash, is_for_follower);
  return Outgoing{locked.meta(), BlockRef::share(block)};
}

}  // namespace geolru::crdt
