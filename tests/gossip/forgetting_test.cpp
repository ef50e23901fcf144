// Histories in which a member could take a write for delivered although a peer lacks it. No reserve is full, so
// nobody may drop a value. The comments name the seeds of the simulator that have such a history.
#include "tests/gossip/small_stores.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

using small_stores::Node;
using small_stores::small;
constexpr auto only_dials = Wires::Listens::no;

/// A member that keeps almost nothing, and so confirms no value in a resync.
Setup forgetful(const std::string& region, std::size_t reserve = std::size_t{1} << 20) {
  Setup setup = small(region, reserve);
  setup.store.capacity_entries = 2;
  return setup;
}

struct History : small_stores::Cluster {
  void isolate(const Node& node) {
    for (const auto& other : wires.nodes()) wires.cut(node, *other);
  }
  void crash(const Node& node) {
    crashed.push_back(&node);
    isolate(node);
  }
  void heal() {
    wires.heal();
    for (const Node* node : crashed) isolate(*node);
  }
  /// Starts a new process at the address of `old`.
  Node& restart(Node& old, Setup setup) {
    setup.engine.advertise = old.address();
    Node& successor = wires.add(setup);
    std::swap(successor.host, old.host);
    crash(old);
    return successor;
  }
  void expect_no_loss(const Node& holder) {
    heal();
    run(60s);
    CHECK(values_of(holder) == 100);
    CHECK(holder.stats().values_dropped_by_resync == 0);
    CHECK(holder.store->stats().stubs == 3'000);
  }
  static Hlc horizon(const Node& node, const Node& writer) {
    return crdt::find_stamp(node.store->gc_horizons(), writer.origin());
  }

  std::vector<const Node*> crashed;
};

// Seeds 1007609598 and 437439100.
TEST_CASE_METHOD(History, "forgetting: a restarted listener meets one peer before another", "[backlog]") {
  Node& old = wires.add(in_region("a"));
  Node& late = wires.add(joining({&old}, in_region("b")), only_dials);
  run(15s);
  write_values(late);
  Node& listener = restart(old, forgetful("a"));
  wires.cut(listener, late);
  Node& early =
      wires.add(joining({&listener}, forgetful("a")), GENERATE(auto(only_dials), Wires::Listens::yes));
  wires.cut(early, late);
  isolate(old);
  run(1s);
  erase_many(GENERATE(true, false) ? listener : early);
  run(3s);
  expect_no_loss(late);
}

// Seeds 396577107 and 933549686.
TEST_CASE_METHOD(History, "forgetting: a relay crashes with writes that it has acknowledged", "[backlog]") {
  Node& relay = wires.add(in_region("a"));
  Node& writer = wires.add(joining({&relay}, forgetful("a")), only_dials);
  Node& holder = wires.add(joining({&relay}, in_region(GENERATE("a", "b"))), only_dials);
  run(15s);
  write_values(holder);
  wires.stall(relay, holder);
  erase_many(writer);
  run(3s);
  restart(relay, in_region("a"));
  expect_no_loss(holder);
}

// Seed 396576490.
TEST_CASE_METHOD(History, "forgetting: a distant peer's link breaks while it has lost its neighbour",
                 "[backlog]") {
  Node& writer = wires.add(forgetful("a"));
  Node& neighbour = wires.add(joining({&writer}, in_region("b")));
  Node& holder = wires.add(joining({&writer}, in_region("b")));
  run(15s);
  write_values(holder);
  isolate(holder);
  erase_many(writer);
  run(3s);
  REQUIRE(neighbour.store->stats().stubs == 3'000);
  crash(neighbour);
  expect_no_loss(holder);
}

// Seed 784874125.
TEST_CASE_METHOD(History, "forgetting: the only neighbour of an absent member crashes", "[backlog]") {
  Node& writer = wires.add(small("a"));
  Node& neighbour = wires.add(joining({&writer}, in_region("b")));
  Node& holder = wires.add(joining({&writer}, in_region("b")));
  run(15s);
  write_values(holder);
  run(15s);
  isolate(holder);
  erase_many(writer);
  run(40s);
  wires.cut(holder, restart(neighbour, joining({&writer}, forgetful("b"))));
  run(20s);
  crash(writer);  // It could confirm the values in a resync.
  expect_no_loss(holder);
}

TEST_CASE_METHOD(History, "forgetting: another region backs up only a lone neighbour, and within limits",
                 "[backlog]") {
  const std::string kind = GENERATE("needed", "no snapshot", "two neighbours", "small reserve",
                                    "many entries", "many bytes", "never returns");
  CAPTURE(kind);
  Setup of_writer = small("a", kind == "small reserve" ? 100'000 : std::size_t{8} << 20);
  of_writer.store.capacity_bytes = 1 << 20;
  if (kind == "many entries") of_writer.store.capacity_entries = 120;
  Node& writer = wires.add(of_writer);
  for (int i = kind == "two neighbours" ? 2 : 1; i > 0; --i)
    wires.add(joining({&writer}, in_region("b", roomy())));
  Setup of_leaver = joining({&writer}, in_region("b"));
  of_leaver.engine.saves_store = kind != "no snapshot";
  Node& leaver = wires.add(of_leaver);
  run(15s);
  wires.act(leaver, [](Engine& engine, Now now) { engine.leave(now); });
  run(15s);
  const Hlc left = Hlc::at(wires.wall(writer));
  const std::string value(kind == "many bytes" ? 8'000 : 1, 'v');
  for (int i = 0; i < 100; ++i) wires.set(writer, std::to_string(i), value);
  erase_many(writer);
  run(kind == "never returns" ? 6min : 30s);
  CHECK((horizon(writer, writer) < left) == (kind == "needed"));
}

// Seed 17988130. The writer is too full to back up a lone neighbour.
TEST_CASE_METHOD(History, "forgetting: a stopped region is awaited from when its first member left",
                 "[backlog]") {
  Setup of_writer = small("a");
  of_writer.store.capacity_entries = 120;
  of_writer.store.stub_slots = 5'000;
  Node& writer = wires.add(of_writer);
  Setup of_leaver = joining({&writer}, in_region("b", roomy()));
  of_leaver.engine.saves_store = true;
  Node& first = wires.add(of_leaver);
  Node& last = wires.add(of_leaver);
  write_values(writer);
  run(40s);
  wires.act(first, [](Engine& engine, Now now) { engine.leave(now); });
  run(15s);
  const Hlc left = Hlc::at(wires.wall(writer));
  erase_many(writer);
  run(30s);
  // After a restart in a partition, rows would be swept from this time on.
  CHECK(as_member(*writer.engine).remember(wires.now(writer), false).regions.at("b") > left.ms());
  wires.act(last, [](Engine& engine, Now now) { engine.leave(now); });
  run(15s);
  for (int i = 0; i < 3; ++i) erase_many(writer);
  run(30s);
  REQUIRE(values_of(writer) == 100);
  CHECK(horizon(writer, writer) < left);
}

// Seed 933305287.
TEST_CASE_METHOD(History, "forgetting: a whole region leaves, and starts again behind a partition",
                 "[backlog]") {
  Node& old = wires.add(in_region("b"));
  Node& writer = wires.add(joining({&old}, forgetful("a")));
  wires.add(joining({&old}, forgetful("a")));
  run(40s);
  wires.act(old, [](Engine& engine, Now now) { engine.leave(now); });
  run(1s);
  Node& holder = restart(old, joining({&writer}, in_region("b")));
  isolate(holder);
  write_values(holder);
  erase_many(writer);
  run(40s);
  expect_no_loss(holder);
}

// Seed 695186043. A peer that linked meanwhile had to resync with the member, which could confirm none of its values.
TEST_CASE_METHOD(History, "forgetting: an emptied member forgets nothing before its new copy covers it",
                 "[backlog]") {
  Node& writer = wires.add(in_region("b", roomy()));
  Node& emptied = wires.add(joining({&writer}, small("a")));
  run(5s);
  for (int i = 0; i < 6; ++i) erase_many(writer);
  run(30s);
  REQUIRE_FALSE(horizon(emptied, writer).is_zero());
  wires.latency = 20ms;
  emptied.wall_offset = -20s;
  wires.act(emptied, [](Engine& engine, Now now) { engine.wake(now); });
  emptied.wall_offset = 0s;
  REQUIRE(emptied.stats().lives_from_nothing == 1);
  bool has_forgotten = false;
  REQUIRE(wires.run_until([&] {
    if (!closed_at(emptied, writer.origin()).is_zero()) return true;
    emptied.store->sweep(10'000, wires.wall(emptied));
    has_forgotten = has_forgotten || !horizon(emptied, writer).is_zero();
    return false;
  }));
  CHECK_FALSE(has_forgotten);
}

// Seed 732921710.
TEST_CASE_METHOD(History, "forgetting: a second partition begins before one writer's replay", "[backlog]") {
  Node& holder = wires.add(in_region("b"));
  Node& writer = wires.add(joining({&holder}, in_region("a")));
  Node& other = wires.add(joining({&writer}, forgetful("a")));
  run(15s);
  isolate(holder);
  erase_many(writer);
  run(30s);
  heal();
  wires.cut(writer, holder);
  const Stamp write = wires.set(other, "key", "v");
  REQUIRE(wires.run_until([&] { return other.member().acknowledged(write).regions == 1; }));
  wires.run(200ms);
  isolate(holder);
  REQUIRE(holder.store->stats().stubs == 0);
  run(40s);
  CHECK(horizon(other, writer).is_zero());
}

// Also seed 732921710. The new member has the region's recent writes, but the region lacks those of this side.
TEST_CASE_METHOD(History, "forgetting: a member starts between two partitions", "[backlog]") {
  Node& holder = wires.add(in_region("b"));
  Node& writer = wires.add(joining({&holder}, in_region("a")));
  run(15s);
  isolate(holder);
  erase_many(writer);
  run(30s);
  heal();
  const Hlc healed = Hlc::at(wires.wall(holder));
  REQUIRE(wires.run_until([&] { return closed_at(writer, holder.origin()) >= healed; }));
  wires.stall(writer, holder);
  wires.run(200ms);
  Node& young = wires.add(joining({&writer}, forgetful("a")));
  wires.cut(young, holder);
  run(1s);
  isolate(holder);
  REQUIRE(closed_at(holder, writer.origin()) < healed);
  run(40s);
  CHECK(young.store->stats().stubs == 3'000);
}

// Seed 933549479.
TEST_CASE_METHOD(History, "forgetting: a new member's slow clock keeps it from adopting watermarks",
                 "[backlog]") {
  Node& member = wires.add(small("a"));
  wires.add(joining({&member}, in_region("a")));
  Node& ended = wires.add(joining({&member}, in_region("a")));
  run(5s);
  for (int i = 0; i < 40; ++i) wires.erase(ended, std::to_string(i));
  wires.act(ended, [](Engine& engine, Now now) { engine.leave(now); });
  run(90s);
  wires.set(member, "too far ahead", "v");
  Node& slow = wires.add(joining({&member}, in_region("a")));
  slow.wall_offset = -60s;
  run(20s);
  REQUIRE(slow.engine->gauges().clock_is_wrong);
  for (int i = 0; i < 40; ++i) wires.erase(member, "later" + std::to_string(i));
  run(20s);
  REQUIRE(closed_at(slow, ended.origin()).is_zero());
  CHECK(horizon(member, ended).is_zero());
}

// Seed 497757652.
TEST_CASE_METHOD(History, "forgetting: a new peer has copied from a member that was far behind",
                 "[backlog]") {
  Node& member = wires.add(small("a"));
  const Hlc copied = Hlc::at(wires.wall(member));
  run(1s);
  for (int i = 0; i < 40; ++i) wires.erase(member, std::to_string(i));
  run(30s);
  Wires::Stranger& peer = wires.stranger(member);
  Hello hello = hello_of(wires, member);
  hello.began = wires.wall(member);
  wires.say(peer, hello);
  run(2s);
  for (int i = 0; i < 40; ++i) wires.erase(member, "later" + std::to_string(i));
  for (int second = 0; second < 20; ++second, run(1s))
    wires.say(peer, Digest{.watermarks = {{member.origin(), copied}}, .role = Role::member});
  CHECK(member.store->gc_horizons().empty());
}

// Seeds 1885, 1621 and 813781968. A new peer would adopt such a horizon, and the member would resync with it.
TEST_CASE_METHOD(History, "forgetting: no horizon passes the member's own watermark", "[backlog]") {
  Node& member = wires.add(small("a"));
  run(15s);
  Wires::Stranger& writer = wires.stranger(member);
  Hello hello = hello_of(wires, member);
  hello.region = "a";
  wires.say(writer, hello);
  // The writer's digests cover its erases, but no catch-up ends, and so no watermark arrives.
  crdt::Store source = store_of(hello.origin);
  for (int i = 0; i < 3'000; ++i) {
    const WallMs wall = wires.wall(member);
    const Stamp erase = source.erase(std::to_string(i), wall).stamp;
    member.store->apply({.meta = {source.hash(std::to_string(i)), erase, erase.hlc, 60'000, true}},
                        member.store->clock().admit(erase.hlc, wall).value(), {}, wall);
  }
  for (int second = 0; second < 20; ++second, run(1s))
    wires.say(writer, Digest{.watermarks = {{hello.origin, source.clock().last()}}});
  REQUIRE_FALSE(writer.hung_up);
  CHECK(member.store->gc_horizons().empty());
}

TEST_CASE_METHOD(History, "forgetting: an acknowledgement counts after 10 s, also on a lone member",
                 "[backlog]") {
  Node& writer = wires.add(small("a"));
  if (GENERATE(false, true)) wires.add(joining({&writer}, in_region("a")));
  run(15s);
  erase_many(writer);
  run(9s);
  CHECK(writer.store->gc_horizons().empty());
  run(5s);
  CHECK(reserve_of(writer) == 0);
}

TEST_CASE_METHOD(History, "forgetting: a full reserve gives up acknowledged stubs before older ones",
                 "[backlog]") {
  Node& member = wires.add(small("a", 30'000));
  Node& writer = wires.add(joining({&member}, in_region("a")));
  run(15s);
  wires.stall(member, writer);
  for (int i = 0; i < 100; ++i) wires.erase(member, std::to_string(i));
  for (int step = 0; step < 10; ++step, run(500ms))
    at_once(writer, 200, [&](int) { writer.store->erase(std::to_string(--erased), wires.wall(writer)); });
  CHECK_FALSE(horizon(member, writer).is_zero());
  CHECK(horizon(member, member).is_zero());
}

TEST_CASE_METHOD(History, "forgetting: only a settled listener without lists skips the delay in a flood",
                 "[backlog]") {
  const std::string kind = GENERATE("settled", "new", "relinked", "dialling", "with lists");
  CAPTURE(kind);
  Node& peer = wires.add(in_region("b", roomy()));
  Setup setup = joining({&peer}, in_region("a"));
  setup.store.reserve_bytes = std::size_t{8} << 20;
  if (kind == "with lists") setup.store.key_rules.add("session", crdt::KeyRule::session);
  Node& writer = wires.add(setup, kind == "dialling" ? only_dials : Wires::Listens::yes);
  run(kind == "new" ? 1s : 15s);
  if (kind == "relinked") wires.snap(writer, peer);
  for (int step = 0; step < 12; ++step, run(500ms))
    at_once(writer, 3'000,
            [&](int) { writer.store->set(std::to_string(erased++), "v", hour, wires.wall(writer)); });
  CHECK(writer.store->gc_horizons().empty() == (kind != "settled"));
}

}  // namespace
}  // namespace geolru::gossip
