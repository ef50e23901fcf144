#include <string>
#include <vector>

#include "crdt/key_rules.hpp"
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

TEST_CASE("key lists: the filter passes every listed key, and few others", "[key_rules]") {
  const std::vector<std::string> prefixes{"r:", "row:", "session:", "a prefix of more than a word:"};
  for (std::size_t first = 0; first < prefixes.size(); ++first) {
    KeyRules rules;
    for (std::size_t i = first; i < prefixes.size(); ++i) REQUIRE(rules.add(prefixes[i], KeyRule::session));
    for (std::size_t i = first; i < prefixes.size(); ++i) {
      for (std::size_t more = 0; more < 10; ++more)
        REQUIRE(rules.of(prefixes[i] + std::string(more, 'x')) == KeyRule::session);
    }
    int passed = 0;
    for (int i = 0; i < 1'000; ++i) passed += rules.may_match(std::to_string(i) + ":unlisted") ? 1 : 0;
    REQUIRE(passed < 100);
  }
}

TEST_CASE("key lists: a shorter prefix leaves many earlier ones in the filter", "[key_rules]") {
  KeyRules rules;
  for (int i = 100'000; i >= 0; --i) rules.add(std::to_string(i) + ":", KeyRule::none);
  for (int i = 0; i <= 100'000; i += 997) REQUIRE(rules.keeps(std::to_string(i) + ":session"));
  CHECK_FALSE(rules.keeps("100001:session"));
}

TEST_CASE("key lists: an arriving kept value displaces entries that are read here", "[key_rules]") {
  StoreOptions options{.capacity_entries = 10, .shards = 1};
  options.key_rules.add("session", KeyRule::none);
  Store store{options, Origin{1}};
  for (int i = 0; i < 10; ++i) {
    store.set(std::to_string(i), "v", Ms{60'000}, at(0));
    REQUIRE(store.get(std::to_string(i), at(0)));
  }
  for (const char* key : {"page", "session"}) deliver(store, put_of(key, "v", hlc(1), Origin{2}), at(1));
  CHECK_FALSE(store.get("page", at(1)));
  CHECK(store.get("session", at(1)));
}

// Seed 497757065.
TEST_CASE("key lists: a restart does not prolong the short life of a row", "[key_rules]") {
  StoreOptions options = one_shard();
  options.key_rules.add("row", KeyRule::database);
  Store store{options, Origin{1}};
  store.erase("row", at(0));
  store.withhold_up_to(hlc(1'500));
  CHECK(store.set("row", "old", Ms{60'000}, at(2'000)).expires == at(3'000));
  store.withhold_up_to({});
  CHECK(store.set("row", "old", Ms{60'000}, at(2'500)).expires == at(3'000));
  CHECK(store.set("row", "new", Ms{60'000}, at(5'000)).expires == at(65'000));
}

}  // namespace
}  // namespace geolru::crdt
