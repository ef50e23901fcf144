// tests/gossip/health_test.cpp – a node tells truly whether it is ready, how stale it is, and what is wrong.
#include "tests/gossip/regions.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;

namespace {

using Codes = std::vector<std::string>;

geolru::Health health_of(const Wires& wires, const Wires::Node& node) {
  return node.engine->health(wires.now(node));
}

Codes codes_of(const Wires& wires, const Wires::Node& node) {
  Codes codes;
  for (const geolru::Problem& problem : health_of(wires, node).problems) codes.push_back(problem.code);
  return codes;
}

RegionStaleness staleness_of_us(TwoRegions& cluster) {
  return cluster.eu[0]->engine->staleness(cluster.wires.now(*cluster.eu[0])).at("us");
}

}  // namespace

TEST_CASE("health: a node is ready when its catch-up ends, and stays so when it is cut off", "[health]") {
  Wires wires;
  auto& seed = wires.add(roomy());
  CHECK(health_of(wires, seed).ready);
  fill(wires, seed);
  auto& node = wires.add(joining({&seed}, roomy()));
  REQUIRE(wires.run_until([&] { return node.stats().values_in > 0; }));
  wires.stall(seed, node);
  wires.run(8s);  // This is longer than connect_timeout, but the node has a link.
  CHECK_FALSE(health_of(wires, node).ready);
  CHECK(codes_of(wires, node) == Codes{"catching_up"});
  wires.stall(seed, node, false);
  wires.run(2s);
  CHECK(health_of(wires, node).ready);
  CHECK(health_of(wires, node).caught_up);
  CHECK(codes_of(wires, node).empty());
  wires.cut(seed, node);
  wires.run(15s);
  CHECK(health_of(wires, node).ready);
  CHECK(codes_of(wires, node) == Codes{"seed_unreachable", "member_unreachable"});
  CHECK(codes_of(wires, seed) == Codes{"member_unreachable"});
  CHECK(health_of(wires, seed).problems.at(0).text.find(node.address()) != std::string::npos);
  wires.heal();
  wires.run(10s);
  CHECK(codes_of(wires, node).empty());
}

TEST_CASE("health: a member that only dials is unreachable until its name restarts", "[health]") {
  Wires wires;
  auto& seed = wires.add({});
  const auto start = [&](const std::string& name) -> auto& {
    return wires.add(joining({&seed}, {.engine = {.name = name}}), Wires::Listens::no);
  };
  auto& crashed = start("worker");
  wires.run(1s);
  start("worker");
  wires.run(5s);
  wires.cut(seed, crashed);
  wires.run(1s);
  start("another");
  wires.run(15s);
  CHECK(codes_of(wires, seed) == Codes{"member_unreachable"});
  start("worker");
  wires.run(1s);
  CHECK(codes_of(wires, seed).empty());
}

TEST_CASE("health: without a link a node is ready after connect_timeout", "[health]") {
  Wires wires;
  auto& node = wires.add({.engine = {.seeds = {"10.9.9.9:7400"}}});
  wires.run(4'900ms);
  CHECK_FALSE(health_of(wires, node).ready);
  CHECK_FALSE(health_of(wires, node).caught_up);
  CHECK(codes_of(wires, node) == Codes{"seed_unreachable"});
  wires.run(100ms);
  CHECK(health_of(wires, node).ready);
  auto& peer = wires.stranger(node);
  wires.say(peer, hello_of(wires, node));
  wires.say(peer, Digest{.role = Role::member});
  CHECK(health_of(wires, node).ready);
  CHECK_FALSE(health_of(wires, node).caught_up);
}

TEST_CASE("health: a refusal for another max_drift is a problem on both sides, with its remedy", "[health]") {
  Wires wires;
  auto& old_node = wires.add();
  Setup setup = joining({&old_node});
  const std::string remedy = "call clear()";
  setup.store.max_drift *= 2;
  auto& new_node = wires.add(setup);
  wires.run(1s);
  for (const auto* node : {&old_node, &new_node}) {
    REQUIRE(codes_of(wires, *node) == Codes{"refused"});
    CHECK_THAT(health_of(wires, *node).problems[0].text, Catch::Matchers::ContainsSubstring(remedy));
    CHECK(node->logged(remedy));
  }
}

TEST_CASE("health: a wrong clock and a region that is cut off are problems", "[health]") {
  TwoRegions cluster{2, 10ms};
  Wires& wires = cluster.wires;
  for (const auto& node : wires.nodes()) CHECK(codes_of(wires, *node).empty());
  SECTION("clock") {
    for (auto* node : {cluster.eu[0], cluster.us[0], cluster.us[1]}) node->wall_offset = 2s;
    wires.run(3s);
    CHECK(std::ranges::count(codes_of(wires, *cluster.eu[1]), "clock") == 1);
  }
  SECTION("cut") {
    for (auto* node : cluster.us) cluster.isolate(*node);
    wires.run(12s);
    CHECK(codes_of(wires, *cluster.eu[0]) == Codes{"region_behind", "member_unreachable"});
  }
}

TEST_CASE("health: a region stays behind for a cut that outlasts max_ttl, until it is heard again",
          "[health]") {
  Wires wires;
  Setup setup;
  setup.store.max_ttl = 15s;
  auto& near = wires.add(in_region("eu", setup));
  auto& far = wires.add(joining({&near}, in_region("us", setup)));
  wires.run(10s);
  wires.cut(near, far);
  wires.run(20min);
  CHECK(std::ranges::count(codes_of(wires, near), "region_behind") == 1);
  CHECK(near.engine->staleness(wires.now(near))["us"].age >= 20min);
  wires.heal();
  wires.run(2min);
  CHECK(codes_of(wires, near).empty());
  wires.act(far, [](Engine& engine, Now at) { engine.leave(at, 1s); });
  wires.run(1min);
  CHECK(near.engine->staleness(wires.now(near)).empty());
}

TEST_CASE("health: one crashed member is never reported as a region that is behind", "[health]") {
  TwoRegions cluster{3, Ms{GENERATE(1, 40, 150)}};
  cluster.wires.run(Ms{GENERATE(0, 300, 700)});
  cluster.isolate(*cluster.us[GENERATE(0, 1, 2)]);
  for (int step = 0; step < 300; ++step) {
    cluster.wires.run(100ms);
    for (auto* node : cluster.eu) {
      const Codes codes = codes_of(cluster.wires, *node);
      REQUIRE(std::ranges::count(codes, "region_behind") == 0);
    }
  }
  Codes expected{"member_unreachable"};
  if (cluster.wires.latency > 10ms) expected.emplace_back("neighbour_far");
  CHECK(codes_of(cluster.wires, *cluster.eu[0]) == expected);
}

TEST_CASE("staleness: age_of_all covers a member that is cut off, also after it is forgotten", "[health]") {
  TwoRegions cluster{2};
  CHECK(staleness_of_us(cluster).age_of_all < 2s);
  cluster.isolate(*cluster.us[1]);
  cluster.wires.run(40s);
  CHECK(staleness_of_us(cluster).age < 2s);
  CHECK(staleness_of_us(cluster).age_of_all >= 40s);
  cluster.wires.run(400s);
  CHECK(staleness_of_us(cluster).age < 2s);
  CHECK(staleness_of_us(cluster).age_of_all >= 440s);
  cluster.wires.heal();
  cluster.wires.run(70s);
  CHECK(staleness_of_us(cluster).age_of_all < 2s);
}

TEST_CASE("staleness: a member stops counting as soon as a newer process holds its address", "[health]") {
  TwoRegions cluster{2};
  Wires& wires = cluster.wires;
  auto& crashed = *cluster.us[1];
  const std::string host = std::exchange(crashed.host, "10.8.8.8");
  cluster.isolate(crashed);
  wires.run(Ms{GENERATE(3'000, 400'000)});
  Setup setup = joining({cluster.eu[0]}, in_region("us"));
  setup.engine.advertise = host + ":7400";
  auto& successor = wires.add(setup);
  successor.host = host;
  wires.cut(crashed, successor);
  wires.run(2s);
  CHECK(staleness_of_us(cluster).age < 2s);
  CHECK(staleness_of_us(cluster).age_of_all < 2s);
}

TEST_CASE("members: the lag of a member is unknown until its first watermark", "[health]") {
  Wires wires;
  auto& node = wires.add();
  auto& peer = wires.stranger(node);
  Hello hello = hello_of(wires, node);
  hello.member_stamp = Hlc::at(wires.wall(node));
  hello.lifetime = 60s;
  wires.say(peer, hello);
  const auto members = node.engine->members(wires.now(node));
  REQUIRE(members.size() == 2);
  for (const MemberView& member : members) CHECK(member.lag.has_value() == member.self);
}

TEST_CASE("health: a linked node reports a seed that it has not reached for 30 s", "[health]") {
  Wires wires;
  auto& first = wires.add();
  auto& far = wires.add(in_region("far"));
  wires.names["far:7400"] = GENERATE(false, true) ? std::vector{far.address()} : std::vector<Address>{};
  auto& node = wires.add({.engine = {.seeds = {first.address(), "far:7400"}}});
  wires.cut(node, far);
  wires.run(29s);
  CHECK(codes_of(wires, node).empty());
  wires.run(8s);
  REQUIRE(codes_of(wires, node) == Codes{"seed_unreachable"});
  CHECK(health_of(wires, node).problems[0].text.find("far:7400") != std::string::npos);
  CHECK(health_of(wires, node).ready);
  wires.names["far:7400"] = {far.address()};
  wires.heal();
  wires.run(60s);
  CHECK(codes_of(wires, node).empty());
}

TEST_CASE("health: a broken link does not bring back a seed's failure from the start", "[health]") {
  Wires wires;
  auto& seed = wires.add();
  auto& node = wires.add(joining({&seed}));
  wires.cut(node, seed);
  wires.run(15s);
  REQUIRE(codes_of(wires, node) == Codes{"seed_unreachable"});
  wires.heal();
  wires.run(30s);
  wires.snap(node, seed);
  CHECK_FALSE(wires.run_until(
      [&] { return std::ranges::count(codes_of(wires, node), "seed_unreachable") != 0; }, 2s));
}

TEST_CASE("health: seeds may name this node, or one member in several ways", "[health]") {
  Wires wires;
  auto& first = wires.add();
  wires.names["both-families:7400"] = {"10.7.7.7:7400", "10.8.8.8:7400"};
  auto& node = wires.add({.engine = {.seeds = {first.address(), "both-families:7400", "10.6.6.6:7400"}}});
  wires.balancers["10.8.8.8:7400"] = {&first};
  wires.balancers["10.6.6.6:7400"] = {&node};
  for (int i = 0; i < 20; ++i) {
    wires.run(10s);
    CHECK(codes_of(wires, node).empty());
  }
}

TEST_CASE("health: a neighbour is unlinked only while it is heard of", "[health]") {
  Wires wires;
  auto& first = wires.add();
  auto &second = wires.add(joining({&first})), &third = wires.add(joining({&first}));
  wires.run(5s);
  const bool is_dead = GENERATE(false, true);
  wires.cut(second, third);
  if (is_dead) wires.cut(first, third);
  const auto is_reported = [&] {
    return std::ranges::count(codes_of(wires, second), "neighbour_unlinked") != 0;
  };
  CHECK(wires.run_until(is_reported, 20s) == !is_dead);
  CHECK(health_of(wires, second).ready);
  wires.heal();
  wires.run(30s);
  CHECK(codes_of(wires, second).empty());
}

TEST_CASE("health: a distant neighbour is a problem on both sides, which stay ready", "[health]") {
  Wires wires;
  wires.latency = Ms{GENERATE(10, 11, 150)};
  const std::string region = GENERATE("default", "other");
  wires.add(joining({&wires.add()}, in_region(region)));
  wires.run(12s);
  const bool is_far = region == "default" && wires.latency > 10ms;
  for (const auto& node : wires.nodes()) {
    CHECK(codes_of(wires, *node) == (is_far ? Codes{"neighbour_far"} : Codes{}));
    CHECK(node->logged("GEOLRU_REGION") == is_far);
    CHECK(health_of(wires, *node).ready);
  }
}

TEST_CASE("health: delays from load do not make a neighbour distant", "[health]") {
  Wires wires;
  auto& node = wires.add(joining({&wires.add()}));
  SECTION("a queue that stays") {
    wires.run(2s);
    wires.latency = 100ms;
    wires.run(60s);
  }
  SECTION("a busy start") {
    for (wires.latency = 256ms; wires.latency > 1ms; wires.latency /= 2) wires.run(2s);
  }
  CHECK_FALSE(node.logged("neighbour_far"));
}
