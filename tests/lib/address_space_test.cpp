// Caches under a limit on the address space. The tests are [slow], so that they run without sanitizers, which need
// terabytes of it.
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <list>
#include <new>
#include <string>

#include <geolru/cache.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;
using namespace geolru::test;

namespace {

constexpr std::size_t mebibyte = std::size_t{1} << 20;

std::size_t mapped_bytes() {
  std::size_t pages = 0;
  std::ifstream{"/proc/self/statm"} >> pages;
  return pages * static_cast<std::size_t>(sysconf(_SC_PAGESIZE));
}

/// Runs `holds` in a child that may map `room` bytes more than this process has mapped.
template <typename Holds>
bool holds_within(std::size_t room, Holds holds) {
  std::fflush(nullptr);
  const pid_t child = fork();
  if (child == 0) {
    const rlimit limit{mapped_bytes() + room, RLIM_INFINITY};
    try {
      _exit(setrlimit(RLIMIT_AS, &limit) == 0 && holds() ? 0 : 1);
    } catch (const std::exception& error) {
      std::fprintf(stderr, "%s\n", error.what());
      _exit(2);
    }
  }
  int status = -1;
  return waitpid(child, &status, 0) == child && status == 0;
}

/// Writes twice the capacity in values of one size. Returns whether the cache is then full, in memory of its own.
bool fills(Cache& cache, std::size_t value_bytes) {
  const std::size_t capacity = cache.stats().capacity_bytes;
  const std::string value(value_bytes, 'v');
  std::string key;
  for (std::size_t i = 0; i < 2 * capacity / value_bytes; ++i)
    cache.set(key = std::to_string(value_bytes) + ":" + std::to_string(i), value);
  const Stats stats = cache.stats();
  return holds(cache, key, value) && stats.bytes > capacity / 4 * 3 &&
         stats.resident_bytes > capacity / 4 * 3;
}

template <typename Act>
bool names_the_limit(Act act) {
  try {
    act();
  } catch (const std::bad_alloc& error) {
    return std::string_view{error.what()}.find("ulimit -v") != std::string_view::npos;
  }
  return false;
}

}  // namespace

TEST_CASE("address space: a cache fills with values of changing sizes in twice its capacity",
          "[lib][limit][slow]") {
  constexpr std::size_t capacity = 130 * mebibyte;
  CHECK(holds_within(2 * capacity + 128 * mebibyte, [] {
    Cache cache{{.capacity_bytes = capacity}};
    return fills(cache, 4'000) && fills(cache, 200'000) && fills(cache, 1'000'000) && fills(cache, 17'000) &&
           fills(cache, 9'000);
  }));
}

TEST_CASE("address space: caches of several sizes coexist, and return their addresses",
          "[lib][limit][slow]") {
  CHECK(holds_within(256 * mebibyte, [] {
    std::size_t after_first = 0;
    for (int round = 0; round < 2; ++round) {
      std::list<Cache> caches;
      for (const std::size_t size : {2, 2, 2, 8, 17})
        caches.emplace_back(Options{.capacity_bytes = size * mebibyte});
      for (Cache& cache : caches) {
        if (!fills(cache, 20'000) || !fills(cache, 4'000)) return false;
      }
      caches.clear();
      if (round == 0) after_first = mapped_bytes();
    }
    return mapped_bytes() <= after_first + mebibyte;
  }));
}

TEST_CASE("address space: the error names the limit, at the start and later", "[lib][limit][slow]") {
  CHECK(holds_within(256 * mebibyte,
                     [] { return names_the_limit([] { Cache{{.capacity_bytes = 256 * mebibyte}}; }); }));
  CHECK(holds_within(256 * mebibyte, [] {
    std::list<Cache> caches;
    return names_the_limit([&] {
             for (int i = 0; i < 20; ++i) caches.emplace_back(Options{.capacity_bytes = 64 * mebibyte});
             for (Cache& cache : caches) fills(cache, 100'000);
           }) &&
           caches.size() == 20;
  }));
}
