// Expiry by the real clock, of which reads use a coarse form.
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

TEST_CASE("expiry: after a sleep of its TTL, an entry is a miss for every read", "[lib]") {
  Cache cache;
  constexpr int rounds = 60;
  for (int i = 0; i < rounds; ++i) {
    // A stale period keeps the entry in the store, so its logical expiry must count.
    cache.set("k", "v", {.ttl = 3ms, .stale_if_error = i % 2 == 0 ? 0ms : 1000ms});
    std::this_thread::sleep_for(3ms);
    if (i % 3 == 0) CHECK_FALSE(cache.get("k"));
    if (i % 3 == 1) CHECK_FALSE(cache.fetch("k"));
    if (i % 3 == 2) CHECK_FALSE(cache.get_many({"k"}).front());
  }
  CHECK(cache.stats().hits == 0);
  CHECK(cache.stats().misses == rounds);
}

}  // namespace
}  // namespace geolru::test
