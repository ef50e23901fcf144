// A node checks its own clock, with peers and without.
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;

TEST_CASE("own clock: more than 10 s above the wall time a node begins from nothing, peers or none",
          "[skew]") {
  for (const bool has_peer : {false, true}) {
    Wires wires;
    auto& node = wires.add();
    auto& peer = wires.add(has_peer ? joining({&node}) : Setup{});
    wires.run(5s);
    wires.set(node, "kept", "v");
    for (const Ms blip : {999ms, 15'000ms}) {
      const auto lives = node.stats().lives_from_nothing;
      node.wall_offset = blip;
      wires.set(node, "ahead", "v");
      node.wall_offset = 0ms;
      wires.act(node, [](Engine& engine, Now now) { engine.wake(now); });
      CHECK(node.stats().lives_from_nothing == lives + (blip > 1s));
      CHECK(wires.get(node, "kept") == (blip > 1s ? "-" : "v"));
    }
    CHECK(node.logged("ahead of its wall time"));
    CHECK(node.store->clock().last().ms() <= wires.wall(node) + 1s);
    const auto views = node.engine->members(wires.now(node));
    CHECK(std::ranges::count_if(views, &MemberView::self) == 1);
    wires.set(peer, "k", "later");
    wires.run(5s);
    if (has_peer) CHECK(wires.get(node, "k") == "later");
  }
}

TEST_CASE("own clock: a life that begins when the clock is right again is a member at once", "[skew]") {
  for (const Ms blip : {10'500ms, 15'000ms, 60'000ms, 61'000ms}) {
    Wires wires;
    auto& a = wires.add();
    auto& b = wires.add(joining({&a}));
    settle(wires, a, b);
    b.wall_offset = blip;
    wires.act(b, [&](Engine& engine, Now now) { engine.clock_stepped(now, {blip}); });
    wires.run(5s);
    b.wall_offset = 0ms;
    wires.act(b, [&](Engine& engine, Now now) { engine.clock_stepped(now, {-blip}); });
    wires.run(2s);
    CHECK(b.stats().lives_from_nothing == 1);
    const auto views = a.engine->members(wires.now(a));
    CHECK(std::ranges::count_if(views, [&](const MemberView& view) {
            return view.origin == b.origin() && view.liveness == Liveness::alive && view.linked;
          }) == 1);
    // It is streamed to, and does not wait for gossip.
    wires.set(a, "k", "v");
    wires.run(500ms);
    CHECK(wires.get(b, "k") == "v");
  }
}

TEST_CASE("own clock: a node waits out a small lead, and then sends its writes with their stamps", "[skew]") {
  const Ms lead = GENERATE(1'500ms, 9'000ms);
  Wires wires;
  auto& a = wires.add();
  auto& b = wires.add(joining({&a}));
  settle(wires, a, b);
  wires.set(a, "session", "in");
  wires.run(1s);
  b.wall_offset = lead;
  const Stamp logout = wires.erase(b, "session");
  wires.set(b, "login", "v");
  b.wall_offset = 0ms;
  wires.act(b, [&](Engine& engine, Now now) { engine.clock_stepped(now, {-lead}); });
  wires.run(lead - 600ms);
  CHECK(b.engine->gauges().clock_is_wrong);
  CHECK(wires.get(a, "session") == "in");
  wires.run(2s);
  CHECK_FALSE(b.engine->gauges().clock_is_wrong);
  CHECK(b.stats().lives_from_nothing == 0);
  CHECK(wires.get(a, "login") == "v");
  CHECK(a.store->peek(a.store->hash("session"))->meta.stamp == logout);
}

TEST_CASE("own clock: a step of the system's clock is logged whether or not it is followed, and folded",
          "[skew]") {
  using Fate = ClockStep::Fate;
  Wires wires;
  auto& node = wires.add();
  const auto lines = [&](std::string_view part) {
    std::vector<Severity> found;
    for (const Log& log : node.logs) {
      if (log.text.find(part) != std::string::npos) found.push_back(log.severity);
    }
    return found;
  };
  const auto step = [&](Fate fate) {
    wires.act(node, [&](Engine& engine, Now now) { engine.clock_stepped(now, {.by = 700ms, .fate = fate}); });
  };
  for (int i = 0; i < 20; ++i) {
    step(Fate::unsettled);
    step(Fate::peers_contradict);
    wires.run(1s);
  }
  CHECK(lines("moved by 700 ms, and is not followed before it has stayed there for 10000 ms") ==
        std::vector{Severity::warning});
  CHECK(lines("the median of the peers' clocks agrees with this node") == std::vector{Severity::warning});
  CHECK(node.stats().clock_steps_followed == 0);
  wires.run(1min);
  CHECK(lines("(… 38 more)") == std::vector{Severity::warning});
  step(Fate::followed);
  CHECK(lines("moved by 700 ms, and is followed") == std::vector{Severity::info});
  CHECK(node.stats().clock_steps_followed == 1);
}

TEST_CASE("own clock: this node is among its members, however far its clock has jumped", "[skew]") {
  Wires wires;
  auto& a = wires.add();
  auto& b = wires.add(joining({&a}));
  settle(wires, a, b);
  for (const Ms to : {Ms{2 * hour}, Ms{-2 * hour}, Ms{0}}) {
    for (Wires::Node* node : {&a, &b}) {
      const Ms by = to - std::exchange(node->wall_offset, to);
      wires.act(*node, [&](Engine& engine, Now now) { engine.clock_stepped(now, {by}); });
    }
    wires.run(5s);
    for (const Wires::Node* node : {&a, &b}) {
      const auto views = node->engine->members(wires.now(*node));
      CHECK(std::ranges::count_if(views, &MemberView::self) == 1);
      CHECK(std::ranges::count_if(views, [](const MemberView& view) {
              return !view.self && view.liveness == Liveness::alive;
            }) == 1);
    }
    wires.set(a, "k" + std::to_string(to.count()), "v");
    wires.run(1s);
    CHECK(wires.get(b, "k" + std::to_string(to.count())) == "v");
  }
}

TEST_CASE("own clock: a wrong node whose only seed is a balancer meets enough peers to be quarantined",
          "[skew]") {
  const Address balancer = "10.1.1.1:7400";
  Wires wires;
  auto& first = wires.add();
  auto& second = wires.add(joining({&first}));
  // Neither side learns the other's members from gossip: their records seem to be expired or from the future.
  first.wall_offset = second.wall_offset = GENERATE(auto(hour), -hour);
  wires.run(5s);
  wires.balancers[balancer] = {&first, &second};
  Setup setup;
  setup.engine.seeds = {balancer};
  auto& wrong = wires.add(setup);
  CHECK(wires.run_until([&] { return wrong.engine->gauges().clock_is_wrong; }, 60s));
  CHECK_FALSE(first.engine->gauges().clock_is_wrong);
  CHECK_FALSE(second.engine->gauges().clock_is_wrong);
}

TEST_CASE("own clock: two seeds are enough to quarantine a node whose clock is an hour wrong", "[skew]") {
  Wires wires;
  auto& first = wires.add();
  auto& second = wires.add(joining({&first}));
  first.wall_offset = second.wall_offset = GENERATE(auto(hour), -hour);
  wires.run(5s);
  auto& wrong = wires.add(joining({&first, &second}));
  CHECK(wires.run_until([&] { return wrong.engine->gauges().clock_is_wrong; }, 60s));
  CHECK_FALSE(first.engine->gauges().clock_is_wrong);
  CHECK_FALSE(second.engine->gauges().clock_is_wrong);
}
