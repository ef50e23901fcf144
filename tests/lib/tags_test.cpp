// tests/lib/tags_test.cpp – tags through the public API.
#include <array>
#include <stdexcept>

#include <geolru/test_cluster.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;
using namespace geolru::test;

TEST_CASE("tags: erase_tag removes what set and set_many tagged, and why names the cause", "[lib][tags]") {
  Cache cache{{}};
  const std::array<std::pair<std::string_view, std::string_view>, 2> rows{{{"a", "1"}, {"b", "2"}}};
  cache.set_many(rows, {.tags = {"books"}});
  cache.set("c", "3", {.ttl = 30s, .tags = {"sale", "books"}});
  cache.set("d", "4", {.tags = {"sale"}});
  cache.set("books", "a key with the name of a tag");
  CHECK(cache.ttl("c") <= 30s);
  cache.erase("sale");

  cache.erase_tag("books");
  for (const char* key : {"a", "b", "c"}) {
    CHECK_FALSE(cache.get(key));
    CHECK_FALSE(cache.contains(key));
    CHECK(cache.why(key).state == Why::State::tag_erased);
  }
  CHECK(to_string(cache.why("a")).starts_with("one of its tags was erased"));
  CHECK(holds(cache, "d", "4"));
  CHECK(cache.contains("books"));
  cache.set("a", "5", {.tags = {"books"}});
  CHECK(holds(cache, "a", "5"));
}

TEST_CASE("tags: an entry without the tag predates its erase until it is written again", "[lib][tags]") {
  Cache cache{{}};
  cache.set("old", "1");
  CHECK_FALSE(cache.predates_erase("old", "books"));
  cache.erase_tag("books");
  cache.set("new", "2");
  CHECK(cache.predates_erase("old", "books"));
  CHECK_FALSE(cache.predates_erase("old", "sale"));
  CHECK_FALSE(cache.predates_erase("new", "books"));
  CHECK_FALSE(cache.predates_erase("absent", "books"));
  cache.set("old", "3");
  CHECK_FALSE(cache.predates_erase("old", "books"));
}

// ThreadSanitizer leaves a process too little address space for this capacity.
TEST_CASE("tags: an erase works with a capacity far beyond the machine's memory", "[lib][tags][slow]") {
  Cache cache{{.capacity_bytes = std::size_t{1} << 46, .capacity_entries = GENERATE(0U, 10'000U)}};
  cache.set("tagged", "v", {.tags = {"prices"}});
  cache.set("plain", "v");
  cache.erase_tag("prices");
  CHECK_FALSE(cache.contains("tagged"));
  CHECK(cache.contains("plain"));
}

TEST_CASE("tags: a cache of few entries stores a load that outlasts many erases of other tags",
          "[lib][tags]") {
  Cache cache{{.capacity_entries = 100}};
  const auto slow = [&] {
    for (int i = 0; i < 300; ++i) cache.erase_tag("other" + std::to_string(i));
    return "row";
  };
  cache.get_or_load("k", slow, {.tags = {"own"}});
  CHECK(cache.contains("k"));
}

TEST_CASE("tags: more than eight different ones are refused, and nothing is written", "[lib][tags]") {
  Cache cache{{}};
  cache.set("k", "eight", {.tags = {"", "1", "2", "3", "4", "5", "6", "7", "7"}});
  CHECK_THROWS_AS(cache.set("k", "nine", {.tags = {"", "1", "2", "3", "4", "5", "6", "7", "8"}}),
                  std::invalid_argument);
  CHECK(holds(cache, "k", "eight"));
  cache.erase_tag("");
  CHECK_FALSE(cache.contains("k"));
}

TEST_CASE("tags: one record erases a group in another region", "[lib][net][tags]") {
  TestCluster cluster{{"east", "west"}};
  Cache& east = cluster["east"];
  for (int i = 0; i < 100; ++i) east.set(std::to_string(i), "v", {.tags = {i % 2 == 0 ? "even" : "odd"}});
  cluster.settle();
  REQUIRE(east.wait_applied(cluster["west"].erase_tag("odd"), 20s));
  for (int i = 0; i < 100; ++i) CHECK(east.contains(std::to_string(i)) == (i % 2 == 0));
}

TEST_CASE("tags: an entry is reused, as a hit, only until it is replaced or erased", "[lib][tags]") {
  Cache cache{{}};
  cache.set("k", "same", {.tags = {"books"}});
  const FetchedEntry first = cache.peek("k").value();
  CHECK(cache.reuse(first));
  cache.set("k", "same", {.tags = {"books"}});
  CHECK_FALSE(cache.reuse(first));
  const FetchedEntry second = cache.peek("k").value();
  cache.erase_tag("books");
  CHECK_FALSE(cache.reuse(second));
  CHECK_FALSE(cache.reuse({}));
  CHECK(cache.stats().hits == 1);
  CHECK(cache.stats().misses == 0);
}
