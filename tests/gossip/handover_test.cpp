// tests/gossip/handover_test.cpp – keys follow their owners when members join, drain, leave and die.
#include <set>

#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

/// A region whose nodes each have room for only a part of its keys.
struct FullRegion {
  using Node = Wires::Node;

  FullRegion(std::size_t size, std::size_t its_room, std::size_t its_copies, bool has_snapshots = false,
             bool has_kept_keys = false)
      : room{its_room}, copies{its_copies}, saves_store{has_snapshots}, keeps_sessions{has_kept_keys} {
    for (std::size_t i = 0; i < size; ++i) join();
    wires.run(2s);
  }

  Node& join(std::uint64_t identity = 0) {
    Setup setup = joining({has_one_seed ? nodes.end() - 1 : nodes.begin(), nodes.end()}, roomy());
    setup.engine.copies = copies;
    setup.engine.identity = identity;
    setup.engine.saves_store = saves_store;
    setup.store.capacity_entries = room;
    setup.store.eviction = eviction;
    if (keeps_sessions) setup.store.key_rules.add("session", crdt::KeyRule::none);
    setup.store.reserve_bytes = std::size_t{1} << 20;  // A relay also forwards the values that it turns away.
    nodes.push_back(&wires.add(setup));
    return *nodes.back();
  }
  [[nodiscard]] bool warms(const Node& node) {
    return wires.run_until([&] { return node.engine->health(wires.now(node)).warm; }, 10s);
  }
  void begin_drain(Node& node) {
    wires.act(node, [](Engine& engine, Now at) { as_member(engine).drain(at); });
  }
  [[nodiscard]] bool drains(Node& node) {
    begin_drain(node);
    return wires.run_until([&] { return node.engine->is_drained(); }, 10s);
  }
  void kill(const Node& node) {
    std::erase(nodes, &node);
    for (const Node* other : nodes) wires.cut(node, *other);
    dead.push_back(&node);
  }
  /// Starts a node that cannot reach the dead ones, whose engines still run.
  Node& replace(std::uint64_t identity = 0) {
    Node& node = join(identity);
    for (const Node* other : dead) wires.cut(node, *other);
    return node;
  }

  static std::string key(std::size_t number) { return "key:" + std::to_string(number); }
  void write(std::size_t count) {
    for (; keys < count; ++keys) {
      wires.set(*nodes[keys % nodes.size()], key(keys), "value");
      if (keys % 20 == 0) wires.run(2ms);
    }
    wires.run(1s);
  }
  [[nodiscard]] static bool holds(const Node& node, const std::string& name) {
    const auto held = node.store->peek(node.store->hash(name));
    return held && held->block;
  }
  /// Returns the owners of a key, for nodes without identities.
  [[nodiscard]] std::vector<Node*> owners_of(const std::string& name) const {
    std::vector<crdt::Owners::Member> members;
    members.reserve(nodes.size());
    for (const Node* node : nodes) members.push_back({node->origin()});
    std::vector<Node*> owners;
    const crdt::KeyHash hash = nodes[0]->store->hash(name);
    for (const Origin origin : crdt::Owners{members, nodes[0]->origin(), copies}.ranked(hash, copies))
      owners.push_back(*std::ranges::find(nodes, origin, &Node::origin));
    return owners;
  }
  /// Returns how many values are missing at the owners of their keys.
  [[nodiscard]] std::size_t missing() const {
    std::size_t count = 0;
    for (std::size_t i = 0; i < keys; ++i) {
      for (const Node* owner : owners_of(key(i))) count += holds(*owner, key(i)) ? 0 : 1;
    }
    return count;
  }
  /// Returns the keys whose values a node was handed, in order.
  [[nodiscard]] std::vector<std::string> handed_to(const Node& node) const {
    std::vector<std::string> names;
    for (const Wires::Arrival& arrival : wires.arrivals) {
      if (arrival.to != node.index) continue;
      const Received received = decoded(arrival.frame);
      const auto* message = std::get_if<ReceivedHandover>(&received);
      if (message == nullptr || message->kind != HandoverKind::values) continue;
      for (const crdt::Incoming& record : message->records) names.emplace_back(record.key);
    }
    return names;
  }

  std::size_t room, copies, keys = 0;
  bool saves_store, keeps_sessions, has_one_seed = false;
  crdt::Eviction eviction = crdt::Eviction::lru;
  Wires wires;
  std::vector<Node*> nodes;
  std::vector<const Node*> dead;
};

/// Links a stranger of the node's region, which introduces itself with `hello`.
Wires::Stranger& neighbour_of(Wires& wires, Wires::Node& node, const Hello& hello) {
  Wires::Stranger& stranger = wires.stranger(node);
  wires.say(stranger, hello);
  return stranger;
}

/// Returns the hand-over messages of one kind that a stranger has heard. They point into its frames.
std::vector<ReceivedHandover> handovers(const Wires::Stranger& stranger, HandoverKind kind) {
  std::vector<ReceivedHandover> found;
  for (const Frame& frame : stranger.heard) {
    const Received received = decoded(frame);
    const auto* message = std::get_if<ReceivedHandover>(&received);
    if (message != nullptr && message->kind == kind) found.push_back(*message);
  }
  return found;
}

}  // namespace

TEST_CASE("handover: a joining node is warm once it holds its share, and not before") {
  FullRegion region{3, 150, 1};
  region.write(300);
  REQUIRE(region.missing() == 0);
  Wires::Node& joiner = region.join();
  for (const Wires::Node* node : {region.nodes[1], region.nodes[2]}) region.wires.stall(*node, joiner);
  region.wires.run(1s);
  CHECK_FALSE(joiner.engine->health(region.wires.now(joiner)).warm);
  for (const Wires::Node* node : {region.nodes[1], region.nodes[2]}) region.wires.stall(*node, joiner, false);
  REQUIRE(region.wires.run_until([&] { return joiner.engine->is_ready(region.wires.now(joiner)); }));
  REQUIRE(region.warms(joiner));
  CHECK(region.missing() == 0);
}

TEST_CASE("handover: a node without neighbours does not walk its values") {
  Wires wires;
  Wires::Node& node = wires.add({.engine = {.copies = 1}});
  wires.set(node, "key", "value");
  wires.run(3s);
  CHECK(node.engine->acknowledgements() == 0);  // It counts heartbeats and walks.
}

TEST_CASE("handover: a rolling restart of a half-full region loses at most a hundredth of its values") {
  const bool is_old_first = GENERATE(false, true);
  const std::size_t copies = GENERATE(1, 2);
  FullRegion region{4, 200 * copies, copies};
  region.write(400);
  for (int round = 0; round < 4; ++round) {
    Wires::Node& old = *region.nodes.front();
    if (!is_old_first) REQUIRE(region.warms(region.replace()));
    REQUIRE(region.drains(old));
    region.kill(old);
    if (is_old_first) REQUIRE(region.warms(region.replace()));
  }
  CHECK(region.missing() <= 4 * copies);  // Eviction goes by samples, so it may take a few owned entries.
}

TEST_CASE("handover: a newcomer that fills up from its first neighbour still takes its share") {
  using enum crdt::Eviction;
  FullRegion region{4, 500, 2};
  region.write(800);
  region.has_one_seed = true;
  region.eviction = GENERATE(lru, sieve, s3fifo);
  for (int round = 0; round < 4; ++round) {
    Wires::Node& old = *region.nodes.front();
    REQUIRE(region.warms(region.replace()));
    region.wires.run(1s);
    REQUIRE(region.drains(old));
    region.kill(old);
    region.wires.run(300ms);
  }
  std::size_t lost = 0;
  for (std::size_t i = 0; i < region.keys; ++i) {
    const auto holds = [&](const Wires::Node* node) { return FullRegion::holds(*node, FullRegion::key(i)); };
    lost += std::ranges::none_of(region.nodes, holds) ? 1 : 0;
  }
  CHECK(lost <= region.keys / 50);  // Eviction goes by samples, so it may take a few owned entries.
}

TEST_CASE("handover: a leaving node hands its share over before it says goodbye") {
  FullRegion region{3, 200, 1};
  region.write(300);
  Wires::Node& old = *region.nodes.back();
  region.wires.act(old, [](Engine& engine, Now at) { engine.leave(at); });
  REQUIRE(region.wires.run_until([&] { return old.engine->gone(); }, 500ms));
  region.kill(old);
  CHECK(region.missing() == 0);
  CHECK(old.stats().entries_handed_over > 0);
}

TEST_CASE("handover: the region restores its copies after a death") {
  FullRegion region{4, 250, 2};
  region.write(300);
  region.kill(*region.nodes.back());
  REQUIRE(region.missing() > 20);
  region.wires.run(1s);
  CHECK(region.missing() == 0);
}

TEST_CASE("handover: restoring a copy displaces no key of which the region would have none") {
  FullRegion region{4, 170, 2};
  region.write(300);
  region.kill(*region.nodes.back());
  region.wires.run(2s);
  std::size_t lost = 0;
  for (std::size_t i = 0; i < region.keys; ++i) {
    const auto holds = [&](const Wires::Node* node) { return FullRegion::holds(*node, FullRegion::key(i)); };
    lost += std::ranges::any_of(region.owners_of(FullRegion::key(i)), holds) ? 0 : 1;
  }
  CHECK(lost <= 3);
}

TEST_CASE("handover: a drain gives a full region the keys in use, also those that the node only reads") {
  FullRegion region{3, 100, 1, GENERATE(false, true)};
  region.write(900);
  Wires::Node& old = *region.nodes[0];
  std::vector<std::string> hot;
  for (std::size_t i = 0; i < 12; ++i) {
    hot.push_back("hot:" + std::to_string(i));
    region.wires.set(old, hot.back(), "value");
    REQUIRE(region.wires.get(old, hot.back()) == "value");
  }
  region.wires.run(5ms);
  // The owners lose their entries, as if they had evicted them.
  for (const std::string& key : hot) {
    for (const Wires::Node* node : {region.nodes[1], region.nodes[2]})
      node->store->lose(node->store->hash(key));
  }
  REQUIRE(region.drains(old));
  region.kill(old);
  for (const std::string& key : hot) CHECK(FullRegion::holds(*region.owners_of(key)[0], key));
}

TEST_CASE("handover: all keys of a node that has never evicted are in use, so it offers a full region all") {
  FullRegion region{1, 1'000, 1, true};
  Wires::Node& large = *region.nodes[0];
  region.room = 20;
  Wires::Node& small = region.join();
  REQUIRE(region.warms(small));
  region.write(60);
  REQUIRE(region.drains(large));
  CHECK(region.handed_to(small).size() >= 60 - 20);
}

TEST_CASE(
    "reads: an owner keeps a key that is read only through a copy, and gets it back if it has lost it") {
  FullRegion region{3, 100, 1};
  Wires::Node& owner = *region.owners_of("session")[0];
  Wires::Node& reader = *region.nodes[&owner == region.nodes[0] ? 1 : 0];
  region.wires.set(reader, "session", "Ada");
  region.wires.run(3s);
  if (GENERATE(false, true)) owner.store->lose(owner.store->hash("session"));
  for (std::size_t i = 0; i < 1'500; ++i) {
    REQUIRE(region.wires.get(reader, "session") == "Ada");
    region.wires.set(*region.nodes[i % 3], FullRegion::key(i), "value");
    region.wires.run(1ms);
  }
  CHECK(FullRegion::holds(owner, "session"));
}

TEST_CASE("reads: both owners keep a key that only one of them reads, and both evict it once it is idle") {
  FullRegion region{3, 100, 2};
  const std::vector<Wires::Node*> owners = region.owners_of("session");
  region.wires.set(*owners[0], "session", "Ada");
  region.wires.run(3s);
  for (const bool is_read : {true, false}) {
    for (std::size_t i = 0; i < 1'000; ++i) {
      if (is_read) REQUIRE(region.wires.get(*owners[0], "session") == "Ada");
      region.wires.set(*region.nodes[i % 3], FullRegion::key(region.keys++), "value");
      region.wires.run(5ms);
    }
    for (const Wires::Node* owner : owners) CHECK(FullRegion::holds(*owner, "session") == is_read);
  }
}

TEST_CASE("reads: nothing is reported without new keys") {
  const bool has_new_keys = GENERATE(false, true);
  Wires wires;
  Wires::Node& node = wires.add({.engine = {.copies = 1}});
  Hello hello = hello_of(wires, node);
  hello.region = "default";
  hello.capacity = node.store->options().capacity_bytes;
  const Wires::Stranger& owner = neighbour_of(wires, node, hello);
  for (std::size_t i = 0; i < 100; ++i) wires.set(node, FullRegion::key(i), "value");
  for (std::size_t i = 0; i < 100; ++i) {
    REQUIRE(wires.get(node, FullRegion::key(i)) == "value");
    wires.set(node, has_new_keys ? FullRegion::key(100 + i) : FullRegion::key(0), "value");
  }
  const auto is_report = [](const Received& message) { return std::holds_alternative<ReadReport>(message); };
  CHECK(heard(owner, is_report) == has_new_keys);
}

TEST_CASE("handover: the most recently used values go first, large ones too") {
  FullRegion region{2, 100, 1};
  region.write(160);
  Wires::Node& old = *region.nodes[0];
  Wires::Node& heir = *region.nodes[1];
  std::vector<std::string> lacking;
  for (std::size_t i = 0; i < region.keys; ++i) {
    if (!FullRegion::holds(heir, FullRegion::key(i))) lacking.push_back(FullRegion::key(i));
  }
  REQUIRE(lacking.size() > 40);
  const std::string large = lacking.back();
  region.wires.set(old, large, std::string(600'000, 'x'));
  region.wires.run(1s);
  REQUIRE(heir.store->lose(heir.store->hash(large)));
  CHECK(region.wires.get(old, lacking[5]) == "value");
  REQUIRE(region.drains(old));
  const std::vector<std::string> order = region.handed_to(heir);
  const auto position = [&](const std::string& name) {
    return std::ranges::find(order, name) - order.begin();
  };
  CHECK(position(lacking[5]) < 13);
  CHECK(position(lacking[30]) < position(lacking[0]));
  CHECK(region.wires.get(heir, large).size() == 600'000);
}

TEST_CASE("handover: a value that is erased or overwritten after its offer is not handed over") {
  Wires wires;
  Wires::Node& node = wires.add({.engine = {.copies = 1}});
  for (const char* key : {"erased", "overwritten", "kept"}) wires.set(node, key, "old");
  Wires::Stranger& heir = neighbour_of(wires, node, hello_of(wires, node));
  wires.act(node, [](Engine& engine, Now at) { as_member(engine).drain(at); });
  wires.run(10ms);
  CHECK_FALSE(node.engine->is_drained());
  wires.say(heir, Handover{.kind = HandoverKind::ask});
  wires.run(10ms);
  // The walk waits until the heir has answered an empty offer, and so knows of the drain.
  REQUIRE(handovers(heir, HandoverKind::offer).size() == 1);
  wires.say(heir, Handover{.kind = HandoverKind::want});
  wires.run(10ms);
  REQUIRE(handovers(heir, HandoverKind::offer).size() == 2);
  wires.erase(node, "erased");
  wires.set(node, "overwritten", "new");
  for (int i = 0; i < 4; ++i)
    wires.say(heir, Handover{.kind = HandoverKind::want, .marks = {true, true, true}});
  CHECK(node.engine->is_drained());
  std::map<std::string_view, std::string_view> handed;
  const auto messages = handovers(heir, HandoverKind::values);
  for (const auto& values : messages) {
    for (const auto& record : values.records) CHECK(handed.emplace(record.key, record.value).second);
  }
  CHECK(handed == decltype(handed){{"kept", "old"}, {"overwritten", "new"}});
}

TEST_CASE("handover: a value is refused if a forgotten write may have replaced it") {
  Wires wires;
  Setup setup{.engine = {.copies = 1}};
  setup.store.stub_slots = 0;
  setup.store.stub_age_min = 0ms;
  Wires::Node& node = wires.add(setup);
  crdt::Store other = store_of(Origin{77});
  other.set("stale", "old", hour, wires.wall(node));
  wires.run(1s);
  wires.erase(node, "stale");
  wires.run(1s);
  REQUIRE_FALSE(node.store->peek(node.store->hash("stale")));
  other.set("fresh", "new", hour, wires.wall(node));
  const std::vector records{*other.peek(other.hash("stale")), *other.peek(other.hash("fresh"))};
  Wires::Stranger& lagging = neighbour_of(wires, node, hello_of(wires, node));
  wires.say(lagging, Handover{.kind = HandoverKind::offer,
                              .marks = {true, true},
                              .records = {{records[0].meta}, {records[1].meta}}});
  CHECK(handovers(lagging, HandoverKind::want).at(0).marks == std::vector{false, true});
  wires.say(lagging, Handover{.kind = HandoverKind::values, .marks = {true, true}, .records = records});
  CHECK(wires.get(node, "stale") == "-");
  CHECK(wires.get(node, "fresh") == "new");
}

TEST_CASE("handover: a miss finds a value that its draining owner has not handed over yet") {
  FullRegion region{5, 100, 1};
  region.write(300);
  Wires::Node& old = *region.nodes[0];
  Wires::Node& reader = *region.nodes[1];
  std::vector<std::string> moving;
  for (std::size_t i = 0; i < region.keys; ++i) {
    const std::string name = FullRegion::key(i);
    if (region.owners_of(name)[0] == &old && !FullRegion::holds(reader, name)) moving.push_back(name);
  }
  REQUIRE(moving.size() > 10);
  for (std::size_t i = 2; i < 5; ++i) region.wires.stall(old, *region.nodes[i]);
  region.begin_drain(old);
  region.wires.run(2ms);
  for (const std::string& name : moving) region.wires.fetch(reader, name);
  region.wires.run(200ms);
  CHECK(
      std::ranges::all_of(moving, [&](const std::string& name) { return FullRegion::holds(reader, name); }));
}

TEST_CASE("handover: a node that restarts with its identity gets its old share back") {
  FullRegion region{3, 1'000, 1};
  const auto share_of = [&](Wires::Node& node) {
    REQUIRE(region.warms(node));
    region.wires.run(1s);
    std::set<std::size_t> share;
    for (std::size_t i = 0; i < 100; ++i) {
      const std::uint64_t granted = node.stats().rights_given;
      region.wires.claim(node, FullRegion::key(i));
      if (node.stats().rights_given != granted) share.insert(i);
      region.wires.run(3ms);
      region.wires.end_claim(node, FullRegion::key(i));
      region.wires.run(3ms);
    }
    return share;
  };
  Wires::Node& first = region.join(42);
  const auto before = share_of(first);
  REQUIRE(before.size() > 10);
  region.kill(first);
  Wires::Node& second = region.replace(42);
  CHECK(share_of(second) == before);

  SECTION("two live members with one identity divide the keys by their origins") {
    const auto of_third = share_of(region.replace(42));
    const auto of_second = share_of(second);
    CHECK(of_second != before);
    CHECK(of_third.size() > 5);
    CHECK(std::ranges::none_of(of_third, [&](std::size_t i) { return of_second.contains(i); }));
  }
}

/// Returns the numbers of offers that a node has sent, and of the versions in them.
std::pair<std::size_t, std::size_t> offers_of(const Wires& wires, const Wires::Node& node) {
  std::size_t offers = 0, versions = 0;
  for (const Wires::Arrival& arrival : wires.arrivals) {
    if (arrival.from != node.index) continue;
    const Received received = decoded(arrival.frame);
    const auto* message = std::get_if<ReceivedHandover>(&received);
    if (message == nullptr || message->kind != HandoverKind::offer || message->records.empty()) continue;
    ++offers;
    versions += message->records.size();
  }
  return {offers, versions};
}

TEST_CASE("neighbours that have room and every value are offered nothing") {
  FullRegion region{3, 1'000, 2};
  region.write(500);
  region.wires.set(*region.nodes[0], "large", std::string(600'000, 'x'));
  region.wires.run(2s);
  region.wires.arrivals.clear();
  REQUIRE(region.drains(*region.nodes[0]));
  CHECK(offers_of(region.wires, *region.nodes[0]).second == 0);
}

TEST_CASE("a neighbour with room is handed a value of which it has only a stub") {
  FullRegion region{2, 1'000, 2};
  region.write(100);
  const crdt::Stamp stamp{Hlc::at(region.wires.wall(*region.nodes[0])), Origin{77}};
  const crdt::Meta meta{region.nodes[0]->store->hash("lacked"), stamp, stamp.hlc, 600'000, false};
  for (Wires::Node* node : region.nodes) {
    Hello hello = hello_of(region.wires, *node);
    hello.region = "far";
    Wires::Stranger& writer = neighbour_of(region.wires, *node, hello);
    crdt::Store source{roomy().store, Origin{77}};
    source.set("lacked", "value", hour, region.wires.wall(*node));
    const crdt::BlockRef value =
        node == region.nodes[0] ? source.get("lacked", region.wires.wall(*node)) : crdt::BlockRef{};
    region.wires.say(writer, Records{.early = true, .records = {{meta, value}}});
    region.wires.say(writer, Goodbye{});
  }
  region.wires.run(900ms);
  CHECK(region.wires.get(*region.nodes[0], "lacked") == "value");
  REQUIRE_FALSE(FullRegion::holds(*region.nodes[1], "lacked"));
  REQUIRE(region.drains(*region.nodes[0]));
  CHECK(FullRegion::holds(*region.nodes[1], "lacked"));
}

TEST_CASE("an offer is bounded by the bytes that are wanted, and not by those that it lists") {
  constexpr std::size_t values = 950;
  FullRegion region{3, 1'000, 2};  // Too full for a neighbour to say that it holds every value.
  for (std::size_t i = 0; i < values; ++i) {
    region.wires.set(*region.nodes[0], FullRegion::key(i), std::string(20'000, 'x'));
    region.wires.run(2ms);
  }
  region.wires.run(2s);
  region.wires.arrivals.clear();
  REQUIRE(region.drains(*region.nodes[0]));
  const auto [offers, versions] = offers_of(region.wires, *region.nodes[0]);
  CHECK(versions >= values / 2);
  CHECK(offers < 40);
}

TEST_CASE("kept values that an overflow evicted return to every member once they fit") {
  constexpr std::size_t room = 1'000, written = 750, surviving = 300;
  FullRegion region{3, room, 2, /*has_snapshots=*/false, /*has_kept_keys=*/true};
  const auto session = [](std::size_t number) { return "session" + std::to_string(number); };
  const auto with_holders = [&](std::ptrdiff_t count) {
    std::size_t sessions = 0;
    for (std::size_t i = 0; i < surviving; ++i) {
      const auto holds = [&](const Wires::Node* node) { return FullRegion::holds(*node, session(i)); };
      sessions += std::ranges::count_if(region.nodes, holds) == count ? 1 : 0;
    }
    return sessions;
  };
  for (std::size_t i = 0; i < written; ++i) region.wires.set(*region.nodes[i % 3], session(i), "value");
  region.write(4 * room);
  const std::size_t lost = with_holders(0);
  REQUIRE(with_holders(3) + lost < surviving * 3 / 4);
  for (std::size_t i = surviving; i < written; ++i) region.wires.erase(*region.nodes[0], session(i));
  region.wires.run(3s);
  CHECK(with_holders(3) == surviving - lost);
  region.write(8 * room);
  CHECK(with_holders(3) == surviving - lost);
}

TEST_CASE("after a cut, a missed write crosses into a region of eight at most twice") {
  constexpr std::size_t size = 8;
  constexpr std::size_t writes = 160;
  Wires wires;
  std::vector<Wires::Node*> nodes;
  for (std::size_t i = 0; i < 2 * size; ++i) {
    const Setup setup = in_region(i < size ? "eu" : "us");
    nodes.push_back(&wires.add(i == 0 ? setup : joining({nodes.front()}, setup)));
  }
  wires.run(3s);
  for (std::size_t i = 0; i < size * size; ++i) wires.cut(*nodes[i / size], *nodes[size + i % size]);
  for (std::size_t i = 0; i < writes; ++i) wires.set(*nodes[i % size], FullRegion::key(i), "value");
  wires.run(5s);
  wires.heal();
  wires.arrivals.clear();
  wires.run(8s);
  std::size_t crossings = 0;
  for (const Wires::Arrival& arrival : wires.arrivals) {
    if (arrival.from >= size || arrival.to < size) continue;
    const Received received = decoded(arrival.frame);
    if (const auto* records = std::get_if<ReceivedRecords>(&received)) crossings += records->records.size();
  }
  CHECK(crossings <= 2 * writes);
  for (std::size_t i = size; i < 2 * size; ++i) CHECK(nodes[i]->store->stats().live == writes);
}

}  // namespace geolru::gossip
