// Seeds of random clusters with random faults: safety while the faults last, liveness after.
#include <cstdlib>
#include <string>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/plan.hpp"
#include "demo/sim/scenarios/swarm.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::sim;

namespace {

/// GEOLRU_SWARM_SEEDS=A..B runs others.
std::pair<std::uint64_t, std::uint64_t> seeds() {
#ifdef GEOLRU_SANITIZED
  const char* usual = "0..9";  // sanitizers take ten times as long
#else
  const char* usual = "0..31";  // The step `swarm` of tests/run adds 100 others.
#endif
  const char* wanted = std::getenv("GEOLRU_SWARM_SEEDS");
  return parse_seeds(wanted != nullptr ? wanted : usual);
}

Faults swarm_for(std::uint64_t seed, Us time) {
  Faults faults = Faults::swarm(seed);
  faults.active_for = time;
  return faults;
}

/// Returns a seed's cluster of members alone. The seeds that the tests below name showed their faults in that.
Faults members_of(std::uint64_t seed) {
  Faults faults = Faults::drawn(seed);
  turn(faults, "followers=0,bystanders=0,zones=0,deploys=0");
  return faults;
}

}  // namespace

TEST_CASE("cluster: invariants hold under faults, and replicas agree soon after them", "[sim][campaign]") {
  const auto wanted = seeds();
  const auto seed = GENERATE_COPY(range(wanted.first, wanted.second + 1));
  INFO("replay: geolru-sim --seed " << seed << "\n" << Faults::swarm(seed).describe());
  const Outcome outcome = run(Faults::swarm(seed));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: seeds that once showed a fault of the protocol", "[sim][campaign]") {
  const std::uint64_t seed =
      GENERATE(12405ull,      // A queued erase was forgotten, and an older version was sent for it.
               13534ull,      // A sender doubted its values by the floor of its own writes.
               44796ull,      // A node that had been frozen believed an old answer about the time.
               49800ull,      // A stream that was lost with each write was asked for without a pause.
               43272ull,      // With a small drift a wall time never moved forward to its system's clock.
               50597ull,      // The same, by a millisecond more than makes an outlier.
               265ull,        // A call waited for another region although its key had been created meanwhile.
               1503ull,       // A call joined the fetch of an older version, and took its key for lost.
               375077733ull,  // Values that had grown since their offer were handed over in one message.
               1698307283ull,   // Nodes that started behind a balancer stayed in two groups for a minute.
               4205586610ull);  // An ingress caught its neighbours up again and again over a slow link.
  const Outcome outcome = run(members_of(seed));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
  REQUIRE(outcome.tally.back() == Tally::value_type{kept_flapping, 0});
}

TEST_CASE("swarm: seeds that once showed a fault beside bystanders, zones or deploys", "[sim][campaign]") {
  const std::uint64_t seed =
      GENERATE(1358ull,  // A fetched value was overwritten by a stub before its caller woke.
               1885ull,  // A node forgot uncovered stubs, and resynced with a peer that adopted its horizon.
               1621ull,  // The same during a catch-up that a fast clock held back.
               3169479456ull,  // A node that had just restarted empty forgot an orphan write.
               1007609598ull,  // A new listener forgot stubs before the second node that only dials had come.
               1007609551ull);  // A member that its lease's owner could not hear loaded by itself, as it may.
  const Outcome outcome = run(Faults::drawn(seed));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: a write that has arrived and was safely forgotten counts as in time", "[sim][campaign]") {
  const Outcome outcome = run(Faults::quick(798861655));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: quick seeds that a checker has misjudged", "[sim][campaign]") {
  const std::uint64_t seed = GENERATE(966433440ull,  // A member declined a follower by listing nobody.
                                      695185762ull,  // A new member had caught up only from another new one.
                                      807189548ull,  // All clocks stayed ahead, so a lost slot expired early.
                                      404274673ull,  // A follower moved to a distant host just after a call.
                                      695186036ull);  // A GC horizon passed a backdated slot that was lost.
  const Outcome outcome = run(Faults::quick(seed));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: pinned memory does not make a member with room evict", "[sim][campaign]") {
  Faults faults = Faults::drawn(172);
  turn(faults, "zones=0,deploys=0");
  const Outcome outcome = run(faults);
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: a detour costs neither confirmed values nor audits", "[sim][campaign]") {
  const Outcome outcome = run(Faults::drawn(
      GENERATE(396576490ULL,     // The link that carries the detour is reset.
               437439677ULL,     // Each push takes longer than its link lasts.
               396576717ULL,     // Two regions only dial, so their detour lasts.
               396577107ULL)));  // The only listener crashes with writes that it has acknowledged.
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: stubs go neither too soon nor too late", "[sim][campaign]") {
  const Outcome outcome = run(
      Faults::drawn(GENERATE(933305287ULL,     // A whole region leaves, and starts again behind a cut.
                             933549686ULL,     // The relay between two nodes that only dial crashes.
                             437439100ULL,     // All listeners restart before a node that only dials is back.
                             933549479ULL,     // A new member has a slow clock.
                             732921710ULL,     // A member starts in a short gap between two cuts.
                             732921983ULL)));  // A sweep meets the entries of a clear.
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: a load behind a faster clock's erase hides a confirmed erase only briefly",
          "[sim][campaign]") {
  const Outcome outcome = run(Faults::drawn(GENERATE(769309231ULL, 933304788ULL)));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: a member forgets nothing above its watermarks for a catch-up that its clock refuses",
          "[sim]") {
  const Outcome outcome = run(Faults::drawn(813781968));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: a full neighbour declines the idle values that a draining node's snapshot keeps",
          "[sim][campaign]") {
  const Outcome outcome = run(Faults::drawn(341545987));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: a former relay passes on no watermark of a writer that now streams to everyone",
          "[sim][campaign]") {
  const Outcome outcome = run(Faults::drawn(224716609));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: a follower that is frozen before its first link does not date its sets later",
          "[sim][campaign]") {
  const Outcome outcome = run(Faults::drawn(224716118));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: a member that was stopped during a cut delivers its unsent values from its snapshot",
          "[sim][campaign]") {
  const Outcome outcome = run(Faults::drawn(224716523));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: a confirmation reports a joiner that is cut off, because it admits itself",
          "[sim][campaign]") {
  const Outcome outcome = run(Faults::drawn(GENERATE(646965830ULL, 646966641ULL)));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: a snapshot awaits a peer whose clock was too far ahead for a membership record", "[sim]") {
  const Outcome outcome = run(Faults::drawn(437439227));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: a watermark from the far future does not delay later writes", "[sim]") {
  const Outcome outcome = run(Faults::drawn(933304476));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("checker: healthy runs of the swarm that it once took for faulty", "[sim][campaign]") {
  const std::uint64_t seed = GENERATE(
      332367439ull,  // A write came after its node had crashed, superseded another, and was forgotten at once.
      2887ull,       // A node loaded on, a value came, and it got a new right to load.
      60002ull,      // An audit found a write of a dead member long after all had agreed without it.
      39738ull,      // A node followed its clock to where one had been that was frozen since.
      91611ull,      // The other had thawed since, and had yet to be heard.
      69018ull,      // A node followed a step back of its clock while a load of it was held.
      69424ull,      // Another did so though its clock had been elsewhere for a moment.
      87691ull,      // A node was frozen, looked up for a moment, and was frozen again.
      100688ull,     // A pause ended a freeze, and the node ran while its steady clock stood still.
      49230ull,      // Some round trips showed a wall time to be off, and others did not.
      70904ull,      // All nodes but one kept a time that their systems' clocks had left.
      100948ull,  // A node was still silent half a second after the other clocks had come to agree with its own.
      1607823321ull);  // A step evicted from a store of which samples are looked at, and left a smaller one.
  const Outcome outcome = run(members_of(seed));
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
}

TEST_CASE("swarm: a cluster agrees though a node is an outlier on and off", "[sim][campaign]") {
  // About one run in 400 of this shape ends so. If a change of timing moves it, try other values of `seed`.
  Faults faults = members_of(49230);
  faults.seed = 44;
  const Outcome outcome = run(faults);
  INFO(outcome.problem);
  REQUIRE(outcome.ok);
  REQUIRE(outcome.tally.back() == Tally::value_type{kept_flapping, 1});
}

TEST_CASE("simulator: a seed is the same run every time", "[sim][campaign]") {
  const auto seed = GENERATE(std::uint64_t{1}, std::uint64_t{17}, std::uint64_t{40});
  const SeedOptions brief{.quiet_for = 5s};
  const Outcome once = run(swarm_for(seed, 20s), brief);
  const Outcome again = run(swarm_for(seed, 20s), brief);
  REQUIRE(once.transcript == again.transcript);
  REQUIRE(once.tally == again.tally);
  REQUIRE(run(swarm_for(seed + 1, 20s), brief).transcript != once.transcript);
}

TEST_CASE("simulator: writing the transcript changes nothing", "[sim][campaign]") {
  const SeedOptions brief{.quiet_for = 5s};
  SeedOptions told = brief;
  std::ostringstream text;
  told.transcript = &text;
  REQUIRE(run(swarm_for(3, 5s), brief).transcript == run(swarm_for(3, 5s), told).transcript);
  REQUIRE_FALSE(text.str().empty());
}

TEST_CASE("quiet: anti-entropy sends no value, also under eviction and with unequal capacities", "[sim]") {
  Faults faults = Faults::none(7);
  faults.nodes = 4;
  faults.regions = 2;
  faults.capacities = {{2, 1000}, {50, 1000}, {5, 1000}, {1000, 1000}};
  faults.operations_per_s = 50;
  Cluster cluster{faults};
  cluster.run_for(10s);
  const auto settled = cluster.world().total_stats();
  cluster.run_for(30s);
  const auto after = cluster.world().total_stats();
  REQUIRE(cluster.world().total_store_stats().evictions > 100);
  REQUIRE(after.values_out > settled.values_out);
  REQUIRE(after.values_out_by_anti_entropy == settled.values_out_by_anti_entropy);
  cluster.heal();
  REQUIRE(cluster.agrees_within(5s));
}

TEST_CASE("window: a peer that reads nothing costs a bounded queue, and writers do not wait", "[sim]") {
  Faults faults = Faults::none(8);
  faults.nodes = 2;
  faults.keys = 2'000;
  faults.operations_per_s = 500;
  faults.value_bytes_max = 20'000;
  faults.capacity_bytes = std::size_t{32} << 20;
  Cluster cluster{faults};
  cluster.run_for(3s);
  cluster.world().network().set_read_rate(1, 10'000);
  cluster.run_for(20s);  // the checker bounds what is unsent
  REQUIRE(cluster.world().network().unsent_max() > geolru::crdt::limits::link_window_bytes / 2);
  cluster.heal();
  REQUIRE(cluster.agrees_within(30s));
}

TEST_CASE(
    "large values: over a slow link small keys come within a second, and the value all the same, also if the "
    "link "
    "is lost",
    "[sim]") {
  Faults faults = Faults::none(9);
  faults.nodes = faults.regions = 2;
  faults.capacity_bytes = std::size_t{32} << 20;
  faults.bytes_per_s = 600'000;
  faults.fetches = false;
  Cluster cluster{faults};
  World& world = cluster.world();
  const auto run = [&world](Us time) { world.events().run_until(world.now() + time); };
  run(5s);
  constexpr std::size_t bytes = 8'000'000;
  const auto before = world.network().traffic()[{0, 1}].bytes;
  world.set(0, "large", faults.max_ttl, bytes);
  int seconds = 0;
  for (; seconds < 40 && !world.get(1, "large"); ++seconds) {
    const std::string key = "small" + std::to_string(seconds);
    world.set(0, key, faults.max_ttl);
    run(1s);
    const bool is_cut = seconds % 6 == 5;
    if (!is_cut) REQUIRE(world.get(1, key));
    if (is_cut) {
      world.network().reset_one(0);
      run(3s);
    }
  }
  REQUIRE(world.get(1, "large"));
  REQUIRE(world.network().traffic()[{0, 1}].bytes - before < bytes * 11 / 10);
}

TEST_CASE("shrink: a failing run gets smaller and fails in the same way", "[sim][campaign]") {
  Faults faults = Faults::swarm(4);
  faults.records_lost = 200;
  unsigned tries = 0;
  const Faults smallest = shrink(faults, {}, [&](const Faults&, const Outcome&) { ++tries; });
  REQUIRE(tries > 1);
  const Outcome before = run(faults), after = run(smallest);
  REQUIRE_FALSE(before.ok);
  REQUIRE_FALSE(after.ok);
  REQUIRE(after.problem.substr(0, 20) == before.problem.substr(0, 20));
  REQUIRE(smallest.active_for < faults.active_for);
  REQUIRE(smallest.keys < faults.keys);
  // What is printed leads back to it.
  Faults replayed = Faults::swarm(4);
  turn(replayed, difference(replayed, smallest));
  REQUIRE(run(replayed).transcript == after.transcript);
}

TEST_CASE("shrink: what does not fail is left alone, and changes are read strictly", "[sim]") {
  const Faults faults = swarm_for(4, 5s);
  unsigned tries = 0;
  REQUIRE(difference(faults, shrink(faults, {}, [&](const Faults&, const Outcome&) { ++tries; })).empty());
  REQUIRE(tries == 1);
  Faults changed;
  for (const char* wrong : {"nodes", "nodes=", "nodes=x", "nodes=1", "nodes=3x", "moons=2", "=3"})
    REQUIRE_THROWS_AS(turn(changed, wrong), std::invalid_argument);
  turn(changed, "nodes=7,skew_ms=12");
  REQUIRE(changed.nodes == 7);
  REQUIRE(changed.skew_max == 12ms);
}

TEST_CASE("crossing: in a healthy cluster a write enters each other region once", "[sim][slow][campaign]") {
  Plan plan;
  plan.seed = 11;
  plan.regions = {"us-east", "eu-west", "ap-northeast"};
  plan.nodes_per_region = 4;
  plan.duration = 20s;
  const Report report = carry_out(plan, nullptr, [](double) {});
  REQUIRE(report.good());
  REQUIRE(report.crossings.writes > 1'000);
  REQUIRE(report.crossings.records == report.crossings.writes);
}

/// Caches that are full, and forget what they evicted after a minute or two.
Plan under_pressure() {
  Plan plan;
  plan.capacity_bytes = {std::size_t{1} << 20};
  plan.load = {.keys = 20'000, .operations_per_s = 100, .writes_per_mille = 300, .ttl = 60s};
  return plan;
}

// Nobody closes the last writes of a dead node. Once the others forgot them, each lacked writes in the eyes of all.
TEST_CASE("crash: a node that dies delays no write of the others later", "[sim][slow][campaign]") {
  Plan plan = under_pressure();
  plan.duration = 240s;
  plan.crashes = {{.node = "us-east-1", .at = 30s}};
  const Report report = carry_out(plan, nullptr, [](double) {});
  REQUIRE(report.good());
  REQUIRE(report.evictions > 10'000);
  for (const PairReport& pair : report.pairs) {
    INFO(pair.from << " to " << pair.to);
    CHECK(pair.late_max <= 1s);
  }
}

// Its writes were passed on again whenever one that had long been closed came back.
TEST_CASE("crash: soon after it all is quiet", "[sim][slow][campaign]") {
  Plan plan = under_pressure();
  plan.load.ttl = 600s;
  // Each link pushes a dead writer's last writes once, at its first digest. The seed decides how late those come.
  plan.seed = 3;
  plan.warm_up = 160s;
  plan.duration = 20s;
  plan.crashes = {{.node = "eu-west-1", .at = 100s}};
  plan.restarts = {{.node = "eu-west-1", .at = 102s}};
  const Report report = carry_out(plan, nullptr, [](double) {});
  REQUIRE(report.good());
  CHECK(report.values_by_anti_entropy < 100);  // some forty may go to a peer once more; they were thousands
}

// The two empty nodes caught up with each other, and waited for each other to tell what other regions had forgotten.
TEST_CASE("restart: a region that begins with nothing hears of the others at once", "[sim][slow][campaign]") {
  Plan plan = under_pressure();
  plan.warm_up = 130s;
  plan.duration = 5s;
  plan.crashes = {{.node = "eu-west-1", .at = 100s}, {.node = "eu-west-2", .at = 100s}};
  plan.restarts = {{.node = "eu-west-1", .at = 130s}, {.node = "eu-west-2", .at = 130s}};
  const Report report = carry_out(plan, nullptr, [](double) {});
  REQUIRE(report.good());
  REQUIRE_FALSE(report.heals.empty());
  CHECK(report.heals.back().caught_up_after <= 2s);
}
