#include "tests/catch.hpp"
#include "tests/gossip/helpers.hpp"

using namespace geolru::gossip;
namespace limits = geolru::crdt::limits;

namespace {

/// Two nodes, one of which has much to send; the other's link is held up in the middle of its catch-up.
void hold_up(Wires& wires, const Wires::Node& from, const Wires::Node& to) {
  REQUIRE(wires.run_until([&] {
    const auto link = link_between(from, to);
    return link && link->unsent > limits::link_window_bytes / 2;
  }));
  wires.stall(from, to);
}

/// A node that alone holds the one write of an origin, which is silent since.
struct Left {
  Wires wires;
  Wires::Node& node{wires.add(roomy())};

  enum class Closed : std::uint8_t { never, no, yes };  // over the write; never: nor over anything before

  explicit Left(Closed closed = Closed::no) {
    const Origin writer{77};
    geolru::crdt::Store theirs = store_of(writer);
    auto& gone = wires.stranger(node);
    wires.say(gone, hello_of(wires, node, writer));
    const Hlc before = theirs.clock().tick(wires.wall(node));
    theirs.set("k", "v", hour, wires.wall(node));
    wires.say(gone, Digest{.begins = 1});
    const Origin known = closed == Closed::never ? Origin{66} : writer;
    wires.say(gone, Close{.stream = 1, .complete = true, .closes = {{known, before}}});
    wires.say(gone, Records{.stream = 1, .records = {*theirs.peek(theirs.hash("k"))}});
    const Hlc after = theirs.clock().tick(wires.wall(node));
    if (closed == Closed::yes) wires.say(gone, Close{.stream = 1, .closes = {{writer, after}}});
    wires.run(5s);
  }

  Wires::Stranger& peer(Origin origin, Ms ahead = Ms{0}) {
    auto& peer = wires.stranger(node);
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
      if (const auto* close = std::get_if<Close>(&said)) ping = close->ping;
    }
    wires.say(peer, Close{.wall = wires.wall(node) + ahead, .pong = ping});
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

}  // namespace

TEST_CASE("backpressure: overwrites while a peer is away cost their keys, not their number", "[stream]") {
  Wires wires;
  auto& a = wires.add();
  auto& b = wires.add(joining({&a}, in_region("far")));
  settle(wires, a, b);
  wires.cut(a, b);
  wires.run(1s);
  constexpr int overwrites = 1'000'000;
  constexpr int keys = 100;
  for (int i = 0; i < overwrites; ++i)
    a.store->set("k" + std::to_string(i % keys), std::to_string(i), hour, wires.wall(a));
  const auto before = a.stats().values_out;
  wires.heal();
  REQUIRE(wires.run_until([&] { return wires.get(b, "k99") == std::to_string(overwrites - 1); }, 30s));
  wires.run(5s);
  for (int i = 0; i < keys; ++i)
    REQUIRE(wires.get(b, "k" + std::to_string(i)) == std::to_string(overwrites - keys + i));
  CHECK(a.stats().values_out - before == keys);
}

TEST_CASE("catch-up: after a short cut the changes that were kept answer it, and no entry is looked at",
          "[stream]") {
  Wires wires;
  auto& a = wires.add();
  auto& b = wires.add(joining({&a}, in_region("far")));
  auto& c = wires.add(joining({&a}));
  settle(wires, a, b);
  settle(wires, a, c);
  for (auto* const writer : {&a, &b, &c}) {
    for (int i = 0; i < 1'000; ++i) wires.set(*writer, writer->host + std::to_string(i), "v");
  }
  wires.run(10s);
  wires.cut(a, c);
  wires.cut(b, c);  // for good
  wires.run(10s);
  const auto walked = a.store->stats().shards_walked;
  for (int i = 0; i < 3; ++i) {
    wires.cut(a, b);
    const std::string missed = "missed" + std::to_string(i);
    if (i > 0) wires.set(a, missed, "v");
    wires.run(1s);
    wires.heal();
    wires.cut(a, c);
    wires.cut(b, c);
    REQUIRE(wires.run_until([&] { return streams(a, b) && (i == 0 || wires.get(b, missed) == "v"); }, 30s));
    CHECK(a.store->stats().shards_walked == walked);
  }
  CHECK(b.store->stats().shards_walked == 0);
}

TEST_CASE("catch-up: it closes over what was known when it began, not over what came since", "[stream]") {
  Wires wires;
  auto& a = wires.add(roomy());
  auto& c = wires.add(joining({&a}, roomy()));
  settle(wires, a, c);
  wires.set(c, "first", "v");  // so that the walk visits this origin's log before it is held up
  wires.run(10ms);
  fill(wires, a);
  auto& b = wires.add(joining({&a}, roomy()));
  wires.cut(b, c);
  hold_up(wires, a, b);
  const auto late = wires.set(c, "late", "v");
  REQUIRE(wires.run_until([&] { return closed_at(a, c.origin()) > late.hlc; }, 2s));
  wires.stall(a, b, false);
  REQUIRE(wires.run_until([&] { return link_between(b, a)->live_in; }, 2s));
  CHECK((closed_at(b, c.origin()) < late.hlc || wires.get(b, "late") == "v"));
}

TEST_CASE("catch-up: its end closes what was told up to its beginning, and no stream but its own",
          "[stream]") {
  Wires wires;
  auto& node = wires.add();
  auto& stranger = wires.stranger(node);
  wires.say(stranger, hello_of(wires, node));
  constexpr Origin other{99}, unheard{100};
  const auto ago = [&](std::int64_t ms) { return Hlc::at(wires.wall(node) - Ms{ms}); };
  const Hlc before = ago(30), after = ago(20), last = ago(10);
  wires.say(stranger, Digest{.closed = {{other, before}}});
  wires.say(stranger, Digest{.role = Role::member, .begins = 7});
  wires.say(stranger, Digest{.closed = {{other, after}, {unheard, after}}});
  wires.say(stranger, Close{.stream = 6, .complete = true});
  CHECK(closed_at(node, other).is_zero());
  wires.say(stranger, Digest{.begins = 8});
  wires.say(stranger, Digest{.closed = {{other, last}}});
  wires.say(stranger, Close{.stream = 8, .complete = true, .acknowledged = {{other, last}}});
  CHECK(closed_at(node, other) == after);
  CHECK(closed_at(node, unheard) == after);
  wires.say(stranger, Close{.stream = 9, .complete = true});
  CHECK(closed_at(node, other) == after);
}

TEST_CASE("offers: none before the last was answered, however long that takes", "[anti-entropy]") {
  Left t;
  auto& peer = t.peer(Origin{88});
  const auto before = t.node.stats().catch_ups;
  for (int i = 0; i < 20; ++i) {
    t.wires.say(peer, Digest{.ask = Ask::offer});
    t.wires.run(3s);
  }
  CHECK(t.node.stats().catch_ups == before + 1);
  CHECK(heard(peer, [](const Received& said) {
    const auto* close = std::get_if<Close>(&said);
    return close != nullptr && close->complete && close->answer;
  }));
  t.answer(peer);
  t.wires.say(peer, Digest{.ask = Ask::offer});
  CHECK(t.node.stats().catch_ups == before + 2);
}

TEST_CASE("offers: one whose end was never sent is made again", "[anti-entropy]") {
  Left t;
  auto& peer = t.peer(Origin{88}, -10s);  // The write is held back for its clock, and the end with it.
  const auto before = t.node.stats().catch_ups;
  for (int i = 0; i < 3; ++i) t.wires.say(peer, Digest{.ask = Ask::offer});
  CHECK(t.node.stats().catch_ups == before + 1);
  t.wires.say(peer, Digest{.ask = Ask::catch_up});
  t.wires.say(peer, Digest{.ask = Ask::offer});
  CHECK(t.node.stats().catch_ups == before + 3);
  CHECK(t.records_to(peer) == 0);
}

// Swarm seed 1759096883: the writes of one that had closed nothing were sent with every offer.
TEST_CASE("offers: what cannot be closed is sent once a link, or again if it was refused", "[anti-entropy]") {
  Left t{GENERATE(Left::Closed::never, Left::Closed::no)};
  auto& peer = t.peer(Origin{88});
  for (int i = 0; i < 3; ++i) {
    t.wires.run(1ms);
    t.wires.say(peer, Digest{.ask = Ask::offer});
    t.answer(peer);
  }
  CHECK(t.records_to(peer) == 1);
  t.wires.say(peer, Refused{.stream = 1, .stamp = {Hlc::at(t.wires.wall(t.node)), Origin{77}}, .wait_ms = 1});
  t.wires.run(1s);
  t.wires.say(peer, Digest{.ask = Ask::offer});
  CHECK(t.records_to(peer) == 2);
}

// Swarm seed 40002073: links that nobody needed were made again and again, and each began with all of that.
TEST_CASE("offers: what cannot be closed is not sent again over the next link", "[anti-entropy]") {
  Left t;
  auto& first = t.peer(Origin{88});
  t.wires.run(1ms);
  t.wires.say(first, Digest{.ask = Ask::offer});
  const bool is_answered = GENERATE(false, true);
  if (is_answered) t.answer(first);
  t.wires.act(t.node, [&](Engine& engine, Now now) { engine.disconnected(now, first.link, "lost"); });
  auto& second = t.peer(Origin{88});
  t.wires.say(second, Digest{.ask = Ask::offer});
  CHECK(t.records_to(first) + t.records_to(second) == (is_answered ? 1 : 2));
}

// Swarm seed 530315: the offer left out what the catch-up before it had held back, and closed over it.
TEST_CASE("offers: what a stream still held back when it ended was not sent", "[anti-entropy]") {
  Left t;
  auto& peer = t.peer(Origin{88}, -7s);  // The write is 5 s old.
  t.wires.say(peer, Digest{.ask = Ask::catch_up});
  REQUIRE(t.node.stats().records_held_back == 1);
  t.wires.say(peer, Digest{.ask = Ask::offer});
  t.wires.run(3s);
  CHECK(t.records_to(peer) == 1);
}

TEST_CASE("offers: nor what a node held back when it fell silent", "[anti-entropy]") {
  Left t;
  std::array<Wires::Stranger*, 2> peers{&t.peer(Origin{88}, -7s), &t.peer(Origin{99}, -7s)};
  const auto run = [&](Ms time, Ms ahead) {
    for (Ms passed{0}; passed < time; passed += 200ms) {
      for (Wires::Stranger* peer : peers) {
        t.wires.say(*peer, Close{.answer = true, .wall = t.wires.wall(t.node) + ahead});
        t.answer(*peer, ahead);
      }
      t.wires.run(200ms);
    }
  };
  t.wires.say(*peers[0], Digest{.ask = Ask::catch_up});
  REQUIRE(t.node.stats().records_held_back == 1);
  run(1s, -7s);
  REQUIRE(t.node.engine->clock_is_wrong());
  run(4s, 0s);
  REQUIRE_FALSE(t.node.engine->clock_is_wrong());
  REQUIRE(t.records_to(*peers[0]) == 0);
  t.wires.say(*peers[0], Digest{.closed = t.node.engine->closed(), .ask = Ask::offer});
  CHECK(t.records_to(*peers[0]) == 1);
}

// A refusal may be on its way when the next offer begins.
TEST_CASE("offers: what was sent counts as taken once the peer has answered", "[anti-entropy]") {
  Left t;
  auto& peer = t.peer(Origin{88});
  t.wires.run(1ms);
  t.wires.say(peer, Digest{.ask = Ask::catch_up});
  REQUIRE(t.records_to(peer) == 1);
  const bool is_answered = GENERATE(false, true);
  if (is_answered) t.answer(peer);
  t.wires.say(peer, Digest{.ask = Ask::offer});
  CHECK(t.node.stats().catch_ups == 2);
  CHECK(t.records_to(peer) == (is_answered ? 1 : 2));
}

// Swarm seed 4205586610: each change of ingress sent a large tail again, which delayed the link into the next change.
TEST_CASE("offers: a new ingress catches a neighbour up by the rules of offers", "[anti-entropy]") {
  Left t;
  auto& neighbour = t.peer(Origin{88});
  t.wires.run(1ms);
  t.wires.say(neighbour, Digest{.ask = Ask::catch_up});
  t.answer(neighbour);
  const Origin far{99};
  Hello hello = hello_of(t.wires, t.node, far);
  hello.region = "far";
  auto& writer = t.wires.stranger(t.node);
  t.wires.say(writer, hello);
  t.wires.say(writer, Digest{.role = Role::ingress});
  std::uint32_t stream = 0;
  const auto relay_anew = [&] {
    t.wires.say(writer, Digest{.role = Role::ingress, .begins = ++stream, .asks = 1});
    const Stamps closes{{far, Hlc::at(t.wires.wall(t.node))}};
    t.wires.say(writer, Close{.stream = stream, .complete = true, .closes = closes});
    t.wires.run(700ms);
    t.wires.say(neighbour, Digest{});  // a report, without any close of the writer
  };
  const auto before = t.node.stats().catch_ups;
  for (int i = 0; i < 4; ++i) relay_anew();
  CHECK(t.node.stats().catch_ups == before + 1);
  t.answer(neighbour);
  relay_anew();
  CHECK(t.node.stats().catch_ups == before + 2);
  CHECK(t.records_to(neighbour) == 1);
}

TEST_CASE("offers: a tail that waited for room is sent, also if it was closed meanwhile", "[anti-entropy]") {
  Left t;
  fill(t.wires, t.node);
  t.wires.run(1s);
  auto& peer = t.peer(Origin{88});
  t.wires.say(peer, Digest{.closed = t.node.engine->closed(), .ask = Ask::catch_up});
  t.answer(peer);
  REQUIRE(t.records_to(peer) == 1);

  const Origin writer{55};
  geolru::crdt::Store theirs = store_of(writer);
  auto& silent = t.peer(writer);
  t.wires.say(silent, Digest{.begins = 1});
  const Hlc long_ago = Hlc::at(t.wires.wall(t.node) - 10s);
  t.wires.say(silent, Close{.stream = 1, .complete = true, .closes = {{writer, long_ago}}});
  const Hlc written = theirs.set("late", "v", hour, t.wires.wall(t.node)).stamp.hlc;
  t.wires.say(silent, Records{.stream = 1, .records = {*theirs.peek(theirs.hash("late"))}});

  std::vector<LinkId> slow;  // Together they fill the window of all links.
  for (std::uint64_t i = 0; i < 200; ++i) {
    auto& one = t.peer(Origin{100 + i});
    one.reads = false;
    t.wires.say(one, Digest{.ask = Ask::catch_up});
    slow.push_back(one.link);
  }
  t.wires.say(peer, Digest{.closed = t.node.engine->closed(), .ask = Ask::offer});
  REQUIRE(t.records_to(peer) == 1);
  t.wires.say(silent, Close{.stream = 1, .closes = {{writer, written}}});
  for (const LinkId link : slow)
    t.wires.act(t.node, [&](Engine& engine, Now now) { engine.disconnected(now, link, "lost"); });
  t.wires.run(1s);
  CHECK(t.records_to(peer) == 2);
}

TEST_CASE("offers: what comes of a silent member behind a catch-up is sent after it", "[anti-entropy]") {
  Left t;
  fill(t.wires, t.node);
  auto& peer = t.peer(Origin{88});
  t.wires.run(1ms);
  peer.reads = false;
  t.wires.say(peer, Digest{.ask = Ask::catch_up});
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

  const auto unread = t.node.engine->links();
  peer.reads = true;
  for (const Engine::LinkView& link : unread)
    t.wires.act(t.node, [&](Engine& engine, Now now) { engine.sent(now, link.id, link.unsent); });
  t.wires.run(1ms);
  REQUIRE(t.records_to(peer) < 31 + late);
  t.answer(peer);
  t.wires.say(peer, Digest{.ask = Ask::offer});
  t.wires.run(1ms);
  std::set<std::string> heard;
  for (const Frame& frame : peer.heard) {
    const Received said = decoded(frame);
    if (const auto* some = std::get_if<ReceivedRecords>(&said))
      for (const auto& record : some->records) heard.emplace(record.key);
  }
  CHECK(heard.size() == 31 + late);
}

// Swarm seed 1515: it was offered the same every second, for as long as its clock was behind.
TEST_CASE(
    "offers: a peer is sent nothing twice that it took, whether or not it closes it, and over whatever links",
    "[anti-entropy]") {
  Left t{Left::Closed::yes};
  auto& peer = t.peer(Origin{88});
  const auto offers = [&](Wires::Stranger& to) {
    const auto before = t.node.stats().catch_ups;
    t.wires.say(to, Digest{.ask = Ask::offer});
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
    t.wires.say(peer, Digest{.closed = {{Origin{77}, closed_at(t.node, Origin{77})}}});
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
    t.wires.say(other, Close{.answer = true});
    CHECK(offers(other) == 1);
    t.answer(other);
    CHECK(offers(other) == 1);
    CHECK(t.records_to(other) == 2);
  }
}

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

// Swarm seed 434: a value of 12 s was offered again and again, over links that were given up after 5 s.
TEST_CASE("unneeded links: none before what was offered on it is answered", "[anti-entropy]") {
  Unneeded t;
  SECTION("by the node that offers") {
    t.wires.say(t.far, Digest{.ask = Ask::offer});
    REQUIRE(t.records_to(t.far) == 1);
    CHECK_FALSE(t.is_dropped_within(20s));
    t.answer(t.far);
  }
  SECTION("by the node to which it is offered") {
    t.wires.say(t.far, Digest{.begins = 1});
    CHECK_FALSE(t.is_dropped_within(20s));
    t.wires.say(t.far, Close{.stream = 1, .complete = true});
  }
  SECTION("nor before it stops") {
    t.wires.say(t.far, Digest{.begins = 1});
    CHECK_FALSE(t.is_dropped_within(20s));
    t.wires.say(t.far, Digest{.ask = Ask::stopped});
  }
  SECTION("or ends a resync that nobody waits for") {
    t.wires.say(t.far, Digest{.begins = 1});
    t.wires.say(t.far, Close{.stream = 1, .complete = true, .resync = true});
  }
  SECTION("if anything is") {}
  CHECK(t.is_dropped_within(8s));
}

// Swarm seed 8000828: a catch-up that was not passed on ended after the peer had been asked for one that is.
TEST_CASE("catch-up: what one brought that is not passed on is not closed for the neighbours", "[stream]") {
  Wires wires;
  auto& node = wires.add();
  auto& near = wires.add(joining({&node}));
  settle(wires, node, near);
  const Origin origin{77};
  geolru::crdt::Store theirs = store_of(origin);
  theirs.set("k", "v", hour, wires.wall(node));
  const Records records{.stream = 1, .records = {*theirs.peek(theirs.hash("k"))}};
  const Stamps closes{{origin, records.records[0].meta.stamp.hlc}};
  auto& far = wires.stranger(node);
  Hello hello = hello_of(wires, node, origin);
  hello.region = "far";
  wires.say(far, hello);
  wires.say(far, Digest{.role = Role::member});
  REQUIRE(takes_ask(far, Ask::catch_up));
  wires.say(far, Digest{.role = Role::member, .begins = 1, .asks = 1});
  wires.say(far, records);
  wires.say(far, Digest{.role = Role::ingress, .asks = 1});
  REQUIRE(takes_ask(far, Ask::catch_up));
  const auto end = [&](std::uint32_t stream) {
    wires.say(far, Close{.stream = stream, .complete = true, .closes = closes, .wall = wires.wall(node)});
    wires.say(far, Close{.stream = stream, .closes = closes, .wall = wires.wall(node)});
    wires.run(1s);
  };
  end(1);
  CHECK(node.engine->closed() >= closes);
  const bool near_closes = !geolru::crdt::find_stamp(near.engine->closed(), origin).is_zero();
  CHECK((!near_closes || wires.get(near, "k") == "v"));
  wires.say(far, Digest{.role = Role::ingress, .begins = 2, .asks = 2});
  wires.say(far, Records{.stream = 2, .records = records.records});
  end(2);
  CHECK(wires.get(near, "k") == "v");
}

TEST_CASE("catch-up: a stream that stops is asked for at once, unless it got nowhere or stops all the time",
          "[stream]") {
  const auto asks_in_a_second = [](Ms each_lasts, bool gets_further) {
    Wires wires;
    auto& node = wires.add();
    auto& stranger = wires.stranger(node);
    wires.say(stranger, hello_of(wires, node));
    wires.say(stranger, Digest{.role = Role::member});
    std::uint32_t asks = 0;
    for (const SteadyMs end = wires.steady + 1s; wires.steady < end; wires.run(1ms)) {
      if (!takes_ask(stranger, Ask::catch_up)) continue;
      ++asks;
      wires.say(stranger, Digest{.role = Role::member, .begins = asks, .asks = asks});
      if (gets_further) wires.say(stranger, Close{.stream = asks, .complete = true});
      wires.run(each_lasts);
      wires.say(stranger, Digest{.ask = Ask::stopped, .role = Role::member, .asks = asks});
    }
    CHECK(asks >= 2u);
    return asks;
  };
  CHECK(asks_in_a_second(60ms, true) >= 16u);
  // Swarm seed 4541: a thousand a second, for as long as the two clocks are apart.
  CHECK(asks_in_a_second(60ms, false) <= 6u);
  // Swarm seed 49800: a relay without room for stubs lost its stream with each late write.
  CHECK(asks_in_a_second(0ms, true) <= 10u);
}

TEST_CASE("catch-up: it does not close over a stub that was dropped before its turn", "[stream]") {
  Wires wires;
  Setup forgetful = roomy();
  forgetful.store.stub_slots = 2;
  forgetful.store.stub_age_min = Ms{0};
  auto& a = wires.add(forgetful);
  wires.set(a, "own", "v");  // so that the walk visits this log first
  auto& b = wires.add(joining({&a}, roomy()));
  auto& c = wires.add(joining({&a, &b}, roomy()));
  settle(wires, a, c);
  settle(wires, b, c);
  wires.set(c, "k", "old");
  wires.run(1s);
  REQUIRE(wires.get(b, "k") == "old");
  wires.cut(a, b);
  wires.cut(b, c);
  const auto erased = wires.erase(c, "k");
  wires.run(1s);
  wires.cut(a, c);
  fill(wires, a);
  wires.heal();
  wires.cut(b, c);
  wires.cut(a, c);
  hold_up(wires, a, b);
  REQUIRE(a.store->peek(a.store->hash("k")));
  for (int i = 0; i < 4; ++i) wires.erase(a, "big" + std::to_string(i));
  REQUIRE_FALSE(a.store->peek(a.store->hash("k")));  // the oldest stub went
  wires.stall(a, b, false);
  for (int i = 0; i < 4'000; ++i) {
    wires.run(5ms);
    REQUIRE((closed_at(b, c.origin()) < erased.hlc || wires.get(b, "k") == "-"));
  }
  CHECK(wires.get(b, "k") == "-");
}
