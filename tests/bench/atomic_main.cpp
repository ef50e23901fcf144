// tests/bench/atomic_main.cpp – compares an increment on a neighbour's key with a fetch from that neighbour.
//
// The neighbour is a second process on loopback. This node holds only a few entries, so it fetches every value,
// and the neighbour decides nearly every key. The calls alternate, and the program prints their median times.
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <geolru/cache.hpp>

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr int keys = 1'000, rounds = 5;

/// Writes the node's address to the first descriptor, and serves until the second one closes.
[[noreturn]] void run_neighbour(int address_out, int lifeline) {
  geolru::Cache cache{{.listen = "127.0.0.1:0"}};
  for (int i = 0; i < keys; ++i) cache.set("value" + std::to_string(i), "1");
  const std::string address = cache.members().front().address;
  char byte = 0;
  const bool has_served =
      ::write(address_out, address.data(), address.size()) > 0 && ::read(lifeline, &byte, 1) == 0;
  ::_exit(has_served ? 0 : 1);
}

template <typename Call>
void time_call(std::vector<double>& times_us, Call call) {
  const Clock::time_point began = Clock::now();
  if (!call()) throw std::runtime_error{"a call failed"};
  times_us.push_back(std::chrono::duration<double, std::micro>{Clock::now() - began}.count());
}

double median_of(std::vector<double> times) {
  std::ranges::sort(times);
  return times[times.size() / 2];
}

void measure(const std::string& neighbour) {
  geolru::Cache cache{
      {.capacity_entries = 4, .listen = "127.0.0.1:0", .seeds = {neighbour}, .fetch_timeout = 10s}};
  while (!cache.health().warm) std::this_thread::sleep_for(10ms);
  std::vector<double> fetches, increments, confirmations;
  for (int i = 0; i < keys * rounds; ++i) {
    const std::string number = std::to_string(i % keys);
    time_call(fetches, [&] { return cache.fetch("value" + number).has_value(); });
    time_call(increments, [&] { return static_cast<bool>(cache.increment("counter" + number, 1)); });
    time_call(confirmations, [&] { return cache.confirm(cache.set("session", "Ada")); });
  }
  const geolru::Stats stats = cache.stats();
  if (stats.fetches_found < keys * rounds * 9 / 10 || stats.decisions > keys * rounds / 10)
    throw std::runtime_error{"too many calls were answered without the neighbour"};
  std::printf(
      "{\"fetch_us\": %.1f, \"increment_us\": %.1f, \"confirmed_set_us\": %.1f, \"increment_per_fetch\": "
      "%.2f}\n",
      median_of(fetches), median_of(increments), median_of(confirmations),
      median_of(increments) / median_of(fetches));
}

}  // namespace

int main() {
  std::array<int, 2> address{}, lifeline{};
  if (::pipe(address.data()) != 0 || ::pipe(lifeline.data()) != 0) return 1;
  const pid_t neighbour = ::fork();
  if (neighbour == 0) {
    ::close(lifeline[1]);
    run_neighbour(address[1], lifeline[0]);
  }
  ::close(address[1]);
  std::array<char, 300> text{};
  if (neighbour < 0 || ::read(address[0], text.data(), text.size() - 1) <= 0) return 1;
  measure(text.data());
  ::close(lifeline[1]);
  ::waitpid(neighbour, nullptr, 0);
}
