// tests/lib/convenience_test.cpp – the short forms of calls: TTLs, lists, ranges, and other shapes of loaders.
#include <format>
#include <list>
#include <map>
#include <mutex>
#include <set>
#include <sstream>

#include <geolru/testing.hpp>
#include <geolru/typed.hpp>

#include "lib/prefix_types.hpp"
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;
using namespace geolru::test;

namespace {

using Strings = std::vector<std::string>;

std::string text_of(const Value& value) { return std::string{value.view()}; }
std::string text_of(const std::string& value) { return value; }

template <typename Found>
std::string joined(const std::vector<std::optional<Found>>& values) {
  std::string all;
  for (const std::optional<Found>& value : values) all += value ? text_of(*value) : "-";
  return all;
}

/// Runs `test` on a Cache and on a TypedCache, which accept the same arguments. Their time stands still.
template <typename Test>
void on_both(Test test) {
  Cache bytes{{.clock = std::make_shared<ManualClock>()}};
  TypedCache<std::string> typed{bytes, "typed:"};
  test(bytes);
  test(typed);
}

}  // namespace

TEST_CASE("std::format takes values, explanations and tokens", "[lib]") {
  Cache cache;
  const WriteToken token = cache.set("key", "Ada");
  const Why why = cache.why("key");
  CHECK(std::format("[{:>5}]", *cache.get("key")) == "[  Ada]");
  CHECK(std::format("{} {}", token, why).starts_with(token.to_string() + " served: written by "));
  const Why ageless = cache.why("absent");  // The text of a written key has its age, which changes.
  CHECK(std::format("{} {}", token, ageless) == token.to_string() + " " + to_string(ageless));
}

TEST_CASE("convenience: a duration is a TTL, and braces still mean options", "[lib]") {
  on_both([](auto& cache) {
    const auto ttl_after = [&](WriteToken) { return cache.ttl("k").value(); };
    CHECK(ttl_after(cache.set("k", "v", 30s)) == 30s);
    CHECK(ttl_after(cache.set("k", "v", 1.5s)) == 1500ms);
    CHECK(ttl_after(cache.set("k", "v", 1ns)) == 1ms);
    CHECK(ttl_after(cache.set("k", "v", std::chrono::hours::max())) == no_expiry);
    CHECK(ttl_after(cache.set("k", "v", {30s})) == 30s);
    CHECK(ttl_after(cache.set("k", "v", {})) == 24h);
    CHECK_THROWS_AS(cache.set("k", "v", 0s), std::invalid_argument);
    CHECK_THROWS_AS(cache.set("k", "v", std::chrono::hours::min()), std::invalid_argument);
    cache.get_or_load("loaded", [] { return "v"; }, 5min);
    CHECK(cache.ttl("loaded") == 5min);
  });
}

TEST_CASE("convenience: keys and entries may be braced lists or any range", "[lib]") {
  on_both([](auto& cache) {
    const std::string long_key(40, 'c');
    cache.set_many({{"a", "1"}, {std::string{"b"}, "2"}}, {.ttl = 1h});
    cache.set_many(std::map<std::string, std::string>{{long_key, "3"}});
    CHECK(joined(cache.get_many({"a", "x", long_key})) == "1-3");
    CHECK(joined(cache.get_many({"a"})) == "1");
    CHECK(cache.get_many({}).empty());
    CHECK(joined(cache.fetch_many(Strings{"b", "a"})) == "21");
    CHECK(joined(cache.get_many(std::set<std::string>{"b", "a"})) == "12");
    CHECK(joined(cache.get_many(std::vector<const char*>{"b"})) == "2");

    // This range overwrites its one element at each step.
    std::istringstream words{long_key + " a"};
    using Words = std::istream_iterator<std::string>;
    struct Input {
      std::istream* stream;
      [[nodiscard]] Words begin() const { return Words{*stream}; }
      [[nodiscard]] Words end() const { return {}; }
    };
    CHECK(joined(cache.get_many(Input{&words})) == "31");

    cache.erase_many({"a", "b"});
    CHECK(joined(cache.get_many({"a", "b", long_key})) == "--3");
    cache.erase_many(Strings{long_key});
    CHECK_FALSE(cache.contains(long_key));
  });
}

TEST_CASE("convenience: double braces are still a span, and not one key between two pointers", "[lib]") {
  on_both([](auto& cache) {
    cache.set_many({{{"a", "1"}, {"b", "2"}}});
    CHECK(joined(cache.get_many({{"a", "b"}})) == "12");
    const std::string_view key = "b";
    CHECK(joined(cache.get_many({&key, 1})) == "2");
  });
}

TEST_CASE("convenience: a loader may take a string, or nothing", "[lib]") {
  on_both([](auto& cache) {
    const std::string key(40, 'k');
    // NOLINTNEXTLINE(bugprone-return-const-ref-from-parameter): the cache must keep that temporary alive.
    CHECK(cache.get_or_load(key, [](const std::string& wanted) -> const std::string& { return wanted; }) ==
          key);
    CHECK(cache.get_or_load("b", [] { return std::optional<std::string>{"2"}; }) == "2");
    CHECK_FALSE(cache.get_or_load("c", [] { return std::nullopt; }));
    const auto query = [](const Strings& missed) {
      return std::vector<std::pair<std::string_view, std::string>>{{missed.front(), missed.back()}};
    };
    CHECK(joined(cache.get_or_load_many({"b", "d", "e"}, query)) == "2e-");
    CHECK(joined(cache.get_or_load_many(Strings{"d", "e"}, query)) == "ee");
  });
}

TEST_CASE("convenience: an empty function or a null pointer is an empty callback", "[lib]") {
  using Loader = void(std::string_view, LoadPromise);
  Cache cache;
  CHECK_THROWS_AS(cache.get_or_load_async("k", std::function<Loader>{}, {}), std::invalid_argument);
  CHECK_FALSE(AsyncLoader{static_cast<Loader*>(nullptr)});
  CHECK(AsyncLoader{+[](std::string_view, LoadPromise) {}});
}

TEST_CASE("convenience: two types with one prefix are logged once", "[lib]") {
  std::mutex mutex;
  Strings warnings;
  {
    Cache cache{{.log = [&](LogLevel level, std::string_view text) {
      const std::lock_guard lock{mutex};
      if (level == LogLevel::warning) warnings.emplace_back(text);
    }}};
    const TypedCache<int> counts{cache, "a\n"}, more_counts{cache, "a\n"}, others{cache, "b"};
    const TypedCache<float> prices{cache, "a\n"}, more_prices{cache, "a\n"}, apart{cache, "c"};
    CHECK(eventually([&] {
      const std::lock_guard lock{mutex};
      return !warnings.empty();
    }));
  }
  REQUIRE(warnings.size() == 1);
  CHECK_THAT(warnings[0], Catch::Matchers::StartsWith(
                              R"(TypedCache<int> and TypedCache<float> have the same prefix "a\)"));
}

TEST_CASE("convenience: each cache warns, among hundreds and at the address of an earlier one", "[lib]") {
  std::atomic<std::size_t> warnings = 0;
  const Options options{.capacity_bytes = 65'536, .log = [&](LogLevel level, std::string_view) {
                          warnings += level == LogLevel::warning ? 1 : 0;
                        }};
  const auto misuse = [](Cache& cache) {
    const TypedCache<int> counts{cache};
    const TypedCache<float> prices{cache};
  };
  std::list<Cache> caches;
  for (int i = 0; i < 600; ++i) misuse(caches.emplace_back(options));
  CHECK(eventually([&] { return warnings == 600; }));
  std::optional<Cache> reused;
  for (const std::size_t expected : {601U, 602U}) {
    misuse(reused.emplace(options));
    CHECK(eventually([&] { return warnings == expected; }));
  }
}

TEST_CASE("convenience: threads agree on the type of a prefix, and the table is bounded", "[lib]") {
  PrefixTypes types;
  std::atomic<std::size_t> warnings = 0;
  const auto note = [&](const char* type, std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) warnings += types.note(std::to_string(i), type).has_value();
  };
  std::thread other{note, "int", 500};
  note("float", 500);
  other.join();
  CHECK(warnings == 500);
  note("int", 5'000);
  note("float", 5'000);
  CHECK(warnings == PrefixTypes::prefixes_max);
}

namespace with_plain_operator {
inline std::ostream& operator<<(std::ostream& stream, const Value&) { return stream << " plain"; }
inline void print(std::ostream& stream, const Value& value) { stream << value; }
}  // namespace with_plain_operator

namespace with_generic_operator {
template <std::same_as<Value> Printable>
std::ostream& operator<<(std::ostream& stream, const Printable&) {
  return stream << " generic";
}
inline void print(std::ostream& stream, const Value& value) { stream << value; }
}  // namespace with_generic_operator

TEST_CASE("value: it copies and prints all its bytes, unless the program has its own operator", "[lib]") {
  const std::string bytes{"a\0b", 3};
  Cache cache;
  cache.set("k", bytes);
  const Value value = cache.get("k").value();
  CHECK(value.str() == bytes);
  std::ostringstream stream;
  stream << value;
  with_plain_operator::print(stream, value);
  with_generic_operator::print(stream, value);
  CHECK(stream.str() == bytes + " plain generic");
}
