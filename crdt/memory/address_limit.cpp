#include "crdt/memory/address_limit.hpp"

#include <sys/mman.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <new>
#include <optional>

namespace geolru::crdt {

namespace {

/// Address space for the stacks and buffers of a cache's threads.
constexpr std::size_t bytes_beside_blocks = std::size_t{32} << 20;

std::optional<std::size_t> address_limit() noexcept {
  rlimit limit{};
  if (getrlimit(RLIMIT_AS, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return std::nullopt;
  return limit.rlim_cur;
}

/// Holds its message inline, because the heap may be exhausted.
class OutOfAddressSpace : public std::bad_alloc {
 public:
  OutOfAddressSpace(const char* problem, std::size_t limit) {
    std::snprintf(
        message_.data(), message_.size(),
        "geolru: %s: the address space of this process is limited to %zu MiB (RLIMIT_AS, ulimit -v). Allow "
        "twice the capacity of all caches plus 256 MiB, or lower Options::capacity_bytes",
        problem, limit >> 20);
  }
  [[nodiscard]] const char* what() const noexcept override { return message_.data(); }

 private:
  std::array<char, 320> message_{};
};

}  // namespace

bool is_address_space_limited() noexcept { return address_limit().has_value(); }

void require_address_space(std::size_t capacity_bytes) {
  const std::optional<std::size_t> limit = address_limit();
  if (!limit) return;
  const std::size_t capacity = std::min(capacity_bytes, std::size_t{1} << 56);  // The sum must not overflow.
  const std::size_t needed = capacity + capacity / 4 + bytes_beside_blocks;
  void* const probe = mmap(nullptr, needed, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (probe != MAP_FAILED) {
    munmap(probe, needed);
    return;
  }
  std::array<char, 80> problem{};
  std::snprintf(problem.data(), problem.size(), "no room for a cache of %zu MiB", capacity_bytes >> 20);
  throw OutOfAddressSpace{problem.data(), *limit};
}

void throw_out_of_memory() {
  if (const std::optional<std::size_t> limit = address_limit())
    throw OutOfAddressSpace{"out of memory", *limit};
  throw std::bad_alloc{};
}

}  // namespace geolru::crdt
