// What a resync costs the values of kept keys, when a peer has forgotten writes.
#include "tests/gossip/small_stores.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;
using small_stores::Cluster;

namespace {

/// A member with room for 50 stubs and no reserve, which keeps the keys that begin with `kept`.
Setup keeping(const std::string& region, const std::string& kept = "session") {
  Setup setup = small_stores::small(region, 0);
  setup.store.key_rules.add(kept, geolru::crdt::KeyRule::none);
  return setup;
}

}  // namespace

TEST_CASE_METHOD(Cluster, "kept horizons: when both sides overflow, the idle values that both hold stay",
                 "[resync]") {
  auto& x = wires.add(keeping("eu"));
  auto& y = wires.add(joining({&x}, keeping("us")));
  settle(wires, x, y);
  write_values(x);
  wires.cut(x, y);
  // The stubs of sessions raise the kept horizons too, so each side announces all that it forgets.
  for (auto* node : {&x, &y})
    at_once(*node, 3'000,
            [&](int) { node->store->erase("session" + std::to_string(erased++), wires.wall(*node)); });
  run(2s);
  wires.heal();
  run(20s);
  REQUIRE(x.stats().resyncs != 0);
  REQUIRE(y.stats().resyncs != 0);
  CHECK(values_of(x) == 100);
  CHECK(values_of(y) == 100);
}

TEST_CASE_METHOD(Cluster, "kept horizons: a resync spares new sessions only if both have the same lists",
                 "[resync]") {
  const bool are_alike = GENERATE(true, false);
  CAPTURE(are_alike);
  auto& x = wires.add(keeping("eu"));
  auto& y = wires.add(joining({&x}, keeping("us", are_alike ? "session" : "lock")));
  settle(wires, x, y);
  wires.cut(x, y);
  for (const char* key : {"session new", "session ended", "row"}) wires.set(x, key, "v");
  run(1s);
  wires.erase(y, "session ended");
  run(1s);
  erase_many(y);
  wires.heal();
  run(20s);
  REQUIRE(y.stats().resyncs != 0);
  for (auto* node : {&x, &y}) {
    CHECK(wires.get(*node, "session new") == (are_alike ? "v" : "-"));
    CHECK(wires.get(*node, "session ended") == "-");
    CHECK(wires.get(*node, "row") == "-");
  }
}

TEST_CASE_METHOD(Cluster, "kept horizons: a tombstone is guarded unless a peer with the same lists marks it",
                 "[resync]") {
  const bool are_alike = GENERATE(true, false);
  auto& x = wires.add(keeping("eu"));
  auto& y = wires.add(joining({&x}, keeping("us", are_alike ? "session" : "lock")));
  settle(wires, x, y);
  for (const char* key : {"session", "page"}) wires.erase(y, key);
  run(1s);
  CHECK_FALSE(x.store->peek(x.store->hash("session")).value().meta.is_ordinary);
  CHECK(x.store->peek(x.store->hash("page")).value().meta.is_ordinary == are_alike);
}

TEST_CASE_METHOD(Cluster,
                 "kept horizons: a forgotten write above the watermark hides no write that it has beaten",
                 "[resync]") {
  Setup forgetful = keeping("eu");
  forgetful.store.stub_slots = 0;
  auto& x = wires.add(forgetful);
  auto& y = wires.add(joining({&x}, keeping("us")));
  settle(wires, x, y);
  wires.set(x, "row", "old");
  run(2s);
  wires.cut(x, y);
  wires.set(y, "session", "v");
  const Stamp overwrite = wires.set(x, "row", "new");
  run(1s);
  // The erase of a writer that then dies arrives without a watermark.
  const Hlc now = Hlc::at(wires.wall(x));
  const geolru::crdt::Meta erase{x.store->hash("row"), {now, Origin{77}}, now, 60'000, true, true};
  x.store->apply({.meta = erase}, x.store->clock().admit(now, wires.wall(x)).value(), {}, wires.wall(x));
  REQUIRE_FALSE(x.store->peek(erase.hash));
  wires.heal();
  run(20s);
  REQUIRE(closed_at(y, overwrite.origin) >= overwrite.hlc);
  CHECK(wires.get(y, "row") == "-");
  CHECK(closed_at(y, erase.stamp.origin).is_zero());
  for (auto* node : {&x, &y}) CHECK(wires.get(*node, "session") == "v");
  CHECK(streams(x, y));
}

TEST_CASE_METHOD(Cluster, "kept horizons: a forgotten write above the watermark costs no later value",
                 "[resync]") {
  Setup forgetful = keeping("eu");
  forgetful.store.stub_slots = 0;
  auto& x = wires.add(forgetful);
  auto& y = wires.add(joining({&x}, keeping("us")));
  settle(wires, x, y);
  wires.cut(x, y);
  const auto arrive = [&](geolru::crdt::Incoming write) {
    const Hlc now = Hlc::at(wires.wall(x));
    write.meta = {x.store->hash(write.key), {now, Origin{77}}, now, 60'000, !write.has_value, true};
    x.store->apply(write, x.store->clock().admit(now, wires.wall(x)).value(), {}, wires.wall(x));
    run(1s);
  };
  arrive({.key = "erased"});
  REQUIRE_FALSE(x.store->peek(x.store->hash("erased")));
  wires.set(y, "later", "v");
  run(1s);
  wires.set(x, "row", "beaten");
  run(1s);
  arrive({.has_value = true, .key = "row", .value = "winner"});
  wires.heal();
  run(20s);
  CHECK(wires.get(y, "later") == "v");
}

TEST_CASE_METHOD(Cluster, "kept horizons: a forgotten erase of a dead writer ends the row on all members",
                 "[resync]") {
  Setup forgetful = keeping("eu");
  forgetful.store.stub_slots = 0;
  auto& x = wires.add(forgetful);
  auto& y = wires.add(joining({&x}, keeping("us")));
  settle(wires, x, y);
  wires.set(y, "row", "old");
  run(2s);
  wires.cut(x, y);
  wires.set(x, "session of x", "v");
  wires.set(y, "session of y", "v");
  run(1s);
  const Hlc now = Hlc::at(wires.wall(x));
  const geolru::crdt::Meta erase{x.store->hash("row"), {now, Origin{77}}, now, 60'000, true, true};
  x.store->apply({.meta = erase}, x.store->clock().admit(now, wires.wall(x)).value(), {}, wires.wall(x));
  REQUIRE_FALSE(x.store->peek(erase.hash));
  wires.heal();
  run(40s);
  CHECK(wires.get(y, "row") == "-");
  CHECK(closed_at(y, erase.stamp.origin).is_zero());
  for (auto* node : {&x, &y}) {
    CHECK(wires.get(*node, "session of x") == "v");
    CHECK(wires.get(*node, "session of y") == "v");
  }
  CHECK(streams(x, y));
}

TEST_CASE_METHOD(Cluster, "kept horizons: a peer with other lists learns of every forgotten write",
                 "[resync]") {
  Setup forgetful = keeping("eu", "lock");
  forgetful.store.stub_slots = 0;
  auto& x = wires.add(forgetful);
  auto& y = wires.add(joining({&x}, keeping("us")));
  settle(wires, x, y);
  wires.set(x, "session", "v");
  run(2s);
  wires.cut(x, y);
  // The logout of a writer that then dies arrives without a watermark.
  const Hlc now = Hlc::at(wires.wall(x));
  const geolru::crdt::Meta erase{x.store->hash("session"), {now, Origin{77}}, now, 60'000, true, true};
  x.store->apply({.meta = erase}, x.store->clock().admit(now, wires.wall(x)).value(), {}, wires.wall(x));
  REQUIRE_FALSE(x.store->peek(erase.hash));
  wires.heal();
  run(20s);
  CHECK(wires.get(y, "session") == "-");
}

// Seed 722360419.
TEST_CASE_METHOD(Cluster,
                 "kept horizons: a peer with other lists gets no session confirmed below a hidden horizon",
                 "[resync]") {
  Setup forgetful = keeping("eu");
  forgetful.store.stub_slots = 0;
  auto& x = wires.add(forgetful);
  auto& y = wires.add(joining({&x}, keeping("us", "lock")));
  settle(wires, x, y);
  wires.set(x, "session", "v");
  run(2s);
  wires.cut(x, y);
  // The writer may also have logged the session out, and y's new watermark would cover that.
  const Hlc now = Hlc::at(wires.wall(x));
  const geolru::crdt::Meta erase{x.store->hash("row"), {now, Origin{77}}, now, 60'000, true, true};
  x.store->apply({.meta = erase}, x.store->clock().admit(now, wires.wall(x)).value(), {}, wires.wall(x));
  wires.heal();
  run(20s);
  REQUIRE(closed_at(y, Origin{77}) >= now);
  CHECK(wires.get(y, "session") == "-");
}

TEST_CASE("kept horizons: a member of protocol 13 is told no alias, and gets a watermark for one",
          "[resync]") {
  Wires wires;
  Setup forgetful = keeping("eu");
  forgetful.store.stub_slots = 0;
  auto& node = wires.add(forgetful);
  wires.run(1s);
  const Hlc now = Hlc::at(wires.wall(node) - 500ms);
  const geolru::crdt::Meta erase{node.store->hash("row"), {now, Origin{55}}, now, 60'000, true, true};
  node.store->apply({.meta = erase}, node.store->clock().admit(now, wires.wall(node)).value(), {},
                    wires.wall(node));
  auto& peer = wires.stranger(node);
  Hello hello = hello_of(wires, node);
  hello.version = GENERATE(13U, 14U);
  hello.key_rules = forgetful.store.key_rules.fingerprint();
  const bool is_old = hello.version == 13;
  wires.say(peer, hello);
  wires.say(peer, Digest{.gc_horizons = {{alias_of(node.origin()), now}}});
  wires.run(1s);
  CHECK(heard(peer, [&](const Received& message) {
    const auto* const digest = std::get_if<Digest>(&message);
    return digest != nullptr &&
           digest->gc_horizons == Stamps{{is_old ? Origin{55} : alias_of(Origin{55}), now}};
  }));
  CHECK((closed_at(node, alias_of(node.origin())) == now) == is_old);
}

TEST_CASE("kept horizons: a member of protocol 13 does not count as keeping the same keys", "[resync]") {
  Wires wires;
  auto& node = wires.add();
  auto& peer = wires.stranger(node);
  Hello hello = hello_of(wires, node);
  hello.version = GENERATE(13U, 14U);
  wires.say(peer, hello);
  const Hlc now = Hlc::at(wires.wall(node));
  const geolru::crdt::Meta marked{node.store->hash("page"), {now, hello.origin}, now, 60'000, true, true};
  wires.say(peer, Records{.early = true, .records = {{.meta = marked, .block = {}}}});
  CHECK(node.store->peek(marked.hash).value().meta.is_ordinary == (hello.version == 14));
}
