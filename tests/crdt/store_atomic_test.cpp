// Operations on one store, and how their amendments compete with the writes of other nodes.
#include <algorithm>
#include <chrono>
#include <string>

#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace atomic_test {

using namespace std::chrono_literals;
using Action = Operation::Action;
using Condition = Operation::Condition;

constexpr Ms longest = 160s;

struct Replica {
  explicit Replica(std::uint64_t origin, bool replicated = true)
      : store{options(replicated), Origin{origin}} {}
  static StoreOptions options(bool replicated) {
    StoreOptions made{.capacity_bytes = 1 << 20, .max_ttl = longest};
    made.replicated = replicated;
    return made;
  }

  Decision expire(Ms ttl, std::int64_t now, Renewal renewal = Renewal::none, Execution how = {}) {
    return store.execute({.key = "k", .action = Action::expire, .ttl = ttl, .renewal = renewal}, how,
                         at(now));
  }
  Decision increment(std::int64_t now, std::int64_t amount = 1, Renewal renewal = Renewal::none) {
    return store.execute({.key = "k",
                          .action = Action::increment,
                          .amount = amount,
                          .ttl = longest,
                          .keeps_expiry = true,
                          .renewal = renewal},
                         {}, at(now));
  }
  /// Merges the other's record of a key.
  void learn(Replica& from, std::int64_t now, bool with_value = true) {
    const Outgoing held = *from.store.peek(store.hash("k"));
    Incoming record{.meta = held.meta};
    if (held.block && with_value)
      record = {held.meta, true, "k", held.block->value(), 0, false, held.block->attributes().bytes()};
    static_cast<void>(store.apply(record, *store.clock().admit(held.meta.stamp.hlc, at(now)), {}, at(now)));
  }
  std::string value(std::int64_t now) {
    const BlockRef held = store.get(std::string_view{"k"}, at(now));
    return held ? std::string{held->value()} : "-";
  }
  Ms ttl(std::int64_t now) { return store.ttl("k", at(now)).value_or(0ms); }

  Store store;
};

/// Two nodes that hold "5" under "k".
struct Both {
  Replica a{1}, b{2};
  explicit Both(Ms ttl = 10s, const EntryOptions& entry = {}) {
    a.store.set("k", "5", ttl, at(0), entry);
    b.learn(a, 0);
  }
  void exchange(std::int64_t now) {
    a.learn(b, now);
    b.learn(a, now);
  }
};

TEST_CASE("amendment: a later touch or change loses to an erase or a set that it has not seen", "[atomic]") {
  const bool erases = GENERATE(true, false);
  Both nodes;
  erases ? nodes.a.store.erase("k", at(100)) : nodes.a.store.set("k", "new", 10s, at(100));
  REQUIRE(nodes.b.expire(60s, 200).outcome == Outcome::written);
  REQUIRE(nodes.b.increment(300).outcome == Outcome::written);
  nodes.exchange(400);
  CHECK(nodes.a.value(400) == (erases ? "-" : "new"));
  CHECK(nodes.b.value(400) == nodes.a.value(400));
}

TEST_CASE("amendment: a touch lengthens or shortens the TTL on every node", "[atomic]") {
  const Ms ttl = GENERATE(Ms{2s}, Ms{60s});
  Both nodes;
  Replica& toucher = GENERATE(true, false) ? nodes.a : nodes.b;
  toucher.expire(ttl, 1'000);
  nodes.exchange(1'000);
  CHECK(nodes.a.ttl(1'000) == ttl);
  CHECK(nodes.b.ttl(1'000) == ttl);
}

TEST_CASE("amendment: any number of concurrent touches lose to a change, which keeps the expiry",
          "[atomic]") {
  Both nodes;
  nodes.a.increment(100);
  for (int i = 0; i < 50; ++i) nodes.b.expire(60s, 200 + i);
  nodes.exchange(1'000);
  CHECK(nodes.b.value(1'000) == "6");
  CHECK(nodes.b.ttl(1'000) == 9s);
}

TEST_CASE("amendment: an entry ends max_ttl after its value's write, unless it is renewed", "[atomic]") {
  const auto [renewal, reached] = GENERATE(table<Renewal, Ms>(
      {{Renewal::none, longest - 140s}, {Renewal::half, longest / 2}, {Renewal::full, longest * 15 / 16}}));
  Both nodes{150s};
  CHECK(nodes.b.expire(longest, 140'000, renewal).meta->ttl_ms == longest.count());
  CHECK(nodes.b.ttl(140'000) == reached);
  // A shorter TTL that is cut must not look like no TTL.
  CHECK(nodes.a.expire(longest - 1s, 140'000, renewal).meta->ttl_ms == longest.count() - 1);
}

TEST_CASE("amendment: a renewal goes no further than the TTL needs, so it still loses to a recent erase",
          "[atomic]") {
  Both nodes{150s};
  nodes.a.store.erase("k", at(30'000));
  nodes.b.expire(40s, 140'000, Renewal::full);
  CHECK(nodes.b.ttl(140'000) == 40s);
  nodes.exchange(140'000);
  CHECK(nodes.b.value(140'000) == "-");
}

TEST_CASE("amendment: a counter without a TTL lives on while it is incremented with renewal", "[atomic]") {
  Replica node{1};
  for (int i = 0; i < 10; ++i)
    CHECK(node.increment(i * 50'000, 1, Renewal::full).meta->ttl_ms == longest.count());
  CHECK(node.value(450'000) == "10");
}

TEST_CASE("amendment: a short-lived load is lengthened only by an ordinary write", "[atomic]") {
  Replica node{1};
  node.store.erase("k", at(0));
  const bool is_number = GENERATE(false, true);
  REQUIRE(
      node.store.finish_load(node.store.begin_load("k", at(10)), "k", is_number ? "7" : "text", 60s, at(10)));
  const Ms cut = node.ttl(20);
  REQUIRE(cut <= node.store.options().max_drift);
  node.expire(60s, 20, Renewal::half);
  CHECK(node.ttl(20) == cut);
  const Meta rewritten = *node.expire(60s, 20, Renewal::full).meta;
  CHECK((rewritten.as_of.ms() == at(20) && rewritten.as_of.raw % 2 == 0));
  // A touched number has a lineage, and its stub must not look like that of a set.
  CHECK((rewritten.as_of == rewritten.stamp.hlc) == !is_number);
  CHECK(node.ttl(20) == 60s);
}

TEST_CASE("amendment: a first TTL beats a thousand concurrent increments", "[atomic]") {
  Both nodes{longest};
  nodes.a.expire(10s, 100);
  for (int i = 0; i < 1'000; ++i) nodes.b.increment(100);
  nodes.exchange(200);
  CHECK(nodes.b.ttl(200) == 9'900ms);
}

TEST_CASE("amendment: a flood of new counters with first TTLs does not push the clock ahead", "[atomic]") {
  Replica node{1};
  for (int i = 0; i < 3'000; ++i) {  // A hundred in each millisecond.
    node.store.set("k", "1", longest, at(i / 100));
    node.expire(10s, i / 100);
  }
  CHECK(node.store.clock().ahead_of(at(30)) < 20ms);
}

TEST_CASE("amendment: the entry keeps its tags, its refresh time and its stale period", "[atomic]") {
  EntryOptions entry{.refresh_after = 4s, .stale_for = 3s};
  entry.tags.add(Tag{7});
  Both nodes{10s, entry};
  const BlockRef touched = nodes.b.expire(20s, 1'000).entry;
  CHECK(touched->refresh_at() == at(4'000));
  CHECK(touched->fresh_until() == at(21'000));
  CHECK(touched->expires() == at(24'000));
  nodes.b.increment(1'000);
  nodes.b.store.erase_tag(Tag{7}, at(1'000));
  CHECK(nodes.b.value(1'000) == "-");
}

TEST_CASE("operation: an optional touch writes nothing that is slight, or that a resync would drop",
          "[atomic]") {
  Both nodes;
  CHECK(nodes.b.expire(10s, 500, Renewal::none, {.slack = 600ms}).outcome == Outcome::kept);
  CHECK(nodes.b.expire(10s, 700, Renewal::none, {.slack = 600ms}).outcome == Outcome::written);
  CHECK(nodes.b.expire(9'900ms, 700, Renewal::none, {.slack = 600ms}).outcome == Outcome::written);
  nodes.b.store.set_pending_gc_horizon(hlc(1));
  CHECK(nodes.b.expire(60s, 800, Renewal::none, {.slack = 0ms}).outcome == Outcome::kept);
}

TEST_CASE("operation: every call is a use, also one that declines", "[atomic]") {
  Store store{{.capacity_bytes = std::size_t{1} << 20, .capacity_entries = 10, .shards = 1}, Origin{1}};
  const WallMs wall{Ms{1'700'000'000'000}};
  const Operation lock{.key = "lock",
                       .condition = Operation::Condition::absent,
                       .action = Operation::Action::set,
                       .ttl = Ms{9'000}};
  REQUIRE(store.execute(lock, {.lacks_nothing = true}, wall).outcome == Outcome::written);
  for (int i = 0; i < 100; ++i) {
    static_cast<void>(store.set(std::to_string(i), "v", Ms{9'000}, wall));
    REQUIRE(store.execute(lock, {.lacks_nothing = true}, wall).outcome == Outcome::declined);
  }
}

TEST_CASE("operation: only canonical 64-bit integers are incremented", "[atomic]") {
  Replica node{1, GENERATE(true, false)};
  for (const char* text :
       {"", "x", "1.5", " 1", "1 ", "+1", "01", "-0", "-", "9223372036854775807", "99999999999999999999"}) {
    node.store.set("k", text, 10s, at(0));
    CHECK(node.increment(0).outcome == Outcome::declined);
    CHECK(node.value(0) == text);
  }
  node.store.set("k", "0", 10s, at(0));
  CHECK(node.increment(4'000, -7).entry->value() == "-7");
  CHECK(node.ttl(4'000) == 6s);
}

TEST_CASE("operation: a swap has a conflict after any write, also one of the same value", "[atomic]") {
  Both nodes;
  Operation swap{
      .key = "k", .condition = Condition::unchanged, .action = Action::amend, .value = "6", .ttl = 10s};
  swap.seen = identify_entry(nodes.b.store.get_unused("k", at(0)).get());
  nodes.b.store.set("k", "5", 10s, at(1));
  CHECK(nodes.b.store.execute(swap, {}, at(2)).outcome == Outcome::conflict);
  CHECK(nodes.a.store.execute(swap, {}, at(2)).outcome == Outcome::written);
}

TEST_CASE("operation: a stub counts as absent only once its value is known to be lost", "[atomic]") {
  Both nodes;
  Replica stub{3};
  stub.learn(nodes.a, 0, false);
  const Decision lacking = stub.increment(1);
  REQUIRE(lacking.outcome == Outcome::lacks);
  Operation operation{.key = "k", .action = Action::increment, .amount = 1, .ttl = 10s};
  SECTION("with a copy") {
    const BlockRef copy = nodes.a.store.get_unused("k", at(1));
    CHECK(stub.store.execute(operation, {.copy = copy.get()}, at(1)).entry->value() == "6");
  }
  SECTION("lost") {
    operation.lost = Version{};
    CHECK(stub.store.execute(operation, {}, at(1)).outcome == Outcome::lacks);
    operation.lost = lacking.meta->version();
    CHECK(stub.store.execute(operation, {}, at(1)).entry->value() == "1");
  }
}

}  // namespace atomic_test
}  // namespace geolru::crdt
