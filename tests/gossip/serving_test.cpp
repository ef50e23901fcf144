// tests/gossip/serving_test.cpp – what a slow, silent or faulty follower costs its member.
#include "tests/gossip/regions.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

/// A member with a neighbour, a real follower, and a follower for which the test speaks.
struct Served {
  static Setup serving() {
    Setup setup;
    setup.engine.serves_followers = true;
    setup.store.capacity_entries = 100;
    setup.store.reserve_bytes = 1 << 20;
    return setup;
  }
  Setup following() {
    Setup setup = joining({&member});
    setup.engine.follows = true;
    return setup;
  }
  Served() {
    wires.run(2s);
    Hello hello = hello_of(wires, member);
    hello.follows = true;
    wires.say(odd, hello);
    wires.say(odd, FollowerCall{.forwarded = forwarded::Attach{}});
    wires.run(10ms);
    REQUIRE(member.engine->gauges().followers == 2);
  }
  void look(std::uint64_t id) {
    wires.say(odd, FollowerCall{.id = CallId{id},
                                .forwarded = forwarded::Read{.is_look = true},
                                .hash = member.store->hash("k")});
  }
  bool confirms(Wires::Node& writer) {
    writer.confirmed.clear();
    REQUIRE_FALSE(wires.wait(writer, {wires.set(writer, "k", "new")}));
    REQUIRE(wires.run_until([&] { return !writer.confirmed.empty(); }));
    return writer.confirmed.front().is_everywhere;
  }

  Wires wires;
  Wires::Node &member = wires.add(serving()), &neighbour = wires.add(joining({&member}));
  Wires::Node& follower = wires.add(following(), Wires::Listens::no);
  Wires::Stranger& odd = wires.stranger(member);
};

TEST_CASE("serving: a silent holder delays one confirmation, and is skipped until it answers", "[follow]") {
  Served fleet;
  Wires::Node& writer = GENERATE(true, false) ? fleet.member : fleet.neighbour;
  CHECK(fleet.confirms(writer));
  fleet.look(1);
  const SteadyMs began = fleet.wires.steady;
  for (int i = 0; i < 3; ++i) CHECK_FALSE(fleet.confirms(writer));
  CHECK(fleet.wires.steady - began >= 125ms);
  CHECK(fleet.wires.steady - began < 140ms);
  CHECK(fleet.member.engine->health(fleet.wires.now(fleet.member)).problems.at(0).code == "follower_slow");
  fleet.wires.say(fleet.odd, FollowerCall{.forwarded = forwarded::Noticed{1}});
  CHECK(fleet.confirms(writer));
}

TEST_CASE("serving: a follower's hits keep its keys on the member through a flood of large values",
          "[follow]") {
  Wires wires;
  Wires::Node& member = wires.add({.engine = {.serves_followers = true}});
  Wires::Node& follower =
      wires.add({.engine = {.seeds = {member.address()}, .follows = true}}, Wires::Listens::no);
  wires.run(2s);
  constexpr int keys = 500;
  for (int i = 0; i < keys; ++i) {
    wires.set(member, std::to_string(i), "v");
    wires.fetch(follower, std::to_string(i));
    wires.run(5ms);
  }
  for (int page = 0; page < 40; ++page) {
    wires.set(member, "page" + std::to_string(page), std::string(80'000, 'v'));
    for (int i = 0; i < keys; ++i) REQUIRE(wires.get(follower, std::to_string(i)) == "v");
    wires.run(500ms);
  }
  for (int i = 0; i < keys; ++i) REQUIRE(wires.get(member, std::to_string(i)) == "v");
}

TEST_CASE("serving: a member asks for hits when large values take none of its own room", "[follow]") {
  Served fleet;
  Setup larger = joining({&fleet.member});
  larger.store.capacity_bytes = 16 << 20;
  Wires::Node& writer = fleet.wires.add(larger);
  fleet.wires.run(2s);
  for (int i = 0; i < 4; ++i) {
    fleet.odd.heard.clear();
    fleet.wires.set(writer, std::to_string(i), std::string(2 << 20, 'v'));
    fleet.wires.run(500ms);
    REQUIRE(heard(fleet.odd, [](const Received& message) {
      const auto* const update = std::get_if<FollowerUpdate>(&message);
      return update != nullptr && update->wants_reads;
    }));
  }
}

TEST_CASE("serving: the neighbours name a follower that delays their confirmations", "[follow]") {
  Served fleet;
  const bool is_follower_slow = GENERATE(true, false);
  for (std::uint64_t i = 1; i <= 5; ++i) {
    fleet.look(i);
    fleet.wires.stall(fleet.member, fleet.neighbour, !is_follower_slow);
    REQUIRE_FALSE(fleet.wires.wait(fleet.neighbour, {fleet.wires.set(fleet.neighbour, "k", "new")}));
    fleet.wires.run(90ms);
    fleet.wires.say(fleet.odd, FollowerCall{.forwarded = forwarded::Noticed{i}});
    fleet.wires.stall(fleet.member, fleet.neighbour, false);
    fleet.wires.run(100ms);
  }
  const Problem problem = fleet.neighbour.engine->health(fleet.wires.now(fleet.neighbour)).problems.at(0);
  CHECK(problem.code == "neighbour_slow");
  CHECK(problem.text.find(is_follower_slow ? "its follower \"stranger\"" : "round trip") !=
        std::string::npos);
}

TEST_CASE("serving: a member names a follower that is often late", "[follow]") {
  Served fleet;
  const auto problems = [&] { return fleet.member.engine->health(fleet.wires.now(fleet.member)).problems; };
  for (std::uint64_t i = 1; i <= 5; ++i) {
    CHECK(problems().empty());
    fleet.look(i);
    fleet.wires.set(fleet.member, "k", "new");
    fleet.wires.run(90ms);
    fleet.wires.say(fleet.odd, FollowerCall{.forwarded = forwarded::Noticed{i}});
  }
  CHECK(problems().at(0).code == "follower_slow");
}

TEST_CASE("serving: a member turns followers away after a stall, but not after its sleep", "[follow]") {
  Wires wires;
  auto& member = wires.add(Served::serving());
  auto& neighbour = wires.add(joining({&member}), Wires::Listens::no);
  wires.run(2s);
  wires.cut(member, neighbour);
  const bool stalls = GENERATE(true, false);
  stalls ? void(wires.steady += 2'950ms) : wires.run(2'950ms);
  Wires::Stranger& follower = wires.stranger(member);
  Hello hello = hello_of(wires, member);
  hello.follows = true;
  wires.say(follower, hello);
  wires.say(follower, FollowerCall{.forwarded = forwarded::Attach{}});
  CHECK(follower.hung_up == stalls);
}

TEST_CASE_METHOD(Served, "serving: a waiting load does not bring back the time of a wrong clock",
                 "[follow]") {
  for (const CallId id : {CallId{1}, CallId{2}}) {
    wires.say(odd, FollowerCall{.id = id,
                                .operation = {.key = "k"},
                                .terms = {.timeout = 2s},
                                .forwarded = forwarded::Load{},
                                .time = member.store->clock().last()});
    wires.run(10ms);
  }
  member.wall_offset = -hour;
  wires.act(member, [](Engine& engine, Now now) { engine.clock_stepped(now, {-hour}); });
  REQUIRE(member.stats().lives_from_nothing == 1);
  // The failure of the first load lets the second one run, before the member has hung up on its followers.
  wires.say(odd, FollowerCall{.id = CallId{3},
                              .operation = {.key = "k"},
                              .forwarded = forwarded::Loaded{CallId{1}, LoadResult::Kind::failed}});
  CHECK(member.store->clock().ahead_of(wires.wall(member)) <= 1s);
  wires.run(1s);
  CHECK(member.stats().lives_from_nothing == 1);
}

TEST_CASE("serving: a faulty follower loses only its own link", "[follow]") {
  Served fleet;
  SECTION("garbage") { fleet.wires.say_bytes(fleet.odd, std::vector<std::byte>(64, std::byte{0xff})); }
  SECTION("a member's message") { fleet.wires.say(fleet.odd, Heartbeat{}); }
  SECTION("silence") { fleet.wires.run(11s); }
  SECTION("a late write") {
    fleet.wires.say(fleet.odd, FollowerCall{.id = CallId{1},
                                            .operation = {.key = "k", .ttl = hour},
                                            .forwarded = forwarded::Set{},
                                            .time = Hlc::at(fleet.wires.wall(fleet.member) - 1ms)});
    CHECK(fleet.wires.get(fleet.member, "k") == "-");
  }
  CHECK(fleet.odd.hung_up);
  CHECK(fleet.member.engine->gauges().followers == 1);
  CHECK(fleet.follower.stats().links_lost == 0);
}

TEST_CASE("serving: a follower keeps its link while a frame arrives, for up to a minute", "[follow]") {
  Served fleet;
  const auto say_parts = [&](int seconds) {
    for (int second = 0; second < seconds; ++second) {
      fleet.wires.run(1s);
      fleet.wires.act(fleet.member, [&](Engine& engine, Now at) { engine.heard(at, fleet.odd.link); });
    }
  };
  say_parts(50);
  fleet.look(1);
  say_parts(50);
  CHECK_FALSE(fleet.odd.hung_up);
  say_parts(11);
  CHECK(fleet.odd.hung_up);
  CHECK(fleet.member.stats().rejected_slow == 1);
}

TEST_CASE("serving: a follower that reads nothing is sent few values, and its waiting calls are bounded",
          "[follow]") {
  Served fleet;
  fleet.wires.set(fleet.member, "k", std::string(100'000, 'v'));
  fleet.odd.reads = false;
  for (std::uint64_t id = 1; id < 8'300; ++id) fleet.look(id);
  CHECK(fleet.member.stats().bytes_out < 2 * limits::link_window_bytes);
  CHECK(std::get<FollowerUpdate>(decoded(fleet.odd.heard.back())).outcome == Outcome::unreachable);
}

TEST_CASE("serving: large values take turns, which a frozen follower does not keep", "[follow]") {
  Wires wires;
  Setup serving = Served::serving();
  serving.store.capacity_bytes = std::size_t{64} << 20;
  Wires::Node& member = wires.add(serving);
  wires.run(1s);
  wires.set(member, "large", std::string(limits::value_bytes_max, 'v'), hour);
  wires.set(member, "small", "v");
  std::vector<Wires::Stranger*> readers;
  for (std::uint64_t i = 0; i < 6; ++i) {
    Hello hello = hello_of(wires, member, Origin{70 + i});
    hello.follows = true;
    wires.say(*readers.emplace_back(&wires.stranger(member)), hello);
    wires.say(*readers.back(), FollowerCall{.forwarded = forwarded::Attach{}});
  }
  wires.run(10ms);
  const auto answered = [&](std::uint64_t id) {
    return std::ranges::count_if(readers, [&](const Wires::Stranger* reader) {
      return heard(*reader, [&](const Received& message) {
        const auto* update = std::get_if<FollowerUpdate>(&message);
        return update != nullptr && update->id == CallId{id} && update->record && update->record->has_value;
      });
    });
  };
  FollowerCall read{
      .id = CallId{1}, .forwarded = forwarded::Read{.is_look = true}, .hash = member.store->hash("large")};
  if (GENERATE(false, true))
    read = {CallId{1}, {.key = "large"}, {.is_alone = true}, {}, Hlc::at(wires.wall(member) + 1s)};
  readers[0]->reads = readers[1]->reads = false;
  for (Wires::Stranger* reader : readers) wires.say(*reader, read);
  wires.say(*readers.back(), FollowerCall{.id = CallId{2},
                                          .forwarded = forwarded::Read{.is_look = true},
                                          .hash = member.store->hash("small")});
  wires.run(50ms);
  CHECK(answered(1) == 2);
  CHECK(answered(2) == 1);
  wires.run(300ms);
  CHECK(answered(1) == 6);
  CHECK(member.engine->gauges().followers == 6);
}

TEST_CASE("serving: no write of a burst returns before the neighbour has it", "[follow]") {
  Served fleet;
  Wires& wires = fleet.wires;
  constexpr std::uint64_t writes = 8'300;
  wires.stall(fleet.member, fleet.neighbour);
  wires.act(fleet.follower, [&](Engine& engine, Now at) {
    for (std::uint64_t id = 1; id <= writes; ++id) {
      const std::string value = std::to_string(id);
      as_follower(engine).delegate(at,
                                   {.id = CallId{id},
                                    .operation = {.key = "k", .value = value, .ttl = hour},
                                    .terms = {.confirms = true}},
                                   forwarded::Set{});
    }
  });
  REQUIRE(wires.run_until([&] { return wires.get(fleet.member, "k") == std::to_string(writes); }));
  wires.run(20ms);
  CHECK(fleet.follower.decisions.size() == 0);
  wires.stall(fleet.member, fleet.neighbour, false);
  REQUIRE(wires.run_until([&] { return fleet.follower.decisions.size() == writes; }));
  CHECK(wires.get(fleet.neighbour, "k") == std::to_string(writes));
  CHECK(fleet.follower.stats().links_lost == 0);
}

TEST_CASE("serving: a follower's fetch does not overtake its member's write of the key", "[follow]") {
  Served fleet;
  Wires& wires = fleet.wires;
  crdt::Store& store = *fleet.member.store;
  static_cast<void>(store.set("k", "v", hour, wires.wall(fleet.member)));
  for (int i = 0; store.peek(store.hash("k")).value().block; ++i)
    static_cast<void>(store.set(std::to_string(i), "v", hour, wires.wall(fleet.member)));
  wires.say(fleet.odd,
            FollowerCall{.id = CallId{1}, .forwarded = forwarded::Read{}, .hash = store.hash("k")});
  wires.run(100ms);
  CHECK(fleet.member.stats().fetches_found == 1);
}

TEST_CASE("serving: a follower's hits keep their key in a full member, whatever the follower's clock",
          "[follow]") {
  Served fleet;
  Wires& wires = fleet.wires;
  wires.cut(fleet.member, fleet.neighbour);
  wires.set(fleet.member, "hot", "v");
  wires.fetch(fleet.follower, "hot");
  fleet.follower.wall_offset = 2 * hour;
  for (int i = 0; i < 500; ++i) {
    wires.set(fleet.member, "new" + std::to_string(i), "v");
    wires.run(10ms);
    const WallMs time{wires.steady.time_since_epoch() + fleet.follower.status().member_clock.value()};
    REQUIRE(fleet.follower.store->get("hot", time));
  }
  CHECK(wires.get(fleet.member, "hot") == "v");
}

TEST_CASE("serving: a look awaits the region for at most fetch_timeout, and no other region", "[follow]") {
  Wires wires;
  const bool is_near = GENERATE(true, false), is_frozen = GENERATE(false, true);
  Wires::Node& member = wires.add(Served::serving());
  Wires::Node& holder = wires.add(joining({&member}, in_region(is_near ? "default" : "far")));
  Setup following = joining({&member});
  following.engine.follows = true;
  Wires::Node& follower = wires.add(following, Wires::Listens::no);
  wires.run(5s);
  for (int i = 0; i < 300; ++i) {
    wires.set(member, std::to_string(i), "v");
    wires.run(10ms);
  }
  REQUIRE(wires.get(member, "0") == "-");
  wires.stall(holder, member, is_frozen);
  wires.fetch(follower, "0", {.id = FetchId{1}, .is_look = true});
  wires.fetch(member, "0", {.id = FetchId{2}, .reach = Reach::region, .patience = 5s});
  wires.run(is_near && is_frozen ? EngineOptions{}.fetch_timeout + 10ms : 10ms);
  REQUIRE(follower.fetched.size() == 1);
  CHECK(follower.fetched[0].found == (is_near && !is_frozen));
  CHECK(wires.get(member, "0") == (is_frozen ? "-" : "v"));
}

}  // namespace
}  // namespace geolru::gossip
