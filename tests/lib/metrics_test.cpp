// tests/lib/metrics_test.cpp – the values and labels of prometheus_text. tests/monitoring checks its format.
#include <algorithm>
#include <array>
#include <sstream>

#include <geolru/metrics.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;
using namespace geolru::test;
using Catch::Matchers::ContainsSubstring;

TEST_CASE("metrics: every counter is exported with its value", "[lib]") {
  Cache cache{{.capacity_bytes = 1 << 20}};
  cache.set("key", "value");
  for (int i = 0; i < 3; ++i) CHECK(cache.get("key"));
  CHECK_FALSE(cache.get("absent"));

  const std::string text = prometheus_text(cache);
  for (const CounterName& counter : counter_names) {
    const std::string name =
        counter.name == std::string_view{"fetch_wait_us"} ? "fetch_wait_seconds" : counter.name;
    CHECK(text.find("\n# TYPE geolru_" + name + "_total counter\n") != std::string::npos);
  }
  for (const char* line :
       {"geolru_hits_total 3", "geolru_misses_total 1", "geolru_entries 1", "geolru_ready 1",
        "geolru_capacity_bytes 1048576", "geolru_clock_offset_seconds 0.000",
        "geolru_problem{code=\"refused\"} 0", "# TYPE geolru_entries gauge"})
    CHECK_THAT(text, ContainsSubstring('\n' + std::string{line} + '\n'));
}

TEST_CASE("metrics: a collector gets exactly the samples of the text", "[lib]") {
  Cache cache{{.name = "Z\xfcrich \"1\""}};
  cache.set("key", "value");
  std::vector<std::string> visited, printed;
  for_each_sample(cache, [&](const Sample& sample) {
    visited.emplace_back(sample.name);
    CHECK_FALSE(sample.help.empty());
    if (sample.name == "geolru_info") CHECK(sample.labels[0].value == R"(Z\xfcrich "1")");
    if (sample.name == "geolru_hits_total") CHECK(sample.type == Sample::Type::counter);
    if (sample.name != "geolru_entries") return;
    CHECK(sample.type == Sample::Type::gauge);
    CHECK(sample.value == static_cast<double>(cache.stats().entries));  // No lock is held.
  });
  std::istringstream text{prometheus_text(cache)};
  for (std::string line; std::getline(text, line);) {
    if (!line.starts_with('#')) printed.push_back(line.substr(0, line.find_first_of("{ ")));
  }
  CHECK(visited == printed);
  CHECK(std::ranges::count(visited, "geolru_problem") > 10);
}

TEST_CASE("metrics: labels are escaped, and are valid UTF-8", "[lib]") {
  const Cache cache;
  const auto [name, label] = GENERATE(table<const char*, const char*>({
      {"a\"b\\c\nd", R"(a\"b\\c\nd)"},
      {"Zürich 東京 🌍", "Zürich 東京 🌍"},
      {"Z\xfcrich", R"(Z\\xfcrich)"},
      {"cut \xe6\x9d", R"(cut \\xe6\\x9d)"},
      {"\xed\xa0\x80", R"(\\xed\\xa0\\x80)"},
      {"\xe0\x80\xaf", R"(\\xe0\\x80\\xaf)"},
  }));
  const std::array caches{NamedCache{name, cache}};
  CHECK_THAT(prometheus_text(caches),
             ContainsSubstring("geolru_ready{cache=\"" + std::string{label} + "\"} 1\n"));
}

TEST_CASE("metrics: several caches share one description of each metric", "[lib]") {
  Cache users;
  const Cache pages;
  users.set("key", "value");
  CHECK_THAT(prometheus_text(std::array{NamedCache{"users", users}, NamedCache{"pages", pages}}),
             ContainsSubstring("# TYPE geolru_entries gauge\n"
                               "geolru_entries{cache=\"users\"} 1\n"
                               "geolru_entries{cache=\"pages\"} 0\n"));
  CHECK_THROWS_WITH(prometheus_text(std::array{NamedCache{"users", users}, NamedCache{"users", pages}}),
                    ContainsSubstring("two caches called \"users\""));
}

TEST_CASE("metrics: staleness is reported by region, and problems by code", "[lib][net]") {
  const Cache east{{.region = "east", .listen = "127.0.0.1:0"}};
  const std::string seed = east.members()[0].address;
  const Cache west{{.region = "west", .seeds = {seed}}};
  const Cache stranger{{.cluster = "other", .seeds = {seed}}};
  const auto shows = [](const Cache& cache, const char* part) {
    return eventually([&] { return prometheus_text(cache).find(part) != std::string::npos; });
  };
  CHECK(shows(west, "\ngeolru_staleness_seconds{region=\"east\"} 0."));
  CHECK(shows(west, "\ngeolru_staleness_of_all_seconds{region=\"east\"} 0."));
  CHECK(shows(stranger, "\ngeolru_problem{code=\"refused\"} 1\n"));
}
