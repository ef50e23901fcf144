#include "crdt/stubs/stub_table.hpp"

#include <map>
#include <set>

#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

Stub stub_at(Random& random, std::uint64_t places) {
  const Hlc stamp =
      hlc(static_cast<std::int64_t>(random.below(100'000)), static_cast<std::uint16_t>(random.below(9)));
  Stub stub{.place = Place{random.below(places) << 40},
            .stamp = stamp,
            .as_of = random.one_in(5) ? Hlc{stamp.raw - random.below(1 << 30)} : stamp,
            .ttl_ms = static_cast<std::uint32_t>(1'000 << random.below(12)),
            .origin = static_cast<std::uint16_t>(random.below(4)),
            .deleted = random.one_in(3),
            .provenance = Provenance{static_cast<std::uint8_t>(random.below(7))},
            .absence = Absence{static_cast<std::uint8_t>(random.below(5))}};
  if (random.one_in(50)) {  // as far from the others as may be
    stub.place = Place{~std::uint64_t{0}};
    stub.ttl_ms = 0xffffffff;
    stub.origin = 0xffff;
    stub.as_of = Hlc{1};
  }
  return stub;
}

std::optional<Stub> find(const StubTable& table, Place place) {
  const StubTable::Spot spot = table.locate(place);
  return spot.is_taken ? std::optional{table.at(spot)} : std::nullopt;
}

TEST_CASE("stub bucket: each field comes back as it was, whatever the widths of the others", "[stubs]") {
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    INFO("seed " << seed);
    Random random{seed};
    const auto any = [&] { return random.one_in(8) ? ~std::uint64_t{0} : random.next() >> random.below(64); };
    std::vector<Stub> stubs;
    const Arena::Owned arena{Arena::make(0)};
    StubBucket bucket{*arena, Place{}, {}, {}};
    while (stubs.size() < 6) {
      const Hlc stamp{any()};
      stubs.push_back({.place = Place{any()},
                       .stamp = stamp,
                       .as_of = Hlc{stamp.raw - std::min(stamp.raw, any())},
                       .ttl_ms = static_cast<std::uint32_t>(any()),
                       .origin = static_cast<std::uint16_t>(any()),
                       .arrived_after = CoarseMs::from_code(static_cast<std::uint8_t>(any()))});
      bucket.prepare(*arena, stubs.back());
      bucket.put(bucket.size(), stubs.back());
      std::vector<Stub> held;
      bucket.unpack(held);
      REQUIRE(held == stubs);
    }
  }
}

TEST_CASE("stub table: holds what was put, also where all tags are equal", "[stubs]") {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    INFO("seed " << seed);
    Random random{seed};
    const Arena::Owned arena{Arena::make(1 << 20)};
    StubTable table{*arena};
    std::map<Place, Stub> model;
    const std::uint64_t places = 1 + random.below(3'000);
    for (int round = 0; round < 30; ++round) {
      const bool fills = random.one_in(2);
      for (int i = 0; i < 100; ++i) {
        const Stub stub = stub_at(random, places);
        if (random.one_in(fills ? 5 : 2)) {
          const StubTable::Spot spot = table.locate(stub.place);
          REQUIRE(spot.is_taken == (model.erase(stub.place) != 0));
          if (spot.is_taken) table.erase(spot);
          continue;
        }
        table.put(table.prepare(stub), stub);
        model[stub.place] = stub;
      }
      if (random.one_in(4)) {
        const Hlc up_to = hlc(static_cast<std::int64_t>(random.below(100'000)));
        std::set<Place> gone;
        Place from{};
        do {
          from = table.sift(from, up_to, [&](const Stub& stub) {
            if (stub.stamp > up_to) return false;
            REQUIRE(gone.insert(stub.place).second);
            return true;
          });
        } while (from != Place{});
        REQUIRE(std::erase_if(model, [&](const auto& each) { return each.second.stamp <= up_to; }) ==
                gone.size());
      }
      REQUIRE(table.size() == model.size());
      REQUIRE(table.is_sound());
      for (const auto& [place, stub] : model) REQUIRE(find(table, place) == stub);
      const std::uint64_t from = random.below(places);
      const PlaceRange range{Place{from << 40},
                             Place{random.one_in(3) ? 0 : (from + 1 + random.below(places)) << 40}};
      std::map<Place, Stub> met;
      table.visit(range, [&](const Stub& stub) { REQUIRE(met.emplace(stub.place, stub).second); });
      REQUIRE(met ==
              std::map<Place, Stub>(model.lower_bound(range.from),
                                    range.end == Place{} ? model.end() : model.lower_bound(range.end)));
    }
    for (std::size_t left = table.size(); left != 0;) {
      const std::size_t bytes = table.bytes();
      left -= table.pop_bucket();
      REQUIRE(table.size() == left);
      REQUIRE(table.bytes() < bytes);
    }
    table = StubTable{*arena};
    REQUIRE(table.bytes() == 0);
  }
}

TEST_CASE("stub table: however many there are, all are found, and go again", "[stubs]") {
  Random random{7};
  const Arena::Owned arena{Arena::make(1 << 20)};
  StubTable table{*arena};
  std::set<Place> places;
  while (places.size() < 100'000) {
    const Stub stub{.place = Place{random.next()}, .stamp = hlc(1), .as_of = hlc(1)};
    places.insert(stub.place);
    table.put(table.prepare(stub), stub);
  }
  for (const Place place : places) REQUIRE(find(table, place));
  std::set<Place> met;
  table.visit({}, [&](const Stub& stub) { met.insert(stub.place); });
  REQUIRE(met == places);
  // All but a few, then those.
  for (const std::uint64_t left_of : {100, 1}) {
    const auto goes = [&](const Stub& stub) {
      return left_of == 1 || static_cast<std::uint64_t>(stub.place) % left_of != 0;
    };
    Place from{};
    do from = table.sift(from, hlc(1), goes);
    while (from != Place{});
    REQUIRE(table.size() < places.size() / 90);
  }
  REQUIRE(table.size() == 0);
  REQUIRE(table.bytes() == 0);
}

TEST_CASE("stub table: a stub takes few bytes", "[stubs]") {
  Random random{1};
  const Arena::Owned arena{Arena::make(1 << 20)};
  StubTable table{*arena};
  for (std::int64_t i = 0; i < 15'000; ++i) {
    const Hlc stamp = hlc(i, 2);
    const Stub stub{.place = Place{random.next()},
                    .stamp = stamp,
                    .as_of = stamp,
                    .ttl_ms = 600'000,
                    .origin = static_cast<std::uint16_t>(random.below(4)),
                    .absence = Absence::evicted};
    table.put(table.prepare(stub), stub);
  }
  CHECK(table.bytes() / table.size() <= 14);
  // Also the few that are left of many, once their buckets have been gone through again.
  const std::size_t most = table.size() / 20;
  const auto goes = [](const Stub& stub) { return stub.stamp.ms().time_since_epoch().count() % 20 != 0; };
  const Hlc may_go = hlc(15'000);
  for (int round = 0; round < 2; ++round) {
    for (Place from = table.sift(Place{}, may_go, goes); from != Place{};)
      from = table.sift(from, may_go, goes);
  }
  REQUIRE(table.size() == most);
  CHECK(table.bytes() / table.size() <= 18);
}

}  // namespace
}  // namespace geolru::crdt
