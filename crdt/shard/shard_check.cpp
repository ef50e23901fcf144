// crdt/shard/shard_check.cpp – for tests: checks a shard's invariants, and loses a slot on purpose.
#include <vector>

#include "crdt/shard/shard.hpp"

namespace geolru::crdt {

bool Shard::lose(const LookupKey& key) {
  const Known known = find(key);
  if (key.hash == clear_hash && clear_) {
    --origins_[clear_->origin].held;
    clear_.reset();
  } else if (known.cell) {
    drop_entry(known.cell, key.place);
  } else if (known.stub) {
    erase_stub(known.spot, *known.stub);
  }
  return static_cast<bool>(known);
}

std::string_view Shard::check() const {
  if (!index_.is_sound([&](const Block& block) { return place_of(block); })) return "the index";
  if (index_.is_clustered()) return "the spread of the index";
  std::vector<std::size_t> held(origins_.rows().size());
  std::size_t bytes = 0;
  bool is_sound = true;
  for (std::size_t group = 0; group < index_.groups(); ++group) {
    index_.visit_group(group, [&](const Index::Cell& cell) {
      const Block& block = *cell.block();
      ++held[block.origin()];
      bytes += block.footprint();
      const Place place = place_of(block);
      is_sound = is_sound && (!stubs_.locate(place).is_taken || is_superseded(place)) &&
                 block.stamp() <= origins_[block.origin()].newest;
    });
  }
  if (!is_sound) return "an entry that is a stub, too, or later than its origin's newest";
  std::size_t dropped = 0;
  for (const Dropped& each : dropped_) {
    dropped += each.entries->bytes() + each.stubs.bytes();
    for (std::size_t group = 0; group < each.groups; ++group)
      Index::visit_blocks(*each.entries, group, [&](const Block& block) { bytes += block.footprint(); });
  }
  if (bytes != block_bytes_) return "the bytes of blocks";
  if (dropped != dropped_bytes_) return "the bytes of tables that were dropped";
  if (!stubs_.is_sound()) return "the table of stubs";
  stubs_.visit({}, [&](const Stub& stub) {
    is_sound = is_sound && stub.stamp >= oldest_ && stub.stamp <= origins_[stub.origin].newest_stub;
    ++held[stub.origin];
  });
  if (!is_sound) return "a stub that is earlier than the oldest, or later than its origin's newest";
  if (clear_) ++held[clear_->origin];
  for (std::size_t i = 0; i < held.size(); ++i) {
    if (held[i] != origins_.rows()[i].held) return "what is held of an origin";
  }
  return {};
}

}  // namespace geolru::crdt
