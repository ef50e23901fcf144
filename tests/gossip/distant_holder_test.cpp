// A value that only another region holds must not count as lost while that region can still supply it.
#include "tests/gossip/sharing.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

using Node = Wires::Node;

CallRequest increment_of(std::string_view key) {
  return {CallId{1},
          {.key = key, .action = crdt::Operation::Action::increment, .amount = 1, .ttl = hour},
          {.timeout = 250ms}};
}

/// Two regions that know the key "k". Only `far[0]` still has its value.
struct DistantHolder {
  Wires wires;
  std::vector<Node*> near, far;
  Reach reach = Reach::everywhere;

  /// `seed` varies which nodes of the two regions are linked.
  DistantHolder(std::size_t far_size, std::uint64_t seed) {
    reach = GENERATE(Reach::automatic, Reach::everywhere);
    wires.latency = 10ms;
    std::vector<const Node*> all;
    for (std::size_t i = 0; i < 3 + far_size; ++i) {
      const bool is_far = (i + seed) % (3 + far_size) < far_size;
      Setup setup = in_region(is_far ? "far" : "near");
      if (!all.empty()) setup = joining({all.front()}, setup);
      setup.engine.copies = 2;
      Node& node = wires.add(setup);
      (is_far ? far : near).push_back(&node);
      all.push_back(&node);
    }
    wires.run(15s);
    wires.set(*near[0], "k", "41");
    wires.run(2s);
  }

  static void drop_values(Node& node) {
    for (crdt::ScanPoint at; !node.store->drop_unconfirmed(node.store->clock().last(), {}, at, 1'000);) {
    }
  }
  /// Makes every node but `far[0]` drop the value.
  void evict() {
    for (const std::vector<Node*>& region : {near, far}) {
      for (Node* node : region) {
        if (node != far[0]) drop_values(*node);
      }
    }
  }
  void fail(const Node& victim, bool is_killed) {
    for (const std::vector<Node*>& region : {near, far}) {
      for (const Node* node : region) is_killed ? wires.cut(victim, *node) : wires.stall(victim, *node);
    }
  }
  [[nodiscard]] std::uint64_t requests() const {
    std::uint64_t sum = 0;
    for (const std::vector<Node*>& region : {near, far}) {
      for (const Node* node : region) sum += node->stats().fetch_asks_out;
    }
    return sum;
  }
  /// Repeats the fetch of an atomic call while the value is unavailable. Returns whether it was found.
  bool finds_value(Node& node) {
    for (const SteadyMs end = wires.steady + 10s; wires.steady < end; wires.run(16ms)) {
      node.fetched.clear();
      wires.fetch(node, "k", {.reach = reach, .purpose = FetchRequest::Purpose::rewrite});
      REQUIRE(wires.run_until([&] { return !node.fetched.empty(); }, 1s));
      if (!node.fetched.back().is_unavailable) return bool{node.fetched.back().record.block};
    }
    FAIL("the value stays unavailable");
    return false;
  }
};

// Seed 10911919.
TEST_CASE("distant holder: a lost link does not delay a new key on a member that has just started") {
  DistantHolder regions{2, 0};
  Wires& wires = regions.wires;
  Setup setup = joining({regions.near[0], regions.far[0], regions.far[1]}, in_region("near"));
  setup.engine.copies = 2;
  Node& young = wires.add(setup);
  REQUIRE(wires.run_until([&] { return young.engine->health(wires.now(young)).warm; }));
  wires.cut(young, *regions.far[1]);
  wires.run(50ms);
  wires.fetch(young, "new", {.reach = Reach::everywhere, .purpose = FetchRequest::Purpose::rewrite});
  REQUIRE(wires.run_until([&] { return !young.fetched.empty(); }, 1s));
  CHECK_FALSE(young.fetched.back().is_unavailable);
}

TEST_CASE("distant holder: its value is found, although another node of its region freezes or dies",
          "[campaign]") {
  const std::uint64_t seed = GENERATE(0U, 4U);
  const std::size_t caller = GENERATE(0U, 1U, 2U), victim = GENERATE(1U, 2U);
  const bool is_killed = GENERATE(false, true);
  const Ms delay = GENERATE(0s, 12s);
  CAPTURE(seed, caller, victim, is_killed, delay.count());
  DistantHolder cluster{3, seed};
  cluster.fail(*cluster.far[victim], is_killed);
  cluster.wires.run(delay);
  cluster.evict();
  CHECK(cluster.finds_value(*cluster.near[caller]));
}

TEST_CASE("distant holder: its value counts as lost only once it has been silent for about 3 s") {
  const std::uint64_t seed = GENERATE(0U, 4U);
  const std::size_t far_size = GENERATE(2U, 3U), caller = GENERATE(0U, 1U, 2U);
  CAPTURE(seed, far_size, caller);
  DistantHolder cluster{far_size, seed};
  cluster.evict();
  cluster.fail(*cluster.far[0], false);
  const SteadyMs frozen_at = cluster.wires.steady;
  CHECK_FALSE(cluster.finds_value(*cluster.near[caller]));
  // An idle link has had its last heartbeat up to a second earlier.
  CHECK(cluster.wires.steady - frozen_at >= 2s);
  CHECK(cluster.wires.steady - frozen_at <= 6s);
}

TEST_CASE("distant holder: a node of its region that leaves or joins does not deny the value") {
  const std::uint64_t seed = GENERATE(0U, 3U);
  const std::size_t caller = GENERATE(0U, 1U, 2U);
  const bool leaves = GENERATE(false, true);
  CAPTURE(seed, caller, leaves);
  DistantHolder cluster{2, seed};
  cluster.evict();
  if (leaves) {
    cluster.wires.act(*cluster.far[1], [](Engine& engine, Now at) { as_member(engine).drain(at); });
    cluster.wires.run(1s);
  } else {
    Setup setup = joining({cluster.near[caller]}, in_region("far"));
    setup.engine.copies = 2;
    cluster.wires.add(setup);
    cluster.wires.run(GENERATE(25ms, 35ms, 45ms));
  }
  CHECK(cluster.finds_value(*cluster.near[caller]));
}

TEST_CASE("distant holder: a node of its region that can start no more fetches does not deny the value") {
  const std::uint64_t seed = GENERATE(0U, 3U);
  const std::size_t caller = GENERATE(0U, 1U, 2U);
  CAPTURE(seed, caller);
  DistantHolder cluster{2, seed};
  // With a GC horizon, the node cannot tell that a key is absent, so each request below starts a fetch.
  cluster.far[1]->store->adopt_gc_horizons(
      {{cluster.near[0]->origin(), Hlc::at(cluster.wires.wall(*cluster.far[1]) - 10s)}});
  cluster.evict();
  std::vector<FetchRequest> others;
  while (others.size() < limits::fetches_max)
    others.push_back({.hash = cluster.far[1]->store->hash(std::to_string(others.size()))});
  cluster.wires.act(*cluster.far[1], [&](Engine& engine, Now at) { engine.fetch(at, others); });
  REQUIRE(cluster.far[1]->fetched.empty());
  CHECK(cluster.finds_value(*cluster.near[caller]));
}

TEST_CASE("distant holder: a link to a restarted node, which is not trusted yet, does not end the wait") {
  const std::uint64_t seed = GENERATE(range(0U, 5U));
  const std::size_t caller = GENERATE(0U, 1U, 2U);
  CAPTURE(seed, caller);
  DistantHolder cluster{2, seed};
  Node& node = *cluster.near[caller];
  const Hlc after_write = Hlc::at(cluster.wires.wall(node) - 1'500ms);
  cluster.wires.run(10s);  // The running peers report watermarks above the horizon, and so stay trusted.
  node.store->adopt_gc_horizons({{cluster.near[0]->origin(), after_write}});
  cluster.evict();
  Setup setup = joining({&node}, in_region("far"));
  setup.engine.copies = 2;
  const std::uint64_t links = node.stats().links_opened;
  cluster.wires.cut(cluster.wires.add(setup), *cluster.far[1]);
  REQUIRE(cluster.wires.run_until([&] { return node.stats().links_opened > links; }));
  cluster.fail(*cluster.far[1], true);
  CHECK(cluster.finds_value(node));
}

TEST_CASE("distant holder: a value that no node holds is lost at once, and the nodes then stop asking") {
  DistantHolder cluster{3, 0};
  cluster.evict();
  DistantHolder::drop_values(*cluster.far[0]);
  const SteadyMs began = cluster.wires.steady;
  CHECK_FALSE(cluster.finds_value(*cluster.near[GENERATE(0U, 1U, 2U)]));
  CHECK(cluster.wires.steady - began < 250ms);
  cluster.wires.run(1s);
  const std::uint64_t before = cluster.requests();
  cluster.wires.run(1s);
  CHECK(cluster.requests() == before);
}

TEST_CASE("distant holder: two owners of a lost value stop asking each other for it") {
  DistantHolder cluster{3, 0};
  constexpr std::size_t keys = 20;  // Enough that the two responsive nodes own some of them together.
  for (std::size_t i = 0; i < keys; ++i) cluster.wires.set(*cluster.near[0], std::to_string(i), "v");
  cluster.wires.run(2s);
  cluster.evict();
  // Once the third node is no longer asked, each owner's fetch ends before the other's request arrives.
  cluster.fail(*cluster.near[0], false);
  for (int round = 0; round < 2; ++round) {
    for (std::size_t i = 0; i < keys; ++i)
      cluster.wires.fetch(*cluster.near[1], std::to_string(i), {.reach = Reach::region});
    // Each of the two nodes may ask its two neighbours for each key, once in each round.
    REQUIRE_FALSE(cluster.wires.run_until([&] { return cluster.requests() > 8 * keys; }, 600ms));
  }
  const std::uint64_t before = cluster.requests();
  REQUIRE(before >= 2 * keys);
  CHECK_FALSE(cluster.wires.run_until([&] { return cluster.requests() > before; }, 600ms));
}

TEST_CASE("distant holder: a cut between the regions holds a call up for about 3 s at most") {
  const bool closes_links = GENERATE(false, true);
  DistantHolder cluster{3, 0};
  cluster.evict();
  for (const Node* node : cluster.far) cluster.fail(*node, closes_links);
  const SteadyMs cut_at = cluster.wires.steady;
  CHECK_FALSE(cluster.finds_value(*cluster.near[GENERATE(0U, 1U, 2U)]));
  CHECK(cluster.wires.steady - cut_at <= 3'500ms);
}

TEST_CASE("distant holder: an atomic call outwaits round trips that are longer than fetch_timeout") {
  Wires wires;
  wires.latency = GENERATE(75ms, 160ms, 400ms);
  const bool is_held = GENERATE(false, true);
  CAPTURE(wires.latency.count(), is_held);
  Node& caller = wires.add(in_region("near"));
  Node& second = wires.add(joining({&caller}, in_region("far")));
  Node& third = wires.add(joining({&caller}, in_region("farther")));
  wires.run(20s);
  wires.set(third, "k", "41");
  wires.run(3s);
  for (Node* node : {&caller, &second, &third}) {
    if (node != &second || !is_held) DistantHolder::drop_values(*node);
  }
  wires.act(caller, [&](Engine& engine, Now at) { REQUIRE_FALSE(engine.decide(at, increment_of("k"))); });
  REQUIRE(wires.run_until([&] { return !caller.decisions.empty(); }));
  CHECK(caller.decisions.front().outcome == Outcome::written);
  CHECK(wires.get(caller, "k") == (is_held ? "42" : "1"));
}

TEST_CASE("distant holder: with a fetch_timeout of 0, an atomic call waits for no other region") {
  Wires wires;
  wires.latency = 50ms;
  Setup setup = in_region("near");
  setup.engine.fetch_timeout = 0ms;
  Node& caller = wires.add(setup);
  Node& holder = wires.add(joining({&caller}, in_region("far")));
  wires.run(20s);
  wires.set(holder, "k", "41");
  wires.run(3s);
  DistantHolder::drop_values(caller);
  wires.act(caller, [&](Engine& engine, Now at) { REQUIRE_FALSE(engine.decide(at, increment_of("k"))); });
  CHECK(wires.run_until([&] { return !caller.decisions.empty(); }, 40ms));
}

/// An increment of an evicted key waits for a distant peer whose round trip is not measured yet.
struct DistantStranger {
  DistantStranger() {
    wires.run(1s);
    wires.set(caller, "k", "41");
    value = caller.store->peek(caller.store->hash("k")).value().block;
    DistantHolder::drop_values(caller);
    link();
    wires.act(caller, [&](Engine& engine, Now at) { REQUIRE_FALSE(engine.decide(at, increment_of("k"))); });
  }

  void link() {
    far = &wires.stranger(caller);
    Hello hello = hello_of(wires, caller);
    hello.region = "far";
    hello.member_stamp = Hlc::at(wires.wall(caller));
    hello.lifetime = 300s;
    wires.say(*far, hello);
  }

  Wires wires;
  Node& caller = wires.add();
  Wires::Stranger* far = nullptr;
  crdt::BlockRef value;  // The evicted one.
};

// Seed 3.
TEST_CASE_METHOD(DistantStranger,
                 "distant holder: an atomic call outwaits a link whose round trip is unknown") {
  wires.run(400ms);
  wires.say(*far, Fetched{.missing = {caller.store->hash("k")}});
  wires.run(10ms);
  REQUIRE(caller.decisions.size() == 1);
  CHECK(caller.decisions.front().outcome == Outcome::written);
}

// Seed 3.
TEST_CASE_METHOD(DistantStranger, "distant holder: an atomic call outwaits the loss of such a link") {
  wires.run(290ms);
  wires.say(*far, Digest{.begins = 1});
  const Stamps watermarks{{hello_of(wires, caller).origin, Hlc::at(wires.wall(caller))}};
  wires.say(*far, Heartbeat{.stream = 1, .complete = true, .watermarks = watermarks});
  wires.act(caller, [&](Engine& engine, Now at) { engine.disconnected(at, far->link, "reset"); });
  wires.run(100ms);
  REQUIRE(caller.decisions.empty());
  link();
  wires.run(200ms);
  wires.say(*far, Fetched{.missing = {caller.store->hash("k")}});
  wires.run(10ms);
  REQUIRE(caller.decisions.size() == 1);
  CHECK(caller.decisions.front().outcome == Outcome::written);
}

TEST_CASE_METHOD(DistantStranger,
                 "distant holder: the late answer to an earlier fetch denies no newer version") {
  wires.run(10ms);
  const crdt::Meta older = caller.store->peek(caller.store->hash("k")).value().meta;
  const Stamp newer{Hlc::at(wires.wall(caller)), hello_of(wires, caller).origin};
  wires.say(*far, Records{.early = true, .records = {{.meta = {older.hash, newer, newer.hlc, 60'000}}}});
  wires.run(10ms);
  wires.say(*far, Fetched{.records = {{.meta = older, .block = value}}});
  wires.run(100ms);
  CHECK(caller.decisions.empty());
}

// Seed 647009561.
TEST_CASE_METHOD(DistantStranger,
                 "distant holder: an atomic call begins again once its key has a newer version") {
  Wires::Stranger& writer = wires.stranger(caller);
  Hello hello = hello_of(wires, caller, Origin{78});
  hello.region = "elsewhere";
  wires.say(writer, hello);
  wires.run(10ms);
  const std::uint64_t asks = caller.stats().fetch_asks_out;
  const Stamp newer{Hlc::at(wires.wall(caller)), hello.origin};
  wires.say(writer, Records{.early = true,
                            .records = {{.meta = {caller.store->hash("k"), newer, newer.hlc, 60'000}}}});
  wires.run(10ms);
  CHECK(caller.stats().fetch_asks_out == asks + 1);
}

// Seed 647009617.
TEST_CASE("distant holder: an atomic call outwaits the replacement of a distant link") {
  Wires wires;
  wires.latency = 200ms;
  Node& caller = wires.add(in_region("near"));
  Node& one = wires.add(joining({&caller}, in_region("far")));
  Node& other = wires.add(joining({&one}, in_region("far")));
  wires.run(30s);
  wires.set(caller, "k", "41");
  wires.run(3s);
  for (Node* node : {&caller, &one, &other}) DistantHolder::drop_values(*node);
  wires.cut(caller, one);
  wires.cut(caller, other);
  wires.heal();
  wires.act(caller, [&](Engine& engine, Now at) { REQUIRE_FALSE(engine.decide(at, increment_of("k"))); });
  REQUIRE(wires.run_until([&] { return !caller.decisions.empty(); }));
  CHECK(caller.decisions.front().outcome == Outcome::written);
}

}  // namespace
}  // namespace geolru::gossip
