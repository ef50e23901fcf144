// crdt/store/store_write.cpp – makes the writes of this node: copies their values, stamps them, and queues
// them for the links.
#include <tuple>
#include <utility>

#include "crdt/base/flatten.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {

/// `flatten` inlines every call in this function, except those to `noinline` functions. So the compiler drops
/// the steps for attributes, loads, erases and conditions, and keeps most of the write in registers.
[[gnu::noinline]] GEOLRU_FLATTEN Written StoreCore::write_value(const LookupKey& key, std::string_view value,
                                                                Ms ttl, WallMs wall) {
  if (!options_.key_rules.empty() && options_.key_rules.may_match(key.key) && has_rule(key.key)) [[unlikely]]
    return write_by_rule(key.key, value, ttl, wall);
  return write(key, make_block(key, value, false), false, ttl, wall);
}

[[gnu::noinline]] GEOLRU_FLATTEN Written StoreCore::write_draft(Draft&& draft, Ms ttl, WallMs wall) {
  return write(draft.key, std::move(draft.block), false, ttl, wall);
}

[[gnu::noinline]] bool StoreCore::has_rule(std::string_view key) const {
  return options_.key_rules.of(key) != KeyRule::none;
}

/// The record of such a key depends on the one that it replaces, so the set runs as an operation. Returns
/// like `write`.
[[gnu::noinline]] Written StoreCore::write_by_rule(std::string_view key, std::string_view value, Ms ttl,
                                                   WallMs wall, const EntryOptions* entry,
                                                   const Expected* expected) {
  Operation set{.key = key, .action = Operation::Action::set, .value = value, .ttl = ttl};
  Execution how{.lacks_nothing = true};
  if (entry != nullptr) set.entry = *entry;
  if (expected != nullptr)
    std::tie(how.last_version, set.max_ttl) = std::tie(expected->last_version, expected->max_ttl);
  if (expected != nullptr && !(how.stamp_by = expected->stamp_by)) {
    set.condition = Operation::Condition::unchanged;
    set.seen = identify_entry(expected->entry);
    set.keeps_expiry = expected->keeps_expiry;
    if (expected->entry != nullptr && !may_have_forgotten_erase_of(*expected->entry))
      how.copy = expected->entry;
  }
  const Decision decision = execute(set, how, wall);
  const Meta meta = decision.meta.value_or(Meta{});
  return {decision.stamp, meta.expires(), decision.wake, meta.deleted, meta.as_of};
}

/// The caller must hold no guard: a large copy takes milliseconds, in which no thread could free a block.
BlockRef StoreCore::make_block(const LookupKey& key, std::string_view value, bool is_load,
                               std::string_view attributes, std::string_view lineage) const {
  const std::size_t extras = Block::stamp_bytes(is_load) + attributes.size() + Block::lineage_bytes(lineage);
  if (why_no_space(key, key.key.size() + value.size() + extras)) return {};
  return BlockRef{Block::make(*arena_, key.key, value, is_load, attributes, lineage)};
}

[[gnu::noinline]] std::uint32_t StoreCore::encode_long_ttl(WallMs from, Ms ttl) const {
  return encode_ttl(from, cap(no_expiry).cut(ttl));
}

/// If there is no block and `deletes` is false, the value was too large, and the write becomes a stub.
/// If the key does not have the `expected` entry, nothing is written, and the result has a zero stamp.
Written StoreCore::write(const LookupKey& key, BlockRef&& block, bool deletes, Ms ttl, WallMs wall,
                         const Expected* expected) {
  Written written;
  commit(key, [&](Shard& shard) -> std::optional<Stored> {
    const Stamp stamp{clock_.tick(wall), self()};
    if (expected != nullptr && expected->stamp_by) {
      if (stamp.hlc > *expected->stamp_by) return std::nullopt;
    } else if (expected != nullptr) {
      // A clear or tag erase of this node is stamped before it takes effect. This write must not come in
      // between, or it would outlive the entry that it was computed from. The clock orders the flag before
      // the later tick.
      if (is_clearing_.load(std::memory_order_acquire)) return std::nullopt;
      const WallMs now = stamp.hlc.ms();
      const Block* const served = shard.served(shard.find_entry(key), key, now);
      const bool is_same = served == expected->entry || (expected->entry == nullptr && shard.hides(*served));
      if (!is_same && (served != nullptr || !shard.was_evicted(key, *expected->entry, now)))
        return std::nullopt;
      if (expected->keeps_expiry) ttl = expected->entry->fresh_until() - now;
    }
    const std::uint32_t code =
        ttl <= standard_ttl_ ? static_cast<std::uint32_t>(ttl.count()) : encode_long_ttl(stamp.hlc.ms(), ttl);
    const Meta meta{key.hash, stamp, stamp.hlc, code, deletes};
    const Stored stored = put_own(shard, meta, key, std::move(block), Provenance::written, written);
    // Noted under the lock, so the erase is in force here before any watermark covers it.
    if (is_tag_erase(meta)) note_tag_erase(meta);
    return stored;
  });
  return written;
}

/// Puts a write or load of this node into its locked shard, queues it for the links, and fills `written`.
StoreCore::Stored StoreCore::put_own(Shard& shard, const Meta& meta, const LookupKey& key, BlockRef&& block,
                                     Provenance provenance, Written& written, Streams streams) {
  const bool is_too_large = !meta.deleted && !block;
  shard.loads.record_came(meta.hash, meta.version());
  follower_rows_.record_came(meta);
  const Known known =
      block && !meta.deleted && provenance == Provenance::written ? shard.find_entry(key) : shard.find(key);
  const Block* const put = shard.put(meta, key, known, std::move(block),
                                     {.provenance = provenance,
                                      .at = meta.stamp.hlc.ms(),
                                      .absence = is_too_large ? Absence::too_large : Absence::never_came,
                                      .streams = streams});
  if (is_too_large) too_large_.fetch_add(1, std::memory_order_relaxed);
  written = {meta.stamp, meta.expires(), note_change(key.place), meta.deleted, meta.as_of};
  return {put, meta.stamp};
}

}  // namespace geolru::crdt
