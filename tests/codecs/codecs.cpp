// tests/codecs/codecs.cpp – the codecs for JSON, Protocol Buffers and vectors.
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/duration.pb.h>
#include <google/protobuf/wrappers.pb.h>

#include <map>

#include <geolru/json.hpp>
#include <geolru/protobuf.hpp>
#include <geolru/vector.hpp>

#include "tests/support/catch.hpp"

using geolru::Cache;
using geolru::TypedCache;
using nlohmann::json;

namespace {

struct OldUser {
  std::string name;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(OldUser, name)

struct NewUser {
  std::string name;
  int age = -1;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(NewUser, name, age)

struct Point {
  int x;
  int y;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Point, x, y)

struct Raw {
  char letter;
};

/// Returns the bytes that are stored for `value`.
template <typename T>
std::string stored(const T& value) {
  Cache cache;
  TypedCache<T>{cache}.set("key", value);
  return std::string{cache.get("key")->view()};
}

template <typename T>
std::optional<T> decoded(std::string_view bytes) {
  Cache cache;
  cache.set("key", bytes);
  return TypedCache<T>{cache}.get("key");
}

}  // namespace

TEST_CASE("json: documents, structs and containers are stored as text", "[codecs]") {
  CHECK(stored(json{{"a", {1, 2}}}) == R"({"a":[1,2]})");
  CHECK(stored(nlohmann::ordered_json{{"b", 1}, {"a", 2}}) == R"({"b":1,"a":2})");
  CHECK(stored(OldUser{"Zoë"}) == R"({"name":"Zoë"})");
  CHECK(stored(Point{1, 2}) == R"({"x":1,"y":2})");
  CHECK(stored(std::vector<Point>{{1, 2}}) == R"([{"x":1,"y":2}])");
  CHECK(stored(std::vector<std::string>{"a"}) == R"(["a"])");
  CHECK(stored(std::map<std::string, int>{{"a", 1}}) == R"({"a":1})");
  CHECK(decoded<json>("[1]")->dump() == "[1]");
  CHECK(decoded<json>("null")->is_null());
  CHECK(decoded<Point>("\xef\xbb\xbf { \"y\": 2,\r\n \"x\": 1 }\r\n")->y == 2);

  Cache cache;
  TypedCache<json> documents{cache};
  CHECK(documents.get_or_load("key", [] { return json{1, 2}; })->dump() == "[1,2]");
  CHECK(documents.get("key")->dump() == "[1,2]");
}

TEST_CASE("json: the header leaves the formats of other types alone", "[codecs]") {
  CHECK(stored(std::string{"a"}) == "a");
  CHECK(stored(std::uint8_t{'a'}) == "a");
  CHECK(stored(Raw{'a'}) == "a");
  CHECK(stored(std::array<char, 2>{'a', 'b'}) == "ab");
  CHECK(stored(std::vector<char>{'a', 'b'}) == "ab");
  CHECK(stored(std::vector{std::byte{'a'}}) == "a");
}

TEST_CASE("json: old and new programs read each other's values", "[codecs]") {
  CHECK(decoded<NewUser>(stored(OldUser{"Ada"}))->age == -1);
  CHECK(decoded<OldUser>(stored(NewUser{"Ada", 36}))->name == "Ada");
}

TEST_CASE("json: text that does not fit is a miss, and a value without a text throws", "[codecs]") {
  for (const char* text : {"", "{", "{}", R"({"name":7})", R"({"name":"a"} x)", "{\"name\":\"\xff\"}"})
    CHECK_FALSE(decoded<OldUser>(text));
  const auto nested = [](std::size_t depth) { return std::string(depth, '[') + std::string(depth, ']'); };
  CHECK(decoded<json>(nested(256)).has_value());
  CHECK_FALSE(decoded<json>(nested(257)).has_value());
  CHECK(decoded<json>(R"(["\\","\")" + nested(300) + "\"]").has_value());
  CHECK_THROWS_AS(stored(json::parse(nested(257))), std::length_error);
  CHECK_THROWS_AS(stored(OldUser{"\xff"}), json::type_error);
}

TEST_CASE("protobuf: messages use the wire format, and keep unknown fields", "[codecs]") {
  google::protobuf::Duration both;
  both.set_seconds(5);
  both.set_nanos(7);
  CHECK(stored(both) == "\x08\x05\x10\x07");
  const auto older = decoded<google::protobuf::Int64Value>(stored(both));  // It knows only the first field.
  CHECK(older->value() == 5);
  CHECK(decoded<google::protobuf::Duration>(stored(*older))->nanos() == 7);
  CHECK(decoded<google::protobuf::Duration>("")->seconds() == 0);
  CHECK_FALSE(decoded<google::protobuf::Duration>("\x08").has_value());
}

TEST_CASE("protobuf: a message without a required field is neither stored nor read", "[codecs]") {
  using Required = google::protobuf::UninterpretedOption::NamePart;
  CHECK_THROWS_WITH(stored(Required{}), Catch::Matchers::ContainsSubstring("name_part"));
  CHECK_FALSE(decoded<Required>("").has_value());
}

TEST_CASE("vector: plain values are stored as their memory", "[codecs]") {
  const std::vector<float> floats{1.5F, -2};
  CHECK(stored(floats).size() == 8);
  CHECK(decoded<std::vector<float>>(stored(floats)) == floats);
  CHECK(decoded<std::vector<float>>(stored(std::vector<float>{}))->empty());
  CHECK_FALSE(decoded<std::vector<float>>("12345"));
  CHECK(decoded<std::vector<Raw>>(stored(std::vector<Raw>{{'a'}, {'b'}}))->at(1).letter == 'b');
  CHECK(decoded<std::vector<bool>>(stored(std::vector{true, false})) == std::vector{true, false});
  CHECK_FALSE(decoded<std::vector<bool>>("\x02"));
}
