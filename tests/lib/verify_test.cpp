// `verify_share`: some hits of loads are checked against the source.
#include <map>
#include <mutex>

#include <geolru/testing.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

/// A local cache that holds "old" under "key", while its source has `row`.
struct Verified {
  Verified() {
    read();
    row = "new";
  }

  std::string read(const std::string& key = "key", SetOptions options = {}) {
    const auto value = cache.get_or_load(key, [&] { return row; }, std::move(options));
    return value ? std::string{value->view()} : "(none)";
  }
  std::string logged() {
    const std::lock_guard lock{mutex};
    return lines;
  }

  std::mutex mutex;
  std::string lines;
  std::optional<std::string> row = "old";
  const std::shared_ptr<ManualClock> clock = std::make_shared<ManualClock>();
  Cache cache{{.log =
                   [this](LogLevel, std::string_view line) {
                     const std::lock_guard lock{mutex};
                     lines += line;
                   },
               .clock = clock,
               .verify_share = 1}};
};

TEST_CASE_METHOD(Verified, "verify: an entry that differs twice, 5 s apart, is logged and erased",
                 "[verify]") {
  CHECK(read() == "old");
  clock->advance(4'999ms);
  CHECK(read() == "old");
  CHECK(cache.stats().verifications == 1);
  clock->advance(1ms);
  CHECK(read("key", {.verify_share = 1e-12}) == "old");  // The second check is not left to chance.
  CHECK(cache.stats().verify_mismatches == 1);
  CHECK(read() == "new");
  REQUIRE(eventually([&] { return logged().find("\"key\" differs from its source") != std::string::npos; }));
  CHECK(logged().find("served: written by") != std::string::npos);
}

TEST_CASE_METHOD(Verified, "verify: a late erase, or a source that agrees again, is no mismatch",
                 "[verify]") {
  read();
  SECTION("erase") {
    cache.erase("key");
    read();
    row = "newer";
  }
  SECTION("rollback") { row = "old"; }
  clock->advance(6s);
  read();
  read();
  CHECK(cache.stats().verifications == 2);
  CHECK(cache.stats().verify_mismatches == 0);
}

TEST_CASE_METHOD(Verified, "verify: a source that is behind the entry, or fails, proves nothing",
                 "[verify]") {
  for (int i = 0; i < 4; ++i) {
    CHECK(read("key", {.source_lag = 1min}) == "old");
    clock->advance(6s);
    const auto fails = []() -> std::string { throw std::runtime_error{"down"}; };
    CHECK(cache.get_or_load("key", fails)->view() == "old");
    clock->advance(6s);
  }
  CHECK(cache.stats().verifications == 4);
  CHECK(cache.stats().loads_failed == 4);
  CHECK(cache.stats().verify_mismatches == 0);
}

TEST_CASE_METHOD(Verified, "verify: a deleted row and a remembered absence are repaired too", "[verify]") {
  row.reset();
  read("inserted", {.empty_ttl = 1h});
  for (int i = 0; i < 2; ++i, clock->advance(5s)) CHECK(read() == "old");
  row = "new";
  for (int i = 0; i < 2; ++i, clock->advance(5s)) CHECK(read("inserted") == "(none)");
  CHECK(cache.stats().verify_mismatches == 2);
  CHECK(read("inserted") == "new");
}

TEST_CASE_METHOD(Verified, "verify: no second has more than ten checks, and all suspects get theirs",
                 "[verify]") {
  constexpr int keys = 60;
  for (int key = 0; key < keys; ++key) read(std::to_string(key));
  row = "newer";
  std::vector<std::uint64_t> checks;
  for (int step = 0; step < 2'000; ++step, clock->advance(50ms)) {
    checks.push_back(cache.stats().verifications);
    for (int key = 0; key < keys; ++key) read(std::to_string((key + step / 3) % keys));
  }
  for (std::size_t step = 20; step < checks.size(); ++step) REQUIRE(checks[step] - checks[step - 20] <= 10);
  CHECK(cache.stats().verify_mismatches == keys);
}

TEST_CASE_METHOD(Verified, "verify: a miss does not wait for a check that hangs", "[verify]") {
  LoadPromise hanging;
  cache.set("brief", "old", 1s);
  cache.get_or_load_async(
      "brief", [&](std::string_view, LoadPromise promise) { hanging = std::move(promise); },
      [](LoadReport) {}, {}, RefreshMode::in_call);
  REQUIRE(hanging);
  clock->advance(2s);
  CHECK(read("brief", {.wait_at_most = 0ms}) == "new");
}

TEST_CASE_METHOD(Verified, "source: a time in the future is logged", "[load]") {
  cache.get_or_load("ahead",
                    [] { return Loaded{.value = "row", .as_of = std::chrono::system_clock::now() + 1h}; });
  CHECK(eventually([&] { return logged().find("check its time zone") != std::string::npos; }));
}

TEST_CASE_METHOD(Verified, "verify: a call chooses its own share", "[verify]") {
  row = "old";
  for (int i = 0; i < 100; ++i, clock->advance(1s)) read("key", {.verify_share = 0});
  CHECK(cache.stats().verifications == 0);
  INFO("the draws follow from the origin " << cache.stats().origin);
  for (int i = 0; i < 2'000; ++i, clock->advance(1s)) read("key", {.verify_share = 0.1});
  CHECK(cache.stats().verifications > 100);
  CHECK(cache.stats().verifications < 300);
  CHECK_THROWS_AS(read("key", {.verify_share = 1.5}), std::invalid_argument);
  CHECK_THROWS_AS((Cache{{.verify_share = -1}}), std::invalid_argument);
}

TEST_CASE("verify: batches, asynchronous loads and the cache's own loader are checked", "[verify]") {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.loader = [](std::string_view) { return "new"; }, .clock = clock, .verify_share = 1}};
  const auto load_all = [](std::span<const std::string_view>) {
    return std::map<std::string, std::string>{{"key", "new"}};
  };
  const std::function<void()> reads[] = {
      [&] { CHECK(cache.get("key")->view() == "old"); },
      [&] { CHECK(cache.get_many({"key"})[0]->view() == "old"); },
      [&] { CHECK(cache.get_or_load_many({"key"}, load_all)[0]->view() == "old"); },
      [&] {
        cache.get_or_load_async(
            "key", [](std::string_view, LoadPromise promise) { promise.set_value("new"); },
            [](std::optional<Value> value, std::exception_ptr) { CHECK(value->view() == "old"); });
      }};
  for (const auto& read : reads) {
    cache.set("key", "old");
    for (int round = 0; round < 2; ++round) {
      clock->advance(6s);
      const std::uint64_t checks = cache.stats().verifications;
      read();
      REQUIRE(eventually([&] { return cache.stats().verifications > checks; }));
    }
    CHECK_FALSE(cache.contains("key"));
  }
  CHECK(cache.stats().verify_mismatches == std::size(reads));
}

}  // namespace
}  // namespace geolru::test
