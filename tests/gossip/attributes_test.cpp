// tests/gossip/attributes_test.cpp – entries with attributes between nodes.
#include "tests/gossip/sharing.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;
namespace crdt = geolru::crdt;

namespace {

constexpr crdt::Tag group{42};
const std::size_t value_sizes[] = {1, limits::whole_value_bytes_max + 3, 5 * limits::chunk_bytes_max - 1};

crdt::EntryOptions in_group(crdt::EntryOptions entry = {}) {
  entry.tags.add(group);
  return entry;
}

void wake(Wires& wires, Wires::Node& node) {
  wires.act(node, [](Engine& engine, Now at) { engine.wake(at); });
}

void set_tagged(Wires& wires, Wires::Node& node, std::string_view key, std::size_t bytes = 1) {
  node.store->set(key, std::string(bytes, 'v'), hour, wires.wall(node), in_group());
  wake(wires, node);
}

void erase_group(Wires& wires, Wires::Node& node) {
  node.store->erase_tag(group, wires.wall(node));
  wake(wires, node);
}

/// Runs the loader of a node that holds the lease on "k".
void load_entry(Region& region, Wires::Node& node, std::string_view value, Ms ttl,
                const crdt::EntryOptions& entry) {
  crdt::Load load = node.store->begin_load("k", region.wires.wall(node));
  region.wires.run(20ms);
  REQUIRE(node.store->finish_load(std::move(load), "k", value, ttl, region.wires.wall(node), entry));
  region.wires.end_claim(node, "k",
                         entry.is_absent ? LoadResult{LoadResult::Kind::nothing} : LoadResult::of(value));
}

/// Returns why the decoder rejects a message with a value that has these attributes, or an empty string. They
/// replace the valid attributes of the same length with which the message was encoded.
std::string rejection_of(const std::string& attributes, std::size_t value_bytes) {
  const std::string valid = "\2aaaaabbbbb";
  crdt::Store store = store_of(Origin{7});
  store.set(store.draft("k", std::string(value_bytes, 'v'), false, valid), hour, WallMs{hour});
  const crdt::Outgoing record = store.peek(store.hash("k")).value_or(crdt::Outgoing{});
  const Chunk last{{record.meta.hash, record.meta.version()}, limits::whole_value_bytes_max, 0, record.block};
  const Frame frame = crdt::is_large(*record.block) ? encode(last) : encode(Records{.records = {record}});
  std::vector<std::byte> payload{payload_of(frame).begin(), payload_of(frame).end()};
  const auto wanted = std::as_bytes(std::span{valid});
  const auto place = std::search(payload.begin(), payload.end(), wanted.begin(), wanted.end());
  REQUIRE(place != payload.end());
  REQUIRE(wanted.size() == attributes.size());
  std::ranges::copy(std::as_bytes(std::span{attributes}), place);
  const Decoded result = decode(payload, {});
  return std::holds_alternative<Rejected>(result) ? std::get<Rejected>(result).reason : "";
}

}  // namespace

TEST_CASE("attributes: the decoder rejects invalid ones, in records and in chunks", "[attributes]") {
  for (const std::size_t bytes : {value_sizes[0], value_sizes[1]}) {
    CHECK(rejection_of("\2cccccddddd", bytes).empty());
    for (const char* invalid :
         {"\2bbbbbaaaaa", "\1aaaaabbbbb", "\3aaaaabbbbb", "\102aaaaabbbbb", "\302aaaaabbbbb"})
      CHECK_FALSE(rejection_of(invalid, bytes).empty());
  }
}

TEST_CASE("attributes: tags travel by streams, catch-ups and chunks, and so does their erase",
          "[attributes]") {
  for (const std::size_t bytes : value_sizes) {
    Wires wires;
    auto& a = wires.add(roomy());
    set_tagged(wires, a, "caught up", bytes);
    auto& b = wires.add(joining({&a}, in_region("far", roomy())));
    settle(wires, a, b);
    set_tagged(wires, a, "streamed", bytes);
    wires.set(a, "plain", "v");
    wires.run(1s);
    for (const char* key : {"caught up", "streamed"}) REQUIRE(wires.get(b, key).size() == bytes);
    erase_group(wires, a);
    wires.run(2ms);
    for (const char* key : {"caught up", "streamed"}) CHECK_FALSE(b.store->get(key, wires.wall(b)));
    CHECK(wires.get(b, "plain") == "v");
  }
}

TEST_CASE("attributes: a node that missed a tag erase which was then forgotten drops the values",
          "[attributes]") {
  Wires wires;
  Setup forgetful;
  forgetful.store.stub_slots = 0;
  forgetful.store.stub_age_min = Ms{0};
  auto& a = wires.add(forgetful);
  auto& b = wires.add(joining({&a}));
  set_tagged(wires, a, "tagged");
  wires.set(a, "plain", "v");
  settle(wires, a, b);
  wires.cut(a, b);
  erase_group(wires, a);
  wires.run(1s);
  REQUIRE_FALSE(a.store->peek(crdt::tag_hash(group)));
  REQUIRE(wires.get(b, "tagged") == "v");
  wires.heal();
  settle(wires, a, b);
  CHECK(a.stats().resyncs != 0);
  CHECK(wires.get(b, "tagged") == "-");
  CHECK(wires.get(b, "plain") == "v");
}

TEST_CASE("attributes: one node refreshes a value that all hold, and the others take its result",
          "[attributes]") {
  Region region;
  const auto nodes = region.ranked("k");
  region.wires.set(*nodes[0], "k", "old");
  region.wires.run(2s);
  for (Wires::Node* node : {nodes[1], nodes[2], nodes[0]}) {
    region.wires.claim(*node, "k");
    region.wires.run(5ms);
    CHECK(region.wires.get(*node, "k") == "old");
  }
  REQUIRE(region.answer(*nodes[1]) == Claimed::Answer::granted);
  load_entry(region, *nodes[1], "new", hour, {.refresh_after = 10s});
  region.wires.run(5ms);
  for (Wires::Node* node : {nodes[2], nodes[0]}) {
    CHECK(region.answer(*node) == Claimed::Answer::found);
    CHECK(region.wires.get(*node, "k") == "new");
  }
  CHECK(region.sum(&EngineStats::rights_given) == 1);
}

TEST_CASE("attributes: the nodes that wait for a load learn that the key is absent", "[attributes]") {
  Region region;
  const auto nodes = region.ranked("k");
  for (Wires::Node* node : {nodes[1], nodes[2], nodes[0]}) {
    region.wires.claim(*node, "k");
    region.wires.run(5ms);
  }
  load_entry(region, *nodes[1], "", 10s, {.is_absent = true});
  region.wires.run(5ms);
  for (Wires::Node* node : {nodes[2], nodes[0]}) {
    CHECK(region.answer(*node) == Claimed::Answer::found);
    const crdt::BlockRef held = node->store->get_held("k", region.wires.wall(*node));
    CHECK((held && held->is_absent()));
  }
  CHECK(region.sum(&EngineStats::rights_given) == 1);
}

TEST_CASE("attributes: a claimant gets the owner's stale value, and then the lease", "[attributes]") {
  Region region;
  const auto nodes = region.ranked("k");
  nodes[0]->store->set("k", "stale", 1s, region.wires.wall(*nodes[0]), {.stale_for = 60s});
  region.wires.run(2s);
  REQUIRE(nodes[1]->store->lose(nodes[1]->store->hash("k")));
  region.wires.claim(*nodes[1], "k");
  region.wires.run(10ms);
  CHECK(region.answer(*nodes[1]) == Claimed::Answer::granted);
  const crdt::BlockRef held = nodes[1]->store->get_held("k", region.wires.wall(*nodes[1]));
  CHECK((held && held->value() == "stale"));
}
