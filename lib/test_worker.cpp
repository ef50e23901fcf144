#include "lib/test_worker.hpp"

#include <chrono>
#include <format>
#include <stdexcept>
#include <thread>
#include <utility>

#include "crdt/base/text.hpp"
#include "gossip/core/backoff.hpp"
#include "lib/inspect.hpp"

namespace geolru {
namespace {

/// The longest time without progress.
constexpr std::chrono::seconds worker_patience{15};
constexpr gossip::Backoff worker_retry{crdt::Ms{1}, crdt::Ms{100}};

/// Prepares `member` for a worker, and returns the worker's options.
Options admit_worker(Cache& member, const std::string& address, Options options) {
  Inspector::loop(member).begin_serving_followers();
  options.follow = true;
  options.serve_followers = false;
  options.name = "worker";
  options.listen.clear();
  options.seeds = {address};
  options.fallback_regions.clear();
  // The member applies these lists, and a follower would warn of them.
  options.database_keys.clear();
  options.session_keys.clear();
  options.kept_keys.clear();
  return options;
}

std::uint64_t updates_from_member(Cache& cache) {
  std::uint64_t updates = 0;
  Inspector::loop(cache).with_engine(
      [&](gossip::Engine& engine, gossip::Now) { updates = engine.acknowledgements(); });
  return updates;
}

}  // namespace

TestWorker::TestWorker(Cache& member, std::string address, Options options)
    : member_{member},
      address_{std::move(address)},
      region_{options.region},
      cache_{admit_worker(member, address_, std::move(options))} {
  synchronise();
}

void TestWorker::cut() {
  is_cut_ = true;
  if (!Inspector::is_open(cache_)) return;
  Inspector::loop(cache_).hold({address_});
  await(
      [this] {
        return cache_.health().member.empty() &&
               (!Inspector::is_open(member_) || member_.health().followers == 0);
      },
      "keeps the link to its member");
  Inspector::loop(cache_).end_patience();
}

void TestWorker::heal() {
  if (std::exchange(is_cut_, false) && Inspector::is_open(cache_)) Inspector::loop(cache_).hold({});
}

/// One round trip suffices. The worker sends a call behind its earlier writes, including those that it repeats on
/// a new link, and the member sends the answer behind its earlier invalidations.
void TestWorker::synchronise() {
  if (is_cut_) return;
  await(
      [this] {
        if (!Inspector::is_open(member_)) return true;
        // After a long outage, the worker's own back-off would delay the next dial by up to a second.
        Inspector::loop(cache_).search_now();
        crdt::Store& store = Inspector::store(member_);
        const crdt::Stamp mark{store.clock().tick(Inspector::loop(member_).wall()), store.self()};
        // If the link ends during the call, wait_applied may return true without an answer.
        return cache_.health().ready && cache_.wait_applied(Inspector::token_of(mark), worker_patience) &&
               cache_.health().ready;
      },
      "gets no answer from its member");
}

void TestWorker::stop() {
  if (Inspector::is_open(cache_)) Inspector::loop(cache_).stop();
}

/// Waits until `holds` returns true, or the worker is closed. A worker makes progress while it repeats its writes.
void TestWorker::await(const std::function<bool()>& holds, std::string_view failure) {
  using Steady = std::chrono::steady_clock;
  std::uint64_t updates = 0;
  Steady::time_point progressed_at = Steady::now();
  for (unsigned tries = 0; Inspector::is_open(cache_) && !holds(); ++tries) {
    const std::uint64_t before = std::exchange(updates, updates_from_member(cache_));
    if (updates != before && !cache_.health().ready) progressed_at = Steady::now();
    if (Steady::now() - progressed_at >= worker_patience) {
      throw std::runtime_error{
          std::format("geolru: the TestCluster does not settle: the worker of {} {} for {} s; the log of the "
                      "caches may say why",
                      text::quote(region_), failure, worker_patience.count())};
    }
    std::this_thread::sleep_for(worker_retry.after(tries));
  }
}

}  // namespace geolru
