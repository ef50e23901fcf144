// tests/lib/follower_test.cpp – the calls of a Cache on followers, over loopback.
#include <geolru/cache.hpp>
#include <geolru/metrics.hpp>
#include <geolru/typed.hpp>

#include <algorithm>
#include <atomic>
#include <future>
#include <map>
#include <thread>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

/// A member with two followers.
struct Followed {
  explicit Followed(Options given = {}) : options{std::move(given)} {
    REQUIRE(one.wait_ready(60s));
    REQUIRE(two.wait_ready(60s));
  }
  [[nodiscard]] Options of_member(const std::string& listen) const {
    Options member_options = options;
    member_options.name = "member";
    member_options.listen = listen;
    member_options.fetch_timeout = member_options.load_wait = patient_timeout;
    member_options.confirm_writes = member_options.serve_followers = true;
    return member_options;
  }
  [[nodiscard]] Options of_follower() const {
    Options follower_options = options;
    follower_options.listen = address;
    follower_options.follow = true;
    return follower_options;
  }

  Options options;
  std::optional<Cache> member{std::in_place, of_member("127.0.0.1:0")};
  std::string address = "127.0.0.1:" + std::to_string(Inspector::loop(*member).port());
  Cache one{of_follower()}, two{of_follower()};
};

std::string text_of_read(const std::optional<Value>& value) {
  return value ? std::string{value->view()} : "-";
}

TEST_CASE("follower: its own load costs no notice, and the next write reaches the copy", "[lib][net]") {
  Followed fleet;
  const auto sent = [&] {
    std::uint64_t frames = 0;
    Inspector::loop(*fleet.member).with_engine([&](gossip::Engine& engine, gossip::Now) {
      frames = engine.stats().frames_out;
    });
    return frames;
  };
  constexpr std::uint64_t loads = 1'000;
  const std::uint64_t before = sent();
  for (std::uint64_t i = 0; i < loads; ++i)
    fleet.one.get_or_load(std::to_string(i), [] { return std::optional<std::string>{"loaded"}; });
  REQUIRE(fleet.one.fetch("0"));
  CHECK_FALSE(fleet.one.fetch("absent"));  // Its answer follows those of all loads.
  CHECK(sent() - before < 3 * loads);      // A grant and an answer each, and some heartbeats.
  REQUIRE(fleet.one.peek("0"));
  fleet.two.erase("0");
  CHECK_FALSE(fleet.one.peek("0"));
}

TEST_CASE("follower: it keeps what it reads, and every confirmed write reaches that copy", "[lib][net]") {
  Followed fleet{GENERATE(Options{}, Options{.secrets = {"a secret of the followers' test"}})};
  for (Cache* writer : {&fleet.one, &fleet.two, &*fleet.member}) {
    const std::vector<std::pair<std::function<void()>, std::string>> writes{
        {[&] { writer->set("k", "2"); }, "2"},
        {[&] { writer->set_many({{"k", "3"}, {"l", "4"}}); }, "3"},
        {[&] { writer->erase("k"); }, "-"},
        {[&] { writer->erase_many({"l", "k"}); }, "-"},
        {[&] { writer->erase_tag("t"); }, "-"},
        {[&] { writer->clear(); }, "-"},
        {[&] { CHECK(text_of_read(writer->take("k").value) == "1"); }, "-"},
        {[&] { CHECK(text_of_read(writer->add("k", "9").value) == "1"); }, "1"},
        {[&] { CHECK(text_of_read(writer->increment("k", 5).value) == "6"); }, "6"},
        {[&] { writer->modify("k", [](auto held) { return std::string{held.value_or("")} + "m"; }); }, "1m"},
        {[&] { writer->update("k", [](auto held) { return std::string{held.value_or("")} + "u"; }); }, "1u"}};
    for (const auto& [write, expected] : writes) {
      writer->set("k", "1", {.tags = {"t"}});
      CHECK(fleet.two.presence("k") == KeyPresence::unknown);
      REQUIRE(text_of_read(fleet.two.get("k")) == "1");
      REQUIRE(fleet.two.peek("k"));
      write();
      CHECK(text_of_read(fleet.two.get("k")) == expected);
    }
  }
  CHECK(fleet.member->stats().followers == 2);
  CHECK(fleet.member->members().size() == 1);
  CHECK(fleet.one.health().member == "member");
  CHECK(prometheus_text(fleet.one).find("geolru_following{member=\"member\"} 1") != std::string::npos);
}

TEST_CASE("follower: it confirms its writes unless it is told not to", "[lib][net]") {
  Followed fleet;
  Options options{.listen = fleet.address};
  options.follow = true;
  Cache writer{options};
  REQUIRE(writer.wait_ready(60s));
  CHECK(Inspector::confirms_writes(writer));
  options.confirm_writes = false;
  Cache hasty{options}, member{{.listen = "127.0.0.1:0"}};
  CHECK_FALSE(Inspector::confirms_writes(hasty));
  CHECK_FALSE(Inspector::confirms_writes(member));
}

TEST_CASE("follower: an atomic call that finds an evicted key absent ends its copies", "[lib][net]") {
  Followed fleet{{.capacity_entries = 100}};
  fleet.member->set("k", "1");
  REQUIRE(fleet.one.get("k"));
  REQUIRE(fleet.two.get("k"));
  for (int i = 0; fleet.member->contains("k"); ++i)
    fleet.member->get_or_load(std::to_string(i), [](std::string_view) { return std::string{"x"}; });
  REQUIRE(fleet.one.peek("k"));
  CHECK_FALSE((GENERATE(true, false) ? fleet.one.take("k") : fleet.one.expire("k", 1s)));
  CHECK_FALSE(fleet.one.get("k"));
  CHECK(eventually([&] { return !fleet.two.peek("k"); }));
}

TEST_CASE("follower: a count regains the share of another region that its member has evicted", "[lib][net]") {
  Followed fleet{Options{.capacity_entries = 100}};
  Cache distant{Options{.region = "distant", .seeds = {fleet.address}}};
  REQUIRE(distant.wait_ready(60s));
  const auto window = 24h;
  REQUIRE(distant.count("rate", 5, window) == 5);
  REQUIRE(distant.wait(distant.set("later", "1"), {.regions = 1}, 60s));
  for (int i = 0; i < 1'000; ++i) {
    fleet.member->set(std::to_string(i), "filler");
    static_cast<void>(fleet.member->get(std::to_string(i)));
  }
  REQUIRE(fleet.member->presence("later") != KeyPresence::held);
  // The member answers from its reserve until the evicted share has been acknowledged.
  REQUIRE(eventually([&] { return fleet.member->stats().reserve_bytes == 0; }));
  REQUIRE(fleet.one.count("rate", 1, window) == 1);
  CHECK(eventually([&] { return fleet.one.count("rate", 0, window) == 6; }));
}

TEST_CASE("follower: its other calls have the results of a member's", "[lib][net]") {
  Followed fleet;
  Cache& cache = fleet.one;
  const WriteToken token = fleet.two.set("k", "v", 100s);
  CHECK(cache.wait_applied(token, 10s));
  CHECK(cache.confirm(token));
  CHECK_FALSE(cache.wait(token, {.neighbours = 1}, 20ms));
  CHECK(cache.ttl("k") > 50s);
  CHECK(cache.touch("k", 1000s) > 900s);
  CHECK(fleet.member->ttl("k") > 900s);
  CHECK_FALSE(cache.touch("none", 10s));
  CHECK_FALSE(cache.contains("none"));
  CHECK(cache.count("rate", 2, 24h) == 2);
  const std::string large(600'000, 'x');
  // A stall of a second makes any plain read miss. Each attempt has new keys, so one call must bring all four values.
  CHECK(eventually([&, attempt = std::string{}]() mutable {
    attempt += '+';
    const std::string a = attempt + 'a', b = attempt + 'b', c = attempt + 'c', d = attempt + 'd';
    fleet.two.set_many({{a, large}, {b, large}, {c, large}, {d, large}, {"", ""}});
    return std::ranges::count(cache.get_many({a, b, c, d}), large, text_of_read) == 4;
  }));
  CHECK(text_of_read(cache.fetch("")).empty());
  Cursor cursor;
  CHECK_THROWS_AS(cache.scan(cursor, 1), std::logic_error);
  CHECK_THROWS_AS(cache.watch({}, [](const Event&) {}), std::logic_error);
  CHECK(cache.drain(10s));
  cache.close();
  CHECK_FALSE(cache.get("k"));
  cache.set("k", "local");
  CHECK(text_of_read(cache.get("k")) == "local");
}

TEST_CASE("follower: asynchronous writes keep their order in both roles", "[lib][net]") {
  std::promise<WriteToken> last;
  Followed fleet;
  TypedCache<int> numbers{GENERATE(true, false) ? fleet.one : *fleet.member, "n:"};
  for (int i = 0; i < 20; ++i) numbers.set_async(i % 2 == 0 ? "even" : "odd", i, {});
  numbers.erase_async("even", [&](WriteToken token) { last.set_value(token); });
  CHECK(fleet.two.wait_applied(last.get_future().get(), 10s));
  CHECK(numbers.get("odd") == 19);
  CHECK_FALSE(numbers.get("even"));
}

TEST_CASE("follower: followers share one load, which loses to a write during it", "[lib][net]") {
  Followed fleet;
  const auto never = [](std::string_view) -> std::optional<std::string> {
    throw std::runtime_error{"loads"};
  };
  std::future<std::optional<Value>> waiter;
  fleet.one.get_or_load("k", [&](std::string_view) {
    CHECK_THROWS_AS(fleet.two.get_or_load("k", never, {.wait_at_most = 10ms}), TimedOut);
    waiter = std::async(std::launch::async, [&] { return fleet.two.get_or_load("k", never); });
    return std::string{"row"};
  });
  CHECK(text_of_read(waiter.get()) == "row");
  CHECK(text_of_read(fleet.one.get_or_load("k", never)) == "row");

  const auto overtaken = [&](std::string_view key) {
    fleet.two.erase(key);
    return std::string{"old"};
  };
  CHECK(text_of_read(fleet.one.get_or_load("l", overtaken)) == "old");
  CHECK_FALSE(fleet.one.get("l"));
  CHECK(fleet.one.stats().loads_not_stored == 1);

  CHECK_THROWS_AS(fleet.one.get_or_load("m", never), std::runtime_error);
  const auto nothing = [](std::string_view) { return std::optional<std::string>{}; };
  CHECK_FALSE(fleet.two.get_or_load("m", nothing, {.empty_ttl = 100s}));
  CHECK_FALSE(fleet.two.get_or_load("m", never));
  fleet.one.get_or_load_many({"k", "n"}, [](auto keys) {
    CHECK(keys.size() == 1);
    return std::map<std::string, std::string>{{"n", "many"}};
  });
  CHECK(text_of_read(fleet.one.get("n")) == "many");
}

TEST_CASE("follower: it shares a load with its member's own callers, but no result from before its call",
          "[lib][net]") {
  Followed fleet;
  Cache *first = &fleet.one, *second = &*fleet.member;
  if (GENERATE(false, true)) std::swap(first, second);
  std::optional<Cache> neighbour;
  if (GENERATE(false, true)) {  // The region then divides its keys.
    Options options = fleet.of_member("127.0.0.1:0");
    options.name = "neighbour";
    options.seeds = {fleet.address};
    options.serve_followers = false;
    REQUIRE(neighbour.emplace(options).wait_ready(60s));
  }
  const bool has_row = GENERATE(true, false);
  const auto later = [&](std::string_view) {
    // The first caller's side must wait in its turn, so this loader holds the lease.
    const auto third = [](std::string_view) { return std::optional<std::string>{"third"}; };
    try {
      first->get_or_load("k", third, {.wait_at_most = 10ms});
      return std::string{"overlaps"};
    } catch (const TimedOut&) {
      return std::string{"later"};
    }
  };
  std::future<std::optional<Value>> waiter;
  first->get_or_load("k", [&](std::string_view) {
    CHECK_THROWS_AS(second->get_or_load("k", later, {.wait_at_most = 10ms}), TimedOut);
    waiter = std::async(std::launch::async, [&] { return second->get_or_load("k", later); });
    CHECK(waiter.wait_for(50ms) == std::future_status::timeout);
    return has_row ? std::optional<std::string>{"row"} : std::nullopt;
  });
  CHECK(text_of_read(waiter.get()) == (has_row ? "row" : "later"));
}

TEST_CASE("follower: its callers share a load after a write that it has never heard of", "[lib][net]") {
  Followed fleet;
  const std::string before = GENERATE("erased", "expired", "stale");
  CAPTURE(before);
  fleet.member->set("k", "old", {.ttl = 1ms, .stale_if_error = before == "stale" ? 1h : 0h});
  if (before == "erased") fleet.member->erase("k");
  REQUIRE(eventually([&] { return !fleet.member->get("k"); }));
  fleet.one.get_or_load("k", [&](std::string_view) {
    // A follower shares no load while it doubts its copies, as it does after a busy machine has stalled it.
    CHECK(eventually([&] { return !Inspector::loop(fleet.one).doubts_copies(); }));
    const auto again = [] { return std::string{"again"}; };
    const auto share = [&] { return text_of_read(fleet.one.get_or_load("k", again, {.wait_at_most = 0ms})); };
    if (before == "stale") {
      CHECK(share() == "old");
    } else {
      CHECK_THROWS_AS(share(), TimedOut);
    }
    CHECK(fleet.one.stats().loads_shared == 1);
    return std::string{"row"};
  });
}

TEST_CASE("follower: wait_at_most cuts short the wait for a loader, but not a shared fetch", "[lib][net]") {
  Followed fleet{{.fetch_timeout = 30s}};
  const auto burst = [&](const std::string& key) {
    std::vector<std::promise<std::string>> results(8);
    std::vector<std::future<std::string>> futures;
    for (std::promise<std::string>& result : results) {
      futures.push_back(result.get_future());
      fleet.two.get_or_load_async(
          key, [](std::string_view, LoadPromise promise) { promise.set_value(std::string{"loaded"}); },
          [own = std::move(result)](const std::optional<Value>& value, const std::exception_ptr&) mutable {
            own.set_value(text_of_read(value));
          },
          {.wait_at_most = 0ms});
    }
    std::string texts;
    for (std::future<std::string>& future : futures) texts += future.get();
    return texts;
  };
  for (int i = 0; i < 20; ++i) {
    fleet.member->set("held" + std::to_string(i), "v");
    CHECK(burst("held" + std::to_string(i)) == "vvvvvvvv");
  }
  fleet.one.get_or_load("loading", [&](std::string_view) {
    CHECK(burst("loading") == "--------");
    return std::string{"row"};
  });
}

TEST_CASE("follower: a refresh replaces the member's value, and a stale one stands in for an error",
          "[lib][net]") {
  Followed fleet;
  int loads = 0;
  const auto count = [&](std::string_view) { return std::to_string(++loads); };
  CHECK(eventually(
      [&] { return text_of_read(fleet.one.get_or_load("k", count, {.refresh_after = 20ms})) == "3"; }));
  CHECK(text_of_read(fleet.one.get("k")) == "3");
  fleet.one.set("stale", "old", {.ttl = 10ms, .stale_if_error = 100s});
  REQUIRE(eventually([&] { return !fleet.member->contains("stale"); }));
  const auto fail = [](std::string_view) -> std::string { throw std::runtime_error{"down"}; };
  CHECK(text_of_read(fleet.two.get_or_load("stale", fail, {.stale_if_error = 100s})) == "old");
}

TEST_CASE("follower: a stale value that it cannot hold stands in for an error, unless it is erased meanwhile",
          "[lib][net]") {
  Followed fleet;
  Options options = fleet.of_follower();
  options.follower_bytes = 64 << 10;
  Cache small{options};
  REQUIRE(small.wait_ready(60s));
  fleet.member->set("k", std::string(100 << 10, 'v'), {.ttl = 10ms, .stale_if_error = 100s});
  REQUIRE(eventually([&] { return !fleet.member->contains("k"); }));
  bool erases = false;
  const auto fail = [&](std::string_view key) -> std::string {
    if (erases) fleet.member->erase(key);
    throw std::runtime_error{"down"};
  };
  CHECK(small.get_or_load("k", fail, {.stale_if_error = 100s}));
  erases = true;
  CHECK_THROWS_WITH(small.get_or_load("k", fail, {.stale_if_error = 100s}), "down");
}

TEST_CASE("follower: it finds a missed erase of a value that it cannot hold", "[lib][net]") {
  Followed fleet;
  Options options = fleet.of_follower();
  options.follower_bytes = 64 << 10;
  Cache small{options};
  REQUIRE(small.wait_ready(60s));
  fleet.member->set("k", std::string(100 << 10, 'v'));
  const auto load = [](std::string_view) { return std::string{"new"}; };
  CHECK(eventually([&] { return text_of_read(small.get_or_load("k", load, {.verify_share = 1})) == "new"; }));
  CHECK(small.stats().verify_mismatches == 1);
}

TEST_CASE("follower: an update begins again if another write comes between", "[lib][net]") {
  Followed fleet;
  fleet.one.set("k", "a");
  fleet.one.update("k", [&](std::optional<std::string_view> held) {
    if (held == "a") fleet.two.set("k", "b");
    return std::string{held.value_or("-")} + "!";
  });
  CHECK(text_of_read(fleet.member->get("k")) == "b!");
}

TEST_CASE("follower: a new one learns which namespaces were erased", "[lib][net]") {
  Followed fleet;
  fleet.one.set("k", "v");
  for (int i = 0; i < 50; ++i) fleet.one.erase_tag("geolru.ns:" + std::to_string(i));
  Cache late{fleet.of_follower()};
  REQUIRE(late.wait_ready(60s));
  REQUIRE(late.get("k"));
  for (int i = 0; i < 60; ++i) CHECK(late.predates_erase("k", "geolru.ns:" + std::to_string(i)) == (i < 50));
}

TEST_CASE("follower: without a member it caches nothing, and its writes arrive later", "[lib][net]") {
  Followed fleet;
  Cache keeper{{.listen = "127.0.0.1:0", .seeds = {fleet.address}}};
  REQUIRE(keeper.wait_ready(60s));
  fleet.one.set_many({{"k", "old"}, {"l", "kept"}, {"updated", "old"}, {"lock", "held"}});
  REQUIRE(fleet.one.get("l"));
  fleet.member.reset();
  REQUIRE(eventually([&] { return !fleet.one.health().ready; }));
  CHECK(fleet.one.health().problems.back().code == "no_member");
  CHECK_FALSE(fleet.one.get("l"));
  const WriteToken token = fleet.one.set("k", "new");
  fleet.one.update("updated", [](auto) { return std::string{"from nothing"}; });
  CHECK(fleet.one.add("lock", "mine", {.alone_if_unreachable = true}));
  CHECK(fleet.one.increment("n", 1).outcome == Decided::Outcome::unreachable);
  CHECK(text_of_read(fleet.one.get_or_load("m", [](std::string_view) { return std::string{"row"}; })) ==
        "row");
  CHECK_FALSE(fleet.one.peek("m"));
  CHECK_FALSE(fleet.one.drain(0ms));
  fleet.options.seeds = {"127.0.0.1:" + std::to_string(Inspector::loop(keeper).port())};
  fleet.member.emplace(fleet.of_member(fleet.address));
  REQUIRE(fleet.one.drain(60s));
  CHECK(text_of_read(keeper.get("k")) == "new");
  CHECK_FALSE(keeper.get("updated"));
  CHECK(text_of_read(keeper.get("lock")) == "held");
  CHECK(text_of_read(fleet.one.fetch("l")) == "kept");
  CHECK_FALSE(fleet.one.confirm(token));
}

TEST_CASE("follower: a checked fetch tells an absent key from a missing member, and waits for one",
          "[lib][net]") {
  Followed fleet;
  Cache keeper{{.listen = "127.0.0.1:0", .seeds = {fleet.address}}};
  REQUIRE(keeper.wait_ready(60s));
  TypedCache<std::string> typed{fleet.one, "t:"};
  REQUIRE(keeper.wait_applied(typed.set("k", "v"), 60s));
  for (Cache* cache : {&fleet.two, &keeper}) {
    CHECK(text_of_read(cache->fetch_checked("t:k", 60s).value) == "v");
    CHECK_FALSE(cache->fetch_checked("absent", 60s).is_unreachable);
  }
  fleet.member.reset();
  REQUIRE(eventually([&] { return !fleet.one.health().ready; }));
  for (const auto timeout : {-1ms, 0ms, 30ms}) CHECK(fleet.one.fetch_checked("t:k", timeout).is_unreachable);
  CHECK(typed.fetch_checked("k", 30ms).is_unreachable);
  CHECK(fleet.one.add("lock", "mine", {.alone_if_unreachable = true, .needs_member = true}).outcome ==
        Decided::Outcome::unreachable);

  std::promise<TypedChecked<std::string>> found;
  std::promise<Checked> absent, interrupted;
  typed.fetch_checked_async("k", std::chrono::milliseconds::max(),
                            [&](auto result) { found.set_value(std::move(result)); });
  fleet.one.fetch_checked_async("absent", 60s, [&](Checked result) { absent.set_value(std::move(result)); });
  fleet.two.fetch_checked_async("t:k", 1h, [&](Checked result) { interrupted.set_value(std::move(result)); });
  fleet.two.close();
  CHECK(interrupted.get_future().get().is_unreachable);
  CHECK(fleet.two.fetch_checked("t:k", 1h).is_unreachable);
  fleet.options.seeds = {"127.0.0.1:" + std::to_string(Inspector::loop(keeper).port())};
  fleet.member.emplace(fleet.of_member(fleet.address));
  CHECK(found.get_future().get().value == "v");
  CHECK_FALSE(absent.get_future().get().is_unreachable);
}

TEST_CASE("follower: its erases tell the member which keys are ordinary", "[lib][net]") {
  Followed fleet{{.kept_keys = {"session"}}};
  fleet.one.erase("page 1");
  fleet.one.erase_many({"session", "page 2"});
  std::promise<void> done;
  fleet.one.erase_async("page 3", [&](WriteToken) { done.set_value(); });
  done.get_future().wait();
  crdt::Store& store = Inspector::store(*fleet.member);
  for (const std::string_view key : {"page 1", "page 2", "page 3", "session"})
    CHECK(store.peek(store.hash(key)).value().meta.is_ordinary == (key != "session"));
}

TEST_CASE("follower: reserve_bytes limits its list of writes", "[lib][net]") {
  Followed fleet{{.reserve_bytes = 10 * 152}};
  fleet.member.reset();
  for (int i = 0; i < 15; ++i) fleet.one.erase(std::to_string(i));
  CHECK(fleet.one.stats().follower_writes_lost == 5);
}

TEST_CASE("follower: like a member, it stores nothing from a stalled source once writes are forgotten",
          "[lib][net]") {
  Followed fleet{{.capacity_bytes = 256 << 10, .follower_bytes = 256 << 10}};
  Cache& cache = GENERATE(true, false) ? fleet.one : *fleet.member;
  const auto is_stored = [&](const std::string& key, std::chrono::seconds lag, bool is_reported = true) {
    Loaded row{.value = "row", .options = {.source_lag = lag}};
    if (is_reported) row.as_of = std::chrono::system_clock::now() - lag;
    CHECK(cache.get_or_load(key, [&] { return row; }) == "row");
    return cache.get(key).has_value();
  };
  CHECK(is_stored("fresh", 1s));
  CHECK(cache.health().problems.empty());
  CHECK(is_stored("nothing is forgotten", 600s));
  CHECK(cache.health().problems.at(0).code == "source_behind");
  for (int i = 0; fleet.member->stats().stubs_dropped == 0; ++i) fleet.member->erase(std::to_string(i));
  CHECK_FALSE(is_stored("stalled", 600s));
  CHECK(cache.stats().loads_behind == 1);
  // A value that is loaded within `max_drift` of a forgotten erase expires when that time is over.
  std::this_thread::sleep_for(fleet.options.max_drift + 10ms);
  CHECK(is_stored("constant", 600s, false));
}

TEST_CASE("follower: why names the writer of a clear, not that of the cleared value", "[lib][net]") {
  Followed fleet;
  Cache writer{{.name = "writer", .seeds = {fleet.address}}};
  REQUIRE(writer.wait_ready(60s));
  REQUIRE(fleet.member->wait_applied(writer.set("k", "v"), 60s));
  REQUIRE(fleet.two.get("k"));
  REQUIRE(writer.wait_applied(fleet.one.clear(), 60s));
  for (const Cache* node : {&writer, &*fleet.member, &fleet.two}) {
    CHECK(node->why("k").state == Why::State::cleared);
    CHECK(to_string(node->why("k")).starts_with("cleared: the clear was written by member (default)"));
  }
}

TEST_CASE("follower: its health names why a node refuses it", "[lib][net]") {
  const auto [options, cause] = GENERATE(table<Options, std::string>(
      {{Options{.listen = "127.0.0.1:0"}, "serve_followers"},
       {Options{.listen = "127.0.0.1:0", .max_drift = 1s, .serve_followers = true}, "max_drift differs"},
       {Options{.region = "far", .listen = "127.0.0.1:0", .serve_followers = true}, "region differs"}}));
  Cache node{options};
  const std::string ended = Followed{}.address;
  Cache follower{
      {.seeds = {ended, "127.0.0.1:" + std::to_string(Inspector::loop(node).port())}, .follow = true}};
  CHECK(eventually([&, wanted = cause] {
    const Problem first = follower.health().problems.at(0);
    return first.code == "refused" && first.text.find(wanted) != std::string::npos &&
           first.text.find(ended) != std::string::npos;
  }));
  CHECK_THROWS_AS((Cache{{.follow = true}}), std::invalid_argument);
  CHECK_THROWS_AS((Cache{{.listen = "127.0.0.1:0", .follow = true}}), std::invalid_argument);
}

TEST_CASE("follower: a seed that cannot take it is no refusal while its member is down", "[lib][net]") {
  const auto [region, cause] =
      GENERATE(table<std::string, std::string>({{"far", "region differs"}, {"default", "lacks the option"}}));
  const auto address_of = [](Cache& node) {
    return "127.0.0.1:" + std::to_string(Inspector::loop(node).port());
  };
  Cache seed{{.region = region, .listen = "127.0.0.1:0"}};
  Cache member{{.listen = "127.0.0.1:0", .seeds = {address_of(seed)}, .serve_followers = true}};
  Cache follower{{.seeds = {address_of(member), address_of(seed)}, .follow = true}};
  REQUIRE(follower.wait_ready(10s));
  member.close();
  std::vector<Problem> problems;
  REQUIRE(eventually([&, wanted = cause] {
    problems = follower.health().problems;
    return !problems.empty() && problems.back().text.find(wanted) != std::string::npos;
  }));
  CHECK(problems.size() == 1);
  CHECK(problems.at(0).code == "no_member");
}

}  // namespace
}  // namespace geolru::test
