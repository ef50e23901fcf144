#include <atomic>
#include <chrono>
#include <future>
#include <thread>

#include "tests/crdt/race.hpp"
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

constexpr Ms ttl{3'600'000};

/// One thread's share of use: whatever is read has to be what somebody wrote under that key.
bool use(Store& store, std::uint64_t seed, int steps) {
  Random random{seed};
  for (int i = 0; i < steps; ++i) {
    const WallMs now = at(i / 8);
    const std::string key = std::to_string(random.below(300));
    switch (random.below(12)) {
      case 0:
        store.erase(key, now);
        break;
      case 1:
        deliver(store, put_of(key, key + "!", hlc(i / 8), Origin{seed + 100}), now, {.relay = true});
        break;
      case 2:
        store.finish_load(store.begin_load(key, now), key, key + "!", ttl, now);
        break;
      case 3:
        store.sweep(100, now);
        break;
      case 4:
        if (random.one_in(50)) store.clear(now);
        break;
      case 5:
      case 6:
        store.set(key, key + "!", random.one_in(3) ? Ms{5} : ttl, now);
        break;
      default:
        if (const auto value = value_at(store, key, now); value && *value != key + "!") return false;
    }
  }
  return true;
}

/// What links and the loop do meanwhile.
void stream(Store& store, const std::atomic<bool>& done) {
  while (!done) {
    Scan scan = store.begin_scan({});
    std::vector<Outgoing> sent;
    while (!store.scan(scan, 500, at(0), sent)) {
    }
    RingCursor cursor;
    (void)store.end_scan(std::move(scan), cursor);
    (void)store.take_dirty();
    store.read_heads(cursor.end);
    for (std::size_t shard = 0; shard < store.shard_count(); ++shard) {
      std::size_t bytes = 1 << 20;
      (void)store.drain(shard, cursor, Changes::own_and_relayed, bytes, sent);
    }
    (void)store.gc_horizons();
    (void)store.stats();
    (void)store.fingerprint({}, {{Origin{7}, Hlc{~std::uint64_t{0}}}}, 1);
    store.new_incarnation(Origin{7});
  }
}

TEST_CASE("threads: a miss beside stubs waits for nobody who has its shard", "[store]") {
  Store store{one_shard(), Origin{1}};
  store.erase("gone", at(1));
  bool may_be_wanted = false;
  std::future<bool> misses;
  auto state = std::future_status::timeout;
  store.for_each([&](const Outgoing&) {  // in the lock of the shard
    misses = std::async(std::launch::async, [&] {
      may_be_wanted = store.may_be_wanted(store.hash("gone"), at(2));
      return !store.get("gone", at(2));
    });
    state = misses.wait_for(std::chrono::seconds{10});
  });
  REQUIRE(state == std::future_status::ready);
  REQUIRE(misses.get());
  REQUIRE(may_be_wanted);
  REQUIRE_FALSE(store.wanted(store.hash("gone"), at(2)));
  REQUIRE(store.stats().misses == 1);
  // Nobody has it: it is known to be erased.
  REQUIRE_FALSE(store.may_be_wanted(store.hash("gone"), at(2)));
}

TEST_CASE("threads: a peer that reconnects beyond the ring, beside writers, misses nothing", "[store]") {
  const StoreOptions options{.capacity_bytes = 512 * 1024, .shards = 2};
  Store store{options, Origin{7}};
  Store peer{options, Origin{8}};
  std::atomic<int> written{0};
  std::atomic<int> allowed{0};
  constexpr int rounds = 6, per_round = 2'000;
  const auto write = [&](std::uint64_t seed) {
    Random random{seed};
    for (int i = 0; (i = written++) < rounds * per_round;) {
      while (i >= allowed) std::this_thread::yield();
      // Keys fall out of use, so that no later write hides one that was missed.
      const std::string key = std::to_string(i / 3 + random.below(500));
      random.one_in(4) ? store.erase(key, at(i / 8)) : store.set(key, "v", ttl, at(i / 8));
    }
  };
  Hlc closed;
  const auto catch_up = [&] {
    const Hlc promised = store.clock().tick(at(0));
    for (const Outgoing& each : scanned(store, {.watermarks = {{store.self(), closed}}}, at(0)))
      deliver(peer, {each.meta}, each.meta.stamp.hlc.ms());
    closed = promised;
  };
  {
    const std::jthread one{write, 1}, two{write, 2};
    for (int round = 0; round < rounds; ++round) {
      allowed += per_round;
      while (written < allowed - per_round / 2) std::this_thread::yield();
      catch_up();
    }
  }
  catch_up();
  CHECK(store.stats().shards_walked >= rounds);
  const Stamps all{{store.self(), closed}};
  CHECK(peer.fingerprint({}, all, 1) == store.fingerprint({}, all, 1));
}

TEST_CASE("threads: readers see only what was written, and the totals stay exact", "[store]") {
  Store store{{.capacity_bytes = 256 * 1024,
               .capacity_entries = 150,
               .shards = 4,
               .stub_slots = 60,
               .stub_age_min = Ms{50}},
              Origin{7}};
  std::atomic<bool> done{false};
  std::atomic<int> wrong{0};
  std::thread streamer{[&] { stream(store, done); }};
  std::vector<std::thread> users;
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    users.emplace_back([&, seed] { wrong += use(store, seed, 6'000) ? 0 : 1; });
  }
  for (auto& user : users) user.join();
  done = true;
  streamer.join();
  REQUIRE(wrong == 0);

  std::size_t live = 0;
  store.for_each([&](const Outgoing& held) { live += bool{held.block}; });
  REQUIRE(store.check().empty());
  REQUIRE(store.stats().live == live);
  REQUIRE(live <= 150);
}

TEST_CASE("threads: who marks the changes after a tick has every write stamped before it", "[store]") {
  Store store{{.shards = 8}, Origin{7}};
  std::atomic<bool> done{false};
  std::thread writer{[&] {
    for (int i = 0; i < 3'000; ++i) store.set(std::to_string(i), "v", ttl, at(0));
    done = true;
  }};
  bool whole = true;
  while (!done) {
    RingCursor cursor;
    cursor.next.assign(store.shard_count(), 1);
    const Hlc tick = store.clock().tick(at(0));
    store.read_heads(cursor.end);
    std::vector<Outgoing> sent;
    for (std::size_t shard = 0; shard < store.shard_count(); ++shard) {
      std::size_t bytes = 1 << 30;
      whole = whole && store.drain(shard, cursor, Changes::own, bytes, sent) == Drained::done;
    }
    std::size_t before = 0;
    store.for_each([&](const Outgoing& slot) { before += slot.meta.stamp.hlc < tick; });
    std::size_t sent_before = 0;
    for (const Outgoing& each : sent) sent_before += each.meta.stamp.hlc < tick;
    whole = whole && sent_before == before;
  }
  writer.join();
  REQUIRE(whole);
}

TEST_CASE("threads: a write that wakes nobody is seen by the one who looks now", "[store]") {
  Store store{one_shard(), Origin{7}};
  int written = 0, missed = 0;
  bool wakes = false;
  std::uint64_t seen = 0;
  race(
      100'000, [&] { wakes = store.set(std::to_string(++written), "v", ttl, at(0)).wake; },
      [&] { seen = store.head(0, store.take_dirty() != 0); },
      [&] {
        missed += !wakes && seen != store.head(0);
        if (!wakes) store.erase("next", at(0));  // for the next write to find the mark
      });
  REQUIRE(missed == 0);
}

TEST_CASE("threads: what was cleared is not served while a life begins from nothing", "[store]") {
  Store store{one_shard(), Origin{7}};
  std::uint64_t lives = 7;
  int served = 0;
  const auto fill = [&] {
    store.set("cleared", "v", ttl, at(0));
    store.clear(at(0));
  };
  fill();
  race(
      20'000, [&] { store.begin_from_nothing(Origin{++lives}, at(0)); },
      [&] {
        for (int i = 0; i < 20; ++i) served += value_at(store, "cleared", at(0)).has_value();
      },
      fill);
  REQUIRE(served == 0);
}

TEST_CASE("threads: a clear by the old clock hides no write of a life from nothing", "[store]") {
  Store store{{.capacity_bytes = 512 * 1024, .shards = 2}, Origin{7}};
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds{1};
  // More threads than cores, so that some lose theirs between the stamp of a clear and its end.
  for (std::uint64_t incarnation = 8; std::chrono::steady_clock::now() < end; ++incarnation) {
    store.clock().lift(hlc(3'600'000));
    std::vector<std::jthread> clearing;
    for (unsigned i = 0; i < 6; ++i) {
      clearing.emplace_back([&] {
        while (store.self() != Origin{incarnation} && std::chrono::steady_clock::now() < end)
          store.clear(at(0));
      });
    }
    std::this_thread::sleep_for(Ms{2});
    store.begin_from_nothing(Origin{incarnation}, at(0));
    clearing.clear();
    for (const char* const key : {"a", "b", "c", "d"}) {
      store.set(key, "v", ttl, at(0));
      REQUIRE(value_at(store, key, at(0)) == "v");
    }
  }
}

TEST_CASE("threads: a reader finds its entries while the index is rebuilt in steps and blocks move",
          "[store]") {
  Store store{{.capacity_bytes = 32 << 20, .shards = 1}, Origin{7}};
  constexpr int count = 24'000, kept_each = 20;
  const std::string value(1'000, 'v');
  std::atomic<int> written{0}, wrong{0};
  std::jthread reader{[&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      for (int i = 0; i < written; i += kept_each)
        wrong += value_at(store, std::to_string(i), at(0)) != value;
    }
  }};
  for (; written < count; ++written) store.set(std::to_string(written), value, ttl, at(0));
  for (int i = 0; i < count; ++i) {
    if (i % kept_each != 0) store.erase(std::to_string(i), at(0));
  }
  while (store.retired_bytes() != 0) store.free_retired();
  for (int i = 0; i < 150; ++i) store.set("large" + std::to_string(i), std::string(60'000, 'l'), ttl, at(0));
  // Every slab holds a kept entry, so memory goes back only where these move.
  for (int i = 0; i < 5'000 && store.stats().resident_bytes > 24 << 20; ++i) {
    store.sweep(1'000, at(0));
    std::this_thread::sleep_for(Ms{1});
  }
  reader = {};
  CHECK(store.stats().resident_bytes <= 24 << 20);
  CHECK(wrong == 0);
  CHECK(store.check() == "");
}

}  // namespace

TEST_CASE("stats: the bytes stay within the capacity while another thread writes", "[threads]") {
  Store store{{.capacity_bytes = 4 << 20, .replicated = false}, Origin{1}};
  auto writer = std::async(std::launch::async, [&] {
    const std::string value(300'000, 'v');
    for (int i = 0; i < 1'000; ++i) store.set(std::to_string(i), value, ttl, at(0));
  });
  std::size_t most = 0;
  while (writer.wait_for(Ms{0}) != std::future_status::ready) most = std::max(most, store.stats().bytes);
  CHECK(std::max(most, store.stats().bytes) <= 4 << 20);
}

TEST_CASE("tags: a reader never finds an erased entry while rows fold into cells", "[tags][threads]") {
  Store store{{.capacity_bytes = 128 * 1024, .replicated = false}, Origin{1}};
  std::atomic<int> erased{0};
  std::atomic<bool> is_done{false};
  std::atomic<int> found{0};
  std::thread reader{[&] {
    for (int i = 0; !is_done; ++i) {
      const int last = erased;
      if (last != 0 && store.get(std::to_string(last - i % std::min(last, 400)), at(0))) ++found;
    }
  }};
  for (int i = 1; i <= 5'000; ++i) {
    const std::string name = std::to_string(i);
    EntryOptions tagged;
    tagged.tags.add(store.tag(name));
    store.set(name, "v", ttl, at(0), tagged);
    store.erase_tag(store.tag(name), at(0));
    erased = i;
  }
  is_done = true;
  reader.join();
  CHECK(found == 0);
}

}  // namespace geolru::crdt
