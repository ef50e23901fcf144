// tests/demo/restart_test.cpp – when a node that restarts from a snapshot serves its values, in virtual time.
#include <algorithm>
#include <string>

#include "demo/sim/checkers/restore_checker.hpp"
#include "demo/sim/scenarios/swarm.hpp"
#include "gossip/core/timing.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;
using namespace geolru::sim;

namespace {

/// Nodes with snapshots. The first `founders` run, and hold the keys "kept" and "erased".
struct Restarts {
  explicit Restarts(NodeId founders, std::size_t regions = 1, gossip::RestartOptions restart = {},
                    std::size_t copies = 0)
      : world{options_for(regions, std::move(restart), copies)} {
    for (NodeId node = 0; node < founders + 2; ++node) {
      NodeSpec spec{.name = "n" + std::to_string(node),
                    .region = world.regions()[node % regions],
                    .address = "10.0.0." + std::to_string(node + 1) + ":7400",
                    .seeds = {"all:7400"},
                    .store = tiny_store(1'000, 1'000)};
      spec.saves_snapshots = true;
      spec.store.key_rules.add("session", crdt::KeyRule::none);
      world.add(std::move(spec));
    }
    for (NodeId node = 0; node < founders; ++node) world.start(node);
    run(3s);
    for (const char* key : {"kept", "erased"}) world.set(0, key, std::chrono::hours{1});
    run(3s);
  }

  static WorldOptions options_for(std::size_t regions, gossip::RestartOptions restart, std::size_t copies) {
    WorldOptions options{.restart = std::move(restart)};
    options.copies = copies;
    for (std::size_t i = 0; i < regions; ++i) options.regions.push_back("r" + std::to_string(i));
    options.network.one_way.assign(regions, std::vector<Us>(regions, 30ms));
    for (std::size_t i = 0; i < regions; ++i) options.network.one_way[i][i] = 1ms;
    return options;
  }

  void run(Us time) { world.events().run_until(world.now() + time); }
  void close(NodeId node) {
    world.leave(node);
    run(1500ms);
    REQUIRE(world.has_snapshot(node));
  }
  void erase_on(NodeId node) {
    world.erase(node, "erased");
    run(500ms);
  }
  /// Starts nodes, and checks for some time that none of the running ones serves the erased key.
  void start(std::initializer_list<NodeId> nodes, Us time = 10s) {
    for (const NodeId node : nodes) world.start(node);
    bool served_erased = false;
    for (const Us end = world.now() + time; world.now() < end; run(10ms)) {
      for (NodeId node = 0; node < world.size(); ++node)
        served_erased = served_erased || (world.up(node) && world.look_up(node, "erased"));
    }
    REQUIRE_FALSE(served_erased);
  }
  bool serves(NodeId node) { return world.look_up(node, "kept").has_value(); }
  bool is_warm(NodeId node) { return world.engine(node).health(world.now_at(node)).warm; }
  /// Makes the dials of node 0 time out, for all nodes from `first` on.
  void silence_from(NodeId first) {
    for (NodeId node = first; node < world.size(); ++node) world.network().cut(0, node);
  }
  bool reports_unconfirmed(NodeId node) {
    const Health health = world.engine(node).health(world.now_at(node));
    return std::ranges::count(health.problems, "snapshot_unconfirmed", &Problem::code) == 1;
  }

  World world;
  Checker checker{world, {}};
  RestoreChecker restores{world, checker};
};

/// Counts the versions that hand-overs offer to node 0, and those that node 0 offers.
struct Offers final : sim::Watcher {
  explicit Offers(World& world) { world.watch(*this); }
  void delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame&) override {
    const auto* message = std::get_if<gossip::ReceivedHandover>(received);
    if (message == nullptr || message->kind != gossip::HandoverKind::offer) return;
    if (to == 0) received_count += message->records.size();
    if (from == 0) sent_count += message->records.size();
  }
  std::size_t received_count = 0, sent_count = 0;
};

}  // namespace

TEST_CASE("restart: a running peer confirms a snapshot at once, and sends only what changed", "[sim]") {
  Restarts r{2};
  r.close(0);
  r.erase_on(1);
  r.world.set(1, "new", 1h);
  r.start({0}, 200ms);
  CHECK(r.serves(0));
  CHECK(r.world.engine(0).stats().entries_restored == 2);
  CHECK(r.world.engine(0).stats().values_in == 1);
  CHECK_FALSE(r.reports_unconfirmed(0));
}

TEST_CASE("restart: older values are offered only if the owners have changed", "[sim]") {
  Restarts r{3, 1, {}, 1};
  for (int i = 0; i < 300; ++i) r.world.set(1, "old" + std::to_string(i), 1h);
  r.run(1s);
  r.close(0);
  r.erase_on(1);
  for (int i = 0; i < 15; ++i) r.world.set(1, "new" + std::to_string(i), 1h);
  const bool has_changed = GENERATE(false, true);
  if (has_changed) r.close(2);
  Offers offers{r.world};
  r.start({0}, 1s);
  CHECK(r.world.engine(0).health(r.world.now_at(0)).warm);
  if (has_changed) {
    CHECK(offers.received_count > 100);
  } else {
    CHECK(offers.received_count > 0);
    CHECK(offers.received_count <= 2 * 15);
    CHECK(offers.sent_count <= 2 * 15);
  }
}

TEST_CASE("restart: a node that has dropped its values is handed its whole share", "[sim]") {
  Restarts r{2, 1, {.max_age = 20s}, 2};
  r.close(0);
  r.erase_on(1);
  r.world.pause(1, r.world.now() + 25s);
  r.start({0}, 22s);
  REQUIRE(r.world.store(0).stats().live == 0);
  r.run(15s);
  CHECK(r.serves(0));
}

TEST_CASE("restart: a peer vouches with what it inherited from nodes that have since crashed", "[sim]") {
  Restarts r{2};
  r.close(0);
  r.erase_on(1);
  r.start({2});
  r.world.crash(1);
  r.start({0}, 1s);
  CHECK(r.serves(0));
}

TEST_CASE("restart: a linked peer that becomes a witness confirms the snapshot within a round", "[sim]") {
  Restarts r{2};
  r.close(0);
  r.erase_on(1);
  for (const NodeId node : {0, 2}) {
    r.world.network().cut(node, 1);
    r.world.network().cut(1, node);
  }
  r.start({2, 0}, Ms{GENERATE(10'000, 12'300, 14'600, 16'900)});
  REQUIRE_FALSE(r.serves(0));
  r.world.set(1, "new", 1h);
  r.world.network().heal(1, 2);
  r.world.network().heal(2, 1);
  REQUIRE(r.world.await(30s, 1ms, [&] { return r.world.look_up(2, "new").has_value(); }));
  r.start({}, gossip::timing::round_interval + 20ms);
  CHECK(r.serves(0));
}

TEST_CASE("restart: empty new peers vouch for nothing, and are given nothing", "[sim]") {
  Restarts r{2};
  r.close(0);
  r.erase_on(1);
  r.close(1);
  r.start({2, 3});
  r.start({0}, 30s);
  for (const NodeId node : {0, 2, 3}) CHECK_FALSE(r.world.get(node, "kept"));
  r.run(1s);
  CHECK_FALSE(r.serves(2));
  CHECK(r.reports_unconfirmed(0));
  r.world.set(0, "new", 1h);
  r.start({1});
  CHECK(r.serves(0));
  CHECK(r.world.look_up(1, "new"));
}

TEST_CASE("restart: a whole cluster serves again once its last member is back", "[sim]") {
  const std::size_t regions = GENERATE(1, 3);
  Restarts r{6, regions};
  for (NodeId node = 0; node < 5; ++node) r.close(node);
  r.erase_on(5);
  r.close(5);
  r.start({0, 1, 2, 3, 4});
  for (NodeId node = 0; node < 5; ++node) CHECK_FALSE(r.serves(node));
  r.start({5}, 2s);
  for (NodeId node = 0; node < 6; ++node) CHECK(r.serves(node));
}

TEST_CASE("restart: a node also awaits the members that only its peers knew", "[sim]") {
  Restarts r{2};
  r.close(0);
  r.world.start(2);
  r.run(3s);
  r.close(1);
  r.erase_on(2);
  r.close(2);
  r.start({0, 1});
  CHECK_FALSE(r.serves(0));
  r.start({2}, 2s);
  CHECK(r.serves(0));
}

TEST_CASE("restart: the last node to close awaits those that left with a snapshot", "[sim]") {
  Restarts r{2};
  r.close(0);
  r.close(1);
  r.world.start(0);
  r.erase_on(0);
  r.close(0);
  r.start({1});
  r.start({0}, 2s);
  CHECK(r.serves(0));
  CHECK(r.serves(1));
}

TEST_CASE("restart: closing an unconfirmed node does not confirm it", "[sim]") {
  Restarts r{2};
  r.close(0);
  r.erase_on(1);
  r.close(1);
  r.start({0, 2, 3});
  r.close(0);
  r.start({0});
  CHECK_FALSE(r.serves(0));
  r.start({1}, 2s);
  CHECK(r.serves(0));
}

TEST_CASE("restart: a rolling restart keeps what was written while an old snapshot is unconfirmed", "[sim]") {
  Restarts r{3};
  r.close(0);
  r.close(1);
  r.erase_on(2);
  r.world.crash(2);
  r.start({0, 1, 2}, 2s);
  for (const NodeId node : {0, 1, 2, 0}) {
    const std::string key = "before " + std::to_string(node);
    r.world.set(node, key, 1h);
    r.world.set(node, "gone", 1h);
    r.close(node);
    r.world.erase((node + 1) % 3, "gone");
    r.start({node}, 1s);
    CHECK(r.world.look_up(node, key));
    CHECK(r.world.look_up(node, "before 0"));
    CHECK_FALSE(r.world.look_up(node, "gone"));
    CHECK_FALSE(r.serves(node));
  }
}

TEST_CASE("restart: newer values need a peer that followed the latest downtime, or caught up from one",
          "[sim]") {
  Restarts r{3};
  r.close(0);
  r.close(1);
  r.erase_on(2);
  r.world.crash(2);
  r.start({0, 1}, 2s);
  r.world.set(0, "newer", 1h);
  r.close(0);
  const std::string history = GENERATE("inherited", "two restarts", "gap", "gap and two restarts");
  INFO(history);
  if (history.starts_with("gap")) r.world.crash(1);
  if (history != "two restarts") r.start({3}, 2s);
  if (history == "inherited") r.world.crash(1);
  if (history.ends_with("two restarts")) {
    r.world.start(0);  // It closes again before it has caught up.
    r.close(0);
  }
  r.start({0}, 2s);
  CHECK(r.world.look_up(0, "newer").has_value() == !history.starts_with("gap"));
  CHECK_FALSE(r.serves(0));
}

TEST_CASE("restart: nodes that return one after another catch up from the first, and drop nothing", "[sim]") {
  const bool is_frozen = GENERATE(false, true);
  WorldOptions options = Restarts::options_for(2, {}, 1);
  // Over a slow path, the other region has rounds in which it could forget between the link and the catch-up.
  options.network.one_way[0][1] = options.network.one_way[1][0] = GENERATE(30ms, 400ms);
  INFO((is_frozen ? "frozen, " : "closed, ") << options.network.one_way[0][1].count() << " us");
  World world{std::move(options)};
  constexpr NodeId far = 3;
  for (NodeId node = 0; node <= far; ++node) {
    NodeSpec spec{.name = "n" + std::to_string(node),
                  .region = world.regions()[node == far ? 1 : 0],
                  .address = "10.0.0." + std::to_string(node + 1) + ":7400",
                  .seeds = {"10.0.0.4:7400"},
                  .store = tiny_store(100, 200)};
    spec.store.reserve_bytes = std::size_t{1} << 20;
    spec.saves_snapshots = true;
    world.add(std::move(spec));
    world.start(node);
  }
  const auto run = [&](Us time) { world.events().run_until(world.now() + time); };
  run(3s);
  for (int i = 0; i < 150; ++i) world.set(i % 3, "kept" + std::to_string(i), 1h), run(5ms);
  run(3s);
  // In the longer gap, the first node's acknowledgement comes to count for its whole region.
  const Us gap = GENERATE(3s, 15s);
  for (NodeId node = 0; node < far; ++node)
    is_frozen ? world.pause(node, world.now() + 26s + node * gap) : world.leave(node);
  for (int i = 0; i < 1'000; ++i) world.erase(far, "other" + std::to_string(i)), run(25ms);
  for (NodeId node = 0; node < far; ++node) {
    if (!is_frozen) world.start(node);
    run(gap);
  }
  run(10s);
  REQUIRE(world.store(far).stats().stubs_dropped > 500);
  for (NodeId node = 0; node < far; ++node) {
    CHECK(world.engine(node).stats().values_dropped_by_resync == 0);
    CHECK(world.engine(node).health(world.now_at(node)).problems.empty());
  }
  CHECK(world.engine(far).stats().resyncs == 0);
}

TEST_CASE("restart: values that nobody confirms are dropped, and the next restart is warm", "[sim]") {
  Restarts r{2, 1, {.max_age = 20s}};
  r.close(0);
  r.erase_on(1);
  r.world.crash(1);
  r.start({0, 1}, 25s);
  CHECK(r.world.store(0).stats().live == 0);
  CHECK_FALSE(r.reports_unconfirmed(0));
  r.world.set(0, "kept", 1h);
  r.close(0);
  r.close(1);
  r.start({0, 1}, 2s);
  CHECK(r.serves(0));
}

TEST_CASE("restart: serve_unconfirmed_snapshot serves after connect_timeout, but vouches for nobody",
          "[sim]") {
  Restarts r{3, 1, {.serves_unconfirmed = true}};
  for (NodeId node = 0; node < 3; ++node) r.close(node);
  r.world.start(0);
  r.run(4500ms);
  CHECK_FALSE(r.serves(0));
  r.run(1s);
  CHECK(r.serves(0));
  r.world.start(1);
  r.run(4s);
  CHECK_FALSE(r.serves(1));
}

TEST_CASE("restart: a clock that is set back makes no witness of an empty peer", "[sim]") {
  Restarts r{2};
  for (const NodeId node : {0, 1}) r.world.set_wall(node, 8s, 0);
  r.run(3s);
  r.close(0);
  r.erase_on(1);
  r.world.crash(1);
  r.start({0, 1});
  for (const NodeId node : {0, 1}) r.world.set_clock(node, 0s, 0);
  r.start({}, 40s);
  REQUIRE(r.world.wall_error(0) < 1s);
  const bool restarts_again = GENERATE(false, true);
  if (restarts_again) {
    r.close(0);
    r.start({0});
  }
  r.start({2});
  CHECK(r.reports_unconfirmed(0));
}

TEST_CASE("restart: a clock that is set back during a full stop excuses only the erases that it hides",
          "[sim]") {
  const bool hides_erase = GENERATE(false, true);
  // Where the clock hides nothing, the option makes the node serve the value.
  Restarts r{2, 1, {.serves_unconfirmed = !hides_erase}};
  r.close(0);
  r.erase_on(1);
  r.world.crash(1);
  for (NodeId node = 0; node < r.world.size(); ++node) r.world.set_clock(node, hides_erase ? -4s : -1s, 0);
  r.run(1s);
  r.start({2, 3});
  r.world.start(0);
  if (hides_erase) {
    r.run(10s);
    CHECK(r.world.look_up(0, "erased"));
  } else {
    CHECK_THROWS_WITH(r.run(10s), Catch::Matchers::ContainsSubstring("replaced during the downtime"));
  }
}

TEST_CASE("restart: a clock that is set forward does not make a stopped member count as running", "[sim]") {
  Restarts r{3};
  r.close(0);
  r.run(10s);
  r.close(1);
  r.erase_on(2);
  r.world.crash(2);
  r.world.set_clock(0, -12s, 0);
  r.start({0}, 1s);
  r.world.set_clock(0, 0s, 0);
  r.start({}, 30s);
  r.start({1});
  CHECK(r.reports_unconfirmed(0));
}

TEST_CASE("restart: after a long stop, kept values return once they are confirmed", "[sim]") {
  Restarts r{2};
  for (const char* key : {"session in", "session out"}) r.world.set(0, key, 1h);
  r.close(0);
  r.world.erase(1, "session out");
  r.close(1);
  r.run(15min);
  r.start({0});
  CHECK_FALSE(r.world.look_up(0, "session in"));
  r.start({1}, 2s);
  CHECK(r.world.look_up(0, "session in"));
  CHECK_FALSE(r.world.look_up(0, "session out"));
  CHECK_FALSE(r.serves(0));
}

// Seed 511954633.
TEST_CASE("restart: a clock that is set forward during a restart makes no witness", "[sim]") {
  Restarts r{2};
  r.close(0);
  r.erase_on(1);
  r.world.crash(1);
  r.run(10s);
  for (const NodeId node : {2, 3}) r.world.set_clock(node, -60s, 0);
  r.start({2, 3}, 3s);
  r.close(2);
  for (const NodeId node : {2, 3}) r.world.set_wall(node, 0s, 0);
  r.start({2}, 3s);
  r.start({0});
  CHECK(r.reports_unconfirmed(0));
}

TEST_CASE("restart: a late member costs its peers no value, and gets its share back", "[sim]") {
  Restarts r{2, 1, {}, 2};
  r.erase_on(1);
  for (int i = 0; i < 2'000; ++i) r.world.erase(0, "other" + std::to_string(i)), r.run(2ms);
  REQUIRE_FALSE(r.world.store(0).gc_horizons().empty());
  r.close(0);
  r.run(11min);
  r.start({0}, 20s);
  REQUIRE(r.world.was_restored(0));
  CHECK(r.serves(1));
  CHECK(r.serves(0));
}

TEST_CASE("restart: a late member that had outrun a peer gives its snapshot up", "[sim]") {
  Restarts r{2};
  for (const NodeId node : {0, 1}) r.world.network().cut(node, 1 - node);
  // The member restarts (r), overflows its reserve (o), or waits until its peer's record has expired (w).
  const std::string history = GENERATE("o", "ow", "ro", "or", "rwo", "orr");
  INFO(history);
  r.run(30s);
  for (const char step : history) {
    if (step == 'r') r.world.leave(0), r.run(30s), r.world.start(0);
    if (step == 'w') r.run(21min);
    for (int i = 0; step == 'o' && i < 2'000; ++i) r.world.erase(0, std::to_string(i)), r.run(2ms);
    r.run(1s);
  }
  r.world.leave(0);
  r.run(11min);
  REQUIRE(r.world.has_snapshot(0));
  r.world.network().heal_all();
  r.world.start(0);
  r.run(20s);
  for (const NodeId node : {0, 1}) CHECK(r.serves(node));
}

TEST_CASE("restart: writes between the stops of two members cost no late snapshot", "[sim]") {
  Restarts r{2};
  r.world.set(0, "session", 1h);
  r.close(0);
  r.run(30s);
  for (int i = 0; i < 2'000; ++i) r.world.erase(1, std::to_string(i)), r.run(2ms);
  r.close(1);
  r.run(11min);
  r.start({0, 1}, 20s);
  for (const NodeId node : {0, 1}) CHECK(r.world.look_up(node, "session"));
}

TEST_CASE("restart: silent seeds keep a withholding member from becoming warm", "[sim]") {
  Restarts r{2};
  r.close(0);
  r.erase_on(1);
  const bool has_snapshot = GENERATE(false, true);
  if (!has_snapshot) r.world.lose_disk(0);
  r.silence_from(1);
  r.start({0}, 30s);
  CHECK(r.is_warm(0) == !has_snapshot);
  r.world.network().heal_all();
  r.run(15s);
  CHECK(r.is_warm(0));
  CHECK(r.serves(0));
}

TEST_CASE("restart: an ordered start with silent seeds is delayed, and loses no session", "[sim]") {
  Restarts r{2};
  r.world.set(0, "session", 1h);
  r.erase_on(1);
  for (const NodeId node : {0, 1}) r.close(node);
  const bool one_refuses = GENERATE(false, true);
  r.silence_from(one_refuses ? 2 : 1);
  r.start({0}, 6s);
  if (!one_refuses) {
    r.run(590s);
    CHECK_FALSE(r.is_warm(0));
    r.run(5s);
  }
  CHECK(r.is_warm(0));
  r.run(9min);
  r.world.network().heal_all();
  r.start({1});
  for (const NodeId node : {0, 1}) CHECK(r.world.look_up(node, "session"));
}

TEST_CASE("restart: a drain leaves a backdated load with a neighbour that serves it once it is confirmed",
          "[sim]") {
  Restarts r{4, 2, {}, 2};
  r.erase_on(0);
  r.world.cut_off(1);
  for (const NodeId node : {0, 2}) {
    r.run(5s);
    r.close(node);
  }
  r.start({0, 2}, 15s);
  // The load loses to the erases of the absent region, so its version is from before node 2 closed.
  REQUIRE(r.world.finish_load(0, r.world.begin_load(0, "row"), 10min));
  r.world.begin_drain(0);
  REQUIRE(r.world.await(5s, 20ms, [&] { return r.world.engine(0).is_drained(); }));
  r.run(1s);
  CHECK(r.world.store(2).peek(r.world.hash("row")).value().block);
  CHECK_FALSE(r.world.look_up(2, "row"));
  r.world.reconnect(1);
  CHECK(r.world.await(60s, 100ms, [&] { return r.world.look_up(2, "row").has_value(); }));
}

TEST_CASE("restart: the swarm restarts nodes from snapshots", "[sim]") {
  Faults faults = Faults::none(1);
  faults.nodes = faults.snapshots = 4;
  faults.regions = 2;
  faults.leaves = faults.shutdowns = 6;
  faults.active_for = 40s;
  const Outcome outcome = run(faults, {.quiet_for = 5s});
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
  const auto confirmed =
      std::ranges::find(outcome.tally, "restarts that served restored values", &Tally::value_type::first);
  CHECK(confirmed->second >= 4);
}
