#include "gossip/replication/streams/resume_token.hpp"
#include "tests/gossip/dialogue.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;
namespace limits = geolru::crdt::limits;

namespace {

constexpr int values = 240;

/// Many windows' worth fit, in shards of which a window holds several.
Setup sharded(Setup setup = roomy()) {
  setup.store.shards = 32;
  return setup;
}
/// The same, and it remembers few deletions.
Setup forgetful() {
  Setup setup = sharded();
  setup.store.stub_slots = 32;  // one a shard
  setup.store.stub_age_min = Ms{0};
  return setup;
}

void fill_all(Wires& wires, Wires::Node& node) {
  for (int i = 0; i < values; ++i) wires.set(node, "v" + std::to_string(i), std::string(40'000, 'x'));
}
bool holds_all(const Wires& wires, Wires::Node& node) {
  for (int i = 0; i < values; ++i) {
    if (wires.get(node, "v" + std::to_string(i)) == "-") return false;
  }
  return true;
}

/// Some more values come to `to`; then the link is lost.
void snap_after_some(Wires& wires, const Wires::Node& from, const Wires::Node& to, std::uint64_t some = 20) {
  const auto before = to.stats().values_in;
  REQUIRE(wires.run_until([&] { return to.stats().values_in >= before + some; }, 20s));
  wires.snap(from, to);
  wires.run(1ms);
}

/// The order of a shard's walk. Its low bits tell the shard.
std::uint64_t place_of(const Wires::Node& node, std::string_view key) {
  return static_cast<std::uint64_t>(geolru::crdt::Placement{0}.place_of(node.store->hash(key)));
}

/// A key of that shard; of those that begin so, it passes over `others`. The first that is walked is 0, the last 31.
std::string key_in(const Wires::Node& node, std::uint64_t shard, const std::string& prefix = "k",
                   int others = 0) {
  for (int i = 0;; ++i) {
    std::string key = prefix + std::to_string(i);
    if (place_of(node, key) % 32 == shard && others-- == 0) return key;
  }
}

ResumeToken mark_of(Origin incarnation, std::size_t shards, std::uint64_t head = 1) {
  return make_resume_token(incarnation, {.heads = std::vector(shards, head)});
}

/// `b` was cut off from `a` when `a` got all there is to catch up on.
struct Behind {
  Wires wires;
  Wires::Node& a;
  Wires::Node& b;

  explicit Behind(const Setup& of_a = sharded(), const Setup& of_b = sharded())
      : a{wires.add(of_a)}, b{wires.add(joining({&a}, of_b))} {}
};

}  // namespace

TEST_CASE("mark: it is read by the life that made it, and nonsense by nobody", "[stream]") {
  using geolru::crdt::Visited;
  const Visited visited{.heads = {5, 0, std::uint64_t{1} << 55},
                        .last = Visited::Last::slots,
                        .next = geolru::crdt::KeyHash{7}};
  const ResumeToken resume_token = make_resume_token(Origin{1}, visited);
  CHECK(read_resume_token(resume_token, Origin{1}) == visited);
  CHECK(read_resume_token(resume_token, Origin{2}) == Visited{});
  for (std::size_t cut = 1; cut < resume_token.size(); ++cut) {
    const ResumeToken part(resume_token.begin(), resume_token.end() - static_cast<std::ptrdiff_t>(cut));
    CHECK(read_resume_token(part, Origin{1}).heads.size() == (cut == 7 ? 2 : cut == 14 ? 1 : 0));
  }
  ResumeToken nonsense = resume_token;
  nonsense[16] = std::byte{3};
  CHECK(read_resume_token(nonsense, Origin{1}) == Visited{});
  CHECK(make_resume_token(Origin{1}, {}).empty());
  CHECK(read_resume_token(mark_of(Origin{1}, limits::shards_max), Origin{1}).heads.size() ==
        limits::shards_max);
}

TEST_CASE("catch-up: one that loses its link goes on where it had got to", "[stream]") {
  Setup setup = sharded();
  setup.store.shards = GENERATE(std::size_t{1}, std::size_t{32});
  Behind t{setup};
  fill_all(t.wires, t.a);
  for (int cut = 0; cut < 3; ++cut) snap_after_some(t.wires, t.a, t.b);
  REQUIRE(t.wires.run_until([&] { return holds_all(t.wires, t.b); }, 20s));
  CHECK(t.a.stats().catch_ups_resumed == 3);
  CHECK(t.b.stats().values_in < values * 13 / 10);
  t.wires.run(3s);
  CHECK(streams(t.a, t.b));
  CHECK(closed_at(t.b, t.a.origin()) >= geolru::crdt::Hlc::at(t.wires.wall(t.a) - 2s));
}

TEST_CASE("catch-up: a node that begins from nothing does not go on where its last life had got to",
          "[stream]") {
  Behind t;
  fill_all(t.wires, t.a);
  snap_after_some(t.wires, t.a, t.b);
  t.b.wall_offset = 15s;
  t.wires.set(t.b, "ahead", "v");
  t.b.wall_offset = 0ms;
  t.wires.act(t.b, [](Engine& engine, Now now) { engine.wake(now); });
  REQUIRE(t.b.stats().lives_from_nothing == 1);
  CHECK(t.wires.run_until([&] { return holds_all(t.wires, t.b); }, 5s));
  CHECK(t.a.stats().catch_ups_resumed == 0);
}

TEST_CASE("catch-up: one that is cut off goes on with the same peer, though others hold it all, too",
          "[stream]") {
  Behind t;
  auto& c = t.wires.add(joining({&t.a}, sharded()));
  fill_all(t.wires, t.a);
  t.wires.cut(t.b, c);
  settle(t.wires, t.a, c);
  REQUIRE(holds_all(t.wires, c));
  Setup late = joining({&t.a, &c}, sharded());
  auto& d = t.wires.add(late);
  for (int cut = 0; !holds_all(t.wires, d); ++cut) {
    const auto before = d.stats().values_in;
    REQUIRE(
        t.wires.run_until([&] { return d.stats().values_in >= before + 20 || holds_all(t.wires, d); }, 20s));
    t.wires.snap(cut % 2 == 0 ? t.a : c, d);
    t.wires.run(1ms);
  }
  CHECK(d.stats().values_in < values * 13 / 10);
}

TEST_CASE("catch-up: a node that was cut off from all is sent what it missed by one", "[stream]") {
  Wires wires;
  std::vector<Wires::Node*> nodes;
  for (int i = 0; i < 5; ++i)
    nodes.push_back(&wires.add(nodes.empty() ? sharded() : joining({nodes.front()}, sharded())));
  Wires::Node& away = *nodes.back();
  for (Wires::Node* other : nodes) {
    if (other != &away) settle(wires, *other, away);
  }
  for (Wires::Node* other : nodes) {
    if (other != &away) wires.cut(*other, away);
  }
  fill_all(wires, *nodes.front());
  wires.run(20s);
  const auto before = away.stats().values_in;
  wires.latency = 100ms;  // so that all are linked before the first has sent it
  wires.heal();
  REQUIRE(wires.run_until([&] { return holds_all(wires, away); }, 30s));
  wires.run(10s);
  CHECK(away.stats().values_in - before < values * 13 / 10);
  for (Wires::Node* other : nodes) CHECK((other == &away || streams(*other, away)));
}

TEST_CASE("catch-up: what was written where it had been is streamed once it is over", "[stream]") {
  Behind t;
  fill_all(t.wires, t.a);
  snap_after_some(t.wires, t.a, t.b);
  const std::string early = key_in(t.a, 0);
  t.wires.set(t.a, early, "v");
  snap_after_some(t.wires, t.a, t.b);
  CHECK(t.wires.get(t.b, early) == "-");
  REQUIRE(t.wires.run_until([&] { return t.wires.get(t.b, early) == "v"; }, 20s));
}

TEST_CASE("catch-up: one that goes on closes what it was to close when it first began", "[stream]") {
  Behind t;
  auto& c = t.wires.add(joining({&t.a}, sharded()));
  t.wires.cut(t.b, c);
  settle(t.wires, t.a, c);
  t.wires.snap(t.a, t.b);
  fill_all(t.wires, t.a);
  snap_after_some(t.wires, t.a, t.b);
  t.wires.cut(t.a, t.b);
  // What is streamed to all needs no relaying, and so is no change that links are to hear of.
  const auto late = t.wires.set(c, key_in(c, 0), "v");
  REQUIRE(t.wires.run_until([&] { return closed_at(t.a, c.origin()) > late.hlc; }, 5s));
  t.wires.heal();
  t.wires.cut(t.b, c);
  REQUIRE(t.wires.run_until([&] {
    const auto link = link_between(t.b, t.a);
    return link && link->live_in;
  }));
  REQUIRE(t.a.stats().catch_ups_resumed > 0);
  CHECK((closed_at(t.b, c.origin()) < late.hlc || t.wires.get(t.b, key_in(c, 0)) == "v"));
}

TEST_CASE("catch-up: one that would go on where something was forgotten meanwhile closes nothing",
          "[stream]") {
  Behind t{forgetful()};
  const std::string last = key_in(t.a, 31);
  t.wires.set(t.a, last, "old");
  settle(t.wires, t.a, t.b);
  REQUIRE(t.wires.get(t.b, last) == "old");
  t.wires.cut(t.a, t.b);
  fill_all(t.wires, t.a);
  t.wires.heal();
  snap_after_some(t.wires, t.a, t.b);
  t.wires.cut(t.a, t.b);
  const auto erased = t.wires.erase(t.a, last);
  for (int i = 0; i < 400; ++i) t.wires.erase(t.a, "other " + std::to_string(i));
  REQUIRE_FALSE(t.a.store->peek(t.a.store->hash(last)));
  t.wires.heal();
  for (int i = 0; i < 20'000; ++i) {
    t.wires.run(1ms);
    REQUIRE((closed_at(t.b, t.a.origin()) < erased.hlc || t.wires.get(t.b, last) == "-"));
  }
  CHECK(closed_at(t.b, t.a.origin()) >= erased.hlc);
  CHECK(holds_all(t.wires, t.b));
}

// Swarm seed 4000206: offers took the room that going on needed, and every link began from the start.
TEST_CASE("catch-up: where one is to go on, no offer is asked for", "[stream]") {
  Wires wires;
  auto& node = wires.add();
  const Origin origin{77};
  geolru::crdt::Store theirs = store_of(origin);
  theirs.set("k", "v", hour, wires.wall(node));
  auto& lost = wires.stranger(node);
  wires.say(lost, hello_of(wires, node, origin));
  wires.say(lost, Digest{.role = Role::member, .begins = 1});
  wires.say(
      lost,
      Records{.stream = 1, .records = {*theirs.peek(theirs.hash("k"))}, .resume_token = mark_of(origin, 32)});
  REQUIRE(wires.get(node, "k") == "v");
  wires.act(node, [&](Engine& engine, Now now) { engine.disconnected(now, lost.link, "lost"); });
  // It is linked again, and has yet to say that it streams.
  auto& peer = wires.stranger(node);
  wires.say(peer, hello_of(wires, node, origin));
  peer.heard.clear();
  wires.run(9s);
  CHECK(heard(peer, [](const Received& said) { return std::holds_alternative<Digest>(said); }));
  CHECK_FALSE(takes_ask(peer, Request::push));
  // A peer that does not say so in time is asked for one.
  wires.say(peer, Heartbeat{});
  wires.run(3s);
  CHECK(takes_ask(peer, Request::push));
}

TEST_CASE("catch-up: its last records tell no mark, since its end is behind them", "[stream]") {
  Wires wires;
  auto& a = wires.add(sharded());
  wires.set(a, "k", "v");
  auto& stranger = wires.stranger(a);
  stranger.sends_receipts = true;
  wires.say(stranger, hello_of(wires, a));
  const auto marks_after = [&](Digest ask) {
    stranger.heard.clear();
    wires.say(stranger, ask);
    std::vector<bool> has_mark;
    for (const Frame& frame : stranger.heard) {
      const Received said = decoded(frame);
      if (const auto* some = std::get_if<ReceivedRecords>(&said))
        has_mark.push_back(!some->resume_token.empty());
    }
    return has_mark;
  };
  CHECK(marks_after({.request = Request::catch_up, .role = Role::member}) == std::vector{false});
  for (int i = 0; i < 2; ++i) wires.set(a, "v" + std::to_string(i), std::string(10'000, 'x'));
  CHECK(marks_after({.request = Request::catch_up, .role = Role::member}) == std::vector{true, false});
}

TEST_CASE("catch-up: marks that nobody made are harmless", "[stream]") {
  Wires wires;
  auto& a = wires.add(sharded());
  wires.set(a, "k", "v");
  for (const ResumeToken& resume_token :
       {ResumeToken(3, std::byte{1}), ResumeToken(limits::resume_token_bytes_max, std::byte{255}),
        mark_of(Origin{99}, 32), mark_of(a.origin(), 40, ~std::uint64_t{0})}) {
    auto& stranger = wires.stranger(a);
    wires.say(stranger, hello_of(wires, a));
    wires.say(stranger,
              Digest{.request = Request::catch_up, .role = Role::member, .resume_token = resume_token});
    CHECK(heard(stranger, [](const Received& said) {
      const auto* records = std::get_if<ReceivedRecords>(&said);
      return records != nullptr && records->records.size() == 1;
    }));
    wires.run(2s);
    CHECK_FALSE(stranger.hung_up);
    wires.act(a, [&](Engine& engine, Now now) { engine.disconnected(now, stranger.link, "over"); });
  }
}

TEST_CASE("resync: one that loses its link goes on where it had got to", "[resync]") {
  Setup setup = forgetful();
  setup.store.shards = GENERATE(std::size_t{1}, std::size_t{32});
  Behind t{setup};
  fill_all(t.wires, t.a);
  for (int i = 0; i < 400; ++i) t.wires.erase(t.a, "gone " + std::to_string(i));
  REQUIRE_FALSE(t.a.store->gc_horizons().empty());
  for (int cut = 0; cut < 3; ++cut) snap_after_some(t.wires, t.a, t.b);
  REQUIRE(t.wires.run_until([&] { return holds_all(t.wires, t.b) && streams(t.a, t.b); }, 20s));
  CHECK(t.a.stats().resyncs == 4);
  CHECK(t.a.stats().catch_ups_resumed == 3);
  CHECK(t.b.stats().values_in < values * 13 / 10);
}

TEST_CASE("resync: what was written while its link was lost stays, whatever is forgotten until its end",
          "[resync]") {
  Setup of_b = sharded();
  of_b.store.stub_age_min = Ms{0};
  Behind t{forgetful(), of_b};
  fill_all(t.wires, t.a);
  for (int i = 0; i < 400; ++i) t.wires.erase(t.a, "gone " + std::to_string(i));
  snap_after_some(t.wires, t.a, t.b);
  const std::string own = key_in(t.a, 31, "own ");
  t.wires.set(t.b, own, "v");
  REQUIRE(t.wires.run_until([&] { return t.wires.get(t.a, own) == "v"; }, 5s));
  REQUIRE_FALSE(holds_all(t.wires, t.b));
  t.wires.snap(t.a, t.b);
  t.wires.cut(t.a, t.b);
  const auto erase_one_in_each = [&](const std::string& prefix) {
    for (std::uint64_t shard = 0; shard < 32; ++shard) t.wires.erase(t.a, key_in(t.a, shard, prefix));
  };
  erase_one_in_each("later ");
  t.wires.run(2s);
  t.wires.heal();
  const auto before = t.b.stats().values_in;
  REQUIRE(t.wires.run_until([&] { return t.b.stats().values_in >= before + 10; }, 20s));
  REQUIRE_FALSE(holds_all(t.wires, t.b));
  erase_one_in_each("last ");  // for which those are forgotten
  REQUIRE(t.wires.run_until([&] { return streams(t.a, t.b); }, 20s));
  CHECK(holds_all(t.wires, t.b));
  CHECK(t.wires.get(t.b, own) == "v");
}

TEST_CASE("resync: what was confirmed before the link was lost stays, what nobody confirmed goes",
          "[resync]") {
  Behind t{forgetful()};
  settle(t.wires, t.a, t.b);
  fill_all(t.wires, t.a);
  const std::string erased = key_in(t.a, 31);
  t.wires.set(t.a, erased, "old");
  t.wires.run(2s);
  REQUIRE(holds_all(t.wires, t.b));
  t.wires.cut(t.a, t.b);
  t.wires.erase(t.a, erased);
  for (int i = 0; i < 200; ++i) t.wires.set(t.a, "n" + std::to_string(i), std::string(40'000, 'x'));
  for (int i = 0; i < 400; ++i) t.wires.erase(t.a, "gone " + std::to_string(i));
  t.wires.heal();
  REQUIRE(t.wires.run_until([&] { return t.a.stats().resyncs == 1; }, 20s));
  snap_after_some(t.wires, t.a, t.b);
  snap_after_some(t.wires, t.a, t.b);
  const auto before = t.b.stats().values_in;
  REQUIRE(t.wires.run_until([&] { return streams(t.a, t.b); }, 20s));
  CHECK(t.a.stats().catch_ups_resumed >= 2);
  CHECK(t.wires.get(t.b, erased) == "-");
  CHECK(holds_all(t.wires, t.b));
  CHECK(t.b.stats().values_in - before < 200);  // what it has closed comes without values
}

TEST_CASE(
    "resync: what was confirmed, and is erased and forgotten meanwhile, is not served once that is closed",
    "[resync]") {
  Behind t{forgetful()};
  t.wires.set(t.a, key_in(t.a, 0), "v");
  // Few come before it.
  std::string erased = key_in(t.a, 1);
  for (int i = 1; i < 50; ++i) {
    if (std::string other = key_in(t.a, 1, "k", i); place_of(t.a, other) < place_of(t.a, erased))
      erased = other;
  }
  t.wires.set(t.a, erased, "old");
  // So many more in its shard that the link is lost in the midst of them.
  for (int i = 0; i < 100; ++i) t.wires.set(t.a, key_in(t.a, 1, "v", i), std::string(40'000, 'x'));
  for (int i = 0; i < 400; ++i) t.wires.erase(t.a, "gone " + std::to_string(i));
  REQUIRE_FALSE(t.a.store->gc_horizons().empty());
  snap_after_some(t.wires, t.a, t.b);
  t.wires.cut(t.a, t.b);
  // A node hides the values that it has copied until its joining ends.
  REQUIRE(t.wires.run_until([&] { return t.wires.get(t.b, erased) == "old"; }, 20s));
  // It lies before the mark, and its stub is forgotten, too.
  const auto erasure = t.wires.erase(t.a, erased);
  for (int i = 0; i < 4; ++i) t.wires.erase(t.a, key_in(t.a, 1, "other", i));
  REQUIRE_FALSE(t.a.store->peek(t.a.store->hash(erased)));
  t.wires.heal();
  for (int i = 0; i < 10'000; ++i) {
    t.wires.run(1ms);
    REQUIRE((closed_at(t.b, t.a.origin()) < erasure.hlc || t.wires.get(t.b, erased) == "-"));
  }
  CHECK(t.a.stats().catch_ups_resumed == 1);
  CHECK(closed_at(t.b, t.a.origin()) >= erasure.hlc);
}

TEST_CASE("resync: it ends on a slow link, however many deletions are forgotten meanwhile", "[resync]") {
  Behind t{forgetful()};
  fill_all(t.wires, t.a);
  int next = 0;
  const auto forget_some = [&] {
    for (int i = 0; i < 64; ++i) t.wires.erase(t.a, "gone " + std::to_string(next++));
  };
  for (int i = 0; i < 8; ++i) forget_some();
  REQUIRE(t.wires.run_until([&] { return t.a.stats().resyncs == 1; }, 20s));
  // About a window passes in a second.
  int seconds = 0;
  for (; seconds < 60 && !streams(t.a, t.b); ++seconds) {
    forget_some();
    t.wires.stall(t.a, t.b);
    t.wires.run(980ms);
    t.wires.stall(t.a, t.b, false);
    t.wires.run(20ms);
  }
  CHECK(seconds < 40);
  CHECK(t.a.stats().resyncs < 5);
  CHECK(t.b.stats().values_in < values * 13 / 10);
  CHECK(holds_all(t.wires, t.b));
  for (int i = 0; i < 50; ++i) {
    t.wires.run(100ms);
    forget_some();
  }
  t.wires.run(timing::behind_before_resync + 2s);  // The last deletions may need a resync of their own.
  CHECK(streams(t.a, t.b));
  CHECK(closed_at(t.b, t.a.origin()) >= geolru::crdt::Hlc::at(t.wires.wall(t.a) - 2s));
}

TEST_CASE_METHOD(Dialogue, "catch-up: a stop that was sent before the last ask arrived stops nothing",
                 "[stream]") {
  say(Digest{.role = Role::member});
  REQUIRE(takes_ask(peer, Request::catch_up));
  say(Digest{.request = Request::stopped, .role = Role::member, .requests = 0});
  CHECK_FALSE(takes_ask(peer, Request::catch_up));
  say(Digest{.request = Request::stopped, .role = Role::member, .requests = 1});
  CHECK(takes_ask(peer, Request::catch_up));
}

TEST_CASE_METHOD(Dialogue, "catch-up: the mark does not move past a record that was refused", "[stream]") {
  geolru::crdt::Store store = store_of(theirs);
  const auto records = [&](Ms ahead, const ResumeToken& resume_token) {
    store.set("k", "v", hour, wires.wall(node) + ahead);
    return Records{.stream = 1, .records = {*store.peek(store.hash("k"))}, .resume_token = resume_token};
  };
  say(Digest{.role = Role::member});
  say(Digest{.role = Role::member, .begins = 1, .requests = 1});
  say(records(0s, mark_of(theirs, 1)));
  say(records(1s, mark_of(theirs, 2)));
  REQUIRE(told<Refused>().size() == 1);
  wires.act(node, [&](Engine& engine, Now at) { engine.disconnected(at, peer.link, "lost"); });
  auto& again = greet(hello_of(wires, node, theirs));
  wires.say(again, Digest{.role = Role::member});
  CHECK(heard(again, [](const Received& said) {
    const auto* digest = std::get_if<Digest>(&said);
    return digest != nullptr && digest->request == Request::catch_up &&
           digest->resume_token != mark_of(theirs, 2);
  }));
}

TEST_CASE("catch-up: no mark is told while a record before it is held back", "[stream]") {
  Behind t;
  t.b.wall_offset = -400ms;
  settle(t.wires, t.a, t.b);
  t.wires.cut(t.a, t.b);
  fill_all(t.wires, t.a);
  t.wires.heal();
  snap_after_some(t.wires, t.a, t.b);
  const auto before = t.b.stats().values_in;
  REQUIRE(t.wires.run_until([&] { return t.b.stats().values_in > before; }));
  // Ahead of the walk, by another's clock: `b` would refuse it as yet.
  const std::string key = key_in(t.a, 20);
  const Hlc ahead = Hlc::at(t.wires.wall(t.a) + 490ms);
  t.a.store->apply({.meta = {t.a.store->hash(key), {ahead, Origin{5}}, ahead, 60'000, true}},
                   *t.a.store->clock().admit(ahead, t.wires.wall(t.a)), {}, t.wires.wall(t.a));
  REQUIRE(t.wires.run_until([&] { return holds_all(t.wires, t.b); }));
  REQUIRE(t.a.stats().records_held_back == 1);
  REQUIRE_FALSE(t.b.store->peek(t.b.store->hash(key)));
  for (const Wires::Arrival& arrival : t.wires.arrivals) {
    const Received said = decoded(arrival.frame);
    if (const auto* some = std::get_if<ReceivedRecords>(&said))
      REQUIRE(read_resume_token(some->resume_token, t.a.origin()).heads.size() <= 21);
  }
}

TEST_CASE("catch-up: one that goes on leaves out what the peer has closed meanwhile", "[stream]") {
  Dialogue t{sharded()};
  const auto closed = t.wires.set(t.node, key_in(t.node, 30), "v");
  t.wires.set(t.node, key_in(t.node, 31), "v");
  const auto early = t.node.stats().records_out;
  t.say(Digest{.watermarks = {{closed.origin, closed.hlc}},
               .request = Request::catch_up,
               .role = Role::member,
               .resume_token = mark_of(closed.origin, 2)});
  CHECK(t.node.stats().catch_ups_resumed == 1);
  CHECK(t.node.stats().records_out - early == 1);
}

TEST_CASE_METHOD(Dialogue, "catch-up: a node that serves data waits for its source for a limited time",
                 "[stream]") {
  catch_node_up({{third, now(-20s)}});
  say(Digest{.request = Request::stopped, .role = Role::member, .requests = 1});
  REQUIRE(takes_ask(peer, Request::catch_up));
  say(Digest{.role = Role::member, .begins = 2, .requests = 2});

  // A second peer has many writes that the node lacks, while the source's catch-up never ends.
  auto& other = greet(hello_of(wires, node, Origin{78}));
  wires.say(other, Digest{.watermarks = {{third, now()}}, .role = Role::member});
  geolru::crdt::Store store = store_of(theirs);
  const auto send_records_for = [&](Ms span) {
    for (Ms passed{0}; passed < span; passed += 500ms) {
      store.set("k", "v", hour, wires.wall(node));
      say(Records{.stream = 2, .records = {*store.peek(store.hash("k"))}});
      wires.say(other, Heartbeat{});
      wires.run(500ms);
    }
  };
  send_records_for(9s);
  CHECK_FALSE(takes_ask(other, Request::catch_up));
  send_records_for(2s);
  CHECK(takes_ask(other, Request::catch_up));
}
