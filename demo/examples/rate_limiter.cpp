// demo/examples/rate_limiter.cpp – so many requests a client and minute, whichever region they come to.
//
// The cache has no counters: where two nodes read 7 and write 8, one request is lost. So each node counts the
// requests that it lets through under a key that no other node writes, and adds up the counts of all. It
// promises:
//   - A client with fewer than `limit` requests in the window is never refused.
//   - Nodes hear of each other's requests a network hop late. What they let through meanwhile comes on top.
//   - A region that is cut off counts alone: a client gets at most `limit` requests in each part of the
//     cluster.
//   - Windows do not slide: around the end of one a client may make the requests of two.
//   - An evicted count restarts at zero. Size the cache for two windows' clients; watch `Stats::evictions`.
// Never to let one request too many through takes one place that counts for all, and a way to it for each
// request.
#include <chrono>
#include <cstdint>
#include <iostream>
#include <mutex>
#include <stdexcept>
#include <string>
#include <string_view>

#include <geolru/cache.hpp>
#include <geolru/typed.hpp>

using namespace std::chrono_literals;
using Clock = std::chrono::system_clock;

/// Thread-safe. One for each cache, as two would count under the same keys. The work of a request grows with
/// the number of nodes: for tens of them.
class RateLimiter {
 public:
  RateLimiter(geolru::Cache& cache, std::uint32_t limit, std::chrono::seconds window)
      : cache_{cache}, counts_{cache, "rate:"}, limit_{limit}, window_{window} {}

  /// Returns whether a request of `client` is allowed, and counts it if so.
  bool allow(std::string_view client, Clock::time_point now = Clock::now()) {
    const std::string window = std::to_string(now.time_since_epoch() / window_);
    // The client comes last, as it may hold any character.
    const auto key = [&](const std::string& node) { return window + '/' + node + '/' + std::string{client}; };

    const std::scoped_lock lock{mutex_};  // from reading the own count until it is written
    std::uint32_t all = 0;
    std::uint32_t own = 0;
    std::string own_key;
    for (const geolru::Member& node : cache_.members()) {
      const std::uint32_t count = counts_.get(key(node.origin)).value_or(0);
      all += count;
      if (node.self) own = count, own_key = key(node.origin);
    }
    if (all >= limit_) return false;
    counts_.set(own_key, own + 1, {.ttl = 2 * window_});  // other clocks may be a little behind
    return true;
  }

 private:
  geolru::Cache& cache_;
  geolru::TypedCache<std::uint32_t> counts_;
  const std::uint32_t limit_;
  const std::chrono::seconds window_;
  std::mutex mutex_;
};

/// Prints a claim that holds; one that does not ends the example.
void show(std::string_view claim, bool holds) {
  if (!holds) throw std::logic_error{"does not hold: " + std::string{claim}};
  std::cout << "- " << claim << '\n';
}

/// How many of `requests` are let through.
int allowed(RateLimiter& limiter, int requests, Clock::time_point now) {
  int count = 0;
  for (int i = 0; i < requests; ++i) count += limiter.allow("203.0.113.7", now);
  return count;
}

int main() {
  // Two nodes of a cluster. In production, each runs in its own service.
  geolru::Cache europe{{.region = "eu-west", .listen = "127.0.0.1:0"}};
  geolru::Cache america{{.region = "us-east", .seeds = {europe.members().front().address}}};
  RateLimiter here{europe, 10, 1min};
  RateLimiter there{america, 10, 1min};
  show("two regions have met", europe.wait(europe.set("hello", ""), 1, 10s));

  const Clock::time_point now = Clock::now();
  show("6 requests in Europe are let through", allowed(here, 6, now) == 6);
  // Europe's earlier writes have then arrived, too.
  show("America hears of them", europe.wait(europe.set("hello", ""), 1, 10s));
  show("of 20 requests there 4 are let through", allowed(there, 20, now) == 4);
  show("other clients are not concerned", there.allow("198.51.100.1", now));
  show("a minute later the client may go on", there.allow("203.0.113.7", now + 1min));

  america.close();  // It continues as a local cache, as if it were cut off.
  show("regions that are cut off let 10 through each",
       allowed(here, 20, now + 2min) == 10 && allowed(there, 20, now + 2min) == 10);
}
