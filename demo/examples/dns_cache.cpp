// demo/examples/dns_cache.cpp – a resolver's cache, in which each answer has its own time to live.
//
// A resolver learns the TTL from the answer, so its loader returns the TTL together with the value. Calling
// `set` with the answer's TTL would be wrong: a `set` after `flush` wins over the flush, and brings back an
// answer that was looked up before it. A load does not.
//
// A region that is cut off keeps resolving but misses a flush, so it serves the old answer until that
// expires.
#include <algorithm>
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

struct Addresses {
  std::vector<std::string> all;  ///< Empty if the name does not exist, which is cached too (RFC 2308).
};

struct Answer {
  Addresses addresses;
  std::chrono::milliseconds ttl;
};

/// The addresses, separated by spaces: "192.0.2.1 2001:db8::1".
template <>
struct geolru::Codec<Addresses> {
  static std::string encode(const Addresses& addresses) {
    std::string text;
    for (const std::string& address : addresses.all) text += (text.empty() ? "" : " ") + address;
    return text;
  }

  static std::optional<Addresses> decode(std::span<const std::byte> bytes) {
    std::istringstream text{std::string{reinterpret_cast<const char*>(bytes.data()), bytes.size()}};
    Addresses addresses;
    for (std::string address; text >> address;) addresses.all.push_back(address);
    return addresses;
  }
};

/// Thread-safe if `ask` is.
class Resolver {
 public:
  /// `ask` asks a name server, and throws where none answers: nothing is remembered of that.
  Resolver(geolru::Cache& cache, std::function<Answer(std::string_view name)> ask)
      : answers_{cache, "dns:"}, ask_{std::move(ask)} {}

  std::vector<std::string> addresses(std::string_view name) {
    const auto load = [this](std::string_view wanted) {
      Answer answer = ask_(wanted);
      // DNS allows a TTL of zero, but the cache needs a positive one.
      return geolru::TypedLoaded<Addresses>{std::move(answer.addresses), {.ttl = std::max(answer.ttl, 1ms)}};
    };
    return answers_.get_or_load(name, load).value().all;
  }

  /// Forgets a name, in all regions.
  void flush(std::string_view name) { answers_.erase(name); }

 private:
  geolru::TypedCache<Addresses> answers_;
  std::function<Answer(std::string_view)> ask_;
};

/// Prints a claim that holds; one that does not ends the example.
void show(std::string_view claim, bool holds) {
  if (!holds) throw std::logic_error{"does not hold: " + std::string{claim}};
  std::cout << "- " << claim << '\n';
}

int main() {
  using Texts = std::vector<std::string>;
  // Stands for the name servers, so that no network is needed.
  std::map<std::string, Answer, std::less<>> zone{{"www.example", {{{"192.0.2.1", "2001:db8::1"}}, 1h}},
                                                  {"moving.example", {{{"192.0.2.2"}}, 1s}}};
  int asked = 0;
  const auto ask = [&](std::string_view name) {
    ++asked;
    const auto found = zone.find(name);
    return found == zone.end() ? Answer{{}, 5min} : found->second;
  };

  geolru::Cache cache;  // With `listen` or `seeds` all resolvers of a cluster share their answers.
  Resolver resolver{cache, ask};
  show("a name has two addresses", resolver.addresses("www.example") == Texts{"192.0.2.1", "2001:db8::1"});
  show("the second time no server is asked", resolver.addresses("www.example").size() == 2 && asked == 1);
  show("a name that does not exist is remembered, too",
       resolver.addresses("no.example").empty() && resolver.addresses("no.example").empty() && asked == 2);

  show("an answer may live for a second", resolver.addresses("moving.example") == Texts{"192.0.2.2"});
  zone["moving.example"].addresses.all = {"192.0.2.3"};
  std::this_thread::sleep_for(1100ms);
  show("then the server is asked again", resolver.addresses("moving.example") == Texts{"192.0.2.3"});

  zone["www.example"].addresses.all = {"192.0.2.4"};
  resolver.flush("www.example");
  show("a name that was flushed is looked up anew", resolver.addresses("www.example") == Texts{"192.0.2.4"});
}
