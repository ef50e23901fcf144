// Each call of a Cache, with its allocations failing from the first on, from the second on, and so on until none fails.
#include <array>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gossip/replication/replica.hpp"
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"
#include "tests/support/failing_allocations.hpp"

namespace geolru::test {
namespace {

/// So small a cache takes its blocks from `operator new`, too.
Options node_options() { return {.capacity_bytes = 512 << 10, .listen = "127.0.0.1:0", .load_wait = 30s}; }

Options joining(Cache& seed) {
  Options options = node_options();
  options.seeds = {"127.0.0.1:" + std::to_string(Inspector::loop(seed).port())};
  return options;
}

bool replicates(Cache& cache) { return cache.wait(cache.set("probe", "v"), {.neighbours = 1}, 20s); }

std::map<crdt::KeyHash, std::pair<crdt::Stamp, bool>> slots_of(Cache& cache) {
  std::map<crdt::KeyHash, std::pair<crdt::Stamp, bool>> slots;
  Inspector::store(cache).for_each(
      [&](const crdt::Outgoing& held) { slots[held.meta.hash] = {held.meta.stamp, bool{held.block}}; });
  return slots;
}

/// The first invariant of the engine or its store that does not hold.
std::string broken_invariant(Cache& cache) {
  std::string broken;
  Inspector::loop(cache).with_engine([&](gossip::Engine& engine, gossip::Now) { broken = engine.check(); });
  return broken;
}

using Keys = std::span<const std::string_view>;

struct Call {
  const char* name;
  std::function<void(Cache&, Keys)> make;
  bool is_atomic = true;  ///< A call for many keys may have written some.
};

std::optional<std::string> load_one(std::string_view key) { return std::string{key}; }

std::map<std::string, std::string> load_all(Keys keys) {
  std::map<std::string, std::string> values;
  for (const std::string_view key : keys) values.emplace(key, key);
  return values;
}

void set_all(Cache& cache, Keys keys) {
  cache.set_many(std::array{std::pair{keys[0], keys[0]}, std::pair{keys[1], keys[1]}});
}

std::vector<Call> all_calls() {
  return {
      {"set", [](Cache& cache, Keys keys) { cache.set(keys[0], "v"); }},
      {"overwrite", [](Cache& cache, Keys keys) { cache.set("held", keys[0]); }},
      {"set bytes", [](Cache& cache, Keys keys) { cache.set(keys[0], std::as_bytes(std::span{keys[1]})); }},
      {"get", [](Cache& cache, Keys keys) { (void)cache.get(keys[0]); }},
      {"get a hit", [](Cache& cache, Keys) { (void)cache.get("held"); }},
      {"get_many with a hit",
       [](Cache& cache, Keys keys) { (void)cache.get_many(std::array{std::string_view{"held"}, keys[0]}); }},
      {"get_many", [](Cache& cache, Keys keys) { (void)cache.get_many(keys); }},
      {"get_or_load", [](Cache& cache, Keys keys) { cache.get_or_load(keys[0], load_one); }},
      {"get_or_load_many", [](Cache& cache, Keys keys) { cache.get_or_load_many(keys, load_all); }, false},
      {"set_many", set_all, false},
      {"contains", [](Cache& cache, Keys) { (void)cache.contains("held"); }},
      {"ttl", [](Cache& cache, Keys) { (void)cache.ttl("held"); }},
      {"why", [](Cache& cache, Keys) { (void)cache.why("held"); }},
      {"stats", [](Cache& cache, Keys) { (void)cache.stats(); }},
      {"members", [](Cache& cache, Keys) { (void)cache.members(); }},
      {"staleness", [](Cache& cache, Keys) { (void)cache.staleness(); }},
      {"wait", [](Cache& cache, Keys keys) { cache.wait(cache.set(keys[0], "v"), 1, 1ms); }, false},
      {"wait for a neighbour",
       [](Cache& cache, Keys keys) { cache.wait(cache.set(keys[0], "v"), {.neighbours = 1}, 1ms); }, false},
      {"erase", [](Cache& cache, Keys) { cache.erase("held"); }},
      {"erase_many", [](Cache& cache, Keys keys) { cache.erase_many(keys); }, false},
      {"clear", [](Cache& cache, Keys) { cache.clear(); }}};
}

TEST_CASE("bad_alloc: a call throws and changes nothing, and the cache goes on", "[memory]") {
  const bool has_neighbour = GENERATE(false, true);
  Options options = has_neighbour ? node_options() : Options{.capacity_bytes = 512 << 10};
  options.copies = 1;
  Cache cache{options};
  std::optional<Cache> neighbour;
  if (has_neighbour) {
    options = joining(cache);
    options.copies = 1;
    neighbour.emplace(options);
  }
  cache.set("held", "v");
  int made = 0;
  for (const Call& call : all_calls()) {
    // Several keys for each allocation, since either node may be the keeper.
    for (long nth = 0, failed = 1; std::exchange(failed, 0) != 0; ++nth) {
      for (int i = 0; i < 4; ++i) {
        CAPTURE(has_neighbour, call.name, nth);
        const std::string key = "too long to lie within a string " + std::to_string(++made);
        const std::array<std::string_view, 2> keys{key, std::string_view{key}.substr(1)};
        if (has_neighbour) REQUIRE(eventually([&] { return Inspector::store(cache).divides_keys(); }));
        const auto before = slots_of(cache);
        const bool has_thrown = throws_when_failing(nth, [&] { call.make(cache, keys); });
        failed += allocations_failed;
        REQUIRE(broken_invariant(cache) == "");
        if (!has_thrown) continue;
        if (call.is_atomic) REQUIRE(slots_of(cache) == before);
        const auto began = std::chrono::steady_clock::now();
        call.make(cache, keys);
        REQUIRE(std::chrono::steady_clock::now() - began <
                20s);  // It waits for nothing that the first left behind.
      }
    }
  }
  if (has_neighbour) REQUIRE(replicates(cache));
}

TEST_CASE("bad_alloc: an asynchronous load either throws or calls back once, and leaves no flight",
          "[memory]") {
  Cache cache{{.capacity_bytes = 512 << 10}};
  for (long nth = 0, failed = 1; failed != 0; ++nth) {
    CAPTURE(nth);
    const std::string key = "too long to lie within a string " + std::to_string(nth);
    int calls = 0;
    const bool has_thrown = throws_when_failing(nth, [&] {
      cache.get_or_load_async(
          key, [](std::string_view wanted, LoadPromise promise) { promise.set_value(load_one(wanted)); },
          [&](const auto&...) { ++calls; });
    });
    failed = allocations_failed;
    REQUIRE(calls == (has_thrown ? 0 : 1));
    REQUIRE(cache.get_or_load(key, load_one, {.wait_at_most = 0ms}) == key);
  }
}

TEST_CASE("bad_alloc: a constructor throws and leaves nothing behind", "[memory]") {
  Options options = node_options();
  options.seeds = {"127.0.0.1:1"};
  options.log = [](LogLevel, std::string_view) {};
  options.secrets = {"a secret that is long enough to be one"};
  if (GENERATE(false, true)) options = {};
  std::optional<Cache> cache;
  long nth = 0;
  while (throws_when_failing(nth, [&] { cache.emplace(options); })) ++nth;
  CHECK(nth > 10);
  cache->set("key", "value");
  CHECK(holds(*cache, "key", "value"));
}

TEST_CASE("bad_alloc: neither close nor the destructor throws", "[memory]") {
  Cache seed{node_options()};
  for (long nth = 0, failed = 1; failed != 0; ++nth) {
    CAPTURE(nth);
    std::optional<Cache> cache{joining(seed)};
    REQUIRE(replicates(*cache));
    REQUIRE_FALSE(throws_when_failing(nth, [&] { cache->close(); }));
    failed = allocations_failed;
    CHECK(holds(*cache, "probe", "v"));
    REQUIRE_FALSE(throws_when_failing(0, [&] { cache.reset(); }));
  }
}

TEST_CASE("bad_alloc: a node ends, and another goes on, though no thread got memory for a while",
          "[memory]") {
  Cache seed{node_options()};
  std::optional<Cache> cache{joining(seed)};
  REQUIRE(replicates(*cache));
  all_allocations_fail = true;
  cache.reset();
  all_allocations_fail = false;
  cache.emplace(joining(seed));
  CHECK(replicates(*cache));
  CHECK(replicates(seed));
}

TEST_CASE("bad_alloc: a replica that failed to copy the floors copies them at the next call", "[memory]") {
  crdt::Store store{{.shards = 1}, crdt::Origin{7}};
  gossip::Context context{{}, store};
  gossip::ClusterView view{context};
  gossip::OriginTableEvictor room{context, view};
  const gossip::OwnClockQuarantine clock_watch{context};
  gossip::Replica replica{context, view.watermarks, room, clock_watch};

  store.adopt_gc_horizons({{crdt::Origin{1}, store.clock().tick(crdt::WallMs{1'000h})}});
  REQUIRE(throws_when_failing(0, [&] { return replica.gc_horizons().size(); }));
  CHECK(replica.gc_horizons().size() == 1);
}

}  // namespace
}  // namespace geolru::test
