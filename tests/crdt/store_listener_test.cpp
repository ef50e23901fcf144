// tests/crdt/store_listener_test.cpp – a listener hears of the changes that reads can see, although no key is
// written.
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

using Kinds = std::vector<Change::Kind>;

struct Heard final : ChangeListener {
  Kinds kinds;
  std::size_t local = 0, values = 0;

  void on_change(const Change& change) noexcept override {
    kinds.push_back(change.kind);
    local += change.is_local ? 1 : 0;
    values += change.value != nullptr ? 1 : 0;
  }
  void on_tag_erased() noexcept override {}
};

TEST_CASE("listener: an entry with a stale period expires once, at the end of its TTL", "[watch]") {
  Heard heard;
  Store store{one_shard(), Origin{1}};
  EntryOptions entry;
  entry.stale_for = Ms{60'000};
  store.set("k", "v", Ms{2'000}, at(0), entry);
  store.listen(&heard);
  for (int ms = 0; ms < 2'000; ms += 100) store.sweep(256, at(ms));
  CHECK(heard.kinds.empty());
  store.sweep(256, at(2'000));
  CHECK(heard.kinds == Kinds{Change::Kind::expired});
  CHECK(store.get_held("k", at(2'000)));
  for (int ms = 2'000; ms < 70'000; ms += 1'000) store.sweep(256, at(ms));
  CHECK(store.stats().live == 0);
  CHECK(heard.kinds == Kinds{Change::Kind::expired});
}

TEST_CASE("listener: withheld values are reported when they are released, and not before", "[watch]") {
  Heard heard;
  Store store{{}, Origin{1}};
  const int count = GENERATE(10, 17'000);
  store.withhold_up_to(hlc(5));
  store.set("newer", "v", Ms{60'000}, at(10));
  store.listen(&heard);
  for (int i = 0; i < count; ++i) deliver(store, put_of(std::to_string(i), "v", hlc(1), Origin{2}), at(10));
  CHECK(heard.kinds.empty());
  store.withhold_up_to({});
  CHECK(heard.kinds == (count == 10 ? Kinds(10, Change::Kind::set) : Kinds{Change::Kind::many}));
  CHECK(heard.values == (count == 10 ? 10U : 0U));
  CHECK(heard.local == 0);
}

TEST_CASE("listener: a store that empties itself reports a clear that no caller made", "[watch]") {
  Heard heard;
  Store store{{}, Origin{1}};
  store.listen(&heard);
  store.begin_from_nothing(Origin{2}, at(0));
  CHECK(heard.kinds == Kinds{Change::Kind::cleared});
  CHECK(heard.local == 0);
}

}  // namespace
}  // namespace geolru::crdt
