// tests/compat/0.1/cache.cpp – calls every function of geolru/cache.hpp, value.hpp and why.hpp of version 0.1.
#include <geolru/cache.hpp>

#include <array>
#include <atomic>
#include <map>
#include <stdexcept>
#include <system_error>

#include "../expect.hpp"

using namespace geolru;
using namespace std::chrono_literals;

namespace {

using Keys = std::span<const std::string_view>;
using Pair = std::pair<std::string_view, std::string_view>;

std::optional<std::string> load_nothing(std::string_view) { return std::nullopt; }

static_assert(ByteLoader<decltype(load_nothing)> && !ByteLoader<int>);
static_assert(KeyedValues<std::map<std::string, std::string>> &&
              KeyedValues<std::map<std::string, int>, int>);
static_assert(ManyLoader<std::vector<std::pair<std::string, std::string>> (*)(Keys)> && !ManyLoader<int>);

void reads_and_writes() {
  Cache cache;
  const WriteToken first = cache.set("text", "hello");
  const std::array bytes{std::byte{1}, std::byte{0}};
  EXPECT(cache.set("bytes", bytes, {.ttl = 1h}) > first);
  EXPECT(cache.get("text") == "hello" && cache.get("bytes")->size() == 2 && !cache.get("absent"));
  EXPECT(std::as_const(cache).contains("text") && !cache.contains("absent"));
  const std::optional<std::chrono::milliseconds> ttl = std::as_const(cache).ttl("bytes");
  EXPECT(ttl > 50min && ttl <= 1h && !cache.ttl("absent"));

  const std::vector<Pair> entries{{"a", "1"}, {"b", "2"}};
  EXPECT(cache.set_many(entries) > first && cache.set_many(entries, {.ttl = 1h}) > first);
  const std::vector<std::string_view> keys{"a", "absent", "b"};
  const std::vector<std::optional<Value>> values = cache.get_many(keys);
  EXPECT(values.size() == 3 && values[0] == "1" && !values[1] && values[2] == "2");

  EXPECT(cache.erase_many(keys) > first && !cache.get("a") && !cache.get("b"));
  EXPECT(cache.erase("text") > first && !cache.get("text") && cache.why("text").state == Why::State::erased);
  EXPECT(cache.clear() > first && !cache.get("bytes"));
  EXPECT(cache.why("absent").state != Why::State::served);
}

void values() {
  Cache cache{{.capacity_bytes = 1 << 20}};
  const std::string large(1000, 'x');
  cache.set("key", large);
  Value value = *cache.get("key");
  cache.erase("key");
  const std::string_view view = value.view();
  const std::span<const std::byte> bytes = value.bytes();
  EXPECT(view == large && bytes.size() == 1000 && value.size() == 1000 && value == large);
  Value copy;
  EXPECT(copy.size() == 0 && copy != value);
  copy = value;
  const Value moved = std::move(value);
  EXPECT(copy == moved);
}

void loads() {
  Cache cache{{.loader = [](std::string_view key) { return "default " + std::string{key}; }}};
  EXPECT(cache.get("a") == "default a" && cache.why("a").came == Why::Came::loaded);
  EXPECT(!cache.get_or_load("b", load_nothing));
  int calls = 0;
  auto counting = [&calls](std::string_view) mutable { return std::to_string(++calls); };
  EXPECT(cache.get_or_load("b", counting, {.ttl = 1h, .wait_at_most = 1s}) == "1");
  EXPECT(cache.get_or_load("b", counting) == "1" && calls == 1);
  EXPECT(cache.get_or_load("c", [](auto) { return "generic"; }) == "generic");

  const std::vector<std::string_view> keys{"b", "d", "e"};
  const auto query = [](Keys missed) {
    return std::map<std::string, std::string>{{"d", std::to_string(missed.size())}};
  };
  const std::vector<std::optional<Value>> loaded = cache.get_or_load_many(keys, query, {.ttl = 1h});
  EXPECT(loaded[0] == "1" && loaded[1] == "2" && !loaded[2]);
  EXPECT(cache.get_or_load_many(std::span{keys}.first(2), query)[1] == "2");
}

void errors() {
  EXPECT(throws<std::invalid_argument>([] { Cache{{.capacity_bytes = 1}}; }));
  Cache cache{{.listen = "127.0.0.1:0"}};
  EXPECT(throws<std::system_error>([&] { Cache{{.listen = cache.members().front().address}}; }));
  EXPECT(throws<std::length_error>([&] { cache.set(std::string(32 * 1024 + 1, 'k'), ""); }));
  EXPECT(throws<std::invalid_argument>([&] { cache.set("key", "", {.ttl = 0ms}); }));
  const auto failing = [](std::string_view) -> std::string { throw std::range_error{"the source is down"}; };
  EXPECT(throws<std::range_error>([&] { cache.get_or_load("key", failing); }));
}

void two_regions() {
  std::atomic<int> lines = 0;
  const std::string secret = "a secret of more than sixteen bytes";
  Cache europe{{.region = "eu",
                .name = "paris",
                .listen = "127.0.0.1:0",
                .log = [&lines](LogLevel, std::string_view) { ++lines; },
                .secrets = {secret}}};
  Cache america{{.region = "us",
                 .seeds = {europe.members().front().address},
                 .log = log_to_stderr,
                 .eviction = Eviction::sieve,
                 .secrets = {secret}}};
  const WriteToken token = europe.set("key", "value");
  const std::string cookie = token.to_string();
  EXPECT(cookie.size() == 33 && WriteToken::from_string(cookie) == token && !WriteToken::from_string("x"));
  EXPECT(europe.wait(token, 1, 30s) && europe.wait(token, WaitFor{.regions = 1}, 30s));
  EXPECT(!europe.wait(token, {.regions = 1, .neighbours = 1}, 0s) && europe.wait(WriteToken{}, 1, 0s));
  EXPECT(america.get("key") == "value");

  EXPECT(eventually([&] { return america.why("key").writer == "paris"; }));
  const Why why = std::as_const(america).why("key");
  EXPECT(why.state == Why::State::served && why.region == "eu" && why.origin == europe.stats().origin);
  EXPECT(why.written < why.expires && to_string(why).find("paris") != std::string::npos);

  EXPECT(eventually([&] { return std::as_const(america).staleness().size() == 1; }));
  EXPECT(america.staleness().front().region == "eu" && std::as_const(america).members().size() == 2);
  const Stats stats = std::as_const(america).stats();
  EXPECT(stats.entries == 1 && stats.hits == 1 && stats.members == 2 && stats.tls_handshakes > 0);
  EXPECT(eventually([&] { return lines > 0; }));

  america.close();
  EXPECT(america.get("key") == "value" && america.members().size() == 1 && america.staleness().empty());
}

}  // namespace

int main() {
  reads_and_writes();
  values();
  loads();
  errors();
  two_regions();
}
