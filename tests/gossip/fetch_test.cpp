#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;

namespace {

/// Holds one value; further ones evict it.
Setup tiny(Setup setup = {}) {
  setup.store.capacity_entries = 1;
  return setup;
}

/// `key` is a stub at `node`: evicted by what came after it.
void require_evicted(Wires& wires, Wires::Node& node, std::string_view key) {
  const auto held = node.store->peek(node.store->hash(key));
  REQUIRE(held);
  REQUIRE_FALSE(held->block);
  REQUIRE(wires.get(node, key) == "-");
}

std::uint64_t given(const Wires::Node& node) { return node.stats().values_out_by_fetch; }

/// A stranger in the region of `node` that shook hands and takes part no further.
Wires::Stranger& idle_peer(Wires& wires, Wires::Node& node) {
  Wires::Stranger& stranger = wires.stranger(node);
  wires.say(stranger, hello_of(wires, node));
  wires.run(100ms);
  return stranger;
}

/// `a` holds all that is written, `b` the last of it.
struct Pair {
  Wires wires;
  Wires::Node& a = wires.add();
  Wires::Node& b = wires.add(tiny(joining({&a})));

  Pair() { settle(wires, a, b); }
};

/// What the stranger was asked for.
std::vector<KeyVersion> wishes(const Wires::Stranger& stranger) {
  std::vector<KeyVersion> all;
  for (const Frame& frame : stranger.heard) {
    const Received message = decoded(frame);
    if (const auto* fetch = std::get_if<Fetch>(&message))
      all.insert(all.end(), fetch->wanted.begin(), fetch->wanted.end());
  }
  return all;
}

}  // namespace

TEST_CASE_METHOD(Pair, "fetch: a value that was evicted comes back from a peer that holds it", "[gossip]") {
  wires.set(a, "k", "v");
  wires.set(a, "later", "w");
  wires.run(1s);
  require_evicted(wires, b, "k");

  wires.fetch(b, "k");
  wires.fetch(b, "k");  // the same one
  REQUIRE(wires.run_until([&] { return !b.fetched.empty(); }, 100ms));
  CHECK(wires.get(b, "k") == "v");
  CHECK(b.fetched.front().found);
  CHECK(b.fetched.size() == 2);  // One for each caller.
  CHECK(b.stats().fetches == 1);
  CHECK(b.stats().fetches_found == 1);
  CHECK(given(a) == 1);
}

TEST_CASE_METHOD(Pair, "fetch: what is live, unknown or erased is asked of nobody", "[gossip]") {
  wires.set(a, "live", "v");
  wires.erase(a, "erased");
  wires.run(1s);
  for (const char* key : {"live", "unknown", "erased"}) wires.fetch(b, key);
  CHECK(b.fetched.size() == 3);
  CHECK(std::ranges::none_of(b.fetched, &FetchEnded::found));
  CHECK(std::ranges::count_if(b.fetched, [](const FetchEnded& ended) { return bool{ended.record.block}; }) ==
        1);
  CHECK(b.stats().fetch_asks_out == 0);
}

TEST_CASE("fetch: the own region is asked first, another for what is not there", "[gossip]") {
  Wires wires;
  Wires::Node& near = wires.add(tiny(in_region("east")));
  Wires::Node& far = wires.add(joining({&near}, in_region("west")));
  Wires::Node& b = wires.add(tiny(joining({&near}, in_region("east"))));
  wires.run(15s);
  wires.set(far, "k", "v");
  wires.run(2s);
  wires.set(b, "other", "w");  // evicts it here,
  wires.run(2s);
  wires.set(near, "third", "x");  // and there
  wires.run(2s);
  require_evicted(wires, b, "k");
  wires.fetch(b, "k");
  REQUIRE(wires.run_until([&] { return b.fetched.size() == 1; }, 200ms));
  CHECK(wires.get(b, "k") == "v");
  CHECK(given(near) == 0);
  CHECK(given(far) == 1);
  CHECK(b.stats().fetch_asks_out == 2);

  // Now that the near one holds what b evicts again, the far one is not troubled.
  wires.fetch(near, "k");
  REQUIRE(wires.run_until([&] { return near.fetched.size() == 1; }, 200ms));
  REQUIRE(wires.get(near, "k") == "v");
  const std::uint64_t before = given(far);
  static_cast<void>(b.store->set("mine", "y", hour, wires.wall(b)));
  require_evicted(wires, b, "k");
  wires.fetch(b, "k");
  REQUIRE(wires.run_until([&] { return b.fetched.size() == 2; }, 200ms));
  CHECK(wires.get(b, "k") == "v");
  CHECK(given(near) == 1);
  CHECK(given(far) == before);
}

TEST_CASE("fetch: beside one that does not answer another is asked", "[gossip]") {
  Wires wires;
  Wires::Node& b = wires.add(tiny(in_region("default")));
  Wires::Stranger& mute = idle_peer(wires, b);
  Wires::Node& far = wires.add(joining({&b}, in_region("elsewhere")));
  settle_to(wires, far, b);
  wires.set(far, "k", "v");
  wires.set(far, "later", "w");
  wires.run(1s);
  require_evicted(wires, b, "k");
  // The mute one hangs around: nothing is heard of it for less than its link's patience.
  wires.say(mute, Heartbeat{});
  wires.fetch(b, "k");
  REQUIRE(wires.run_until([&] { return b.fetched.size() == 1; }, 200ms));
  CHECK(wishes(mute).size() == 1);
  CHECK(wires.get(b, "k") == "v");
}

TEST_CASE("fetch: it ends when its time is over, or nobody is left to ask", "[gossip]") {
  Wires wires;
  Setup setup = tiny();
  setup.engine.fetch_timeout = 300ms;
  Wires::Node& b = wires.add(setup);
  Wires::Stranger& mute = idle_peer(wires, b);
  wires.set(b, "k", "v");
  wires.set(b, "later", "w");
  require_evicted(wires, b, "k");
  wires.fetch(b, "k");
  wires.run(299ms);
  CHECK(b.fetched.empty());
  wires.run(2ms);
  REQUIRE(b.fetched.size() == 1);
  CHECK_FALSE(b.fetched.front().found);

  // One who says that it has nothing ends it at once, and so does one who is gone.
  wires.fetch(b, "k");
  wires.say(mute, Fetched{.missing = {b.store->hash("k")}});
  CHECK(b.fetched.size() == 2);
  wires.fetch(b, "k");
  wires.act(b, [&](Engine& engine, Now at) { engine.disconnected(at, mute.link, "gone"); });
  wires.run(1ms);
  CHECK(b.fetched.size() == 3);
  wires.fetch(b, "k");
  CHECK(b.fetched.size() == 4);
}

TEST_CASE("fetch: a value is taken though it comes late, but only of the version that is missed",
          "[gossip]") {
  Wires wires;
  Setup setup = tiny();
  setup.engine.fetch_timeout = 300ms;
  Wires::Node& b = wires.add(setup);
  Wires::Stranger& slow = idle_peer(wires, b);
  const Stamp written = wires.set(b, "k", "v");
  wires.set(b, "later", "w");
  require_evicted(wires, b, "k");
  const auto answer = [&](Stamp stamp) {
    const geolru::crdt::Meta meta{
        .hash = b.store->hash("k"), .stamp = stamp, .as_of = stamp.hlc, .ttl_ms = 3'600'000};
    return Fetched{.records = {{meta, geolru::crdt::BlockRef{geolru::crdt::Block::make("k", "v")}}}};
  };
  wires.fetch(b, "k");
  REQUIRE(wishes(slow).size() == 1);
  wires.say(slow, answer({Hlc{written.hlc.raw - 1}, written.origin}));
  CHECK(wires.get(b, "k") == "-");
  wires.run(301ms);
  REQUIRE(b.fetched.size() == 1);
  REQUIRE_FALSE(b.fetched.front().found);
  wires.say(slow, answer({Hlc{written.hlc.raw - 1}, written.origin}));
  CHECK(wires.get(b, "k") == "-");
  wires.say(slow, answer(written));
  CHECK(wires.get(b, "k") == "v");
}

TEST_CASE("fetch: exactly the version asked for is given", "[gossip]") {
  Wires wires;
  Wires::Node& a = wires.add();
  Wires::Stranger& stranger = idle_peer(wires, a);
  const Stamp written = wires.set(a, "k", "v");
  const auto fetched = [&](Stamp stamp) {
    stranger.heard.clear();
    wires.say(stranger, Fetch{{{a.store->hash("k"), {stamp.hlc, stamp.origin}}}});
    std::pair<std::size_t, std::size_t> counts{};
    for (const Frame& frame : stranger.heard) {
      const Received message = decoded(frame);
      if (const auto* answer = std::get_if<ReceivedFetched>(&message))
        counts = {answer->records.size(), answer->missing.size()};
    }
    return counts;
  };
  CHECK(fetched(written) == std::pair<std::size_t, std::size_t>{1, 0});
  CHECK(fetched({Hlc{written.hlc.raw - 1}, written.origin}) == std::pair<std::size_t, std::size_t>{0, 1});
  CHECK(fetched({written.hlc, Origin{5}}) == std::pair<std::size_t, std::size_t>{0, 1});
}

TEST_CASE("fetch: a peer that does not read is given no more than its window", "[gossip]") {
  Wires wires;
  Wires::Node& a = wires.add(roomy());
  Wires::Stranger& stranger = idle_peer(wires, a);
  stranger.reads = false;
  Fetch all;
  for (int i = 0; i < 30; ++i) {
    const std::string key = "big" + std::to_string(i);
    const Stamp written = wires.set(a, key, std::string(100'000, 'x'));
    all.wanted.push_back({a.store->hash(key), {written.hlc, written.origin}});
  }
  for (int i = 0; i < 1'000; ++i) wires.say(stranger, all);
  CHECK(given(a) >= 10);
  CHECK(given(a) <= 11);
  const auto links = a.member().links();
  REQUIRE(links.size() == 1);
  CHECK(links.front().unsent < geolru::crdt::limits::link_window_bytes + 200'000);
}

namespace {

/// A peer that has asked for three send windows of values and has read nothing yet.
struct GreedyPeer {
  static constexpr std::size_t keys = 30;
  Wires wires;
  Wires::Node& a = wires.add(roomy());
  Wires::Stranger& stranger = idle_peer(wires, a);
  Fetch all;

  GreedyPeer() {
    stranger.reads = false;
    for (std::size_t i = 0; i < keys; ++i) {
      const std::string key = "big" + std::to_string(i);
      const Stamp written = wires.set(a, key, std::string(100'000, 'x'));
      all.wanted.push_back({a.store->hash(key), {written.hlc, written.origin}});
    }
  }

  /// Reads until nothing more comes. Returns the number of keys that were reported as missing.
  std::size_t read_all() {
    while (const std::size_t bytes = a.member().links().front().unsent)
      wires.act(a, [&](Engine& engine, Now at) { engine.sent(at, stranger.link, bytes); });
    std::size_t missing = 0;
    for (const Frame& frame : stranger.heard) {
      const Received message = decoded(frame);
      if (const auto* fetched = std::get_if<ReceivedFetched>(&message)) missing += fetched->missing.size();
    }
    return missing;
  }
};

}  // namespace

TEST_CASE_METHOD(GreedyPeer, "fetch: values that do not fit into the send window follow when the peer reads",
                 "[gossip]") {
  SECTION("one request") { wires.say(stranger, all); }
  SECTION("a request for each key") {
    for (const KeyVersion& wanted : all.wanted) wires.say(stranger, Fetch{.wanted = {wanted}});
  }
  REQUIRE(given(a) < keys);
  CHECK(read_all() == 0);
  CHECK(given(a) == keys);
}

TEST_CASE_METHOD(GreedyPeer, "fetch: a request older than fetch_timeout gets neither values nor denials",
                 "[gossip]") {
  wires.say(stranger, all);
  const std::uint64_t at_once = given(a);
  wires.run(300ms);
  CHECK(read_all() == 0);
  CHECK(given(a) == at_once);
  wires.say(stranger, all);
  CHECK(read_all() == 0);
  CHECK(given(a) == at_once + keys);
}

TEST_CASE("fetch: a peer whose own answers fill the send window is still asked", "[gossip]") {
  Wires wires;
  Setup setup = roomy();
  setup.store.capacity_entries = 30;
  Wires::Node& a = wires.add(setup);
  Wires::Stranger& stranger = idle_peer(wires, a);
  stranger.reads = false;
  std::vector<std::string> evicted;
  for (int i = 0; i < 1'000; ++i) wires.set(a, evicted.emplace_back("small" + std::to_string(i)), "v");
  Fetch all;
  for (int i = 0; i < 30; ++i) {
    const std::string key = "big" + std::to_string(i);
    const Stamp written = wires.set(a, key, std::string(100'000, 'x'));
    all.wanted.push_back({a.store->hash(key), {written.hlc, written.origin}});
  }
  wires.say(stranger, all);
  REQUIRE(a.member().links().front().unsent >= limits::link_window_bytes);
  wires.fetch(a, evicted.front());
  CHECK(wishes(stranger).size() == 1);

  SECTION("until a request times out") {
    wires.run(300ms);
    wires.say(stranger, Heartbeat{});
    wires.fetch(a, evicted.back());
    CHECK(wishes(stranger).size() == 1);
  }
  SECTION("within a bound") {
    Fetched nothing;
    for (const std::string& key : evicted) nothing.missing.push_back(a.store->hash(key));
    for (int round = 0; round < 30; ++round) {
      wires.say(stranger, nothing);
      for (const std::string& key : evicted) wires.fetch(a, key);
    }
    CHECK(wishes(stranger).size() < 30 * evicted.size());
    CHECK(a.member().links().front().unsent <= limits::link_unsent_bytes_max);
  }
}

TEST_CASE_METHOD(GreedyPeer, "fetch: the oldest waiting requests are dropped beyond what a peer can wait for",
                 "[gossip]") {
  wires.say(stranger, all);
  const std::uint64_t at_once = given(a);
  const KeyVersion unknown{a.store->hash("unknown"), {Hlc{1}, Origin{1}}};
  for (std::size_t i = 0; i < 2 * limits::fetches_max; ++i) wires.say(stranger, Fetch{.wanted = {unknown}});
  CHECK(read_all() == limits::fetches_max);
  CHECK(given(a) == at_once);
}

TEST_CASE("fetch: not from a peer that may hold what was overwritten and forgotten here", "[gossip]") {
  Wires wires;
  Setup setup = tiny();
  setup.store.stub_slots = 2;
  setup.store.stub_age_min = Ms{0};
  Wires::Node& b = wires.add(setup);
  Wires::Stranger& stranger = idle_peer(wires, b);
  wires.set(b, "k", "v");
  wires.set(b, "x1", "w");
  wires.set(b, "x2", "w");
  wires.fetch(b, "k");
  CHECK(wishes(stranger).size() == 1);  // no floor as yet
  wires.run(1s);
  // Stubs go: floors rise over k's neighbours, and this peer has closed nothing. The stub that stays is older than
  // the floor, for a load competes as of its beginning.
  auto load = b.store->begin_load("l", wires.wall(b));
  const Hlc as_of = load.as_of();
  for (int i = 0; i < 2; ++i) wires.set(b, "y" + std::to_string(i), "w");
  const std::size_t before = wishes(stranger).size();
  REQUIRE(b.store->gc_horizons().size() == 1);
  wires.run(2ms);  // stubs of one millisecond go together
  REQUIRE(b.store->finish_load(std::move(load), "l", "loaded", hour, wires.wall(b)));
  wires.set(b, "z0", "w");
  wires.set(b, "z1", "w");
  REQUIRE(as_of <= b.store->gc_horizons().front().second);
  require_evicted(wires, b, "l");
  wires.fetch(b, "l");
  CHECK(wishes(stranger).size() == before);
  CHECK_FALSE(b.fetched.back().found);
}

TEST_CASE_METHOD(Pair, "fetch: a peer that did not answer is asked again only once it was heard from",
                 "[gossip]") {
  for (int i = 0; i < 30; ++i) wires.set(a, "k" + std::to_string(i), "v");
  wires.run(1s);
  wires.stall(a, b);
  wires.run(1ms);
  const SteadyMs stopped = wires.steady;
  for (int i = 0; i < 28; ++i) {
    const std::size_t ended = b.fetched.size();
    wires.fetch(b, "k" + std::to_string(i));
    REQUIRE(wires.run_until([&] { return b.fetched.size() > ended; }, 1s));
    CHECK_FALSE(b.fetched.back().found);
  }
  CHECK(wires.steady - stopped < 300ms);
  CHECK(b.stats().fetch_asks_out == 1);
  wires.stall(a, b, false);
  wires.run(100ms);
  wires.fetch(b, "k28");
  wires.run(100ms);
  CHECK(wires.get(b, "k28") == "v");
}

TEST_CASE_METHOD(Pair, "fetch: the only source is still asked during a stall shorter than fetch_timeout",
                 "[gossip]") {
  constexpr std::size_t keys = 10;
  for (std::size_t i = 0; i <= keys; ++i) wires.set(a, "k" + std::to_string(i), "v");
  wires.run(1s);
  wires.stall(a, b);
  for (std::size_t i = 0; i < keys; ++i) {
    wires.fetch(b, "k" + std::to_string(i));
    wires.run(20ms);
  }
  CHECK(b.fetched.empty());
  wires.stall(a, b, false);
  wires.run(10ms);
  CHECK(b.stats().fetches_found == keys);
}

TEST_CASE("fetch: a peer that is late with an answer is asked last until it is heard from", "[gossip]") {
  Wires wires;
  Wires::Node& b = wires.add(tiny());
  Wires::Stranger& mute = idle_peer(wires, b);
  Wires::Stranger& prompt = wires.stranger(b);
  wires.say(prompt, hello_of(wires, b, Origin{78}));
  const std::array keys{"k0", "k1", "k2"};
  std::array<Stamp, keys.size()> written;
  for (std::size_t i = 0; i < keys.size(); ++i) written[i] = wires.set(b, keys[i], "v");
  wires.set(b, "later", "w");
  for (std::size_t i = 0; i < keys.size(); ++i) {
    wires.fetch(b, keys[i]);
    REQUIRE(wires.run_until([&] { return wishes(prompt).size() == i + 1; }, 20ms));
    const geolru::crdt::Meta meta{
        .hash = b.store->hash(keys[i]), .stamp = written[i], .as_of = written[i].hlc, .ttl_ms = 3'600'000};
    wires.say(prompt,
              Fetched{.records = {{meta, geolru::crdt::BlockRef{geolru::crdt::Block::make(keys[i], "v")}}}});
    CHECK(wires.get(b, keys[i]) == "v");
    wires.run(20ms);
  }
  CHECK(wishes(mute).size() == 1);
  // Any byte shows that the peer is there.
  wires.act(b, [&](Engine& engine, Now at) { engine.heard(at, mute.link); });
  wires.fetch(b, "later");
  CHECK(wishes(mute).size() == 2);
}

TEST_CASE("fetch: a request does not overtake this node's own write of the key", "[fetch]") {
  Wires wires;
  Wires::Node& a = wires.add();
  Setup full = tiny(joining({&a}));
  full.store.reserve_bytes = 1 << 20;
  Wires::Node& b = wires.add(full);
  settle(wires, a, b);
  for (const char* key : {"k", "l"}) static_cast<void>(b.store->set(key, "v", 1h, wires.wall(b)));
  require_evicted(wires, b, "k");
  wires.fetch(b, "k", {.id = FetchId{1}});
  wires.run(100ms);
  CHECK(given(a) == 1);
}
