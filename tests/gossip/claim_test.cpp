#include "tests/gossip/sharing.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;
namespace crdt = geolru::crdt;

using Answer = Claimed::Answer;

TEST_CASE_METHOD(Region, "claim: of all nodes that miss a key one loads, and the others take what it loaded",
                 "[gossip]") {
  for (Wires::Node* node : nodes) wires.claim(*node, "k");
  wires.run(5ms);
  std::vector<Wires::Node*> granted;
  for (Wires::Node* node : nodes) {
    if (answer(*node) == Answer::granted) granted.push_back(node);
  }
  REQUIRE(granted.size() == 1);
  CHECK(sum(&EngineStats::rights_waited) == 3);
  load(*granted.front(), "k", "v");
  wires.run(3ms);
  for (Wires::Node* node : nodes) {
    CHECK(wires.get(*node, "k") == "v");
    CHECK(answer(*node) == (node == granted.front() ? Answer::granted : Answer::found));
  }
  CHECK(sum(&EngineStats::rights_given) == 1);
  CHECK(sum(&EngineStats::rights_timed_out) == 0);
}

TEST_CASE_METHOD(Region, "claim: only the holder of the lease begins the fetch of its claim", "[gossip]") {
  const std::size_t rank = GENERATE(0U, 1U);  // The owner grants its own lease without a message.
  Wires::Node& holder = *ranked("k")[rank];
  Wires::Node& waits = *ranked("k")[2];
  for (Wires::Node* node : {&holder, &waits}) {
    wires.claim(*node, "k", true);
    wires.run(10ms);
  }
  REQUIRE(answer(holder) == Answer::granted);
  CHECK(holder.claimed.back().is_fetching);
  REQUIRE(holder.fetched.size() == 1);
  CHECK_FALSE(holder.fetched.front().found);
  load(holder, "k", "v");
  wires.run(5ms);
  CHECK(answer(waits) == Answer::found);
  CHECK(waits.fetched.empty());
}

TEST_CASE_METHOD(Region, "claim: the end of a lease has the loaded value streamed", "[gossip]") {
  Wires::Node& holder = *ranked("k")[0];
  wires.claim(holder, "k");
  wires.run(5ms);
  REQUIRE(answer(holder) == Answer::granted);
  crdt::Store& store = *holder.store;
  REQUIRE(store.finish_load(store.begin_load("k", wires.wall(holder)), "k", "v", hour, wires.wall(holder)));
  wires.end_claim(holder, "k", LoadResult::of("v"));
  wires.run(4ms);
  for (Wires::Node* node : nodes) CHECK(wires.get(*node, "k") == "v");
}

TEST_CASE_METHOD(Region, "claim: a value at the keeper is the answer", "[gossip]") {
  Wires::Node& owner = *ranked("k")[0];
  Wires::Node& asks = *ranked("k")[2];
  wires.stall(owner, asks);  // its stream gets there late
  wires.set(owner, "k", "v");
  wires.claim(asks, "k");
  wires.run(5ms);
  wires.stall(owner, asks, false);
  wires.run(5ms);
  CHECK(answer(asks) == Answer::found);
  CHECK(wires.get(asks, "k") == "v");
  CHECK(owner.stats().rights_given == 0);
}

TEST_CASE_METHOD(Region, "claim: after a lease without a load the next who waits has the right, and so on",
                 "[gossip]") {
  for (Wires::Node* node : nodes) wires.claim(*node, "k");
  std::set<const Wires::Node*> loaded;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    wires.run(5ms);
    const auto next = std::ranges::find_if(nodes, [&](const Wires::Node* node) {
      return answer(*node) == Answer::granted && !loaded.contains(node);
    });
    REQUIRE(next != nodes.end());
    REQUIRE(std::ranges::count_if(nodes, [&](const Wires::Node* node) { return !node->claimed.empty(); }) ==
            static_cast<std::ptrdiff_t>(i) + 1);
    loaded.insert(*next);
    wires.end_claim(**next, "k");
  }
}

TEST_CASE_METHOD(Region, "claim: a right ends after load_wait, and nobody waits longer", "[gossip]") {
  wires.claim(*ranked("k")[1], "k");
  wires.run(1s);
  wires.claim(*ranked("k")[2], "k");
  wires.run(500ms);
  wires.claim(*ranked("k")[3], "k");
  wires.run(480ms);
  CHECK_FALSE(answer(*ranked("k")[2]));
  REQUIRE(wires.run_until([&] { return answer(*ranked("k")[2]).has_value(); }, 50ms));
  CHECK(answer(*ranked("k")[2]) == Answer::granted);  // the first is over: 2 s after it was given
  REQUIRE(wires.run_until([&] { return answer(*ranked("k")[3]).has_value(); }, 1'550ms));
  CHECK(answer(*ranked("k")[3]) == Answer::alone);  // 2 s after it asked
  CHECK(sum(&EngineStats::rights_timed_out) == 2);
}

TEST_CASE_METHOD(Region, "claim: a second load of the holder does not prolong its lease", "[gossip]") {
  Wires::Node& holder = *ranked("k")[1];
  Wires::Node& waits = *ranked("k")[2];
  for (Wires::Node* node : {&holder, &holder, &waits}) {
    wires.claim(*node, "k");
    wires.run(5ms);
  }
  wires.end_claim(holder, "k");  // of the first load, which a write here has overtaken
  wires.run(5ms);
  CHECK(answer(waits) == Answer::granted);
}

TEST_CASE_METHOD(Region, "claim: the outcome of a load waits for room on the link", "[gossip]") {
  Wires::Node& owner = *ranked("k")[0];
  Wires::Node& holder = *ranked("k")[1];
  Wires::Node& waits = *ranked("k")[2];
  for (Wires::Node* node : {&holder, &waits}) {
    wires.claim(*node, "k");
    wires.run(5ms);
  }
  wires.stall(holder, owner);
  for (int i = 0; i < 12; ++i) wires.set(holder, "big" + std::to_string(i), std::string(100'000, 'x'));
  load(holder, "k", "v");
  wires.stall(holder, owner, false);
  wires.run(100ms);
  CHECK(answer(waits) == Answer::found);
}

TEST_CASE_METHOD(Region, "claim: when the next keeper is lost, too, the others go on waiting", "[gossip]") {
  const auto order = ranked("k");
  for (std::size_t i : {2, 3}) {
    wires.claim(*order[i], "k");
    wires.run(5ms);
  }
  for (std::size_t lost : {0, 1}) {
    for (std::size_t i = lost + 1; i < order.size(); ++i) wires.cut(*order[i], *order[lost]);
    wires.run(100ms);
    CHECK_FALSE(answer(*order[3]));
  }
}

TEST_CASE_METHOD(Region, "claim: a node that is lost while it waits is passed by", "[gossip]") {
  const auto order = ranked("k");
  for (std::size_t i : {1, 2, 3}) {
    wires.claim(*order[i], "k");
    wires.run(5ms);
  }
  wires.cut(*order[2], *order[0]);
  wires.run(5ms);
  wires.end_claim(*order[1], "k");
  wires.run(5ms);
  CHECK(answer(*order[3]) == Answer::granted);
}

TEST_CASE_METHOD(Region, "claim: a right ends with the link of who holds it", "[gossip]") {
  Wires::Node& owner = *ranked("k")[0];
  Wires::Node& holder = *ranked("k")[1];
  Wires::Node& waits = *ranked("k")[2];
  wires.claim(holder, "k");
  wires.run(5ms);
  wires.claim(waits, "k");
  wires.run(5ms);
  wires.cut(holder, owner);
  wires.run(5ms);
  CHECK(answer(waits) == Answer::granted);
  CHECK(sum(&EngineStats::rights_timed_out) == 0);
}

TEST_CASE_METHOD(Region,
                 "claim: when the keeper is lost, its holder tells the next, where the others go on waiting",
                 "[gossip]") {
  Wires::Node& owner = *ranked("k")[0];
  Wires::Node& next = *ranked("k")[1];
  Wires::Node& holder = *ranked("k")[2];
  Wires::Node& waits = *ranked("k")[3];
  wires.claim(holder, "k");
  wires.run(5ms);
  wires.claim(waits, "k");
  wires.claim(next, "k");
  wires.run(5ms);
  wires.cut(holder, owner);
  wires.cut(waits, owner);
  wires.cut(next, owner);
  wires.run(100ms);
  CHECK_FALSE(answer(waits));
  CHECK_FALSE(answer(next));
  load(holder, "k", "v");
  wires.run(5ms);
  CHECK(answer(waits) == Answer::found);
  CHECK(answer(next) == Answer::found);
  CHECK(wires.get(waits, "k") == "v");
}

TEST_CASE_METHOD(Region, "claim: a keeper that says nothing costs one fetch_timeout, and then nothing",
                 "[gossip]") {
  Wires::Node& owner = *ranked("k")[0];
  Wires::Node& asks = *ranked("k")[2];
  wires.stall(owner, asks);
  wires.claim(asks, "k");
  wires.run(249ms);
  CHECK_FALSE(answer(asks));
  wires.run(5ms);
  CHECK(answer(asks) == Answer::granted);  // by the next in rank
  CHECK(ranked("k")[1]->stats().rights_given == 1);
  wires.end_claim(asks, "k");
  wires.claim(asks, "k");
  wires.run(5ms);
  CHECK(asks.claimed.size() == 2);
}

TEST_CASE_METHOD(Region, "claim: a keeper that falls silent while one waits is left after one fetch_timeout",
                 "[gossip]") {
  Wires::Node& owner = *ranked("k")[0];
  Wires::Node& waits = *ranked("k")[3];
  wires.claim(*ranked("k")[2], "k");
  wires.run(5ms);
  wires.claim(waits, "k");
  wires.run(1s);
  CHECK_FALSE(answer(waits));  // it is told again and again that it waits
  wires.stall(owner, waits);
  wires.run(260ms);
  CHECK(answer(waits) == Answer::granted);
}

TEST_CASE_METHOD(Region, "claim: who has waited too long is passed by, and a right that is over is nobody's",
                 "[gossip]") {
  Wires::Node& holder = *ranked("k")[1];
  Wires::Node& leaves = *ranked("k")[2];
  Wires::Node& waits = *ranked("k")[3];
  wires.claim(holder, "k");
  wires.run(5ms);
  wires.claim(leaves, "k");
  wires.run(1s);
  wires.claim(waits, "k");
  wires.run(990ms);
  wires.claim(holder, "k");  // it has the right already
  CHECK(holder.claimed.size() == 2);
  wires.run(500ms);
  REQUIRE(answer(leaves) == Answer::granted);  // the first right was over
  wires.claim(holder, "k");                    // and is asked for anew
  wires.run(5ms);
  CHECK(holder.claimed.size() == 2);
  wires.end_claim(holder, "k");  // of the load before, which goes on
  wires.end_claim(leaves, "k");
  wires.run(5ms);
  CHECK(answer(waits) == Answer::granted);
}

TEST_CASE_METHOD(Region, "claim: a value that was loaded before an erase is not taken by who erased",
                 "[gossip]") {
  Wires::Node& owner = *ranked("k")[0];
  Wires::Node& holder = *ranked("k")[1];
  Wires::Node& erases = *ranked("k")[2];
  wires.claim(holder, "k");
  wires.run(5ms);
  crdt::Load begun = holder.store->begin_load("k", wires.wall(holder));
  for (Wires::Node* other : {&holder, &owner}) wires.stall(erases, *other);
  wires.erase(erases, "k");
  wires.run(600ms);  // beyond what clocks may differ by
  for (Wires::Node* other : {&holder, &owner}) wires.stall(erases, *other, false);
  wires.claim(erases, "k");
  static_cast<void>(holder.store->finish_load(std::move(begun), "k", "old", hour, wires.wall(holder)));
  wires.end_claim(holder, "k");
  wires.run(20ms);
  CHECK(wires.get(erases, "k") == "-");
  CHECK(answer(erases) == Answer::granted);
  load(erases, "k", "new");
  wires.run(20ms);
  CHECK(wires.get(erases, "k") == "new");
}

namespace {

/// A node that has forgotten all that was written until now, and its keeper, for whom the test speaks.
struct Forgetful {
  Wires wires;
  Wires::Node& node = wires.add([] {
    Setup setup = sharing();
    setup.store.stub_slots = 100;
    setup.store.stub_age_min = Ms{0};
    return setup;
  }());
  Wires::Stranger& owner = wires.stranger(node);
  crdt::Store elsewhere = store_of(Origin{77});
  crdt::KeyHash hash = elsewhere.hash("k");
  crdt::Outgoing old;

  Forgetful() {
    Hello hello = hello_of(wires, node);
    hello.capacity = std::uint64_t{1} << 50;  // it keeps all keys
    wires.say(owner, hello);
    wires.run(600ms);
    static_cast<void>(elsewhere.set("k", "old", hour, wires.wall(node)));
    old = *elsewhere.peek(hash);
    wires.run(600ms);
    for (int i = 0; i < 5'000; ++i) wires.erase(node, "other" + std::to_string(i));
    wires.run(600ms);
    owner.heard.clear();
  }
  /// It holds all that was written until now.
  void catches_up() {
    const Hlc now = Hlc::at(wires.wall(node));
    Stamps closed{{node.origin(), now}, {Origin{77}, now}};
    std::ranges::sort(closed);
    wires.say(owner, Digest{.watermarks = std::move(closed)});
  }
  void gives(bool is_passed_on) {
    wires.say(
        owner,
        Claim{.hash = hash, .kind = Claim::Kind::value, .is_passed_on = is_passed_on, .records = {old}});
  }
  /// The last that it was asked for, and how often it was asked.
  std::optional<Claim> asked() {
    std::optional<Claim> last;
    for (const Frame& frame : owner.heard) {
      const Received message = decoded(frame);
      const auto* claim = std::get_if<ReceivedClaim>(&message);
      if (claim != nullptr && claim->kind == Claim::Kind::ask)
        last =
            Claim{.hash = claim->hash, .kind = claim->kind, .above = claim->above, .or_same = claim->or_same};
    }
    owner.heard.clear();
    return last;
  }
};

}  // namespace

TEST_CASE_METHOD(Forgetful, "claim: an ask says which version is known here", "[gossip]") {
  const crdt::Stamp erased = wires.erase(node, "k");
  wires.claim(node, "k");
  const auto ask = asked();
  REQUIRE(ask);
  CHECK(ask->above == crdt::Version{erased.hlc, erased.origin});
  CHECK_FALSE(ask->or_same);
}

TEST_CASE_METHOD(Forgetful, "claim: a value that is in doubt is refused, and something later asked for",
                 "[gossip]") {
  wires.claim(node, "k");
  REQUIRE(asked());
  gives(false);
  CHECK(wires.get(node, "k") == "-");
  CHECK(node.claimed.empty());
  const auto again = asked();
  REQUIRE(again);
  CHECK(again->above == old.meta.version());
  CHECK_FALSE(again->or_same);
}

TEST_CASE_METHOD(Forgetful, "claim: a keeper vouches for what it holds, and for nothing that it passes on",
                 "[gossip]") {
  catches_up();
  wires.claim(node, "k");
  const bool is_passed_on = GENERATE(true, false);
  gives(is_passed_on);
  CHECK(wires.get(node, "k") == (is_passed_on ? "-" : "old"));
  CHECK(node.claimed.size() == (is_passed_on ? 0 : 1));
}

TEST_CASE_METHOD(Forgetful,
                 "claim: a value that was refused as it was passed on is taken of a keeper that holds it",
                 "[gossip]") {
  catches_up();
  wires.claim(node, "k");
  static_cast<void>(asked());
  gives(true);
  REQUIRE(wires.get(node, "k") == "-");
  const auto again = asked();
  REQUIRE(again);
  CHECK(again->above == old.meta.version());
  CHECK(again->or_same);
  gives(false);
  CHECK(wires.get(node, "k") == "old");
  CHECK(node.claimed.size() == 1);
}

TEST_CASE_METHOD(Forgetful, "claim: an ask says which clear is known here", "[gossip]") {
  const crdt::Stamp cleared = wires.clear(node);
  wires.claim(node, "k");
  const auto ask = asked();
  REQUIRE(ask);
  CHECK(ask->above == crdt::Version{cleared.hlc, cleared.origin});
}

TEST_CASE_METHOD(Forgetful, "claim: values that are of no use do not make a wait longer", "[gossip]") {
  wires.claim(node, "k");
  for (int i = 0; i < 19; ++i) {
    wires.run(100ms);
    gives(false);
  }
  CHECK(node.claimed.empty());
  wires.run(110ms);
  REQUIRE(node.claimed.size() == 1);
  CHECK(node.claimed.front().answer == Answer::alone);
}

TEST_CASE_METHOD(Forgetful, "claim: a right that comes too late is given back", "[gossip]") {
  wires.claim(node, "k");
  wires.run(260ms);
  REQUIRE(node.claimed.size() == 1);  // by the next in rank, which is this node
  owner.heard.clear();
  wires.say(owner, Claim{.hash = hash, .kind = Claim::Kind::granted});
  CHECK(heard(owner, [&](const Received& message) {
    const auto* claim = std::get_if<ReceivedClaim>(&message);
    return claim != nullptr && claim->kind == Claim::Kind::ends && claim->hash == hash;
  }));
  CHECK(node.claimed.size() == 1);
}

TEST_CASE_METHOD(Region, "claim: two loads of one node have one right", "[gossip]") {
  Wires::Node& asks = *ranked("k")[1];
  wires.claim(asks, "k");
  wires.run(5ms);
  wires.claim(asks, "k");
  CHECK(asks.claimed.size() == 2);
  CHECK(answer(asks) == Answer::alone);
  CHECK(sum(&EngineStats::rights_given) == 1);
}

TEST_CASE("claim: alone, or where loads are not shared, there is nobody to ask", "[gossip]") {
  const bool has_copies = GENERATE(true, false);
  Wires wires;
  Wires::Node& a = wires.add(sharing());
  wires.claim(a, "k");
  REQUIRE(a.claimed.size() == 1);
  CHECK(a.claimed.front().answer == Answer::alone);
  Setup own_way = sharing(joining({&a}));
  if (has_copies) {
    own_way.engine.load_wait = Ms{0};
  } else {
    own_way.engine.copies = 0;
  }
  Wires::Node& b = wires.add(own_way);
  settle(wires, a, b);
  wires.claim(b, "k");
  REQUIRE(b.claimed.size() == 1);
  CHECK(b.claimed.front().answer == Answer::alone);
}

TEST_CASE_METHOD(Forgetful, "claim: a keeper does not vouch for the value of a stub that it passes on",
                 "[gossip]") {
  elsewhere.set("k", "new", hour, wires.wall(node) - 100ms);
  old = *elsewhere.peek(hash);
  wires.say(owner, Records{.stream = 1, .records = {{.meta = old.meta}}});
  node.store->adopt_gc_horizons({{Origin{77}, Hlc::at(wires.wall(node))}});
  REQUIRE(node.store->wanted(hash, wires.wall(node)) == old.meta.version());
  catches_up();
  wires.claim(node, "k");
  const bool is_passed_on = GENERATE(true, false);
  gives(is_passed_on);
  CHECK(wires.get(node, "k") == (is_passed_on ? "-" : "new"));
}

TEST_CASE_METHOD(Region,
                 "claim: the register of a large value reaches the keeper before the word that it is loaded",
                 "[gossip]") {
  Wires::Node& holder = *ranked("k")[1];
  Wires::Node& waits = *ranked("k")[2];
  for (Wires::Node* node : {&holder, &waits}) {
    wires.claim(*node, "k");
    wires.run(5ms);
  }
  const std::string large(crdt::limits::whole_value_bytes_max + 1, 'x');
  const WallMs wall = wires.wall(holder);
  REQUIRE(holder.store->finish_load(holder.store->begin_load("k", wall), "k", large, hour, wall));
  wires.end_claim(holder, "k");  // before the engine is woken for the write
  wires.run(500ms);
  CHECK(answer(waits) == Answer::found);
  CHECK(sum(&EngineStats::rights_given) == 1);
}
