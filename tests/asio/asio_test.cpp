// The calls of <geolru/asio.hpp>.
#include <geolru/asio.hpp>

#include <array>
#include <atomic>
#include <future>
#include <list>
#include <map>
#include <thread>

#include <boost/asio/any_completion_handler.hpp>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <boost/version.hpp>
#if BOOST_VERSION >= 108600
#include <boost/asio/cancel_after.hpp>
#endif

#include "tests/lib/async_support.hpp"

namespace geolru::test {
namespace {

namespace asio = boost::asio;
using asio::awaitable;
using Keys = std::vector<std::string>;
using Texts = std::vector<std::string>;

/// Runs a coroutine to its end, and throws its exception.
void run(asio::io_context& io, awaitable<void> task) {
  asio::co_spawn(io, std::move(task), [](const std::exception_ptr& error) {
    if (error) std::rethrow_exception(error);
  });
  io.restart();
  io.run();
}

/// Runs the handlers of `io` until `holds()`.
template <typename Holds>
bool run_until(asio::io_context& io, Holds holds) {
  return eventually([&] {
    io.restart();
    io.poll();
    return holds();
  });
}

awaitable<void> sleep_for(std::chrono::milliseconds time) {
  asio::steady_timer timer{co_await asio::this_coro::executor, time};
  co_await timer.async_wait(asio::use_awaitable);
}

/// A completion token that records how its call ended, and can cancel it.
class Probe {
 public:
  auto token() {
    return asio::bind_cancellation_slot(signal_.slot(), [this](const std::exception_ptr& error, const auto&) {
      try {
        if (error) std::rethrow_exception(error);
        ending += "done";
      } catch (const boost::system::system_error& problem) {
        ending += problem.code() == asio::error::operation_aborted ? "aborted" : problem.what();
      } catch (const std::exception& problem) {
        ending += problem.what();
      }
    });
  }
  void cancel(asio::cancellation_type kind = asio::cancellation_type::terminal) { signal_.emit(kind); }

  std::string ending;

 private:
  asio::cancellation_signal signal_;
};

/// Stands for a database whose queries wait until `open`.
struct Database {
  explicit Database(asio::io_context& io) : gate{io, asio::steady_timer::time_point::max()} {}

  awaitable<std::optional<std::string>> read(std::string key) {
    ++queries;
    try {
      co_await gate.async_wait(asio::use_awaitable);
    } catch (const boost::system::system_error&) {
      if (!is_open) throw;
    }
    co_return "row of " + key;
  }
  auto loader() {
    return [this](const std::string& key) { return read(key); };
  }
  void open() {
    is_open = true;
    gate.expires_after(0s);
  }

  asio::steady_timer gate;
  bool is_open = false;
  int queries = 0;
};

/// A member and its follower.
struct Fleet {
  explicit Fleet(bool confirms = false)
      : member{{.listen = "127.0.0.1:0",
                .fetch_timeout = 30s,
                .confirm_writes = confirms,
                .serve_followers = true}},
        follower{{.seeds = {member.members().front().address},
                  .fetch_timeout = 30s,
                  .confirm_writes = confirms,
                  .follow = true}} {
    REQUIRE(follower.wait_ready(60s));
  }
  Cache member, follower;
};

/// Stops the network thread of a cache for its lifetime.
class Freeze {
 public:
  explicit Freeze(Cache& cache)
      : holder_{[this, &cache] {
          Inspector::loop(cache).with_engine([this](gossip::Engine&, gossip::Now) {
            frozen_.set_value();
            thawed_.get_future().wait();
          });
        }} {
    frozen_.get_future().wait();
  }
  ~Freeze() { thawed_.set_value(); }

 private:
  std::promise<void> frozen_, thawed_;
  std::jthread holder_;
};

// -- Results -------------------------------------------------------------------------------------------

awaitable<void> read_and_write(AsioCache<> cache) {
  const Keys keys{"a", "b", "none"};
  const std::map<std::string, std::string> entries{{"a", "1"}, {"b", "2"}};
  const SetOptions tagged{.tags = {"group"}};
  const auto shown_all = [](const auto& values) {
    return shown(values.at(0)) + ' ' + shown(values.at(1)) + ' ' + shown(values.at(2));
  };

  const bool is_ready = co_await cache.wait_ready(60s);
  co_await cache.set_many(entries);
  const auto fetched = co_await cache.fetch_many(keys);
  co_await cache.set("a", "3", 2h);
  const auto got = co_await cache.get_many(keys);
  const auto ttl = co_await cache.ttl("a");
  const auto touched = co_await cache.touch("a", 4h);
  const auto entry = co_await cache.fetch_entry("a");
  CHECK((is_ready && ttl > 1h && ttl <= 2h && touched > 3h && entry.value().ttl > 3h));
  CHECK(shown_all(fetched) == "1 2 nothing");
  CHECK(shown_all(got) == "3 2 nothing");

  co_await cache.update("b", [](auto held) { return std::string{held.value()} + "+"; });
  const auto updated = co_await cache.get("b");
  const WriteToken erased = co_await cache.erase("b");
  const bool is_confirmed = co_await cache.confirm(erased);
  const bool is_applied = co_await cache.wait_applied(erased, 60s);
  const bool has_left_region = co_await cache.wait(erased, 1u, 1ms);
  const Checked checked = co_await cache.fetch_checked("b", 60s);
  CHECK(shown(updated) == "2+");
  CHECK((is_confirmed && is_applied && !has_left_region && !checked.value && !checked.is_unreachable));

  co_await cache.set("tagged", "v", tagged);
  co_await cache.set("plain", "v");
  co_await cache.erase_tag("group");
  co_await cache.erase_many(keys);
  const bool has_tagged = co_await cache.contains("tagged");
  const bool has_a = co_await cache.contains("a");
  const bool has_plain = co_await cache.contains("plain");
  co_await cache.clear();
  const auto cleared = co_await cache.fetch("plain");
  const bool is_drained = co_await cache.drain(60s);
  CHECK((!has_tagged && !has_a && has_plain && !cleared && is_drained));
}

awaitable<void> decide(AsioCache<> cache) {
  const Decided first = co_await cache.add("lock", "mine", 1min);
  const Decided second = co_await cache.add("lock", "yours");
  const Decided expired = co_await cache.expire("lock", 1h);
  const Decided modified = co_await cache.modify("lock", [](auto held) { return std::string{*held} + "!"; });
  const auto seen = co_await cache.fetch_entry("lock");
  const Swapped swapped =
      co_await cache.swap("lock", seen, {.kind = EntryChange::Kind::amend, .value = "ours"});
  const Decided taken = co_await cache.take("lock");
  CHECK((first && !second && expired && swapped.outcome == Decided::Outcome::written));
  CHECK(Texts{shown(second.value), shown(modified.value), shown(taken.value)} ==
        Texts{"mine", "mine!", "ours"});

  co_await cache.increment("number", 2, 1min);
  const Decided sum = co_await cache.increment("number", 3);
  const auto counted = co_await cache.count("requests", 4, 1h);
  CHECK((sum.value == "5" && counted == 4));
}

TEST_CASE("asio: each call gives the result of its blocking form, in every role", "[asio]") {
  asio::io_context io;
  Cache local;
  Fleet fleet{GENERATE(false, true)};
  Cache& cache = *std::array{&local, &fleet.member, &fleet.follower}.at(GENERATE(0, 1, 2));
  run(io, decide({io.get_executor(), cache}));
  run(io, read_and_write({io.get_executor(), cache}));
}

awaitable<std::map<std::string, std::int64_t>> read_lengths(const Keys& keys, Texts& asked) {
  co_await sleep_for(1ms);
  asked = keys;
  std::map<std::string, std::int64_t> rows;
  for (const std::string& key : keys)
    if (key != "none") rows.emplace(key, std::ssize(key));
  co_return rows;
}

awaitable<void> use_typed(Cache& bytes) {
  using Numbers = std::vector<std::optional<std::int64_t>>;
  TypedCache<std::int64_t> numbers{bytes, "n:"};
  const AsioCache cache{co_await asio::this_coro::executor, numbers};
  const Keys keys{"held", "broken", "none"};
  const std::map<std::string, std::int64_t> entries{{"held", 1}};

  co_await cache.set_many(entries);
  bytes.set("n:broken", "no number");
  const Numbers got = co_await cache.get_many(keys);
  Texts asked;
  const Numbers loaded = co_await cache.get_or_load_many(
      keys, [&asked](const Keys& missed) { return read_lengths(missed, asked); });
  const Numbers fetched = co_await cache.fetch_many(keys);
  CHECK(got == Numbers{1, std::nullopt, std::nullopt});
  CHECK(loaded == Numbers{1, 6, std::nullopt});
  CHECK(fetched == loaded);
  CHECK(asked == Texts{"broken"});

  const auto seven =
      co_await cache.get_or_load("seven", []() -> awaitable<std::int64_t> { co_return 7; }, 1min);
  co_await cache.update("seven", [](auto held) { return *held + 1; });
  co_await cache.modify("seven", [](auto held) { return *held * 10; });
  const auto sum = co_await cache.increment("seven", 1);
  const auto touched = co_await cache.touch("seven", 1h);
  const auto declined = co_await cache.add("seven", 0);
  CHECK((seven == 7 && sum.value == 81 && touched > 1min && declined.value == 81));

  co_await cache.set("held", 2);
  const auto checked = co_await cache.fetch_checked("held", 60s);
  const auto ttl = co_await cache.ttl("held");
  co_await cache.erase_many(keys);
  const auto erased = co_await cache.get("held");
  CHECK((checked.value == 2 && ttl && !erased && numbers.fetch("seven") == 81));
}

TEST_CASE("asio: a typed cache adds its prefix, and loads a value anew that does not decode", "[asio]") {
  asio::io_context io;
  Fleet fleet;
  run(io, use_typed(GENERATE(true, false) ? fleet.member : fleet.follower));
}

std::ptrdiff_t count_of(std::string_view value, const std::vector<std::optional<Value>>& values) {
  return std::count(values.begin(), values.end(), value);
}

TEST_CASE("asio: batches beyond one group reach the member, and the loader in groups", "[asio]") {
  asio::thread_pool pool{1};
  Fleet fleet;
  const AsioCache cache{pool.get_executor(), fleet.follower};
  Keys keys;
  std::map<std::string, std::string> entries;
  for (int i = 0; i < 2'500; ++i) entries.emplace(keys.emplace_back(std::to_string(i)), "set");
  const auto count = [&](std::string_view value) { return count_of(value, fleet.member.get_many(keys)); };

  cache.set_many(entries, {}, asio::use_future).get();
  CHECK(count("set") == 2'500);
  cache.erase_many(keys, asio::use_future).get();
  CHECK(count("set") == 0);

  std::vector<std::size_t> groups;
  const auto loader = [&groups](const Keys& missed) {
    groups.push_back(missed.size());
    std::map<std::string, std::string> rows;
    for (const std::string& key : missed) rows.emplace(key, "loaded");
    return rows;
  };
  const auto loaded = cache.get_or_load_many(keys, loader, {}, asio::use_future).get();
  CHECK(count_of("loaded", loaded) == 2'500);
  CHECK(groups == std::vector<std::size_t>{1'024, 1'024, 452});
}

TEST_CASE("asio: bad arguments and the exceptions of the caller's functions reach the handler", "[asio]") {
  asio::io_context io;
  Fleet fleet;
  const AsioCache cache{io.get_executor(), GENERATE(true, false) ? fleet.member : fleet.follower};
  const auto refuse = [](auto) -> std::optional<std::string> { throw std::runtime_error{"refused"}; };
  const auto refuse_all = [](const Keys&) -> std::map<std::string, std::string> {
    throw std::runtime_error{"refused"};
  };
  std::array<Probe, 5> probes;
  cache.touch("k", 0s, {}, probes[0].token());
  cache.get_or_load("loaded", refuse, {}, probes[1].token());
  cache.get_or_load_many({"one", "two"}, refuse_all, {}, probes[2].token());
  cache.modify("modified", refuse, {}, probes[3].token());
  cache.update("updated", refuse, {}, probes[4].token());
  io.run();
  CHECK_THAT(probes[0].ending, Catch::Matchers::ContainsSubstring("TTL of touch"));
  for (const Probe& probe : std::span{probes}.subspan(1)) CHECK(probe.ending == "refused");
}

TEST_CASE("asio: get runs the loader of the options on another thread", "[asio]") {
  asio::io_context io;
  std::promise<void> loop_has_run;
  const auto loader = [released = loop_has_run.get_future().share()](std::string_view key) {
    released.wait();
    return std::optional{"row of " + std::string{key}};
  };
  Cache plain{{.loader = loader}};
  std::string found;
  AsioCache{io.get_executor(), plain}.get_many({"a", "b"},
                                               [&](const std::exception_ptr&, const auto& values) {
                                                 found = shown(values.at(0)) + ", " + shown(values.at(1));
                                               });
  asio::post(io, [&] { loop_has_run.set_value(); });
  io.run();
  CHECK(found == "row of a, row of b");
}

// -- Executors -----------------------------------------------------------------------------------------

TEST_CASE("asio: a hit completes after the call has returned, and a deferred call owns its key", "[asio]") {
  asio::io_context io;
  Cache plain;
  plain.set("a key that is too long to fit inside its string", "v");
  auto later = AsioCache{io.get_executor(), plain}.fetch(
      std::string{"a key that is too long to fit inside its string"}, {}, asio::deferred);
  Results results;
  std::move(later)([&](const std::exception_ptr& error, auto value) { results.callback()(value, error); });
  CHECK(results.now().empty());
  io.run();
  CHECK(results.now() == Texts{"v"});
}

TEST_CASE("asio: handlers and loaders run in their callers' strands, and callers share each load", "[asio]") {
  constexpr int callers = 8, keys = 50;
  Fleet fleet;
  asio::io_context unused;
  asio::thread_pool pool{3};
  const AsioCache cache{unused.get_executor(), fleet.follower};
  std::atomic<int> loads = 0, astray = 0, right = 0;
  const auto call = [&](asio::strand<asio::thread_pool::executor_type> strand) -> awaitable<void> {
    const auto loader = [&loads, &astray, strand](std::string_view key) -> awaitable<std::string> {
      ++loads;
      co_await sleep_for(1ms);
      astray += strand.running_in_this_thread() ? 0 : 1;
      co_return std::string{key};
    };
    for (int i = 0; i < keys; ++i) {
      const std::string key = std::to_string(i);
      const auto value = co_await cache.get_or_load(key, loader);
      astray += strand.running_in_this_thread() ? 0 : 1;
      right += value == key ? 1 : 0;
    }
  };
  for (int i = 0; i < callers; ++i) {
    const auto strand = asio::make_strand(pool);
    asio::co_spawn(strand, call(strand), asio::detached);
  }
  pool.join();
  CHECK(right == callers * keys);
  CHECK(astray == 0);
  CHECK(loads == keys);
}

TEST_CASE("asio: the loader of a type-erased handler runs in that handler's strand too", "[asio]") {
  asio::io_context io;
  Cache plain;
  const auto strand = asio::make_strand(io);
  std::vector<bool> in_strand;
  const auto loader = [&]() -> awaitable<std::string> {
    in_strand.push_back(strand.running_in_this_thread());
    co_await sleep_for(1ms);
    in_strand.push_back(strand.running_in_this_thread());
    co_return "row";
  };
  asio::any_completion_handler<void(std::exception_ptr, std::optional<Value>)> handler{
      asio::bind_executor(strand, [&](auto, auto) { in_strand.push_back(strand.running_in_this_thread()); })};
  AsioCache{io.get_executor(), plain}.get_or_load("k", loader, {}, std::move(handler));
  io.run();
  CHECK(in_strand == std::vector{true, true, true});
}

// -- Cancellation --------------------------------------------------------------------------------------

TEST_CASE("asio: no call blocks beside a frozen member, and a cancellation ends each without an answer",
          "[asio]") {
  asio::io_context io;
  Fleet fleet;
  const AsioCache cache{io.get_executor(), fleet.follower};
  const auto change = [](auto) { return std::optional<std::string>{"changed"}; };
  const auto no_rows = [](const Keys&) { return std::map<std::string, std::string>{}; };
  const WriteToken written = fleet.member.set("k", "v");
  std::list<Probe> probes;
  const auto token = [&] { return probes.emplace_back().token(); };
  {
    const Freeze freeze{fleet.member};
    cache.fetch("k", {}, token());
    cache.fetch_many({"k"}, {}, token());
    cache.fetch_checked("k", 60s, {}, token());
    cache.fetch_entry("k", {}, token());
    cache.get("k", token());
    cache.contains("k", token());
    cache.get_or_load("loaded", no_row, {}, token());
    cache.get_or_load_many({"many"}, no_rows, {}, token());
    cache.set("set", "v", {}, token());
    cache.set_many({{"a", "1"}}, {}, token());
    cache.update("updated", change, {}, token());
    cache.erase("erased", token());
    cache.erase_many({"b"}, token());
    cache.erase_tag("tag", token());
    cache.touch("k", 1h, {}, token());
    cache.add("lock", "v", {.timeout = 30s}, token());
    cache.modify("modified", change, {.timeout = 30s}, token());
    cache.count("requests", 1, 1h, {.timeout = 30s}, token());
    cache.wait(written, 1u, 60s, token());
    cache.wait_applied(written, 60s, token());
    for (Probe& probe : probes) probe.cancel();
    io.poll();
    CHECK(io.stopped());  // No call counts as work any longer.
    for (const Probe& probe : probes) CHECK(probe.ending == "aborted");
  }
  CHECK(eventually([&] { return holds(fleet.member, "set", "v"); }));
  CHECK(fleet.follower.fetch_checked("k", 60s).value == "v");
  io.restart();
  io.run();
  for (const Probe& probe : probes) CHECK(probe.ending == "aborted");
  CHECK_FALSE(fleet.follower.fetch("updated"));  // Its function was due only after the cancellation.
}

TEST_CASE("asio: a write ignores a total cancellation, and a read honours it", "[asio]") {
  asio::io_context io;
  Fleet fleet;
  const AsioCache cache{io.get_executor(), fleet.follower};
  Probe read, write;
  {
    const Freeze freeze{fleet.member};
    cache.fetch("other", {}, read.token());
    cache.set("k", "v", {}, write.token());
    read.cancel(asio::cancellation_type::total);
    write.cancel(asio::cancellation_type::total);
  }
  io.run();
  CHECK(read.ending == "aborted");
  CHECK(write.ending == "done");
}

TEST_CASE("asio: a cancelled caller leaves its load to the others", "[asio]") {
  asio::io_context io;
  Cache plain;
  const AsioCache cache{io.get_executor(), plain};
  Database database{io};
  Probe leader, other;
  cache.get_or_load("k", database.loader(), {}, leader.token());
  cache.get_or_load("k", database.loader(), {}, other.token());
  if (GENERATE(false, true)) io.poll();  // The loader has begun, or not.
  leader.cancel();
  io.poll();
  CHECK(leader.ending == "aborted");
  CHECK(other.ending.empty());
  database.open();
  io.run();
  CHECK(other.ending == "done");
  CHECK(plain.get("k") == "row of k");
  CHECK(database.queries == 1);
}

TEST_CASE("asio: a query that hangs after its caller has left does not block its key for ever", "[asio]") {
  asio::io_context io;
  Cache plain{{.load_wait = 10ms}};
  const AsioCache cache{io.get_executor(), plain};
  Database database{io};
  const auto read_all = [&database](const Keys&) -> awaitable<std::map<std::string, std::string>> {
    co_await database.loader()("k");
    co_return std::map<std::string, std::string>{};
  };
  Probe leader;
  if (GENERATE(false, true)) {
    cache.get_or_load("k", database.loader(), {}, leader.token());
  } else {
    cache.get_or_load_many({"k"}, read_all, {}, leader.token());
  }
  REQUIRE(run_until(io, [&] { return database.queries == 1; }));
  leader.cancel();
  CHECK(eventually([&] {
    try {
      return plain.get_or_load("k", returning("fresh"), {.wait_at_most = 1ms}) == "fresh";
    } catch (const TimedOut&) {
      return false;
    }
  }));
}

awaitable<void> race_with_timers(AsioCache<> cache, Database& database) {
  using namespace asio::experimental::awaitable_operators;
  const auto query = database.loader();
  const auto first = co_await (cache.get_or_load("k", query) || sleep_for(1ms));
  CHECK(first.index() == 1);
#if BOOST_VERSION >= 108600
  CHECK_THROWS_AS(co_await cache.get_or_load("k", query, {}, asio::cancel_after(1ms, asio::use_awaitable)),
                  boost::system::system_error);
#endif
  database.open();
}

TEST_CASE("asio: a cancelled call that leads no load ends while the query hangs", "[asio]") {
  Cache cache;
  asio::io_context io;
  const AsioCache<> calls{io.get_executor(), cache};
  LoadPromise hanging;
  cache.get_or_load_async(
      "row", [&](std::string_view, LoadPromise promise) { hanging = std::move(promise); },
      [](const std::optional<Value>&, const std::exception_ptr&) {});
  const auto owned = std::make_shared<int>();
  Probe probe;
  if (GENERATE(false, true)) {
    calls.get_or_load("row", [owned] { return "late"; }, {}, probe.token());
  } else {
    calls.get_or_load_many(
        {"row"}, [owned] { return std::map<std::string, std::string>{}; }, {}, probe.token());
  }
  io.poll();
  REQUIRE(owned.use_count() == 2);
  probe.cancel();
  CHECK(run_until(io, [&] { return probe.ending == "aborted" && owned.use_count() == 1; }));
  hanging.set_value(std::string{"row"});
  CHECK(cache.get("row"));
}

TEST_CASE("asio: Asio's own deadlines cancel a call", "[asio]") {
  asio::io_context io;
  Cache plain;
  Database database{io};
  run(io, race_with_timers({io.get_executor(), plain}, database));
  CHECK(plain.get("k") == "row of k");
}

// -- Lifetimes -----------------------------------------------------------------------------------------

TEST_CASE("asio: a context that ends during its loader leaves the key to another caller", "[asio]") {
  Cache plain;
  Results others;
  const auto owned = std::make_shared<int>();
  {
    asio::io_context io;
    const auto hang = [owned]() -> awaitable<std::string> {
      co_await sleep_for(24h);
      co_return "never";
    };
    AsioCache{io.get_executor(), plain}.get_or_load("k", hang, {},
                                                    [owned](auto, auto) { FAIL("completed"); });
    if (GENERATE(false, true)) io.poll();  // The loader has begun, or not.
    plain.get_or_load_async(
        "k", [](std::string_view, LoadPromise promise) { promise.set_value("other"); }, others.callback());
  }
  CHECK(owned.use_count() == 1);
  CHECK(others.await(1) == Texts{"other"});
}

TEST_CASE("asio: a context may end while the answers to its calls arrive", "[asio]") {
  Fleet fleet;
  const auto owned = std::make_shared<int>();
  for (int round = 0; round < 100; ++round) {
    {
      asio::io_context io;
      const AsioCache cache{asio::make_strand(io), fleet.follower};
      const auto handler = [owned](auto, auto) {};
      for (int i = 0; i < 10; ++i) {
        const std::string key = std::to_string(round * 10 + i);
        cache.fetch(key, {}, handler);
        cache.get_or_load(key, [owned] { return "row"; }, {}, handler);
      }
      std::this_thread::sleep_for(round * 10us);
    }
    REQUIRE(owned.use_count() == 1);
  }
  CHECK(fleet.follower.get_or_load("0", returning("later")) == "later");
}

TEST_CASE("asio: a handler may own the cache whose call ends while the context destroys that handler",
          "[asio]") {
  struct Service {
    ~Service() { std::this_thread::sleep_for(200ms); }
    Cache cache{{.seeds = {"127.0.0.1:1"}, .log = [](auto...) {}, .follow = true}};
  };
  auto service = std::make_shared<Service>();
  const std::weak_ptr<Service> observer = service;
  {
    asio::io_context io;
    const AsioCache<> calls{io.get_executor(), service->cache};
    calls.fetch_checked("key", 50ms, {},
                        [owner = std::move(service)](const std::exception_ptr&, const Checked&) {});
  }
  CHECK(eventually([&] { return observer.expired(); }));
}

TEST_CASE("asio: the caller's functions end on its executor, before its context runs out of work", "[asio]") {
  struct Witness {
    ~Witness() { ends.push_back(std::this_thread::get_id()); }
    std::vector<std::thread::id>& ends;
  };
  Fleet fleet;
  for (const char* key : {"one", "many"}) fleet.member.set(key, "row");
  std::vector<std::thread::id> ends;
  asio::io_context io;
  const AsioCache<> calls{io.get_executor(), fleet.follower};
  const auto witness = [&] { return std::unique_ptr<Witness>{new Witness{ends}}; };
  const auto change = [&] { return [owned = witness()](auto) { return std::string{"new"}; }; };
  calls.get_or_load("one", [owned = witness()] { return "row"; }, {}, asio::detached);
  calls.get_or_load_many(
      {"many"}, [owned = witness()] { return std::map<std::string, std::string>{}; }, {}, asio::detached);
  calls.modify("modified", change(), {}, asio::detached);
  calls.update("updated", change(), {}, asio::detached);
  io.run();
  CHECK(ends == std::vector(4, std::this_thread::get_id()));

  calls.get_or_load(
      "one", [owned = witness()] { return "row"; }, {},
      [&](const std::exception_ptr&, const auto&) { CHECK(ends.size() == 5); });
  io.restart();
  io.run();
}

TEST_CASE("asio: the function of a modify that is cancelled or stopped does not outlive its cache",
          "[asio]") {
  asio::io_context io;
  const auto owned = std::make_shared<int>();
  Probe probe;
  {
    Cache cache{{.seeds = {"127.0.0.1:1"}, .log = [](auto...) {}, .follow = true}};
    const AsioCache<> calls{io.get_executor(), cache};
    calls.modify("key", [owned](auto) { return std::string{"new"}; }, {}, probe.token());
    if (GENERATE(false, true)) {
      probe.cancel();
      io.run();
    } else {
      io.stop();
    }
  }
  CHECK(owned.use_count() == 1);
}

TEST_CASE("asio: a cache that ends first completes its calls", "[asio]") {
  asio::io_context io;
  Database database{io};
  const auto no_rows = [](const Keys&) { return std::map<std::string, std::string>{}; };
  Probe load, many, ready;
  {
    Cache plain;
    Cache lonely{{.seeds = {"127.0.0.1:1"}, .follow = true}};
    const AsioCache cache{io.get_executor(), plain};
    cache.get_or_load("k", database.loader(), {}, load.token());
    io.poll();
    cache.get_or_load_many({"other"}, no_rows, {}, many.token());
    AsioCache{io.get_executor(), lonely}.wait_ready(1h, ready.token());
  }
  database.open();
  io.run();
  CHECK_THAT(load.ending, Catch::Matchers::ContainsSubstring("destroyed"));
  CHECK_THAT(many.ending, Catch::Matchers::ContainsSubstring("destroyed"));
  CHECK(ready.ending == "done");
}

}  // namespace
}  // namespace geolru::test
