// tests/gossip/repetition_test.cpp – what the writes that a follower repeats on a new link do, and to whom.
#include "gossip/core/log_book.hpp"
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

/// Three members and a follower, which prefers the first member.
struct Repeating {
  using Node = Wires::Node;

  static Setup of_member() {
    Setup setup = roomy();
    setup.engine.serves_followers = true;
    setup.store.reserve_bytes = 1 << 20;
    return setup;
  }
  static Setup of_follower(std::size_t rows = 100'000) {
    Setup setup;
    setup.engine.follows = true;
    setup.store.reserve_bytes = rows * 152;
    return setup;
  }
  explicit Repeating(Setup following = of_follower(), const Setup& serving = of_member())
      : first{wires.add(serving)},
        second{wires.add(joining({&first}, serving))},
        third{wires.add(joining({&first}, serving))},
        follower{add_follower(std::move(following))} {
    REQUIRE(wires.run_until([&] { return health().member == "n1"; }));
  }
  Node& add_follower(Setup setup) {
    wires.run(3s);
    setup.engine.preferred_member = first.address();
    return wires.add(joining({&first, &second}, std::move(setup)), Wires::Listens::no);
  }

  void call(CallRequest request, const ForwardedCall& forwarded = forwarded::Decide{}) {
    request.id = CallId{++calls};
    wires.act(follower,
              [&](Engine& engine, Now at) { as_follower(engine).delegate(at, request, forwarded); });
  }
  void set(std::string_view key, std::string_view value, Ms ttl = hour,
           const crdt::EntryOptions& entry = {}) {
    call({.operation = {.key = key, .value = value, .ttl = ttl, .entry = entry}}, forwarded::Set{});
  }
  void erase(crdt::KeyHash hash) { call({}, forwarded::Erase{{hash}}); }
  void erase(std::string_view key) { erase(first.store->hash(key)); }
  void erase_many(std::size_t first_key, std::size_t count) {
    forwarded::Erase forwarded;
    for (std::size_t i = 0; i < count; ++i)
      forwarded.hashes.push_back(first.store->hash(std::to_string(first_key + i)));
    call({}, forwarded);
  }
  void await_calls() {
    REQUIRE(wires.run_until([&] { return follower.decisions.size() == calls; }));
  }

  void isolate(const Node& node) {
    for (const auto& other : wires.nodes()) {
      if (other.get() != &node) wires.cut(node, *other);
    }
  }
  void cut_off() {
    isolate(follower);
    wires.run(2s);
  }
  /// Keeps the first member's next writes from its neighbours, until crash().
  void hold_streams() {
    wires.stall(first, second);
    wires.stall(first, third);
  }
  void crash() {
    await_calls();
    isolate(first);
  }
  void await_release() {
    await_calls();
    REQUIRE(wires.run_until([&] { return health().ready && follower.engine->is_drained(); }));
  }
  void heal() {
    await_calls();
    wires.heal();
    await_release();
  }
  /// Makes all members forget the stubs of their writes so far.
  void age() {
    for (int i = 0; i < 200; ++i) wires.erase(first, "past" + std::to_string(i));
    wires.run(15s);
    for (int i = 0; i < 200; ++i) wires.erase(first, "later" + std::to_string(i));
    wires.run(2s);
    for (const Node* member : {&first, &second, &third}) REQUIRE(!member->store->gc_horizons().empty());
  }

  [[nodiscard]] Health health() const { return follower.engine->health(wires.now(follower)); }
  [[nodiscard]] bool has_problem(std::string_view code) const {
    const std::vector<Problem> problems = health().problems;
    return std::ranges::any_of(problems, [&](const Problem& each) { return each.code == code; });
  }
  /// Returns the key's value if the second and the third member agree on it.
  [[nodiscard]] std::string value_of(std::string_view key) const {
    return wires.get(second, key) == wires.get(third, key) ? wires.get(second, key) : "differs";
  }
  [[nodiscard]] crdt::Meta record_of(const Node& node, std::string_view key) const {
    return node.store->peek(node.store->hash(key)).value().meta;
  }

  Wires wires;
  Node &first, &second, &third, &follower;
  std::uint64_t calls = 0;
};

TEST_CASE("repetition: a cut-off follower's set beats earlier writes, and loses to later ones", "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  fleet.cut_off();
  fleet.follower.wall_offset = GENERATE(-2 * hour, 2 * hour);
  for (const char* key : {"earlier", "brief"}) wires.set(fleet.second, key, "old");
  wires.run(10ms);
  const WallMs called = wires.wall(fleet.first);
  for (const char* key : {"earlier", "later", "erased", "new"}) fleet.set(key, "mine", 60s);
  fleet.set("brief", "mine", 1s);
  wires.run(10ms);
  wires.set(fleet.second, "later", "newer");
  wires.erase(fleet.second, "erased");
  wires.run(5s);
  fleet.heal();
  CHECK(fleet.value_of("earlier") == "mine");
  CHECK(fleet.value_of("later") == "newer");
  CHECK(fleet.value_of("erased") == "-");
  CHECK(fleet.value_of("new") == "mine");
  CHECK(fleet.value_of("brief") == "-");
  CHECK(fleet.record_of(fleet.third, "new").expires() <= called + 60s);
  CHECK(fleet.record_of(fleet.third, "new").expires() > called + 60s - 10ms);
}

TEST_CASE("repetition: writes from before the first link beat no later ones, whatever the clock",
          "[follow]") {
  Wires wires;
  Wires::Node& member = wires.add(Repeating::of_member());
  Wires::Node& follower = wires.add(joining({&member}, Repeating::of_follower()), Wires::Listens::no);
  const Ms offset = follower.wall_offset = GENERATE(-2s, 30s);
  follower.engine =
      make_engine(joining({&member}, Repeating::of_follower()).engine, *follower.store, wires.now(follower));
  wires.cut(member, follower);
  wires.run(3s);
  wires.set(member, "earlier", "old");
  wires.run(10ms +
            std::max(-offset, 0ms));  // Like a member's, a slow clock loses to the writes within its error.
  std::uint64_t id = 0;
  for (const char* key : {"earlier", "later"}) {
    const CallRequest set{CallId{++id}, {.key = key, .value = "mine", .ttl = 60s}};
    wires.act(follower,
              [&](Engine& engine, Now at) { as_follower(engine).delegate(at, set, forwarded::Set{}); });
  }
  wires.run(10ms);
  wires.set(member, "later", "newer");
  wires.run(2s);
  wires.heal();
  wires.run(5s);
  CHECK(wires.get(member, "earlier") == "mine");
  CHECK(wires.get(member, "later") == "newer");
}

TEST_CASE("repetition: writes stay listed while their member reaches no neighbour", "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  wires.set(fleet.second, "erased", "old");
  wires.run(1s);
  wires.cut(fleet.first, fleet.second);
  wires.cut(fleet.first, fleet.third);
  fleet.set("early", "mine");
  wires.run(10s);
  fleet.set("late", "mine");
  fleet.erase("erased");
  wires.run(1s);
  CHECK(fleet.follower.engine->is_drained());

  SECTION("so its crash loses none") {
    fleet.crash();
    REQUIRE(wires.run_until([&] { return fleet.health().ready && fleet.health().member != "n1"; }));
    fleet.await_release();
    CHECK(fleet.value_of("early") == "mine");
    CHECK(fleet.value_of("late") == "mine");
    CHECK(fleet.value_of("erased") == "-");
  }
  SECTION("but a follower that closes reports no loss") {
    wires.act(fleet.follower, [](Engine& engine, Now at) { engine.leave(at, 5s); });
    wires.run(6s);
    CHECK(fleet.follower.engine->stats().writes_unsent_at_close == 0);
  }
}

TEST_CASE("repetition: a member's crash loses no answered write, and repeats the very same record",
          "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  for (const char* key : {"erased", "large", "taken"}) wires.set(fleet.second, key, "old");
  wires.run(1s);
  fleet.hold_streams();
  crdt::EntryOptions entry{.refresh_after = 5s, .stale_for = 7s};
  entry.tags.add(fleet.first.store->tag("t"));
  fleet.set("kept", "mine", 60s, entry);
  fleet.set("later", "mine");
  fleet.set("large", std::string(limits::whole_value_bytes_max + 1, 'x'));
  fleet.erase("erased");
  fleet.set("taken", "token");
  fleet.call(
      {.operation = {.key = "taken", .action = crdt::Operation::Action::erase}, .terms = {.is_alone = true}});
  fleet.call({.operation = {.key = "updated",
                            .condition = crdt::Operation::Condition::unchanged,
                            .action = crdt::Operation::Action::set,
                            .value = "sum",
                            .ttl = hour},
              .terms = {.is_alone = true, .is_update = true}});
  fleet.await_calls();
  wires.run(5ms);
  wires.set(fleet.third, "later", "newer");
  REQUIRE(fleet.value_of("kept") == "-");
  fleet.crash();
  fleet.await_release();
  CHECK(fleet.value_of("kept") == "mine");
  CHECK(fleet.value_of("updated") == "sum");
  CHECK(fleet.value_of("later") == "newer");
  for (const char* key : {"erased", "large", "taken"}) CHECK(fleet.value_of(key) == "-");
  const auto entry_at = [](const Wires::Node& node) {
    return node.store->peek(node.store->hash("kept")).value();
  };
  const crdt::Outgoing original = entry_at(fleet.first), repeated = entry_at(fleet.third);
  REQUIRE(repeated.block);
  CHECK(repeated.meta.stamp == original.meta.stamp);
  CHECK(repeated.meta.expires() == original.meta.expires());
  CHECK(repeated.block->attributes().bytes() == original.block->attributes().bytes());
}

TEST_CASE("repetition: the new member passes on a write that only it got from the crashed one", "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  wires.stall(fleet.first, fleet.third);
  fleet.set("k", "mine");
  wires.run(GENERATE(10ms, 500ms));  // After the longer time, the second member's watermark covers the write.
  REQUIRE(wires.get(fleet.second, "k") == "mine");
  wires.cut(fleet.follower, fleet.third);
  fleet.crash();
  REQUIRE(wires.run_until([&] { return fleet.health().member == "n2"; }));
  wires.run(10ms);
  CHECK(wires.get(fleet.third, "k") == "mine");
}

TEST_CASE("repetition: an unanswered set supplies the value to the stub of its own execution", "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  wires.stall(fleet.first, fleet.follower);
  for (const char* key : {"own", "other member", "other ttl", "late"}) fleet.set(key, "mine");
  wires.run(5ms);
  for (const Wires::Node* other : {&fleet.second, &fleet.third}) wires.cut(fleet.follower, *other);
  wires.set(fleet.third, "other member", "theirs");
  wires.set(fleet.first, "other ttl", "theirs", 60s);
  wires.run(1100ms);  // The calls reach their deadline.
  wires.set(fleet.first, "late", "theirs");
  wires.run(100ms);
  for (const Wires::Node* member : {&fleet.second, &fleet.third}) {
    crdt::ScanPoint at{};  // Turns all values into stubs.
    REQUIRE(member->store->drop_unconfirmed(Hlc::end_of(wires.wall(*member)), {}, at, SIZE_MAX));
  }
  wires.heal();
  fleet.crash();
  fleet.await_release();
  CHECK(fleet.value_of("own") == "mine");
  for (const char* key : {"other member", "other ttl", "late"}) CHECK(fleet.value_of(key) == "-");
}

TEST_CASE("repetition: a set that was repeated supplies the value to the late stub of its execution",
          "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  wires.cut(fleet.follower, fleet.third);
  wires.stall(fleet.first, fleet.follower);
  wires.stall(fleet.first, fleet.second);
  wires.stall(fleet.third, fleet.second);  // So the second member never releases the repetition.
  for (const char* key : {"own", "late"}) fleet.set(key, "mine");
  REQUIRE(wires.run_until([&] { return wires.get(fleet.second, "own") == "mine"; }));
  wires.run(100ms);
  wires.set(fleet.first, "late", "theirs");
  wires.run(100ms);
  crdt::ScanPoint at{};  // Turns all values into stubs.
  REQUIRE(fleet.third.store->drop_unconfirmed(Hlc::end_of(wires.wall(fleet.third)), {}, at, SIZE_MAX));
  wires.heal();
  fleet.isolate(fleet.second);
  fleet.crash();
  REQUIRE(wires.run_until([&] { return fleet.health().member == "n3"; }));
  wires.run(100ms);
  CHECK(wires.get(fleet.third, "own") == "mine");
  CHECK(wires.get(fleet.third, "late") == "-");
}

TEST_CASE("repetition: an unanswered set supplies the value to the stub of its earlier repetition",
          "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  fleet.cut_off();
  crdt::EntryOptions tagged;
  tagged.tags.add(fleet.first.store->tag("t"));
  fleet.erase(crdt::tag_hash(fleet.first.store->tag("t")));
  fleet.set("tagged", "mine", hour, tagged);
  for (const char* key : {"own", "later", "erased"}) fleet.set(key, "mine");
  fleet.await_calls();
  wires.heal();
  for (const Wires::Node* other : {&fleet.second, &fleet.third}) wires.cut(fleet.follower, *other);
  REQUIRE(wires.run_until([&] { return wires.get(fleet.first, "own") == "mine"; }));
  wires.stall(fleet.first, fleet.follower);  // The answer is lost.
  wires.set(fleet.first, "later", "theirs");
  wires.erase(fleet.first, "erased");
  wires.run(100ms);
  for (const Wires::Node* member : {&fleet.second, &fleet.third}) {
    crdt::ScanPoint at{};  // Turns all values into stubs.
    REQUIRE(member->store->drop_unconfirmed(Hlc::end_of(wires.wall(*member)), {}, at, SIZE_MAX));
  }
  wires.heal();
  wires.cut(fleet.follower, fleet.third);
  fleet.crash();
  fleet.await_release();
  CHECK(fleet.value_of("own") == "mine");
  for (const char* key : {"later", "erased", "tagged"}) CHECK(fleet.value_of(key) == "-");
  CHECK(fleet.second.store->explain("tagged", wires.wall(fleet.second)).state ==
        crdt::Explanation::State::tag_erased);
}

TEST_CASE("repetition: a write stays listed until the new member's neighbours have it", "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  fleet.cut_off();
  fleet.set("k", "mine");
  fleet.erase("gone");
  fleet.await_calls();
  fleet.hold_streams();
  wires.heal();
  for (const Wires::Node* other : {&fleet.second, &fleet.third}) wires.cut(fleet.follower, *other);
  REQUIRE(wires.run_until([&] { return wires.get(fleet.first, "k") == "mine"; }));
  wires.run(10ms);
  wires.set(fleet.third, "gone", "back");  // The erase has its stamp by now, and gets no second one.
  wires.heal();
  fleet.crash();
  fleet.await_release();
  CHECK(fleet.value_of("k") == "mine");
  CHECK(fleet.value_of("gone") == "back");
}

TEST_CASE("repetition: a reset link removes neither its writes nor their amendments", "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  const bool is_answered = GENERATE(true, false);
  if (!is_answered) wires.stall(fleet.first, fleet.follower);
  fleet.set("counter", "1");
  wires.run(5ms);
  const crdt::Operation plus{
      .key = "counter", .action = crdt::Operation::Action::increment, .amount = 4, .keeps_expiry = true};
  REQUIRE(fleet.second.store->execute(plus, {}, wires.wall(fleet.second)).outcome == Outcome::written);
  wires.set(fleet.second, "wakes", "the engine");
  wires.snap(fleet.first, fleet.follower);
  wires.stall(fleet.first, fleet.follower, false);
  wires.run(5ms);
  fleet.await_release();
  CHECK(fleet.value_of("counter") == "5");
}

TEST_CASE("repetition: an unanswered erase also removes what was written since, even behind a set",
          "[follow]") {
  Repeating fleet;
  fleet.cut_off();
  fleet.erase("page");
  if (GENERATE(false, true)) fleet.set("page", "mine");
  fleet.wires.run(1s);
  fleet.wires.set(fleet.second, "page", "from the stale row");
  fleet.heal();
  CHECK(fleet.value_of("page") == "-");
}

TEST_CASE("repetition: a call that is decided alone touches nobody else's value", "[follow]") {
  Repeating fleet;
  for (const char* key : {"lock", "rate", "updated"}) fleet.wires.set(fleet.second, key, "7");
  fleet.cut_off();
  using Operation = crdt::Operation;
  fleet.call({.operation = {.key = "lock",
                            .condition = Operation::Condition::absent,
                            .action = Operation::Action::set},
              .terms = {.alone_if_unreachable = true}});
  fleet.call(
      {.operation = {.key = "rate", .action = Operation::Action::increment}, .terms = {.is_alone = true}});
  for (const char* key : {"updated", "later"}) {
    fleet.call({.operation = {.key = key,
                              .condition = Operation::Condition::unchanged,
                              .action = Operation::Action::set,
                              .value = "1"},
                .terms = {.is_alone = true, .is_update = true}});
  }
  fleet.wires.run(10ms);
  fleet.wires.set(fleet.second, "later", "7");
  fleet.heal();
  for (const char* key : {"lock", "rate", "later"}) CHECK(fleet.value_of(key) == "7");
  CHECK(fleet.value_of("updated") == "-");
}

TEST_CASE("repetition: a member reports that a queued set has removed a kept value", "[follow]") {
  Setup serving = Repeating::of_member();
  serving.store.key_rules.add("kept", crdt::KeyRule::none);
  Setup following = Repeating::of_follower();
  following.store.capacity_bytes = 64 << 10;
  Repeating fleet{following, serving};
  const std::string key = GENERATE("kept", "other");
  fleet.wires.set(fleet.second, key, "old");
  fleet.cut_off();
  fleet.set(key, std::string(40'000, 'v'));
  fleet.set("displaces its value", std::string(40'000, 'v'));
  fleet.heal();
  REQUIRE(fleet.value_of(key) == "-");
  const auto is_reported = [&] {
    return std::ranges::any_of(fleet.wires.nodes(), [&](const auto& node) {
      return std::ranges::count(node->engine->health(fleet.wires.now(*node)).problems, "kept_dropped",
                                &Problem::code) != 0;
    });
  };
  CHECK(is_reported() == (key == "kept"));
  fleet.wires.run(301s);
  CHECK_FALSE(is_reported());
}

TEST_CASE("repetition: a full list drops its oldest sets, then its oldest erases, and says so", "[follow]") {
  Repeating fleet{Repeating::of_follower(3)};
  for (const char* key : {"a", "b", "c", "d", "e", "bystander"}) fleet.wires.set(fleet.second, key, "old");
  fleet.cut_off();
  for (int i = 0; i < 100; ++i) fleet.erase("a");
  fleet.set("b", "new");
  fleet.erase("c");
  fleet.await_calls();
  CHECK_FALSE(fleet.has_problem("writes_lost"));
  fleet.erase("d");
  const bool drops_erase = GENERATE(false, true);
  if (drops_erase) fleet.erase("e");
  fleet.heal();
  CHECK(fleet.value_of("a") == (drops_erase ? "old" : "-"));
  CHECK(fleet.value_of("b") == "old");
  CHECK(fleet.value_of("d") == "-");
  CHECK(fleet.value_of("bystander") == "old");
  CHECK(fleet.follower.stats().follower_writes_lost == (drops_erase ? 2 : 1));
  CHECK(fleet.follower.logged("drops the oldest"));
  CHECK(fleet.has_problem("writes_lost"));
  fleet.wires.run(301s);
  CHECK_FALSE(fleet.has_problem("writes_lost"));
}

TEST_CASE("repetition: a set beats the late execution of an earlier set that the full list has dropped",
          "[follow]") {
  Repeating fleet{Repeating::of_follower(1)};
  Wires& wires = fleet.wires;
  wires.stall(fleet.follower, fleet.first);
  wires.stall(fleet.first, fleet.follower);
  fleet.set("k", "earlier");
  fleet.set("other", "takes the only row");
  wires.run(300ms);
  fleet.set("k", "later");  // The member is late, so the follower holds this call back.
  wires.run(200ms);
  wires.stall(fleet.follower, fleet.first, false);
  wires.run(20ms);
  REQUIRE(fleet.value_of("k") == "earlier");
  fleet.cut_off();
  wires.stall(fleet.first, fleet.follower, false);
  fleet.heal();
  CHECK(fleet.follower.stats().follower_writes_lost == 2);
  CHECK(fleet.value_of("k") == "later");
}

TEST_CASE("repetition: the deadline of a set that the full list has dropped dates no other key's set",
          "[follow]") {
  Repeating fleet{Repeating::of_follower(1)};
  Wires& wires = fleet.wires;
  wires.stall(fleet.follower, fleet.first);
  wires.stall(fleet.first, fleet.follower);
  fleet.set("dropped", "has a deadline of 1 s");
  fleet.set("other", "takes the only row");
  wires.run(300ms);
  fleet.set("k", "older");
  wires.run(500ms);
  wires.set(fleet.second, "k", "newer");
  fleet.cut_off();
  wires.stall(fleet.follower, fleet.first, false);
  wires.stall(fleet.first, fleet.follower, false);
  fleet.heal();
  CHECK(fleet.follower.stats().follower_writes_lost == 2);
  CHECK(fleet.value_of("k") == "newer");
}

TEST_CASE("repetition: a burst beyond the list counts as lost only if its member fails", "[follow]") {
  Repeating fleet{Repeating::of_follower(3)};
  const bool fails = GENERATE(false, true);
  if (fails) fleet.hold_streams();
  fleet.erase_many(0, 10);
  if (fails) fleet.crash();
  fleet.await_release();
  fleet.cut_off();
  CHECK(fleet.follower.stats().follower_writes_lost == (fails ? 7 : 0));
}

TEST_CASE("repetition: the newest values fit the follower's capacity, and older sets only remove",
          "[follow]") {
  Repeating fleet;
  const std::string value(200'000, 'v');
  fleet.wires.set(fleet.second, "0", "old");
  fleet.cut_off();
  for (int i = 0; i < 6; ++i) fleet.set(std::to_string(i), value);
  fleet.heal();
  CHECK(fleet.value_of("0") == "-");
  for (int i = 1; i < 6; ++i) CHECK((fleet.value_of(std::to_string(i)) == value));
  CHECK(fleet.follower.stats().follower_writes_lost == 0);
}

TEST_CASE("repetition: a long list goes out one part at a time, and other calls follow it", "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  wires.set(fleet.second, "39999", "old");
  fleet.cut_off();
  for (std::size_t i = 0; i < 40'000; i += 4'000) fleet.erase_many(i, 4'000);
  fleet.await_calls();
  wires.latency = 100ms;  // The whole list then takes longer than any deadline.
  wires.arrivals.clear();
  wires.heal();
  REQUIRE(wires.run_until([&] { return fleet.has_problem("catching_up"); }));
  CHECK_FALSE(fleet.health().ready);
  const std::uint64_t links_lost = fleet.follower.stats().links_lost;
  while (!fleet.health().ready) {
    wires.fetch(fleet.follower, "39999", {.id = FetchId{++fleet.calls}});
    wires.run(100ms);
  }
  wires.run(2s);
  CHECK(std::ranges::none_of(fleet.follower.fetched, &FetchEnded::found));
  CHECK(fleet.value_of("39999") == "-");
  CHECK(fleet.follower.stats().links_lost == links_lost);
  SteadyMs last{};
  for (const Wires::Arrival& each : wires.arrivals) {
    if (each.from != fleet.follower.index || !std::holds_alternative<ReceivedRepetition>(decoded(each.frame)))
      continue;
    CHECK(each.frame->size() < (65 << 10));
    CHECK(each.at - std::exchange(last, each.at) >= wires.latency);
  }
}

TEST_CASE("repetition: a parting follower keeps no late answer that a listed write has replaced",
          "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  wires.set(fleet.first, "k", "old");
  wires.run(1s);
  wires.stall(fleet.first, fleet.follower);
  wires.fetch(fleet.follower, "k", {.id = FetchId{1}});
  wires.run(20ms);
  wires.stall(fleet.follower, fleet.first);
  wires.act(fleet.follower, [](Engine& engine, Now at) { engine.leave(at, 10s); });
  fleet.set("k", "new");
  fleet.await_calls();
  wires.stall(fleet.first, fleet.follower, false);
  wires.run(20ms);
  REQUIRE(std::ranges::any_of(fleet.follower.fetched, &FetchEnded::found));
  CHECK_FALSE(fleet.follower.store->get("k", wires.wall(fleet.follower)));
}

TEST_CASE("repetition: a part that comes late erases nothing", "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  wires.set(fleet.first, "k", "newer");
  Wires::Stranger& late = wires.stranger(fleet.first);
  Hello hello = hello_of(wires, fleet.first);
  hello.follows = true;
  wires.say(late, hello);
  wires.say(late, FollowerCall{.forwarded = forwarded::Attach{}});
  wires.run(10ms);
  // A set whose time is too far ahead counts as an erase.
  const bool is_erase = GENERATE(true, false), is_late = GENERATE(true, false);
  const Hlc time = Hlc::at(wires.wall(fleet.first) + (is_erase ? -hour / 2 : hour));
  const crdt::Meta meta{fleet.first.store->hash("k"), {time, hello.origin}, time, 60'000, is_erase};
  wires.say(
      late,
      Repetition{CallId{1}, Hlc::at(wires.wall(fleet.first) + (is_late ? -1ms : 1ms)), {{.meta = meta}}});
  CHECK(late.hung_up == is_late);
  CHECK(wires.get(fleet.first, "k") == (is_late ? "newer" : "-"));
  CHECK(fleet.first.store->clock().ahead_of(wires.wall(fleet.first)) < 1s);
}

TEST_CASE("repetition: below a GC horizon, a set stores its value only over one that is still served",
          "[follow]") {
  Setup serving = Repeating::of_member();
  serving.store.stub_slots = 50;
  Repeating fleet{Repeating::of_follower(), serving};
  Wires& wires = fleet.wires;
  for (const char* key : {"session", "tagged", "logged out"}) wires.set(fleet.second, key, "old");
  fleet.cut_off();
  crdt::EntryOptions tagged;
  tagged.tags.add(fleet.first.store->tag("t"));
  fleet.set("session", "mine");
  fleet.set("tagged", "mine", hour, tagged);
  fleet.set("logged out", "mine", 60s);
  wires.run(1s);
  wires.erase(fleet.first, "logged out");
  fleet.age();
  for (const Wires::Node* member : {&fleet.first, &fleet.second, &fleet.third})
    REQUIRE_FALSE(member->store->peek(member->store->hash("logged out")));
  fleet.heal();
  CHECK(fleet.value_of("session") == "mine");
  CHECK(fleet.value_of("tagged") == "-");
  CHECK(fleet.value_of("logged out") == "-");
  CHECK_FALSE(fleet.record_of(fleet.third, "logged out").deleted);
  CHECK(Ms{fleet.record_of(fleet.third, "logged out").ttl_ms} == hour);
}

TEST_CASE("repetition: a set of a kept key survives an overflow of ordinary stubs, but not its logout",
          "[follow]") {
  Setup serving = Repeating::of_member();
  serving.store.stub_slots = 50;
  serving.store.reserve_bytes = 0;
  serving.store.key_rules.add("session", crdt::KeyRule::none);
  Repeating fleet{Repeating::of_follower(), serving};
  Wires& wires = fleet.wires;
  Wires::Node& far = wires.add(in_region("far", joining({&fleet.first}, serving)));
  wires.run(5s);
  fleet.isolate(far);
  fleet.cut_off();
  for (const char* key : {"session", "session ended", "row"}) fleet.set(key, "mine");
  wires.run(1s);
  wires.erase(fleet.first, "session ended");
  fleet.age();
  fleet.heal();
  CHECK(fleet.value_of("session") == "mine");
  CHECK(fleet.value_of("session ended") == "-");
  CHECK(fleet.value_of("row") == "-");
}

// Swarm seeds 652489380 and 652489803: the follower had no record of its set, and accepted the value before it.
TEST_CASE("repetition: after its repeated set, a follower takes no older value from a member that lags",
          "[follow]") {
  Repeating fleet;
  Wires& wires = fleet.wires;
  wires.set(fleet.second, "k", "old");
  wires.run(1s);
  // The second member keeps the old value, and the others stop waiting for its acknowledgements.
  fleet.isolate(fleet.second);
  wires.run(15s);

  SECTION("if the member had executed the set") {
    wires.stall(fleet.first, fleet.follower);
    fleet.set("k", "mine");
    fleet.await_calls();
    wires.stall(fleet.first, fleet.follower, false);
  }
  SECTION("if the set became a stub") {
    fleet.cut_off();
    fleet.set("k", std::string(limits::whole_value_bytes_max + 1, 'm'));
    fleet.await_calls();
    wires.heal();
    fleet.isolate(fleet.second);
  }
  fleet.await_release();
  wires.run(2s);
  wires.heal();
  for (const Wires::Node* member : {&fleet.first, &fleet.third}) fleet.isolate(*member);
  REQUIRE(wires.run_until([&] { return fleet.health().ready && fleet.health().member == "n2"; }, 60s));
  REQUIRE(wires.get(fleet.second, "k") == "old");
  wires.fetch(fleet.follower, "k", {.id = FetchId{1}});
  wires.run(1s);
  CHECK(wires.get(fleet.follower, "k") == "-");
}

TEST_CASE("repetition: the stub of an old set hides no later value from nodes that have forgotten it",
          "[follow]") {
  Setup serving = Repeating::of_member();
  serving.store.stub_slots = 50;
  serving.engine.copies = GENERATE(0U, 2U);
  Repeating fleet{Repeating::of_follower(), serving};
  Wires& wires = fleet.wires;
  Setup distant = joining({&fleet.first}, serving);
  distant.engine.region = "far";
  Wires::Node& far = wires.add(distant);
  wires.run(5s);
  fleet.cut_off();
  fleet.set("lock", "old");
  wires.run(2s);
  wires.set(fleet.second, "lock", "held");
  wires.run(1s);
  for (Wires::Node* node : {&fleet.first, &far}) {
    for (crdt::ScanPoint at; !node->store->drop_unconfirmed(node->store->clock().last(), {}, at, 1'000);) {
    }
  }
  fleet.age();
  for (const Wires::Node* node : {&fleet.first, &far})
    REQUIRE_FALSE(node->store->peek(node->store->hash("lock")));
  fleet.heal();
  wires.run(1s);
  Wires::Node& reader = GENERATE(true, false) ? far : fleet.first;
  REQUIRE_FALSE(reader.store->peek(reader.store->hash("lock")).value().block);
  wires.fetch(reader, "lock", {.purpose = GENERATE(FetchPurpose::fetch, FetchPurpose::rewrite)});
  wires.run(1s);
  CHECK(wires.get(reader, "lock") == "held");
}

Setup member_with_rules() {
  Setup setup = Repeating::of_member();
  setup.store.stub_slots = 10;
  setup.store.key_rules.add("row", crdt::KeyRule::database);
  setup.store.key_rules.add("session", crdt::KeyRule::session);
  return setup;
}

TEST_CASE("repetition: the rules for keys count from the time of the call", "[follow][rules]") {
  Repeating r{Repeating::of_follower(), member_with_rules()};
  for (const char* key : {"session:ended", "session:kept", "session:later"}) r.wires.set(r.second, key, "in");
  r.cut_off();
  r.wires.erase(r.second, "session:ended");
  r.wires.erase(r.second, "row:erased");
  r.wires.run(1s);
  for (const char* key : {"session:ended", "session:kept", "session:later", "row:erased", "row:calm"})
    r.set(key, "saved");
  r.wires.run(15s);
  r.wires.set(r.second, "session:later", "newer");
  r.heal();
  CHECK(r.value_of("session:ended") == "-");
  CHECK(r.value_of("row:erased") == "-");
  CHECK(r.value_of("session:kept") == "saved");
  CHECK(r.value_of("row:calm") == "saved");
  CHECK(r.value_of("session:later") == "newer");
}

// Seed 873180039.
TEST_CASE("repetition: a set is not dated by the updates that its follower reads after a freeze",
          "[follow][rules]") {
  Repeating r{Repeating::of_follower(), member_with_rules()};
  r.wires.set(r.second, "session:ended", "in");
  r.wires.run(1s);
  r.wires.erase(r.second, "session:ended");
  r.wires.run(8s);
  r.wires.stall(r.follower, r.first);
  for (const char* key : {"session:ended", "row:calm"}) r.set(key, "saved");
  r.follower.is_suspended = true;  // It reads its member's updates before any of its timers runs.
  r.wires.run(13s);
  r.wires.snap(r.follower, r.first);
  r.wires.suspend(r.follower, false);
  r.heal();
  CHECK(r.value_of("session:ended") == "-");
  CHECK(r.value_of("row:calm") == "saved");
}

TEST_CASE("repetition: a set that has lost its value removes an old value that was touched later",
          "[follow][rules]") {
  Setup following = Repeating::of_follower();
  following.store.capacity_bytes = 64 << 10;
  Repeating r{following, member_with_rules()};
  const std::string key = GENERATE("session", "row", "plain");
  CAPTURE(key);
  r.wires.set(r.second, key, "old");
  r.wires.run(10s);
  r.cut_off();
  r.set(key, "queued");
  for (const char* other : {"displaces", "its value"}) r.set(other, std::string(40'000, 'v'));
  r.wires.run(2s);
  const crdt::Operation touch{.key = key, .action = crdt::Operation::Action::expire, .ttl = hour};
  REQUIRE(r.second.store->execute(touch, {}, r.wires.wall(r.second)).outcome == Outcome::written);
  r.heal();
  CHECK(r.value_of(key) == "-");
}

TEST_CASE("repetition: an answered save of an old session survives its member in an aged region",
          "[follow][rules]") {
  Repeating r{Repeating::of_follower(), member_with_rules()};
  r.wires.set(r.first, "session", "in");
  for (int i = 0; i < 200; ++i) r.wires.erase(r.first, std::to_string(i));
  r.wires.run(30s);
  r.age();
  r.hold_streams();
  r.set("session", "saved");
  r.crash();
  r.await_release();
  r.wires.run(5s);
  CHECK(r.value_of("session") == "saved");
}

TEST_CASE("clear: every node logs its writer, and the member names the follower that asked", "[follow]") {
  Repeating fleet;
  fleet.erase(crdt::clear_hash);
  fleet.await_release();
  CHECK(fleet.first.logged(R"(by this node, "n1" in "default", for the follower "n4")"));
  for (const Wires::Node* node : {&fleet.second, &fleet.third, &fleet.follower})
    CHECK(node->logged(R"(ago by "n1" in "default")"));
  for (int i = 0; i < 100; ++i) {
    fleet.wires.clear(fleet.second);
    fleet.wires.run(5ms);
  }
  const auto is_of_clear = [](const Log& line) { return line.text.starts_with("the cache was cleared"); };
  CHECK(std::ranges::count_if(fleet.third.logs, is_of_clear) == 1 + LogRateLimiter::times_max);
  fleet.wires.run(61s);
  CHECK(fleet.third.logged(R"(by "n2" in "default" (… 97 more))"));
}

}  // namespace
}  // namespace geolru::gossip
