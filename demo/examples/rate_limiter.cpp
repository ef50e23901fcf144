// demo/examples/rate_limiter.cpp – allows each client a number of requests in a window, over all regions.
//
// `Cache::count` adds up the requests of all nodes without waiting for another region. So:
//   - Within a region, exactly `limit` requests are let through.
//   - Regions hear of each other's requests a network hop late. What they let through meanwhile comes on top.
//   - A region that is cut off counts alone: a client gets at most `limit` requests in each part of the cluster.
//   - Windows do not slide: around the end of one, a client may make the requests of two.
//   - An evicted count restarts at zero. Size the cache for one window's clients; watch `Stats::evictions`.
#include <chrono>
#include <cstdint>
#include <iostream>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>

#include <geolru/cache.hpp>

using namespace std::chrono_literals;

/// Thread-safe, as the cache is.
class RateLimiter {
 public:
  RateLimiter(geolru::Cache& cache, std::int64_t limit, std::chrono::milliseconds window)
      : cache_{cache}, limit_{limit}, window_{window} {}

  /// Counts a request of `client`, and returns whether it is allowed. If the counter's node does not answer, the
  /// request is allowed, because an outage of the limiter should not become one of the service.
  bool allow(std::string_view client) {
    const std::optional<std::int64_t> requests = cache_.count(counter_of(client), 1, window_);
    return !requests || *requests <= limit_;
  }

  /// Forgets the requests of `client` in all regions.
  geolru::WriteToken pardon(std::string_view client) { return cache_.erase_tag(counter_of(client)); }

 private:
  static std::string counter_of(std::string_view client) { return "rate:" + std::string{client}; }

  geolru::Cache& cache_;
  const std::int64_t limit_;
  const std::chrono::milliseconds window_;
};

/// Prints a claim that holds; one that does not ends the example.
void show(std::string_view claim, bool holds) {
  if (!holds) throw std::logic_error{"does not hold: " + std::string{claim}};
  std::cout << "- " << claim << '\n';
}

/// Returns how many of `requests` are let through.
int allowed(RateLimiter& limiter, int requests) {
  int count = 0;
  for (int i = 0; i < requests; ++i) count += limiter.allow("203.0.113.7");
  return count;
}

int main() {
  // The example must not straddle two windows.
  constexpr std::chrono::milliseconds window = 1h;
  const auto left = window - std::chrono::system_clock::now().time_since_epoch() % window;
  if (left < 10s) std::this_thread::sleep_for(left + 1s);

  // Two nodes of a cluster. In production, each runs in its own service.
  geolru::Cache europe{{.region = "eu-west", .listen = "127.0.0.1:0"}};
  geolru::Cache america{{.region = "us-east", .seeds = {europe.members().front().address}}};
  RateLimiter here{europe, 10, window};
  RateLimiter there{america, 10, window};
  show("two regions have met", america.wait_ready(10s) && europe.wait(europe.set("hello", ""), 1, 10s));

  show("6 requests in Europe are let through", allowed(here, 6) == 6);
  // Europe's earlier writes have then arrived, too.
  show("America hears of them", europe.wait(europe.set("hello", ""), 1, 10s));
  show("of 20 requests there 4 are let through", allowed(there, 20) == 4);
  show("other clients are not concerned", there.allow("198.51.100.1"));
  show("a pardon reaches both regions", america.wait(there.pardon("203.0.113.7"), 1, 10s));

  america.close();  // It continues as a local cache, as if it were cut off.
  show("regions that are cut off let 10 through each", allowed(here, 20) == 10 && allowed(there, 20) == 10);
}
