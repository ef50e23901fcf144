// Cache::update: a read and a write that no other write of this node comes between.
#include <geolru/testing.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

std::optional<std::string> increment(std::optional<std::string_view> held) {
  return std::to_string(std::stoi(std::string{held.value_or("0")}) + 1);
}

TEST_CASE("update: concurrent updates of one key lose nothing", "[update]") {
  Cache cache;
  {
    std::vector<std::jthread> threads;
    for (int thread = 0; thread < 4; ++thread) {
      threads.emplace_back([&] {
        for (int i = 0; i < 2'000; ++i) cache.update("count", increment);
      });
    }
  }
  CHECK(holds(cache, "count", "8000"));
}

TEST_CASE("update: the function runs again if the key changed meanwhile", "[update]") {
  const std::string change = GENERATE("set", "erase", "clear", "erase_tag", "expire");
  CAPTURE(change);
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.clock = clock}};
  cache.set("key", "10", {.ttl = 1s, .tags = {"t"}});
  int calls = 0;
  cache.update("key", [&](std::optional<std::string_view> held) {
    if (++calls > 1) return increment(held);
    if (change == "set") cache.set("key", "20");
    if (change == "erase") cache.erase("key");
    if (change == "clear") cache.clear();
    if (change == "erase_tag") cache.erase_tag("t");
    if (change == "expire") clock->advance(1s);
    return increment(held);
  });
  CHECK(calls == 2);
  CHECK(holds(cache, "key", change == "set" ? "21" : "1"));
}

TEST_CASE("update: nullopt or an exception leaves the key alone", "[update]") {
  Cache cache;
  const WriteToken before = cache.set("key", "old");
  CHECK_FALSE(cache.update("key", [](auto) { return std::nullopt; }));
  CHECK_THROWS_AS(cache.update("key", increment), std::invalid_argument);
  CHECK_THROWS_AS(cache.update("key", [](auto) { return std::string((8 << 20) + 1, 'x'); }),
                  std::length_error);
  CHECK(holds(cache, "key", "old"));
  CHECK(cache.update("key", [](auto) { return "new"; }) > before);
}

TEST_CASE("update: keep_ttl keeps the expiry and the tags of an entry that exists", "[update]") {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.ttl = 1h, .clock = clock}};
  cache.update("key", increment, {.ttl = 10s, .tags = {"first"}, .keep_ttl = true});
  clock->advance(4s);
  cache.update("key", increment, {.ttl = 10s, .tags = {"second"}, .keep_ttl = true});
  CHECK(cache.ttl("key") == 6s);
  cache.erase_tag("second");
  CHECK(holds(cache, "key", "2"));
  cache.erase_tag("first");
  CHECK_FALSE(cache.contains("key"));
}

TEST_CASE("update: it sets a new TTL, and keeps the tags unless it names others", "[update]") {
  Cache cache{{.ttl = 1h, .clock = std::make_shared<ManualClock>()}};
  for (const char* key : {"kept", "replaced"}) cache.set(key, "1", {.ttl = 10s, .tags = {"old"}});
  cache.update("kept", increment);
  cache.update("replaced", increment, {.tags = {"new"}});
  CHECK(cache.ttl("kept") == 1h);
  cache.erase_tag("old");
  CHECK_FALSE(cache.contains("kept"));
  CHECK(holds(cache, "replaced", "2"));
}

TEST_CASE("update: it is replicated like a set", "[update]") {
  Cache writer{{.listen = "127.0.0.1:0"}};
  Cache reader{{.seeds = {writer.members().at(0).address}}};
  REQUIRE(reader.wait_applied(writer.update("count", increment).value(), 20s));
  CHECK(holds(reader, "count", "1"));
}

}  // namespace
}  // namespace geolru::test
