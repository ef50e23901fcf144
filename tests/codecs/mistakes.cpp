// tests/codecs/mistakes.cpp – wrong codecs and loaders. Each is meant to cause exactly one compiler error,
// which contains the text of its comment. tests/codecs/mistakes checks that.
#include <map>

#include <geolru/typed.hpp>

#ifdef MISTAKES

template <int>
struct User {
  std::string name;
};

template <>
struct geolru::Codec<User<1>> {
  static int encode(const User<1>&);
  static std::optional<User<1>> decode(std::span<const std::byte>);
};

template <>
struct geolru::Codec<User<2>> {
  static std::string encode(const User<2>&);
  static User<2> decode(std::string_view);
};

template <typename T>
void use(geolru::Cache& cache) {
  geolru::TypedCache<T> typed{cache};
  typed.set("key", *typed.get("key"));
  typed.get_or_load("key", [] { return T{}; });
}

struct Named {
  std::string_view name;
};

void mistakes(geolru::Cache& cache, geolru::TypedCache<int>& typed) {
  use<User<0>>(cache);  // error: T has no codec
  use<Named>(cache);    // error: T is or has a pointer or a view
  use<User<1>>(cache);  // error: static std::string encode(const T&)
  use<User<2>>(cache);  // error: static std::optional<T> decode(
  // error: std::optional<std::string> load(std::string_view key)
  cache.get_or_load("key", [](int) { return "value"; });
  // error: std::map<std::string, std::string> load(std::span
  cache.get_or_load_many({"key"}, [](std::string_view) { return "value"; });
  // error: std::optional<T> load(std::string_view key)
  typed.get_or_load("key", [](std::string_view) { return "value"; });
  // error: std::map<std::string, T> load(std::span
  typed.get_or_load_many({"key"}, [](std::span<const std::string_view>) {});
  // error: void load(std::string_view key, geolru::TypedPromise<T>)
  typed.get_or_load_async("key", [](std::string_view) { return 1; }, {});
  typed.update("key", [](std::string_view) { return 1; });  // error: f(std::optional<T> current)
}

#endif
