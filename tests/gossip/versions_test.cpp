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
