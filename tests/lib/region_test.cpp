#include <geolru/cache.hpp>
#include <geolru/typed.hpp>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "gossip/liveness/peer_silence.hpp"
#include "gossip/member_engine.hpp"
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;
using namespace geolru::test;

namespace {

std::string address_of(Cache& cache) { return "127.0.0.1:" + std::to_string(Inspector::loop(cache).port()); }

/// Some nodes of one region that share its keys.
class Region {
 public:
  explicit Region(std::size_t count, const Options& options = {}) {
    std::vector<std::string> seeds;
    for (std::size_t i = 0; i < count; ++i) {
      Options own = options;
      own.listen = "127.0.0.1:0";
      own.seeds = seeds;
      own.copies = std::min(options.copies, count - 1);
      nodes_.push_back(std::make_unique<Cache>(own));
      seeds.push_back(address_of(*nodes_.back()));
    }
    REQUIRE(eventually([&] {
      return std::ranges::all_of(nodes_, [&](const auto& node) { return is_one_of(*node, count); });
    }));
  }
  std::vector<std::unique_ptr<Cache>>& nodes() { return nodes_; }

 private:
  /// It also has one live link to each other node. Of two that were dialled at once one goes, and a right with it.
  static bool is_one_of(Cache& cache, std::size_t count) {
    bool is = false;
    Inspector::loop(cache).with_engine([&](gossip::Engine& engine, gossip::Now) {
      const auto links = as_member(engine).links();
      is = as_member(engine).owners().size() == count && links.size() == count - 1 &&
           std::ranges::all_of(links, [](const auto& link) { return link.live_in && link.live_out; });
    });
    return is;
  }

  std::vector<std::unique_ptr<Cache>> nodes_;
};

/// No owner counts as late or silent, and no lease ends, while a busy machine holds a loop up.
Options patient() { return {.fetch_timeout = patient_timeout, .load_wait = 20s}; }

std::uint64_t total(Region& region, std::uint64_t Counters::* counter) {
  std::uint64_t sum = 0;
  for (auto& node : region.nodes()) sum += node->stats().*counter;
  return sum;
}

/// Counts its calls, and how many run at the same time at most.
struct Loader {
  std::atomic<int> calls{0}, running{0}, running_most{0};

  template <typename Outcome>
  std::optional<std::string> call(Outcome outcome) {
    const int nth = calls.fetch_add(1);
    const int now = running.fetch_add(1) + 1;
    int most = running_most.load();
    while (most < now && !running_most.compare_exchange_weak(most, now)) {
    }
    std::this_thread::sleep_for(50ms);
    running.fetch_sub(1);
    return outcome(nth);
  }
};

/// Calls `use(node)` on so many threads for each node, all at once.
template <typename Use>
void on_all(Region& region, int threads, Use use) {
  std::vector<std::thread> all;
  for (auto& node : region.nodes()) {
    for (int i = 0; i < threads; ++i) all.emplace_back([&use, cache = node.get()] { use(*cache); });
  }
  for (std::thread& thread : all) thread.join();
}

}  // namespace

TEST_CASE("region: of all callers on all nodes one runs its loader", "[lib][net]") {
  Region region{4, patient()};
  for (int round = 0; round < 5; ++round) {
    const std::string key = "k" + std::to_string(round);
    Loader loader;
    std::atomic<int> right{0};
    on_all(region, 8, [&](Cache& cache) {
      const auto value = cache.get_or_load(key, [&](std::string_view) {
        return loader.call([](int) { return std::optional<std::string>{"v"}; });
      });
      if (value && value->view() == "v") ++right;
    });
    CAPTURE(total(region, &Counters::late_neighbours_passed));
    CHECK(loader.calls == 1);
    CHECK(right == 32);
  }
}

TEST_CASE("region: callers that send their own requests beside the loop lose none", "[lib][net]") {
  constexpr int keys = 150, threads = 3;
  Region region{3, patient()};
  std::atomic<int> loads{0}, right{0};
  on_all(region, threads, [&](Cache& cache) {
    for (int i = 0; i < keys; ++i) {
      const std::string key = "k" + std::to_string(i);
      const auto value = cache.get_or_load(key, [&](std::string_view) { return ++loads, key; });
      right += int{value && value->view() == key && cache.increment("calls", 1)};
    }
  });
  CHECK(loads == keys);
  CHECK(right == 3 * threads * keys);
  for (auto& node : region.nodes())
    CHECK(eventually([&] { return holds(*node, "calls", std::to_string(3 * threads * keys)); }));
}

namespace {

using Row = std::optional<std::string>;

/// Holds the first loader until all other nodes wait for it.
void await_queue(Region& region, int nth) {
  if (nth == 0)
    eventually([&] { return total(region, &Counters::rights_waited) == region.nodes().size() - 1; });
}

}  // namespace

TEST_CASE("region: loads that store nothing serve all nodes in two rounds", "[lib][net]") {
  Region region{5, patient()};
  const bool is_overtaken = GENERATE(false, true);
  Loader loader;
  std::atomic<int> second{0};
  on_all(region, 1, [&](Cache& cache) {
    const auto value = cache.get_or_load("k", [&](std::string_view) {
      return loader.call([&](int nth) -> Row {
        await_queue(region, nth);
        if (!is_overtaken) return std::nullopt;
        cache.erase("k");
        return std::to_string(nth);
      });
    });
    if (is_overtaken ? value == "1" : !value) ++second;
  });
  CHECK(loader.calls == 2);
  CHECK(loader.running_most == 1);
  CHECK(second == (is_overtaken ? 4 : 5));
  CHECK(total(region, &Counters::loads_not_stored) == (is_overtaken ? 2 : 0));
  for (auto& node : region.nodes()) CHECK_FALSE(node->contains("k"));
}

TEST_CASE("region: after a loader that threw the waiting nodes load side by side", "[lib][net]") {
  Region region{4, patient()};
  Loader loader;
  std::atomic<int> thrown{0}, side_by_side{0};
  on_all(region, 1, [&](Cache& cache) {
    try {
      cache.get_or_load("k", [&](std::string_view) {
        return loader.call([&](int nth) -> Row {
          await_queue(region, nth);
          if (nth == 0) throw std::runtime_error{"the source is away"};
          if (eventually([&] { return loader.calls == 4; })) ++side_by_side;
          return "v";
        });
      });
    } catch (const std::runtime_error&) {
      ++thrown;
    }
  });
  CHECK(thrown == 1);
  CHECK(side_by_side == 3);
}

TEST_CASE("region: a call after a remote erase or clear does not share an older load", "[lib][net]") {
  Region region{2, patient()};
  Cache &writer = *region.nodes()[0], &reader = *region.nodes()[1];
  const bool clears = GENERATE(false, true), is_many = GENERATE(false, true);
  const auto read = [&](auto row) {
    if (!is_many) return reader.get_or_load("k", [&](auto) -> Row { return row(); });
    const std::vector<std::string_view> keys{"k"};
    return reader.get_or_load_many(keys, [&](auto) { return std::vector{std::pair{"k", row()}}; })[0];
  };
  std::atomic<bool> has_begun{false}, may_end{false};
  std::thread slow{[&] {
    read([&] {
      has_begun = true;
      eventually([&] { return may_end.load(); });
      return std::string{"old"};
    });
  }};
  CHECK(eventually([&] { return has_begun.load(); }));
  CHECK(writer.wait(clears ? writer.clear() : writer.erase("k"), {.neighbours = 1}, 20s));
  CHECK(read([] { return std::string{"new"}; }) == "new");
  may_end = true;
  slow.join();
}

TEST_CASE("region: a call after an erase does not share the round that its node waits in", "[lib][net]") {
  Region region{3, patient()};
  auto& nodes = region.nodes();
  std::atomic<int> loads{0}, may_end{0}, row{1};
  const auto load = [&](std::string_view) -> Row {
    const int seen = row, nth = ++loads;
    eventually([&] { return may_end >= nth; });
    return nth == 1 ? Row{} : std::to_string(seen);
  };
  std::array<std::optional<Value>, 4> got;
  std::vector<std::jthread> calls;
  const auto call = [&](std::size_t node) {
    calls.emplace_back([&, node, i = calls.size()] { got[i] = nodes[node]->get_or_load("k", load); });
  };
  call(0);
  CHECK(eventually([&] { return loads == 1; }));
  for (const std::size_t node : {1, 2}) {
    call(node);
    CHECK(eventually([&] { return total(region, &Counters::rights_waited) == node; }));
  }
  may_end = 1;
  CHECK(eventually([&] { return loads == 2; }));  // One of the two loads row 1 for both.
  const std::size_t waits = nodes[1]->stats().loads == 1 ? 2 : 1;
  row = 2;
  CHECK(nodes[0]->wait(nodes[0]->erase("k"), {.neighbours = 2}, 20s));
  call(waits);
  std::this_thread::sleep_for(100ms);
  may_end = 3;
  calls.clear();
  CHECK(got[3] == "2");
  CHECK(nodes[waits]->stats().loads_shared == 0);
}

TEST_CASE("region: fetch and fetch_many wait for the node that holds a key, and call no loader",
          "[lib][net]") {
  Options options = patient();
  options.capacity_entries = 100;
  std::atomic<int> loads{0};
  options.loader = [&](std::string_view) { return ++loads, Row{"loaded"}; };
  Region region{2, options};
  Cache &a = *region.nodes()[0], &b = *region.nodes()[1];
  TypedCache<int> written{a, "n:"}, read{b, "n:"};
  for (int i = 0; i < 160; ++i) REQUIRE(a.wait(written.set(std::to_string(i), i), {.neighbours = 1}, 20s));
  std::vector<std::string> elsewhere;
  for (int i = 0; i < 160; ++i) {
    const std::string key = std::to_string(i);
    if (written.contains(key) && !read.contains(key)) elsewhere.push_back(key);
  }
  REQUIRE(elsewhere.size() >= 4);
  CHECK(b.fetch("n:" + elsewhere[0]));
  CHECK(read.fetch(elsewhere[1]) == std::stoi(elsewhere[1]));
  const std::vector<std::string_view> keys{elsewhere[2], "absent", elsewhere[3], elsewhere[2]};
  const int third = std::stoi(elsewhere[2]), fourth = std::stoi(elsewhere[3]);
  CHECK(read.fetch_many(keys) == std::vector<std::optional<int>>{third, std::nullopt, fourth, third});
  CHECK_FALSE(b.fetch("absent"));
  CHECK(loads == 0);
  // A fetched value that does not decode has counted as a miss already.
  CHECK_FALSE(TypedCache<bool>{b, "n:"}.fetch(elsewhere.back()));
  CHECK(b.stats().hits + b.stats().misses == 8);
}

TEST_CASE("region: a loader slower than load_wait holds nobody up longer than that", "[lib][net]") {
  Region region{2, {.load_wait = 200ms}};
  std::atomic<bool> stuck{true};
  std::atomic<int> loaders{0};
  std::thread slow{[&] {
    static_cast<void>(
        region.nodes()[0]->get_or_load("k", [&](std::string_view) -> std::optional<std::string> {
          ++loaders;
          while (stuck) std::this_thread::sleep_for(5ms);
          return "late";
        }));
  }};
  const bool runs = eventually([&] { return loaders == 1; });
  const auto value = region.nodes()[1]->get_or_load("k", [&](std::string_view) -> std::optional<std::string> {
    ++loaders;
    return "own";
  });
  stuck = false;
  slow.join();
  REQUIRE(runs);
  CHECK(loaders == 2);
  REQUIRE(value);
  CHECK(value->view() == "own");
}

TEST_CASE("region: a caller waits for others no longer than load_wait in total, also where one is silent",
          "[lib][net]") {
  Region region{2, {.fetch_timeout = 20s, .load_wait = 200ms}};
  std::atomic<bool> is_stalled{false}, may_go_on{false};
  std::thread silent{[&] {
    Inspector::loop(*region.nodes()[0]).with_engine([&](gossip::Engine&, gossip::Now) {
      is_stalled = true;
      while (!may_go_on) std::this_thread::sleep_for(1ms);
    });
  }};
  const bool falls_silent = eventually([&] { return is_stalled.load(); });
  std::vector<std::chrono::milliseconds> waited;
  // Of some of these the silent node is the keeper, of the others it is the next in rank.
  for (const char* key : {"a", "b", "c", "d", "e", "f"}) {
    const auto began = std::chrono::steady_clock::now();
    static_cast<void>(region.nodes()[1]->get_or_load(
        key, [](std::string_view) { return std::optional<std::string>{"v"}; }));
    waited.push_back(
        std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began));
  }
  may_go_on = true;
  silent.join();
  REQUIRE(falls_silent);
  for (const auto each : waited) CHECK(each < gossip::timing::suspect_after);
}

TEST_CASE("region: a load begins once the right is given, not when it was asked for", "[lib][net]") {
  Options options = patient();
  options.max_drift = 60s;  // A load that follows an erase this closely expires after `max_drift`.
  Region region{2, options};
  Cache& first = *region.nodes()[0];
  Cache& second = *region.nodes()[1];
  std::atomic<int> loaders{0};
  std::atomic<bool> may_end{false};
  std::thread loads{[&] {
    static_cast<void>(first.get_or_load("k", [&](std::string_view) -> std::optional<std::string> {
      ++loaders;
      while (!may_end) std::this_thread::sleep_for(1ms);
      return std::nullopt;
    }));
  }};
  const bool runs = eventually([&] { return loaders == 1; });
  std::optional<Value> value;
  std::thread waits{[&] {
    value = second.get_or_load("k", [](std::string_view) { return std::optional<std::string>{"v"}; });
  }};
  const bool is_waiting = eventually([&] { return second.stats().rights_waited == 1; });
  // It comes while the second waits: a load that had begun by then would be void.
  const bool is_erased = first.wait(first.erase("k"), {.neighbours = 1}, 20s);
  may_end = true;
  loads.join();
  waits.join();
  REQUIRE((runs && is_waiting && is_erased));
  REQUIRE(value);
  CHECK(second.contains("k"));
}

TEST_CASE("region: without load_wait each node loads for itself", "[lib][net]") {
  Region region{2, {.load_wait = 0ms}};
  std::atomic<int> calls{0}, side_by_side{0};
  on_all(region, 1, [&](Cache& cache) {
    static_cast<void>(cache.get_or_load("k", [&](std::string_view) {
      ++calls;
      if (eventually([&] { return calls == 2; })) ++side_by_side;
      return "v";
    }));
  });
  CHECK(side_by_side == 2);
}

TEST_CASE("region: two full nodes hold more than each of them", "[lib][net]") {
  Options options = patient();
  options.capacity_entries = 100;
  Region region{2, options};
  Cache& a = *region.nodes()[0];
  Cache& b = *region.nodes()[1];
  for (int i = 0; i < 180; ++i) {
    const WriteToken written = a.set("k" + std::to_string(i), "v");
    // A value that is evicted before it is streamed is held by nobody.
    if (i % 4 == 0) REQUIRE(a.wait(written, {.neighbours = 1}, 20s));
  }
  int found = 0;
  for (int i = 0; i < 180; ++i) {
    const auto none = [](std::string_view) { return std::optional<std::string>{}; };
    if (b.get_or_load("k" + std::to_string(i), none)) ++found;
  }
  CHECK(found > 140);
}

TEST_CASE("region: a value that no node can hold or share is loaded by each", "[lib][net]") {
  Region region{3, {.capacity_bytes = 1 << 20}};
  const std::string large(2 << 20, 'v');
  Loader loader;
  std::atomic<int> right{0};
  on_all(region, 1, [&](Cache& cache) {
    const auto value = cache.get_or_load(
        "k", [&](std::string_view) { return loader.call([&](int) { return std::optional{large}; }); });
    if (value && value->view() == large) ++right;
  });
  CHECK(right == 3);
  CHECK(loader.calls == 3);
  CHECK(total(region, &Counters::loads_not_stored) == 3);
}

TEST_CASE("region: a burst that is larger than its node is kept by the others", "[lib][net]") {
  Options options = patient();
  options.capacity_entries = 200;
  Region region{4, options};
  Cache& writer = *region.nodes().front();
  constexpr int values = 400;
  for (int i = 0; i < values; ++i) writer.set(std::to_string(i), "v");
  CHECK(writer.stats().entries <= 200);
  REQUIRE(eventually([&] {
    return writer.stats().reserve_bytes == 0 && total(region, &Counters::records_in) >= 3 * values;
  }));
  int found = 0;
  for (int i = 0; i < values; ++i) {
    const auto is_served = [&](const auto& node) { return node->ttl(std::to_string(i)).has_value(); };
    found += std::ranges::any_of(region.nodes(), is_served) ? 1 : 0;
  }
  CHECK(found >= values * 95 / 100);
}

TEST_CASE("region: a known absence is answered before the call returns", "[lib]") {
  Region region{3, {.copies = 2, .confirm_writes = true}};
  Cache& cache = *region.nodes()[0];
  CHECK(eventually([&] {
    const auto thread = std::make_shared<std::atomic<std::thread::id>>();
    const std::uint64_t waited = cache.stats().fetch_wait_us;
    cache.fetch_async("absent",
                      [thread](const std::optional<Value>&) { *thread = std::this_thread::get_id(); });
    return *thread == std::this_thread::get_id() && !cache.fetch("absent") &&
           cache.stats().fetch_wait_us == waited;
  }));
}

TEST_CASE("region: hosted callbacks run only when their host asks", "[lib]") {
  std::atomic<bool> has_rung{false};
  std::atomic<std::thread::id> thread;
  Region region{2, patient()};
  Cache& cache = *region.nodes()[0];
  cache.host_callbacks([&] { has_rung = true; });
  // A confirmation that has already arrived is answered during the call.
  REQUIRE(eventually([&] {
    thread = std::thread::id{};
    cache.confirm_async(cache.set("k", "v"), [&](bool) { thread = std::this_thread::get_id(); });
    return thread == std::thread::id{};
  }));
  REQUIRE(eventually([&] { return has_rung.load(); }));
  std::this_thread::sleep_for(20ms);
  CHECK(thread == std::thread::id{});
  cache.run_callbacks();
  CHECK(thread == std::this_thread::get_id());
}

TEST_CASE("region: a closed cache warns of its first write and confirms none, unless it was local", "[lib]") {
  Region region{2, {.serve_followers = true}};
  std::atomic<int> warnings{0};
  Options options{.log = [&](LogLevel, std::string_view text) {
    warnings += text.starts_with("this cache is closed") ? 1 : 0;
  }};
  const std::string role = GENERATE("local", "member", "follower");
  if (role != "local") options.seeds = {address_of(*region.nodes()[0])};
  options.follow = role == "follower";
  {
    Cache cache{options};
    REQUIRE(cache.wait_ready(60s));
    const WriteToken before = cache.set("k", "v");
    cache.close();
    CHECK(cache.confirm(before));
    for (const WriteToken after : {cache.erase("k"), cache.add("lock", "v").token, cache.set("k", "w")}) {
      std::optional<bool> is_confirmed;
      cache.confirm_async(after, [&](bool result) { is_confirmed = result; });
      CHECK(is_confirmed == (role == "local"));
      CHECK(cache.confirm(after) == (role == "local"));
    }
    CHECK(holds(cache, "k", "w"));
  }
  CHECK(warnings == (role == "local" ? 0 : 1));
}
