// tests/gossip/invalidation_test.cpp – a write takes effect in bounded time: at a node that catches up, behind a frozen
// ingress, and when its writer exits at once.
#include "gossip/replication/streams/catch_up_window.hpp"
#include "tests/gossip/regions.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;

namespace {

template <typename Message>
std::vector<Message> messages_in(const std::vector<Frame>& frames) {
  std::vector<Message> found;
  for (const Frame& frame : frames) {
    const Received message = decoded(frame);
    if (const auto* one = std::get_if<Message>(&message)) found.push_back(*one);
  }
  return found;
}

void leave(Wires& wires, Wires::Node& node) {
  wires.act(node, [](Engine& engine, Now now) { engine.leave(now); });
}

}  // namespace

TEST_CASE("early changes: a peer that has not asked to be caught up hears of writes", "[stream]") {
  Wires wires;
  auto& node = wires.add();
  auto& peer = wires.stranger(node);
  wires.say(peer, hello_of(wires, node));
  wires.erase(node, "key");
  wires.run(500ms);
  const auto records = messages_in<ReceivedRecords>(peer.heard);
  REQUIRE(records.size() == 1);
  for (const ReceivedRecords& each : records) {
    CHECK(each.early);
    CHECK(each.records.at(0).meta.hash == node.store->hash("key"));
  }
}

TEST_CASE("early changes: one that is too far ahead is skipped, and no stream is refused", "[stream]") {
  Wires wires;
  auto& node = wires.add();
  auto& peer = wires.stranger(node);
  wires.say(peer, hello_of(wires, node));
  auto theirs = store_of(Origin{77});
  theirs.set("now", "v", hour, wires.wall(node));
  theirs.set("ahead", "v", hour, wires.wall(node) + 5s);
  wires.say(peer, Records{.early = true,
                          .records = {*theirs.peek(theirs.hash("now")), *theirs.peek(theirs.hash("ahead"))}});
  CHECK(wires.get(node, "now") == "v");
  CHECK(wires.get(node, "ahead") == "-");
  CHECK(messages_in<Refused>(peer.heard).empty());
  CHECK(closed_at(node, Origin{77}).is_zero());
}

TEST_CASE("pacing: a catch-up waits for receipts", "[stream]") {
  Wires wires;
  auto& node = wires.add(roomy());
  fill(wires, node);
  auto& peer = wires.stranger(node);
  wires.say(peer, hello_of(wires, node));
  wires.say(peer, Digest{.request = Request::catch_up});
  wires.run(1s);
  CHECK(node.stats().values_out == 2);
  for (int i = 0; i < 30; ++i) {
    wires.say(peer, Receipt{node.stats().bytes_out});
    wires.run(10ms);
  }
  CHECK(node.stats().values_out == 30);
}

TEST_CASE("pacing: the window fills a link of any bandwidth, and queues about half a second at most",
          "[stream]") {
  const std::size_t bytes_per_ms = GENERATE(100U, 2'000U, 100'000U);
  const Ms round_trip{GENERATE(1, 40, 300)};
  CatchUpWindow window;
  std::deque<std::pair<SteadyMs, std::uint64_t>> receipts;
  std::uint64_t sent = 100, read = 0, read_by_half_time = 0;
  for (SteadyMs now{}; now < SteadyMs{20s}; now += 1ms) {
    for (; !receipts.empty() && receipts.front().first <= now; receipts.pop_front())
      window.on_receipt(now, receipts.front().second);
    const Now at{now, WallMs{now.time_since_epoch()}};
    while (window.is_open(at)) {
      sent += window.frame_bytes();
      window.on_sent(window.frame_bytes());
      window.on_receipt_requested(at, sent);
    }
    read = std::min(sent, read + bytes_per_ms);
    receipts.emplace_back(now + round_trip, read);
    if (now == SteadyMs{10s}) read_by_half_time = read;
  }
  CAPTURE(bytes_per_ms, round_trip.count());
  CHECK((read - read_by_half_time) / 10'000 >= bytes_per_ms * 9 / 10);
  CHECK((sent - read) / bytes_per_ms < 600);
}

TEST_CASE("hedging: a frozen ingress delays a write by less than a second", "[topology]") {
  TwoRegions cluster{3, Ms{GENERATE(1, 20, 40)}};
  Wires& wires = cluster.wires;
  auto& writer = *cluster.eu[1];
  auto& frozen = cluster.ingress_of(writer);
  wires.run(Ms{GENERATE(0, 70, 140)});
  for (const auto& other : wires.nodes()) {
    wires.stall(frozen, *other);
    wires.stall(*other, frozen);
  }
  wires.set(writer, "key", "new");
  wires.run(1s);
  for (auto* node : cluster.us) CHECK((wires.get(*node, "key") == "new") == (node != &frozen));
}

TEST_CASE("hedging: an ingress that answers is not doubled", "[topology]") {
  TwoRegions cluster{3, Ms{GENERATE(1, 150)}};
  auto& writer = *cluster.eu[1];
  const std::uint64_t before = writer.stats().ingress_hedges;
  for (int i = 0; i < 100; ++i) {
    cluster.wires.set(writer, "key", "v");
    cluster.wires.run(Ms{i * 7});
  }
  CHECK(writer.stats().ingress_hedges == before);
}

TEST_CASE("leaving: a job that starts, erases and leaves delivers the erase to every node", "[leave]") {
  TwoRegions cluster{3, 10ms};
  Wires& wires = cluster.wires;
  wires.set(*cluster.eu[0], "key", "old");
  wires.run(1s);
  const auto listens = GENERATE(Wires::Listens::no, Wires::Listens::yes);
  auto& job = wires.add(joining({cluster.eu[0]}, in_region(GENERATE("eu", "elsewhere"))), listens);
  wires.run(Ms{GENERATE(0, 45, 150)});
  const Stamp erased = wires.erase(job, "key");
  leave(wires, job);
  CHECK(wires.run_until([&] { return job.engine->gone(); }, 500ms));
  wires.run(50ms);
  for (const auto& node : wires.nodes()) {
    CHECK(wires.get(*node, "key") == "-");
    CHECK(node->engine->has_applied(wires.now(*node), erased));
  }
  CHECK(job.stats().writes_unsent_at_close == 0);
}

TEST_CASE("leaving: writes that nobody acknowledges are counted and logged", "[leave]") {
  TwoRegions cluster{1};
  Wires& wires = cluster.wires;
  auto& node = *cluster.us[0];
  wires.erase(node, "delivered");
  wires.run(2s);
  if (GENERATE(true, false)) {
    cluster.isolate(node);
  } else {
    wires.stall(node, *cluster.eu[0]);
  }
  wires.erase(node, "first");
  wires.erase(node, "second");
  leave(wires, node);
  wires.run(800ms);
  CHECK_FALSE(node.engine->gone());
  wires.run(150ms);
  CHECK(node.engine->gone());
  CHECK(node.stats().writes_unsent_at_close == 2);
  CHECK(node.logged("closing with 2 writes"));
}

TEST_CASE("leaving: a node goes at once if it has no writes, or nobody to send them to", "[leave]") {
  Wires wires;
  auto& lone = wires.add();
  auto& reader = wires.add({.engine = {.seeds = {"10.9.9.9:7400"}}});
  wires.erase(lone, "key");
  for (auto* node : {&lone, &reader}) {
    leave(wires, *node);
    CHECK(node->engine->gone());
    CHECK(node->stats().writes_unsent_at_close == 0);
  }
}

TEST_CASE("watermark requests: a write is known to be applied after one round trip to its writer",
          "[stream]") {
  TwoRegions cluster{3, 5ms};
  Wires& wires = cluster.wires;
  auto& writer = *cluster.eu[1];
  for (const auto& reader : wires.nodes()) {
    if (reader.get() == &writer) continue;
    const bool is_relayed = !streams_to(writer, *reader);
    const Stamp write = wires.set(writer, "key", std::to_string(reader->index));
    CHECK_FALSE(reader->engine->has_applied(wires.now(*reader), write));
    wires.wait(*reader, {write, Wait::Goal::applied, {}, 1s});
    wires.run(wires.latency * (is_relayed ? 4 : 2));
    CHECK(reader->engine->has_applied(wires.now(*reader), write));
    CHECK(wires.get(*reader, "key") == std::to_string(reader->index));
  }
}
