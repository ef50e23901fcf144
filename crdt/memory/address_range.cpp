// crdt/memory/address_range.cpp – see address_range.hpp.
#include "crdt/memory/address_range.hpp"

#include <sys/mman.h>
#include <unistd.h>

#include <cstdint>
#include <new>

namespace geolru::crdt {

namespace {

/// Twice as many are asked for, of which those stay that lie right.
std::byte* reserve(std::size_t bytes) {
  void* const all = mmap(nullptr, 2 * bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (all == MAP_FAILED) throw std::bad_alloc{};
  auto* const first = static_cast<std::byte*>(all);
  const std::size_t before = (bytes - reinterpret_cast<std::uintptr_t>(first) % bytes) % bytes;
  if (before != 0) munmap(first, before);
  if (before != bytes) munmap(first + before + bytes, bytes - before);
  return first + before;
}

}  // namespace

AddressRange::AddressRange(unsigned log2) : log2_{log2}, begin_{log2 != 0 ? reserve(size()) : nullptr} {}

AddressRange::~AddressRange() {
  if (begin_ != nullptr) munmap(begin_, size());
}

std::byte* AddressRange::begin_of(const void* address, unsigned log2) {
  const auto beyond = reinterpret_cast<std::uintptr_t>(address) & ((std::uintptr_t{1} << log2) - 1);
  return static_cast<std::byte*>(const_cast<void*>(address)) - beyond;
}

bool AddressRange::open(void* first, std::size_t bytes, bool in_huge_pages) noexcept {
  if (mprotect(first, bytes, PROT_READ | PROT_WRITE) != 0) return false;
  madvise(first, bytes, in_huge_pages ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
  return true;
}

void AddressRange::give_back(void* first, std::size_t bytes) noexcept {
  // The system itself would round up, and empty the beginning of what lies behind.
  const std::span<std::byte> pages = whole_pages({static_cast<std::byte*>(first), bytes}, system_page());
  if (!pages.empty()) madvise(pages.data(), pages.size(), MADV_DONTNEED);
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
  return memory == MAP_FAILED ? nullptr : memory;
}

void unmap_pages(void* memory, std::size_t bytes) noexcept {
  // The system counts pieces, of which this may make one more: then it takes back the memory alone.
  if (munmap(memory, bytes) != 0) madvise(memory, bytes, MADV_DONTNEED);
}

}  // namespace geolru::crdt
