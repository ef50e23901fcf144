// tests/crdt/store_soak_test.cpp – a store that is large enough for compaction and for rebuilds in steps, through bursts,
// clears, mass expiry and resyncs. The stores of the simulator and of the fuzzers are too small for these.
#include <unordered_map>

#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

constexpr std::size_t capacity = std::size_t{32} << 20;
constexpr std::uint64_t keys = 400'000;

/// With an odd seed, about half of the keys are kept, so that they reach their limit and fall below it.
StoreOptions options_for(std::uint64_t seed) {
  StoreOptions options{.capacity_bytes = capacity,
                       .shards = std::size_t{1} << seed % 4,
                       .eviction = seed % 3 == 0 ? Eviction::sieve : Eviction::lru};
  if (seed % 2 == 0) return options;
  for (const char* prefix : {"1", "2"}) options.key_rules.add(prefix, KeyRule::none);
  if (seed % 3 == 1) options.eviction = Eviction::s3fifo;
  return options;
}

class Soak {
 public:
  explicit Soak(std::uint64_t seed) : random_{seed}, store_{options_for(seed), Origin{7}} {}

  /// Writes of one kind, with a walk and sweeps in between; then a blow.
  void run_phase() {
    const std::size_t bytes_max = std::size_t{16} << 2 * random_.below(7);
    const std::size_t writes = 1 + random_.below(2 * capacity / (bytes_max / 2 + 300));
    const Ms ttl{random_.one_in(3) ? 2'000 : 3'600'000};
    const std::uint64_t erases_in = 1 + random_.below(10);
    CAPTURE(bytes_max, writes, ttl.count(), erases_in);
    const Hlc began = store_.clock().last();
    Scan scan = store_.begin_scan({});
    scanned_.clear();
    for (std::size_t i = 0; i < writes; ++i) {
      random_.one_in(erases_in) ? erase() : set(random_.below(bytes_max), ttl);
      read(random_.below(keys));
      if (i % 200 != 0) continue;
      store_.sweep(100, at(now_ += 10));
      resume(scan);
    }
    while (!resume(scan)) {
    }
    check(began);
    strike();
  }

 private:
  struct Latest {
    std::size_t bytes = 0;
    char fill = 0;
    std::int64_t expires = 0;
  };

  void set(std::size_t bytes, Ms ttl) {
    const std::uint64_t key = random_.below(keys);
    latest_[key] = {bytes, static_cast<char>(random_.next()), now_ + ttl.count()};
    const std::string value(bytes, latest_[key].fill);
    if (random_.one_in(4)) {
      deliver(store_, put_of(std::to_string(key), value, store_.clock().tick(at(now_)), Origin{1}, ttl),
              at(now_));
    } else {
      store_.set(std::to_string(key), value, ttl, at(now_));
    }
  }
  void erase() {
    const std::uint64_t key = random_.below(keys);
    latest_[key] = {};
    store_.erase(std::to_string(key), at(now_));
  }
  void read(std::uint64_t key) {
    const BlockRef block = store_.get(std::to_string(key), at(now_));
    const Latest& latest = latest_[key];
    if (block && (latest.expires <= now_ || block->value() != std::string(latest.bytes, latest.fill)))
      FAIL("a wrong value of key " << key);
  }
  bool resume(Scan& scan) {
    std::vector<Outgoing> sent;
    const bool is_done = store_.scan(scan, 50'000, at(now_), sent);
    for (const Outgoing& each : sent) scanned_[each.meta.hash] = each.meta.stamp.hlc;
    return is_done;
  }

  void check(Hlc scan_began) {
    REQUIRE(store_.check() == "");
    REQUIRE(store_.stats().bytes <= capacity);
    REQUIRE(store_.stats().resident_bytes <=
            capacity / 100 * 135);  // A small cache has many slabs that are partly used.
    std::size_t passed_over = 0;
    store_.for_each([&](const Outgoing& held) {
      const Hlc stamp = held.meta.stamp.hlc;
      passed_over += stamp <= scan_began && scanned_[held.meta.hash] != stamp;
    });
    REQUIRE(passed_over == 0);
  }

  void strike() {
    switch (random_.below(6)) {
      case 0:
        store_.clear(at(now_));
        break;
      case 1:
        store_.begin_from_nothing(Origin{random_.below(1 << 30) + 10}, at(++now_));
        break;
      case 2:  // a resync that confirms nothing
        for (ScanPoint point; !store_.drop_unconfirmed(store_.clock().last(), {}, point, 1'000);)
          store_.sweep(100, at(now_));
        store_.end_confirming();
        break;
      default:
        now_ += std::int64_t{1} << random_.below(28);  // up to a day and a half
        return;
    }
    latest_.assign(keys, {});
  }

  Random random_;
  Store store_;
  std::int64_t now_ = 1;
  std::vector<Latest> latest_ = std::vector<Latest>(keys);
  std::unordered_map<KeyHash, Hlc> scanned_;
};

void soak(std::uint64_t seed) {
  Soak soak{seed};
  for (int phase = 0; phase < 25; ++phase) {
    CAPTURE(seed, phase);
    soak.run_phase();
  }
}

TEST_CASE("soak: a large store serves only latest writes, keeps its bounds, and is walked whole",
          "[store][slow][campaign]") {
  SECTION("the blocks of a life that is over lie in all areas") { soak(0); }
  SECTION("sizes change after rounds of compaction that gained nothing") { soak(6); }
  SECTION("kept values fill their half") { soak(11); }
}

TEST_CASE("soak: thirty more seeds", "[.][soak]") { soak(GENERATE(range(7U, 37U))); }

}  // namespace
}  // namespace geolru::crdt
