// The arena under several threads, which ThreadSanitizer checks.
#include <array>
#include <atomic>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "crdt/memory/arena.hpp"
#include "crdt/memory/block.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {

TEST_CASE("arena: threads allocate, free and compact at the same time, and their blocks outlive the owner",
          "[arena][threads]") {
  Arena* const arena = Arena::make(std::size_t{256} << 20);
  std::array<std::atomic<Block*>, 64> shelf{};
  std::atomic<bool> are_intact{true};
  const auto work = [&](unsigned number) {
    std::mt19937_64 random{number};
    for (int i = 0; i < 20'000; ++i) {
      const std::string value(random() % (i % 64 == 0 ? 40'000 : 400), static_cast<char>('a' + number));
      Block* const old = shelf[random() % shelf.size()].exchange(Block::make(*arena, "key", value));
      if (old == nullptr) continue;
      const std::string_view found = old->value();
      const char first = found.empty() ? 'a' : found.front();
      if (found.find_first_not_of(first) != std::string_view::npos) are_intact = false;
      old->release();
    }
  };
  std::vector<std::thread> threads;
  for (unsigned number = 0; number < 4; ++number) threads.emplace_back(work, number);
  for (int round = 0; round < 200; ++round) {
    static_cast<void>(arena->should_compact(0));
    arena->begin_compaction(0);
    for (const auto& each : shelf) static_cast<void>(arena->is_leaving(each.load()));
    arena->end_compaction();
  }
  for (std::thread& each : threads) each.join();
  CHECK(are_intact);
  CHECK(arena->is_consistent());
  std::thread late{[&] {
    for (auto& each : shelf) {
      if (Block* const block = each.exchange(nullptr)) block->release();
    }
  }};
  arena->abandon();
  late.join();
}

TEST_CASE("arena: threads reuse large blocks during sweeps, and none stays warm", "[arena][threads]") {
  const Arena::Owned arena{Arena::make(std::size_t{32} << 20)};
  std::atomic<bool> are_intact{true};
  const auto work = [&](unsigned number) {
    std::mt19937_64 random{number};
    std::array<BlockRef, 4> own;
    const auto fill = static_cast<char>('a' + number);
    const std::string value(400'000, fill);
    for (int i = 0; i < 300; ++i) {
      BlockRef& block = own[random() % own.size()];
      if (block && !std::string_view{value}.starts_with(block->value())) are_intact = false;
      block = BlockRef{Block::make(*arena, "key", {value.data(), 17'000 + random() % 380'000})};
      if (number == 0 && i % 8 == 0) arena->sweep(WallMs{Ms{100 * i}});
    }
  };
  std::vector<std::thread> threads;
  for (unsigned number = 0; number < 4; ++number) threads.emplace_back(work, number);
  for (std::thread& each : threads) each.join();
  CHECK(are_intact);
  CHECK(arena->held_bytes() == 0);
  CHECK(arena->is_consistent());
}

}  // namespace geolru::crdt
