// lib/test_cluster.cpp – starts, partitions and settles the caches of a TestCluster; see geolru/test_cluster.hpp.
#include <geolru/test_cluster.hpp>

#include <algorithm>
#include <chrono>
#include <format>
#include <set>
#include <stdexcept>
#include <thread>
#include <utility>

#include "crdt/base/mutex.hpp"
#include "crdt/base/text.hpp"
#include "gossip/core/backoff.hpp"
#include "lib/cache_impl.hpp"
#include "lib/config/ranges.hpp"
#include "lib/inspect.hpp"
#include "lib/test_worker.hpp"

namespace geolru {

struct TestRegion {
  std::string name;
  std::unique_ptr<Cache> cache;
  std::string address;
  bool is_cut = false;
  std::unique_ptr<TestWorker> worker = nullptr;  // Null until its first use.

  [[nodiscard]] bool is_open() const { return Inspector::is_open(*cache); }
  [[nodiscard]] gossip::Loop& loop() const { return Inspector::loop(*cache); }
};

namespace {

/// The longest time without progress. It exceeds the 5 s for which a node waits before a resync.
constexpr std::chrono::seconds settle_patience{15};
constexpr gossip::Backoff settle_retry{crdt::Ms{1}, crdt::Ms{100}};
/// The save of a session competes just after the version that it replaces, and could beat a logout within the same
/// millisecond. No user logs in and out that fast, but a test does. So settling ends with this pause.
constexpr crdt::Ms settle_pause{3};

void check_test_regions(const std::vector<std::string>& regions) {
  if (regions.empty()) refuse("a TestCluster needs at least one region");
  std::set<std::string_view> seen;
  for (const std::string& region : regions) {
    if (region.empty()) refuse("a region of the TestCluster has an empty name; give each region a name");
    if (!seen.insert(region).second)
      refuse("the TestCluster has the region " + text::quote(region) + " twice; name each region once");
  }
}

void check_test_template(const Options& options) {
  const std::pair<const char*, bool> of_real_cluster[] = {{"listen", !options.listen.empty()},
                                                          {"advertise", !options.advertise.empty()},
                                                          {"seeds", !options.seeds.empty()},
                                                          {"follow", options.follow},
                                                          {"snapshot_dir", !options.snapshot_dir.empty()}};
  for (const auto& [name, is_set] : of_real_cluster) {
    if (is_set) {
      refuse(
          std::string{"Options::"} + name +
          " is set, but a TestCluster starts its own members and shares nothing with a real cluster; leave "
          "it unset, and do not take a test's options from the environment");
    }
  }
  if (options.clock) {
    refuse(
        "Options::clock is set, but the caches of a TestCluster must follow real time; use short TTLs here, "
        "or "
        "test expiry with a local cache");
  }
}

/// Returns a number that rises while writes or the chunks of large values arrive in the region.
std::uint64_t arrivals_in(const TestRegion& region) {
  std::uint64_t arrivals = 0;
  region.loop().with_engine([&](gossip::Engine& engine, gossip::Now) {
    arrivals = engine.stats().records_in + engine.stats().chunks_in;
  });
  return arrivals;
}

/// Waits until `reader` is ready, and has the writes of `writer` up to `mark`. Gives up if either is closed.
void await_writes(const TestRegion& reader, const TestRegion& writer, const crdt::Stamp& mark) {
  using Steady = std::chrono::steady_clock;
  // Only one side dials, because two links that open at the same time would be reduced to one again.
  const auto [dialled, dialler] = std::minmax({&reader, &writer});
  std::uint64_t arrivals = 0;
  Steady::time_point progressed_at = Steady::now();
  for (unsigned tries = 0; reader.is_open() && writer.is_open(); ++tries) {
    const Steady::time_point next_try = Steady::now() + settle_retry.after(tries);
    // After a long partition, the cache's own back-off would delay the next dial by seconds.
    dialler->loop().dial_now(dialled->address);
    // Unlike the other checks, wait_applied asks the writer for its watermark.
    if (reader.cache->wait_applied(Inspector::token_of(mark), settle_retry.after(tries)) &&
        reader.loop().has_received(mark) && reader.cache->health().warm)
      return;
    if (const std::uint64_t now_arrived = arrivals_in(reader); now_arrived != arrivals) {
      arrivals = now_arrived;
      progressed_at = Steady::now();
    } else if (Steady::now() - progressed_at >= settle_patience) {
      throw std::runtime_error{
          std::format("geolru: the TestCluster does not settle: {} still lacks writes of {}, and has "
                      "received none for {} s; the log of the caches may say why",
                      text::quote(reader.name), text::quote(writer.name), settle_patience.count())};
    }
    std::this_thread::sleep_until(next_try);
  }
}

}  // namespace

struct GEOLRU_HIDDEN TestCluster::Impl {
  Impl() = default;
  Impl(Impl&&) = delete;
  ~Impl() { close(); }

  [[nodiscard]] TestRegion& find(std::string_view name) {
    const auto found = std::ranges::find(regions, name, &TestRegion::name);
    if (found != regions.end()) return *found;
    std::string known;
    for (const TestRegion& region : regions) known += (known.empty() ? "" : ", ") + text::quote(region.name);
    refuse("the TestCluster has no region " + text::quote(name) + "; its regions are " + known);
  }

  /// Tells each cache which of the others it cannot reach. A link has one dialler, which holds both directions.
  void hold_links() REQUIRES(mutex) {
    for (const TestRegion& region : regions) {
      std::set<std::string> apart;
      for (const TestRegion& other : regions) {
        if (&other != &region && (region.is_cut || other.is_cut)) apart.insert(other.address);
      }
      if (region.is_open()) region.loop().hold(std::move(apart));
    }
  }

  /// Starts the worker at its first use. Until then the member serves no followers, because serving changes how
  /// a member loads.
  [[nodiscard]] TestWorker& worker_of(TestRegion& region) const REQUIRES(mutex) {
    if (region.worker) return *region.worker;
    if (is_closed || !region.is_open()) {
      throw std::runtime_error{"geolru: the TestCluster cannot start a worker in " +
                               text::quote(region.name) + ", because that region's cache is closed"};
    }
    Options options = shared_options;
    options.region = region.name;
    region.worker = std::make_unique<TestWorker>(*region.cache, region.address, std::move(options));
    return *region.worker;
  }

  /// Writes travel from a worker to its member, on to the other members, and as invalidations to their workers.
  void settle() REQUIRES(mutex) {
    synchronise_workers();
    settle_members();
    synchronise_workers();
    std::this_thread::sleep_for(settle_pause);
  }

  void synchronise_workers() REQUIRES(mutex) {
    for (const TestRegion& region : regions) {
      if (region.worker && !is_closed) region.worker->synchronise();
    }
  }

  /// A fresh tick of each writer's clock marks its earlier writes, and is no write itself. Every cut begins with
  /// a settled cluster, so no region needs to pass on the writes of one that is cut.
  void settle_members() REQUIRES(mutex) {
    const auto takes_part = [](const TestRegion& region) { return !region.is_cut && region.is_open(); };
    for (const TestRegion& writer : regions) {
      if (!takes_part(writer)) continue;
      crdt::Store& store = Inspector::store(*writer.cache);
      const crdt::Stamp mark{store.clock().tick(writer.loop().wall()), store.self()};
      for (const TestRegion& reader : regions) {
        if (&reader != &writer && takes_part(reader)) await_writes(reader, writer, mark);
      }
    }
  }

  void close() {
    {
      // The caches must not dial the ports that become free, which another test may get next.
      const crdt::Lock lock{mutex};
      is_closed = true;
      for (TestRegion& region : regions) {
        region.is_cut = true;
        if (region.worker) region.worker->stop();
      }
      hold_links();
      // Cache::close alone would spend a second on writes that cannot be delivered.
      for (const TestRegion& region : regions) {
        if (region.is_open()) region.loop().stop();
      }
    }
    for (const TestRegion& region : regions) {
      if (region.worker) region.worker->cache().close();
      region.cache->close();
    }
  }

  crdt::Mutex mutex;                         // Serialises cuts, heals, settling and the start of workers.
  bool is_closed GUARDED_BY(mutex) = false;  // Once it is set, no worker starts.
  Options shared_options;                    // The options that all caches have in common.
  std::vector<TestRegion>
      regions;  // After the constructor, only `is_cut` and `worker` change, under `mutex`.
};

TestCluster::TestCluster(const std::vector<std::string>& regions, Options options)
    : impl_{std::make_unique<Impl>()} {
  check_test_regions(regions);
  check_test_template(options);
  // If a test closes one cache, the others keep dialling its port. The name makes that port's next user refuse them.
  options.cluster = "test-" + to_hexadecimal(crdt::Origin{draw_unique()});
  options.listen = "127.0.0.1:0";
  options.insecure = options.share_port = false;
  if (!options.log) options.log = [](LogLevel, std::string_view) {};
  impl_->shared_options = options;
  for (const std::string& name : regions) {
    options.region = options.name = name;
    auto cache = std::make_unique<Cache>(options);
    options.seeds.push_back("127.0.0.1:" + std::to_string(Inspector::loop(*cache).port()));
    impl_->regions.push_back({name, std::move(cache), options.seeds.back()});
  }
  settle();
}

TestCluster::~TestCluster() = default;

Cache& TestCluster::operator[](std::string_view region) { return *impl_->find(region).cache; }

Cache& TestCluster::worker(std::string_view region) {
  TestRegion& found = impl_->find(region);
  const crdt::Lock lock{impl_->mutex};
  return impl_->worker_of(found).cache();
}

void TestCluster::cut(std::string_view region) {
  TestRegion& found = impl_->find(region);
  const crdt::Lock lock{impl_->mutex};
  impl_->settle();
  found.is_cut = true;
  impl_->hold_links();
}

void TestCluster::cut_worker(std::string_view region) {
  TestRegion& found = impl_->find(region);
  const crdt::Lock lock{impl_->mutex};
  TestWorker& started = impl_->worker_of(found);
  impl_->settle();
  if (!impl_->is_closed) started.cut();
}

void TestCluster::heal() {
  const crdt::Lock lock{impl_->mutex};
  for (TestRegion& region : impl_->regions) {
    region.is_cut = false;
    if (region.worker) region.worker->heal();
  }
  impl_->hold_links();
  impl_->settle();
}

void TestCluster::settle() {
  const crdt::Lock lock{impl_->mutex};
  impl_->settle();
}

void TestCluster::close() { impl_->close(); }

}  // namespace geolru
