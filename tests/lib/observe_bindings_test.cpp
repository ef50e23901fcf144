// tests/lib/observe_bindings_test.cpp – update, scan and watch, through a TypedCache and through <geolru.h>.
#include <map>
#include <mutex>

#include <geolru/typed.hpp>

#include "tests/lib/c_support.hpp"
#include "tests/lib/support.hpp"

using namespace geolru;
using namespace geolru::test;

namespace {

/// Collects what a listener says on its thread.
class Transcript {
 public:
  void add(const std::string& line) {
    const std::lock_guard lock{mutex_};
    text_ += line + ';';
  }

  /// Waits until the text is as long as `expected`, and compares the two.
  void check(const std::string& expected) {
    eventually([&] { return text().size() >= expected.size(); });
    CHECK(text() == expected);
  }

 private:
  std::string text() {
    const std::lock_guard lock{mutex_};
    return text_;
  }

  std::mutex mutex_;
  std::string text_;
};

}  // namespace

TEST_CASE("typed: update and scan work on values and keys without the prefix", "[lib]") {
  Cache cache;
  TypedCache<int> counts{cache, "count:"};
  const auto increment = [](std::optional<int> count) { return count.value_or(0) + 1; };
  cache.set("count:b", "not an int");
  cache.set("other", "");
  for (const char* key : {"a", "a", "b"}) CHECK(counts.update(key, increment));
  CHECK_FALSE(counts.update("c", [](std::optional<int>) { return std::nullopt; }));

  const auto listed = [&](std::string_view prefix) {
    std::map<std::string, int> all;
    for (Cursor cursor; !cursor.done();) {
      for (const Found& found : counts.scan(cursor, 10, prefix))
        all[found.key] = counts.get(found.key).value();
    }
    return all;
  };
  CHECK(listed("") == std::map<std::string, int>{{"a", 2}, {"b", 1}});
  CHECK(listed("b") == std::map<std::string, int>{{"b", 1}});
}

TEST_CASE("typed: a watch gets decoded values of its own keys", "[lib]") {
  Transcript seen;
  Cache cache;
  const Subscription subscription =
      TypedCache<int>{cache, "n:"}.watch({"a"}, [&](const TypedEvent<int>& event) {
        seen.add(event.key + '=' + (event.value ? std::to_string(*event.value) : "none"));
      });
  TypedCache<int> numbers{cache, "n:"};
  numbers.set("b", 1);
  cache.set("a", "1234");
  numbers.set("ab", 2);
  cache.set("n:ab", "x");
  cache.clear();
  seen.check("ab=2;ab=none;=none;");
}

TEST_CASE("C: update changes a value, and scan lists it", "[lib]") {
  const c::Timed timed;
  const geolru_updater append = [](void*, const geolru_bytes* current,
                                   geolru_result* result) -> geolru_status {
    const std::string held = current != nullptr ? std::string{current->data, current->size} : "new";
    if (held.size() > 4) return GEOLRU_MISS;
    return geolru_result_set(result, (held + '+').data(), held.size() + 1, nullptr);
  };
  const auto options = c::entry_options("ttl", "10s");
  REQUIRE(geolru_entry_options_keep_ttl(options.get(), true) == GEOLRU_OK);
  for (const geolru_status expected : {GEOLRU_OK, GEOLRU_OK, GEOLRU_MISS}) {
    CHECK(geolru_update(timed.cache.get(), "k\0y", 3, append, nullptr, options.get(), nullptr) == expected);
    timed.advance(1'000);
  }
  REQUIRE(geolru_set(timed.cache.get(), "other", 5, "", 0, 0, nullptr) == GEOLRU_OK);

  std::vector<std::tuple<std::string, size_t, int64_t>> all;
  uint64_t cursor = 0;
  do {
    geolru_listing* listing = nullptr;
    REQUIRE(geolru_scan(timed.cache.get(), &cursor, 1, "k", 1, &listing) == GEOLRU_OK);
    for (const geolru_found& found : std::span{listing->items, listing->count})
      all.emplace_back(std::string{found.key, found.key_size}, found.value_size, found.ttl_ms);
    geolru_listing_free(listing);
  } while (cursor != 0);
  CHECK(all == decltype(all){{std::string{"k\0y", 3}, 5, 7'000}});
}

TEST_CASE("C: a listener gets events, and its subscription may outlive the cache", "[lib]") {
  Transcript seen;
  auto cache = c::open();
  const geolru_listener note = [](void* out, const geolru_event* event) {
    const std::string key = event->key != nullptr ? std::string{event->key, event->key_size} : "(none)";
    static_cast<Transcript*>(out)->add(std::to_string(event->kind) + ' ' + key + ' ' +
                                       c::text_of(event->value) + ' ' + std::to_string(event->key_hash));
  };
  geolru_subscription* subscription = nullptr;
  uint64_t hash = 0;
  REQUIRE(geolru_watch(cache.get(), "k", 1, note, &seen, &subscription) == GEOLRU_OK);
  REQUIRE(geolru_hash(cache.get(), "key", 3, &hash) == GEOLRU_OK);
  geolru_set(cache.get(), "other", 5, "v", 1, 0, nullptr);
  geolru_set(cache.get(), "key", 3, "v", 1, 0, nullptr);
  geolru_erase(cache.get(), "key", 3, nullptr);
  geolru_clear(cache.get(), nullptr);
  seen.check("0 key v " + std::to_string(hash) + ";1 key (miss) " + std::to_string(hash) +
             ";4 (none) (miss) 0;");
  cache.reset();
  geolru_subscription_free(subscription);
}
