// A member that cannot keep its promises says so, and keeps no caller waiting.
#include "tests/gossip/regions.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;

namespace {

geolru::Health fitness_of(const Wires& wires, const Wires::Node& node) {
  return node.engine->health(wires.now(node));
}

bool is_aside(const Wires& wires, const Wires::Node& node) {
  return std::ranges::count(fitness_of(wires, node).problems, "stands_aside", &geolru::Problem::code) != 0;
}

Setup for_followers() {
  Setup setup = roomy();
  setup.engine.serves_followers = true;
  return setup;
}

}  // namespace

TEST_CASE("unfit: joining lasts while the copy advances, and never resumes", "[unfit]") {
  Wires wires;
  auto& seed = wires.add(for_followers());
  auto& second = wires.add(joining({&seed}));
  wires.run(2s);
  wires.cut(seed, second);
  wires.run(15s);
  for (int i = 0; i < 300; ++i) wires.set(seed, "page" + std::to_string(i), std::string(50'000, 'x'));
  auto& node = wires.add(joining({&seed}, roomy()));
  wires.cut(node, second);
  const auto copy_some = [&] {
    wires.stall(seed, node, false);
    const std::uint64_t before = node.stats().values_in;
    REQUIRE(wires.run_until([&] { return node.stats().values_in > before; }));
    wires.stall(seed, node);
  };
  for (int i = 0; i < 3; ++i) {
    copy_some();
    wires.run(2s);
  }
  CHECK(fitness_of(wires, node).joining);
  SECTION("a dropped link does not shorten it, and callers do not wait") {
    wires.cut(seed, node);
    wires.run(2s);
    CHECK(fitness_of(wires, node).joining);
    wires.fetch(node, "nobody");
    REQUIRE(node.fetched.size() == 1);
    CHECK(node.fetched[0].is_unreachable);
  }
  SECTION("a copy that has stopped ends it") {
    wires.run(3'500ms);
    CHECK_FALSE(fitness_of(wires, node).joining);
    copy_some();
    CHECK_FALSE(fitness_of(wires, node).joining);
    CHECK(is_aside(wires, node));
  }
  SECTION("beside another impaired member, it changes its mind once in a round at most") {
    wires.run(3'500ms);
    Wires::Stranger& other = wires.stranger(node);
    Hello hello = hello_of(wires, node);
    hello.serves = true;
    wires.say(other, hello);
    for (const bool is_other_aside : {false, true, false})
      wires.say(other, Candidacy{.rank = Rank::spare, .stands_aside = is_other_aside});
    CHECK_FALSE(is_aside(wires, node));
    wires.run(timing::round_interval);
    CHECK(is_aside(wires, node));
  }
}

TEST_CASE("unfit: refusals keep a member cold unless it has copied from a warm neighbour", "[unfit]") {
  Wires wires;
  Setup stranger;
  stranger.engine.cluster = "other";
  auto &one = wires.add(stranger), &other = wires.add(stranger);
  auto& neighbour = wires.add();
  auto& second = wires.add(joining({&neighbour}));
  wires.run(2s);
  wires.cut(second, neighbour);
  wires.run(15s);
  auto& refused = wires.add(joining({&one, &other}));
  auto& exempt = wires.add(joining({&one, &other, &neighbour}));
  wires.cut(exempt, second);
  wires.run(8s);
  CHECK(fitness_of(wires, refused).ready);
  CHECK_FALSE(fitness_of(wires, refused).warm);
  CHECK(fitness_of(wires, exempt).warm);
  CHECK(fitness_of(wires, one).warm);
  wires.cut(refused, one);
  wires.cut(refused, other);
  wires.run(12s);
  CHECK(fitness_of(wires, refused).warm);
}

TEST_CASE("unfit: a wrong clock sends a member aside only beside a good neighbour", "[unfit]") {
  const bool do_neighbours_serve = GENERATE(true, false);
  TwoRegions cluster{2, 1ms, do_neighbours_serve ? for_followers() : roomy()};
  Wires& wires = cluster.wires;
  auto& node = *cluster.eu[1];
  node.wall_offset = 2s;
  wires.run(4s);
  REQUIRE(node.engine->gauges().clock_is_wrong);
  CHECK(is_aside(wires, node) == do_neighbours_serve);
  CHECK(fitness_of(wires, node).warm);
  CHECK_FALSE(is_aside(wires, *cluster.eu[0]));
  wires.cut(node, *cluster.eu[0]);
  wires.run(10ms);
  CHECK_FALSE(is_aside(wires, node));
}

TEST_CASE("unfit: a member that has emptied itself stands aside until it has copied again", "[unfit]") {
  TwoRegions cluster{2, 20ms, for_followers()};
  Wires& wires = cluster.wires;
  auto& node = *cluster.eu[1];
  wires.set(*cluster.eu[0], "session", "in");
  node.wall_offset = 60s;
  wires.run(4s);
  node.wall_offset = 0s;
  REQUIRE(wires.run_until([&] { return node.stats().lives_from_nothing == 1; }));
  CHECK(is_aside(wires, node));
  REQUIRE(wires.run_until([&] { return !is_aside(wires, node); }));
  CHECK(wires.get(node, "session") == "in");
}

TEST_CASE("unfit: a member that is far behind stands aside only for a warm neighbour", "[unfit]") {
  Wires wires;
  auto& node = wires.add(for_followers());
  // A member measures its lag only once it has caught up with somebody.
  auto& absent = wires.add(joining({&node}), Wires::Listens::no);
  wires.run(2s);
  wires.cut(node, absent);
  wires.run(15s);
  const auto link = [&](Origin origin) -> Wires::Stranger& {
    Wires::Stranger& neighbour = wires.stranger(node);
    Hello hello = hello_of(wires, node, origin);
    hello.serves = true;
    hello.began = wires.wall(node);
    wires.say(neighbour, hello);
    wires.say(neighbour, Candidacy{.rank = Rank::spare, .is_cold = true});
    return neighbour;
  };
  constexpr Origin of_sender{77}, of_witness{78};
  Wires::Stranger &sender = link(of_sender), &witness = link(of_witness);
  const auto lag_for = [&](Ms span) {
    // The witness receives the sender's writes at once, and this member receives none.
    for (const SteadyMs end = wires.steady + span; wires.steady < end; wires.run(200ms)) {
      const Hlc now = Hlc::at(wires.wall(node));
      wires.say(sender, Digest{});
      wires.say(witness, Digest{.watermarks = {{of_sender, now}, {of_witness, now}}});
    }
  };
  lag_for(10s);
  CHECK_FALSE(is_aside(wires, node));
  // A warm neighbour is only a spare while it resyncs or misses one of its own neighbours, but can still take over.
  wires.say(witness, Candidacy{.rank = GENERATE(Rank::full, Rank::spare)});
  lag_for(400ms);
  CHECK(is_aside(wires, node));
}

TEST_CASE("unfit: a new member tells its neighbours that it is cold until it has its share", "[unfit]") {
  Wires wires;
  auto& old = wires.add();
  const auto& joiner = wires.add(joining({&old}));
  wires.run(5s);
  std::vector<bool> told;
  for (const Wires::Arrival& arrival : wires.arrivals) {
    const Received message = decoded(arrival.frame);
    const auto* const candidacy = std::get_if<Candidacy>(&message);
    if (candidacy != nullptr && arrival.from == joiner.index) told.push_back(candidacy->is_cold);
  }
  REQUIRE(told.size() >= 2);
  CHECK(told.front());
  CHECK_FALSE(told.back());
}
