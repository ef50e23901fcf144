// A node keeps the writes that other nodes do not have yet, so that it cannot empty them.
#include "tests/gossip/small_stores.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

using small_stores::Cluster;
using small_stores::Node;
using small_stores::small;

TEST_CASE_METHOD(Cluster, "backlog: a bulk erase does not empty others, whichever node is small",
                 "[backlog]") {
  const std::string role = GENERATE("writer", "relay", "bystander");
  CAPTURE(role);
  Setup of_small = small("a");
  of_small.store.capacity_entries = 10;
  Node& tiny = wires.add(of_small);
  // A neighbour that cannot be dialled is never an ingress, so the small node relays to it.
  Node& near = wires.add(joining({&tiny}, in_region("a")), Wires::Listens::no);
  Node& far = wires.add(joining({&tiny}, in_region("b")));
  Node& third = wires.add(joining({&tiny}, in_region("c")));
  run(5s);
  write_values(far);
  if (role == "bystander") wires.stall(far, third);
  erase_many(role == "writer" ? tiny : far);
  run(2s);
  if (role == "bystander") wires.stall(far, third, false);
  run(15s);
  for (const Node* node : {&near, &far, &third}) {
    CHECK(values_of(*node) == 100);
    CHECK(node->store->stats().stubs == 3'000);
  }
  CHECK(tiny.stats().resyncs == 0);
  CHECK(tiny.store->stats().stubs <= 50);
  CHECK(reserve_of(tiny) == 0);
}

TEST_CASE_METHOD(Cluster, "backlog: a node that returns from a cut empties others only without a reserve",
                 "[backlog]") {
  const bool has_reserve = GENERATE(true, false);
  const std::string region = GENERATE("a", "b");
  CAPTURE(has_reserve, region);
  Node& healthy = wires.add(in_region("a"));
  Node& away = wires.add(joining({&healthy}, has_reserve ? small(region) : small(region, 0)));
  run(3s);
  wires.cut(healthy, away);
  run(15s);
  write_values(healthy);
  erase_many(away);
  run(6min);  // Longer than a membership row lasts.
  CHECK((reserve_of(away) != 0) == has_reserve);
  wires.heal();
  run(90s);
  REQUIRE(streams(healthy, away));
  CHECK(values_of(healthy) == (has_reserve ? 100 : 0));
  CHECK(healthy.stats().values_dropped_by_resync == (has_reserve ? 0 : 100));
  const bool has_warned = std::ranges::any_of(healthy.logs, [](const Log& log) {
    return log.severity == Severity::warning &&
           log.text.starts_with("dropped 100 values in a resync with \"n2\"");
  });
  CHECK(has_warned == !has_reserve);
  CHECK(reserve_of(away) == 0);
}

TEST_CASE_METHOD(Cluster, "backlog: erases made before the first link do not empty others", "[backlog]") {
  Node& healthy = wires.add();
  write_values(healthy);
  erase_many(wires.add(joining({&healthy}, small("default"))));
  run(10s);
  CHECK(values_of(healthy) == 100);
  CHECK(healthy.store->stats().stubs == 3'000);
}

TEST_CASE_METHOD(Cluster, "backlog: nodes that start behind a cut keep stubs for a seed that is silent",
                 "[backlog]") {
  Node& healthy = wires.add(in_region("a"));
  write_values(healthy);
  Node& first = wires.add(in_region("b"));
  Node& second = wires.add(joining({&first, &healthy}, small("b")));
  wires.cut(healthy, first);
  wires.cut(healthy, second);
  run(5s);
  REQUIRE(streams(first, second));
  erase_many(second);
  run(1min);
  CHECK(reserve_of(second) != 0);
  const bool heals = GENERATE(true, false);
  if (heals) wires.heal();
  run(heals ? 30s : 5min);
  CHECK(values_of(healthy) == 100);
  CHECK(healthy.store->stats().stubs == (heals ? 3'000 : 0));
  CHECK(reserve_of(second) == 0);
}

TEST_CASE_METHOD(Cluster, "backlog: a node that starts late in a cut keeps stubs for the absent region",
                 "[backlog]") {
  const bool has_neighbour = GENERATE(true, false);
  Node& healthy = wires.add(in_region("a"));
  Node& old = wires.add(joining({&healthy}, small("b")));
  write_values(healthy);
  wires.cut(healthy, old);
  run(6min);
  Node& young = wires.add(joining({has_neighbour ? &old : &healthy}, small("b")));
  wires.cut(healthy, young);
  run(3s);
  wires.act(old, [](Engine& engine, Now now) { engine.leave(now); });
  erase_many(young);
  run(6min);
  CHECK(young.engine->staleness(wires.now(young)).contains("a") == has_neighbour);
  CHECK(young.store->stats().stubs >= 3'000);
}

TEST_CASE_METHOD(Cluster, "backlog: a low reserve is reported before a cut costs values, and until it ends",
                 "[backlog]") {
  Node& healthy = wires.add(in_region("a"));
  Setup of_away = small("b", 240'000);
  of_away.store.stub_slots = 20'000;  // An overflow then frees more than a quarter of the reserve.
  of_away.store.capacity_bytes = 8 << 20;
  Node& away = wires.add(joining({&healthy}, of_away));
  const auto is_low = [&] {
    return std::ranges::count(away.engine->health(wires.now(away)).problems, "reserve_low", &Problem::code) ==
           1;
  };
  const auto erase_for_a_second = [&] {
    at_once(away, 100, [&](int) { away.store->erase(std::to_string(erased++), wires.wall(away)); });
    run(1s);
  };
  run(3s);
  CHECK(away.engine->gauges().cut_tolerance == limits::ttl_max);
  for (int i = 0; i < 300; ++i) erase_for_a_second();
  const Ms tolerance = away.engine->gauges().cut_tolerance;
  wires.cut(healthy, away);
  const SteadyMs began = wires.steady;
  const Hlc cut_at = Hlc::at(wires.wall(away));
  const auto costs_values = [&] {
    return crdt::find_stamp(away.store->gc_horizons(), away.origin()) > cut_at;
  };
  while (!is_low() && !costs_values()) erase_for_a_second();
  CHECK_FALSE(costs_values());
  CHECK(reserve_of(away) >= 180'000);
  CHECK(away.logged("three quarters of reserve_bytes"));
  while (!costs_values()) erase_for_a_second();
  // A stub beyond `stub_slots` is charged 24 bytes, and the estimate assumes 18.
  CHECK(std::chrono::abs(wires.steady - began - tolerance * 18 / 24) < tolerance / 10);
  for (int i = 0; i < 30; ++i, erase_for_a_second()) CHECK(is_low());
  wires.heal();
  run(30s);
  CHECK_FALSE(is_low());
}

TEST_CASE_METHOD(Cluster, "backlog: groups that start behind a balancer keep stubs until they have met",
                 "[backlog]") {
  const Address balancer = "10.1.1.1:7400";
  Setup of_small = small("a"), of_healthy = in_region("a");
  of_small.engine.seeds = of_healthy.engine.seeds = {balancer};
  Node& first = wires.add(of_small);
  wires.balancers[balancer] = {&first};
  Node& second = wires.add(of_small);
  REQUIRE(wires.run_until([&] { return streams(first, second); }, 2s));
  Node& healthy = wires.add(of_healthy);
  wires.cut(healthy, first);
  wires.cut(healthy, second);
  write_values(healthy);
  erase_many(second);
  run(GENERATE(3s, 20s, 30s));  // Seed 993600186: a linked group dials again only after 5 to 15 s.
  CHECK(reserve_of(second) != 0);
  wires.heal();
  run(30s);
  CHECK(values_of(healthy) == 100);
  CHECK(healthy.store->stats().stubs == 3'000);
  run(10s);
  CHECK(reserve_of(second) == 0);
}

TEST_CASE_METHOD(Cluster, "backlog: a node whose last peer has left keeps stubs for its successor",
                 "[backlog]") {
  Node& gone = wires.add(in_region("a"));
  Node& tiny = wires.add(joining({&gone}, small("b")));
  run(15s);
  wires.act(gone, [](Engine& engine, Now now) { engine.leave(now); });
  run(1s);
  wires.cut(gone, tiny);
  run(5s);
  erase_many(tiny);
  run(1min);
  CHECK(reserve_of(tiny) != 0);
  run(5min);
  CHECK(reserve_of(tiny) == 0);
}

TEST_CASE_METHOD(Cluster,
                 "backlog: a node that only dials finds its restarted seed before stubs are forgotten",
                 "[backlog]") {
  Node& gone = wires.add(in_region("a"));
  Node& healthy = wires.add(joining({&gone}, in_region(GENERATE("a", "b"))), Wires::Listens::no);
  run(15s);
  write_values(healthy);
  wires.act(gone, [](Engine& engine, Now now) { engine.leave(now); });
  run(1s);
  Setup restarted = small("a");
  restarted.engine.advertise = gone.address();
  restarted.engine.seeds = {gone.address()};
  Node& successor = wires.add(restarted);
  std::swap(successor.host, gone.host);
  wires.add(joining({&successor}, small("a")), Wires::Listens::no);
  run(4s);
  CHECK(values_of(successor) == 100);
  wires.cut(successor, healthy);
  erase_many(successor);
  run(20s);
  wires.heal();
  run(30s);
  CHECK(values_of(healthy) == 100);
}

TEST_CASE_METHOD(Cluster, "backlog: a member that is gone does not tie up the reserve", "[backlog]") {
  Node& tiny = wires.add(small("a"));
  Node& other = wires.add(joining({&tiny}, in_region("a")));
  const bool leaves = GENERATE(true, false);
  Node& gone = wires.add(joining({&tiny}, in_region(leaves ? GENERATE("a", "b") : "a")));
  run(5s);
  if (leaves) {
    wires.act(gone, [](Engine& engine, Now now) { engine.leave(now); });
    run(1s);
  }
  wires.cut(gone, tiny);
  wires.cut(gone, other);
  erase_many(tiny);
  run(20s);
  CHECK((reserve_of(tiny) == 0) == leaves);
  if (!leaves) run(5min);
  CHECK(reserve_of(tiny) == 0);
}

/// A region of three named members, one of which has been cut off for longer than its membership record lasts.
struct LongCut : Cluster {
  static Setup named(std::uint64_t identity) {
    Setup setup = small("a");
    setup.engine.identity = identity;
    return setup;
  }
  LongCut() {
    run(5s);
    wires.cut(absent, first);
    wires.cut(absent, second);
    run(1s);
    write_values(absent);
    erase_many(first);
    run(6min);
  }
  Node& first = wires.add(named(1));
  Node& second = wires.add(joining({&first}, named(2)));
  Node& absent = wires.add(joining({&first}, named(3)));
};

TEST_CASE_METHOD(LongCut, "backlog: a named neighbour keeps its logins through a long cut", "[backlog]") {
  wires.heal();
  run(30s);
  for (const Node* node : {&first, &second, &absent}) {
    CHECK(values_of(*node) == 100);
    CHECK(reserve_of(*node) == 0);
  }
}

TEST_CASE_METHOD(LongCut, "backlog: a dead neighbour holds stubs until its name returns", "[backlog]") {
  const std::uint64_t name = GENERATE(3U, 4U);
  wires.cut(absent, wires.add(joining({&first}, named(name))));
  run(20s);
  CHECK((reserve_of(first) == 0) == (name == 3));
}

TEST_CASE_METHOD(LongCut, "backlog: a dead neighbour uses at most half of the reserve", "[backlog]") {
  for (int i = 0; i < 15; ++i) {
    erase_many(first);
    run(2s);
    CHECK(reserve_of(first) < std::size_t{1} << 19);
  }
  run(10s);
  CHECK(reserve_of(first) == 0);
  CHECK_FALSE(first.logged("three quarters"));
}

TEST_CASE_METHOD(Cluster, "backlog: a burst larger than its node reaches a neighbour with room",
                 "[backlog]") {
  // The first burst fits the change ring, the second overruns it, and the values of the third travel in pieces.
  const auto [count, bytes] = GENERATE(table<int, std::size_t>({{500, 10}, {3'000, 10}, {12, 300'000}}));
  CAPTURE(count, bytes);
  Setup of_writer;
  of_writer.store.capacity_entries = 2;
  of_writer.store.reserve_bytes = std::size_t{8} << 20;
  Node& writer = wires.add(of_writer);
  Node& large = wires.add(joining({&writer}, roomy()));
  run(3s);
  const std::string value(bytes, 'v');
  at_once(writer, count,
          [&](int i) { writer.store->set(std::to_string(i), value, hour, wires.wall(writer)); });
  run(3s);
  CHECK(std::cmp_equal(values_of(large), count));
  CHECK(values_of(writer) == 2);
  CHECK(reserve_of(writer) == 0);
}

TEST_CASE_METHOD(Cluster, "backlog: the values of other regions take the reserve only for a neighbour",
                 "[backlog]") {
  const bool has_neighbour = GENERATE(false, true);
  CAPTURE(has_neighbour);
  Setup of_relay = in_region("a");
  of_relay.store.capacity_entries = 2;
  of_relay.store.reserve_bytes = std::size_t{8} << 20;
  Node& relay = wires.add(of_relay);
  Node& far = wires.add(joining({&relay}, in_region("b")));
  if (has_neighbour) wires.add(joining({&relay}, in_region("a")), Wires::Listens::no);
  run(5s);
  // The writes reach the store as they do from a link, and the engine has no turn in between.
  for (int i = 0; i < 50; ++i) {
    const std::string key = std::to_string(i);
    const crdt::Hlc stamp = far.store->clock().tick(wires.wall(far));
    const crdt::Incoming write{.meta = {relay.store->hash(key), {stamp, far.store->self()}, stamp, 60'000},
                               .has_value = true,
                               .key = key,
                               .value = "v"};
    const crdt::WallMs wall = wires.wall(relay);
    relay.store->apply(write, relay.store->clock().admit(stamp, wall).value(),
                       {.relay = true, .provenance = crdt::Provenance::streamed}, wall);
  }
  CHECK((reserve_of(relay) != 0) == has_neighbour);
}

TEST_CASE_METHOD(Cluster, "backlog: a node that restarts empty keeps stubs from its first moment",
                 "[backlog]") {
  Node& tiny = wires.add(small("a"));
  Node& far = wires.add(joining({&tiny}, in_region("b")));
  run(5s);
  write_values(far);
  tiny.wall_offset = 15s;
  wires.set(tiny, "ahead", "v");
  tiny.wall_offset = 0s;
  wires.act(tiny, [](Engine& engine, Now now) { engine.wake(now); });
  REQUIRE(tiny.stats().lives_from_nothing == 1);
  erase_many(tiny);
  CHECK(tiny.store->gc_horizons().empty());
  run(20s);
  CHECK(far.stats().values_dropped_by_resync == 0);
}

}  // namespace
}  // namespace geolru::gossip
