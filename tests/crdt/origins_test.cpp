#include "crdt/shard/origins.hpp"

#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

TEST_CASE(
    "origins: one that is dropped leaves how far its changes have left the ring, and its number to another",
    "[origins]") {
  Origins origins;
  const std::uint16_t number = origins.number_of(Origin{1});
  REQUIRE(origins.number_of(Origin{1}) == number);
  REQUIRE(origins.number_of(Origin{2}) != number);
  origins[number].overrun = hlc(5);
  origins[number].gc_horizon = hlc(4);
  REQUIRE(origins.dropped_overrun().is_zero());
  origins.drop(number);
  REQUIRE(origins.dropped_overrun() == hlc(5));
  REQUIRE_FALSE(origins.find(Origin{1}));
  REQUIRE(origins.number_of(Origin{3}) == number);
  REQUIRE(origins[number].overrun.is_zero());
  REQUIRE(origins[number].gc_horizon.is_zero());
  origins[number].overrun = hlc(3);
  origins.drop(number);
  REQUIRE(origins.dropped_overrun() == hlc(5));
  origins.forget_dropped();
  origins[origins.number_of(Origin{4})].overrun = hlc(3);
  origins.retire(number);  // in its time
  REQUIRE(origins.dropped_overrun().is_zero());
}

TEST_CASE("origins: what goes for room under a walk is told as missed", "[origins]") {
  Store store{one_shard(), Origin{7}};
  for (std::uint64_t i = 0; i < limits::origins_per_shard_max; ++i)
    deliver(store, erase_of(std::to_string(i), hlc(5), Origin{1'000 + i}), at(10));
  REQUIRE(deliver(store, erase_of("k", hlc(5), Origin{1}), at(10)) == Applied::refused);
  Scan scan = store.begin_scan({});
  REQUIRE(store.evict_origins([](Origin) { return RetentionPriority::stranger; }));
  REQUIRE(deliver(store, erase_of("k", hlc(5), Origin{1}), at(10)) == Applied::stubbed);
  REQUIRE(store.gc_horizons() == Stamps{{Origin::others, hlc(5)}});
  RingCursor cursor;
  REQUIRE(store.end_scan(std::move(scan), cursor) == Stamps{{Origin::others, hlc(5)}});
  REQUIRE(store.check().empty());
}

TEST_CASE("origins: the ring does not answer for dropped origins whose changes have left it", "[origins]") {
  Store store{{.capacity_bytes = 8 << 20, .shards = 1}, Origin{7}};
  ScanFilter filter;
  for (std::uint64_t i = 0; i < limits::origins_per_shard_max; ++i) {
    deliver(store, erase_of(std::to_string(i), hlc(5), Origin{1'000 + i}), at(10));
    raise_stamp(filter.watermarks, Origin{1'000 + i}, hlc(9));
  }
  scanned(store, filter, at(10));
  REQUIRE(store.stats().shards_walked == 0);
  REQUIRE(store.evict_origins([](Origin) { return RetentionPriority::stranger; }));
  scanned(store, filter, at(10));
  CHECK(store.stats().shards_walked == 1);
}

}  // namespace
}  // namespace geolru::crdt
