// crdt/store/store_listening.cpp – decides which changes of the shards a listener is told about; see
// change_listener.hpp.
#include "crdt/store/store.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {

// -- Shard -------------------------------------------------------------------------------------------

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

// -- Store -------------------------------------------------------------------------------------------

void Store::listen(ChangeListener* listener) {
  listener_.store(listener, std::memory_order_release);
  each_shard([&](Shard& shard) { shard.listener = listener; });
}

void Store::report_cleared(bool is_local) const {
  if (ChangeListener* const listener = listener_.load(std::memory_order_acquire))
    listener->on_change({.kind = Change::Kind::cleared, .is_local = is_local});
}

void Store::note_tag_erase(const Meta& erase) {
  erased_tags_.note(tag_of(erase.hash), erase.as_of);
  if (ChangeListener* const listener = listener_.load(std::memory_order_acquire)) listener->on_tag_erased();
}

void Store::remove_tag_erased(WallMs wall) {
  const WallMs now = clock_.now(wall);
  const auto remove = [&](Shard& shard, const std::vector<Shard::Slot>& some) {
    for (const Shard::Slot& slot : some) {
      if (slot.cell && shard.is_tag_erased(*slot.cell.block(), slot.meta.as_of))
        shard.make_stub(slot.cell, Absence::tag_erased);
    }
    note_gc_horizon(shard.trim_stubs(now, limits::slots_per_hold_max));
  };
  for (ScanPoint at; !scan_some(at, limits::slots_per_hold_max, remove);) {
    // Stubs may take more memory than the entries did.
    if (over_capacity()) evict_to_fit(at.shard, nullptr, {.bytes = limits::slots_per_hold_max * line_bytes});
  }
}

}  // namespace geolru::crdt
