// What a cache takes from its process: descriptors and threads.
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <latch>
#include <list>
#include <string>
#include <system_error>

#include <geolru/cache.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;
using namespace geolru::test;

namespace {

constexpr std::size_t small_capacity = std::size_t{1} << 20;

std::ptrdiff_t entries_of(const char* folder) {
  return std::distance(std::filesystem::directory_iterator{folder}, {});
}

/// Writes entries that expire at once, and waits for their memory to be freed without touching them.
bool frees_expired_entries(Cache& cache) {
  for (int i = 0; i < 100; ++i) cache.set(std::to_string(i), std::string(1'000, 'v'), {.ttl = 1ms});
  return eventually([&] { return cache.stats().entries == 0 && cache.stats().bytes < 50'000; });
}

}  // namespace

TEST_CASE("local: caches take no descriptor and share one thread, which ends with the last", "[lib][local]") {
  std::thread{[] {}}.join();  // ThreadSanitizer starts a thread of its own with the first.
  const auto descriptors = entries_of("/proc/self/fd");
  const auto threads = entries_of("/proc/self/task");
  std::atomic<int> lines{0};
  std::list<Cache> caches;
  for (int i = 0; i < 50; ++i) {
    caches.emplace_back(
        Options{.capacity_bytes = small_capacity, .log = [&](LogLevel, std::string_view) { ++lines; }});
  }
  CHECK(eventually([&] { return lines == 50; }));
  CHECK(entries_of("/proc/self/fd") <= descriptors);
  CHECK(eventually([&] { return entries_of("/proc/self/task") <= threads + 1; }));
  CHECK(caches.front().members().size() == 1);
  caches.clear();
  CHECK(eventually([&] { return entries_of("/proc/self/task") <= threads; }));
}

TEST_CASE("local: expired entries are freed while another cache's log is blocked", "[lib][local]") {
  std::latch entered{1};
  std::latch released{1};
  const Cache blocked{{.capacity_bytes = small_capacity, .log = [&](LogLevel, std::string_view) {
                         entered.count_down();
                         released.wait();
                       }}};
  entered.wait();
  Cache cache{{.capacity_bytes = small_capacity}};
  CHECK(frees_expired_entries(cache));
  released.count_down();
}

TEST_CASE("local: threads create and destroy caches at the same time", "[lib][local]") {
  std::atomic<int> served{0};
  std::list<std::jthread> threads;
  for (int t = 0; t < 4; ++t) {
    threads.emplace_back([&] {
      for (int i = 0; i < 50; ++i) {
        Cache cache{{.capacity_bytes = small_capacity, .log = [](LogLevel, std::string_view) {}}};
        cache.set("k", "v");
        served += holds(cache, "k", "v") ? 1 : 0;
      }
    });
  }
  threads.clear();
  CHECK(served == 200);
}

// The tests that fork are [slow], so that they run without sanitizers.

TEST_CASE("local: a forked child frees the expired entries of its own caches", "[lib][local][fork][slow]") {
  Cache parents{{.capacity_bytes = small_capacity}};
  const pid_t child = fork();
  if (child == 0) {
    bool frees = false;
    {
      Cache own{{.capacity_bytes = small_capacity}};
      frees = frees_expired_entries(own);
    }
    _exit(frees ? 0 : 1);
  }
  CHECK(frees_expired_entries(parents));
  int status = -1;
  REQUIRE(waitpid(child, &status, 0) == child);
  CHECK(status == 0);
}

// libuv can abort only in the first loop of a process, so the next test runs this one in a new process.
TEST_CASE("descriptors: helper", "[.]") {
  const char* const wanted = std::getenv("GEOLRU_TEST_FREE_DESCRIPTORS");  // NOLINT(concurrency-mt-unsafe)
  if (wanted == nullptr) return;
  const rlimit few{64, 64};
  REQUIRE(setrlimit(RLIMIT_NOFILE, &few) == 0);
  std::list<int> taken;
  for (int fd = 0; (fd = open("/dev/null", O_RDONLY)) >= 0;) taken.push_back(fd);
  for (int i = std::stoi(wanted); i > 0; --i, taken.pop_back()) close(taken.back());
  CHECK_NOTHROW(Cache{{.capacity_bytes = small_capacity}});
  CHECK_THROWS_AS((Cache{{.capacity_bytes = small_capacity, .listen = "127.0.0.1:0"}}), std::system_error);
}

TEST_CASE("descriptors: with few left, a local cache starts and one with peers throws", "[lib][fork][slow]") {
  const std::string program = std::filesystem::read_symlink("/proc/self/exe");
  for (int free = 0; free <= 5; ++free) {
    const std::string command = "GEOLRU_TEST_FREE_DESCRIPTORS=" + std::to_string(free) + " '" + program +
                                "' 'descriptors: helper' >/dev/null";
    CAPTURE(free);
    CHECK(std::system(command.c_str()) == 0);  // NOLINT(concurrency-mt-unsafe, cert-env33-c)
  }
}
