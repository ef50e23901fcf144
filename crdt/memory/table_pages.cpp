#include "crdt/memory/table_pages.hpp"

#include <algorithm>
#include <utility>

#include "crdt/memory/address_limit.hpp"
#include "crdt/memory/address_range.hpp"

namespace geolru::crdt {

/// Addresses are mapped in runs of this size, or of one table. Pages cost nothing until they are used.
constexpr std::size_t table_run_bytes = 32 * 1024 * 1024;

TablePages::~TablePages() {
  if (left_ != 0) unmap_pages(next_, left_);
}

void* TablePages::take(std::size_t bytes) noexcept {
  const std::size_t page = AddressRange::system_page();
  bytes = (bytes + page - 1) / page * page;
  const Lock lock{mutex_};
  if (bytes > left_) {
    if (is_address_space_limited()) return nullptr;
    const std::size_t run = std::max(bytes, table_run_bytes);
    void* const memory = map_pages(run, Pages::huge_on_demand);
    if (memory == nullptr) return nullptr;
    if (left_ != 0) unmap_pages(next_, left_);
    next_ = static_cast<std::byte*>(memory);
    left_ = run;
  }
  left_ -= bytes;
  return std::exchange(next_, next_ + bytes);
}

}  // namespace geolru::crdt
