// crdt/memory/table_pages.hpp – maps the index tables of one store side by side, so that they share huge
// pages. Thread-safe.
//
// One shard's table is smaller than a huge page. In small pages, nearly every look-up in a large cache would
// miss the TLB. Shards grow at the same pace, so tables that lie together are also replaced together.
#pragma once

#include <cstddef>

#include "crdt/base/mutex.hpp"

namespace geolru::crdt {

class TablePages {
 public:
  /// Up to one huge page is resident and unused, so only stores of this capacity and tables of this size use
  /// them.
  static constexpr std::size_t capacity_min = 128 * 1024 * 1024;
  static constexpr std::size_t table_bytes_min = 64 * 1024;

  TablePages() = default;
  ~TablePages();
  TablePages(TablePages&&) = delete;

  /// Returns zeroed memory, which the caller releases with `unmap_pages`, also after this object is gone.
  /// Returns null if the system has no addresses to spare.
  [[nodiscard]] void* take(std::size_t bytes) noexcept;

 private:
  Mutex mutex_;  // No other lock is taken under it.
  // The mapped addresses that were not handed out yet.
  std::byte* next_ GUARDED_BY(mutex_) = nullptr;
  std::size_t left_ GUARDED_BY(mutex_) = 0;
};

}  // namespace geolru::crdt
