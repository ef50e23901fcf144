// crdt/shard/shard_reset.cpp – empties a shard at once for a new incarnation, and frees its old tables
// gradually.
#include <utility>

#include "crdt/shard/shard.hpp"

namespace geolru::crdt {

std::unique_ptr<Index::Table> Shard::prepare_forgetting() {
  dropped_.reserve(dropped_.size() + 1);
  return Index::make_empty();
}

void Shard::forget_everything(std::unique_ptr<Index::Table> prepared) noexcept {
  std::unique_ptr<Index::Table> entries = index_.clear(std::move(prepared));
  loads.all_keys_came();
  leave_table();
  superseded_count_ = 0;
  dropped_bytes_ += entries->bytes() + stubs_.bytes();
  const std::size_t groups = entries->count;
  dropped_.push_back({std::move(entries), groups, std::exchange(stubs_, StubTable{arena_})});
  forget_confirmed();
  watermarks_.reset();
  acknowledged_.reset();
  repay_loan();
  unsent_.clear();
  tick_history_.clear();
  has_stubs_.store(false, std::memory_order_relaxed);
  threshold_ = dropped_gc_horizon_ = risen_ = {};
  counter_max_ = 0;
  is_sifted_ = true;
  clear_.reset();
  due_ = met_due_ = WallMs::max();
  for (std::size_t i = 0; i < origins_.rows().size(); ++i) origins_.retire(static_cast<std::uint16_t>(i));
  origins_.forget_dropped();
  cleared_ = {};
  withheld_up_to_ = {};
  cleared_at_.store(0, std::memory_order_release);
}

std::size_t Shard::free_dropped(std::size_t slots) noexcept {
  std::size_t looked = 0;
  while (looked < slots && !dropped_.empty()) {
    Dropped& each = dropped_.back();
    const std::size_t stub_bytes = each.stubs.bytes();
    if (each.groups != 0) {
      Index::visit_blocks(*each.entries, --each.groups, [&](Block& block) { retire(&block); });
      looked += Index::cells_of(1);
    } else if (each.stubs.size() != 0) {
      looked += each.stubs.pop_bucket();
      dropped_bytes_ -= stub_bytes - each.stubs.bytes();
    } else {
      dropped_bytes_ -= each.entries->bytes() + stub_bytes;
      retire_table(std::move(each.entries));
      dropped_.pop_back();
    }
  }
  return looked;
}

std::size_t Shard::slots_dropped() const {
  std::size_t slots = index_.is_sparse() || index_.is_rebuilding() ? index_.cells() : 0;
  for (const Dropped& each : dropped_) slots += Index::cells_of(each.groups) + each.stubs.size();
  return slots;
}

}  // namespace geolru::crdt
