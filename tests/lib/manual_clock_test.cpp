// ManualClock: the time of a local cache stands still until a test advances it.
#include <geolru/testing.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

TEST_CASE("manual clock: entries expire exactly when it says so, in every cache that has it", "[clock]") {
  const auto clock = std::make_shared<ManualClock>();
  clock->advance(5h);
  Cache written{{.ttl = 20ms, .clock = clock}};
  Cache loaded{{.ttl = 20ms, .loader = [](std::string_view) { return "v"; }, .clock = clock}};
  written.set("key", "v");
  REQUIRE(loaded.get("key"));
  std::this_thread::sleep_for(150ms);
  clock->advance(19ms);
  CHECK(written.ttl("key") == 1ms);
  CHECK(loaded.ttl("key") == 1ms);
  CHECK(written.get("key"));
  clock->advance(1ms);
  CHECK_FALSE(written.get("key"));
  CHECK_FALSE(loaded.contains("key"));
}

TEST_CASE("manual clock: a leap is not taken for a wrong clock", "[clock]") {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.clock = clock}};
  cache.set("key", "v");
  // The engine gets a time from before the leap, as it does if the leap comes between two of its steps.
  Inspector::loop(cache).with_engine([&](gossip::Engine& engine, gossip::Now now) {
    clock->advance(1h);
    cache.set("later", "v");
    engine.wake({.steady = engine.deadline() + 10s, .wall = now.wall});
  });
  CHECK(holds(cache, "key", "v"));
}

TEST_CASE("manual clock: it only goes forward, and only in a local cache", "[clock]") {
  const auto clock = std::make_shared<ManualClock>();
  CHECK_THROWS_AS(clock->advance(-1ms), std::invalid_argument);
  CHECK_THROWS_AS(clock->advance(std::chrono::milliseconds::max()), std::invalid_argument);
  CHECK(clock->elapsed() == 0ms);
  CHECK_THROWS_AS((Cache{{.listen = "127.0.0.1:0", .clock = clock}}), std::invalid_argument);
}

}  // namespace
}  // namespace geolru::test
