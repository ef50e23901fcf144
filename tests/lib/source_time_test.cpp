// Loads from a source that lags: `Loaded::as_of` and `source_lag`.
#include <geolru/testing.hpp>
#include <geolru/typed.hpp>

#include "tests/lib/c_support.hpp"
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

/// A local cache that erased the key "row" and the tag "group" ten seconds ago.
struct Erased {
  Erased() {
    cache.erase("row");
    cache.erase_tag("group");
    clock->advance(10s);
  }

  std::string load(const char* key, const char* row, std::chrono::milliseconds after_erase,
                   SetOptions options = {}) {
    const auto loader = [&] { return Loaded{.value = row, .as_of = erased_at + after_erase}; };
    return std::string{cache.get_or_load(key, loader, std::move(options))->view()};
  }

  const std::shared_ptr<ManualClock> clock = std::make_shared<ManualClock>();
  Cache cache{{.clock = clock}};
  const std::chrono::system_clock::time_point erased_at = cache.why((cache.erase("now"), "now")).written;
};

TEST_CASE_METHOD(Erased, "source: a value from before an erase is returned, and not stored", "[load]") {
  CHECK(load("row", "old", -1s) == "old");
  CHECK(load("row", "within the clocks' drift", 400ms) == "within the clocks' drift");
  CHECK(load("tagged", "old", -1s, {.tags = {"group"}}) == "old");
  CHECK(cache.stats().entries == 0);
  CHECK(cache.stats().loads_behind == 3);
  load("row", "new", 1s);
  CHECK(holds(cache, "row", "new"));
}

TEST_CASE_METHOD(Erased, "source: a lag stands in for a missing time, also of an empty result", "[load]") {
  const auto nothing = [] { return std::optional<std::string>{}; };
  cache.get_or_load("row", nothing, {.empty_ttl = 1min, .source_lag = 11s});
  CHECK(cache.why("row").state == Why::State::erased);
  cache.get_or_load("row", [] { return Loaded{"old", {.source_lag = 11s}}; });
  CHECK(cache.stats().loads_behind == 2);
  cache.get_or_load("row", nothing, {.empty_ttl = 1min, .source_lag = 9s});
  CHECK(cache.why("row").state == Why::State::absent);
  CHECK_THROWS_AS(cache.get_or_load("row", nothing, {.source_lag = -1ms}), std::invalid_argument);
}

TEST_CASE_METHOD(Erased, "source: a refresh that is behind returns the held value, also a typed one",
                 "[load]") {
  TypedCache<std::string> typed{cache, "typed:"};
  const auto load_typed = [&](const char* row, std::chrono::milliseconds after_erase) {
    const auto loader = [&] {
      return TypedLoaded<std::string>{.value = row, .as_of = erased_at + after_erase};
    };
    return typed.get_or_load("key", loader, {.refresh_after = 1s});
  };
  load("row", "held", 5s, {.refresh_after = 1s});
  load_typed("held", 5s);
  clock->advance(2s);
  CHECK(load("row", "older", 2s) == "held");
  CHECK(load_typed("older", 2s) == "held");
  CHECK(cache.stats().loads_behind == 2);
  clock->advance(1s);
  CHECK(load_typed("newer", 6s) == "newer");
}

TEST_CASE("source: a loader in C reports its time", "[load][c]") {
  const auto cache = c::open();
  REQUIRE(geolru_erase(cache.get(), "k", 1, nullptr) == GEOLRU_OK);
  const auto options = c::entry_options("verify_share", "0.1 %");
  CHECK(
      c::failed(geolru_entry_options_as_of(options.get(), INT64_MAX), GEOLRU_ERROR_ARGUMENT, "milliseconds"));
  REQUIRE(geolru_entry_options_as_of(options.get(), 1'000) == GEOLRU_OK);
  const geolru_loader loader = [](void* chosen, const char*, size_t, geolru_result* result) {
    return geolru_result_set(result, "old", 3, static_cast<geolru_entry_options*>(chosen));
  };
  geolru_value* value = nullptr;
  REQUIRE(geolru_get_or_load(cache.get(), "k", 1, loader, options.get(), nullptr, &value) == GEOLRU_OK);
  CHECK(c::take(value) == "old");
  CHECK(c::get(cache, "k") == "(miss)");
}

}  // namespace
}  // namespace geolru::test
