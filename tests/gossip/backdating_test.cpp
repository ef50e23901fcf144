// A load loses to the erases of members that the loading node has never known.
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

using Node = Wires::Node;

struct Partition {
  static constexpr char far_seed[] = "10.0.9.9:7400";  // Silent until the partition ends.

  Partition() { wires.silent = true; }
  void heal() {
    wires.heal();
    wires.balancers[far_seed] = {&far};
  }
  /// Starts a member of region "a" behind the partition.
  Node& start(const std::vector<const Node*>& neighbours) {
    Setup setup = joining(neighbours, in_region("a"));
    setup.engine.seeds.emplace_back(far_seed);
    Node& node = wires.add(setup);
    wires.cut(node, far);
    wires.run(3s);
    return node;
  }
  /// Loads the key's old row on `node`, well after the other region has erased the key. Returns what the other
  /// region serves when the partition has ended.
  std::string load_after_erase(Node& node) {
    wires.erase(far, "k");
    wires.run(10s);
    const WallMs wall = wires.wall(node);
    REQUIRE(node.store->finish_load(node.store->begin_load("k", wall), "k", "old", 20min, wall));
    wires.run(5s);
    REQUIRE(wires.get(node, "k") == "old");
    heal();
    REQUIRE(wires.run_until([&] { return !closed_at(far, node.origin()).is_zero(); }, 2min));
    wires.run(10s);
    CHECK(wires.get(node, "k") == wires.get(far, "k"));
    return wires.get(far, "k");
  }

  Wires wires;
  Node& far = wires.add(in_region("b"));
};

TEST_CASE_METHOD(Partition, "backdating: a rolling restart in a long partition undoes no erase",
                 "[backdating]") {
  Node* old = &wires.add(joining({&far}, in_region("a")));
  wires.run(5s);
  wires.cut(*old, far);
  for (int restart = 0; restart < 2; ++restart) {
    wires.run(6min);
    Node& young = start({old});
    wires.act(*old, [](Engine& engine, Now now) { engine.leave(now); });
    old = &young;
  }
  wires.run(6min);
  CHECK(load_after_erase(*old) == "-");
}

TEST_CASE_METHOD(Partition, "backdating: a region that starts in a partition undoes no erase",
                 "[backdating]") {
  Node& first = start({});
  wires.run(1min);
  wires.erase(far, "earlier");
  wires.run(10s);
  Node& second = start({&first});
  const WallMs wall = wires.wall(second);
  REQUIRE(
      second.store->finish_load(second.store->begin_load("earlier", wall), "earlier", "old", 20min, wall));
  CHECK(load_after_erase(second) == "-");
  CHECK(wires.get(far, "earlier") == "-");
}

TEST_CASE_METHOD(Partition, "backdating: a silent seed counts only while the cluster is young",
                 "[backdating]") {
  const bool is_silent = GENERATE(true, false);
  const bool is_young = GENERATE(true, false);
  Node& node = start({});
  if (!is_silent) heal();
  wires.run(is_young ? 4min : 6min);
  const WallMs wall = wires.wall(node);
  REQUIRE(node.store->finish_load(node.store->begin_load("k", wall), "k", "row", 20min, wall));
  const Ms backdated = wall - node.store->peek(node.store->hash("k")).value().meta.version().as_of.ms();
  CHECK((backdated > 10s) == (is_silent && is_young));
}

}  // namespace
}  // namespace geolru::gossip
