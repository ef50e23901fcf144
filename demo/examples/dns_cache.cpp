// demo/examples/dns_cache.cpp – a resolver's cache: each answer lives as long as the answer itself says.
//
// `get_or_load` is told a time to live before the loader runs, and a resolver learns it from the answer. So the answer
// carries its end, and the codec takes one that is over for no answer: the cache then loads anew and overwrites it. To
// `set` the answer with its own time instead would be wrong: a `set` that comes after `flush` wins over it, and brings
// back what was looked up before. A load does not.
//
// Ends are times of day, so an answer may live longer by what the clocks of two nodes differ (docs/guarantees.md). A region
// that is cut off goes on resolving, and does not hear of a flush: there the old answer lives until its end.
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
  std::vector<std::string>
      addresses;  ///< None: there is no such name. That is worth remembering as well (RFC 2308).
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
