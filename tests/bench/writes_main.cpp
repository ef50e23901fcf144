// tests/bench/writes_main.cpp – measures `update` on two threads, and new keys beside a neighbour that keeps up.
// It uses only the interface of version 0.2, so that it can be linked with a release for a comparison.
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <stdexcept>
#include <string>
#include <thread>

#include <geolru/cache.hpp>

namespace {

using namespace std::chrono_literals;

geolru::Options node_options() { return {.capacity_bytes = 32 << 20, .listen = "127.0.0.1:0"}; }

double cpu_nanoseconds() { return 1e9 * static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

void measure_updates() {
  constexpr int calls_each = 1'000'000, keys_each = 1'000;
  geolru::Cache cache{node_options()};
  const auto update_own_keys = [&](const std::string& prefix) {
    for (int i = 0; i < calls_each; ++i) {
      cache.update(prefix + std::to_string(i % keys_each), [](std::optional<std::string_view> held) {
        return std::optional<std::string>{held.value_or("first")};
      });
    }
  };
  const auto began = std::chrono::steady_clock::now();
  std::thread other{update_own_keys, "a"};
  update_own_keys("b");
  other.join();
  const std::chrono::duration<double, std::micro> took = std::chrono::steady_clock::now() - began;
  std::printf("update on two threads: %.2f M/s\n", 2 * calls_each / took.count());
}

// The first keys fill both nodes with entries and stubs, and are not measured.
constexpr int keys_before = 2'500'000, keys_measured = 1'000'000, keys_between_pauses = 1'000;
/// A steady 200,000 keys a second, which the receiver can follow.
constexpr auto pause_interval = 5ms;

/// Joins the address that arrives on `channel`, and measures between the next two bytes.
void receive(int channel) {
  std::array<char, 64> address{};
  if (read(channel, address.data(), address.size() - 1) <= 0) return;
  geolru::Options options = node_options();
  options.seeds = {address.data()};
  const geolru::Cache cache{options};
  char mark = 0;
  if (read(channel, &mark, 1) != 1) return;
  const double began = cpu_nanoseconds();
  if (read(channel, &mark, 1) != 1) return;
  std::printf("a new key, in the receiver's process: %.0f ns\n", (cpu_nanoseconds() - began) / keys_measured);
}

void write_new_keys(int channel) {
  geolru::Cache cache{node_options()};
  const auto tell = [&](const std::string& text) {
    if (write(channel, text.data(), text.size()) < 0) throw std::runtime_error{"the receiver has gone"};
  };
  tell(cache.members().front().address);
  const std::string value(100, 'v');
  while (cache.members().size() < 2) std::this_thread::sleep_for(10ms);
  auto next = std::chrono::steady_clock::now();
  double began = 0;
  for (int i = 0; i <= keys_before + keys_measured; ++i) {
    cache.set("key:" + std::to_string(i), value);
    if (i % keys_between_pauses != 0) continue;
    std::this_thread::sleep_until(next += pause_interval);
    if (i == keys_before) began = cpu_nanoseconds();
    if (i == keys_before || i == keys_before + keys_measured) tell("-");
  }
  std::printf("a new key, in the writer's process: %.0f ns\n", (cpu_nanoseconds() - began) / keys_measured);
}

}  // namespace

int main() {
  std::array<int, 2> channel{};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, channel.data()) != 0) return 1;
  const pid_t receiver = fork();
  close(channel[receiver == 0 ? 1 : 0]);
  if (receiver == 0) {
    receive(channel[0]);
    return 0;
  }
  write_new_keys(channel[1]);
  waitpid(receiver, nullptr, 0);
  measure_updates();
}
