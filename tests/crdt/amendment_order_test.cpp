// The order of concurrent amendments of a session, and when a member repeats one.
#include <chrono>
#include <string>

#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace amendment_order_test {

using namespace std::chrono_literals;
using Action = Operation::Action;

/// A node with one key. All times are milliseconds after the login.
struct Member {
  explicit Member(std::uint64_t origin, std::string name = "session:1")
      : store{options(), Origin{origin}}, key{std::move(name)} {}
  static StoreOptions options() {
    StoreOptions made{.capacity_bytes = 1 << 20};
    made.key_rules.add("session:", KeyRule::session);
    made.key_rules.add("row:", KeyRule::database);
    return made;
  }

  void save(std::string_view value, Ms ttl, std::int64_t now, const EntryOptions& entry = {}) {
    static_cast<void>(store.set(key, value, ttl, at(now), entry));
  }
  void execute(Operation operation, std::int64_t now) {
    operation.key = key;
    REQUIRE(store.execute(operation, {}, at(now)).outcome == Outcome::written);
  }
  void touch(Ms ttl, std::int64_t now) { execute({.action = Action::expire, .ttl = ttl}, now); }
  void modify(std::string_view value, std::int64_t now) {
    execute({.action = Action::amend, .value = value, .keeps_expiry = true}, now);
  }
  void increment(std::int64_t now) {
    execute({.action = Action::increment, .amount = 1, .keeps_expiry = true}, now);
  }
  void load(std::string_view value, Ms ttl, std::int64_t now) {
    REQUIRE(store.finish_load(store.begin_load(key, at(now)), key, value, ttl, at(now)));
  }
  /// Merges the other's record as a stream delivers it, which is without the value once that has expired.
  Applied learn(Member& from, std::int64_t now) {
    const Outgoing held = *from.store.peek(store.hash(key));
    const Block* const value = from.store.serves(held, at(now)) ? held.block.get() : nullptr;
    const AdmittedHlc admitted = store.clock().admit(held.meta.stamp.hlc, at(now)).value();
    return store.apply(as_incoming(held.meta, value), admitted, {.may_repeat = true}, at(now));
  }
  void has_all_writes_before(std::int64_t time) { store.set_applied_before({at(time), at(time), at(time)}); }
  std::string value(std::int64_t now) { return value_at(store, key, at(now)).value_or("-"); }
  Meta meta() { return store.peek(store.hash(key))->meta; }

  Store store;
  const std::string key;
};

/// Two members on each side of a partition, which has begun a second after the login on `a`. If the
/// value is a number, touches are joined instead of repeated.
struct Sides {
  explicit Sides(const std::string& key = "session:1", const EntryOptions& entry = {},
                 std::string_view value = "5")
      : a{1, key}, a2{2, key}, b{3, key}, b2{4, key} {
    a.save(value, 600s, 0, entry);
    for (Member* each : {&a2, &b, &b2}) each->learn(a, 0);
    for (Member* each : {&a, &a2, &b, &b2}) each->has_all_writes_before(1'000);
  }
  /// Touches on `b` and `b2` in turn, so that about every other touch has to step. `b` ends with the result.
  void touch_in_turn(unsigned times, Ms ttl, std::int64_t now) {
    for (unsigned i = 0; i < times; ++i) {
      Member &toucher = i % 2 == 0 ? b2 : b, &other = i % 2 == 0 ? b : b2;
      toucher.touch(ttl, now + i);
      other.learn(toucher, now + i);
    }
  }
  void heal(std::int64_t now) {
    a.learn(b, now);
    b.learn(a, now);
    REQUIRE(a.meta().stamp == b.meta().stamp);
  }

  Member a, a2, b, b2;
};

TEST_CASE("order: a change beats hundreds of concurrent touches", "[atomic]") {
  Sides sides;
  GENERATE(true, false) ? sides.a.save("new", 600s, 10'000) : sides.a.modify("new", 10'000);
  sides.touch_in_turn(300, 600s, 20'000);
  sides.heal(30'000);
  CHECK(sides.b.value(30'000) == "new");
}

TEST_CASE("order: one later save beats several earlier ones", "[atomic]") {
  Sides sides;
  for (int i = 0; i < 3; ++i) sides.b.save("old", 4s, 2'000 + i);
  sides.a.save("new", 600s, 10'000);
  sides.heal(11'000);
  CHECK(sides.b.value(11'000) == "new");
}

TEST_CASE("order: a later change of a counter beats earlier increments", "[atomic]") {
  Sides sides{"counter"};
  for (int i = 0; i < 2; ++i) sides.a.increment(2'000);
  sides.b.modify("60", 100'000);
  sides.heal(100'000);
  CHECK(sides.a.value(100'000) == "60");
}

TEST_CASE("order: 2,000 changes of the oldest value lose to an erase of the next millisecond", "[atomic]") {
  Member a{1, "k"}, b{2, "k"};
  a.save("5", 24h, 0);
  b.learn(a, 0);
  static_cast<void>(b.store.erase(b.key, at(1)));
  constexpr std::int64_t late = 86'000'000;
  for (int i = 0; i < 2'000; ++i) a.modify("new", late);
  a.learn(b, late);
  CHECK(a.value(late) == "-");
}

TEST_CASE("order: a touch steps only if it would not win the tie", "[atomic]") {
  const bool has_stale_period = GENERATE(false, true);
  Sides sides{"k", {.stale_for = has_stale_period ? 5s : 0s}};
  const auto ticks_of_touch = [](Member& toucher, Member& last) {
    toucher.learn(last, 2'000);
    const Hlc before = toucher.meta().as_of;
    toucher.touch(60s, 2'000);
    CHECK(last.learn(toucher, 2'000) == Applied::stored);
    return toucher.meta().as_of.raw - before.raw;
  };
  CHECK(ticks_of_touch(sides.a2, sides.a) == 1);  // An even time is left to its writer.
  CHECK(ticks_of_touch(sides.b, sides.a2) == (has_stale_period ? 2 : 0));
  CHECK(ticks_of_touch(sides.a, sides.b) == 2);
}

TEST_CASE("repeat: a later, longer TTL survives an older touch, whether or not that has expired",
          "[atomic]") {
  const std::int64_t now = GENERATE(6'000, 11'700, 60'000);
  Sides sides;
  sides.b.touch(10s, 2'000);
  sides.a.touch(100s, 5'000);
  // In the second case, the sender's clock is fast, so it omits a value that has not expired here.
  const Meta older = sides.b.meta();
  const Write sent{older, now < 11'000 ? std::optional<std::string>{"5"} : std::nullopt, sides.a.key};
  CHECK(deliver(sides.a.store, sent, at(now), {.may_repeat = true}) == Applied::outbid);
  CHECK(sides.a.value(now) == "5");
  CHECK(sides.b.learn(sides.a, now) == Applied::stored);
  CHECK(sides.b.meta().expires() == at(105'000));
  CHECK(deliver(sides.a.store, sent, at(now), {.may_repeat = true}) == Applied::unchanged);
}

TEST_CASE("repeat: a member repeats only a later and longer amendment of a session", "[atomic]") {
  Sides sides{GENERATE(as<std::string>{}, "session:1", "row:1", "other"), {}, "ada"};
  const bool is_session = sides.a.key == "session:1";
  SECTION("keys without the rule for sessions") {
    sides.b.touch(10s, 2'000);
    sides.a.touch(100s, 5'000);
    CHECK((sides.a.learn(sides.b, 20'000) == Applied::outbid) == is_session);
  }
  SECTION("a value that was not amended") {
    sides.a.store.clock().lift(hlc(3'000));
    sides.b.touch(10s, 2'000);
    CHECK(sides.a.learn(sides.b, 20'000) == Applied::stubbed);
  }
  SECTION("an earlier touch") {
    sides.a.touch(100s, 2'000);
    sides.b.touch(10s, 5'000);
    CHECK(sides.a.learn(sides.b, 20'000) == Applied::stubbed);
  }
  SECTION("a shorter touch") {
    sides.b.touch(100s, 2'000);
    sides.a.touch(10s, 5'000);
    CHECK(sides.a.learn(sides.b, 6'000) == Applied::stored);
  }
  SECTION("a follower") {
    sides.b.touch(10s, 2'000);
    sides.a.touch(100s, 5'000);
    CHECK(deliver(sides.a.store, {sides.b.meta()}, at(20'000)) == Applied::stubbed);
  }
}

TEST_CASE("repeat: a member repeats a neighbour's touch only if its readers would miss", "[atomic]") {
  const std::int64_t now = GENERATE(6'000, 20'000);
  Sides sides{"session:1", {}, "ada"};
  sides.b.touch(10s, 2'000);
  sides.a.touch(100s, 5'000);
  sides.a2.learn(sides.a, 5'000);
  CHECK(sides.a2.learn(sides.b, now) == (now < 12'000 ? Applied::stored : Applied::outbid));
  CHECK(sides.a2.value(now) == "ada");
}

TEST_CASE("repeat: a change wins over a later touch, also once it has expired", "[atomic]") {
  const std::int64_t now = GENERATE(6'000, 60'000);
  Sides sides;
  sides.b.save("new", 10s, 0);  // The smallest step that a change can take.
  sides.a.touch(100s, 5'000);
  sides.heal(now);
  CHECK(sides.a.value(now) == (now < 10'000 ? "new" : "-"));
}

TEST_CASE("repeat: a live value within reach wins, if it is another one", "[atomic]") {
  Sides sides;
  sides.b.save("first", 10s, 5'000);
  sides.a.save("second", 100s, 5'001);
  CHECK(sides.a.learn(sides.b, 6'000) == Applied::stored);
}

TEST_CASE("repeat: nothing is written that is cleared, or that a resync would drop", "[atomic]") {
  Sides sides;
  sides.b.touch(10s, 2'000);
  sides.a.touch(100s, 5'000);
  SECTION("a clear") { static_cast<void>(sides.a.store.clear(at(5'500))); }
  SECTION("a resync") { sides.a.store.set_pending_gc_horizon(hlc(500)); }
  CHECK(sides.a.learn(sides.b, 6'000) != Applied::outbid);
}

TEST_CASE("repeat: a repeated load still loses to the first erase that its node can have missed",
          "[atomic]") {
  Member a{1}, b{2}, eraser{3};
  for (Member* each : {&a, &b}) each->has_all_writes_before(1'000);
  static_cast<void>(eraser.store.erase(eraser.key, at(1'000)));
  b.load("5", 10s, 2'000);
  a.load("5", 100s, 5'000);
  REQUIRE(a.learn(b, 20'000) == Applied::outbid);
  a.learn(eraser, 20'000);
  CHECK(a.value(20'000) == "-");
}

TEST_CASE("repeat: an erase with a slow clock stays, although an expired load has replaced it", "[atomic]") {
  const std::int64_t loaded_at = GENERATE(-150, 3'000);  // Only the first load is short-lived.
  Member fast{1}, slow{2};
  fast.save("user", 600s, 0);
  slow.learn(fast, -200);
  for (Member* each : {&fast, &slow}) each->has_all_writes_before(-200);
  static_cast<void>(slow.store.erase(slow.key, at(-190)));
  slow.load("anonymous", 1s, loaded_at);
  REQUIRE(slow.meta().as_of.raw - fast.meta().as_of.raw <= 6);
  fast.touch(100s, 5'000);
  CHECK(fast.learn(slow, 20'000) == Applied::stubbed);
  CHECK(fast.value(20'000) == "-");
}

TEST_CASE("repeat: an erase with a slow clock stays, although it arrives after an older touch", "[atomic]") {
  Member fast{1}, toucher{2}, eraser{3};
  fast.save("user", 600s, 0);
  for (Member* each : {&toucher, &eraser}) each->learn(fast, -200);
  fast.has_all_writes_before(-200);
  static_cast<void>(eraser.store.erase(eraser.key, at(-190)));
  toucher.touch(10s, 2'000);
  fast.touch(100s, 5'000);
  fast.learn(toucher, 6'000);
  fast.learn(eraser, 6'000);
  CHECK(fast.value(6'000) == "-");
}

}  // namespace amendment_order_test
}  // namespace geolru::crdt
