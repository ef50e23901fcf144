// demo/examples/dns_cache.cpp – a resolver's cache, in which each answer has its own time to live.
//
// `get_or_load` takes the TTL before the loader runs, but a resolver learns it from the answer. So each
// answer carries its expiry, and the codec treats an expired answer as a miss; the cache then loads again and
// overwrites it. Calling `set` with the answer's TTL would be wrong: a `set` after `flush` wins over the
// flush, and brings back an answer that was looked up before it. A load does not.
//
// Expiries are wall times, so an answer may live longer by the difference between two nodes' clocks
// (docs/guarantees.md). A region that is cut off keeps resolving but misses a flush, so it serves the old
// answer until that expires.
#include <chrono>
#include <functional>
#include <iostream>
#include <map>
#include <optional>
#include <span>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <geolru/cache.hpp>
#include <geolru/typed.hpp>

using namespace std::chrono_literals;
using Clock = std::chrono::system_clock;

struct Answer {
  std::vector<std::string> addresses;  ///< Empty if the name does not exist, which is cached too (RFC 2308).
  Clock::time_point end;
};

/// The end in milliseconds since 1970, then the addresses: "1767225600000 192.0.2.1 2001:db8::1".
template <>
struct geolru::Codec<Answer> {
  static std::string encode(const Answer& answer) {
    std::string text = std::to_string(answer.end.time_since_epoch() / 1ms);
    for (const std::string& address : answer.addresses) text += ' ' + address;
    return text;
  }

  static std::optional<Answer> decode(std::span<const std::byte> bytes) {
    std::istringstream text{std::string{reinterpret_cast<const char*>(bytes.data()), bytes.size()}};
    long long end = 0;
    if (!(text >> end) || Clock::now().time_since_epoch() / 1ms >= end) return std::nullopt;
    Answer answer{.addresses = {}, .end = Clock::time_point{std::chrono::milliseconds{end}}};
    for (std::string address; text >> address;) answer.addresses.push_back(address);
    return answer;
  }
};

/// Thread-safe if `ask` is.
class Resolver {
 public:
  /// `ask` asks a name server, and throws where none answers: nothing is remembered of that.
  Resolver(geolru::Cache& cache, std::function<Answer(std::string_view name)> ask)
      : answers_{cache, "dns:"}, ask_{std::move(ask)} {}

  std::vector<std::string> addresses(std::string_view name) {
    const auto answer = answers_.get_or_load(name, [this](std::string_view wanted) { return ask_(wanted); });
    // Nothing is returned where what another caller was told is over already.
    return answer ? answer->addresses : ask_(name).addresses;
  }

  /// Forgets a name, in all regions.
  void flush(std::string_view name) { answers_.erase(name); }

 private:
  geolru::TypedCache<Answer> answers_;
  std::function<Answer(std::string_view)> ask_;
};

/// Prints a claim that holds; one that does not ends the example.
void show(std::string_view claim, bool holds) {
  if (!holds) throw std::logic_error{"does not hold: " + std::string{claim}};
  std::cout << "- " << claim << '\n';
}

int main() {
  using Addresses = std::vector<std::string>;
  struct Record {
    Addresses addresses;
    std::chrono::seconds ttl;
  };
  // Stands for the name servers, so that no network is needed.
  std::map<std::string, Record, std::less<>> zone{{"www.example", {{"192.0.2.1", "2001:db8::1"}, 1h}},
                                                  {"moving.example", {{"192.0.2.2"}, 1s}}};
  int asked = 0;
  const auto ask = [&](std::string_view name) {
    ++asked;
    const auto found = zone.find(name);
    const Record record = found == zone.end() ? Record{{}, 5min} : found->second;
    return Answer{.addresses = record.addresses, .end = Clock::now() + record.ttl};
  };

  geolru::Cache cache;  // With `listen` or `seeds` all resolvers of a cluster share their answers.
  Resolver resolver{cache, ask};
  show("a name has two addresses",
       resolver.addresses("www.example") == Addresses{"192.0.2.1", "2001:db8::1"});
  show("the second time no server is asked", resolver.addresses("www.example").size() == 2 && asked == 1);
  show("a name that does not exist is remembered, too",
       resolver.addresses("no.example").empty() && resolver.addresses("no.example").empty() && asked == 2);

  show("an answer may live for a second", resolver.addresses("moving.example") == Addresses{"192.0.2.2"});
  zone["moving.example"].addresses = {"192.0.2.3"};
  std::this_thread::sleep_for(1100ms);
  show("then the server is asked again", resolver.addresses("moving.example") == Addresses{"192.0.2.3"});

  zone["www.example"].addresses = {"192.0.2.4"};
  resolver.flush("www.example");
  show("a name that was flushed is looked up anew",
       resolver.addresses("www.example") == Addresses{"192.0.2.4"});
}
