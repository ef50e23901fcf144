#include <geolru/cache.hpp>

#include <stdexcept>
#include <string>

#include "crdt/store/store.hpp"
#include "lib/inspect.hpp"
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;

TEST_CASE("read: a hit shows the stored bytes, and a miss calls nothing", "[lib]") {
  Cache cache;
  const std::string large(1'000, 'x');
  cache.set("large", large);
  const char* const stored = cache.get("large")->view().data();
  int calls = 0;
  CHECK(cache.read("large", [&](std::string_view value) {
    CHECK(value == large);
    CHECK(static_cast<const void*>(value.data()) == stored);
    return ++calls;
  }));
  CHECK_FALSE(cache.read("absent", [&](std::string_view) { ++calls; }));
  CHECK(calls == 1);
  CHECK(cache.stats().hits == 2);
  CHECK(cache.stats().misses == 1);
}

TEST_CASE("read: the bytes stay valid while the callback overwrites the key", "[lib]") {
  Cache cache;
  const std::string first(500, 'a');
  cache.set("k", first);
  CHECK(cache.read("k", [&](std::string_view value) {
    for (int i = 0; i < 3'000; ++i) cache.set("k", std::string(500, 'b'));
    Inspector::store(cache).free_retired();
    CHECK(value == first);
  }));
}

TEST_CASE("read: an exception of the callback reaches the caller and holds back no memory", "[lib]") {
  Cache cache;
  cache.set("k", "v");
  CHECK_THROWS_AS(cache.read("k", [](std::string_view) { throw std::range_error{"no"}; }), std::range_error);
  for (int i = 0; i < 1'000; ++i) cache.set("k", "w");
  CHECK(test::eventually([&] {
    Inspector::store(cache).free_retired();
    return Inspector::store(cache).retired_bytes() == 0;
  }));
}

TEST_CASE("read: a miss goes to the loader of the options", "[lib]") {
  Options options;
  options.loader = [](std::string_view key) { return std::optional{"loaded " + std::string{key}}; };
  Cache cache{options};
  std::string seen;
  CHECK(cache.read("k", [&](std::string_view value) { seen = value; }));
  CHECK(seen == "loaded k");
}
