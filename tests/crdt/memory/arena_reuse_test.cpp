// The reuse of freed blocks above 16 KiB, and the limits on the memory that they keep.
#include <sys/mman.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <random>
#include <string>
#include <vector>

#include "crdt/memory/arena.hpp"
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"
#include "tests/support/seed.hpp"

namespace geolru::crdt {
namespace {

constexpr std::size_t reuse_capacity = std::size_t{32} << 20;

/// An arena with a queue of blocks, the oldest first.
class BlockQueue {
 public:
  BlockQueue() = default;
  ~BlockQueue() { pop(blocks_.size()); }
  BlockQueue(BlockQueue&&) = delete;

  /// Allocates and fills `count` blocks. Returns the last.
  std::byte* push(std::size_t bytes, std::size_t count = 1) {
    for (std::size_t i = 0; i < count; ++i) {
      Allocation& block = blocks_.emplace_back(Allocation{.bytes = bytes});
      block.memory = static_cast<std::byte*>(arena->allocate(bytes, block.home));
      std::memset(block.memory, 1, bytes);
    }
    return blocks_.back().memory;
  }
  void pop(std::size_t count = 1) {
    for (; count != 0; --count, blocks_.pop_front())
      Arena::free(blocks_.front().memory, blocks_.front().home, blocks_.front().bytes);
  }

  Arena::Owned arena{Arena::make(reuse_capacity)};

 private:
  struct Allocation {
    std::byte* memory = nullptr;
    Home home{};
    std::size_t bytes = 0;
  };
  std::deque<Allocation> blocks_;
};

/// Asks the kernel whether the page of an address is resident. An unmapped page is not.
bool is_page_resident(std::byte* address) {
  std::byte* const page = address - reinterpret_cast<std::uintptr_t>(address) % AddressRange::system_page();
  unsigned char state = 0;
  return mincore(page, 1, &state) == 0 && (state & 1) != 0;
}

}  // namespace

TEST_CASE("reuse: a freed block keeps its pages, and serves the next allocation", "[arena]") {
  const std::size_t bytes = GENERATE(20'000, 100'000, 1'000'000);
  BlockQueue queue;
  std::byte* const first = queue.push(bytes);
  queue.push(bytes);
  const std::size_t held = queue.arena->held_bytes();
  queue.pop();
  CHECK(is_page_resident(first + bytes / 2));
  CHECK(queue.arena->warm_bytes() == Arena::footprint(bytes));
  CHECK(queue.arena->held_bytes() == held);
  CHECK(queue.push(bytes) == first);
  CHECK(queue.arena->held_bytes() == held);
  CHECK(queue.arena->is_consistent());
}

TEST_CASE("reuse: a block grows and shrinks in place, and holds only the pages that it needs", "[arena]") {
  BlockQueue queue;
  std::byte* const first = queue.push(1'000'000);
  queue.push(20'000);
  queue.pop();
  REQUIRE(queue.push(1'200'000) == first);
  queue.push(20'000);
  queue.pop(2);
  REQUIRE(queue.push(900'000) == first);
  CHECK(is_page_resident(first + 899'999));
  CHECK_FALSE(is_page_resident(first + 1'100'000));
  CHECK(queue.arena->held_bytes() == Arena::footprint(900'000) + 2 * Arena::footprint(20'000));
}

TEST_CASE("reuse: a block serves no value that is too large, much smaller or of another kind", "[arena]") {
  const auto [freed, wanted] = GENERATE(std::pair{1'000'000, 1'300'000}, std::pair{1'000'000, 700'000},
                                        std::pair{262'145, 262'144}, std::pair{262'144, 262'145});
  BlockQueue queue;
  queue.push(freed);
  queue.push(20'000);
  queue.pop();
  queue.push(wanted);
  CHECK(queue.arena->warm_bytes() == Arena::footprint(freed));
}

TEST_CASE("reuse: values of mixed sizes find most of their pages resident", "[arena]") {
  const std::uint64_t seed = geolru::tests::seed_of_run();
  const std::size_t mean = GENERATE(20'000, 100'000, 400'000);
  CAPTURE(seed, mean);
  std::mt19937_64 random{seed};
  BlockQueue queue;
  queue.push(mean, 8);
  std::size_t written = 0;
  std::size_t faulted = 0;
  for (int i = 0; i < 500; ++i) {
    const std::size_t bytes = mean / 4 * 3 + random() % (mean / 2);
    const std::size_t held = queue.arena->held_bytes();
    queue.push(bytes);
    written += bytes;
    faulted += std::max(queue.arena->held_bytes(), held) - held;
    queue.pop();
  }
  CHECK(faulted < written / 5);
  CHECK(queue.arena->is_consistent());
}

TEST_CASE("reuse: warm blocks take at most a sixteenth of the capacity", "[arena]") {
  const std::size_t bytes = GENERATE(20'000, 300'000);
  BlockQueue queue;
  std::byte* const first = queue.push(bytes);
  queue.push(bytes, reuse_capacity / 8 / bytes);
  queue.pop(reuse_capacity / 8 / bytes);
  CHECK(queue.arena->warm_bytes() <= reuse_capacity / 16);
  CHECK(queue.arena->warm_bytes() > reuse_capacity / 16 - Arena::footprint(bytes));
  CHECK_FALSE(is_page_resident(first + bytes / 2));
}

TEST_CASE("reuse: a block above the limit does not displace the others", "[arena]") {
  BlockQueue queue;
  queue.push(100'000);
  queue.push(reuse_capacity / 8);
  queue.push(100'000);
  queue.pop(2);
  CHECK(queue.arena->warm_bytes() == Arena::footprint(100'000));
}

TEST_CASE("reuse: warm blocks give way to all other memory of the cache", "[arena]") {
  const std::size_t bytes = GENERATE(4'000, 30'000, 300'000);
  constexpr std::size_t beside = reuse_capacity / 8 * 7;
  BlockQueue queue;
  static_cast<void>(queue.arena->should_compact(beside));
  queue.push(100'000, 16);
  queue.pop(15);
  REQUIRE(queue.arena->warm_bytes() == 15 * Arena::footprint(100'000));
  std::size_t peak = 0;
  while (queue.arena->warm_bytes() != 0 && peak < reuse_capacity) {
    peak = std::max(peak, queue.arena->held_bytes());
    queue.push(bytes);
  }
  CHECK(beside + peak <= reuse_capacity + reuse_capacity / 12);
}

TEST_CASE("reuse: no block stays warm after the last one is freed, or after the owner is gone", "[arena]") {
  BlockQueue queue;
  std::byte* const first = queue.push(300'000);
  queue.push(300'000, 2);
  queue.pop();
  REQUIRE(is_page_resident(first));
  SECTION("the last one") {
    queue.pop(2);
    CHECK(queue.arena->held_bytes() == 0);
  }
  SECTION("the owner") {
    const Arena& arena = *queue.arena;  // The remaining block keeps it alive.
    queue.arena.reset();
    CHECK(arena.warm_bytes() == 0);
    queue.pop();
    CHECK(arena.warm_bytes() == 0);
  }
  CHECK_FALSE(is_page_resident(first));
}

TEST_CASE("reuse: an idle store gives warm blocks back, also if its clock is set back", "[store][memory]") {
  const int step = GENERATE(1'000, -1'000);
  Store store{{.capacity_bytes = reuse_capacity, .replicated = false}, Origin{7}};
  const std::string value(100'000, 'v');
  for (int i = 0; i < 30; ++i) store.set(std::to_string(i), value, Ms{60'000}, at(0));
  for (int i = 0; i < 10; ++i) store.erase(std::to_string(i), at(0));
  const auto resident_after_sweep = [&](int ms) {
    store.sweep(1, at(ms));
    return store.stats().resident_bytes;
  };
  const std::size_t before = resident_after_sweep(0);
  CHECK(resident_after_sweep(step / 2) == before);
  CHECK(resident_after_sweep(step) <= before - 10 * value.size());
}

TEST_CASE("reuse: a full list of warm blocks returns its oldest", "[arena]") {
  WarmBlocks warm;
  for (std::size_t i = 1; i <= WarmBlocks::count_max; ++i) REQUIRE_FALSE(warm.add({.bytes = i, .room = i}));
  const std::size_t before = warm.bytes();
  CHECK(warm.add({.bytes = 5, .room = 5}).value_or(PagedBlock{}).bytes == 1);
  CHECK(warm.bytes() == before + 4);
}

}  // namespace geolru::crdt
