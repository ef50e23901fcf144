// geolru/json.hpp – lets a TypedCache hold nlohmann::json, and every type that converts to and from it.
//
//   struct User { std::string name; int age = 0; };
//   NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(User, name, age)
//   geolru::TypedCache<User> users{cache, "user:"};
//
// Numbers, enums, strings and arrays or vectors of numbers keep their raw format. A trivially copyable struct
// is stored as JSON if it has conversions, but as raw memory without this header. So include this header
// where you define the conversions.
#pragma once

#include <nlohmann/json.hpp>

#include <cstddef>
#include <exception>
#include <new>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include <geolru/typed.hpp>
#include <geolru/vector.hpp>

namespace geolru {

namespace detail {

/// nlohmann::json copies and prints by recursion, so deeper values could overflow the stack.
inline constexpr int json_depth_max = 256;

inline bool is_nested_too_deeply(std::string_view json) {
  int depth = 0;
  bool in_string = false;
  for (std::size_t i = 0; i < json.size() && depth <= json_depth_max; ++i) {
    const char c = json[i];
    if (c == '"') in_string = !in_string;
    if (in_string) {
      if (c == '\\') ++i;
    } else if (c == '[' || c == '{') {
      ++depth;
    } else if (c == ']' || c == '}') {
      --depth;
    }
  }
  return depth > json_depth_max;
}

template <typename T>
concept JsonDocument = std::same_as<T, nlohmann::json> || std::same_as<T, nlohmann::ordered_json>;

template <typename T>
concept JsonConvertible = std::is_class_v<T> && std::is_constructible_v<nlohmann::json, const T&> &&
                          requires(const nlohmann::json& json) { json.template get<T>(); };

template <typename T>
inline constexpr bool is_optional = false;
template <typename T>
inline constexpr bool is_optional<std::optional<T>> = true;

/// A plain value whose conversions are the program's own. Those of std::array and std::optional are not.
template <typename T>
concept PlainJsonStruct = PlainValue<T> && JsonConvertible<T> && !std::ranges::range<T> && !is_optional<T>;

template <typename T>
concept OtherJsonType = !PlainValue<T> && JsonConvertible<T>;

}  // namespace detail

/// Stores a value as compact JSON text, which programs in any language can read. To use it for a type that
/// has another codec by default, derive the specialisation of Codec from it.
///
/// Text does not decode if it is not JSON, is nested more than 256 deep, or makes `from_json` throw. So a
/// type can gain members while old values are cached, if its `from_json` gives them defaults.
template <typename T>
struct JsonCodec {
  using Json = std::conditional_t<detail::JsonDocument<T>, T, nlohmann::json>;

  /// Throws nlohmann::json::type_error for a string that is not UTF-8, and std::length_error for deep
  /// nesting.
  static std::string encode(const T& value) {
    const Json& json = as_json(value);
    std::string text = json.dump();
    if (detail::is_nested_too_deeply(text))
      throw std::length_error{"geolru: the JSON value is nested more than 256 deep"};
    return text;
  }

  static std::optional<T> decode(std::span<const std::byte> bytes) {
    const std::string_view text{reinterpret_cast<const char*>(bytes.data()), bytes.size()};
    if (detail::is_nested_too_deeply(text)) return std::nullopt;
    try {
      if constexpr (detail::JsonDocument<T>) {
        return std::optional<T>{std::in_place, Json::parse(text)};
      } else {
        return std::optional<T>{std::in_place, Json::parse(text).template get<T>()};
      }
    } catch (const std::bad_alloc&) {
      throw;
    } catch (const std::exception&) {
      return std::nullopt;
    }
  }

 private:
  static decltype(auto) as_json(const T& value) {
    if constexpr (detail::JsonDocument<T>) {
      return (value);
    } else {
      return Json(value);
    }
  }
};

template <detail::OtherJsonType T>
struct Codec<T> : JsonCodec<T> {};

template <detail::PlainJsonStruct T>
struct Codec<T> : JsonCodec<T> {};

template <detail::PlainJsonStruct T, typename Allocator>
struct Codec<std::vector<T, Allocator>> : JsonCodec<std::vector<T, Allocator>> {};

}  // namespace geolru
