// database_keys and session_keys, as a program sees them. The simulator checks them through faults.
#include <geolru/config.hpp>
#include <geolru/testing.hpp>

#include "lib/config/start_warnings.hpp"
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace key_rules_test {

using Catch::Matchers::ContainsSubstring;

struct Ruled {
  const std::shared_ptr<ManualClock> clock = std::make_shared<ManualClock>();
  Cache cache{{.max_ttl = 1h,
               .clock = clock,
               .source_lag = 1s,
               .database_keys = {"row:*", "user:session:cached:"},
               .session_keys = {"user:session:", "row:login"}}};
};

TEST_CASE_METHOD(Ruled, "rules: a row that is set just after its erase lives until one period after that",
                 "[rules]") {
  cache.set("row:1", "a", {.ttl = 60s});
  cache.set("row:1", "b", {.ttl = 60s});
  CHECK(cache.ttl("row:1") == 60s);
  const int how = GENERATE(0, 1, 2);
  how == 0 ? cache.erase("row:1") : how == 1 ? cache.erase_tag("rows") : cache.clear();
  clock->advance(1s);
  cache.set("row:1", "old", {.ttl = 60s, .tags = {"rows"}});
  CHECK(cache.ttl("row:1") == 3s);
  clock->advance(3s);
  CHECK(cache.add("row:1", "new", {.set = {.ttl = 60s, .tags = {"rows"}}}));
  CHECK(cache.ttl("row:1") == 60s);
}

TEST_CASE_METHOD(Ruled, "rules: a backdated row keeps its stale period, and has no TTL if it was given none",
                 "[rules]") {
  cache.set("row:1", "a", {.ttl = 60s, .stale_if_error = 10s});
  CHECK(cache.ttl("row:1") == 60s);
  cache.set("row:2", "a");
  CHECK(cache.peek("row:2")->expires - cache.peek("row:2")->written == 1h);
  cache.set("row:3", "a", {.ttl = 1h - 4s});
  CHECK(cache.peek("row:3")->expires - cache.peek("row:3")->written < 1h);
}

TEST_CASE_METHOD(Ruled,
                 "rules: every kind of save is dropped for 10 s after a logout, however often it comes",
                 "[rules]") {
  const std::string key = "user:session:1";
  const auto again = [](std::optional<std::string_view>) { return std::optional<std::string>{"in"}; };
  cache.set(key, "in");
  cache.update(key, again);
  GENERATE(false, true) ? cache.clear() : cache.erase(key);
  cache.set("user:session:2", "in");
  CHECK(cache.contains("user:session:2"));
  clock->advance(9s);
  cache.set(key, "in");
  cache.set(key, "in", {.tags = {"sessions"}});
  cache.update(key, again);
  CHECK(cache.swap(key, std::nullopt, {.kind = EntryChange::Kind::amend, .value = "in"}).outcome ==
        Decided::Outcome::written);
  CHECK_FALSE(cache.contains(key));
  CHECK(cache.stats().session_sets_dropped == 4);
  clock->advance(1s);
  cache.set(key, "again");
  CHECK(cache.contains(key));
}

TEST_CASE("rules: a row's first TTL does not cut the next set short", "[rules]") {
  Cache cache{{.listen = "127.0.0.1:0", .database_keys = {"row:"}}};
  for (int i = 0; i < 20; ++i) {
    const std::string key = "row:" + std::to_string(i);
    cache.set(key, "a");
    CHECK(cache.expire(key, 30s));
    cache.set(key, "b", {.ttl = 1h});
    CHECK(cache.ttl(key) > 30min);
  }
}

TEST_CASE_METHOD(Ruled, "rules: an add is never dropped", "[rules]") {
  cache.erase("user:session:1_LOCK");
  CHECK(cache.add("user:session:1_LOCK", "mine"));
  CHECK_FALSE(cache.add("user:session:1_LOCK", "rival"));
}

TEST_CASE_METHOD(Ruled, "rules: the longest prefix of both lists wins", "[rules]") {
  const auto life_after_erase = [&](const std::string& key) {
    cache.erase(key);
    cache.set(key, "value", {.ttl = 60s});
    return cache.ttl(key).value_or(0s);
  };
  for (const char* row : {"row:", "row:log", "row:z", "user:session:cached:1"})
    CHECK(life_after_erase(row) == 4s);
  for (const char* session : {"row:login1", "user:session:d"}) CHECK(life_after_erase(session) == 0s);
  for (const char* other : {"a", "row", "s", "user:", "z"}) CHECK(life_after_erase(other) == 60s);
}

TEST_CASE("rules: a list may have brackets and quotes", "[rules]") {
  Options options;
  set_option(options, "session_keys",
             GENERATE("a:, b c", R"(["a:", "b c"])", " ['a:','b c',]\r\n", "[a:,b c]"));
  CHECK(options.session_keys == std::vector<std::string>{"a:", "b c"});
  CHECK_THROWS_WITH(set_option(options, "session_keys", "True"), ContainsSubstring("no list of prefixes"));
}

TEST_CASE("rules: lists that cannot be meant are refused or reported", "[rules]") {
  CHECK_THROWS_WITH(Cache({.database_keys = {""}}), ContainsSubstring("database_keys has an empty item"));
  CHECK_THROWS_WITH(Cache({.database_keys = {"a"}, .session_keys = {"a*"}}), ContainsSubstring("both have"));
  const auto warnings = [](const Options& options) { return start_warnings(options, 1 << 20, std::nullopt); };
  CHECK(warnings({.database_keys = {"*", "row:*"}}).empty());
  CHECK_THAT(warnings({.session_keys = {"*:session"}}).at(0), ContainsSubstring("no pattern"));
  for (const char* item :
       {"^session:", "session:.*", "session:%", "DB0/session:", "\u201csession:\u201d", "s:[0-9]"})
    CHECK_THAT(warnings({.session_keys = {item}}).at(0), ContainsSubstring("no pattern"));
  CHECK(warnings({.session_keys = {"[s]", ":1:django.contrib.sessions.cache", "DBA/", "session:*"}}).empty());
  CHECK_THAT(warnings({.database_keys = {"a: b:"}}).at(0), ContainsSubstring("commas"));
  CHECK_THAT(warnings({.follow = true, .session_keys = {"s"}}).at(0), ContainsSubstring("of its member"));
}

}  // namespace key_rules_test
}  // namespace geolru::test
