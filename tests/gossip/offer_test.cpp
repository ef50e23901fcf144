#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;

namespace {

/// A node that alone holds the one write of an origin, which is silent since.
struct Left {
  Wires wires;
  Wires::Node& node;

  enum class Closed : std::uint8_t { never, no, yes };  // over the write; never: nor over anything before

  explicit Left(Closed closed = Closed::no, const Setup& setup = roomy()) : node{wires.add(setup)} {
    const Origin writer{77};
    geolru::crdt::Store theirs = store_of(writer);
    auto& gone = wires.stranger(node);
    wires.say(gone, hello_of(wires, node, writer));
    const Hlc before = theirs.clock().tick(wires.wall(node));
    theirs.set("k", "v", hour, wires.wall(node));
    wires.say(gone, Digest{.begins = 1});
    const Origin known = closed == Closed::never ? Origin{66} : writer;
    wires.say(gone, Heartbeat{.stream = 1, .complete = true, .watermarks = {{known, before}}});
    wires.say(gone, Records{.stream = 1, .records = {*theirs.peek(theirs.hash("k"))}});
    const Hlc after = theirs.clock().tick(wires.wall(node));
    if (closed == Closed::yes) wires.say(gone, Heartbeat{.stream = 1, .watermarks = {{writer, after}}});
    wires.run(5s);
  }

  Wires::Stranger& peer(Origin origin, Ms ahead = Ms{0}) {
    auto& peer = wires.stranger(node);
    peer.sends_receipts = true;
    Hello hello = hello_of(wires, node, origin);
    hello.wall += ahead;
    wires.say(peer, hello);
    return peer;
  }
  /// To the last close that it heard.
  void answer(Wires::Stranger& peer, Ms ahead = Ms{0}) {
    std::uint64_t ping = 0;
    for (const Frame& frame : peer.heard) {
      const Received said = decoded(frame);
      if (const auto* close = std::get_if<Heartbeat>(&said)) ping = close->ping;
    }
    wires.say(peer, Heartbeat{.wall = wires.wall(node) + ahead, .pong = ping});
  }
  [[nodiscard]] static std::size_t records_to(const Wires::Stranger& peer) {
    std::size_t records = 0;
    for (const Frame& frame : peer.heard) {
      const Received said = decoded(frame);
      if (const auto* some = std::get_if<ReceivedRecords>(&said)) records += some->records.size();
    }
    return records;
  }
};

/// A peer in another region, which the node enters through somebody else.
struct Unneeded : Left {
  Wires::Stranger& far;

  Unneeded() : far{beside_ingress()} {}
  Wires::Stranger& beside_ingress() {
    settle(wires, node, wires.add(joining({&node}, in_region("far"))));
    auto& stranger = wires.stranger(node);
    Hello hello = hello_of(wires, node, Origin{88});
    hello.region = "far";
    wires.say(stranger, hello);
    return stranger;
  }
  /// Whether it is hung up on within so long, though it speaks.
  bool is_dropped_within(std::chrono::seconds time) {
    for (auto second = 0s; second < time && !far.hung_up; ++second) {
      wires.run(1s);
      if (!far.hung_up) wires.say(far, Digest{});
    }
    return far.hung_up;
  }
};

}  // namespace

TEST_CASE("offers: none before the last was answered, however long that takes", "[anti-entropy]") {
  Left t;
  auto& peer = t.peer(Origin{88});
  const auto before = t.node.stats().catch_ups;
  for (int i = 0; i < 20; ++i) {
    t.wires.say(peer, Digest{.request = Request::push});
    t.wires.run(3s);
  }
  CHECK(t.node.stats().catch_ups == before + 1);
  CHECK(heard(peer, [](const Received& said) {
    const auto* close = std::get_if<Heartbeat>(&said);
    return close != nullptr && close->complete && close->answer;
  }));
  t.answer(peer);
  t.wires.say(peer, Digest{.request = Request::push});
  CHECK(t.node.stats().catch_ups == before + 2);
}

TEST_CASE("offers: one whose end was never sent is made again", "[anti-entropy]") {
  Left t;
  auto& peer = t.peer(Origin{88}, -10s);  // The write is held back for its clock, and the end with it.
  const auto before = t.node.stats().catch_ups;
  for (int i = 0; i < 3; ++i) t.wires.say(peer, Digest{.request = Request::push});
  CHECK(t.node.stats().catch_ups == before + 1);
  t.wires.say(peer, Digest{.request = Request::catch_up});
  t.wires.say(peer, Digest{.request = Request::push});
  CHECK(t.node.stats().catch_ups == before + 3);
  CHECK(t.records_to(peer) == 0);
}

// Swarm seed 1759096883: the writes of one that had closed nothing were sent with every offer.
TEST_CASE("offers: what cannot be closed is sent once a link, or again if it was refused", "[anti-entropy]") {
  Left t{GENERATE(Left::Closed::never, Left::Closed::no)};
  auto& peer = t.peer(Origin{88});
  for (int i = 0; i < 3; ++i) {
    t.wires.run(1ms);
    t.wires.say(peer, Digest{.request = Request::push});
    t.answer(peer);
  }
  CHECK(t.records_to(peer) == 1);
  t.wires.say(peer, Refused{.stream = 1, .stamp = {Hlc::at(t.wires.wall(t.node)), Origin{77}}, .wait_ms = 1});
  t.wires.run(1s);
  t.wires.say(peer, Digest{.request = Request::push});
  CHECK(t.records_to(peer) == 2);
}

TEST_CASE("offers: refused orphan writes start another push", "[anti-entropy]") {
  Left t;
  auto& peer = t.peer(Origin{88});
  t.wires.run(1ms);
  t.wires.say(peer, Digest{.request = Request::push});
  const bool refuses = GENERATE(false, true);
  const Stamp write{Hlc::at(t.wires.wall(t.node)), Origin{77}};
  if (refuses) t.wires.say(peer, Refused{.stream = 1, .stamp = write, .wait_ms = 1});
  t.answer(peer);
  t.wires.run(1s);
  t.wires.say(peer, Digest{.watermarks = t.node.engine->watermarks(), .request = Request::push});
  CHECK(t.records_to(peer) == (refuses ? 2 : 1));
}

// Swarm seed 40002073: links that nobody needed were made again and again, and each began with all of that.
TEST_CASE("offers: delivered orphan writes start no push over the next link", "[anti-entropy]") {
  Left t;
  auto& first = t.peer(Origin{88});
  t.wires.run(1ms);
  t.wires.say(first, Digest{.request = Request::push});
  const bool is_answered = GENERATE(false, true);
  if (is_answered) t.answer(first);
  t.wires.act(t.node, [&](Engine& engine, Now now) { engine.disconnected(now, first.link, "lost"); });
  auto& second = t.peer(Origin{88});
  t.wires.say(second, Digest{.watermarks = t.node.engine->watermarks(), .request = Request::push});
  CHECK(t.records_to(first) + t.records_to(second) == (is_answered ? 1 : 2));
}

// Swarm seed 530315: the offer left out what the catch-up before it had held back, and closed over it.
TEST_CASE("offers: what a stream still held back when it ended was not sent", "[anti-entropy]") {
  Left t;
  auto& peer = t.peer(Origin{88}, -7s);  // The write is 5 s old.
  t.wires.say(peer, Digest{.request = Request::catch_up});
  REQUIRE(t.node.stats().records_held_back == 1);
  t.wires.say(peer, Digest{.request = Request::push});
  t.wires.run(3s);
  CHECK(t.records_to(peer) == 1);
}

TEST_CASE("offers: nor what a node held back when it fell silent", "[anti-entropy]") {
  Left t;
  std::array<Wires::Stranger*, 2> peers{&t.peer(Origin{88}, -7s), &t.peer(Origin{99}, -7s)};
  const auto run = [&](Ms time, Ms ahead) {
    for (Ms passed{0}; passed < time; passed += 200ms) {
      for (Wires::Stranger* peer : peers) {
        t.wires.say(*peer, Heartbeat{.answer = true, .wall = t.wires.wall(t.node) + ahead});
        t.answer(*peer, ahead);
      }
      t.wires.run(200ms);
    }
  };
  t.wires.say(*peers[0], Digest{.request = Request::catch_up});
  REQUIRE(t.node.stats().records_held_back == 1);
  run(1s, -7s);
  REQUIRE(t.node.engine->gauges().clock_is_wrong);
  run(4s, 0s);
  REQUIRE_FALSE(t.node.engine->gauges().clock_is_wrong);
  REQUIRE(t.records_to(*peers[0]) == 0);
  t.wires.say(*peers[0], Digest{.watermarks = t.node.engine->watermarks(), .request = Request::push});
  CHECK(t.records_to(*peers[0]) == 1);
}

// Swarm seed 4205586610: each change of ingress sent a large tail again, which delayed the link into the next change.
TEST_CASE("offers: a new ingress catches a neighbour up by the rules of offers", "[anti-entropy]") {
  Left t;
  auto& neighbour = t.peer(Origin{88});
  t.wires.run(1ms);
  t.wires.say(neighbour, Digest{.request = Request::catch_up});
  t.answer(neighbour);
  const Origin far{99};
  Hello hello = hello_of(t.wires, t.node, far);
  hello.region = "far";
  auto& writer = t.wires.stranger(t.node);
  t.wires.say(writer, hello);
  t.wires.say(writer, Digest{.role = Role::ingress});
  std::uint32_t stream = 0;
  const auto relay_anew = [&] {
    t.wires.say(writer, Digest{.role = Role::ingress, .begins = ++stream, .requests = 1});
    const Stamps watermarks{{far, Hlc::at(t.wires.wall(t.node))}};
    t.wires.say(writer, Heartbeat{.stream = stream, .complete = true, .watermarks = watermarks});
    t.wires.run(700ms);
    t.wires.say(neighbour, Digest{});  // a report, without any close of the writer
  };
  const auto before = t.node.stats().catch_ups;
  for (int i = 0; i < 4; ++i) relay_anew();
  CHECK(t.node.stats().catch_ups == before + 1);
  t.answer(neighbour);
  relay_anew();
  CHECK(t.node.stats().catch_ups == before + 2);
  CHECK(t.records_to(neighbour) == 2);  // The first push has repeated the orphan write of the catch-up.
}

TEST_CASE("offers: a tail that waited for room is sent, also if it was closed meanwhile", "[anti-entropy]") {
  Left t;
  fill(t.wires, t.node);
  t.wires.run(1s);
  auto& peer = t.peer(Origin{88});
  t.wires.say(peer, Digest{.watermarks = t.node.engine->watermarks(), .request = Request::catch_up});
  t.answer(peer);
  REQUIRE(t.records_to(peer) == 1);

  const Origin writer{55};
  geolru::crdt::Store theirs = store_of(writer);
  auto& silent = t.peer(writer);
  t.wires.say(silent, Digest{.begins = 1});
  const Hlc long_ago = Hlc::at(t.wires.wall(t.node) - 10s);
  t.wires.say(silent, Heartbeat{.stream = 1, .complete = true, .watermarks = {{writer, long_ago}}});
  const Hlc written = theirs.set("late", "v", hour, t.wires.wall(t.node)).stamp.hlc;
  t.wires.say(silent, Records{.stream = 1, .records = {*theirs.peek(theirs.hash("late"))}});

  std::vector<LinkId> slow;  // Together they fill the window of all links.
  for (std::uint64_t i = 0; i < 200; ++i) {
    auto& one = t.peer(Origin{100 + i});
    one.reads = false;
    t.wires.say(one, Digest{.request = Request::catch_up});
    slow.push_back(one.link);
  }
  t.wires.say(peer, Digest{.watermarks = t.node.engine->watermarks(), .request = Request::push});
  REQUIRE(t.records_to(peer) == 1);
  t.wires.say(silent, Heartbeat{.stream = 1, .watermarks = {{writer, written}}});
  for (const LinkId link : slow)
    t.wires.act(t.node, [&](Engine& engine, Now now) { engine.disconnected(now, link, "lost"); });
  t.wires.run(1s);
  CHECK(t.records_to(peer) == 3);  // The push also repeats the orphan write of the catch-up.
}

TEST_CASE("offers: what comes of a silent member behind a catch-up is sent after it", "[anti-entropy]") {
  Left t;
  fill(t.wires, t.node);
  auto& peer = t.peer(Origin{88});
  t.wires.run(1ms);
  peer.reads = false;
  t.wires.say(peer, Digest{.request = Request::catch_up});
  // The walk stands still after a third of what is held.
  constexpr std::size_t late = 30;
  geolru::crdt::Store theirs = store_of(Origin{77});
  Records records{.stream = 1};
  for (std::size_t i = 0; i < late; ++i) {
    const std::string key = "late" + std::to_string(i);
    theirs.set(key, "v", hour, t.wires.wall(t.node));
    records.records.push_back(*theirs.peek(theirs.hash(key)));
  }
  auto& other = t.peer(Origin{99});
  t.wires.say(other, Digest{.begins = 1});
  t.wires.say(other, records);
  REQUIRE(t.wires.get(t.node, "late0") == "v");

  const auto unread = t.node.member().links();
  peer.reads = true;
  for (const LinkView& link : unread)
    t.wires.act(t.node, [&](Engine& engine, Now now) { engine.sent(now, link.id, link.unsent); });
  t.wires.run(1ms);
  REQUIRE(t.records_to(peer) < 31 + late);
  t.answer(peer);
  t.wires.say(peer, Digest{.watermarks = t.node.engine->watermarks(), .request = Request::push});
  t.wires.run(1ms);
  std::set<std::string> heard;
  for (const Frame& frame : peer.heard) {
    const Received said = decoded(frame);
    if (const auto* some = std::get_if<ReceivedRecords>(&said))
      for (const auto& record : some->records) heard.emplace(record.key);
  }
  CHECK(heard.size() == 31 + late);
}

// A push that omitted the writer for its delivered orphan writes also omitted the later writes. The next push took
// those for sent, and its watermarks covered them.
TEST_CASE("offers: a writer that seemed dead loses no write that arrives during a slow push",
          "[anti-entropy]") {
  Setup sharded = roomy();
  sharded.store.shards = 4;
  Left t{Left::Closed::no, sharded};
  const Origin writer{77};
  auto& peer = t.peer(Origin{88});
  const auto push = [&] {
    t.wires.run(1ms);
    t.wires.say(peer, Digest{.request = Request::push});
  };
  push();
  t.answer(peer);
  REQUIRE(t.records_to(peer) == 1);

  // The second push stands still before it has entered the last shards.
  fill(t.wires, t.node);
  t.wires.run(100ms);
  peer.heard.clear();
  peer.reads = false;
  push();
  geolru::crdt::Store theirs = store_of(writer);
  Records records{.stream = 1};
  std::set<std::string> unheard;
  for (int i = 0; i < 30; ++i) {
    const std::string& key = *unheard.insert("late" + std::to_string(i)).first;
    theirs.set(key, "v", hour, t.wires.wall(t.node));
    records.records.push_back(*theirs.peek(theirs.hash(key)));
  }
  const Hlc after = theirs.clock().tick(t.wires.wall(t.node));
  auto& other = t.peer(Origin{99});
  t.wires.say(other, Digest{.begins = 1});
  t.wires.say(other, records);
  t.wires.say(other, Heartbeat{.stream = 1, .complete = true, .watermarks = {{writer, after}}});
  REQUIRE(closed_at(t.node, writer) == after);
  REQUIRE(t.records_to(peer) < 20);

  peer.reads = true;
  for (const LinkView& link : t.node.member().links())
    t.wires.act(t.node, [&](Engine& engine, Now now) { engine.sent(now, link.id, link.unsent); });
  t.wires.run(100ms);
  t.answer(peer);
  push();
  Hlc promised;
  for (const Frame& frame : peer.heard) {
    const Received said = decoded(frame);
    if (const auto* digest = std::get_if<Digest>(&said); digest != nullptr && digest->begins != 0)
      promised = std::max(promised, geolru::crdt::find_stamp(digest->watermarks, writer));
    if (const auto* some = std::get_if<ReceivedRecords>(&said))
      for (const auto& record : some->records) unheard.erase(std::string{record.key});
  }
  REQUIRE(promised == after);
  CHECK(unheard.empty());
}

// Swarm seed 1515: it was offered the same every second, for as long as its clock was behind.
TEST_CASE(
    "offers: a peer is sent nothing twice that it took, whether or not it closes it, and over whatever links",
    "[anti-entropy]") {
  Left t{Left::Closed::yes};
  auto& peer = t.peer(Origin{88});
  const auto offers = [&](Wires::Stranger& to) {
    const auto before = t.node.stats().catch_ups;
    t.wires.say(to, Digest{.request = Request::push});
    return t.node.stats().catch_ups - before;
  };
  CHECK(offers(peer) == 1);
  CHECK(t.records_to(peer) == 1);
  t.wires.run(1ms);

  SECTION("once it has answered") {
    t.answer(peer);
    CHECK(offers(peer) == 1);  // the closes alone
    CHECK(t.records_to(peer) == 1);
    auto& again = t.peer(Origin{88});
    CHECK(offers(again) == 1);
    CHECK(t.records_to(again) == 0);
    auto& other = t.peer(Origin{99});
    CHECK(offers(other) == 1);
    CHECK(t.records_to(other) == 1);
    // An offer is no longer remembered once the peer has closed it.
    t.wires.say(peer, Digest{.watermarks = {{Origin{77}, closed_at(t.node, Origin{77})}}});
    CHECK(offers(peer) == 0);
  }
  SECTION("not if it did not answer before the link was lost") {
    t.wires.act(t.node, [&](Engine& engine, Now now) { engine.disconnected(now, peer.link, "over"); });
    auto& again = t.peer(Origin{88});
    CHECK(offers(again) == 1);
    CHECK(t.records_to(again) == 1);
  }
  SECTION("not if it refused some of it") {
    t.wires.say(peer,
                Refused{.stream = 1, .stamp = {Hlc::at(t.wires.wall(t.node)), Origin{77}}, .wait_ms = 1});
    t.answer(peer);
    t.wires.run(1s);
    CHECK(offers(peer) == 1);
    CHECK(t.records_to(peer) == 2);
  }
  SECTION("not by an answer to a close of the same millisecond") {
    auto& other = t.peer(Origin{99});
    t.wires.say(other, Heartbeat{.answer = true});
    CHECK(offers(other) == 1);
    t.answer(other);
    CHECK(offers(other) == 1);
    CHECK(t.records_to(other) == 2);
  }
}

// Swarm seed 434: a value of 12 s was offered again and again, over links that were given up after 5 s.
TEST_CASE("unneeded links: none before what was offered on it is answered", "[anti-entropy]") {
  Unneeded t;
  SECTION("by the node that offers") {
    // Just after a writer's end, and while the peer is behind with this node, the write is left to the proxy.
    t.wires.run(2s);
    const Stamps current{{t.node.store->self(), Hlc::at(t.wires.wall(t.node))}};
    t.wires.say(t.far, Digest{.watermarks = current, .request = Request::push});
    REQUIRE(t.records_to(t.far) == 1);
    CHECK_FALSE(t.is_dropped_within(20s));
    t.answer(t.far);
  }
  SECTION("by the node to which it is offered") {
    t.wires.say(t.far, Digest{.begins = 1});
    CHECK_FALSE(t.is_dropped_within(20s));
    t.wires.say(t.far, Heartbeat{.stream = 1, .complete = true});
  }
  SECTION("nor before it stops") {
    t.wires.say(t.far, Digest{.begins = 1});
    CHECK_FALSE(t.is_dropped_within(20s));
    t.wires.say(t.far, Digest{.request = Request::stopped});
  }
  SECTION("or ends a resync that nobody waits for") {
    t.wires.say(t.far, Digest{.begins = 1});
    t.wires.say(t.far, Heartbeat{.stream = 1, .complete = true, .resync = true});
  }
  SECTION("if anything is") {}
  CHECK(t.is_dropped_within(8s));
}
