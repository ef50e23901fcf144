// crdt/shard/dropped_tables.hpp – the tables of a shard's previous incarnations, which are freed in small steps.
// New readers cannot reach them. Guarded by the shard's lock.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "crdt/memory/epoch_domain.hpp"
#include "crdt/stubs/stub_table.hpp"
#include "crdt/table/index.hpp"

namespace geolru::crdt {

/// Frees a table that the index has left, once no reader can be in it.
inline void retire_table(EpochDomain& epochs, std::unique_ptr<Index::Table> left) {
  const std::size_t bytes = left->bytes();
  epochs.retire(left.release()->retired, Kind::table, bytes);
}

class DroppedTables {
 public:
  DroppedTables() = default;
  ~DroppedTables() {
    visit_blocks([](const Block& block) { block.release(); });
  }
  DroppedTables(DroppedTables&&) = delete;

  /// Allocates in advance, so that the next `add` cannot fail.
  void prepare() { dropped_.reserve(dropped_.size() + 1); }
  /// Takes over two tables, and the blocks of `entries`, which occupy `block_bytes`.
  void add(std::unique_ptr<Index::Table> entries, std::size_t block_bytes, StubTable stubs) noexcept {
    bytes_ += entries->bytes() + block_bytes + stubs.bytes();
    const std::size_t groups = entries->count;
    dropped_.push_back({std::move(entries), groups, std::move(stubs)});
  }
  /// Frees about `slots` slots. Returns the number examined, or 0 if none are left.
  std::size_t free_some(std::size_t slots, EpochDomain& epochs) noexcept {
    std::size_t looked = 0;
    while (looked < slots && !dropped_.empty()) {
      Dropped& each = dropped_.back();
      const std::size_t stub_bytes = each.stubs.bytes();
      if (each.groups != 0) {
        Index::visit_blocks(*each.entries, --each.groups, [&](Block& block) {
          const std::size_t bytes = block.footprint();
          bytes_ -= bytes;
          epochs.retire(block.as_retired(), Kind::block, bytes);
        });
        looked += Index::cells_of(1);
      } else if (each.stubs.size() != 0) {
        looked += each.stubs.pop_bucket();
        bytes_ -= stub_bytes - each.stubs.bytes();
      } else {
        bytes_ -= each.entries->bytes() + stub_bytes;
        retire_table(epochs, std::move(each.entries));
        dropped_.pop_back();
      }
    }
    return looked;
  }

  [[nodiscard]] bool empty() const { return dropped_.empty(); }
  /// Returns the memory of the tables and their blocks.
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  [[nodiscard]] std::size_t bytes_in_arena() const {
    std::size_t bytes = bytes_;
    for (const Dropped& each : dropped_)
      bytes -= each.entries->bytes() + each.stubs.bytes() - each.stubs.bytes_in_arena();
    return bytes;
  }
  /// Returns the approximate number of slots that are left.
  [[nodiscard]] std::size_t slots() const {
    std::size_t slots = 0;
    for (const Dropped& each : dropped_) slots += Index::cells_of(each.groups) + each.stubs.size();
    return slots;
  }
  [[nodiscard]] bool is_sound() const {
    std::size_t bytes = 0;
    for (const Dropped& each : dropped_) bytes += each.entries->bytes() + each.stubs.bytes();
    visit_blocks([&](const Block& block) { bytes += block.footprint(); });
    return bytes == bytes_;
  }

 private:
  struct Dropped {
    std::unique_ptr<Index::Table> entries;
    std::size_t groups = 0;  // Number of leading groups whose blocks have not been retired yet.
    StubTable stubs;
  };

  template <typename Visit>
  void visit_blocks(Visit visit) const {
    for (const Dropped& each : dropped_) {
      for (std::size_t group = 0; group < each.groups; ++group)
        Index::visit_blocks(*each.entries, group, visit);
    }
  }

  std::size_t bytes_ = 0;
  std::vector<Dropped> dropped_;
};

}  // namespace geolru::crdt
