// Long TTLs, entries without expiry, and callers with different caps.
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace lifetime_test {

using namespace std::chrono_literals;
using Action = Operation::Action;
using Days = std::chrono::days;

WallMs after(Ms time) { return at(time.count()); }

struct Node {
  explicit Node(Ms max_ttl = no_expiry, Origin self = Origin{1})
      : store{{.capacity_bytes = 1 << 20, .max_ttl = max_ttl}, self} {}

  Meta expire(Ms ttl, Ms now, Renewal renewal = Renewal::full) {
    return run({.key = "k", .action = Action::expire, .ttl = ttl, .renewal = renewal}, now);
  }
  Meta increment(Ms now, Renewal renewal = Renewal::full) {
    return run(
        {.key = "k", .action = Action::increment, .amount = 1, .keeps_expiry = true, .renewal = renewal},
        now);
  }
  Meta run(const Operation& operation, Ms now) {
    const Decision decision = store.execute(operation, {}, after(now));
    REQUIRE(decision.outcome == Outcome::written);
    return decision.meta.value();
  }
  Meta restamp(Ms now, bool only_overdue = false) {
    for (ScanPoint point; !store.restamp_far_entries(point, only_overdue, after(now));) {
    }
    return held();
  }
  Meta held() { return store.peek(store.hash("k")).value().meta; }
  Ms left(Ms now) { return store.ttl("k", after(now)).value_or(0ms); }

  Store store;
};

TEST_CASE("lifetime: a long TTL ends less than a step early, and encoding it again does not move it",
          "[lifetime]") {
  const Ms ttl = GENERATE(as<Ms>{}, Days{49} + 1ms, Days{49} + 10s, Days{90} + 4321ms, Days{19 * 365});
  const WallMs from = at(GENERATE(0, 1, 9'999));
  const std::uint32_t code = encode_ttl(from, ttl);
  const WallMs expires = expiry_of(from, code);
  CHECK(expires <= from + ttl);
  CHECK(expires > from + ttl - coarse_ttl_step);
  CHECK(expires >= from + Ms{code});
  for (const WallMs other : {from + 1234ms, from + Days{30}})
    CHECK(expiry_of(other, encode_ttl(other, expires - other)) == expires);
}

TEST_CASE("lifetime: only what is left of no expiry means no expiry", "[lifetime]") {
  CHECK(encode_ttl(no_expiry - Days{20 * 365}) == no_expiry_code);
  CHECK(encode_ttl(at(9'999), coarse_ttl_max + Days{1}) == no_expiry_code - 1);
  CHECK(decode_ttl(encode_ttl(exact_ttl_max)) == exact_ttl_max);
}

TEST_CASE("lifetime: a read hits a far entry until its expiry, and not after", "[lifetime]") {
  Node node;
  node.store.set("k", "1", Days{90}, at(0));
  CHECK(value_at(node.store, "k", after(Days{90} - 1ms)) == "1");
  CHECK_FALSE(value_at(node.store, "k", after(Days{90})));
}

TEST_CASE("lifetime: a node with a cap cuts no longer entry short", "[lifetime]") {
  const Renewal renewal = GENERATE(Renewal::none, Renewal::half, Renewal::full);
  const Ms ttl = GENERATE(as<Ms>{}, 2000s, Days{400}, no_expiry);
  Node node{100s};
  node.store.set("k", "1", ttl, at(0));
  node.increment(500s, renewal);
  CHECK(node.left(500s) >= ttl - 500s);
  node.expire(99s, 600s, renewal);
  CHECK(node.left(600s) == 99s);
}

TEST_CASE("lifetime: a decider applies the cap of its caller", "[lifetime]") {
  const Ms own = GENERATE(as<Ms>{}, 100s, no_expiry);
  const auto left_for = [&](Ms max_ttl, Ms ttl) {
    Node node{own};
    node.store.set("k", "1", 10s, at(0));
    node.run({.key = "k", .action = Action::expire, .ttl = ttl, .max_ttl = max_ttl}, 5s);
    return node.left(5s);
  };
  CHECK(left_for(no_expiry, 2000s) == 2000s);
  CHECK(left_for(50s, 49s) == 45s - 1ms);
}

TEST_CASE("lifetime: an entry with a TTL never lives exactly as long as one without", "[lifetime]") {
  Node node;
  node.store.set("k", "1", 10s, at(0));
  CHECK(node.expire(24h - 1s, 1s).lifetime() == 24h - 1ms);
}

TEST_CASE("lifetime: without a cap, a plain touch reaches 49 days, and renewals keep their margins",
          "[lifetime]") {
  const auto [renewal, left] = GENERATE(table<Renewal, Ms>({{Renewal::none, Days{9}},
                                                            {Renewal::half, Ms{Days{49}} / 2},
                                                            {Renewal::full, Ms{Days{49}} * 15 / 16}}));
  Node node;
  node.store.set("k", "1", Days{41}, at(0));
  node.expire(Days{48}, Days{40}, renewal);
  CHECK(node.left(Days{40}) == left - 1ms);
}

TEST_CASE("lifetime: an old far entry gets any TTL, and only an exact one raises its version", "[lifetime]") {
  const auto [ttl, renews] =
      GENERATE(table<Ms, bool>({{1500ms, true}, {Days{30}, false}, {Days{400}, false}}));
  Node node;
  node.store.set("k", "1", no_expiry, at(0));
  const Meta touched = node.expire(ttl, Days{100}, Renewal::none);
  CHECK(node.left(Days{100}) == ttl);
  CHECK((touched.as_of.ms() > at(1)) == renews);
}

TEST_CASE("lifetime: a restamp keeps the expiry and the use, and waits until it is due", "[lifetime]") {
  const bool only_overdue = GENERATE(false, true);
  Node node;
  node.store.set("k", "1", Days{400}, at(0));
  const Meta first = node.held();
  const Use use = node.store.peek(first.hash)->block->use();
  node.store.set("short", "1", Days{49}, at(0));
  CHECK(node.restamp(Days{only_overdue ? 44 : 24}, only_overdue).stamp == first.stamp);
  const Days due{only_overdue ? 45 : 37};
  const Meta again = node.restamp(due, only_overdue);
  CHECK(again.stamp.hlc.ms() == after(due));
  CHECK(again.as_of.ms() == first.as_of.ms());
  CHECK(again.expires() == first.expires());
  CHECK(node.store.peek(first.hash)->block->use().tick == use.tick);
  CHECK(node.store.peek(node.store.hash("short"))->meta.stamp.hlc.ms() == at(0));
}

TEST_CASE("lifetime: two restamps lose to a concurrent touch or increment", "[lifetime]") {
  const Write set = put_of("k", "1", hlc(0), Origin{5}, Ms{encode_ttl(at(0), Days{400})});
  Node changing{no_expiry, Origin{1}}, first{no_expiry, Origin{9}}, second{no_expiry, Origin{8}};
  deliver(changing.store, set, at(0));
  deliver(first.store, set, at(0));
  const Meta restamped = first.restamp(Days{37});
  const Incoming record{.meta = restamped, .has_value = true, .key = "k", .value = "1"};
  second.store.apply(record, *second.store.clock().admit(restamped.stamp.hlc, after(Days{37})), {},
                     after(Days{37}));
  const Meta twice = second.restamp(Days{82});
  REQUIRE(twice.stamp.origin == Origin{8});
  const Meta change = GENERATE(true, false) ? changing.increment(Days{36}) : changing.expire(1h, Days{36});
  CHECK(change.version() > twice.version());
}

TEST_CASE("lifetime: a touch that follows its node's restamp beats the restamp of another node",
          "[lifetime]") {
  const Write set = put_of("k", "1", hlc(0), Origin{5}, Ms{encode_ttl(at(0), Days{50})});
  Node touching{no_expiry, Origin{1}}, other{no_expiry, Origin{9}};
  for (Node* node : {&touching, &other}) {
    deliver(node->store, set, at(0));
    REQUIRE(node->restamp(Days{40}).stamp.origin == node->store.self());
  }
  const Meta touched = touching.expire(Days{90}, Days{40} + 15s);
  CHECK(touched.version() > other.held().version());
  CHECK(touching.expire(Days{90}, Days{40} + 30s).as_of == touched.as_of);
}

TEST_CASE("lifetime: beside members of release 0.9, every write ends within 24 hours", "[lifetime]") {
  Node node;
  node.store.cap_for_old_members(true);
  node.store.set("k", "1", no_expiry, at(0));
  CHECK(node.left(0s) == 24h);
  node.store.set("k", "1", Days{14}, at(0));
  CHECK(node.left(0s) == 24h - 1ms);
  CHECK(node.expire(Days{14}, 1h).lifetime() < 24h);
  node.store.finish_load(node.store.begin_load("k", after(2h)), "k", "2", Days{14}, after(2h));
  CHECK(node.held().lifetime() == 24h);
}

TEST_CASE("lifetime: a crowded shard frees the rows of ended writers, and keeps their horizons",
          "[lifetime]") {
  const std::size_t writers =
      GENERATE(as<std::size_t>{}, limits::origins_crowded, limits::origins_crowded + 1);
  StoreOptions options{.max_ttl = no_expiry, .shards = 1};
  options.key_rules.add("kept", KeyRule::none);
  Store store{options, Origin{1}};
  Stamps written;
  for (std::size_t i = 0; i < writers; ++i) {
    written.emplace_back(Origin{100 + i}, hlc(0));
    deliver(store, erase_of("kept" + std::to_string(i), hlc(0), written.back().first), at(0));
  }
  for (const Ms now : {25h, 26h}) {
    store.retire_writers(after(now - 24h));
    store.sweep(10'000, after(now));
  }
  const bool is_crowded = writers > limits::origins_crowded;
  CHECK(store.newest(Origin{100}).is_zero() == is_crowded);
  CHECK(store.gc_horizons() == (is_crowded ? written : Stamps{}));
  CHECK(store.kept_horizons() == store.gc_horizons());
}

}  // namespace lifetime_test
}  // namespace geolru::crdt
