// tests/crdt/store_update_threads_test.cpp – conditional writes race with clears and tag erases.
#include <atomic>
#include <thread>

#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

TEST_CASE("threads: a conditional write never outlives the clear of the entry that it read", "[threads]") {
  constexpr Ms ttl{60'000};
  const bool by_tag = GENERATE(false, true);
  Store store{{}, Origin{1}};
  EntryOptions entry;
  entry.tags.add(store.tag("all"));
  std::atomic<bool> is_done{false};
  std::atomic<int> updates{0};
  std::thread updater{[&] {
    while (!is_done) {
      const BlockRef held = store.get_unused("k", at(0));
      if (held && store.set_if({.entry = held.get()}, "k", "updated", ttl, at(0), entry)) ++updates;
      if (!held) std::this_thread::yield();
    }
  }};
  int survivors = 0;
  for (int round = 0; round < 300; ++round) {
    const int before = updates;
    store.set("k", "v", ttl, at(0), entry);
    while (updates == before) std::this_thread::yield();
    by_tag ? store.erase_tag(store.tag("all"), at(0)) : store.clear(at(0));
    survivors += store.ttl("k", at(0)) ? 1 : 0;
  }
  is_done = true;
  updater.join();
  CHECK(survivors == 0);
}

}  // namespace
}  // namespace geolru::crdt
