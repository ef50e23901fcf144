#include "crdt/eviction/owners.hpp"

#include <algorithm>
#include <cmath>
#include <map>

#include "crdt/store/store.hpp"
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

constexpr std::uint64_t keys = 40'000;

KeyHash hash_of(std::uint64_t key) { return KeyHash{key * 0x9e3779b97f4a7c15 + 1}; }

std::vector<Owners::Member> members(std::uint64_t count, std::uint64_t weight = 1) {
  std::vector<Owners::Member> all;
  for (std::uint64_t i = 1; i <= count; ++i) all.push_back({Origin{i * 0x1234567}, weight});
  return all;
}

/// The first keeper of each key.
std::vector<Origin> first_keepers(const std::vector<Owners::Member>& all) {
  const Owners owners{all, all.front().origin, 1};
  std::vector<Origin> first;
  for (std::uint64_t key = 0; key < keys; ++key) first.push_back(owners.ranked(hash_of(key), 1).front());
  return first;
}

TEST_CASE("keepers: members agree on who keeps a key, and as many keep it as there are to be copies",
          "[store]") {
  for (const std::uint64_t weight : {1, 3}) {
    auto all = members(7);
    for (std::size_t i = 0; i < all.size(); i += 2) all[i].weight = weight;
    for (const std::size_t copies : {1, 2, 3}) {
      INFO(weight << " times the weight, " << copies << " copies");
      std::map<Origin, Owners> views;
      for (const auto& [origin, its, identity, zone] : all)
        views.emplace(origin, Owners{all, origin, copies});
      for (std::uint64_t key = 0; key < 4'000; ++key) {
        const auto ranked = views.begin()->second.ranked(hash_of(key), copies);
        REQUIRE(ranked.size() == copies);
        for (const auto& [origin, view] : views)
          REQUIRE(view.owns(hash_of(key)) == (std::ranges::find(ranked, origin) != ranked.end()));
      }
    }
  }
}

TEST_CASE("keepers: each member keeps its share, in proportion to its weight", "[store]") {
  auto all = members(10);
  for (std::size_t i = 0; i < 5; ++i) all[i].weight = 4;
  std::map<Origin, std::uint64_t> counts;
  for (const Origin origin : first_keepers(all)) ++counts[origin];
  for (const auto& [origin, weight, identity, zone] : all) {
    const double share = static_cast<double>(counts[origin]) / keys;
    REQUIRE(std::abs(share - static_cast<double>(weight) / 25) < 0.008);
  }
}

TEST_CASE("keepers: one that joins or goes moves its share and no other", "[store]") {
  const auto seven = members(7);
  const auto eight = members(8);
  const auto before = first_keepers(seven);
  const auto after = first_keepers(eight);
  const Owners with_it{eight, eight.front().origin, 1};
  std::uint64_t moved = 0;
  for (std::uint64_t key = 0; key < keys; ++key) {
    if (before[key] == after[key]) continue;
    ++moved;
    REQUIRE(after[key] == eight.back().origin);
    // The one that kept it before is next in rank, and is asked next.
    REQUIRE(with_it.ranked(hash_of(key), 2).back() == before[key]);
  }
  REQUIRE(std::abs(static_cast<double>(moved) / keys - 1.0 / 8) < 0.02);
}

/// A store of few entries that shares its keys with one other member.
struct Sharing {
  static constexpr Origin self{7}, other{8};

  Store store{{.capacity_entries = 10, .shards = 1}, self};
  Owners owners{{{self, 1}, {other, 1}}, self, 1};
  int count = 0;

  Sharing() { store.share_keys(std::make_shared<const Owners>(owners)); }
  /// The next key that this member keeps, or does not keep.
  std::string key(bool is_kept) {
    for (;; ++count) {
      const std::string name = "k" + std::to_string(count);
      if (owners.owns(store.hash(name)) == is_kept) return ++count, name;
    }
  }
  std::vector<std::string> some(int number, bool are_kept) {
    std::vector<std::string> names;
    for (int i = 0; i < number; ++i) names.push_back(key(are_kept));
    return names;
  }
  void arrives(const std::string& key) { deliver(store, put_of(key, "r", hlc(1), other), at(1)); }
  std::size_t held(const std::vector<std::string>& names) {
    return static_cast<std::size_t>(std::ranges::count_if(
        names, [&](const std::string& name) { return store.ttl(name, at(1)).has_value(); }));
  }
};

TEST_CASE_METHOD(Sharing, "keepers: while there is room all is held", "[store]") {
  const auto mine = some(5, true), others = some(5, false);
  for (const auto& name : mine) arrives(name);
  for (const auto& name : others) arrives(name);
  REQUIRE(held(mine) + held(others) == 10);
}

TEST_CASE_METHOD(Sharing,
                 "keepers: a full member makes room for what it keeps, and for nothing else that arrives",
                 "[store]") {
  const auto mine = some(10, true), more = some(5, true), others = some(5, false);
  for (const auto& name : mine) arrives(name);
  for (const auto& name : others) arrives(name);
  REQUIRE(held(mine) == 10);
  REQUIRE(store.stats().turned_away == 5);
  for (const auto& name : others) REQUIRE(store.wanted(store.hash(name), at(1)));
  for (const auto& name : more) arrives(name);
  REQUIRE(held(more) == 5);
  REQUIRE(held(mine) == 5);
}

TEST_CASE_METHOD(Sharing, "keepers: what others keep and nobody read here goes first", "[store]") {
  const auto mine = some(5, true), others = some(5, false), more = some(5, true);
  for (const auto& name : mine) arrives(name);
  for (const auto& name : others) arrives(name);  // newer, but kept elsewhere
  REQUIRE(value_at(store, others.front(), at(1)));
  for (const auto& name : more) arrives(name);
  REQUIRE(held(more) == 5);
  REQUIRE(held(mine) == 4);
  REQUIRE(held(others) == 1);
  REQUIRE(store.ttl(others.front(), at(1)));
}

TEST_CASE_METHOD(Sharing, "keepers: a value that is given to a neighbour counts as used", "[store]") {
  const auto mine = some(10, true), more = some(9, true);
  for (const auto& name : mine) arrives(name);
  const auto given = store.give(store.hash(mine.front()), at(1));
  REQUIRE(given);
  REQUIRE(given->block->value() == "r");
  for (const auto& name : more) arrives(name);
  REQUIRE(store.ttl(mine.front(), at(1)));
  REQUIRE_FALSE(store.give(store.hash(mine.back()), at(1)));
}

TEST_CASE_METHOD(Sharing, "keepers: a copy has to be read twice to be worth as much as what is kept",
                 "[store]") {
  const auto mine = some(10, true), more = some(2, true), others = some(2, false);
  for (const auto& name : mine) arrives(name);
  for (const auto& name : others) {
    const Write write = put_of(name, "r", hlc(1), other);
    deliver(store, write, at(1));
    REQUIRE(store.revive(write.incoming(), {.is_missed = true}, at(1)) == Applied::stored);
    if (name == others.front()) REQUIRE(value_at(store, name, at(1)));
  }
  for (const auto& name : more) arrives(name);
  REQUIRE(store.ttl(others.front(), at(1)));
  REQUIRE_FALSE(store.ttl(others.back(), at(1)));
}

TEST_CASE_METHOD(Sharing, "keepers: who had a value fetched has not read it a second time by taking it",
                 "[store]") {
  const auto mine = some(10, true), more = some(1, true);
  for (const auto& name : mine) arrives(name);
  const std::string copy = key(false);
  const Write write = put_of(copy, "r", hlc(1), other);
  deliver(store, write, at(1));
  REQUIRE(store.revive(write.incoming(), {.is_missed = true}, at(1)) == Applied::stored);
  for (int i = 0; i < 2; ++i) REQUIRE(store.get_unused(copy, at(1))->value() == "r");
  REQUIRE_FALSE(store.get_unused("nothing", at(1)));
  arrives(more.front());
  REQUIRE_FALSE(store.ttl(copy, at(1)));
}

TEST_CASE("keepers: zones take turns, and leave the first keeper and the order of the others alone",
          "[store]") {
  const std::string zones = GENERATE("112233", "111223", "111112", "11002", "1111");
  const std::size_t copies = GENERATE(1, 2, 3, 4);
  CAPTURE(zones, copies);
  auto all = members(zones.size());
  for (std::size_t i = 0; i < all.size(); i += 3) all[i].weight = 2;
  const Owners plain{all, all.front().origin, copies};
  std::map<Origin, Owners> views;
  std::map<Origin, char> zone_of;
  for (std::size_t i = 0; i < all.size(); ++i) all[i].zone = (zone_of[all[i].origin] = zones[i]) - '0';
  for (const Owners::Member& member : all) views.emplace(member.origin, Owners{all, member.origin, copies});
  for (std::uint64_t key = 0; key < 300; ++key) {
    const std::vector<Origin> by_rank = plain.ranked(hash_of(key), all.size());
    std::map<Origin, int> turn;
    std::map<char, int> taken;
    for (const Origin origin : by_rank) turn[origin] = zone_of[origin] == '0' ? 0 : taken[zone_of[origin]]++;
    std::vector<Origin> expected = by_rank;
    std::ranges::stable_sort(expected, {}, [&](Origin origin) { return turn[origin]; });
    expected.resize(copies);
    for (const Origin origin : by_rank) {
      const bool is_owner = std::ranges::count(std::span{expected}.first(copies), origin) != 0;
      REQUIRE(views.at(origin).owns(hash_of(key)) == is_owner);
      if (!is_owner) expected.push_back(origin);
    }
    REQUIRE(views.begin()->second.ranked(hash_of(key), all.size()) == expected);
  }
}

TEST_CASE_METHOD(Sharing, "keepers: a key of which nothing is known is wanted only where keys are shared",
                 "[store]") {
  const KeyHash hash = store.hash("nothing");
  REQUIRE(store.wanted(hash, at(1)) == Version{});
  REQUIRE(store.may_be_wanted(hash, at(1)));
  store.share_keys(nullptr);
  REQUIRE_FALSE(store.wanted(hash, at(1)));
  REQUIRE_FALSE(store.may_be_wanted(hash, at(1)));
}

}  // namespace
}  // namespace geolru::crdt
