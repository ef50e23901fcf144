// crdt/store/store_listening.cpp – decides which changes of the shards a listener is told about; see
// change_listener.hpp.
#include "crdt/store/store.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {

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
