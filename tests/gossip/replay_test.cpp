// Replays and the two lanes of a late stream, as a relay in another region sees them.
#include "gossip/replication/streams/catch_up_window.hpp"
#include "tests/gossip/regions.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;

namespace {

/// The test speaks for a node of another region, which reads only as much as it is told to.
struct FarReader {
  static Setup with_rings(std::size_t events) {
    Setup setup = roomy();
    setup.store.ring_events = events;
    setup.store.key_rules.add("session", geolru::crdt::KeyRule::session);
    return setup;
  }
  explicit FarReader(std::size_t ring_events = 4'096) : writer{wires.add(with_rings(ring_events))} {}

  void greet(Origin origin = Origin{77}) {
    peer = &wires.stranger(writer);
    Hello hello = hello_of(wires, writer, origin);
    hello.region = "far";
    wires.say(*peer, hello);
  }
  void link() {
    greet();
    wires.say(*peer, Digest{.request = Request::catch_up, .replays = true});
  }
  void write_pages() {
    for (int i = 0; i < pages; ++i) wires.set(writer, "page" + std::to_string(i), bulk);
  }
  void read_all() {
    for (int i = 0; i < 200; ++i) {
      wires.say(*peer, Receipt{writer.stats().bytes_out});
      wires.run(5ms);
    }
  }
  /// Returns a letter for each record of the key that was sent: `v` with a value, `e` erased, `s` a stub.
  [[nodiscard]] std::string sent(const std::string& key) const {
    std::string letters;
    for (const Frame& frame : peer->heard) {
      const Received message = decoded(frame);
      if (!std::holds_alternative<ReceivedRecords>(message)) continue;
      for (const auto& record : std::get<ReceivedRecords>(message).records) {
        if (record.meta.hash != writer.store->hash(key)) continue;
        letters += record.has_value ? 'v' : record.meta.deleted ? 'e' : 's';
      }
    }
    return letters;
  }
  [[nodiscard]] int pages_sent() const {
    int count = 0;
    for (int i = 0; i < pages; ++i) count += sent("page" + std::to_string(i)).empty() ? 0 : 1;
    return count;
  }

  [[nodiscard]] std::vector<Heartbeat> heartbeats() const {
    std::vector<Heartbeat> all;
    for (const Frame& frame : peer->heard) {
      const Received message = decoded(frame);
      if (const auto* heartbeat = std::get_if<Heartbeat>(&message)) all.push_back(*heartbeat);
    }
    return all;
  }
  [[nodiscard]] Hlc promised(Origin origin) const {
    Hlc highest;
    for (const Heartbeat& each : heartbeats())
      highest = std::max(highest, geolru::crdt::find_stamp(each.watermarks, origin));
    return highest;
  }
  /// Confirms everything that was sent, for two seconds.
  void echo() {
    for (int i = 0; i < 20; ++i) {
      wires.run(100ms);
      wires.say(*peer, Receipt{writer.stats().bytes_out});
      wires.say(*peer, Heartbeat{.wall = wires.wall(writer), .pong = heartbeats().back().ping});
    }
  }

  static constexpr int pages = 100;
  const std::string bulk = std::string(5'000, 'x');
  Wires wires;
  Wires::Node& writer;
  Wires::Stranger* peer = nullptr;
};

/// The writer has two neighbours, one of which has written the pages and crashed.
struct Proxy : FarReader {
  Proxy() {
    wires.run(10ms);
    auto& crashed = wires.add(joining({&writer}, with_rings(4'096)));
    auto& running = wires.add(joining({&writer}, with_rings(4'096)));
    wires.run(2s);
    ended = crashed.store->self();
    neighbour = running.store->self();
    for (int i = 0; i < pages; ++i) wires.set(crashed, "page" + std::to_string(i), bulk);
    wires.set(crashed, "replaced", bulk);
    wires.erase(crashed, "erased");
    wires.run(1s);
    wires.set(running, "replaced", bulk);
    wires.cut(crashed, writer);
    wires.cut(crashed, running);
    wires.run(5s);
  }
  Origin ended{}, neighbour{};
};

}  // namespace

TEST_CASE("proxy: it sends only an ended writer's records, and the watermark after their successors",
          "[stream]") {
  Proxy far;
  far.link();
  CHECK(far.sent("erased") == "e");
  CHECK(far.pages_sent() < FarReader::pages);
  far.read_all();
  far.echo();
  CHECK(far.pages_sent() == FarReader::pages);
  CHECK(far.sent("erased") + far.sent("replaced") == "e");
  CHECK(far.promised(far.ended).is_zero());
  far.wires.say(*far.peer, Digest{.watermarks = {{far.neighbour, Hlc::at(far.wires.wall(far.writer))}}});
  far.echo();
  CHECK(!far.promised(far.ended).is_zero());
}

TEST_CASE("proxy: a new stream repeats only the records that the peer has not confirmed", "[stream]") {
  const bool confirms = GENERATE(false, true);
  Proxy far;
  far.link();
  far.read_all();
  for (int i = 0; confirms && i < 2; ++i) far.echo();
  far.peer->heard.clear();
  far.wires.say(*far.peer, Digest{.request = Request::catch_up, .replays = true});
  far.read_all();
  CHECK(far.pages_sent() == (confirms ? 0 : FarReader::pages));
}

TEST_CASE("lanes: the record and the watermark of a large session follow its chunks, and erases pass",
          "[stream]") {
  FarReader far;
  far.link();
  far.wires.run(10ms);
  const Hlc before = Hlc::at(far.wires.wall(far.writer));
  far.wires.set(far.writer, "session", std::string(600'000, 'x'));
  far.wires.run(10ms);
  far.wires.erase(far.writer, "erased");
  far.wires.run(500ms);
  CHECK(far.sent("session") + far.sent("erased") == "e");
  CHECK(far.promised(far.writer.store->self()) < before);
  far.read_all();
  CHECK(far.sent("session") == "s");
  CHECK(far.promised(far.writer.store->self()) > before);
}

TEST_CASE("lanes: a large session is stored from the chunks before its record", "[stream]") {
  FarReader far;
  far.link();
  far.wires.set(far.writer, "session", std::string(600'000, 'x'));
  far.read_all();
  // The same frames go to a real node, whose requests for chunks nobody would answer.
  Setup setup = FarReader::with_rings(4'096);
  setup.engine.region = "far";
  Wires::Node& reader = far.wires.add(setup);
  Wires::Stranger& writer = far.wires.stranger(reader);
  Hello hello = hello_of(far.wires, reader, far.writer.origin());
  hello.region = "home";
  far.wires.say(writer, hello);
  for (const Frame& frame : std::vector{far.peer->heard}) {
    const Received message = decoded(frame);
    if (std::holds_alternative<ReceivedChunk>(message) || std::holds_alternative<ReceivedRecords>(message))
      far.wires.say_bytes(writer, payload_of(frame));
  }
  const auto held = reader.store->peek(reader.store->hash("session"));
  REQUIRE((held && held->block));
  CHECK(held->block->value().size() == 600'000);
}

TEST_CASE("lanes: a cancelled catch-up drops the large sessions that it has yet to send", "[stream]") {
  FarReader far;
  far.wires.set(far.writer, "session", std::string(600'000, 'x'));
  far.link();
  far.wires.say(*far.peer, Digest{.cancels = true});
  far.read_all();
  CHECK(far.sent("session").empty());
}

TEST_CASE("proxy: no push repeats its work", "[stream]") {
  Proxy far;
  far.greet();
  const Hlc now = Hlc::at(far.wires.wall(far.writer));
  Stamps current{{far.writer.store->self(), now}, {far.neighbour, now}};
  std::ranges::sort(current);
  far.wires.say(*far.peer, Digest{.watermarks = current,
                                  .request = Request::push,
                                  .wanted = GENERATE(false, true) ? far.ended : Origin::none});
  CHECK(far.pages_sent() == 0);
}

TEST_CASE("detour: a push that continues a refused one raises no watermark", "[stream]") {
  const bool is_refused = GENERATE(false, true);
  FarReader far;
  far.greet();
  const Origin third{5};
  const Hlc now = Hlc::at(far.wires.wall(far.writer));
  const Hlc stamp = Hlc::at(now.ms() + (is_refused ? 5s : 0s));
  far.wires.say(*far.peer, Digest{.begins = 1});
  far.wires.say(
      *far.peer,
      Records{.stream = 1,
              .records = {{.meta = {far.writer.store->hash("key"), {stamp, third}, stamp, 1'000, true}}}});
  far.wires.say(*far.peer, Digest{.watermarks = {{third, now}}, .begins = 2, .continues = true});
  far.wires.say(*far.peer, Heartbeat{.stream = 2, .complete = true});
  CHECK(geolru::crdt::find_stamp(far.writer.engine->watermarks(), third).is_zero() == is_refused);
}

TEST_CASE("lanes: erases, sessions and small values overtake a late stream, and travel once", "[stream]") {
  FarReader far{GENERATE(64U, 4'096U)};
  far.link();
  far.write_pages();
  far.wires.run(500ms);
  far.wires.erase(far.writer, "erased");
  far.wires.set(far.writer, "session", far.bulk);
  far.wires.set(far.writer, "small", std::string(256, 'x'));
  far.wires.set(far.writer, "bulk", std::string(257, 'x'));
  far.wires.set(far.writer, "grows", "small");
  far.wires.set(far.writer, "grows", far.bulk);
  far.wires.run(500ms);
  CHECK(far.sent("erased") + far.sent("session") + far.sent("small") + far.sent("grows") == "evvv");
  CHECK(far.sent("bulk").empty());
  far.read_all();
  CHECK(far.sent("erased") + far.sent("session") + far.sent("small") + far.sent("bulk") == "evvv");
  CHECK(far.sent("grows") == "vv");
  for (int i = 0; i < FarReader::pages; ++i) CHECK(far.sent("page" + std::to_string(i)) == "v");
  CHECK(far.writer.stats().catch_ups == 1);
}

TEST_CASE("lanes: an erase that a bulk value has replaced travels early as a stub", "[stream]") {
  FarReader far;
  far.link();
  far.write_pages();
  far.wires.erase(far.writer, "key");
  far.wires.set(far.writer, "key", far.bulk);
  far.wires.run(500ms);
  CHECK(far.sent("key") == "s");
  far.read_all();
  CHECK(far.sent("key") == "sv");
}

TEST_CASE("replay: it sends the erases of a cut first, and only keys that its sender wrote", "[stream]") {
  FarReader far{GENERATE(64U, 4'096U)};
  Wires& wires = far.wires;
  auto& neighbour = wires.add(joining({&far.writer}, FarReader::with_rings(64)));
  settle(wires, far.writer, neighbour);
  wires.set(far.writer, "replaced", "old");
  wires.run(10ms);
  wires.set(neighbour, "replaced", "new");
  wires.set(neighbour, "theirs", "v");
  wires.run(10ms);
  far.write_pages();
  wires.erase(far.writer, "logout");
  far.link();
  CHECK(far.sent("logout") == "e");
  far.read_all();
  CHECK(far.sent("logout") == "e");
  CHECK(far.sent("replaced") == "v");
  CHECK(far.sent("theirs").empty());
}

TEST_CASE("replay: it raises only its sender's watermark", "[stream]") {
  TwoRegions cluster{1};
  Wires& wires = cluster.wires;
  auto& relay = *cluster.us[0];
  auto& peer = wires.stranger(relay);
  Hello hello = hello_of(wires, relay);
  hello.region = "eu";
  wires.say(peer, hello);
  wires.say(peer, Digest{.role = Role::ingress});
  REQUIRE(heard(peer, [](const Received& message) {
    return std::holds_alternative<Digest>(message) && std::get<Digest>(message).replays;
  }));
  const Hlc stamp = Hlc::at(wires.wall(relay));
  wires.say(peer, Digest{.watermarks = {{Origin{77}, stamp}, {Origin{78}, stamp}},
                         .role = Role::ingress,
                         .begins = 1,
                         .replays = true});
  wires.say(peer, Heartbeat{.stream = 1, .complete = true, .wall = wires.wall(relay)});
  CHECK(closed_at(relay, Origin{77}) == stamp);
  CHECK(closed_at(relay, Origin{78}).is_zero());
}

TEST_CASE("lanes: while a relay awaits its region's scan, small values get only a share of that scan",
          "[stream]") {
  const std::uint32_t round_bytes = GENERATE(0U, 1'000'000U);
  FarReader far;
  far.greet();
  far.wires.say(*far.peer, Digest{});
  far.wires.run(500ms);
  far.wires.say(*far.peer, CatchUpNotice{.round_bytes = round_bytes});
  for (int i = 0; i < FarReader::pages; ++i)
    far.wires.set(far.writer, "page" + std::to_string(i), std::string(250, 'x'));
  far.wires.erase(far.writer, "erased");
  far.wires.set(far.writer, "session", far.bulk);
  far.read_all();
  CHECK(far.sent("erased") + far.sent("session") == "ev");
  CHECK(far.pages_sent() > 0);
  CHECK((far.pages_sent() == FarReader::pages) == (round_bytes != 0));
}

TEST_CASE("scan: it skips the writes that the peer reports while it runs", "[stream]") {
  const bool reports = GENERATE(false, true);
  FarReader far;
  Wires& wires = far.wires;
  auto& neighbour = wires.add(joining({&far.writer}, roomy()));
  settle(wires, far.writer, neighbour);
  for (int i = 0; i < FarReader::pages; ++i) wires.set(neighbour, "page" + std::to_string(i), far.bulk);
  wires.run(10ms);
  far.greet();
  wires.say(*far.peer, Digest{.request = Request::catch_up});
  const int first = far.pages_sent();
  REQUIRE(first < FarReader::pages / 2);
  if (reports)
    wires.say(*far.peer, Digest{.watermarks = {{neighbour.origin(), Hlc::at(wires.wall(neighbour))}}});
  far.read_all();
  CHECK(far.pages_sent() == (reports ? first : FarReader::pages));
}

TEST_CASE("scan: one that brings nothing holds up no other, although its sender is heard", "[stream]") {
  FarReader far;
  Wires& wires = far.wires;
  far.greet();
  Wires::Stranger& stuck = *far.peer;
  wires.say(stuck, Digest{.role = Role::ingress});
  wires.say(stuck, Digest{.role = Role::ingress, .begins = 1});
  far.greet(Origin{78});
  wires.say(*far.peer, Digest{.role = Role::ingress});
  const auto is_other_asked_within = [&](Ms time) {
    for (; time > 0ms; time -= 500ms) {
      for (Wires::Stranger* each : {&stuck, far.peer})
        wires.say(*each, Heartbeat{.wall = wires.wall(far.writer)});
      wires.run(500ms);
    }
    return takes_ask(*far.peer, Request::catch_up);
  };
  CHECK_FALSE(is_other_asked_within(9s));
  CHECK(is_other_asked_within(4s));
}

TEST_CASE("detour: a write that the peer's watermark covers is neither pushed nor fetched as an orphan",
          "[stream]") {
  const bool is_covered = GENERATE(false, true);
  FarReader far;
  Wires& wires = far.wires;
  geolru::crdt::Store absent = store_of(Origin{55});
  const Hlc watermark = Hlc::at(wires.wall(far.writer));
  wires.run(10ms);
  absent.set("held", "v", hour, wires.wall(far.writer));
  const Hlc last = absent.set("lacked", "v", hour, wires.wall(far.writer)).stamp.hlc;
  far.greet();
  wires.say(*far.peer, Digest{.watermarks = {{Origin{55}, watermark}}, .begins = 1});
  wires.say(*far.peer, Records{.stream = 1, .records = {*absent.peek(absent.hash("held"))}});
  wires.say(*far.peer, Heartbeat{.stream = 1, .complete = true, .wall = wires.wall(far.writer)});
  wires.run(4s);
  const Hlc now = Hlc::at(wires.wall(far.writer));
  wires.say(*far.peer,
            Digest{.watermarks = {{Origin{55}, is_covered ? last : watermark}, {far.writer.origin(), now}},
                   .request = Request::push});
  CHECK(far.writer.stats().catch_ups == (is_covered ? 0 : 1));
  wires.say(*far.peer, Versions{.range = {.above = watermark, .up_to = now},
                                .parts = {0},
                                .records = {{absent.peek(absent.hash("lacked"))->meta, {}}}});
  CHECK(far.writer.stats().audit_orphans == (is_covered ? 0 : 1));
}

TEST_CASE("pacing: a queue on the way back does not shrink the window", "[stream]") {
  constexpr std::uint64_t bytes_per_ms = 2'000;
  constexpr Ms peer_ahead{0xffff'f000};  // The peer's clock wraps around during the test.
  CatchUpWindow window;
  std::deque<std::tuple<SteadyMs, std::uint64_t, std::uint32_t>> receipts;
  std::uint64_t sent = 100, read = 0, read_before = 0;
  for (SteadyMs now{}; now < SteadyMs{10s}; now += 1ms) {
    for (; !receipts.empty() && std::get<0>(receipts.front()) <= now; receipts.pop_front())
      window.on_receipt(now, std::get<1>(receipts.front()), std::get<2>(receipts.front()));
    const Now at{now, WallMs{now.time_since_epoch()}};
    while (window.is_open(at)) {
      sent += window.frame_bytes();
      window.on_sent(window.frame_bytes());
      window.on_receipt_requested(at, sent);
    }
    read = std::min(sent, read + bytes_per_ms);
    if (now == SteadyMs{6s}) read_before = read;
    receipts.emplace_back(now + (now < SteadyMs{2s} ? 20ms : 370ms), read,
                          CatchUpWindow::wrapped(now + peer_ahead));
  }
  CHECK(read - read_before >= 4'000 * bytes_per_ms * 9 / 10);
}

TEST_CASE("pacing: the stream keeps a quarter of the link, which stays full when its route gets longer",
          "[stream]") {
  using enum CatchUpWindow::For;
  constexpr std::uint64_t bytes_per_ms = 2'000;
  CatchUpWindow window;
  std::deque<std::pair<SteadyMs, std::uint64_t>> receipts;
  std::uint64_t sent = 100, read = 0;
  std::map<CatchUpWindow::For, std::uint64_t> measured;
  for (SteadyMs now{}; now < SteadyMs{50s}; now += 1ms) {
    for (; !receipts.empty() && receipts.front().first <= now; receipts.pop_front())
      window.on_receipt(now, receipts.front().second);
    const Now at{now, WallMs{now.time_since_epoch()}};
    for (const auto use : {early, stream}) {
      while (window.is_open(at, use)) {
        sent += window.frame_bytes();
        if (now >= SteadyMs{30s}) measured[use] += window.frame_bytes();
        window.on_sent(window.frame_bytes(), use);
        window.on_receipt_requested(at, sent);
      }
    }
    read = std::min(sent, read + bytes_per_ms);
    receipts.emplace_back(now + (now < SteadyMs{5s} ? 20ms : 500ms), read);
  }
  const std::uint64_t total = measured[early] + measured[stream];
  CHECK(total >= 20'000 * bytes_per_ms * 9 / 10);
  CHECK(measured[stream] >= total / 4);
  CHECK(measured[early] >= total / 2);
}

// Swarm seed 921872788: the links between two neighbours broke before either had resent its part of a backlog.
TEST_CASE("scan: a neighbour's catch-up holds up another region's only if its watermarks are ahead",
          "[stream]") {
  const bool is_ahead = GENERATE(false, true);
  FarReader far;
  Wires& wires = far.wires;
  Wires::Stranger& neighbour = wires.stranger(far.writer);
  wires.say(neighbour, hello_of(wires, far.writer, Origin{78}));
  wires.say(neighbour, Digest{.role = Role::member});
  const Hlc start = Hlc::at(wires.wall(far.writer));
  wires.say(neighbour, Digest{.watermarks = {{Origin{77}, start}}, .role = Role::member, .begins = 1});
  wires.say(neighbour, Heartbeat{.stream = 1, .complete = true, .wall = wires.wall(far.writer)});
  wires.run(5s);
  wires.say(neighbour, Digest{.request = Request::stopped, .role = Role::member, .requests = 1});
  wires.run(1s);
  const Hlc reached = is_ahead ? Hlc::at(wires.wall(far.writer)) : start;
  wires.say(neighbour, Digest{.watermarks = {{Origin{77}, reached}}, .role = Role::member, .begins = 2});
  wires.say(neighbour, Records{.stream = 2});
  far.greet();
  wires.say(*far.peer, Digest{.role = Role::ingress});
  wires.run(500ms);
  CHECK(takes_ask(*far.peer, Request::catch_up) != is_ahead);
}
