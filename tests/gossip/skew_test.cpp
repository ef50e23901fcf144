#include "gossip/core/skew.hpp"

#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;

namespace {

Offset exactly(int ms) { return {Ms{ms}, Ms{ms}}; }

/// Three nodes of one region; the clock of the last is off.
struct Trio {
  Wires wires;
  Wires::Node& a = wires.add();
  Wires::Node& b = wires.add(joining({&a}));
  Wires::Node& off = wires.add(joining({&a, &b}));

  explicit Trio(Ms offset) {
    off.wall_offset = offset;
    wires.run(5s);
  }
  [[nodiscard]] std::uint64_t refusals() const {
    return a.stats().refused_stamps + b.stats().refused_stamps + off.stats().refused_stamps;
  }
};

/// A node, and peers whose clocks the test tells.
struct ToldClocks {
  Wires wires;
  Wires::Node& node = wires.add();
  std::vector<Wires::Stranger*> links;

  explicit ToldClocks(const std::vector<Origin>& peers) {
    for (const Origin peer : peers) link(peer);
  }
  void link(Origin peer) {
    links.push_back(&wires.stranger(node));
    wires.say(*links.back(), hello_of(wires, node, peer));
  }
  void say(const Heartbeat& close) {
    for (Wires::Stranger* each : links) wires.say(*each, close);
  }
  /// All peers' clocks are so far ahead, by an answer to what the node said that long ago.
  void answer(Ms ahead, Ms round_trip = 0ms) {
    const auto ping = static_cast<std::uint64_t>(wires.steady.time_since_epoch().count());
    wires.run(round_trip);
    say({.wall = wires.wall(node) + ahead, .ping = 1, .pong = ping});
    wires.run(1s);
  }
};

}  // namespace

// Swarm seed 44796: a node was frozen for ten seconds, and then read an answer from the middle of that time.
TEST_CASE("skew: a round trip vouches for no time that a later message excludes", "[skew]") {
  const SteadyMs now{1'000s};
  const WallMs ours{2'000s};
  PeerClock clock;
  const auto vouches_for = [&](Ms ahead) {
    return peer_median({clock.offset(now, ours).value()}).vouches_for(ahead, 250ms);
  };
  clock.measured(ours + 5s, now, 40ms);
  clock.heard(ours + 1s, now);  // It may just have been slow.
  CHECK(vouches_for(5s));
  clock.heard(ours + 10s, now);
  CHECK_FALSE(vouches_for(5s));
  clock.measured(ours + 10s, now, 40ms);
  CHECK(vouches_for(10s));
}

TEST_CASE("skew: the median is one clock's among many, and says nothing against one other", "[skew]") {
  CHECK(median_offset({}) == exactly(0));
  CHECK(median_offset({exactly(500)}) == Offset{Ms{0}, Ms{500}});
  CHECK(median_offset({exactly(-500)}) == Offset{Ms{-500}, Ms{0}});
  CHECK(median_offset({exactly(500), exactly(510)}) == exactly(500));
  CHECK(median_offset({exactly(500), exactly(1)}) == exactly(1));
  CHECK(median_offset({exactly(500), exactly(500), exactly(0)}) == Offset{Ms{0}, Ms{500}});
  CHECK(median_offset({exactly(9), exactly(-9'000), exactly(9'000), exactly(7)}) == exactly(7));
  // Messages under way for long say little.
  CHECK(median_offset({{Ms{-300}, Ms{900}}, {Ms{-200}, Ms{700}}}) == Offset{Ms{-200}, Ms{700}});
}

TEST_CASE("skew: a clock that is a little off is nobody's business", "[skew]") {
  for (const int off : {-240, 0, 240}) {
    Trio trio{Ms{off}};
    for (const auto& node : trio.wires.nodes()) {
      CHECK_FALSE(node->engine->gauges().clock_is_wrong);
      CHECK(node->stats().clock_outlier_times == 0);
    }
    CHECK(trio.off.engine->gauges().clock_offset >= Ms{-off} - 2ms);
    CHECK(trio.off.engine->gauges().clock_offset <= Ms{-off} + 2ms);
    CHECK(std::chrono::abs(trio.a.engine->gauges().clock_offset - Ms{off} / 2) <= 2ms);  // of 0 and that
    trio.wires.set(trio.off, "k", "v");
    trio.wires.run(10ms);
    CHECK(trio.wires.get(trio.a, "k") == "v");
  }
}

// Swarm seed 1005690: links of 20 kB/s whose queues held closes for longer than a minute.
TEST_CASE("skew: what was under way for minutes bounds an offset no closer than it did", "[skew]") {
  ToldClocks clocks{{Origin{77}, Origin{78}}};
  Wires& wires = clocks.wires;
  const Wires::Node& node = clocks.node;
  const auto slow = [&](Ms there, Ms back) {
    const auto ping = static_cast<std::uint64_t>(wires.steady.time_since_epoch().count());
    const auto stays = [&](Ms time) {
      for (const SteadyMs end = wires.steady + time; wires.steady < end; wires.run(1s))
        clocks.say({.wall = wires.wall(node)});
    };
    stays(there);
    const WallMs wall = wires.wall(node);
    stays(back);
    clocks.say({.wall = wall, .ping = 1, .pong = ping});
    wires.run(1s);
  };
  slow(10s, 70s);
  CHECK(node.engine->gauges().clock_offset == -30s);  // right in the middle between -70 s and 10 s
  CHECK_FALSE(node.engine->gauges().clock_is_wrong);
  slow(70s, 10s);
  CHECK(node.engine->gauges().clock_offset == 30s);
  CHECK_FALSE(node.engine->gauges().clock_is_wrong);
}

// Swarm seed 2321417860: a virtual machine is paused for ten seconds, and its steady clock with it.
TEST_CASE("skew: an answer that was held for longer than it took tells no round trip", "[skew]") {
  for (const std::uint32_t held : {999u, 1'000u, 1'002u, 1'003u, 0xffffffffu}) {
    Wires wires;
    Wires::Node& node = wires.add();
    auto& stranger = wires.stranger(node);
    wires.say(stranger, hello_of(wires, node, Origin{77}));
    const auto answer = [&](Ms ahead, std::uint32_t held_ms) {
      const auto ping = static_cast<std::uint64_t>(wires.steady.time_since_epoch().count());
      wires.run(1s);
      wires.say(stranger,
                Heartbeat{.wall = wires.wall(node) + ahead, .ping = 1, .pong = ping, .held_ms = held_ms});
    };
    answer(0ms, 990);
    CHECK(node.engine->peers_clock(wires.now(node)).low == Offset{0ms, 10ms});
    answer(60s, held);
    const PeerMedian seen = node.engine->peers_clock(wires.now(node));
    CHECK(seen.peers == (held <= 1'002 ? 1 : 0));
    CHECK(node.engine->members(wires.now(node)).back().round_trip <= 10ms);
  }
}

TEST_CASE("skew: a peer with two links has one clock", "[skew]") {
  ToldClocks clocks{{Origin{77}, Origin{77}}};
  Wires& wires = clocks.wires;
  const Wires::Node& node = clocks.node;
  clocks.answer(780ms);
  CHECK_FALSE(node.engine->gauges().clock_is_wrong);  // Of two neither can tell.
  CHECK(node.engine->peers_clock(wires.now(node)).peers == 1);
  CHECK(node.engine->gauges().clocks_apart == 1);
  clocks.link(Origin{78});
  clocks.answer(780ms);
  CHECK(node.engine->gauges().clock_is_wrong);
}

TEST_CASE("skew: a node whose clock is wrong serves, listens and sends nothing", "[skew]") {
  for (const int off : {-10'000, -499, 499, 10'000}) {
    INFO("off by " << off << " ms");
    Trio trio{Ms{off}};
    CHECK(trio.off.engine->gauges().clock_is_wrong);
    CHECK(trio.off.stats().clock_outlier_times == 1);
    CHECK(trio.off.logged("the clock is right"));
    CHECK_FALSE(trio.a.engine->gauges().clock_is_wrong);
    CHECK_FALSE(trio.b.engine->gauges().clock_is_wrong);
    trio.wires.set(trio.off, "own", "v");
    trio.wires.set(trio.a, "theirs", "v");
    trio.wires.run(2s);
    CHECK(trio.wires.get(trio.off, "own") == "v");
    CHECK(trio.wires.get(trio.a, "own") == "-");
    CHECK(trio.wires.get(trio.b, "own") == "-");
    if (off > -499) CHECK(trio.wires.get(trio.off, "theirs") == "v");
  }
}

TEST_CASE("skew: a clock at the edge of the drift makes no honest node refuse another", "[skew]") {
  for (const Ms between : {Ms{-20}, Ms{20}}) {
    Trio trio{499ms};
    trio.b.wall_offset = between;
    trio.wires.run(1s);
    const auto before = trio.refusals();
    for (int i = 0; i < 200; ++i) {
      trio.wires.set(i % 2 == 0 ? trio.a : trio.b, "k" + std::to_string(i), "v");
      trio.wires.set(trio.off, "off" + std::to_string(i), "v");
      trio.wires.run(10ms);
    }
    CHECK(trio.refusals() == before);
    CHECK(trio.wires.get(trio.b, "k198") == "v");
    CHECK(trio.wires.get(trio.a, "k199") == "v");
    CHECK_FALSE(trio.a.engine->gauges().clock_is_wrong);
    CHECK_FALSE(trio.b.engine->gauges().clock_is_wrong);
  }
}

TEST_CASE("skew: after a lead of over 10 s the node begins from nothing, and its wrong writes are gone",
          "[skew]") {
  Trio trio{13s};
  trio.wires.set(trio.a, "contested", "honest");
  trio.wires.set(trio.off, "contested", "from the future");
  trio.wires.set(trio.off, "own", "v");
  trio.wires.run(1s);
  CHECK(trio.wires.get(trio.off, "contested") == "from the future");
  const Origin before = trio.off.origin();
  trio.off.wall_offset = 0ms;
  CHECK(trio.wires.run_until([&] { return !trio.off.engine->gauges().clock_is_wrong; }, 10s));
  CHECK(trio.off.origin() != before);
  CHECK(trio.wires.run_until([&] { return trio.wires.get(trio.off, "contested") == "honest"; }, 5s));
  CHECK(trio.wires.get(trio.off, "own") == "-");
  trio.wires.set(trio.off, "new", "v");
  CHECK(trio.wires.run_until([&] { return trio.wires.get(trio.a, "new") == "v"; }, 2s));
  CHECK(trio.wires.get(trio.b, "contested") == "honest");
}

TEST_CASE("skew: a node that was outvoted keeps what it holds, and sends what it held back", "[skew]") {
  Trio trio{0ms};
  trio.wires.set(trio.off, "before", "v");
  trio.wires.run(1s);
  // The clocks of the two others are wrong; the one that is right is the outlier.
  trio.a.wall_offset = trio.b.wall_offset = -10s;
  REQUIRE(trio.wires.run_until([&] { return trio.off.engine->gauges().clock_is_wrong; }, 30s));
  trio.wires.set(trio.off, "meanwhile", "v");
  trio.wires.run(1s);
  CHECK(trio.wires.get(trio.a, "meanwhile") == "-");
  const Origin origin = trio.off.origin();
  trio.a.wall_offset = trio.b.wall_offset = 0ms;
  CHECK(trio.wires.run_until([&] { return !trio.off.engine->gauges().clock_is_wrong; }, 10s));
  CHECK(trio.off.origin() == origin);
  CHECK(trio.off.stats().lives_from_nothing == 0);
  CHECK(trio.wires.get(trio.off, "before") == "v");
  CHECK(trio.wires.run_until([&] { return trio.wires.get(trio.a, "meanwhile") == "v"; }, 5s));
}

// Swarm seed 95453: the last writes before it fell silent were above its last close, and forgotten where they went.
TEST_CASE("skew: a node that falls silent holds all that it wrote, and resyncs with nobody for it",
          "[skew]") {
  Setup forgetful;
  forgetful.store.stub_slots = 0;
  forgetful.store.stub_age_min = Ms{0};
  forgetful.store.capacity_entries = 4;
  Wires wires;
  auto& a = wires.add(forgetful);
  auto& b = wires.add(joining({&a}, forgetful));
  auto& off = wires.add(joining({&a, &b}));
  wires.run(5s);
  off.wall_offset = -10s;
  int writes = 0;
  while (!off.engine->gauges().clock_is_wrong) {
    wires.set(off, "k" + std::to_string(++writes), "v");
    wires.run(1ms);
    REQUIRE(writes < 10'000);
  }
  // Peers stream to no node whose closes lie below their floors.
  CHECK(closed_at(off, off.origin()) >= a.store->newest(off.origin()));
  for (int i = 0; i < 20; ++i) wires.set(a, "later" + std::to_string(i), "v");
  wires.run(20s);
  const auto before = a.stats().resyncs + b.stats().resyncs;
  wires.run(20s);
  CHECK(a.stats().resyncs + b.stats().resyncs == before);
  CHECK(off.engine->gauges().clock_is_wrong);
}

// The same seed: by half of a long round trip its clock seemed to be off by more than half the drift for ever.
TEST_CASE("skew: a clock is right again where no round trip shows it wrong, however long ways differ",
          "[skew]") {
  ToldClocks clocks{{Origin{77}, Origin{78}}};
  clocks.answer(3s, 10ms);
  REQUIRE(clocks.node.engine->gauges().clock_is_wrong);
  for (int i = 0; i < 4; ++i) clocks.answer(0ms, 600ms);
  CHECK_FALSE(clocks.node.engine->gauges().clock_is_wrong);
  for (int i = 0; i < 4; ++i) clocks.answer(260ms, 10ms);
  CHECK(clocks.node.engine->gauges().clock_is_wrong);
  for (int i = 0; i < 4; ++i) clocks.answer(260ms, 10ms);
  CHECK(clocks.node.engine->gauges().clock_is_wrong);
}

TEST_CASE("skew: an outlier sends no stamp of its own that is later than its last before", "[skew]") {
  Trio trio{0ms};
  trio.wires.run(5s);
  trio.off.wall_offset = 400ms;
  trio.wires.run(2s);
  REQUIRE(trio.off.engine->gauges().clock_is_wrong);
  const Hlc last = closed_at(trio.a, trio.off.origin());
  const auto before = trio.wires.arrivals.size();
  trio.wires.set(trio.off, "k", "v");
  trio.wires.expedite(trio.off);
  trio.wires.snap(trio.off, trio.a);
  trio.wires.run(hour / 2);  // long enough for its membership register to be written anew
  trio.wires.act(trio.off, [](Engine& engine, Now now) { engine.leave(now); });
  trio.wires.run(1s);
  const auto is_late = [&](Origin origin, Hlc stamp) { return origin == trio.off.origin() && stamp > last; };
  for (std::size_t i = before; i < trio.wires.arrivals.size(); ++i) {
    const Wires::Arrival& arrival = trio.wires.arrivals[i];
    if (arrival.from != trio.off.index) continue;
    const Received message = decoded(arrival.frame);
    if (const auto* hello = std::get_if<Hello>(&message))
      CHECK_FALSE(is_late(hello->origin, hello->member_stamp));
    if (const auto* members = std::get_if<Members>(&message)) {
      for (const Member& member : members->members) CHECK_FALSE(is_late(member.origin, member.stamp));
    }
    if (const auto* close = std::get_if<Heartbeat>(&message)) {
      for (const auto& [origin, stamp] : close->watermarks) CHECK_FALSE(is_late(origin, stamp));
    }
    if (const auto* digest = std::get_if<Digest>(&message)) {
      for (const auto& [origin, stamp] : digest->watermarks) CHECK_FALSE(is_late(origin, stamp));
    }
    CHECK_FALSE(std::holds_alternative<ReceivedRecords>(message));
  }
}

TEST_CASE("apart: two clocks apart cost nothing, say so, and the writes come when their time comes",
          "[skew]") {
  for (const Ms ahead : {700ms, 3'000ms}) {
    Wires wires;
    auto& a = wires.add(roomy());
    auto& b = wires.add(joining({&a}, roomy()));
    settle(wires, a, b);
    a.wall_offset = ahead;
    wires.run(3s);
    for (int i = 0; i < 200; ++i) wires.set(a, "k" + std::to_string(i), std::string(10'000, 'x'));
    const auto values = a.stats().values_out;
    wires.run(ahead - 550ms);
    CHECK(wires.get(b, "k0") == "-");
    CHECK(a.engine->members(wires.now(a)).at(a.origin() < b.origin() ? 1 : 0).held_back > 0);
    wires.run(100ms);
    CHECK(wires.get(b, "k199") == std::string(10'000, 'x'));
    wires.run(60s);
    CHECK(a.stats().values_out - values == 200);  // each once
    CHECK(a.stats().catch_ups + b.stats().catch_ups <= 4);
    CHECK(b.stats().refused_stamps == 0);
    for (const Wires::Node* node : {&a, &b}) {
      CHECK_FALSE(node->engine->gauges().clock_is_wrong);
      CHECK(node->engine->gauges().clocks_apart == 1);
      CHECK(node->logged("writes from"));
      const auto lines = std::ranges::count_if(
          node->logs, [](const Log& log) { return log.text.find("writes from") != std::string::npos; });
      CHECK(lines <= 2);  // once a minute
      CHECK(std::chrono::abs(node->engine->gauges().clock_offset + (node == &a ? ahead : -ahead)) <= 2ms);
    }
    // Everything that is admissible by now is closed, and the rest is counted as time passes; but not where the clocks are
    // so far apart that one side forgets what lives on the other.
    CHECK((closed_at(b, a.origin()).ms() >= wires.wall(b) + 500ms - 300ms) == (ahead <= 1s));
    // A key that is overwritten all the time comes all the same.
    for (int i = 0; i < 100; ++i) {
      wires.set(a, "hot", std::to_string(i));
      wires.run(100ms);
    }
    CHECK(wires.get(b, "hot") != "-");
    if (ahead <= 1s) CHECK(closed_at(b, a.origin()).ms() + ahead >= wires.wall(b));
  }
}

// Swarm seed 30000825: each holds back its close with the writes that the other would have refused, and with it the time.
TEST_CASE("apart: two clocks that are moved together while both write find each other again", "[skew]") {
  for (const Ms by : {Ms{10'000}, Ms{3'600'000}}) {
    Wires wires;
    auto& a = wires.add();
    auto& b = wires.add(joining({&a}));
    wires.run(5s);
    const auto write_for = [&](Ms time) {
      for (const SteadyMs end = wires.steady + time; wires.steady < end; wires.run(20ms)) {
        wires.set(a, "of a", "1");
        wires.set(b, "of b", "1");
      }
    };
    write_for(1s);
    a.wall_offset = b.wall_offset = by;
    write_for(6s);
    CHECK(a.engine->gauges().clocks_apart == 0);
    CHECK(b.engine->gauges().clocks_apart == 0);
    wires.set(a, "of a", "2");
    wires.set(b, "of b", "2");
    wires.run(1s);
    CHECK(wires.get(b, "of a") == "2");
    CHECK(wires.get(a, "of b") == "2");
  }
}

TEST_CASE("skew: one that is silent is no ingress", "[skew]") {
  Wires wires;
  auto& writer = wires.add();
  auto& one = wires.add(joining({&writer}, in_region("far")));
  auto& other = wires.add(joining({&writer, &one}, in_region("far")));
  auto& third = wires.add(joining({&writer, &one}, in_region("far")));
  wires.run(10s);
  Wires::Node* chosen = nullptr;
  for (Wires::Node* node : {&one, &other, &third}) {
    if (streams_to(writer, *node)) chosen = node;
  }
  REQUIRE(chosen != nullptr);
  chosen->wall_offset = 400ms;
  wires.run(5s);
  CHECK(chosen->engine->gauges().clock_is_wrong);
  CHECK_FALSE(streams_to(writer, *chosen));
  wires.set(writer, "k", "v");
  wires.run(10ms);
  for (Wires::Node* node : {&one, &other, &third}) CHECK(wires.get(*node, "k") == "v");
}

// Swarm seed 16933: alone in its region, it was streamed to by nobody.
TEST_CASE("skew: a life that begins as an outlier is no member, and is sent all writes", "[skew]") {
  Wires wires;
  auto& a = wires.add();
  auto& b = wires.add(joining({&a}));
  auto& c = wires.add(joining({&a, &b}));
  auto& far = wires.add(joining({&a, &b, &c}, in_region("far")));
  wires.run(5s);
  far.wall_offset = -400ms;
  wires.run(5s);
  REQUIRE(far.engine->gauges().clock_is_wrong);
  far.store->set("ahead", "v", hour, wires.wall(far) + 11s);
  far.wall_offset = -2s;
  wires.act(far, [](Engine& engine, Now now) { engine.clock_stepped(now, {-1'600ms}); });
  wires.run(10s);
  REQUIRE(far.stats().lives_from_nothing == 1);
  REQUIRE(far.engine->gauges().clock_is_wrong);
  wires.set(a, "k", "v");
  wires.run(5s);
  CHECK(wires.get(far, "k") == "v");
}

// Swarm seed 4541. So far ahead, the floors of the others are over for the one, and its own are out of reach for them.
TEST_CASE("skew: a clock is found wrong also where neither side can close anything", "[skew]") {
  Wires wires;
  Setup forgetful;
  forgetful.store.stub_slots = 0;
  forgetful.store.stub_age_min = Ms{0};
  auto& a = wires.add(forgetful);
  auto& b = wires.add(joining({&a}, forgetful));
  auto& off = wires.add(joining({&a, &b}, forgetful));
  const auto erase_for = [&](Ms time) {
    for (const SteadyMs end = wires.steady + time; wires.steady < end; wires.run(20ms)) {
      for (Wires::Node* node : {&a, &b, &off}) wires.erase(*node, "k");
    }
  };
  wires.run(5s);
  for (Wires::Node* node : {&a, &b}) wires.cut(off, *node);
  off.wall_offset = 2 * hour;
  erase_for(1s);
  CHECK_FALSE(off.engine->gauges().clock_is_wrong);
  wires.heal();
  erase_for(10s);
  CHECK(off.engine->gauges().clock_is_wrong);
  CHECK(off.stats().clock_outlier_times == 1);
}

TEST_CASE("skew: who asks one that is silent is told that it has stopped", "[skew]") {
  Trio trio{3s};
  const Stamp written = trio.wires.set(trio.off, "own", "v");
  auto& stranger = trio.wires.stranger(trio.off);
  trio.wires.say(stranger, hello_of(trio.wires, trio.off));
  for (const Request ask : {Request::catch_up, Request::resync, Request::push}) {
    stranger.heard.clear();
    trio.wires.say(stranger, Digest{.request = ask, .resync_up_to = Hlc::at(trio.wires.wall(trio.a))});
    trio.wires.run(10ms);
    CHECK(heard(stranger, [](const Received& message) {
            const auto* digest = std::get_if<Digest>(&message);
            return digest != nullptr && digest->request == Request::stopped && digest->quarantined;
          }) == (ask != Request::push));
    CHECK_FALSE(heard(stranger, [](const Received& message) {
      const auto* close = std::get_if<Heartbeat>(&message);
      return std::holds_alternative<ReceivedRecords>(message) ||
             (close != nullptr && !close->watermarks.empty());
    }));
  }
  trio.wires.say(stranger, Fetch{{{trio.off.store->hash("own"), {written.hlc, written.origin}}}});
  CHECK(heard(stranger, [](const Received& message) {
    const auto* fetched = std::get_if<ReceivedFetched>(&message);
    return fetched != nullptr && fetched->records.empty() && fetched->missing.size() == 1;
  }));
}

TEST_CASE("skew: the silence lasts while writes are stamped more than one drift ahead", "[skew]") {
  const Ms ahead = GENERATE(400ms, 900ms);
  ToldClocks clocks{{Origin{77}, Origin{78}}};
  Wires& wires = clocks.wires;
  Wires::Node& node = clocks.node;
  clocks.answer(-900ms);
  clocks.answer(0ms);
  REQUIRE(node.engine->gauges().clock_is_wrong);
  for (int i = 0; i < 30 && node.engine->gauges().clock_is_wrong; ++i) {
    node.store->set("k", "v", hour, wires.wall(node) + ahead);
    wires.run(100ms);
  }
  CHECK(node.engine->gauges().clock_is_wrong == (ahead == 900ms));
  wires.run(600ms);
  CHECK_FALSE(node.engine->gauges().clock_is_wrong);
  CHECK(wires.get(node, "k") == "v");
}

TEST_CASE("skew: a node that sees a clock apart keeps its idle links, so that their clocks can outvote it",
          "[skew]") {
  Wires wires;
  Wires::Node& first = wires.add(in_region("eu"));
  first.wall_offset = GENERATE(Ms{0}, Ms{1h});
  std::vector<const Wires::Node*> nodes{&first};
  for (const char* region : {"eu", "us", "eu", "us", "eu", "us"})
    nodes.push_back(&wires.add(joining(nodes, in_region(region))));
  wires.run(30s);
  const auto is_linked = [&](const Wires::Node* node) {
    return std::ranges::all_of(nodes, [&](auto* peer) { return peer == node || link_between(*node, *peer); });
  };
  CHECK(std::ranges::all_of(nodes, is_linked) == (first.wall_offset != 0ms));
}
