#include <geolru/cache.hpp>
#include <geolru/config.hpp>

#include <string>

#include "tests/support/catch.hpp"

using namespace geolru;

TEST_CASE("eviction: s3fifo is chosen by its name, and keeps what was read through a scan", "[lib]") {
  const std::string name = GENERATE("s3fifo", "S3-FIFO", "lru");
  Options options{.capacity_entries = 100};
  set_option(options, "eviction", name);
  Cache cache{options};
  cache.set("read", "v");
  REQUIRE(cache.get("read"));
  for (int i = 0; i < 500; ++i) cache.set(std::to_string(i), "v");
  CHECK(cache.contains("read") == (name != "lru"));
}
