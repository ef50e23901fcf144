// Holds, impatient calls and repeated requests between engines. tests/server/test_holds.py has whole commands.
#include <string>
#include <vector>

#include "crdt/lineage/rebase.hpp"
#include "tests/gossip/deciders.hpp"

namespace geolru::gossip {
namespace hold_test {

using namespace deciders;

/// `third` holds the key "k", whose value is 10.
struct Held : Deciders {
  Decision grant;

  Held() {
    call(first, {.key = "k", .action = Action::increment, .amount = 10, .ttl = hour});
    wires.run(1s);
    grant = hold(third);
    REQUIRE(grant.outcome == Outcome::conflict);
    REQUIRE(value_of(grant) == "10");
  }
  Decision hold(Node& node) {
    return call(node, {.key = "k", .condition = Condition::unchanged, .seen = 1},
                {.manner = {.holds = true, .is_impatient = true}});
  }
  /// Ends the hold by adding 5.
  Decision write() {
    const crdt::Operation swap{.key = "k",
                               .condition = Condition::unchanged,
                               .action = Action::amend,
                               .seen = crdt::identify_entry(grant.entry.get()),
                               .value = "15",
                               .ttl = hour,
                               .keeps_expiry = true,
                               .spelling = Spelling::decimal};
    return await(third, begin(third, swap, {}, grant.id));
  }
  void reset_link() {
    for (const auto& [node, peer] : {std::pair{&third, &first}, std::pair{&first, &third}}) {
      const LinkId link = link_between(*node, *peer).value().id;
      wires.act(*node, [&](Engine& engine, Now at) { engine.disconnected(at, link, "reset"); });
    }
  }
};

TEST_CASE("hold: other calls wait for the holder's write, or for one second", "[decide]") {
  Held region;
  CHECK(region.hold(region.second).outcome == Outcome::declined);
  const CallId waiting = region.begin(region.second, plus_one("k"));
  region.wires.run(900ms);
  CHECK_FALSE(region.has_ended(region.second, waiting));
  SECTION("the holder writes") {
    CHECK(value_of(region.write()) == "15");
    CHECK(value_of(region.await(region.second, waiting)) == "16");
  }
  SECTION("the hold lapses, and the late write conflicts") {
    CHECK(region.time_of([&] { CHECK(value_of(region.await(region.second, waiting)) == "11"); }) <= 100ms);
    CHECK(region.write().outcome == Outcome::conflict);
  }
}

TEST_CASE("hold: the write merges with an increment, and precedes a set", "[decide]") {
  Held region;
  const bool is_set = GENERATE(false, true);
  const crdt::Operation set{.key = "k", .action = Action::set, .value = "100", .ttl = hour};
  region.call(region.second, is_set ? set : plus_one("k"), {.is_alone = true});
  region.wires.run(10ms);
  const Decision written = region.write();
  CHECK(written.outcome == (is_set ? Outcome::declined : Outcome::written));
  CHECK(value_of(written) == (is_set ? "100" : "16"));
}

TEST_CASE("hold: the holder's erase spares a set, but no load", "[decide]") {
  Held region;
  const bool is_set = GENERATE(false, true);
  crdt::Store& store = *region.first.store;
  const WallMs now = region.wires.now(region.first).wall;
  is_set ? static_cast<void>(store.set("k", "new", hour, now))
         : static_cast<void>(store.finish_load(store.begin_load("k", now), "k", "new", hour, now));
  REQUIRE(region.wires.get(region.first, "k") == "new");
  const crdt::Operation erase{.key = "k",
                              .condition = Condition::unchanged,
                              .action = Action::erase,
                              .seen = crdt::identify_entry(region.grant.entry.get())};
  region.await(region.third, region.begin(region.third, erase, {}, region.grant.id));
  CHECK(region.wires.get(region.first, "k") == (is_set ? "new" : "-"));
}

TEST_CASE("hold: it outlasts a reset, a drain and the beginning of a shutdown", "[decide]") {
  Held region;
  SECTION("reset") { region.reset_link(); }
  SECTION("drain") {
    region.wires.act(region.first, [](Engine& engine, Now at) { as_member(engine).drain(at); });
  }
  SECTION("shutdown") {
    region.wires.act(region.first, [](Engine& engine, Now at) { engine.leave(at, 2s); });
  }
  region.wires.run(20ms);
  const CallId waiting = region.begin(region.second, plus_one("k"), {.timeout = 2s});
  region.wires.run(200ms);
  CHECK(value_of(region.write()) == "15");
  CHECK(value_of(region.await(region.second, waiting)) == "16");
}

TEST_CASE("hold: one whose answer comes too late is given back", "[decide]") {
  Held region;
  region.write();
  region.wires.run(1s);
  region.wires.stall(region.first, region.third);
  REQUIRE(region.hold(region.third).outcome == Outcome::unknown);
  if (GENERATE(false, true)) region.reset_link();
  region.wires.stall(region.first, region.third, false);
  CHECK(region.time_of([&] { region.call(region.second, plus_one("k")); }) < 50ms);
}

TEST_CASE("decide: a request that is repeated after a reset gets its first answer", "[decide]") {
  Held region;
  region.write();
  region.wires.run(1s);
  region.wires.stall(region.first, region.third);
  const CallId id = region.begin(region.third, plus_one("k"), {.timeout = 4s, .alone_if_unreachable = true});
  region.wires.run(5ms);
  REQUIRE(region.wires.get(region.first, "k") == "16");
  region.reset_link();
  region.wires.stall(region.first, region.third, false);
  CHECK(value_of(region.await(region.third, id)) == "16");
  CHECK(region.wires.get(region.first, "k") == "16");
}

TEST_CASE("decide: an impatient erase and its confirmation share one timeout", "[decide]") {
  Held region;
  region.write();
  region.wires.run(1s);
  region.wires.freeze(region.first);
  const crdt::Operation erase{.key = "k", .action = Action::erase};
  const CallTerms terms{
      .timeout = 100ms, .confirms = true, .manner = {.is_impatient = true, .needs_no_value = true}};
  Decision erased;
  CHECK(region.time_of([&] { erased = region.call(region.third, erase, terms); }) == 250ms);
  CHECK(erased.outcome == Outcome::written);
  CHECK(erased.taken);  // The caller has passed no copy.
  CHECK(region.wires.get(region.second, "k") == "-");
  CHECK(region.time_of(
            [&] { CHECK(region.call(region.third, erase, terms).outcome == Outcome::unreachable); }) == 0ms);
}

TEST_CASE("decide: an erase whose answer is late spares the next holder of the lock", "[decide]") {
  Held region;
  region.write();
  region.wires.run(1s);
  region.wires.stall(region.first, region.third);
  const CallId id =
      region.begin(region.third, {.key = "k", .action = Action::erase},
                   {.timeout = 100ms, .manner = {.is_impatient = true, .needs_no_value = true}});
  region.wires.run(10ms);
  const crdt::Operation lock{
      .key = "k", .condition = Condition::absent, .action = Action::set, .value = "me", .ttl = hour};
  REQUIRE(region.call(region.second, lock).outcome == Outcome::written);
  CHECK(region.await(region.third, id).outcome == Outcome::written);
  region.wires.stall(region.first, region.third, false);
  region.wires.run(1s);
  for (Node* node : region.nodes) CHECK(region.wires.get(*node, "k") == "me");
}

TEST_CASE("rebase: a change of a hash keeps the other side's changes", "[decide]") {
  const auto hash = [](const std::vector<std::string_view>& words) {
    std::string value;
    for (std::size_t i = 0; i < words.size(); i += 2) sized::append_field(value, words[i], words[i + 1]);
    return value;
  };
  const std::string base = hash({"n", "1", "gone", "x", "saved", "x", "theirs", "x", "dropped", "x"});
  const std::string ours = hash({"n", "3", "theirs", "x", "dropped", "x", "new", "y"});
  const std::string later = hash({"theirs", "z", "saved", "z", "gone", "x", "n", "11"});
  const std::string edits = hash({"n", "+", "new", ""});
  const auto rebased = crdt::rebase({.value = ours, .is_hash = true, .edited_fields = edits}, base, later);
  CHECK(rebased.value().value == hash({"theirs", "z", "saved", "z", "n", "13", "new", "y"}));
  CHECK(rebased.value().edited_fields == edits);
}

}  // namespace hold_test
}  // namespace geolru::gossip
