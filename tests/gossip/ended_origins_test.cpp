// tests/gossip/ended_origins_test.cpp – what a cluster keeps of the processes that have left it.
#include "tests/gossip/regions.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

TEST_CASE("ended origins: all regions forget one whose goodbye says that it never wrote", "[stream]") {
  const bool writes = GENERATE(false, true);
  TwoRegions cluster{2, 5ms};
  Wires& wires = cluster.wires;
  Wires::Node& worker = *cluster.eu[1];
  if (writes) wires.set(worker, "key", "value");
  wires.act(worker, [](Engine& engine, Now now) { engine.leave(now); });
  wires.run(10s);
  for (const auto& node : wires.nodes()) {
    if (node.get() == &worker) continue;
    CHECK(crdt::find_stamp(node->engine->watermarks(), worker.origin()).is_zero() != writes);
    CHECK(node->engine->health(wires.now(*node)).caught_up);
    const std::uint64_t catch_ups = node->stats().catch_ups;
    wires.run(10s);
    CHECK(node->stats().catch_ups == catch_ups);
  }
}

TEST_CASE("ended origins: a peer that pushes for a forgotten one is told that nothing is missing",
          "[stream]") {
  Wires wires;
  auto& node = wires.add();
  Wires::Stranger& peer = wires.stranger(node);
  wires.say(peer, hello_of(wires, node));
  const Origin ended{77};
  const Hlc last = Hlc::at(wires.wall(node));
  wires.say(peer, Members{.members = {{.origin = ended,
                                       .stamp = last,
                                       .lifetime = 60s,
                                       .left = true,
                                       .region = "r",
                                       .never_wrote = true}}});
  wires.say(peer, Digest{.watermarks = {{ended, last}}, .begins = 1});
  wires.say(peer, Heartbeat{.stream = 1, .complete = true});
  wires.say(peer, Digest{.request = Request::report});
  CHECK(crdt::find_stamp(node.engine->watermarks(), ended).is_zero());
  CHECK(heard(peer, [&](const Received& message) {
    const auto* digest = std::get_if<Digest>(&message);
    return digest != nullptr && crdt::find_stamp(digest->watermarks, ended) == last;
  }));
}

}  // namespace
}  // namespace geolru::gossip
