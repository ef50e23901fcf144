// tests/compat/0.1/typed.cpp – calls every function of geolru/typed.hpp and capnp.hpp of version 0.1.
#include <geolru/capnp.hpp>
#include <geolru/typed.hpp>

#include <capnp/schema.capnp.h>

#include <cstring>
#include <map>
#include <new>

#include "../expect.hpp"

using namespace geolru;
using namespace std::chrono_literals;

struct Point {
  int x;
  int y;
};

struct User {
  std::string name;
};

template <>
struct geolru::Codec<User> {
  static std::string encode(const User& user) { return "1" + user.name; }
  static std::optional<User> decode(std::span<const std::byte> bytes) {
    const std::optional<std::string> text = Codec<std::string>::decode(bytes);
    if (!text || !text->starts_with('1')) return std::nullopt;
    return User{text->substr(1)};
  }
};

namespace {

static_assert(PlainValue<Point> && !PlainValue<User> && Encodable<User> && !Encodable<int*>);
static_assert(EncodedBytes<std::string> && EncodedBytes<std::vector<std::byte>>);

void own_codec(Cache& cache) {
  TypedCache<User> users{cache, "user:"};
  const WriteToken first = users.set("1", {"Ada"}, {.ttl = 1h});
  EXPECT(users.get("1")->name == "Ada" && cache.get("user:1") == "1Ada");
  EXPECT(std::as_const(users).contains("1") && std::as_const(users).ttl("1") > 50min);
  EXPECT(std::as_const(users).why("1").state == Why::State::served);

  const std::vector<std::pair<std::string_view, User>> entries{{"2", {"Grace"}}, {"3", {"Edsger"}}};
  EXPECT(users.set_many(entries) > first && users.set_many(entries, {.ttl = 1h}) > first);
  const std::vector<std::string_view> keys{"2", "3", "4"};
  const std::vector<std::optional<User>> found = users.get_many(keys);
  EXPECT(found[0]->name == "Grace" && found[1]->name == "Edsger" && !found[2]);
  EXPECT(users.erase("1") > first && users.erase_many(keys) > first && !users.get("1") && !users.get("2"));

  cache.set("user:5", "0 of another format");
  EXPECT(!users.get("5") && cache.stats().decode_misses == 1);
  const auto load = [](std::string_view id) { return User{"loaded " + std::string{id}}; };
  EXPECT(users.get_or_load("5", load)->name == "loaded 5");
  EXPECT(users.get_or_load("6", load, {.ttl = 1h})->name == "loaded 6");

  const auto query = [](std::span<const std::string_view> missed) {
    return std::map<std::string, User>{{std::string{missed.front()}, {"queried"}}};
  };
  const std::vector<std::string_view> more{"6", "7"};
  const std::vector<std::optional<User>> loaded = users.get_or_load_many(more, query, {.ttl = 1h});
  EXPECT(loaded[0]->name == "loaded 6" && users.get_or_load_many(more, query)[1]->name == "queried");
}

// The stored bytes matter, too: nodes of different versions read each other's values.
void built_in_codecs(Cache& cache) {
  TypedCache<Point>{cache}.set("point", {1, 2});
  EXPECT(cache.get("point") == std::string_view("\1\0\0\0\2\0\0\0", 8));
  EXPECT(TypedCache<Point>{cache}.get("point")->y == 2 && !TypedCache<int>{cache}.get("point"));
  TypedCache<std::string>{cache}.set("text", "hi");
  EXPECT(cache.get("text") == "hi" && TypedCache<std::string>{cache}.get("text") == "hi");
  TypedCache<std::vector<std::byte>> bytes{cache};
  bytes.set("bytes", {std::byte{'h'}, std::byte{'i'}});
  EXPECT(cache.get("bytes") == "hi" && bytes.get("bytes")->size() == 2);
}

void capnp_messages(Cache& cache) {
  using Message = CapnpMessage<capnp::schema::Node>;
  capnp::MallocMessageBuilder builder;
  builder.initRoot<capnp::schema::Node>().setId(42);
  const Message message{builder};
  EXPECT(Message{message.reader()}.reader().getId() == 42);
  EXPECT(Message::parse(message.bytes())->reader().getId() == 42 && !Message::parse({}));
  TypedCache<Message> messages{cache};
  messages.set("node", message);
  EXPECT(messages.get("node")->reader().getId() == 42);
}

// The memory is filled first, so that a use of the unconstructed cache would crash.
void constructed_before_its_cache() {
  alignas(Cache) std::byte memory[sizeof(Cache)];
  std::memset(memory, 0xab, sizeof memory);
  TypedCache<int> numbers{*reinterpret_cast<Cache*>(memory), "number:"};
  Cache* const cache = new (memory) Cache{{.log = log_to_stderr}};
  numbers.set("one", 1);
  EXPECT(numbers.get("one") == 1);
  cache->~Cache();
}

}  // namespace

int main() {
  Cache cache;
  own_codec(cache);
  built_in_codecs(cache);
  capnp_messages(cache);
  constructed_before_its_cache();
}
