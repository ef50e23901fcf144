// tests/lib/c_api_test.cpp – the options, errors, reads, writes and reports of <geolru.h>.
#include <array>
#include <atomic>
#include <future>
#include <limits>
#include <thread>

#include <geolru/config.hpp>

#include "tests/lib/c_support.hpp"
#include "tests/lib/support.hpp"

using namespace geolru;
using namespace geolru::test;

namespace {

std::string address_of(const geolru_cache* cache) {
  geolru_members* members = nullptr;
  REQUIRE(geolru_members_get(cache, &members) == GEOLRU_OK);
  const c::Owned<geolru_members> owned{members, geolru_members_free};
  return members->items[0].address;
}

}  // namespace

TEST_CASE("C: options are set by name, and a bad one is named in the error", "[lib]") {
  const auto options = c::options({{"ttl", " 10 min "}, {"capacity_bytes", "1MiB"}});
  CHECK(c::failed(geolru_options_set(options.get(), "ttl", "soon"), GEOLRU_ERROR_ARGUMENT, "ttl: \"soon\""));
  CHECK(c::failed(geolru_options_set(options.get(), "tll", "1s"), GEOLRU_ERROR_ARGUMENT, "the options are"));
  CHECK(geolru_options_check(options.get()) == GEOLRU_OK);
  const c::Timed timed{options};
  REQUIRE(geolru_set(timed.cache.get(), "k", 1, "v", 1, 0, nullptr) == GEOLRU_OK);
  CHECK(c::ttl(timed.cache, "k") == 600'000);

  const std::vector<std::string_view> names = option_names();
  for (std::size_t i = 0; i < names.size(); ++i) CHECK(geolru_option_name(i) == names[i]);
  CHECK(geolru_option_name(names.size()) == nullptr);

  size_t bytes = 0;
  int64_t ms = 0;
  CHECK((geolru_parse_size("2k", &bytes) == GEOLRU_OK && bytes == 2048));
  CHECK((geolru_parse_duration("1.5s", &ms) == GEOLRU_OK && ms == 1500));
  CHECK(geolru_version() == std::string{GEOLRU_VERSION});

  const auto entry = c::entry_options("ttl", "1s");
  CHECK(c::failed(geolru_entry_options_set(entry.get(), "ttl", "5"), GEOLRU_ERROR_ARGUMENT, "ttl: \"5\""));
  CHECK(c::failed(geolru_entry_options_set_ms(entry.get(), "age", 5), GEOLRU_ERROR_ARGUMENT, "empty_ttl"));
}

TEST_CASE("C: options come from the environment, and secrets may hold commas", "[lib]") {
  const auto options = c::options();
  setenv("GEOLRU_CAPACITY_BYTES", "1", 1);
  CHECK(geolru_options_from_env(options.get()) == GEOLRU_OK);
  unsetenv("GEOLRU_CAPACITY_BYTES");
  CHECK(c::failed(geolru_options_check(options.get()), GEOLRU_ERROR_ARGUMENT, "capacity_bytes"));

  const auto secret = c::options();
  REQUIRE(geolru_options_add_secret(secret.get(), "a,b", 3) == GEOLRU_OK);
  CHECK(c::failed(geolru_options_check(secret.get()), GEOLRU_ERROR_ARGUMENT, "one of 3 bytes"));
}

TEST_CASE("C: each kind of failure has its status, and leaves no result", "[lib][net]") {
  const auto cache = c::open(c::options({{"listen", "127.0.0.1:0"}}));
  geolru_cache* second = cache.get();
  CHECK(c::failed(geolru_open(c::options({{"listen", address_of(cache.get()).c_str()}}).get(), &second),
                  GEOLRU_ERROR_SYSTEM, "127.0.0.1"));
  CHECK(second == nullptr);

  const std::string key(40'000, 'k');
  geolru_token token{{1, 1}};
  CHECK(c::failed(geolru_set(cache.get(), key.data(), key.size(), "", 0, 0, &token), GEOLRU_ERROR_TOO_LONG,
                  "40000 bytes"));
  CHECK(geolru_token_compare(token, {}) == 0);
  CHECK(c::failed(geolru_set(cache.get(), "k", 1, "", 0, -1, nullptr), GEOLRU_ERROR_ARGUMENT, "positive"));
  REQUIRE(geolru_set(cache.get(), "k", 1, "", 0, std::numeric_limits<int64_t>::max(), &token) == GEOLRU_OK);
  CHECK(c::failed(geolru_wait(cache.get(), token, 1, 0, 1), GEOLRU_ERROR_TIMEOUT, "acknowledged"));
  CHECK(c::failed(geolru_token_from_text("x", &token), GEOLRU_ERROR_ARGUMENT, "\"x\""));
}

TEST_CASE("C: a null argument is an error that names it", "[lib]") {
  const auto cache = c::open();
  geolru_value* value = nullptr;
  const auto names = [](geolru_status status, const char* argument) {
    return c::failed(status, GEOLRU_ERROR_ARGUMENT, argument);
  };
  CHECK(names(geolru_get(nullptr, "k", 1, &value), "`cache`"));
  CHECK(names(geolru_get(cache.get(), nullptr, 1, &value), "`key`"));
  CHECK(names(geolru_get(cache.get(), "k", 1, nullptr), "`out`"));
  CHECK(names(geolru_get_many(cache.get(), nullptr, 1, &value), "`keys`"));
  CHECK(names(geolru_get_or_load(cache.get(), "k", 1, nullptr, nullptr, nullptr, &value), "`loader`"));
  CHECK(names(geolru_set(cache.get(), "k", 1, nullptr, 1, 0, nullptr), "`value`"));
  CHECK(names(geolru_options_set(nullptr, "ttl", "1s"), "`options`"));
  CHECK(names(geolru_options_set(c::options().get(), "ttl", nullptr), "`text`"));
  CHECK(geolru_get_many(cache.get(), nullptr, 0, nullptr) == GEOLRU_OK);
  geolru_close(nullptr);
  geolru_value_free(nullptr);
  geolru_stats_free(nullptr);
}

TEST_CASE("C: each thread has its own error message", "[lib]") {
  geolru_fail("here");
  std::string before, after;
  std::thread{[&] {
    before = geolru_error_message();
    geolru_fail("there");
    geolru_fail(geolru_error_message());
    after = geolru_error_message();
  }}.join();
  CHECK(before.empty());
  CHECK(after == "there");
  CHECK(geolru_error_message() == std::string{"here"});
}

TEST_CASE("C: keys and values are any bytes, and a value outlives its cache", "[lib]") {
  auto cache = c::open();
  const std::string large(100'000, '\0');
  REQUIRE(geolru_set(cache.get(), "a\0b", 3, large.data(), large.size(), 0, nullptr) == GEOLRU_OK);
  REQUIRE(geolru_set(cache.get(), nullptr, 0, nullptr, 0, 0, nullptr) == GEOLRU_OK);
  CHECK(c::get(cache, "a") == "(miss)");
  CHECK(c::get(cache, "").empty());

  size_t size = 0;
  const geolru_reader measure = [](void* out, const char*, size_t bytes) {
    *static_cast<size_t*>(out) = bytes;
  };
  CHECK(geolru_read(cache.get(), "a", 1, measure, &size) == GEOLRU_MISS);
  CHECK(geolru_read(cache.get(), "a\0b", 3, measure, &size) == GEOLRU_OK);
  CHECK(size == large.size());

  geolru_value* value = nullptr;
  geolru_value* copy = nullptr;
  REQUIRE(geolru_fetch(cache.get(), "a\0b", 3, &value) == GEOLRU_OK);
  REQUIRE(geolru_value_copy(value, &copy) == GEOLRU_OK);
  geolru_value_free(value);
  cache.reset();
  CHECK(c::take(copy) == large);
}

TEST_CASE("C: entries end by erase, tag, clear and expiry", "[lib]") {
  const c::Timed timed;
  geolru_cache* const cache = timed.cache.get();
  const std::array<geolru_bytes, 5> keys{{{"a", 1}, {"b", 1}, {"c", 1}, {"d", 1}, {"e", 1}}};
  const auto held = [&](auto read) {
    std::array<geolru_value*, 5> values{};
    REQUIRE(read(cache, keys.data(), keys.size(), values.data()) == GEOLRU_OK);
    std::string all;
    for (geolru_value* value : values) all += value != nullptr ? c::take(value) : "-";
    return all;
  };
  geolru_token first, last;
  REQUIRE(geolru_set_many(cache, keys.data(), keys.data(), keys.size(), nullptr, &first) == GEOLRU_OK);
  const auto tagged = c::entry_options("ttl", "1h");
  REQUIRE(geolru_entry_options_add_tag(tagged.get(), "t", 1) == GEOLRU_OK);
  REQUIRE(geolru_set_with(cache, "c", 1, "C", 1, tagged.get(), nullptr) == GEOLRU_OK);
  REQUIRE(geolru_set(cache, "d", 1, "D", 1, 1'000, nullptr) == GEOLRU_OK);
  CHECK(held(geolru_get_many) == "abCDe");

  REQUIRE(geolru_erase(cache, "a", 1, nullptr) == GEOLRU_OK);
  REQUIRE(geolru_erase_many(cache, &keys[1], 1, nullptr) == GEOLRU_OK);
  REQUIRE(geolru_erase_tag(cache, "t", 1, nullptr) == GEOLRU_OK);
  timed.advance(1'000);
  CHECK(held(geolru_fetch_many) == "----e");
  CHECK(geolru_contains(cache, "e", 1) == GEOLRU_OK);
  REQUIRE(geolru_clear(cache, &last) == GEOLRU_OK);
  CHECK(geolru_contains(cache, "e", 1) == GEOLRU_MISS);
  CHECK(geolru_token_compare(first, last) < 0);
  CHECK(geolru_token_compare(last, first) > 0);
}

TEST_CASE("C: two regions replicate, log, and report on each other", "[lib][net]") {
  std::atomic<int> lines = 0;
  const auto options = c::options({{"region", "east"}, {"name", "one"}, {"listen", "127.0.0.1:0"}});
  const geolru_log count = [](void* out, geolru_log_level, const char* text) {
    *static_cast<std::atomic<int>*>(out) += text[0] != '\0';
  };
  REQUIRE(geolru_options_set_log(options.get(), count, &lines) == GEOLRU_OK);
  const auto east = c::open(options);
  const auto west = c::open(
      c::options({{"region", "west"}, {"seeds", address_of(east.get()).c_str()}, {"connect_timeout", "1m"}}));
  REQUIRE(geolru_wait_ready(west.get(), std::numeric_limits<int64_t>::max()) == GEOLRU_OK);
  CHECK(eventually([&] { return lines > 0; }));

  geolru_token token;
  char cookie[GEOLRU_TOKEN_TEXT_SIZE];
  REQUIRE(geolru_set(east.get(), "k", 1, "v", 1, 60'000, &token) == GEOLRU_OK);
  REQUIRE(geolru_token_to_text(token, cookie) == GEOLRU_OK);
  REQUIRE(geolru_token_from_text(cookie, &token) == GEOLRU_OK);
  REQUIRE(geolru_wait_applied(west.get(), token, 20'000) == GEOLRU_OK);
  CHECK(geolru_wait(east.get(), token, 1, 0, 20'000) == GEOLRU_OK);
  CHECK(c::get(west, "k") == "v");

  geolru_why* why = nullptr;
  REQUIRE(geolru_why_get(west.get(), "k", 1, &why) == GEOLRU_OK);
  CHECK(std::string{why->state} + ' ' + why->writer + ' ' + why->region == "served one east");
  CHECK(why->expires_ms - why->written_ms > 50'000);
  geolru_why_free(why);

  geolru_members* members = nullptr;
  REQUIRE(geolru_members_get(west.get(), &members) == GEOLRU_OK);
  REQUIRE(members->count == 2);
  const geolru_member& other = members->items[members->items[0].self ? 1 : 0];
  CHECK((other.linked && other.alive && other.region == std::string{"east"}));
  geolru_members_free(members);

  CHECK(eventually([&] {
    geolru_staleness* staleness = nullptr;
    REQUIRE(geolru_staleness_get(west.get(), &staleness) == GEOLRU_OK);
    const c::Owned<geolru_staleness> owned{staleness, geolru_staleness_free};
    return staleness->count == 1 && staleness->items[0].region == std::string{"east"};
  }));
  CHECK(geolru_drain(west.get(), 20'000) == GEOLRU_OK);
  geolru_health* health = nullptr;
  REQUIRE(geolru_health_get(east.get(), &health) == GEOLRU_OK);
  CHECK((health->ready && health->warm));
  geolru_health_free(health);
  CHECK(geolru_leave(west.get()) == GEOLRU_OK);
  CHECK(c::get(west, "k") == "v");
}

TEST_CASE("C: health lists problems, and statistics are found by name", "[lib][net]") {
  const auto seed = c::open(c::options({{"listen", "127.0.0.1:0"}}));
  const auto cache = c::open(c::options(
      {{"cluster", "other"}, {"seeds", address_of(seed.get()).c_str()}, {"connect_timeout", "1m"}}));
  CHECK(eventually([&] {
    geolru_health* health = nullptr;
    REQUIRE(geolru_health_get(cache.get(), &health) == GEOLRU_OK);
    const c::Owned<geolru_health> owned{health, geolru_health_free};
    return !health->ready && health->problem_count > 0 && health->problems[0].code == std::string{"refused"};
  }));

  CHECK(c::get(cache, "k") == "(miss)");
  geolru_stats* stats = nullptr;
  REQUIRE(geolru_stats_get(cache.get(), &stats) == GEOLRU_OK);
  int64_t value = 0;
  CHECK((geolru_stats_find(stats, "misses", &value) == GEOLRU_OK && value == 1));
  CHECK((geolru_stats_find(stats, "capacity_bytes", &value) == GEOLRU_OK && value == 64 << 20));
  CHECK(c::failed(geolru_stats_find(stats, "mises", &value), GEOLRU_ERROR_ARGUMENT, "\"mises\""));
  geolru_stats_free(stats);

  char* text = nullptr;
  REQUIRE(geolru_prometheus_text(cache.get(), &text) == GEOLRU_OK);
  CHECK_THAT(text, Catch::Matchers::ContainsSubstring("\ngeolru_misses_total 1\n"));
  geolru_text_free(text);
}

TEST_CASE("C: a follower writes asynchronously, and health shows both ends of its link", "[lib][net]") {
  std::promise<geolru_token> set, erased;
  const auto member =
      c::open(c::options({{"listen", "127.0.0.1:0"}, {"name", "lasting"}, {"serve_followers", "true"}}));
  const auto follower =
      c::open(c::options({{"seeds", address_of(member.get()).c_str()}, {"follow", "true"}}));
  const auto link_of = [](const geolru_cache* cache) {
    geolru_health* health = nullptr;
    REQUIRE(geolru_health_get(cache, &health) == GEOLRU_OK);
    const c::Owned<geolru_health> owned{health, geolru_health_free};
    return std::to_string(health->followers) + health->member;
  };
  REQUIRE(eventually([&] { return link_of(follower.get()) == "0lasting" && link_of(member.get()) == "1"; }));

  const geolru_write_done done = [](void* promise, geolru_token token) {
    static_cast<std::promise<geolru_token>*>(promise)->set_value(token);
  };
  REQUIRE(geolru_set_async(follower.get(), "k", 1, "v", 1, c::entry_options("ttl", "2m").get(), done, &set) ==
          GEOLRU_OK);
  const geolru_token first = set.get_future().get();
  CHECK(c::get(member, "k") == "v");
  CHECK(c::ttl(member, "k") <= 120'000);
  REQUIRE(geolru_erase_async(follower.get(), "k", 1, done, &erased) == GEOLRU_OK);
  CHECK(geolru_token_compare(first, erased.get_future().get()) < 0);
  CHECK(c::get(member, "k") == "(miss)");
  CHECK(
      c::failed(geolru_erase_async(follower.get(), "k", 1, nullptr, nullptr), GEOLRU_ERROR_ARGUMENT, "done"));
}
