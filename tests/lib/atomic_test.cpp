// Sliding expiry, confirmed writes, atomic calls and counters through Cache, TypedCache and C.
#include <array>
#include <atomic>
#include <future>
#include <memory>
#include <thread>
#include <vector>

#include <geolru.h>
#include <geolru/testing.hpp>
#include <geolru/typed.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace atomic_test {

using Outcome = Decided::Outcome;

/// Caches on loopback. Their timeouts are long, so that a busy machine changes no outcome.
struct Nodes {
  std::vector<std::unique_ptr<Cache>> all;

  Nodes(std::initializer_list<const char*> regions, bool confirms = false) {
    for (const char* region : regions) add(region, confirms);
    for (const auto& node : all) {
      REQUIRE(eventually([&] {
        const auto members = node->members();
        return node->health().warm && members.size() == all.size() &&
               std::ranges::all_of(members, [](const Member& each) { return each.self || each.linked; });
      }));
    }
  }
  void add(const char* region, bool confirms = false) {
    Options options{
        .region = region, .listen = "127.0.0.1:0", .fetch_timeout = 20s, .confirm_writes = confirms};
    for (const auto& node : all)
      options.seeds.push_back("127.0.0.1:" + std::to_string(Inspector::loop(*node).port()));
    all.push_back(std::make_unique<Cache>(options));
  }
  Cache& operator[](std::size_t index) { return *all[index % all.size()]; }
  /// Runs `work(cache)` for all caches at once.
  template <typename Work>
  void on_each(Work work) {
    std::vector<std::jthread> threads;
    for (const auto& node : all) threads.emplace_back([&] { work(*node); });
  }
};

std::optional<std::string> append_x(std::optional<std::string_view> held) {
  return std::string{held.value_or("")} + 'x';
}

TEST_CASE("atomic: add, increment and modify take a bare TTL", "[atomic]") {
  Cache cache;
  TypedCache<int> typed{cache};
  CHECK(cache.add("a", "x", 90s));
  CHECK(cache.increment("b", 1, 1.5min));
  CHECK(cache.modify("c", [](std::optional<std::string_view>) { return "x"; }, 90s));
  CHECK(typed.add("d", 1, 90s));
  CHECK(typed.increment("e", 1, 90s));
  CHECK(typed.modify("f", [](std::optional<int>) { return 1; }, 90s));
  for (const char* key : {"a", "b", "c", "d", "e", "f"}) {
    CHECK(cache.ttl(key) > 61s);
    CHECK(cache.ttl(key) <= 90s);
  }
  CHECK(cache.add("g", "x", {}));
  CHECK_THROWS_AS(cache.add("h", "x", -1s), std::invalid_argument);
}

TEST_CASE("atomic: each call reports what it wrote, found or took", "[atomic]") {
  Nodes nodes{"eu", "eu"};
  Cache local;
  Cache& cache = *std::array{&local, &nodes[0], &nodes[1]}[GENERATE(0U, 1U, 2U)];
  CHECK(cache.take("k").outcome == Outcome::declined);
  CHECK(cache.expire("k", 1min).outcome == Outcome::declined);
  CHECK(cache.add("k", "40", {.set = {.ttl = 1h, .tags = {"t"}}}));
  const Decided second = cache.add("k", "other");
  CHECK((second.outcome == Outcome::declined && second.value == "40"));
  CHECK(cache.increment("k", 2, {.set = {.ttl = 1s}}).value == "42");
  CHECK(cache.ttl("k") > 59min);
  CHECK(cache.expire("k", 1min).value == "42");
  CHECK(cache.ttl("k") <= 1min);
  CHECK(cache.modify("k", append_x, {.set = {.keep_ttl = true}}).value == "42x");
  CHECK(cache.increment("k", 1).outcome == Outcome::declined);
  CHECK(cache.modify("k", [](auto) { return std::optional<std::string>{}; }).value == "42x");
  CHECK(cache.peek("k")->tags == std::vector{cache.tag_hash("t")});
  CHECK(cache.take("k").value == "42x");
  CHECK_FALSE(cache.get("k"));
}

TEST_CASE("atomic: three nodes lose no increment or modification, and one wins each add and take",
          "[atomic]") {
  Nodes nodes{"eu", "eu", "eu"};
  std::atomic<int> added = 0, taken = 0;
  nodes.on_each([&](Cache& cache) {
    for (int i = 0; i < 100; ++i) {
      cache.increment("n", 1);
      cache.modify("text", append_x);
      added += cache.add("token" + std::to_string(i), "v") ? 1 : 0;
    }
  });
  nodes.on_each([&](Cache& cache) {
    for (int i = 0; i < 100; ++i) taken += cache.take("token" + std::to_string(i)) ? 1 : 0;
  });
  CHECK(nodes[0].increment("n", 0).value == "300");
  CHECK(nodes[1].take("text").value == std::string(300, 'x'));
  CHECK((added == 100 && taken == 100));
}

TEST_CASE("atomic: more asynchronous calls than the engine takes at once all end, each with its own result",
          "[atomic]") {
  Nodes nodes{"eu", "eu"};
  constexpr int increments = 5'000, modifications = 200;
  std::atomic<std::int64_t> sum = 0, ended = 0;
  const auto note = [&](const Decided& decided) {
    sum += decided.value ? std::strtol(decided.value->str().c_str(), nullptr, 10) : 0;
    ended += decided ? 1 : 0;
  };
  for (int i = 0; i < increments; ++i) nodes[i].increment_async("n", 1, note);
  for (int i = 0; i < modifications; ++i) nodes[i].modify_async("text", append_x, note);
  REQUIRE(eventually([&] { return ended == increments + modifications; }));
  CHECK(sum == increments * (increments + 1) / 2);
  CHECK(nodes[0].take("text").value == std::string(modifications, 'x'));
}

TEST_CASE("atomic: an exception of the change ends the call and writes nothing", "[atomic]") {
  Cache cache;
  const auto fail = [](std::optional<std::string_view>) -> std::optional<std::string> {
    throw std::range_error{"no"};
  };
  CHECK_THROWS_AS(cache.modify("k", fail), std::range_error);
  Decided result;
  cache.modify_async("k", fail, [&](Decided decided) { result = std::move(decided); });
  CHECK((result.outcome == Outcome::declined && result.error && !cache.contains("k")));
}

TEST_CASE("atomic: a swap applies only to the entry that was seen", "[atomic]") {
  Nodes nodes{"eu", "eu"};
  Cache& cache = nodes[GENERATE(0, 1)];
  cache.add("k", "a", {.set = {.ttl = 1h}});
  const Swapped lost = cache.swap("k", std::nullopt, {.kind = EntryChange::Kind::set, .value = "b"});
  REQUIRE((lost.outcome == Outcome::declined && lost.entry && lost.entry->value == "a"));
  const Swapped won =
      cache.swap("k", lost.entry, {.kind = EntryChange::Kind::set, .value = "b", .turn = lost.turn});
  CHECK((won.outcome == Outcome::written && won.entry->expires == lost.entry->expires));
  CHECK(cache.swap("k", won.entry, {}).outcome == Outcome::written);
  CHECK(cache.swap("k", lost.entry, {.kind = EntryChange::Kind::erase}).outcome == Outcome::declined);
  CHECK_THROWS_AS(cache.swap("other", won.entry, {}), std::invalid_argument);
}

TEST_CASE("atomic: bad arguments are refused, and large values need permission to stay on one node",
          "[atomic]") {
  Nodes nodes{"eu", "eu"};
  CHECK_THROWS_AS(nodes[0].touch("k", 0s), std::invalid_argument);
  CHECK_THROWS_AS(nodes[0].touch("k", 1s, {.slack = 2}), std::invalid_argument);
  CHECK_THROWS_AS(nodes[0].expire("k", -1s), std::invalid_argument);
  CHECK_THROWS_AS(nodes[0].take("k", {.timeout = 0s}), std::invalid_argument);
  CHECK_THROWS_AS(nodes[0].count("k", 1, 0s), std::invalid_argument);
  CHECK_THROWS_AS(nodes[0].count("k", 1, 50 * 24h), std::invalid_argument);
  CHECK_THROWS_AS(nodes[0].take(std::string(40'000, 'k')), std::length_error);
  const std::string large(300'000, 'v');
  Cache& cache = nodes[GENERATE(0, 1)];
  CHECK_THROWS_AS(cache.add("k", large), std::length_error);
  CHECK(cache.add("k", large, {.alone_if_unreachable = true}));
  CHECK(cache.take("k", {.alone_if_unreachable = true}).value == large);
}

TEST_CASE("atomic: a closed cache decides by itself, and its neighbour takes over", "[atomic]") {
  Nodes nodes{"eu", "eu"};
  for (int i = 0; i < 20; ++i) nodes[i].increment(std::to_string(i), 1, {.confirm = true});
  nodes[0].close();
  for (int i = 0; i < 40; ++i) CHECK(nodes[i / 20].increment(std::to_string(i % 20), 1).value == "2");
}

TEST_CASE("touch: the expiry slides, and slight touches write nothing", "[atomic]") {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.clock = clock}};
  CHECK_FALSE(cache.touch("k", 16s));
  cache.set("k", "v", 16s);
  clock->advance(500ms);
  CHECK(cache.touch("k", 16s) == 15'500ms);
  CHECK(cache.touch("k", 16s, {.slack = 0}) == 16s);
  for (int i = 0; i < 5; ++i) {
    clock->advance(10s);
    CHECK(cache.touch("k", 16s) == 16s);
  }
  clock->advance(16s);
  CHECK_FALSE(cache.touch("k", 16s));
}

TEST_CASE("confirm: after a confirmed write of any kind, no neighbour serves the old value", "[atomic]") {
  Nodes nodes{{"eu", "eu", "eu"}, true};
  const auto all_have = [&](std::optional<std::string> wanted) {
    return std::ranges::all_of(nodes.all, [&](const auto& node) {
      const auto held = node->get("k");
      return held ? held->view() == wanted : !wanted;
    });
  };
  for (int i = 0; i < 30; ++i) {
    nodes[i].set("k", "1", {.tags = {"t"}});
    REQUIRE(all_have("1"));
    nodes[i + 1].increment("k", 1);
    REQUIRE(all_have("2"));
    nodes[i].update("k", append_x);
    REQUIRE(all_have("2x"));
    i % 3 == 0 ? nodes[i].erase_many({"k"}) : i % 3 == 1 ? nodes[i].erase_tag("t") : nodes[i].clear();
    REQUIRE(all_have(std::nullopt));
  }
  std::promise<bool> confirmed;
  nodes[0].confirm_async(nodes[1].add("k", "v").token, [&](bool result) { confirmed.set_value(result); });
  CHECK(confirmed.get_future().get());
}

TEST_CASE("count: the sum covers all regions, and a tag erase resets it", "[atomic]") {
  Nodes nodes{"eu", "us", "ap"};
  // Windows begin at multiples of their length, and this one must not end during the test.
  std::chrono::milliseconds window = 10h;
  while (window - std::chrono::system_clock::now().time_since_epoch() % window < 10min) window -= 7min;
  nodes.on_each([&](Cache& cache) {
    for (int i = 0; i < 50; ++i) cache.count("hits", 2, window);
  });
  for (const auto& node : nodes.all) CHECK(eventually([&] { return node->count("hits", 0, window) == 300; }));
  Cursor cursor;
  CHECK((nodes[0].scan(cursor, 100).empty() && !nodes[0].get("hits")));
  nodes[0].erase_tag("hits");
  CHECK(eventually([&] { return nodes[1].count("hits", 0, window) == 0; }));
}

TEST_CASE("count: each window begins at zero", "[atomic]") {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.clock = clock}};
  CHECK(cache.count("hits", 5, 1min) == 5);
  CHECK(cache.count("hits", -1, 1min) == 4);
  CHECK(cache.count("hits", 1, 1h) == 1);
  clock->advance(1min);
  std::optional<std::int64_t> sum;
  cache.count_async("hits", 1, 1min, [&](std::optional<std::int64_t> result) { sum = result; });
  CHECK(sum == 1);
}

TEST_CASE("typed: atomic calls encode and decode under the prefix", "[atomic]") {
  Cache cache;
  TypedCache<std::int32_t> numbers{cache, "n:"};
  CHECK(numbers.add("k", 40));
  CHECK(numbers.add("k", 1).value == 40);
  CHECK(numbers.increment("k", 2).value == 42);
  CHECK_FALSE(numbers.increment("k", std::numeric_limits<std::int32_t>::max()));
  CHECK(
      numbers.modify("k", [](std::optional<std::int32_t> held) { return std::optional{*held * 2}; }).value ==
      84);
  CHECK((numbers.touch("k", 1min) && numbers.expire("k", 1s) && cache.ttl("n:k") <= 1s));
  std::vector<std::optional<std::int32_t>> results;
  const auto note = [&](const TypedDecided<std::int32_t>& decided) { results.push_back(decided.value); };
  numbers.add_async("a", 1, note);
  numbers.increment_async("a", 2, note);
  numbers.expire_async("a", 1min, note);
  numbers.take_async("a", note);
  CHECK(results == std::vector<std::optional<std::int32_t>>{1, 3, 3, 3});
  CHECK((numbers.count("c", 2, 1h) && !numbers.take("a")));
}

TEST_CASE("c: atomic calls return a miss when they are declined", "[atomic]") {
  geolru_cache* cache = nullptr;
  geolru_options* const options = geolru_options_new();
  REQUIRE(geolru_open(options, &cache) == GEOLRU_OK);
  geolru_options_free(options);
  std::int64_t number = 0;
  geolru_token token{};
  CHECK(geolru_touch(cache, "k", 1, 1'000, nullptr, &number) == GEOLRU_MISS);
  CHECK(geolru_add(cache, "k", 1, "4", 1, nullptr, &token) == GEOLRU_OK);
  CHECK(geolru_confirm(cache, token) == GEOLRU_OK);
  CHECK(geolru_add(cache, "k", 1, "5", 1, nullptr, nullptr) == GEOLRU_MISS);
  CHECK((geolru_increment(cache, "k", 1, 3, nullptr, &number) == GEOLRU_OK && number == 7));
  CHECK(geolru_expire(cache, "k", 1, 0, nullptr, nullptr) == GEOLRU_ERROR_ARGUMENT);
  const geolru_updater to_nine = [](void*, const geolru_bytes*, geolru_result* result) {
    return geolru_result_set(result, "9", 1, nullptr);
  };
  CHECK(geolru_modify(cache, "k", 1, to_nine, nullptr, nullptr, nullptr) == GEOLRU_OK);
  const geolru_number_done note = [](void* out, geolru_status, std::int64_t sum) {
    *static_cast<std::int64_t*>(out) = sum;
  };
  CHECK((geolru_increment_async(cache, "k", 1, 1, nullptr, note, &number) == GEOLRU_OK && number == 10));
  CHECK((geolru_count_async(cache, "k", 1, 3, 60'000, nullptr, note, &number) == GEOLRU_OK && number == 3));
  geolru_value* taken = nullptr;
  CHECK(geolru_take(cache, "k", 1, nullptr, &taken) == GEOLRU_OK);
  CHECK(std::string_view{geolru_value_data(taken), geolru_value_size(taken)} == "10");
  geolru_value_free(taken);
  geolru_status status = GEOLRU_OK;
  const geolru_done keep = [](void* out, geolru_status result, const geolru_value*) {
    *static_cast<geolru_status*>(out) = result;
  };
  CHECK((geolru_take_async(cache, "k", 1, nullptr, keep, &status) == GEOLRU_OK && status == GEOLRU_MISS));
  geolru_close(cache);
}

TEST_CASE("atomic: modify adds its tags to those of the entry, and drops none silently", "[lib][atomic]") {
  Nodes nodes{{"eu", "eu"}, true};
  const auto change = [](std::optional<std::string_view>) { return "changed"; };
  for (const auto& node : nodes.all) {
    for (const char* const erased : {"old", "added"}) {
      node->set("key", "value", {.tags = {"old"}});
      REQUIRE(node->modify("key", change, {.set = {.tags = {"added"}}}));
      REQUIRE(node->peek("key")->tags.size() == 2);
      node->erase_tag(erased);
      CHECK_FALSE(node->contains("key"));
    }
    node->set("key", "value", {.tags = {"1", "2", "3", "4", "5", "6", "7", "8"}});
    CHECK_THROWS_AS(node->modify("key", change, {.set = {.tags = {"9"}}}), std::invalid_argument);
  }
}

TEST_CASE("atomic: take and increment decline what they cannot read", "[lib][atomic]") {
  Nodes nodes{{"eu", "eu"}, true};
  const auto [value, is_hash] =
      GENERATE(table<std::string, bool>({{"41", false}, {"41", true}, {"8 bytes.", true}}));
  for (const auto& node : nodes.all) {
    TypedCache<std::int64_t> numbers{*node, "n:"};
    node->set("n:key", value, {.is_hash = is_hash});
    CHECK(numbers.increment("key", 1).outcome == Outcome::declined);
    CHECK(numbers.take("key").outcome == Outcome::declined);
    if (is_hash) CHECK(node->take("n:key").outcome == Outcome::declined);
    if (is_hash) CHECK(node->increment("n:key", 1).outcome == Outcome::declined);
    CHECK(node->peek("n:key").value_or(FetchedEntry{}).value.view() == value);
    node->set("n:key", "-1000000");
    CHECK(numbers.increment("key", 1).outcome == Outcome::declined);
    numbers.set("key", 41);
    CHECK(numbers.increment("key", 1).value == 42);
    CHECK(numbers.take("key").value == 42);
    CHECK_FALSE(numbers.take("key"));
  }
}

TEST_CASE("atomic: a watch does not show the cells of a counter", "[lib][atomic]") {
  Cache cache;
  std::atomic<int> events{0}, until_last{0};
  const Subscription watch = cache.watch({}, [&](const Event& event) {
    ++events;
    if (event.key == "last") until_last = events.load();
  });
  REQUIRE(cache.count("rate", 1, std::chrono::hours{1}) == 1);
  cache.set("last", "value");
  REQUIRE(eventually([&] { return until_last != 0; }));
  CHECK(until_last == 1);
}

}  // namespace atomic_test
}  // namespace geolru::test
