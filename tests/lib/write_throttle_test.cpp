#include "lib/write_throttle.hpp"

#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <geolru/cache.hpp>

#include "lib/inspect.hpp"
#include "tests/support/catch.hpp"

namespace geolru {
namespace {

using namespace std::chrono_literals;
using Permit = WriteThrottle::Permit;

constexpr std::size_t mib = std::size_t{1} << 20;
constexpr std::size_t quantum = WriteThrottle::quantum_bytes;
constexpr std::size_t large = WriteThrottle::large_bytes;

/// A store of 8 MiB, which may hold 4 MiB more.
struct Throttled {
  crdt::Store store{{.capacity_bytes = 8 * mib}, crdt::Origin{7}};
  WriteThrottle throttle{store};

  void overwrite_mebibytes(int count) {
    for (int i = 0; i < count; ++i) store.set("k", std::string(mib, 'v'), 1h, crdt::WallMs{1'000h});
  }
  /// How many of these writes wait.
  std::uint64_t delayed_of(std::size_t writes, std::size_t bytes) {
    const std::uint64_t before = throttle.delayed();
    for (std::size_t i = 0; i < writes; ++i) const Permit permit{throttle, bytes};
    return throttle.delayed() - before;
  }
};

TEST_CASE_METHOD(Throttled, "throttle: a reader that stays delays writes by their size, and stops none",
                 "[lib]") {
  const auto reading = store.begin_reading();
  overwrite_mebibytes(16);
  const auto began = std::chrono::steady_clock::now();
  CHECK(delayed_of(1, 20 * quantum) == 1);
  CHECK(delayed_of(160, 1'000) == 160 * crdt::Block::footprint(1'000) / quantum);
  CHECK(std::chrono::steady_clock::now() - began >= 30 * WriteThrottle::delay_per_quantum);
}

TEST_CASE_METHOD(Throttled, "throttle: retired values may fill unused capacity", "[lib]") {
  const auto reading = store.begin_reading();
  overwrite_mebibytes(10);
  CHECK(delayed_of(1, large) == 0);
  CHECK(delayed_of(100, 1'000) == 0);
}

TEST_CASE_METHOD(Throttled, "throttle: a write frees retired values before it waits", "[lib]") {
  {
    const auto reading = store.begin_reading();
    overwrite_mebibytes(16);
  }
  REQUIRE(store.retired_bytes() >= 15 * mib);
  CHECK(delayed_of(20, GENERATE(auto(large), quantum / 10)) == 0);
  CHECK(store.retired_bytes() == 0);
}

TEST_CASE_METHOD(Throttled, "throttle: values that are being copied delay large writes alone", "[lib]") {
  std::optional<Permit> copying{std::in_place, throttle, 16 * mib};
  CHECK(throttle.delayed() == 0);
  CHECK(delayed_of(2, large) == 2);
  CHECK(delayed_of(100, 1'000) == 0);
  copying.reset();
  CHECK(delayed_of(2, large) == 0);
}

void write_by(std::string_view call, Cache& cache, std::string_view key, const std::string& value) {
  const std::pair<std::string_view, std::string_view> entries[] = {{key, value}};
  if (call == "set") cache.set(key, value);
  if (call == "set_many") cache.set_many(entries);
  if (call == "get_or_load") cache.get_or_load(key, [&](std::string_view) { return std::optional{value}; });
}

TEST_CASE("throttle: each call that stores a value waits, is counted, and then stores it", "[lib]") {
  const std::string call = GENERATE("set", "set_many", "get_or_load");
  CAPTURE(call);
  Cache cache{{.capacity_bytes = 8 * mib}};
  crdt::Store& store = Inspector::store(cache);
  const auto reading = store.begin_reading();
  std::jthread{[&] {
    for (int i = 0; i < 16; ++i) store.set("k", std::string(mib, 'v'), 1h, Inspector::clock(cache).now());
    write_by(call, cache, "delayed", std::string(large, 'v'));
  }}.join();
  CHECK(cache.stats().writes_delayed == 1);
  CHECK(cache.stats().entries == 2);
}

TEST_CASE("throttle: many writers beside busy readers hold little more than the capacity", "[lib][slow]") {
  const std::string call = GENERATE("set", "set_many", "get_or_load");
  CAPTURE(call);
  Cache cache{{.capacity_bytes = 32 * mib}};
  const std::string value(4 * mib, 'v');
  const std::vector<std::string_view> keys(256, "absent");
  std::vector<std::jthread> readers;
  for (unsigned i = 0; i < 6; ++i) {
    readers.emplace_back([&](const std::stop_token& stop) {
      while (!stop.stop_requested()) static_cast<void>(cache.get_many(keys));
    });
  }
  std::vector<std::size_t> resident(64);
  const auto began = std::chrono::steady_clock::now();
  {
    std::vector<std::jthread> writers;
    for (std::size_t i = 0; i < resident.size(); ++i) {
      writers.emplace_back([&, i, key = std::to_string(i)] {
        write_by(call, cache, key, value);
        resident[i] = cache.stats().resident_bytes;
      });
    }
  }
  // On a busy host a reader stays for long. Then one write after another goes on without room, each after its full delay.
  const auto full_delay = value.size() / quantum * WriteThrottle::delay_per_quantum;
  const auto without_room = static_cast<std::size_t>((std::chrono::steady_clock::now() - began) / full_delay);
  // The capacity, the allowance and one value make 40 MiB. The rest is for values that the callers of loaders still hold.
  CHECK(std::ranges::max(resident) <= 64 * mib + without_room * value.size());
  CHECK(std::ranges::max(resident) >= 28 * mib);
}

}  // namespace
}  // namespace geolru
