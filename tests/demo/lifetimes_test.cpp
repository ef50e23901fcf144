// Entries that outlive the retention, and clusters whose members start so often that their watermarks are merged.
#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/months.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "tests/support/catch.hpp"

namespace geolru::sim {
namespace {

/// Members 0 to 2 stay, each in a region of its own. Member 3 is a worker that is recycled.
struct RecycledWorker {
  static constexpr std::size_t watermarks_max = 32;

  RecycledWorker() {
    for (unsigned i = 0; i < faults.nodes; ++i) {
      NodeSpec spec = node_spec(faults, i);
      spec.store.key_rules.add("session", crdt::KeyRule::none);
      world.add(std::move(spec));
    }
    for (NodeId node = 0; node < 3; ++node) world.start(node);
    world.pass(10s);
  }

  static Faults draw() {
    Faults faults = Faults::none(1);
    faults.nodes = 4;
    faults.regions = 3;
    faults.copies = 2;
    faults.capacities = {{.entries = 2'000, .stubs = 8}};
    faults.reserve_bytes = std::size_t{1} << 20;
    faults.max_ttl = Ms{60'000};
    return faults;
  }
  static WorldOptions options_of(const Faults& faults) {
    WorldOptions options = world_options(faults);
    options.watermarks_max = watermarks_max;
    return options;
  }

  /// Each worker leaves one session, and ends another.
  void recycle(int count) {
    for (const int end = workers + count; workers < end; ++workers) {
      world.start(3);
      world.pass(3s);
      world.set(3, "session" + std::to_string(workers), crdt::no_expiry);
      world.erase(3, "session of a guest " + std::to_string(workers));
      world.leave(3);
      world.pass(40s);
    }
  }
  int sessions_at(NodeId node) {
    int held = 0;
    for (int i = 0; i < workers; ++i) held += world.look_up(node, "session" + std::to_string(i)) ? 1 : 0;
    return held;
  }

  const Faults faults = draw();
  World world{options_of(faults)};
  int workers = 0;
};

TEST_CASE("months: entries outlive the retention, and a long partition undoes no change", "[sim]") {
  for (std::uint64_t seed = 0; seed < 2; ++seed) {
    INFO("seed " << seed);
    CHECK(check_months(seed, nullptr).checked != 0);
  }
}

TEST_CASE_METHOD(RecycledWorker, "many starts: merged watermarks cost no kept value, and no resync",
                 "[sim]") {
  recycle(100);
  // A new member begins with a resync if its peer has forgotten writes. No other is allowed.
  CHECK(world.total_stats().resyncs <= static_cast<std::uint64_t>(workers));
  const gossip::EngineStats before = world.total_stats();
  world.pass(2min);
  CHECK(world.total_stats().resyncs == before.resyncs);
  CHECK(world.total_stats().values_out == before.values_out);
  world.start(3);
  world.pass(10s);
  CHECK(world.total_stats().values_dropped_by_resync == 0);
  for (NodeId node = 0; node < 4; ++node) {
    CHECK(sessions_at(node) == workers);
    CHECK(world.engine(node).watermarks().size() < 2 * watermarks_max);
    CHECK(world.store(node).gc_horizons().size() < 2 * watermarks_max);
  }
}

TEST_CASE_METHOD(RecycledWorker, "many starts: a member that has missed a merge learns of the logouts in it",
                 "[sim]") {
  recycle(2);
  world.cut_off(2);
  world.erase(0, "session0");
  recycle(100);
  REQUIRE_FALSE(world.store(0).peek(world.hash("session0")));
  REQUIRE_FALSE(crdt::find_stamp(world.store(0).gc_horizons(), Origin::all).is_zero());
  world.reconnect(2);
  world.pass(2min);
  CHECK_FALSE(world.look_up(2, "session0"));
  for (NodeId node = 0; node < 3; ++node) CHECK(sessions_at(node) == workers - 1);
  const std::uint64_t resyncs = world.total_stats().resyncs;
  world.pass(2min);
  CHECK(world.total_stats().resyncs == resyncs);
}

}  // namespace
}  // namespace geolru::sim
