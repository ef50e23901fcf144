#include "crdt/table/index.hpp"

#include "crdt/base/check.hpp"
#include "crdt/memory/address_limit.hpp"
#include "crdt/memory/address_range.hpp"

namespace geolru::crdt {

Index::Group* Index::Table::make_groups(std::size_t count, TablePages* pages) {
  const std::size_t bytes = count * sizeof(Group);
  if (bytes < mapped_bytes_min) return new Group[count];
  if (pages != nullptr && bytes >= TablePages::table_bytes_min) {
    if (void* const shared = pages->take(bytes)) return static_cast<Group*>(shared);
  }
  // New pages are zero, as empty groups are. Those of a large table come with the steps that fill it.
  void* const memory = map_pages(bytes, count <= 2 * groups_per_step ? Pages::at_once : Pages::on_demand);
  if (memory == nullptr) throw_out_of_memory();
  return static_cast<Group*>(memory);
}

Index::Table::~Table() {
  const std::size_t bytes = count * sizeof(Group);
  bytes < mapped_bytes_min ? delete[] groups : unmap_pages(groups, bytes);
}

Index::Cell Index::put(Table& table, std::size_t home, std::uint64_t tag, std::uint64_t link) {
  for (std::size_t i = home;; i = next(i, table.count)) {
    Group& group = table.groups[i];
    const std::uint64_t tags = group.tags.load(std::memory_order_relaxed);
    if (const std::uint64_t free = ~tags & high_bits; free != 0) {
      const unsigned at = cell_at(free);
      group.links[at].store(link, std::memory_order_release);
      group.tags.store(tags | tag << 8 * at, std::memory_order_release);
      return {group, at};
    }
    if (passed_by(tags) != passed_max)
      group.tags.store(tags + (std::uint64_t{1} << passed_shift), std::memory_order_release);
  }
}

[[gnu::noinline]] Index::Cell Index::copy_of(const Cell& cell, Place place) const {
  const Cell copy = find_in(*next_, place, [&](const Block& block) { return &block == cell.block(); });
  GEOLRU_CHECK(copy);
  return copy;
}

void Index::erase(const Cell& cell, Place place) {
  GEOLRU_CHECK(size_ != 0 && cell.block() != nullptr);
  --size_;
  if (is_copied(cell)) erase_from(*next_, copy_of(cell, place), place);
  erase_from(table(), cell, place);
}

void Index::erase_from(Table& t, const Cell& cell, Place place) {
  const std::size_t number = number_in(t, cell);
  Group& group = t.groups[number / group_cells];
  cell.link_->store(0, std::memory_order_release);
  const std::uint64_t tags = group.tags.load(std::memory_order_relaxed);
  group.tags.store(tags & ~(std::uint64_t{0xff} << 8 * (number % group_cells)), std::memory_order_release);
  for (std::size_t i = home(place, t.count); &t.groups[i] != &group; i = next(i, t.count)) {
    const std::uint64_t passed = t.groups[i].tags.load(std::memory_order_relaxed);
    if (passed_by(passed) != passed_max)
      t.groups[i].tags.store(passed - (std::uint64_t{1} << passed_shift), std::memory_order_release);
  }
}

/// The entries that a smaller table is made for. A resync drops entries in the order of their places, and may
/// be given up halfway. The others then crowd the end, so the table goes by the load there.
[[gnu::noinline]] std::size_t Index::size_to_hold() const {
  std::size_t at_end = 4;  // for the error of so small a sample
  for (const Group* group = table().end() - groups_kept; group != table().end(); ++group)
    at_end += static_cast<std::size_t>(std::popcount(group->taken()));
  return std::max(size_, at_end * groups() / groups_kept * 2 / 3);
}

bool Index::is_clustered() const {
  return std::any_of(table().groups, table().groups + groups(), [](const Group& group) {
    return passed_by(group.tags.load(std::memory_order_relaxed)) == passed_max;
  });
}

Place Index::begin_of(std::size_t group) const {
  const std::size_t count = groups();
  if (group >= count) return Place{};
  // The least place whose product with the count reaches the group: rounded up.
  const std::uint64_t high = ((std::uint64_t{group} << 32) + count - 1) / count;
  return Place{high << 32};
}

}  // namespace geolru::crdt
