#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;
namespace limits = geolru::crdt::limits;

namespace {

/// Two nodes, one of which has much to send; the other's link is held up in the middle of its catch-up.
void hold_up(Wires& wires, const Wires::Node& from, const Wires::Node& to) {
  REQUIRE(wires.run_until([&] {
    const auto link = link_between(from, to);
    return link && link->unsent > limits::link_window_bytes / 2;
  }));
  wires.stall(from, to);
}

}  // namespace

TEST_CASE("backpressure: overwrites while a peer is away cost their keys, not their number", "[stream]") {
  Wires wires;
  auto& a = wires.add();
  auto& b = wires.add(joining({&a}, in_region("far")));
  settle(wires, a, b);
  wires.cut(a, b);
  wires.run(1s);
  constexpr int overwrites = 1'000'000;
  constexpr int keys = 100;
  for (int i = 0; i < overwrites; ++i)
    a.store->set("k" + std::to_string(i % keys), std::to_string(i), hour, wires.wall(a));
  const auto before = a.stats().values_out;
  wires.heal();
  REQUIRE(wires.run_until([&] { return wires.get(b, "k99") == std::to_string(overwrites - 1); }, 30s));
  wires.run(5s);
  for (int i = 0; i < keys; ++i)
    REQUIRE(wires.get(b, "k" + std::to_string(i)) == std::to_string(overwrites - keys + i));
  CHECK(a.stats().values_out - before == keys);
}

TEST_CASE("catch-up: after a short cut the changes that were kept answer it, and no entry is looked at",
          "[stream]") {
  Wires wires;
  auto& a = wires.add();
  auto& b = wires.add(joining({&a}, in_region("far")));
  auto& c = wires.add(joining({&a}));
  settle(wires, a, b);
  settle(wires, a, c);
  for (auto* const writer : {&a, &b, &c}) {
    for (int i = 0; i < 1'000; ++i) wires.set(*writer, writer->host + std::to_string(i), "v");
  }
  wires.run(10s);
  wires.cut(a, c);
  wires.cut(b, c);  // for good
  wires.run(10s);
  const auto scanned = a.store->stats().shards_walked;
  for (int i = 0; i < 3; ++i) {
    wires.cut(a, b);
    const std::string missed = "missed" + std::to_string(i);
    if (i > 0) wires.set(a, missed, "v");
    wires.run(1s);
    wires.heal();
    wires.cut(a, c);
    wires.cut(b, c);
    REQUIRE(wires.run_until([&] { return streams(a, b) && (i == 0 || wires.get(b, missed) == "v"); }, 30s));
    CHECK(a.store->stats().shards_walked == scanned);
  }
  CHECK(b.store->stats().shards_walked == 0);
}

TEST_CASE("catch-up: it closes over what was known when it began, not over what came since", "[stream]") {
  Wires wires;
  auto& a = wires.add(roomy());
  auto& c = wires.add(joining({&a}, roomy()));
  settle(wires, a, c);
  wires.set(c, "first", "v");  // so that the walk visits this origin's log before it is held up
  wires.run(10ms);
  fill(wires, a);
  auto& b = wires.add(joining({&a}, roomy()));
  wires.cut(b, c);
  hold_up(wires, a, b);
  const auto late = wires.set(c, "late", "v");
  REQUIRE(wires.run_until([&] { return closed_at(a, c.origin()) > late.hlc; }, 2s));
  wires.stall(a, b, false);
  REQUIRE(wires.run_until([&] { return link_between(b, a)->live_in; }, 2s));
  CHECK((closed_at(b, c.origin()) < late.hlc || wires.get(b, "late") == "v"));
}

TEST_CASE("catch-up: its end closes what was told up to its beginning, and no stream but its own",
          "[stream]") {
  Wires wires;
  auto& node = wires.add();
  auto& stranger = wires.stranger(node);
  wires.say(stranger, hello_of(wires, node));
  constexpr Origin other{99}, unheard{100};
  const auto ago = [&](std::int64_t ms) { return Hlc::at(wires.wall(node) - Ms{ms}); };
  const Hlc before = ago(30), after = ago(20), last = ago(10);
  wires.say(stranger, Digest{.watermarks = {{other, before}}});
  wires.say(stranger, Digest{.role = Role::member, .begins = 7});
  wires.say(stranger, Digest{.watermarks = {{other, after}, {unheard, after}}});
  wires.say(stranger, Heartbeat{.stream = 6, .complete = true});
  CHECK(closed_at(node, other).is_zero());
  wires.say(stranger, Digest{.begins = 8});
  wires.say(stranger, Digest{.watermarks = {{other, last}}});
  wires.say(stranger, Heartbeat{.stream = 8, .complete = true, .acknowledged = {{other, last}}});
  CHECK(closed_at(node, other) == after);
  CHECK(closed_at(node, unheard) == after);
  wires.say(stranger, Heartbeat{.stream = 9, .complete = true});
  CHECK(closed_at(node, other) == after);
}

// Swarm seed 8000828: a catch-up that was not passed on ended after the peer had been asked for one that is.
TEST_CASE("catch-up: what one brought that is not passed on is not closed for the neighbours", "[stream]") {
  Wires wires;
  auto& node = wires.add();
  auto& near = wires.add(joining({&node}));
  settle(wires, node, near);
  const Origin origin{77};
  geolru::crdt::Store theirs = store_of(origin);
  theirs.set("k", "v", hour, wires.wall(node));
  const Records records{.stream = 1, .records = {*theirs.peek(theirs.hash("k"))}};
  const Stamps watermarks{{origin, records.records[0].meta.stamp.hlc}};
  auto& far = wires.stranger(node);
  Hello hello = hello_of(wires, node, origin);
  hello.region = "far";
  wires.say(far, hello);
  wires.say(far, Digest{.role = Role::member});
  REQUIRE(takes_ask(far, Request::catch_up));
  wires.say(far, Digest{.role = Role::member, .begins = 1, .requests = 1});
  wires.say(far, records);
  wires.say(far, Digest{.role = Role::ingress, .requests = 1});
  REQUIRE(takes_ask(far, Request::catch_up));
  const auto end = [&](std::uint32_t stream) {
    wires.say(
        far,
        Heartbeat{.stream = stream, .complete = true, .watermarks = watermarks, .wall = wires.wall(node)});
    wires.say(far, Heartbeat{.stream = stream, .watermarks = watermarks, .wall = wires.wall(node)});
    wires.run(1s);
  };
  end(1);
  CHECK(node.engine->watermarks() >= watermarks);
  const bool near_closes = !geolru::crdt::find_stamp(near.engine->watermarks(), origin).is_zero();
  CHECK((!near_closes || wires.get(near, "k") == "v"));
  wires.say(far, Digest{.role = Role::ingress, .begins = 2, .requests = 2});
  wires.say(far, Records{.stream = 2, .records = records.records});
  end(2);
  CHECK(wires.get(near, "k") == "v");
}

TEST_CASE("catch-up: a stream that stops is asked for at once, unless it got nowhere or stops all the time",
          "[stream]") {
  const auto asks_in_a_second = [](Ms each_lasts, bool gets_further) {
    Wires wires;
    auto& node = wires.add();
    auto& stranger = wires.stranger(node);
    wires.say(stranger, hello_of(wires, node));
    wires.say(stranger, Digest{.role = Role::member});
    std::uint32_t asks = 0;
    for (const SteadyMs end = wires.steady + 1s; wires.steady < end; wires.run(1ms)) {
      if (!takes_ask(stranger, Request::catch_up)) continue;
      ++asks;
      wires.say(stranger, Digest{.role = Role::member, .begins = asks, .requests = asks});
      if (gets_further) wires.say(stranger, Heartbeat{.stream = asks, .complete = true});
      wires.run(each_lasts);
      wires.say(stranger, Digest{.request = Request::stopped, .role = Role::member, .requests = asks});
    }
    CHECK(asks >= 2u);
    return asks;
  };
  CHECK(asks_in_a_second(60ms, true) >= 16u);
  // Swarm seed 4541: a thousand a second, for as long as the two clocks are apart.
  CHECK(asks_in_a_second(60ms, false) <= 6u);
  // Swarm seed 49800: a relay without room for stubs lost its stream with each late write.
  CHECK(asks_in_a_second(0ms, true) <= 10u);
}

TEST_CASE("catch-up: it does not close over a stub that was dropped before its turn", "[stream]") {
  Wires wires;
  Setup forgetful = roomy();
  forgetful.store.stub_slots = 2;
  forgetful.store.stub_age_min = Ms{0};
  auto& a = wires.add(forgetful);
  wires.set(a, "own", "v");  // so that the walk visits this log first
  auto& b = wires.add(joining({&a}, roomy()));
  auto& c = wires.add(joining({&a, &b}, roomy()));
  settle(wires, a, c);
  settle(wires, b, c);
  wires.set(c, "k", "old");
  wires.run(1s);
  REQUIRE(wires.get(b, "k") == "old");
  wires.cut(a, b);
  wires.cut(b, c);
  const auto erased = wires.erase(c, "k");
  wires.run(1s);
  wires.cut(a, c);
  fill(wires, a);
  wires.heal();
  wires.cut(b, c);
  wires.cut(a, c);
  hold_up(wires, a, b);
  REQUIRE(a.store->peek(a.store->hash("k")));
  for (int i = 0; i < 4; ++i) wires.erase(a, "big" + std::to_string(i));
  REQUIRE_FALSE(a.store->peek(a.store->hash("k")));  // the oldest stub went
  wires.stall(a, b, false);
  for (int i = 0; i < 4'000; ++i) {
    wires.run(5ms);
    REQUIRE((closed_at(b, c.origin()) < erased.hlc || wires.get(b, "k") == "-"));
  }
  CHECK(wires.get(b, "k") == "-");
}
