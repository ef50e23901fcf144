// tests/gossip/hostile_peer_test.cpp – a peer that has proven itself, and lies.
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;
namespace crdt = geolru::crdt;

namespace {

constexpr Hlc highest{~std::uint64_t{0}};

/// Two honest nodes that hold a value, and a stranger that was let in by one of them.
struct Besieged {
  Wires wires;
  Wires::Node& a = wires.add();
  Wires::Node& b = wires.add(joining({&a}));
  Wires::Stranger* liar = nullptr;

  Besieged() {
    settle(wires, a, b);
    wires.set(a, "k", "v");
    wires.run(1s);
  }

  /// By the liar, which comes back whenever it was hung up on.
  void say(const Message& message) {
    if (liar == nullptr || liar->hung_up) {
      liar = &wires.stranger(a);
      wires.say(*liar, hello_of(wires, a));
    }
    wires.say(*liar, message);
  }

  /// Both hold what they held, their clocks stand where they should, and they go on replicating.
  void check() {
    wires.run(15s);
    for (Wires::Node* node : {&a, &b}) {
      INFO("node " << node->index);
      CHECK(wires.get(*node, "k") == "v");
      CHECK(node->store->clock().last() <= Hlc::at(wires.wall(*node) + 500ms));
      CHECK(node->stats().resyncs == 0);
      CHECK(node->stats().lives == 1);
    }
    wires.set(b, "later", "v");
    CHECK(wires.run_until([&] { return wires.get(a, "later") == "v"; }, 1s));
    CHECK(link_between(a, b).has_value());
  }
};

}  // namespace

TEST_CASE("hostile peer: a digest that claims closes and floors far ahead moves nothing", "[hostile]") {
  Besieged besieged;
  Wires& wires = besieged.wires;
  Wires::Node& a = besieged.a;
  for (const Origin origin : {a.origin(), besieged.b.origin(), Origin{77}, Origin{4'711}}) {
    for (const Request ask : {Request::nothing, Request::push, Request::catch_up, Request::report}) {
      besieged.say(Digest{.watermarks = {{origin, highest}}, .request = ask});
      besieged.say(Digest{.gc_horizons = {{origin, highest}}, .request = ask});
      besieged.say(
          Digest{.watermarks = {{origin, highest}}, .gc_horizons = {{origin, highest}}, .request = ask});
    }
  }
  // Nobody else is there who would vouch for what it holds.
  wires.cut(a, besieged.b);
  const Stamps gc_horizons{{besieged.b.origin(), highest}};
  for (std::uint32_t second = 1; second <= 15; ++second) {
    besieged.say(Digest{.gc_horizons = gc_horizons, .role = Role::member, .begins = second});
    besieged.say(Heartbeat{.stream = second,
                           .complete = true,
                           .resync = true,
                           .gc_horizons = gc_horizons,
                           .wall = wires.wall(a)});
    wires.run(1s);
  }
  CHECK(wires.get(a, "k") == "v");
  wires.heal();
  besieged.check();
  CHECK(closed_at(a, besieged.b.origin()) <= Hlc::at(wires.wall(a) + 500ms));
}

TEST_CASE("hostile peer: closes far ahead of others' origins make nobody miss a write", "[hostile]") {
  Besieged besieged;
  Wires& wires = besieged.wires;
  const Origin b = besieged.b.origin();
  for (std::uint32_t stream = 1; stream <= 4; ++stream) {
    besieged.say(Digest{.role = Role::member, .begins = stream});
    besieged.say(Heartbeat{
        .stream = stream,
        .complete = true,
        .watermarks = stream % 2 == 0 ? Stamps{{Origin{77}, highest}, {b, highest}} : Stamps{{b, highest}},
        .acknowledged = {{besieged.a.origin(), highest}},
        .wall = wires.wall(besieged.a)});
  }
  CHECK(closed_at(besieged.a, b) <= Hlc::at(wires.wall(besieged.a) + 500ms));
  wires.cut(besieged.a, besieged.b);
  wires.run(3s);
  wires.set(besieged.b, "in the cut", "v");
  wires.heal();
  besieged.check();
  CHECK(wires.get(besieged.a, "in the cut") == "v");
}

TEST_CASE("hostile peer: stamps at the ends of their range are refused or harmless", "[hostile]") {
  Besieged besieged;
  Wires& wires = besieged.wires;
  crdt::Store forged = store_of(Origin{77});
  static_cast<void>(forged.set("k", "forged", hour, wires.wall(besieged.a)));
  std::vector<crdt::Outgoing> records;
  forged.for_each([&](const crdt::Outgoing& slot) { records.push_back(slot); });
  REQUIRE(records.size() == 1);
  for (const Hlc hlc : {Hlc{0}, Hlc{1}, highest, Hlc{~std::uint64_t{0} >> 1}}) {
    for (const bool deleted : {false, true}) {
      crdt::Outgoing record = records.front();
      record.meta.stamp.hlc = record.meta.as_of = hlc;
      record.meta.deleted = deleted;
      if (deleted) record.block = {};
      besieged.say(Digest{.role = Role::member, .begins = 1});
      besieged.say(Records{.stream = 1, .records = {record}});
      besieged.say(Refused{.stream = 1, .stamp = {hlc, Origin{77}}, .wait_ms = ~0u});
    }
    besieged.say(Members{.members = {{.origin = Origin{88}, .stamp = hlc, .lifetime = Ms{0xffffffff}}},
                         .are_news = true});
  }
  besieged.check();
  CHECK(besieged.a.stats().refused_stamps > 0);
}
