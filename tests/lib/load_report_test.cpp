// What an asynchronous load reports, when it refreshes, and what happens when its caller leaves.
#include <mutex>

#include <geolru/testing.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

using Outcome = LoadReport::Outcome;

/// One call for the key "k", whose loader keeps its promise for the test.
class Call {
 public:
  explicit Call(Cache& cache, SetOptions options = {}, RefreshMode refresh = RefreshMode::background) {
    const auto start = [state = state_](std::string_view, LoadPromise promise) {
      const std::lock_guard lock{state->mutex};
      state->promise = std::move(promise);
    };
    const auto done = [state = state_](LoadReport report) {
      const std::lock_guard lock{state->mutex};
      state->report = std::move(report);
    };
    cache.get_or_load_async("k", start, done, std::move(options), refresh);
  }

  [[nodiscard]] bool loads() const {
    const std::lock_guard lock{state_->mutex};
    return bool{state_->promise};
  }
  [[nodiscard]] bool has_ended() const {
    const std::lock_guard lock{state_->mutex};
    return state_->report.has_value();
  }
  LoadPromise promise() {
    REQUIRE(eventually([&] { return loads(); }));
    const std::lock_guard lock{state_->mutex};
    return std::move(state_->promise);
  }
  bool ends_with(Outcome outcome, std::optional<std::string_view> value = std::nullopt) {
    REQUIRE(eventually([&] { return has_ended(); }));
    const LoadReport& report = *state_->report;
    return report.outcome == outcome && (value ? report.value == *value : !report.value);
  }

 private:
  struct State {
    std::mutex mutex;
    LoadPromise promise;
    std::optional<LoadReport> report;
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

std::exception_ptr database_down() { return std::make_exception_ptr(std::runtime_error{"down"}); }

TEST_CASE("load reports: each way to end has its own outcome", "[lib]") {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.ttl = 10s, .refresh_after = 5s, .stale_if_error = 1h, .clock = clock}};
  Call absent{cache};
  CHECK(Call{cache, {.wait_at_most = 0ms}}.ends_with(Outcome::timed_out));
  absent.promise().set_value(std::nullopt);
  CHECK(absent.ends_with(Outcome::absent));

  Call failed{cache};
  failed.promise().set_exception(database_down());
  CHECK(failed.ends_with(Outcome::failed));

  Call loaded{cache};
  loaded.promise().set_value("v");
  CHECK(loaded.ends_with(Outcome::loaded, "v"));
  CHECK(Call{cache}.ends_with(Outcome::hit, "v"));

  clock->advance(6s);
  Call due{cache};
  CHECK(due.ends_with(Outcome::refresh_due, "v"));
  due.promise().set_exception(database_down());

  clock->advance(6s);
  REQUIRE(eventually([&] { return cache.stats().loads_failed == 2; }));
  Call stale{cache};
  if (!stale.has_ended()) stale.promise().set_exception(database_down());
  CHECK(stale.ends_with(Outcome::stale, "v"));
}

TEST_CASE("load reports: a refresh in the call makes only its own caller wait", "[lib]") {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.clock = clock}};
  cache.set("k", "old", {.refresh_after = 1s});
  clock->advance(2s);
  Call refreshing{cache, {}, RefreshMode::in_call};
  CHECK(Call{cache, {}, RefreshMode::in_call}.ends_with(Outcome::hit, "old"));
  CHECK_FALSE(refreshing.has_ended());
  if (GENERATE(true, false)) {
    refreshing.promise().set_value("new");
    CHECK(refreshing.ends_with(Outcome::loaded, "new"));
  } else {
    refreshing.promise().set_exception(database_down());
    CHECK(refreshing.ends_with(Outcome::stale, "old"));
  }
}

TEST_CASE("load reports: a forced refresh beats an earlier load, loses to an erase and reports its error",
          "[lib]") {
  Cache cache{{.stale_if_error = 1h}};
  Call earlier{cache};
  Call forced{cache, {}, RefreshMode::now};
  earlier.promise().set_value("before the change");
  forced.promise().set_value("after the change");
  CHECK(holds(cache, "k", "after the change"));

  Call failing{cache, {}, RefreshMode::now};
  failing.promise().set_exception(database_down());
  CHECK(failing.ends_with(Outcome::failed));
  CHECK(holds(cache, "k", "after the change"));

  Call overtaken{cache, {}, RefreshMode::now};
  cache.erase("k");
  overtaken.promise().set_value("old");
  CHECK_FALSE(cache.contains("k"));
}

TEST_CASE("load reports: the follower of an abandoned load runs its own loader", "[lib]") {
  Cache cache;
  Call leader{cache};
  Call follower{cache};
  leader.promise().abandon();
  CHECK(leader.ends_with(Outcome::abandoned));
  follower.promise().set_value("v");
  CHECK(follower.ends_with(Outcome::loaded, "v"));
  CHECK(cache.stats().loads_failed == 0);
}

TEST_CASE("load reports: a value that its loader declines to store still reaches all callers", "[lib]") {
  Cache cache;
  Call leader{cache};
  Call follower{cache};
  leader.promise().set_value(Loaded{.value = "draft", .store = false});
  CHECK(leader.ends_with(Outcome::loaded, "draft"));
  CHECK(follower.ends_with(Outcome::loaded, "draft"));
  CHECK_FALSE(cache.contains("k"));
}

TEST_CASE("load reports: a hung load takes no followers from load_wait after its caller left", "[lib]") {
  Cache cache{{.load_wait = 20ms}};
  Call hung{cache};
  LoadPromise promise = hung.promise();
  std::this_thread::sleep_for(30ms);
  CHECK_FALSE(Call{cache}.loads());
  promise.note_caller_left();
  std::this_thread::sleep_for(30ms);
  CHECK(Call{cache}.loads());
}

TEST_CASE("load reports: wait_at_most also ends the wait for another node's loader", "[lib][net]") {
  Cache first{{.listen = "127.0.0.1:0", .fetch_timeout = patient_timeout, .copies = 1, .load_wait = 60s}};
  Cache second{{.listen = "127.0.0.1:0",
                .seeds = {"127.0.0.1:" + std::to_string(Inspector::loop(first).port())},
                .fetch_timeout = patient_timeout,
                .copies = 1,
                .load_wait = 60s}};
  REQUIRE(eventually(
      [&] { return Inspector::store(first).divides_keys() && Inspector::store(second).divides_keys(); }));
  REQUIRE((first.wait_ready(20s) && second.wait_ready(20s)));
  Call slow{first};
  const LoadPromise promise = slow.promise();
  Call impatient{second, {.wait_at_most = 10ms}};
  CHECK(impatient.ends_with(Outcome::timed_out));
  const auto load = [](std::string_view) { return std::optional<std::string>{"own"}; };
  CHECK_THROWS_AS(second.get_or_load("k", load, {.wait_at_most = 10ms}), TimedOut);
}

}  // namespace
}  // namespace geolru::test
