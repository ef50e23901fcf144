// tests/gossip/key_rules_test.cpp – the rules for keys among members: the sweep, forgotten stubs, other
// lists.
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

struct TwoRegionsWithRows {
  static Setup setup_in(const char* region) {
    Setup setup = roomy();
    setup.engine.region = region;
    setup.store.key_rules.add("row", geolru::crdt::KeyRule::database);
    return setup;
  }
  TwoRegionsWithRows() { wires.run(3s); }

  void set_rows(std::size_t count) const {
    for (std::size_t i = 0; i < count; ++i)
      near.store->set("row" + std::to_string(i), "old", 1h, wires.wall(near));
  }
  [[nodiscard]] std::size_t rows() const { return near.store->stats().live; }

  Wires wires;
  Wires::Node& near = wires.add(setup_in("near"));
  Wires::Node& far = wires.add(joining({&near}, setup_in("far")));
};

TEST_CASE_METHOD(TwoRegionsWithRows,
                 "sweep: it needs writes on both sides, and takes a minute for all entries", "[rules]") {
  const bool has_far_written = GENERATE(false, true);
  wires.cut(near, far);
  wires.run(5s);
  set_rows(12'000);
  wires.run(5s);
  if (has_far_written) wires.erase(far, "other");
  wires.heal();
  const bool begins = wires.run_until([&] { return rows() < 12'000; }, 30s);
  REQUIRE(begins == has_far_written);
  if (!begins) return;
  wires.run(10s);
  CHECK(rows() > 12'000 - 2 * 2'200);  // Each of the two nodes erases a sixth.
  wires.run(55s);
  CHECK(rows() == 0);
  CHECK(near.logged("values of database_keys that were set during a cut"));
}

TEST_CASE_METHOD(TwoRegionsWithRows, "sweep: a value that is derived from an old row during it is erased too",
                 "[rules]") {
  wires.set(near, "row of before", "kept");
  wires.run(5s);
  wires.cut(near, far);
  wires.run(5s);
  set_rows(1'000);
  wires.erase(far, "other");
  wires.run(5s);
  wires.heal();
  REQUIRE(wires.run_until([&] { return rows() < 1'000; }, 30s));
  wires.set(far, "row from one that is not yet erased", "old");
  REQUIRE(wires.run_until([&] { return rows() <= 2; }, 30s));
  wires.run(1s);
  wires.set(far, "row of a request that outlasts the scan", "old");
  wires.run(3s);
  wires.set(far, "row of afterwards", "kept");
  wires.run(30s);
  CHECK(rows() == 2);
  CHECK(wires.get(near, "row of before") == "kept");
  CHECK(wires.get(near, "row of afterwards") == "kept");
}

TEST_CASE_METHOD(TwoRegionsWithRows,
                 "sweep: a member without a watermark does not make it reach back further", "[rules]") {
  set_rows(10);
  wires.run(5s);
  wires.cut(near, far);
  Wires::Stranger& other = wires.stranger(near);
  wires.say(other, hello_of(wires, near));
  wires.say(other, Members{.members = {{.origin = Origin{78},
                                        .stamp = Hlc::at(wires.wall(near)),
                                        .lifetime = 300s,
                                        .began = wires.wall(near),
                                        .region = "far",
                                        .name = "successor",
                                        .address = far.address()}}});
  wires.run(2s);
  wires.erase(near, "here");
  wires.erase(far, "there");
  wires.run(8s);
  wires.heal();
  wires.run(30s);
  CHECK(rows() == 10);
}

// Seed 669714791.
TEST_CASE_METHOD(TwoRegionsWithRows, "sweep: after a stall, only the silence since its end makes a partition",
                 "[rules]") {
  const Ms silence = GENERATE(2'400ms, 6'000ms);
  wires.set(far, "other", "v");
  wires.run(250ms);
  wires.suspend(near);
  wires.set(far, "row of that side", "v");
  wires.run(1'800ms);
  wires.suspend(near, false);
  wires.stall(far, near);
  wires.set(near, "row of this side", "v");
  wires.run(silence);
  wires.stall(far, near, false);
  wires.run(30s);
  CHECK(near.logged("values of database_keys that were set during a cut") == (silence > 3s));
}

TEST_CASE_METHOD(TwoRegionsWithRows, "sweep: members that start during a cut inherit it", "[rules]") {
  wires.set(near, "row of before", "kept");
  wires.run(5s);
  wires.cut(near, far);
  wires.run(5s);
  set_rows(10);
  const bool has_far_written = GENERATE(false, true);
  if (has_far_written) wires.erase(far, "other");
  wires.run(GENERATE(5s, 400s));
  Wires::Node& next_near = wires.add(joining({&near}, setup_in("near")));
  wires.cut(next_near, far);
  Wires::Node& next_far = wires.add(joining({&far, &next_near}, setup_in("far")));
  wires.cut(next_far, near);
  wires.cut(next_far, next_near);
  wires.run(2s);
  for (Wires::Node* old : {&near, &far}) wires.act(*old, [](Engine& engine, Now now) { engine.leave(now); });
  wires.run(5s);
  REQUIRE(next_near.store->stats().live == 11);
  wires.heal();
  wires.run(30s);
  CHECK(next_far.store->stats().live == (has_far_written ? 1 : 11));
}

struct ForgetfulPair {
  static Setup with_rules() {
    Setup setup;
    setup.store.reserve_bytes = std::size_t{1} << 20;
    setup.store.stub_slots = 0;
    setup.store.stub_age_min = 0ms;
    setup.store.key_rules.period = 20s;
    setup.store.key_rules.add("row", geolru::crdt::KeyRule::database);
    setup.store.key_rules.add("session", geolru::crdt::KeyRule::session);
    return setup;
  }
  ForgetfulPair() { wires.run(3s); }

  void erase_others_for(int seconds) {
    for (int i = 0; i < seconds; ++i, wires.run(1s)) wires.erase(one, std::to_string(i));
  }

  Wires wires;
  Wires::Node& one = wires.add(with_rules());
  Wires::Node& other = wires.add(joining({&one}, with_rules()));
};

TEST_CASE_METHOD(ForgetfulPair, "rules: a tombstone stays for a period, however short memory is", "[rules]") {
  wires.erase(one, "row");
  erase_others_for(15);
  other.store->set("row", "old", 1h, wires.wall(other));
  CHECK(other.store->ttl("row", wires.wall(other)).value() <= 5s);
}

TEST_CASE_METHOD(ForgetfulPair, "rules: the set of a row loses to an erase on its way", "[rules]") {
  wires.stall(one, other);
  wires.erase(one, "row");
  wires.run(100ms);
  wires.set(other, "row", "old");
  wires.stall(one, other, false);
  wires.run(100ms);
  CHECK(wires.get(other, "row") == "-");
}

TEST_CASE_METHOD(ForgetfulPair, "rules: the set of a forgotten session loses to a logout on its way",
                 "[rules]") {
  erase_others_for(30);
  REQUIRE(other.store->stats().stubs_dropped != 0);
  wires.cut(one, other);
  wires.erase(one, "session");
  wires.run(1s);
  wires.set(other, "session", "in");
  wires.heal();
  wires.run(5s);
  CHECK(wires.get(other, "session") == "-");
}

/// Two regions whose members have forgotten a session, of which a follower still has a copy.
struct ForgottenSession {
  struct Side {
    Wires::Node& member;
    Wires::Node& follower;
  };

  Side add_side(const std::vector<Wires::Node*>& seeds) {
    Setup serving = ForgetfulPair::with_rules();
    serving.engine.serves_followers = true;
    serving.store.capacity_entries = 20;
    serving.store.max_ttl = 1h;
    Setup following;
    following.engine.follows = true;
    following.store.max_ttl = 1h;
    serving.engine.region = following.engine.region = seeds.empty() ? "eu" : "us";
    Wires::Node& member = wires.add(seeds.empty() ? serving : joining({seeds.front()}, serving));
    Wires::Node& follower = wires.add(joining({&member}, following), Wires::Listens::no);
    wires.run(3s);
    return {member, follower};
  }

  /// Logs in, lets these followers read the session, and partitions the regions once both have forgotten it.
  void forget_after_reads_at(const std::vector<const Side*>& readers) {
    wires.set(eu.member, "session", "in");
    wires.run(1s);
    for (const Side* side : readers) wires.fetch(side->follower, "session");
    const auto is_known = [](const Side& side) {
      return side.member.store->peek(side.member.store->hash("session")).has_value();
    };
    for (int i = 0; i < 600 && (is_known(eu) || is_known(us)); ++i, wires.run(100ms))
      wires.set((i % 2 == 0 ? eu : us).member, std::to_string(i), "page");
    REQUIRE_FALSE((is_known(eu) || is_known(us)));
    for (const Side* side : readers) REQUIRE(wires.get(side->follower, "session") == "in");
    wires.cut(eu.member, us.member);
  }

  void save(const Side& side, std::string_view value, const geolru::crdt::EntryOptions& entry = {}) {
    const CallRequest set{.id = CallId{1'000},
                          .operation = {.key = "session", .value = value, .ttl = 10min, .entry = entry}};
    wires.act(side.follower,
              [&](Engine& engine, Now at) { as_follower(engine).delegate(at, set, forwarded::Set{}); });
    wires.run(1s);
  }

  void check_after_heal(std::string_view expected) {
    wires.heal();
    wires.run(40s);
    for (const Side* side : {&eu, &us}) CHECK(wires.get(side->member, "session") == expected);
  }

  Wires wires;
  const Side eu = add_side({}), us = add_side({&eu.member});
};

// Seed 108106728.
TEST_CASE_METHOD(ForgottenSession, "sessions: a follower's save of a forgotten session loses to a logout",
                 "[rules]") {
  const bool has_copy = GENERATE(true, false), logs_out = GENERATE(true, false);
  CAPTURE(has_copy, logs_out);
  forget_after_reads_at({has_copy ? &eu : &us});
  if (logs_out) wires.erase(us.member, "session");
  wires.run(10s);
  save(eu, "saved");
  // Without a copy, the set is a new login.
  check_after_heal(has_copy && logs_out ? "-" : "saved");
}

TEST_CASE_METHOD(ForgottenSession, "sessions: the later of two saves of a forgotten session wins",
                 "[rules]") {
  const bool is_eu_first = GENERATE(true, false);
  forget_after_reads_at({&eu, &us});
  wires.run(10s);
  save(is_eu_first ? eu : us, "earlier");
  wires.run(10s);
  save(is_eu_first ? us : eu, "later");
  check_after_heal("later");
}

TEST_CASE_METHOD(ForgottenSession,
                 "sessions: beside a member of unknown release, a forgotten session's save is no login",
                 "[rules]") {
  const bool is_long_absent = GENERATE(true, false);
  CAPTURE(is_long_absent);
  forget_after_reads_at({&eu});
  Member member{.origin = Origin{78}, .stamp = Hlc::at(wires.wall(eu.member)), .lifetime = 60s};
  member.region = is_long_absent ? "us" : "eu";
  Wires::Stranger& relay = wires.stranger(eu.member);
  wires.say(relay, hello_of(wires, eu.member));
  wires.say(relay, Members{.members = {member}});
  if (is_long_absent) wires.run(6min);
  wires.erase(us.member, "session");
  wires.run(10s);
  save(eu, "saved");
  check_after_heal("-");
}

TEST_CASE_METHOD(ForgottenSession, "sessions: a follower's set after a miss is a login", "[rules]") {
  forget_after_reads_at({&eu});
  wires.erase(us.member, "session");
  wires.run(10s);
  const CallRequest read{.id = CallId{999}, .operation = {.key = "session"}};
  wires.act(eu.follower,
            [&](Engine& engine, Now at) { as_follower(engine).delegate(at, read, forwarded::Load{}); });
  wires.run(1s);
  save(eu, "login");
  check_after_heal("login");
}

TEST_CASE_METHOD(ForgottenSession, "sessions: a forgotten session can gain a tag that has just been erased",
                 "[rules]") {
  forget_after_reads_at({&eu});
  geolru::crdt::EntryOptions entry;
  entry.tags.add(eu.member.store->tag("user"));
  eu.member.store->erase_tag(eu.member.store->tag("user"), wires.wall(eu.member));
  wires.run(1s);
  save(eu, "saved", entry);
  check_after_heal("saved");
}

TEST_CASE("sessions: a save beats a later touch, and a logout beats both", "[rules]") {
  Setup setup = roomy();
  setup.store.max_ttl = 160s;
  setup.store.key_rules.add("session", geolru::crdt::KeyRule::session);
  Wires wires;
  Wires::Node& one = wires.add(setup);
  Wires::Node& other = wires.add(joining({&one}, setup));
  // A young session without a TTL is not renewed, but gets its first TTL from the touch.
  const bool is_old = GENERATE(true, false);
  one.store->set("session", "old", is_old ? 159s : 160s, wires.wall(one));
  wires.run(is_old ? 20s : 3s);
  wires.cut(one, other);
  const bool logs_out = GENERATE(false, true);
  if (!logs_out) one.store->set("session", "new", is_old ? 159s : 160s, wires.wall(one));
  if (logs_out) wires.erase(one, "session");
  wires.run(1s);
  const geolru::crdt::Operation touch{.key = "session",
                                      .action = geolru::crdt::Operation::Action::expire,
                                      .ttl = 159s,
                                      .renewal = geolru::crdt::Renewal::full};
  REQUIRE(other.store->execute(touch, {}, wires.wall(other)).outcome == geolru::crdt::Outcome::written);
  if (logs_out) other.store->set("session", "new", 159s, wires.wall(other));
  wires.heal();
  wires.run(5s);
  CHECK(wires.get(other, "session") == (logs_out ? "-" : "new"));
}

TEST_CASE_METHOD(TwoRegionsWithRows, "sweep: members warn if their lists differ", "[rules]") {
  CHECK_FALSE(near.logged("has other database_keys"));
  const Wires::Node& plain = wires.add(joining({&near}));
  wires.run(1s);
  CHECK(near.logged("has other database_keys"));
  CHECK(plain.logged("has other database_keys"));
}

}  // namespace
}  // namespace geolru::gossip
