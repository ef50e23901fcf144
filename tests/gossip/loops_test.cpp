// States in which nodes would exchange messages for ever without progress, or wait for what never comes.
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;

namespace {

Setup with_room(std::size_t stubs) {
  Setup setup;
  setup.store.capacity_bytes = std::size_t{16} << 20;
  setup.store.stub_slots = stubs;
  return setup;
}

void erase_many(Wires& wires, Wires::Node& node, int count) {
  for (int i = 0; i < count; ++i) wires.erase(node, "erased" + std::to_string(i));
}

}  // namespace

// The last write of a node, overwritten by another at once, was in none of its slots when it closed them.
TEST_CASE("loops: a node that falls silent has closed its writes also where others overwrote them",
          "[loops]") {
  Wires wires;
  auto& a = wires.add();
  auto& b = wires.add(joining({&a}));
  auto& off = wires.add(joining({&a, &b}));
  wires.run(5s);
  off.wall_offset = -400ms;
  while (!off.engine->gauges().clock_is_wrong) {
    wires.erase(off, "k");
    wires.run(2ms);
    wires.set(a, "k", "v");
    wires.run(2ms);
  }
  for (int i = 0; i < 100; ++i) {  // in half a minute more than is remembered
    for (int j = 0; j < 100; ++j) wires.erase(a, "erased" + std::to_string(100 * i + j));
    wires.run(300ms);
  }
  wires.run(20s);
  const auto before = a.stats().resyncs + b.stats().resyncs;
  wires.run(20s);
  CHECK(off.engine->gauges().clock_is_wrong);
  CHECK(a.stats().resyncs + b.stats().resyncs == before);
}

// x and z only dial, so x cannot know by y alone that its clock is ahead.
TEST_CASE("loops: no offer takes the place of a resync whose end waits for the peer's clock", "[loops]") {
  Wires wires;
  auto& y = wires.add(with_room(100'000));
  auto& w = wires.add(joining({&y}, with_room(100'000)));
  auto& x = wires.add(joining({&y, &w}, with_room(1'000)), Wires::Listens::no);
  auto& z = wires.add(joining({&y, &w}, with_room(5'000)), Wires::Listens::no);
  const auto heal_but_w = [&] {
    wires.heal();
    for (const Wires::Node* node : {&x, &y, &z}) wires.cut(w, *node);
  };
  wires.run(10s);
  // y is away while w erases more than x remembers. Then w dies, and x hears of it for longer than z does.
  for (const Wires::Node* node : {&w, &x, &z}) wires.cut(y, *node);
  erase_many(wires, w, 1'500);
  wires.run(15s);
  x.store->sweep(100'000, wires.wall(x));
  REQUIRE_FALSE(x.store->gc_horizons().empty());
  wires.cut(w, z);
  wires.run(1s);
  wires.cut(w, x);
  wires.run(15s);
  // y comes back to x, whose clock is ahead by now, and while their resync waits for that, to z.
  x.wall_offset = 5s;
  heal_but_w();
  wires.cut(y, z);
  const auto write_for = [&](Ms time) {
    for (const SteadyMs end = wires.steady + time; wires.steady < end; wires.run(50ms))
      wires.set(x, "k", "v");
  };
  while (!y.logged("resync with")) write_for(50ms);
  write_for(200ms);
  heal_but_w();
  write_for(20s);
  // y misses more of z than that remembers.
  wires.cut(y, z);
  erase_many(wires, z, 8'000);
  const Hlc last = wires.erase(z, "last").hlc;
  wires.run(15s);
  z.store->sweep(100'000, wires.wall(z));
  REQUIRE_FALSE(z.store->gc_horizons().empty());
  heal_but_w();
  wires.run(60s);
  CHECK(closed_at(y, z.origin()) > last);
  CHECK(streams_to(z, y));
}

TEST_CASE("loops: a silent node does not dial other regions again and again", "[loops]") {
  Wires wires;
  auto& a = wires.add();
  auto& b = wires.add(joining({&a}));
  auto& off = wires.add(joining({&a, &b}));
  wires.add(joining({&a, &b, &off}, in_region("far")));
  wires.add(joining({&a, &b, &off}, in_region("farther")));
  wires.run(20s);
  off.wall_offset = 400ms;
  wires.run(20s);
  REQUIRE(off.engine->gauges().clock_is_wrong);
  const auto opened = off.stats().links_opened;
  wires.run(60s);
  CHECK(off.stats().links_opened - opened <= 2);
}

TEST_CASE("loops: what is held back and finds no room then wakes nobody every millisecond", "[loops]") {
  Wires wires;
  auto& a = wires.add(roomy());
  auto& b = wires.add(joining({&a}, roomy()));
  settle(wires, a, b);
  a.wall_offset = 1'000ms;
  wires.run(3s);
  wires.stall(a, b);
  for (int i = 0; i < 5; ++i) wires.set(a, "first" + std::to_string(i), std::string(100'000, 'x'));
  wires.run(1s);
  fill(wires, a);
  wires.run(2s);
  int hasty = 0;
  for (int i = 0; i < 100; ++i) {
    wires.run(10ms);
    hasty += a.engine->deadline() <= wires.steady + 1ms ? 1 : 0;
  }
  CHECK(hasty < 20);
  wires.stall(a, b, false);
  wires.run(1s);
  CHECK(wires.get(b, "big29") != "-");
}

// It only dials, and does not reach the neighbour that others rely on to pass their writes on.
TEST_CASE("loops: a fresh node to which nobody streams asks for what it lacks all the same", "[loops]") {
  Wires wires;
  auto& neighbour = wires.add(in_region("eu"));
  auto& us = wires.add(joining({&neighbour}, in_region("us")));
  auto& asia = wires.add(joining({&neighbour, &us}, in_region("asia")));
  wires.run(10s);
  auto& fresh = wires.add(joining({&us, &asia}, in_region("eu")), Wires::Listens::no);
  wires.cut(neighbour, fresh);
  wires.run(60s);
  const Hlc written = wires.set(us, "k", "v").hlc;
  wires.run(6s);
  CHECK(wires.get(fresh, "k") == "v");
  CHECK(closed_at(fresh, us.origin()) >= written);
}

// Nobody can close the last writes of a dead node. Once they are forgotten, each node is behind all others.
TEST_CASE("loops: the death of a node that wrote does not empty the others later",
          "[loops][slow][campaign]") {
  for (const bool dies : {false, true}) {
    Wires wires;
    auto& a = wires.add();
    auto& b = wires.add(joining({&a}));
    auto& c = wires.add(joining({&a, &b}));
    auto& w = wires.add(joining({&a, &b, &c}));
    wires.run(10s);
    const auto hot = [](int i) { return "hot" + std::to_string(i); };
    for (int i = 0; i < 500; ++i) wires.set(a, hot(i), "v");
    int held = 0;
    int cold = 0;
    for (int tick = 0; tick < 1'500; ++tick) {
      for (Wires::Node* node : {&a, &b, &c, &w}) {
        for (int i = 0; i < 5; ++i)
          wires.set(*node, "cold" + std::to_string(++cold), std::string(100, 'x'), Ms{60'000});
      }
      wires.run(100ms);
      if (dies && tick == 205) {
        for (const Wires::Node* node : {&a, &b, &c}) wires.cut(w, *node);
      }
      if (tick % 10 != 9) continue;
      held = 0;
      for (int i = 0; i < 500; ++i) {
        for (Wires::Node* node : {&a, &b, &c}) held += wires.get(*node, hot(i)) == "v" ? 1 : 0;
      }
    }
    INFO("w dies: " << dies);
    CHECK(held == 1'500);
    CHECK(a.stats().resyncs + b.stats().resyncs + c.stats().resyncs == 0);
  }
}

TEST_CASE("loops: a node whose clock is ahead does not offer for ever what its peer does not let it close",
          "[loops]") {
  Wires wires;
  auto& a = wires.add();
  auto& b = wires.add(joining({&a}));
  auto& w = wires.add(joining({&a, &b}));
  wires.run(10s);
  wires.cut(w, b);
  wires.run(1s);
  wires.cut(w, a);
  a.wall_offset = 1'500ms;
  wires.run(30s);
  const auto before = a.stats().catch_ups;
  wires.run(60s);
  CHECK(a.stats().catch_ups - before <= 10);
}

// Of more origins than it can know, each resync makes it forget some whose floors the peer has told.
TEST_CASE("loops: a node that knows of too many origins does not resync again and again",
          "[loops][slow][campaign]") {
  Wires wires;
  auto& node = wires.add();
  auto& other = wires.stranger(node);
  wires.say(other, hello_of(wires, node, Origin{78}));
  wires.say(other, Digest{.role = Role::member, .begins = 1});
  Heartbeat close{.stream = 1, .complete = true, .wall = wires.wall(node)};
  for (std::uint64_t i = 1; i <= 10'000; ++i)
    close.watermarks.emplace_back(Origin{i * 1'000'003}, Hlc::at(wires.wall(node)));
  wires.say(other, close);
  auto& peer = wires.stranger(node);
  wires.say(peer, hello_of(wires, node, Origin{77}));
  Digest gc_horizons;
  for (std::uint64_t i = 1; i <= 60'000; ++i)
    gc_horizons.gc_horizons.emplace_back(Origin{(std::uint64_t{1} << 40) + i},
                                         Hlc::at(wires.wall(node) - 20s));
  wires.say(peer, gc_horizons);
  std::uint32_t asks = 0;
  for (int ms = 0; ms < 8'000 && asks < 20; ms += 10) {
    wires.run(10ms);
    if (!takes_ask(peer, Request::resync)) continue;
    ++asks;
    wires.say(peer, Digest{.begins = asks, .requests = asks});
    wires.say(peer, Heartbeat{.stream = asks, .complete = true, .resync = true});
  }
  CHECK(asks >= 1u);
  CHECK(asks <= 6u);
}
