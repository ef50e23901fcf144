#include "crdt/memory/address_range.hpp"

#include <sys/mman.h>
#include <unistd.h>

#include <bit>
#include <new>

#include "crdt/memory/address_limit.hpp"

namespace geolru::crdt {

namespace {

/// Reserves a range that is aligned to its size, by mapping twice as much and unmapping the excess.
std::byte* reserve(std::size_t bytes) {
  void* const all = mmap(nullptr, 2 * bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (all == MAP_FAILED) throw std::bad_alloc{};
  auto* const first = static_cast<std::byte*>(all);
  const std::size_t before = (bytes - reinterpret_cast<std::uintptr_t>(first) % bytes) % bytes;
  if (before != 0) munmap(first, before);
  munmap(first + before + bytes, bytes - before);
  if (mprotect(first + before, AddressRange::system_page(), PROT_READ | PROT_WRITE) == 0)
    return first + before;
  munmap(first + before, bytes);
  throw std::bad_alloc{};
}

enum class Mapped : std::uint8_t { yes, address_taken, no_memory };

/// Unlike MAP_FIXED, a hint never replaces another mapping.
Mapped map_at(void* wanted, std::size_t bytes) noexcept {
  void* const memory = mmap(wanted, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return Mapped::no_memory;
  if (memory == wanted) return Mapped::yes;
  munmap(memory, bytes);
  return Mapped::address_taken;
}

/// Finds a place for a sparse range, and claims it by mapping its first page. Returns null if there is none.
///
/// The addresses below those that the kernel hands out are divided into 64 zones, and ranges of 2^n bytes lie
/// in zone n. Sparse ranges therefore never overlap, even if the process has several copies of this library.
std::byte* claim_sparse(unsigned log2) {
  constexpr std::uintptr_t zones = 64;
  constexpr std::uintptr_t places_max = 16'384;
  const std::size_t page = AddressRange::system_page();
  void* const probe = map_pages(page, Pages::on_demand);
  if (probe == nullptr) throw_out_of_memory();
  const std::uintptr_t zone_bytes = std::bit_floor(reinterpret_cast<std::uintptr_t>(probe)) / zones;
  unmap_pages(probe, page);
  for (std::uintptr_t place = 0; place < zone_bytes >> log2 && place < places_max; ++place) {
    // NOLINTNEXTLINE(performance-no-int-to-ptr)
    auto* const begin = reinterpret_cast<std::byte*>(log2 * zone_bytes + (place << log2));
    const Mapped mapped = map_at(begin, page);
    if (mapped == Mapped::no_memory) throw_out_of_memory();
    if (mapped == Mapped::yes) return begin;
  }
  return nullptr;
}

std::byte* place_range(unsigned log2, bool is_sparse) {
  if (log2 == 0) return nullptr;
  return is_sparse ? claim_sparse(log2) : reserve(std::size_t{1} << log2);
}

}  // namespace

AddressRange::AddressRange(unsigned log2)
    : log2_{log2}, is_sparse_{is_address_space_limited()}, begin_{place_range(log2, is_sparse_)} {}

AddressRange::~AddressRange() {
  if (begin_ != nullptr) munmap(begin_, is_sparse_ ? system_page() : size());
}

std::byte* AddressRange::begin_of(const void* address, unsigned log2) {
  const auto beyond = reinterpret_cast<std::uintptr_t>(address) & ((std::uintptr_t{1} << log2) - 1);
  return static_cast<std::byte*>(const_cast<void*>(address)) - beyond;
}

bool AddressRange::open(void* first, std::size_t bytes, bool in_huge_pages) const noexcept {
  const bool is_open =
      is_sparse_ ? map_at(first, bytes) == Mapped::yes : mprotect(first, bytes, PROT_READ | PROT_WRITE) == 0;
  if (!is_open) return false;
  madvise(first, bytes, in_huge_pages ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
  return true;
}

void AddressRange::close(void* first, std::size_t bytes) const noexcept {
  is_sparse_ ? unmap_pages(first, bytes) : give_back(first, bytes);
}

void AddressRange::give_back(void* first, std::size_t bytes) noexcept {
  // The kernel would round the length up, and so erase the start of the following data.
  const std::span<std::byte> pages = whole_pages({static_cast<std::byte*>(first), bytes}, system_page());
  if (!pages.empty()) madvise(pages.data(), pages.size(), MADV_DONTNEED);
}

void AddressRange::populate(void* first, std::size_t bytes) noexcept {
  constexpr int populate_write = 23;  // MADV_POPULATE_WRITE, which older C libraries do not define.
  const std::span<std::byte> pages = whole_pages({static_cast<std::byte*>(first), bytes}, system_page());
  if (!pages.empty()) madvise(pages.data(), pages.size(), populate_write);
}

std::span<std::byte> AddressRange::whole_pages(std::span<std::byte> bytes, std::size_t page) {
  const std::size_t before = -reinterpret_cast<std::uintptr_t>(bytes.data()) & (page - 1);
  if (bytes.size() < before + page) return {};
  return bytes.subspan(before, (bytes.size() - before) & ~(page - 1));
}

std::size_t AddressRange::system_page() noexcept { return static_cast<std::size_t>(sysconf(_SC_PAGESIZE)); }

void* map_pages(std::size_t bytes, Pages pages) noexcept {
  const int when = pages == Pages::at_once ? MAP_POPULATE : 0;
  void* const memory =
      mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | when, -1, 0);
  if (memory == MAP_FAILED) return nullptr;
  if (pages == Pages::huge_on_demand) madvise(memory, bytes, MADV_HUGEPAGE);
  if (pages == Pages::small_on_demand) madvise(memory, bytes, MADV_NOHUGEPAGE);
  return memory;
}

void unmap_pages(void* memory, std::size_t bytes) noexcept {
  // Unmapping may split a mapping, and fails at the kernel's limit on their number. In that case, release
  // only the memory.
  if (munmap(memory, bytes) != 0) madvise(memory, bytes, MADV_DONTNEED);
}

}  // namespace geolru::crdt
