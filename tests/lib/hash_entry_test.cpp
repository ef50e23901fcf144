// tests/lib/hash_entry_test.cpp – only the calls that return entries see a hash of the server.
#include <geolru/cache.hpp>

#include "tests/support/catch.hpp"

using namespace geolru;

TEST_CASE("hashes: reads of bytes miss a hash, and a load or update replaces it", "[hashes]") {
  Cache cache{{}};
  const auto set_hash = [&] { cache.set("k", "fields", {.is_hash = true}); };
  set_hash();
  CHECK_FALSE((cache.get("k") || cache.fetch("k") || cache.get_many({"k"})[0] || cache.contains("k")));
  CHECK(cache.stats().hits == 0);
  CHECK(cache.presence("k") == KeyPresence::held);
  CHECK(cache.fetch_entry("k").value().is_hash);
  Cursor cursor;
  CHECK(cache.scan(cursor, 10'000).at(0).is_hash);

  CHECK(cache.get_or_load("k", [](std::string_view) { return std::optional<std::string>{"loaded"}; }) ==
        "loaded");
  CHECK(cache.get("k") == "loaded");
  set_hash();
  cache.update("k", [](std::optional<std::string_view> held) {
    return std::optional{std::string{held.value_or("new")}};
  });
  CHECK(cache.get("k") == "new");
}
