// tests/lib/usage_test.cpp – the estimates of kinds and hot keys, and the labels that metrics get from them.
#include <geolru.h>
#include <geolru/cache.hpp>
#include <geolru/metrics.hpp>

#include <algorithm>
#include <random>

#include "lib/observe/usage_book.hpp"
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

Usage::Kind kind_called(const Usage& usage, std::string_view name) {
  const auto found = std::ranges::find(usage.kinds, name, &Usage::Kind::name);
  REQUIRE(found != usage.kinds.end());
  return *found;
}

TEST_CASE("usage: a kind with a tenth of 100,000 calls has its hit ratio within 3 points", "[lib][usage]") {
  const unsigned seed = GENERATE(1U, 2U, 3U);
  const unsigned percent = GENERATE(10U, 50U, 90U);
  CAPTURE(seed, percent);
  std::mt19937 random{seed};
  Cache cache;
  for (int i = 0; i < 100; ++i) {
    cache.set("page:" + std::to_string(i), "v");
    if (std::cmp_less(i, percent)) cache.set(":1:user:cart:" + std::to_string(i), "v");
  }
  double hits = 0, reads = 0;
  for (int i = 0; i < 100'000; ++i) {
    const bool is_of_kind = random() % 10 == 0;
    const bool is_hit =
        cache.get((is_of_kind ? ":1:user:cart:" : "page:") + std::to_string(random() % 100)).has_value();
    reads += is_of_kind ? 1 : 0;
    hits += is_of_kind && is_hit ? 1 : 0;
  }
  const Usage usage = cache.usage();
  CHECK(usage.kinds.at(0).name == "page");
  CHECK(std::abs(kind_called(usage, "user:cart").hit_ratio - hits / reads) < 0.03);
}

TEST_CASE("usage: calls that repeat with a period are sampled evenly", "[lib][usage]") {
  const int period = GENERATE(2, 8, 16);
  Cache cache;
  for (int i = 0; i < period; ++i) cache.set("key:" + std::to_string(i), "v");
  for (int i = 0; i < 20'000; ++i) REQUIRE(cache.get("key:" + std::to_string(i % period)));
  const Usage usage = cache.usage();
  REQUIRE(std::ssize(usage.hot_keys) == period);
  CHECK(usage.hot_keys.front().reads_per_second < 1.3 * usage.hot_keys.back().reads_per_second);
}

TEST_CASE("usage: every kind of write counts, also if it is declined", "[lib][usage]") {
  Cache cache;
  cache.set("lock:1", "held");
  for (int i = 0; i < 500; ++i) {
    cache.set("set:1", "v");
    cache.set_many({{"batch:1", "v"}});
    cache.erase("erased:1");
    CHECK_FALSE(cache.add("lock:1", "v"));
    CHECK(cache.increment("counter:1", 1));
  }
  const Usage usage = cache.usage();
  for (const char* name : {"set", "batch", "erased", "lock", "counter"})
    CHECK(kind_called(usage, name).writes_per_second > 0);
}

TEST_CASE("usage: the cells of a count appear under its name", "[lib][usage]") {
  Cache cache;
  for (int i = 0; i < 500; ++i) REQUIRE(cache.count("rate:1", 1, i % 2 == 0 ? 1h : 2h));
  const Usage usage = cache.usage();
  REQUIRE(usage.hot_keys.size() == 1);
  CHECK(usage.hot_keys[0].key == "rate:1");
}

TEST_CASE("usage: the first rates count from the update before their calls", "[lib][usage]") {
  crdt::Store store{{}, crdt::Origin{1}};
  UsageBook book{store};
  const crdt::SteadyMs start{1h};
  CHECK(book.usage(start).kinds.empty());
  for (int i = 0; i < 200; ++i) REQUIRE_FALSE(store.get("absent:1", crdt::WallMs{1h}));
  CHECK(book.usage(start + 2s).hot_keys.at(0).reads_per_second == 100);
}

TEST_CASE("usage: rates cover the last two periods, and then nothing is left", "[lib][usage]") {
  crdt::Store store{{}, crdt::Origin{1}};
  UsageBook book{store};
  const crdt::SteadyMs start{1h};
  CHECK(book.usage(start).kinds.empty());
  for (int i = 0; i < 1'000; ++i) REQUIRE_FALSE(store.get("absent:1", crdt::WallMs{1h}));
  CHECK(book.usage(start).hot_keys.at(0).reads_per_second == 1'000);
  CHECK(book.usage(start + 50s).hot_keys.at(0).reads_per_second == 20);
  CHECK(book.usage(start + 80s).hot_keys.empty());
  CHECK(book.reads_by_label(start + 80s).back().misses == 1'000);
}

// A bare store has no upkeep thread, with which a caller could collide and so lose a sample.
TEST_CASE("usage: a label is a first word of 100 keys, and there are at most 16", "[lib][usage]") {
  crdt::Store store{{}, crdt::Origin{1}};
  UsageBook book{store};
  const auto miss = [&](const std::string& prefix, int keys) {
    for (int i = 0; i < keys; ++i) REQUIRE_FALSE(store.get(prefix + std::to_string(i), crdt::WallMs{1h}));
  };
  for (int turn = 0; turn < 3; ++turn) miss("alice:cart:", 99);
  miss("user:bob:", 150);
  for (char letter = 'a'; letter <= 'z'; ++letter) miss(std::string{"kind"} + letter + ':', 100);
  const std::vector<KindReads> reads = book.reads_by_label(crdt::SteadyMs{1h});
  REQUIRE(reads.size() == 17);
  CHECK((reads[0].label == "user" && reads[0].misses == 51));
  CHECK((reads[1].label == "kinda" && reads[15].label == "kindo" && reads[16].label == "other"));
}

TEST_CASE("usage: metrics name a common first word, and no other part of a key", "[lib][usage]") {
  Cache cache;
  for (int i = 0; i < 1'000; ++i) {
    REQUIRE_FALSE(cache.get("alice:cart:" + std::to_string(i % 99)));
    REQUIRE_FALSE(cache.get("user:bob:" + std::to_string(i)));
  }
  const std::string text = prometheus_text(cache);
  CHECK(text.find("geolru_kind_misses_total{kind=\"user\"} ") != std::string::npos);
  for (const char* absent : {"alice", "bob"}) CHECK(text.find(absent) == std::string::npos);
}

TEST_CASE("usage: a member counts its followers' calls, but not their hits", "[lib][usage][net]") {
  Cache member{{.listen = "127.0.0.1:0", .serve_followers = true}};
  Cache follower{{.seeds = {member.members()[0].address}, .follow = true}};
  REQUIRE(follower.wait_ready(60s));
  member.set("near:1", "v");
  for (int i = 0; i < 300; ++i) {
    follower.set("token:" + std::to_string(i), "v");
    REQUIRE_FALSE(follower.fetch("token:" + std::to_string(1'000 + i)));
    REQUIRE_FALSE(follower.fetch("unwritten:1"));
    for (int again = 0; again < 10; ++again) REQUIRE(follower.fetch("near:1"));
  }
  const Usage served = member.usage();
  const Usage::Kind tokens = kind_called(served, "token");
  CHECK((tokens.reads_per_second > 0 && tokens.writes_per_second > 0 && tokens.hit_ratio == 0));
  CHECK(served.hot_keys.at(0).key == "unwritten:1");
  CHECK(follower.usage().hot_keys.at(0).key == "near:1");
}

TEST_CASE("usage: C gets both lists", "[lib][usage]") {
  geolru_cache* cache = nullptr;
  REQUIRE(geolru_open(nullptr, &cache) == GEOLRU_OK);
  const std::string key{"row:\0z", 6};
  for (int i = 0; i < 100; ++i) REQUIRE(geolru_erase(cache, key.data(), key.size(), nullptr) == GEOLRU_OK);
  geolru_usage* usage = nullptr;
  REQUIRE(geolru_usage_get(cache, &usage) == GEOLRU_OK);
  REQUIRE((usage->kind_count == 1 && usage->hot_key_count == 1));
  CHECK(usage->kinds[0].name == std::string{"row"});
  CHECK(std::string{usage->hot_keys[0].name, usage->hot_keys[0].name_size} == key);
  CHECK(usage->hot_keys[0].writes_per_second > 0);
  geolru_usage_free(usage);
  geolru_close(cache);
}

}  // namespace
}  // namespace geolru::test
