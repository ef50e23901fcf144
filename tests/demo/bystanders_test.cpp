// The checks of bystanders and of repetitions are seen to fail, and to excuse only what they should.
#include "demo/sim/checkers/bystanders.hpp"

#include "demo/sim/scenarios/cluster.hpp"
#include "gossip/follower_engine.hpp"
#include "lib/role/follower_operations.hpp"
#include "tests/support/catch.hpp"

namespace {

namespace sim = geolru::sim;
using Catch::Matchers::ContainsSubstring;
using sim::Bystanders;
using namespace std::chrono_literals;

sim::Faults fleet_with_bystanders() {
  sim::Faults faults = sim::Faults::none(5);
  faults.nodes = faults.snapshots = 2;
  faults.followers = 2;
  faults.bystanders = 8;
  faults.reserve_bytes = std::size_t{1} << 20;
  return faults;
}

/// Two members and two followers, with one confirmed set of the key "kept".
struct Watched {
  sim::Cluster cluster{fleet_with_bystanders()};
  sim::World& world = cluster.world();

  Watched() {
    pass(3s);
    cluster.bystanders().confirm(0, "kept", world.set(0, "kept", 60s));
    pass(1s);
    REQUIRE(cluster.bystanders().held() == 1);
  }
  void pass(sim::Us time) { world.events().run_until(world.now() + time); }
  [[nodiscard]] std::uint64_t count(Bystanders::Fate fate) { return cluster.bystanders().counts().at(fate); }
};

/// Removes every record that a repetition makes, as if the member had skipped the write.
struct RepetitionLoser final : sim::Watcher {
  explicit RepetitionLoser(sim::Cluster& of) : cluster{of} { cluster.world().watch(*this); }
  void wrote(sim::NodeId node, const sim::Write& write) override {
    const auto& forwarded = cluster.follower_writes().forwarded();
    if (forwarded && forwarded->is_repetition) cluster.world().store(node).lose(write.hash);
  }
  sim::Cluster& cluster;
};

}  // namespace

TEST_CASE_METHOD(Watched, "bystanders: no holder may drop a key without a reason", "[sim]") {
  world.store(0).lose(world.hash("kept"));
  CHECK_THROWS_WITH(pass(300ms), ContainsSubstring("Bystander: a member has dropped"));
}

TEST_CASE_METHOD(Watched, "bystanders: a restored value may go only for a documented reason", "[sim]") {
  world.crash(1);
  world.leave(0);
  pass(2s);
  const std::string reason = GENERATE("disk", "age", "unconfirmed", "none");
  if (reason == "disk") world.lose_disk(0);
  if (reason == "age") pass(41s);
  world.start(0);
  if (reason == "none") {
    world.store(0).lose(world.hash("kept"));
    CHECK_THROWS_WITH(pass(2s), ContainsSubstring("Bystander: a member has dropped"));
  }
  if (reason == "unconfirmed") pass(45s);
  CHECK(count(Bystanders::snapshot_lost) == (reason == "none" ? 0 : 1));
}

// Seed 509887915. All stubs of one millisecond are forgotten together, which repays the whole loan.
TEST_CASE("bystanders: a reserve that fills and empties within one write excuses its resync", "[sim]") {
  sim::Faults faults = fleet_with_bystanders();
  faults.followers = 0;
  faults.capacities = {{}, {.entries = 1, .stubs = 0}};
  const bool overflows = GENERATE(false, true);
  faults.reserve_bytes = overflows ? 2'000 : 20'000;
  sim::Cluster cluster{faults};
  sim::World& world = cluster.world();
  world.pass(3s);
  cluster.bystanders().confirm(0, "kept", world.set(0, "kept", 60s));
  world.pass(20s);
  for (int i = 0; i < 100; ++i) world.set(1, std::to_string(i), 60s);
  world.pass(10s);
  CHECK(world.look_up(0, "kept").has_value() == !overflows);
  CHECK(cluster.bystanders().counts()[Bystanders::resynced] == (overflows ? 1 : 0));
}

TEST_CASE("bystanders: a new member may drop its partial copy if the source has crashed", "[sim]") {
  sim::Faults faults = fleet_with_bystanders();
  faults.nodes = 3;
  faults.followers = faults.snapshots = 0;
  faults.capacities = {{}, {.entries = 1, .stubs = 0}, {}};
  sim::Cluster cluster{faults};
  sim::World& world = cluster.world();
  world.pass(3s);
  cluster.bystanders().confirm(0, "kept", world.set(0, "kept", 60s));
  world.pass(1s);
  for (int i = 0; i < 30; ++i) world.set(0, std::to_string(i), 60s, 20'000);
  world.pass(20s);

  // Member 1 has forgotten the key, and member 2 copies it from member 0.
  world.crash(2);
  world.network().cut(1, 2);
  world.network().set_read_rate(2, 100'000);
  world.start(2);
  REQUIRE(world.await(10s, 1ms, [&] { return world.store(2).peek(world.hash("kept")).has_value(); }));
  world.pass(500ms);
  const bool crashes = GENERATE(false, true);
  if (crashes) world.crash(0);
  world.network().heal_all();
  world.pass(20s);
  CHECK(world.look_up(2, "kept").has_value() == !crashes);
  CHECK(cluster.bystanders().counts()[Bystanders::uncopied] == (crashes ? 1 : 0));
}

TEST_CASE_METHOD(Watched, "bystanders: only the crash of the last holder is an excuse", "[sim]") {
  world.crash(0);
  CHECK(count(Bystanders::crashed) == 0);
  world.crash(1);
  CHECK(count(Bystanders::crashed) == 1);
}

TEST_CASE_METHOD(Watched, "bystanders: an erase is an excuse only if a user has called it", "[sim]") {
  SECTION("a member's user has") {
    world.erase(1, "kept");
    CHECK(count(Bystanders::erased) == 1);
  }
  SECTION("a follower sends it unasked") {
    namespace gossip = geolru::gossip;
    const sim::KeyHash hash = GENERATE(true, false) ? world.hash("kept") : geolru::crdt::clear_hash;
    world.act(world.size(), [&](gossip::Engine& engine, gossip::Now now) {
      as_follower(engine).delegate(now, {.id = gossip::CallId{1'000}}, gossip::forwarded::Erase{{hash}});
    });
    CHECK_THROWS_WITH(pass(1s), ContainsSubstring("Bystander: a follower's repetition"));
  }
}

TEST_CASE("bystanders: the sets of cut-off followers remove no later ones", "[sim]") {
  sim::Faults faults = fleet_with_bystanders();
  faults.isolations = 20;
  sim::Cluster cluster{faults};
  cluster.run_for(30s);
  cluster.heal();
  cluster.settles_followers_within(60s);
  cluster.bystanders().check_end();
  CHECK(cluster.follower_writes().repetitions() > 0);
  CHECK(cluster.bystanders().counts()[Bystanders::survived] >= faults.bystanders);
}

TEST_CASE("repetitions: a listed write that the next member lacks is noticed", "[sim]") {
  sim::Faults faults = fleet_with_bystanders();
  faults.nodes = 1;
  faults.isolations = 20;
  sim::Cluster cluster{faults};
  RepetitionLoser loser{cluster};
  CHECK_THROWS_WITH(cluster.run_for(60s), ContainsSubstring("violated: Repeated"));
}

TEST_CASE("repetitions: a member whose clock is far ahead may repeat an erase after its successor", "[sim]") {
  sim::Faults faults = sim::Faults::none(5);
  faults.nodes = 2;
  faults.followers = 1;
  sim::Cluster cluster{faults};
  sim::World& world = cluster.world();
  constexpr sim::NodeId follower = 2;
  const auto cut = [&](sim::NodeId member) {
    world.network().cut(follower, member);
    world.network().cut(member, follower);
  };
  world.pass(3s);
  world.set_wall(0, 3s, 0);
  cut(0);
  cut(1);
  world.pass(5s);
  const geolru::gossip::CallRequest request{.id = world.process(follower).next_id()};
  const auto& call = cluster.follower_writes().begin(follower, request.id,
                                                     {.key = "k",
                                                      .hash = world.hash("k"),
                                                      .ttl = faults.max_ttl,
                                                      .deleted = true,
                                                      .id = world.next_write_id()});
  world.process(follower).start<geolru::DecisionRequest>([](const geolru::gossip::Decision&) {}, request,
                                                         geolru::gossip::forwarded::Erase{{world.hash("k")}});
  world.pass(2s);

  // The fast member stands still while the repetition is on its way.
  world.network().heal(follower, 0);
  world.network().heal(0, follower);
  REQUIRE(world.await(20s, 10us, [&] { return call.stage == sim::FollowerWrites::Call::Stage::in_part; }));
  world.freeze(0, world.now() + 5s);
  world.network().heal_all();
  world.pass(8s);
  CHECK(call.records.at(0).origin == world.store(1).self());
  CHECK(cluster.checker().history().newest(world.hash("k"))->made_by == 0);
}

TEST_CASE("lists: the users notice members that lack the rule for rows or sessions", "[sim]") {
  sim::Faults faults = sim::Faults::none(5);
  faults.has_lists = true;
  faults.max_ttl = 24h;
  sim::Cluster cluster{faults};
  const bool has_rows = GENERATE(false, true);
  sim::NodeSpec spec = cluster.world().spec(0);
  spec.store.key_rules = {};
  spec.store.key_rules.period = 4s;
  using geolru::crdt::KeyRule;
  spec.store.key_rules.add(has_rows ? "row:" : "session:", has_rows ? KeyRule::database : KeyRule::session);
  cluster.world().crash(0);
  cluster.world().deploy(0, spec);
  cluster.world().start(0);
  CHECK_THROWS_WITH(cluster.run_for(60s),
                    ContainsSubstring(has_rows ? "violated: Logout" : "violated: Old row"));
}
