// Nodes of every protocol version that is spoken are met as they were recorded.
#include "tests/gossip/helpers.hpp"
#include "tests/gossip/wire/recorded.hpp"
#include "tests/gossip/wire/samples.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;

TEST_CASE("versions: a node lets in a peer of each version, and understands each message it says",
          "[handshake]") {
  const Hello sample = samples::hello();
  Setup setup;
  setup.engine.cluster = sample.cluster;
  setup.store.max_ttl = sample.max_ttl;
  setup.store.max_drift = sample.max_drift;
  setup.store.hash_seed = samples::hash_seed;
  for (std::uint32_t version = protocol_version_lowest; version <= protocol_version; ++version) {
    const auto frames = recorded(version);
    REQUIRE(frames.at(0).kind == "hello");
    for (const Recorded& frame : std::span{frames}.subspan(1)) {
      // One of each has a key's hash as another cluster computes it.
      if (frame.kind == "claim" || frame.kind == "decideRequest") continue;
      INFO("protocol version " << version << ", " << frame.kind);
      Wires wires;
      auto& node = wires.add(setup);
      node.wall_offset = -wires.steady.time_since_epoch();  // the time of the recorded stamps
      auto& peer = wires.stranger(node);
      wires.say_bytes(peer, frames[0].payload());
      REQUIRE(node.engine->established(peer.link));
      wires.say_bytes(peer, frame.payload());
      // Some come out of turn, after nothing but a greeting.
      INFO(node.logs.back().text);
      CHECK(node.stats().rejected_out_of_turn == node.stats().rejected_frames);
      CHECK(node.stats().skipped_messages + node.stats().skipped_fields == 0);
    }
  }
}

TEST_CASE("flush: a member that may be older prevents it, also once its region is absent", "[tags]") {
  const bool is_known = GENERATE(false, true);
  Wires wires;
  auto& node = wires.add();
  auto& far = wires.add(in_region("far", joining({&node})));
  settle(wires, node, far);
  const auto may_flush = [&] { return node.member().may_flush(wires.now(node)); };
  CHECK(may_flush());
  auto& relay = wires.stranger(node);
  wires.say(relay, hello_of(wires, node));
  Member member{.origin = Origin{78}, .stamp = Hlc::at(wires.wall(node)), .lifetime = 60s, .region = "far"};
  wires.say(relay, Members{.members = {member}});
  member.version = protocol_version;
  if (is_known) wires.say(relay, Members{.members = {member}});
  CHECK(may_flush() == is_known);
  wires.add(joining({&node}));
  for (const auto& each : wires.nodes()) wires.cut(*each, far);
  wires.run(6min);
  CHECK(may_flush() == is_known);
  wires.run(1s);
  CHECK(node.logged("because the absent region \"far\"") == !is_known);
}

TEST_CASE("flush: it counts as forgotten only beside an older member, whose stream it ends", "[tags]") {
  const bool is_older = GENERATE(false, true), links_first = GENERATE(false, true);
  Wires wires;
  auto& node = wires.add();
  const auto flush = [&] {
    node.store->erase_tag(geolru::crdt::database_zero, wires.wall(node));
    wires.act(node, [](Engine& engine, Now now) { engine.wake(now); });
  };
  if (!links_first) flush();
  auto& peer = wires.stranger(node);
  Hello hello = hello_of(wires, node);
  if (is_older) hello.version = protocol_version_of_flushes - 1;
  wires.say(peer, hello);
  wires.say(peer, Digest{.request = Request::catch_up});
  if (links_first) flush();
  CHECK(node.member().may_flush(wires.now(node)) == (!is_older || links_first));
  CHECK(node.store->gc_horizons().empty() == !is_older);
  CHECK(peer.hung_up == (is_older && links_first));
  CHECK(takes_ask(peer, Request::stopped) == (is_older && !links_first));
}
