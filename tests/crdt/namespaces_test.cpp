// tests/crdt/namespaces_test.cpp – tags that stand for a namespace are not confused with other tags.
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

constexpr Ms day{86'400'000};

void set_in(Store& store, const std::string& name) {
  EntryOptions entry;
  entry.tags.add(store.tag(name));
  store.set(name, "v", day, at(0), entry);
}

/// Erases a tag as a peer does, which sends no name.
void erase_remotely(Store& store, Tag tag, int ms) {
  deliver(store, {{tag_hash(tag), {hlc(ms), Origin{2}}, hlc(ms), 1'000, true}, {}, {}}, at(ms));
}

Strings namespaces() {
  Strings names;
  for (int i = 1; i <= 15; ++i) names.push_back("geolru:db" + std::to_string(i));
  for (int i = 0; i < 500; ++i) names.push_back("geolru.ns:function" + std::to_string(i));
  return names;
}

TEST_CASE("namespaces: a flood of other tags' erases leaves their entries alone", "[tags]") {
  Store store{{.capacity_bytes = 1 << 20, .hash_seed = 77, .stub_age_min = Ms{0}}, Origin{1}};
  for (const std::string& name : namespaces()) set_in(store, name);
  set_in(store, "ordinary");
  for (int i = 0; i < 20'000; ++i) erase_remotely(store, store.tag("user:" + std::to_string(i)), 1 + i / 100);
  REQUIRE_FALSE(store.ttl("ordinary", at(300)));  // The flood has overflowed the table of ordinary tags.
  for (const std::string& name : namespaces()) {
    CAPTURE(name);
    REQUIRE(store.ttl(name, at(300)));
    REQUIRE(store.tag_erased_at(store.tag(name)).is_zero());
  }
}

TEST_CASE("namespaces: an erase removes the entries of its own namespace and of no other", "[tags]") {
  Store store{{.capacity_bytes = 1 << 20, .hash_seed = 77}, Origin{1}};
  const Strings names = namespaces();
  for (const std::string& name : names) set_in(store, name);
  for (std::size_t i = 0; i < names.size(); i += 2) erase_remotely(store, store.tag(names[i]), 5);
  for (std::size_t i = 0; i < names.size(); ++i) {
    CAPTURE(names[i]);
    REQUIRE(store.ttl(names[i], at(5)).has_value() == (i % 2 == 1));
    REQUIRE(store.tag_erased_at(store.tag(names[i])) == (i % 2 == 0 ? hlc(5) : Hlc{}));
  }
  store.begin_from_nothing(Origin{3}, at(0));
  for (const std::string& name : names) REQUIRE(store.tag_erased_at(store.tag(name)).is_zero());
}

}  // namespace
}  // namespace geolru::crdt
