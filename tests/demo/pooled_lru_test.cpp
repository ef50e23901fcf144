// The yardstick of a region's hit ratio, beside the plainest LRU that there is.
#include "demo/sim/users/pooled_lru.hpp"

#include <algorithm>
#include <vector>

#include "demo/sim/world/random.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::sim;
using geolru::crdt::KeyHash;

namespace {

constexpr KeyHash key(std::uint64_t n) { return static_cast<KeyHash>(n); }

/// Keys in a vector, the one used last in front. Nothing expires.
struct PlainLru {
  std::size_t capacity;
  std::vector<std::uint64_t> keys = {};

  bool use(std::uint64_t k) {
    const auto it = std::find(keys.begin(), keys.end(), k);
    const bool is_held = it != keys.end();
    if (is_held) keys.erase(it);
    keys.insert(keys.begin(), k);
    resize(capacity);
    return is_held;
  }
  void resize(std::size_t to) {
    capacity = to;
    if (keys.size() > capacity) keys.resize(capacity);
  }
};

}  // namespace

TEST_CASE("pooled LRU: a read that missed is a hit the next time, and the key used longest ago goes first",
          "[sim]") {
  PooledLru lru{2};
  REQUIRE_FALSE(lru.read(key(1), 0s, 1h));
  REQUIRE_FALSE(lru.read(key(2), 1s, 1h));
  REQUIRE(lru.read(key(1), 2s, 1h));
  REQUIRE_FALSE(lru.read(key(3), 3s, 1h));
  REQUIRE(lru.read(key(1), 4s, 1h));
  REQUIRE_FALSE(lru.read(key(2), 5s, 1h));
}

TEST_CASE("pooled LRU: a write makes its key the one used last", "[sim]") {
  PooledLru lru{2};
  lru.write(key(1), 0s, 1h);
  lru.write(key(2), 1s, 1h);
  lru.write(key(1), 2s, 1h);
  lru.write(key(3), 3s, 1h);
  REQUIRE(lru.read(key(1), 4s, 1h));
  REQUIRE(lru.read(key(3), 4s, 1h));
  REQUIRE(lru.size() == 2);
}

TEST_CASE("pooled LRU: an entry lives from its write or the read that missed, and hits do not prolong it",
          "[sim]") {
  PooledLru lru{3};
  REQUIRE_FALSE(lru.read(key(1), 0s, 10s));
  REQUIRE(lru.read(key(1), 9s, 10s));
  REQUIRE_FALSE(lru.read(key(1), 10s, 10s));
  REQUIRE(lru.read(key(1), 19s, 10s));
  lru.write(key(1), 19s, 10s);
  REQUIRE(lru.read(key(1), 28s, 10s));
  REQUIRE_FALSE(lru.read(key(1), 29s, 10s));
}

TEST_CASE("pooled LRU: an expired entry makes room before one that lives", "[sim]") {
  PooledLru lru{2};
  lru.write(key(1), 0s, 1h);
  lru.write(key(2), 1s, 1s);
  lru.write(key(3), 2s, 1h);
  REQUIRE(lru.read(key(1), 3s, 1h));
  REQUIRE(lru.read(key(3), 3s, 1h));
}

TEST_CASE("pooled LRU: capacity that leaves takes the keys used longest ago along", "[sim]") {
  PooledLru lru{4};
  for (std::uint64_t n = 1; n <= 4; ++n) lru.write(key(n), 0s, 1h);
  lru.resize(2);
  REQUIRE(lru.size() == 2);
  REQUIRE(lru.read(key(3), 1s, 1h));
  REQUIRE(lru.read(key(4), 1s, 1h));
  lru.resize(3);
  REQUIRE_FALSE(lru.read(key(1), 2s, 1h));
  REQUIRE(lru.read(key(3), 3s, 1h));
  lru.resize(0);
  REQUIRE_FALSE(lru.read(key(3), 4s, 1h));
  REQUIRE_FALSE(lru.read(key(3), 4s, 1h));
  REQUIRE(lru.size() == 0);
}

TEST_CASE("pooled LRU: it answers what a list searched from its front answers", "[sim]") {
  const auto seed = GENERATE(range(std::uint64_t{0}, std::uint64_t{20}));
  INFO("seed " << seed);
  Random random{seed};
  PooledLru lru{8};
  PlainLru plain{8};
  for (int i = 0; i < 2'000; ++i) {
    const std::uint64_t k = random.below(1 + random.below(30));
    const Us now{i};
    if (random.chance(20)) {
      const std::size_t capacity = random.below(12);
      lru.resize(capacity);
      plain.resize(capacity);
    } else if (random.chance(200)) {
      lru.write(key(k), now, 1h);
      plain.use(k);
    } else {
      REQUIRE(lru.read(key(k), now, 1h) == plain.use(k));
    }
    REQUIRE(lru.size() == plain.keys.size());
  }
}
