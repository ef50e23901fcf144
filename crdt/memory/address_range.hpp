// crdt/memory/address_range.hpp – addresses that are an arena's alone, with or without memory behind them.
// Thread-safe.
//
// A range is normally reserved as a whole, which costs nothing. Under `ulimit -v` a reservation would count
// against the limit, so the range is then sparse: it lies far from where the kernel puts mappings, and only
// its open parts are mapped.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace geolru::crdt {

inline constexpr std::size_t huge_page_bytes = 2 * 1024 * 1024;

class AddressRange {
 public:
  /// 2^`log2` addresses that begin at a multiple of that, with the first page open. The range is empty if
  /// `log2` is 0, or if there is no place for a sparse one. Throws std::bad_alloc.
  explicit AddressRange(unsigned log2);
  /// The owner of a sparse range must have closed all that it opened.
  ~AddressRange();
  AddressRange(AddressRange&&) = delete;

  /// The beginning of the range of 2^`log2` in which an address lies.
  [[nodiscard]] static std::byte* begin_of(const void* address, unsigned log2);
  [[nodiscard]] std::byte* begin() const { return begin_; }
  [[nodiscard]] unsigned log2() const { return log2_; }
  [[nodiscard]] std::size_t size() const { return begin_ != nullptr ? std::size_t{1} << log2_ : 0; }
  [[nodiscard]] bool is_sparse() const { return is_sparse_; }

  /// Lets some of it be used: the system gives memory as it is touched, a huge page at a time if
  /// `in_huge_pages` and it has such. False: it gives no more.
  [[nodiscard]] bool open(void* first, std::size_t bytes, bool in_huge_pages) const noexcept;
  /// Gives back the memory of an open part, and in a sparse range its addresses too. Open it before reuse.
  void close(void* first, std::size_t bytes) const noexcept;
  /// Gives back the memory of those pages that lie wholly within. They can be used again, and are zero then.
  static void give_back(void* first, std::size_t bytes) noexcept;
  /// Makes the pages that lie wholly within resident, which is cheaper than a fault for each. Does nothing
  /// before Linux 5.14.
  static void populate(void* first, std::size_t bytes) noexcept;
  /// The part of some bytes that whole pages of `page` bytes make up, a power of two. May be empty.
  [[nodiscard]] static std::span<std::byte> whole_pages(std::span<std::byte> bytes, std::size_t page);
  /// Bytes of a page of this system: 4 KiB on x86, up to 64 KiB on ARM.
  [[nodiscard]] static std::size_t system_page() noexcept;

 private:
  const unsigned log2_;
  const bool is_sparse_;
  std::byte* const begin_;
};

/// When the system provides pages. At once spares a fault for each. With `small_on_demand`, the system uses
/// no huge pages, so that untouched addresses take no memory.
enum class Pages : std::uint8_t { on_demand, huge_on_demand, at_once, small_on_demand };
/// Maps pages outside of any range, for a large object. Returns null if the system is out of memory or at its
/// limit on the number of mappings.
[[nodiscard]] void* map_pages(std::size_t bytes, Pages pages = Pages::at_once) noexcept;
void unmap_pages(void* memory, std::size_t bytes) noexcept;

}  // namespace geolru::crdt
