// One side has forgotten writes that the other may lack. Sender and receiver each guard against that, so with two real
// nodes one would hide a fault of the other.
#include "gossip/replication/streams/resume_token.hpp"
#include "tests/gossip/dialogue.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;

TEST_CASE_METHOD(Dialogue, "danger: a live peer behind the floor of another origin is closed nothing",
                 "[resync]") {
  say(Digest{.request = Request::catch_up});
  const Stamps gc_horizons{{third, now(-1s)}};
  node.store->adopt_gc_horizons(gc_horizons);
  peer.heard.clear();
  wires.run(1s);
  CHECK(told_closed(node.origin()).is_zero());
  CHECK(takes_ask(peer, Request::report));
  say(Digest{.watermarks = gc_horizons});
  wires.run(1s);
  CHECK(told_closed(node.origin()) >= now(-1s));
}

TEST_CASE_METHOD(Dialogue, "danger: a catch-up of a peer behind the floors is neither begun nor resumed",
                 "[resync]") {
  const bool resumes = GENERATE(false, true);
  wires.set(node, "k", "v");
  node.store->adopt_gc_horizons({{third, now(-1s)}});
  say(Digest{.request = Request::catch_up,
             .resume_token = resumes ? make_resume_token(node.origin(), {.heads = {0}}) : ResumeToken{}});
  REQUIRE(node.stats().catch_ups_resumed == (resumes ? 1 : 0));
  CHECK(std::ranges::all_of(told<ReceivedRecords>(), &ReceivedRecords::early));
  CHECK(std::ranges::none_of(told<Heartbeat>(), &Heartbeat::complete));
  CHECK(takes_ask(peer, Request::stopped));
}

TEST_CASE("danger: a catch-up is not ended if a stub was dropped ahead of its walk", "[resync]") {
  Setup setup = roomy();
  setup.store.shards = 32;
  setup.store.stub_slots = 32;
  setup.store.stub_age_min = 0ms;
  Dialogue t{setup};
  fill(t.wires, t.node);
  t.say(Digest{.request = Request::catch_up});
  REQUIRE_FALSE(t.told<ReceivedRecords>().empty());
  // No time passes, so the walk waits for its window.
  for (int i = 0; i < 400; ++i) t.wires.erase(t.node, "gone " + std::to_string(i));
  REQUIRE_FALSE(t.node.store->gc_horizons().empty());
  t.wires.run(100ms);
  CHECK(std::ranges::none_of(t.told<Heartbeat>(), &Heartbeat::complete));
  CHECK(takes_ask(t.peer, Request::stopped));
}

TEST_CASE_METHOD(Dialogue, "resync: it begins at once where no other peer can tell the missing writes",
                 "[resync]") {
  catch_node_up();
  say(Digest{
      .gc_horizons = {{third, now(-1s)}}, .request = Request::stopped, .role = Role::member, .requests = 1});
  CHECK(takes_ask(peer, Request::resync));
}

TEST_CASE_METHOD(Dialogue, "resync: the pause grows after each that was in vain", "[resync]") {
  say(Digest{.gc_horizons = {{third, now(-1s)}}, .role = Role::member});
  std::uint32_t resyncs = 0;
  for (int i = 0; i < 300; ++i) {
    wires.run(100ms);
    say(Heartbeat{});  // it is still there
    if (!takes_ask(peer, Request::resync)) continue;
    ++resyncs;
    say(Digest{.role = Role::member, .begins = resyncs, .requests = resyncs});
    say(Digest{.gc_horizons = {{third, now()}}, .role = Role::member});
    say(Heartbeat{.stream = resyncs, .complete = true, .resync = true});
    say(Digest{.request = Request::stopped, .role = Role::member, .requests = resyncs});
  }
  CHECK(resyncs >= 5);
  CHECK(resyncs <= 10);
}

TEST_CASE_METHOD(Dialogue, "resync: the peer's floors count against other senders from its beginning",
                 "[resync]") {
  auto& other = greet(hello_of(wires, node, Origin{78}));
  geolru::crdt::Store store = store_of(Origin{78});
  store.set("below", "v", hour, wires.wall(node) - 2s);
  store.set("above", "v", hour, wires.wall(node));
  say(Digest{.gc_horizons = {{third, now(-1s)}}, .role = Role::member});
  REQUIRE(takes_ask(peer, Request::resync));
  wires.say(other, Records{.stream = 1,
                           .records = {*store.peek(store.hash("below")), *store.peek(store.hash("above"))}});
  CHECK(node.stats().records_stubbed == 1);
  CHECK(wires.get(node, "below") == "-");
  CHECK(wires.get(node, "above") == "v");
}

TEST_CASE_METHOD(Dialogue, "resync: no offer replaces one whose end waits for the peer's clock", "[resync]") {
  catch_node_up({{third, now()}});  // worth an offer to any other peer
  wires.set(node, "k", "v");
  Hello hello = hello_of(wires, node, Origin{78});
  hello.wall -= 2s;
  auto& late = greet(hello);
  wires.say(late, Digest{.request = Request::resync, .resync_up_to = now(-3s)});
  REQUIRE(node.stats().records_held_back == 1);
  wires.say(late, Digest{.request = Request::push});
  wires.run(2s);
  CHECK(heard(late, [](const Received& said) {
    const auto* close = std::get_if<Heartbeat>(&said);
    return close != nullptr && close->resync;
  }));
}

TEST_CASE_METHOD(Dialogue, "close: none counts on a stream whose resync this node did not take", "[resync]") {
  say(Digest{.role = Role::member, .begins = 1});
  say(Heartbeat{.stream = 1, .complete = true, .resync = true});
  say(Heartbeat{.stream = 1, .watermarks = {{theirs, now()}}});
  CHECK(closed_at(node, theirs).is_zero());
  say(Heartbeat{.stream = 2, .complete = true});
  say(Heartbeat{.stream = 2, .watermarks = {{theirs, now()}}});
  CHECK(closed_at(node, theirs) == now());
}

TEST_CASE_METHOD(Dialogue, "audit: a write at a floor may have been forgotten, and is not missed",
                 "[gossip]") {
  catch_node_up({{theirs, now()}});
  node.store->adopt_gc_horizons({{third, now(-1s)}});
  Versions versions{.range = {.up_to = now()}, .parts = {0}};
  for (const auto& [key, at] : {std::pair{"at", now(-1s)}, std::pair{"above", now(-999ms)}})
    versions.records.push_back(
        {{.hash = node.store->hash(key), .stamp = {at, theirs}, .as_of = at, .ttl_ms = 60'000}, {}});
  say(versions);
  const auto fetches = told<Fetch>();
  REQUIRE(fetches.size() == 1);
  REQUIRE(fetches[0].wanted.size() == 1);
  CHECK(fetches[0].wanted[0].hash == node.store->hash("above"));
}

TEST_CASE_METHOD(Dialogue, "fetch: a peer behind the floors is not asked for a value below them",
                 "[gossip]") {
  const Hlc at = now(-2s);
  const geolru::crdt::Meta stub{
      .hash = node.store->hash("k"), .stamp = {at, theirs}, .as_of = at, .ttl_ms = 60'000};
  say(Records{.stream = 1, .records = {{.meta = stub}}});
  const Stamps gc_horizons{{third, now(-1s)}};
  node.store->adopt_gc_horizons(gc_horizons);
  wires.fetch(node, "k");
  CHECK(told<Fetch>().empty());
  say(Digest{.watermarks = gc_horizons});
  wires.fetch(node, "k");
  CHECK(told<Fetch>().size() == 1);
}

// Seed 497757540.
TEST_CASE("resync: a relay passes on no watermark for a part that it has not relayed", "[resync]") {
  Wires wires;
  auto& relay = wires.add(in_region("a"));
  auto& neighbour = wires.add(joining({&relay}, in_region("a")));
  settle(wires, relay, neighbour);
  auto& writer = wires.stranger(relay);
  const Hello hello = hello_of(wires, relay);
  wires.say(writer, hello);
  wires.say(writer,
            Digest{.gc_horizons = {{hello.origin, Hlc::at(wires.wall(relay) - 1s)}}, .role = Role::ingress});
  REQUIRE(wires.run_until([&] { return takes_ask(writer, Request::resync); }, 8s));
  auto store = store_of(hello.origin);
  const Hlc written = store.set("k", "v", hour, wires.wall(relay)).stamp.hlc;
  wires.say(
      writer,
      Digest{.watermarks = {{hello.origin, written}}, .role = Role::ingress, .begins = 1, .requests = 1});
  wires.say(writer, Digest{.role = Role::none});
  wires.say(writer, Records{.stream = 1, .resync = true, .records = {*store.peek(store.hash("k"))}});
  wires.say(writer, Digest{.role = Role::ingress});
  wires.say(writer, Heartbeat{.stream = 1, .complete = true, .resync = true});
  REQUIRE(closed_at(relay, hello.origin) >= written);
  CHECK(wires.run_until([&] { return takes_ask(writer, Request::catch_up); }, 1s));
  CHECK((closed_at(neighbour, hello.origin) < written || wires.get(neighbour, "k") == "v"));
}

TEST_CASE("danger: a catch-up is not ended if another writer's stub was dropped under it", "[resync]") {
  Setup setup = roomy();
  setup.store.shards = 32;
  setup.store.stub_slots = 0;
  setup.store.stub_age_min = 0ms;
  Wires wires;
  auto& node = wires.add(setup);
  fill(wires, node);
  auto& peer = wires.stranger(node);
  peer.sends_receipts = true;
  wires.say(peer, hello_of(wires, node));
  wires.say(peer, Digest{.request = Request::catch_up});
  const WallMs wall = wires.wall(node);
  for (int i = 0; i < 100; ++i) {
    const Hlc at = node.store->clock().tick(wall);
    node.store->apply(
        {.meta = {node.store->hash("gone" + std::to_string(i)), {at, Dialogue::third}, at, 60'000, true}},
        node.store->clock().admit(at, wall).value(), {}, wall);
  }
  REQUIRE_FALSE(node.store->gc_horizons().empty());
  wires.run(100ms);
  CHECK_FALSE(heard(peer, [](const Received& message) {
    const auto* const heartbeat = std::get_if<Heartbeat>(&message);
    return heartbeat != nullptr && heartbeat->complete;
  }));
  CHECK(takes_ask(peer, Request::stopped));
}
