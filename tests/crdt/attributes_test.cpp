// tests/crdt/attributes_test.cpp – the encoding of attributes, and stale and absent entries.
#include "crdt/attributes.hpp"

#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::crdt;
using namespace std::string_literals;

namespace {

constexpr Ms attributes_ttl_max{60'000};

Store store_for_attributes() {
  return Store{{.max_ttl = attributes_ttl_max, .retained_for = attributes_ttl_max, .shards = 1}, Origin{1}};
}

std::optional<Loaded> load_now(Store& store, std::string_view value, Ms ttl, WallMs wall,
                               const EntryOptions& entry) {
  return store.finish_load(store.begin_load("k", wall), "k", value, ttl, wall, entry);
}

}  // namespace

TEST_CASE("attributes: the encoding is fixed, and reads back", "[attributes]") {
  EntryOptions entry{.refresh_after = Ms{0x100}, .stale_for = Ms{5}};
  entry.tags.add(Tag{0xa1a2a3a4a5});
  entry.tags.add(Tag{7});
  entry.tags.add(Tag{7});
  const EntryPlan plan{entry, Ms{1}, Ms{0x300}, attributes_ttl_max};
  CHECK(plan.attributes() == "\x32\1\1\0\0\1\3\0\0\7\0\0\0\0\xa5\xa4\xa3\xa2\xa1"s);
  CHECK(plan.ttl() == Ms{0x306});
  const Attributes read{plan.attributes()};
  CHECK(read.tags() == entry.tags);
  CHECK(read.refresh_after() == Ms{0x101});
  CHECK(read.fresh_for() == Ms{0x301});
  CHECK_FALSE(read.is_absent());
}

TEST_CASE("attributes: only the canonical encoding is valid", "[attributes]") {
  CHECK(are_valid_attributes("", 3));
  CHECK(are_valid_attributes("\x40", 0));
  CHECK(are_valid_attributes("\2aaaaabbbbb", 3));
  CHECK_FALSE(are_valid_attributes("\x40", 1));  // An absent key has no value.
  CHECK_FALSE(are_valid_attributes("\0"s, 3));   // No attribute is present.
  CHECK(are_valid_attributes("\xc1xxxxx", 0));   // An emptied hash.
  CHECK_FALSE(are_valid_attributes("\xc1xxxxx", 1));
  CHECK_FALSE(are_valid_attributes("\1aaaa", 3));        // Too short.
  CHECK_FALSE(are_valid_attributes("\1aaaaaa", 3));      // Too long.
  CHECK_FALSE(are_valid_attributes("\2bbbbbaaaaa", 3));  // Out of order.
  CHECK_FALSE(are_valid_attributes("\2aaaaaaaaaa", 3));
  std::string nine = "\x09";
  for (char tag = 'a'; tag < 'j'; ++tag) nine.append(Attributes::tag_bytes, tag);
  CHECK_FALSE(are_valid_attributes(nine, 3));
}

TEST_CASE("attributes: options without effect leave an entry without attributes", "[attributes]") {
  CHECK(EntryPlan({}, Ms{0}, Ms{10}, attributes_ttl_max).attributes().empty());
  CHECK(EntryPlan({.refresh_after = Ms{10}}, Ms{0}, Ms{10}, attributes_ttl_max).attributes().empty());
  CHECK(EntryPlan({.refresh_after = Ms::max()}, Ms{7}, Ms{10}, attributes_ttl_max).attributes().empty());
}

TEST_CASE("attributes: a stale entry misses, and is held until its stale period ends", "[attributes]") {
  Store store = store_for_attributes();
  REQUIRE(load_now(store, "v", Ms{1'000}, at(0), {.refresh_after = Ms{400}, .stale_for = Ms{5'000}}));
  CHECK(store.get("k", at(0))->refresh_at() == at(400));
  CHECK(store.ttl("k", at(999)) == Ms{1});
  CHECK(value_at(store, "k", at(999)) == "v");

  CHECK_FALSE(store.get("k", at(1'000)));
  CHECK_FALSE(store.get_unused("k", at(1'000)));
  CHECK_FALSE(store.ttl("k", at(1'000)));
  CHECK(store.explain("k", at(1'000)).state == Explanation::State::expired);
  CHECK(std::holds_alternative<Load>(store.find_or_begin_load("k", {}, at(1'000))));
  store.sweep(1'000, at(5'999));
  CHECK(store.give(store.hash("k"), at(5'999)));
  REQUIRE(store.get_held("k", at(5'999)));
  CHECK_FALSE(store.get_held("k", at(6'000)));
}

TEST_CASE("attributes: an erase, a clear and a tag erase each end the stale period", "[attributes]") {
  for (int how = 0; how < 3; ++how) {
    Store store = store_for_attributes();
    EntryOptions entry{.stale_for = Ms{5'000}};
    entry.tags.add(Tag{1});
    REQUIRE(load_now(store, "v", Ms{1'000}, at(0), entry));
    REQUIRE(store.get_held("k", at(2'000)));
    if (how == 0) store.erase("k", at(2'000));
    if (how == 1) store.clear(at(2'000));
    if (how == 2) store.erase_tag(Tag{1}, at(2'000));
    CHECK_FALSE(store.get_held("k", at(2'000)));
  }
}

TEST_CASE("attributes: the TTL is shortened so that the stale period fits max_ttl", "[attributes]") {
  Store store = store_for_attributes();
  const auto loaded = load_now(store, "v", Ms{50'000}, at(0), {.stale_for = Ms{20'000}});
  REQUIRE(loaded);
  CHECK(loaded->block->expires() == loaded->block->as_of().ms() + attributes_ttl_max);
  CHECK(loaded->block->fresh_until() == loaded->block->expires() - Ms{20'000});
}

TEST_CASE("attributes: a load that is cut to max_drift has no stale period and no long absence",
          "[attributes]") {
  for (const bool is_absent : {false, true}) {
    Store store = store_for_attributes();
    store.erase("k", at(0));
    REQUIRE(load_now(store, "", Ms{100 + 9'000 * is_absent}, at(1),
                     {.stale_for = Ms{5'000}, .is_absent = is_absent}));
    const WallMs end = is_absent ? at(500) : at(101);
    CHECK(store.get_held("k", end - Ms{1}));
    CHECK_FALSE(store.get_held("k", end));
  }
}

TEST_CASE("attributes: a key that is known to be absent misses and answers loads until a write",
          "[attributes]") {
  Store store = store_for_attributes();
  REQUIRE(load_now(store, "", Ms{1'000}, at(0), {.is_absent = true}));
  CHECK_FALSE(store.get("k", at(1)));
  CHECK_FALSE(store.ttl("k", at(1)));
  CHECK_FALSE(store.wanted(store.hash("k"), at(1)));
  CHECK(store.explain("k", at(1)).state == Explanation::State::known_absent);
  CHECK(std::get<BlockRef>(store.find_or_begin_load("k", "", at(1)))->is_absent());
  store.set("k", "", Ms{1'000}, at(2));
  CHECK(value_at(store, "k", at(2)) == "");
}

TEST_CASE("attributes: a load that finds nothing ends the value, unless a write overtakes it",
          "[attributes]") {
  Store store = store_for_attributes();
  store.set("k", "old", attributes_ttl_max, at(0));
  Load overtaken = store.begin_load("k", at(2'000));
  store.set("k", "new", attributes_ttl_max, at(2'001));
  CHECK_FALSE(store.finish_load_empty(std::move(overtaken), "k", at(2'002)));
  CHECK(value_at(store, "k", at(2'002)) == "new");

  CHECK(store.finish_load_empty(store.begin_load("k", at(5'000)), "k", at(5'100)));
  CHECK_FALSE(store.get_held("k", at(5'100)));
  // Another node wrote while the load ran. Its write arrives late, and wins.
  deliver(store, put_of("k", "later", hlc(5'001), Origin{2}, attributes_ttl_max), at(5'200));
  CHECK(value_at(store, "k", at(5'200)) == "later");
}

TEST_CASE("attributes: a block keeps them when it is moved", "[attributes]") {
  const Arena::Owned arena{Arena::make(std::size_t{64} << 20)};
  const BlockRef block{Block::make(*arena, "k", "v", true, "\1aaaaa")};
  const BlockRef moved{block->make_moved(*arena)};
  REQUIRE(moved);
  CHECK(moved->attributes().bytes() == "\1aaaaa");
  CHECK(moved->content() == "kv");
}
