// A region whose members have all left with snapshots may be retired, or only down for maintenance.
#include "tests/gossip/small_stores.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

using small_stores::Node;
using small_stores::small;

/// Region "b" has held 100 values, and has just left. Region "a" has room for few stubs, and for no values.
struct Stopped : small_stores::Cluster {
  static Setup full() {
    Setup setup = small("a");
    setup.store.capacity_entries = 10;
    return setup;
  }
  static Setup saving() {
    Setup setup = in_region("b");
    setup.engine.saves_store = true;
    return setup;
  }
  Stopped() {
    run(5s);
    write_values(far);
    run(5s);
    far_watermarks = far.engine->watermarks();
    wires.act(far, [](Engine& engine, Now now) { engine.leave(now); });
    run(1s);
    wires.cut(far, first);
    wires.cut(far, second);
  }
  [[nodiscard]] bool misses_region(const Node& node) const {
    return std::ranges::count(node.engine->health(wires.now(node)).problems, "region_behind",
                              &Problem::code) != 0;
  }
  /// Returns whether the region would have to resync with `node`, and so drop the values that `node` lacks.
  [[nodiscard]] bool is_outrun_by(const Node& node) const {
    return std::ranges::any_of(node.store->gc_horizons(), [&](const auto& row) {
      return row.second > crdt::find_stamp(far_watermarks, row.first);
    });
  }
  /// Lets a peer say that it has not heard of the region since `since`.
  void name_as_absent(WallMs since) {
    Wires::Stranger& peer = wires.stranger(first);
    wires.say(peer, hello_of(wires, first));
    wires.say(peer, Digest{.absent = {{"b", since}}});
    run(20s);
  }

  Node& first = wires.add(full());
  Node& second = wires.add(joining({&first}, full()));
  Node& far = wires.add(joining({&first}, saving()));
  Stamps far_watermarks;
};

TEST_CASE_METHOD(Stopped, "stopped region: it is not reported, and new members do not await it",
                 "[stopped]") {
  run(6min);
  Node& young = wires.add(joining({&first}, full()));
  wires.cut(far, young);
  run(30s);
  erase_many(young);
  run(30s);
  for (const Node* node : {&first, &second, &young}) CHECK_FALSE(misses_region(*node));
  CHECK(reserve_of(young) == 0);
}

TEST_CASE_METHOD(Stopped, "stopped region: a smaller, full region keeps its stubs for eight minutes",
                 "[stopped]") {
  for (int minute = 0; minute < 8; ++minute) {
    erase_many(first);
    run(1min);
  }
  REQUIRE(values_of(first) + values_of(second) < 100);
  for (const Node* node : {&first, &second}) {
    CHECK(reserve_of(*node) > std::size_t{1} << 19);  // More than a dead neighbour may use.
    CHECK_FALSE(is_outrun_by(*node));
  }
}

TEST_CASE_METHOD(Stopped, "stopped region: it is given up before the reserve is reported as low",
                 "[stopped]") {
  run(6min);
  for (int i = 0; i < 15; ++i) {
    erase_many(first);
    run(2s);
  }
  run(30s);
  CHECK(reserve_of(first) == 0);
  CHECK_FALSE(first.logged("three quarters"));
}

TEST_CASE_METHOD(Stopped, "stopped region: it is absent only if a peer has heard of it later", "[stopped]") {
  const WallMs left_at = wires.wall(first) - 1s;
  const bool has_run_again = GENERATE(true, false);
  run(6min);
  name_as_absent(has_run_again ? left_at + 1min : left_at);
  CHECK(misses_region(first) == has_run_again);
}

TEST_CASE_METHOD(Stopped, "stopped region: after its return, a partition counts in full again", "[stopped]") {
  run(6min);
  Node& back = wires.add(joining({&first}, saving()));
  run(10s);
  wires.cut(back, first);
  wires.cut(back, second);
  run(6min);
  for (int i = 0; i < 12; ++i) {
    erase_many(first);
    run(2s);
  }
  CHECK(misses_region(first));
  CHECK(first.logged("three quarters"));
}

}  // namespace
}  // namespace geolru::gossip
