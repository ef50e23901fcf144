// Amendments while a cluster has two values of max_ttl.
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace max_ttls_test {

using namespace std::chrono_literals;
using Action = Operation::Action;

struct Changing {
  Changing(Ms own, Ms other)
      : store{{.capacity_bytes = 1 << 20, .max_ttl = own, .other_max_ttl = other}, Origin{1}} {}

  /// These writes return the lifetime of the new record.
  Ms expire(Ms ttl, std::int64_t now, Renewal renewal = Renewal::full) {
    return run({.key = "k", .action = Action::expire, .ttl = ttl, .renewal = renewal}, now);
  }
  Ms increment(std::int64_t now, Renewal renewal = Renewal::full) {
    return run(
        {.key = "k", .action = Action::increment, .amount = 1, .keeps_expiry = true, .renewal = renewal},
        now);
  }
  Ms run(const Operation& operation, std::int64_t now) {
    const Decision decision = store.execute(operation, {}, at(now));
    REQUIRE(decision.outcome == Outcome::written);
    return Ms{decision.meta->ttl_ms};
  }
  Ms left(std::int64_t now) { return store.ttl("k", at(now)).value_or(0ms); }

  Store store;
};

TEST_CASE("max_ttls: a node with the shorter value cuts no longer entry short", "[atomic]") {
  const Renewal renewal = GENERATE(Renewal::none, Renewal::half, Renewal::full);
  Changing node{100s, 3000s};
  node.store.set("k", "1", 2000s, at(0));
  node.increment(500'000, renewal);
  CHECK(node.left(500'000) == 1500s);
  node.expire(99s, 600'000, renewal);
  CHECK(node.left(600'000) == 99s);
}

TEST_CASE("max_ttls: a decider with the shorter value grants the TTL of a caller with the longer",
          "[atomic]") {
  Changing node{100s, 3000s};
  node.store.set("k", "1", 10s, at(0));
  node.expire(2000s, 1'000);
  CHECK(node.left(1'000) == 2000s);
}

TEST_CASE("max_ttls: an entry with a TTL never lives exactly as long as one without", "[atomic]") {
  Changing node{3000s, 100s};
  node.store.set("k", "1", 10s, at(0));
  CHECK(node.expire(99s, 1'000) == 100s - 1ms);
  CHECK(node.run({.key = "k", .action = Action::expire, .expires = at(100'000)}, 2'000) == 100s - 1ms);
}

TEST_CASE("max_ttls: an entry without a TTL keeps none, and comes to fit a lowered max_ttl", "[atomic]") {
  Changing raised{3000s, 100s}, lowered{100s, 3000s};
  raised.store.set("k", "1", 100s, at(0));
  CHECK(raised.increment(1'000) == 3000s);
  lowered.store.set("k", "1", 3000s, at(0));
  CHECK(lowered.increment(1'000) == 3000s);
  for (std::int64_t now = 10'000; now < 3'000'000; now += 10'000) lowered.increment(now);
  CHECK(lowered.increment(3'010'000) == 100s);
}

}  // namespace max_ttls_test
}  // namespace geolru::crdt
