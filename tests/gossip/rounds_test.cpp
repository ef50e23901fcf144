// How the owner of a key serves the nodes that wait for loads which store nothing.
#include "tests/gossip/sharing.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;
namespace crdt = geolru::crdt;

namespace {

using Answer = Claimed::Answer;
using Kind = LoadResult::Kind;

/// Five nodes. One holds the lease of "k", two are in its round, and one asked after the grant. Every role is the owner's
/// in one of the runs.
struct Round : Region {
  std::vector<Wires::Node*> order = rotated(GENERATE(0, 1, 2, 3, 4));
  Wires::Node &first = *order[0], &holder = *order[1], &member = *order[2], &other = *order[3],
              &late = *order[4];

  Round() : Region{5} {
    for (Wires::Node* node : {&first, &holder, &member, &other}) claim(*node);
    end(first, {.kind = Kind::nothing});
    REQUIRE(answer(holder) == Answer::granted);
    claim(late);
    REQUIRE((member.claimed.empty() && other.claimed.empty() && late.claimed.empty()));
  }
  std::vector<Wires::Node*> rotated(int by) {
    auto all = ranked("k");
    std::rotate(all.begin(), all.begin() + by, all.end());
    return all;
  }
  ClaimId claim(Wires::Node& node) {
    const ClaimId id = wires.claim(node, "k");
    wires.run(5ms);
    return id;
  }
  void end(Wires::Node& node, const LoadResult& result) {
    wires.end_claim(node, "k", result);
    wires.run(5ms);
  }
  static std::string shared(const Wires::Node& node) {
    if (node.claimed.empty() || node.claimed.back().answer != Answer::shared) return "(not shared)";
    return node.claimed.back().value ? std::string{node.claimed.back().value->value()} : "(nothing)";
  }
};

}  // namespace

TEST_CASE_METHOD(Round, "rounds: a round takes the result of its load, and later claims form the next",
                 "[gossip]") {
  const std::string result = GENERATE("(nothing)", "overtaken", "");
  end(holder, result == "(nothing)" ? LoadResult{.kind = Kind::nothing} : LoadResult::of(result));
  CHECK(shared(member) == result);
  CHECK(shared(other) == result);
  CHECK(answer(late) == Answer::granted);
  for (Wires::Node* node : nodes) CHECK(wires.get(*node, "k") == "-");
}

TEST_CASE_METHOD(Round, "rounds: only the first of successive holders fetches", "[gossip]") {
  CHECK_FALSE(first.claimed.back().was_fetched);
  CHECK(holder.claimed.back().was_fetched);
}

TEST_CASE_METHOD(Round, "rounds: an exception releases every waiting node", "[gossip]") {
  end(holder, {.kind = Kind::failed});
  for (Wires::Node* node : {&member, &other, &late}) CHECK(answer(*node) == Answer::alone);
}

TEST_CASE_METHOD(Round, "rounds: a value too large to share releases the round", "[gossip]") {
  end(holder, LoadResult::of(std::string(crdt::limits::whole_value_bytes_max + 1, 'x')));
  CHECK(answer(member) == Answer::alone);
  CHECK(answer(other) == Answer::alone);
  CHECK(answer(late) == Answer::granted);
}

TEST_CASE_METHOD(Round, "rounds: a later claim of a node in the round waits for the next load", "[gossip]") {
  const ClaimId second = claim(member);
  end(holder, LoadResult::of("old"));
  REQUIRE_FALSE(member.claimed.empty());
  CHECK(member.claimed.front().id != second);
  CHECK(member.claimed.front().answer == Answer::shared);
  REQUIRE(answer(member) == Answer::granted);  // It kept its place in the queue.
  CHECK(member.claimed.back().id == second);
  end(member, LoadResult::of("new"));
  CHECK(shared(late) == "new");
}

TEST_CASE_METHOD(Round, "rounds: two waiting claims of a node need one load, and leave no lease behind",
                 "[gossip]") {
  const ClaimId second = claim(late);
  end(holder, {.kind = Kind::nothing});
  REQUIRE(late.claimed.size() == 1);
  end(late, {.kind = Kind::nothing});
  CHECK(late.claimed.back().id == second);
  CHECK(shared(late) == "(nothing)");
  claim(member);
  CHECK(answer(member) == Answer::granted);
}

TEST_CASE_METHOD(Round, "rounds: a claim that is withdrawn is never granted", "[gossip]") {
  const ClaimId id = claim(first);
  wires.act(first,
            [&](Engine& engine, Now at) { as_member(engine).end_claim(at, first.store->hash("k"), id, {}); });
  end(holder, {.kind = Kind::nothing});
  end(late, {.kind = Kind::nothing});
  CHECK(first.claimed.size() == 1);
  claim(member);
  CHECK(answer(member) == Answer::granted);
}

TEST_CASE(
    "rounds: nodes that refuse a stored value return it if they are in its round, or share the next load",
    "[gossip]") {
  Region region{5};
  Wires& wires = region.wires;
  const auto order = region.ranked("k");
  Wires::Node &owner = *order[0], &holder = *order[1], &member = *order[2];
  const auto claim = [&](Wires::Node& node) {
    wires.claim(node, "k");
    wires.run(5ms);
  };
  for (Wires::Node* node : {&owner, &holder, &member}) claim(*node);
  wires.end_claim(owner, "k", {.kind = Kind::nothing});
  wires.run(5ms);
  for (Wires::Node* node : {order[3], order[4]}) claim(*node);
  // An erase reaches the waiting nodes, but neither the holder nor the owner.
  for (Wires::Node* node : {&member, order[3], order[4]}) {
    const crdt::WallMs wall = wires.wall(*node);
    const crdt::Stamp stamp{Hlc::at(wall), Origin{77}};
    const crdt::Incoming erase{.meta = {node->store->hash("k"), stamp, stamp.hlc, 60'000, true}};
    static_cast<void>(node->store->apply(erase, *node->store->clock().admit(stamp.hlc, wall), {}, wall));
  }
  const crdt::WallMs wall = wires.wall(holder);
  REQUIRE(holder.store->finish_load(holder.store->begin_load("k", wall), "k", "old", hour, wall));
  wires.end_claim(holder, "k", LoadResult::of("old"));
  wires.run(10ms);
  CHECK(Round::shared(member) == "old");
  CHECK(wires.get(member, "k") == "-");
  REQUIRE(region.answer(*order[3]) == Answer::granted);
  wires.end_claim(*order[3], "k", {.kind = Kind::nothing});
  wires.run(5ms);
  CHECK(Round::shared(*order[4]) == "(nothing)");
}

namespace {

/// One node and a peer of the given protocol version, for which the test speaks. The larger of the two owns every key.
struct WithPeer {
  Wires wires;
  Wires::Node& node = wires.add(sharing());
  Wires::Stranger& peer = wires.stranger(node);
  crdt::KeyHash hash = node.store->hash("k");

  explicit WithPeer(bool peer_owns) {
    Hello hello = hello_of(wires, node);
    hello.capacity = peer_owns ? std::uint64_t{1} << 50 : 1;
    wires.say(peer, hello);
    wires.run(600ms);
  }
};

}  // namespace

TEST_CASE("rounds: a repeated grant for an earlier claim is not taken for a new lease", "[gossip]") {
  WithPeer with{true};
  const Claim grant{.hash = with.hash, .kind = Claim::Kind::granted, .ticket = 1, .lease = 1};
  with.wires.claim(with.node, "k");
  with.wires.say(with.peer, grant);
  with.wires.end_claim(with.node, "k");
  with.wires.claim(with.node, "k");
  with.wires.say(with.peer, grant);
  CHECK(with.node.claimed.size() == 1);
}

TEST_CASE("rounds: the result of a load under another lease is not shared", "[gossip]") {
  WithPeer with{false};
  with.wires.claim(with.node, "k");
  with.wires.say(with.peer, Claim{.hash = with.hash, .kind = Claim::Kind::ask, .ticket = 1});
  with.wires.end_claim(with.node, "k");  // The peer now holds the second lease.
  with.wires.say(with.peer, Claim{.hash = with.hash, .kind = Claim::Kind::ends, .lease = 2});
  Wires::Stranger& waits = with.wires.stranger(with.node);
  Hello hello = hello_of(with.wires, with.node);
  hello.origin = Origin{4711};
  hello.name = "waits";
  hello.capacity = 1;
  with.wires.say(waits, hello);
  with.wires.claim(with.node, "k");
  for (Wires::Stranger* each : {&with.peer, &waits})
    with.wires.say(*each, Claim{.hash = with.hash, .kind = Claim::Kind::ask, .ticket = 2});
  with.wires.end_claim(with.node,
                       "k");  // The peer holds the fourth lease, and the other stranger is its round.
  const std::uint64_t lease = GENERATE(2, 4);
  with.wires.say(
      with.peer,
      Claim{.hash = with.hash, .kind = Claim::Kind::ends, .lease = lease, .result = {.kind = Kind::nothing}});
  CHECK(heard(waits, [&](const Received& message) {
    const auto* claim = std::get_if<ReceivedClaim>(&message);
    return claim != nullptr && claim->kind == (lease == 4 ? Claim::Kind::result : Claim::Kind::granted);
  }));
}

// Seed 1007609551.
TEST_CASE("rounds: a failed load counts although the value that is offered instead was erased", "[claim]") {
  Wires wires;
  wires.latency = 10ms;
  Setup setup;
  setup.engine.copies = 1;
  auto& first = wires.add(setup);
  auto& second = wires.add(joining({&first}, setup));
  wires.run(5s);
  const bool first_loads = GENERATE(false, true);
  auto &loader = first_loads ? first : second, &waiter = first_loads ? second : first;
  for (auto* node : {&loader, &waiter}) {
    wires.claim(*node, "k");
    wires.run(50ms);
  }
  wires.set(loader, "k", "v");
  wires.run(50ms);
  wires.erase(waiter, "k");
  wires.end_claim(loader, "k", {.kind = LoadResult::Kind::failed});
  wires.run(100ms);
  REQUIRE(waiter.claimed.size() == 1);
  CHECK(waiter.claimed.back().answer != Claimed::Answer::granted);
}
