// geolru/codec.hpp – how a TypedCache turns values into bytes: the specialisations of Codec.
// More are in geolru/json.hpp, geolru/protobuf.hpp, geolru/capnp.hpp and geolru/vector.hpp.
#pragma once

#include <array>
#include <bit>
#include <concepts>
#include <cstddef>
#include <cstring>
#include <functional>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include <geolru/pointer_fields.hpp>
#include <geolru/standard.hpp>

namespace geolru {

/// Specialise this for a type of yours, with two static functions:
///   encode(const T&)                    bytes: anything that converts to a std::string_view or a
///                                       std::span<const std::byte>; may refer to the value
///   decode(std::span<const std::byte>)  std::optional<T>; nullopt: these bytes are no T. They may come from
///                                       anybody who writes to the cluster and begin at any address
template <typename T>
struct Codec;

/// A type that `Codec<T>::encode` may return.
template <typename Bytes>
concept EncodedBytes = std::convertible_to<const Bytes&, std::string_view> ||
                       std::convertible_to<const Bytes&, std::span<const std::byte>>;

namespace detail {

template <typename T>
concept HasCodec = requires { sizeof(Codec<T>); };

template <typename T>
concept HasEncode = requires(const T& value) {
  { Codec<T>::encode(value) } -> EncodedBytes;
};

template <typename T>
concept HasDecode = requires(std::span<const std::byte> bytes) {
  { Codec<T>::decode(bytes) } -> std::same_as<std::optional<T>>;
};

}  // namespace detail

/// A type that a TypedCache can hold.
template <typename T>
concept Encodable = std::movable<T> && detail::HasEncode<T> && detail::HasDecode<T>;

/// A type whose memory is its value: trivially copyable, and neither a pointer nor a view, which mean nothing in
/// another process. An aggregate may have none among its fields either, at any depth.
template <typename T>
concept PlainValue = std::is_trivially_copyable_v<T> && std::is_object_v<T> && !std::is_const_v<T> &&
                     !std::ranges::view<T> && !detail::points_elsewhere<T>();

/// The memory of the value: the whole cluster needs the same byte order and layout. Other sizes, and bytes
/// that are no bool, are no T. Padding is sent as zeros where the compiler can clear it.
template <PlainValue T>
struct PlainCodec {
  static std::array<std::byte, sizeof(T)> encode(const T& value) {
    T copy = value;
#if __has_builtin(__builtin_clear_padding)
    __builtin_clear_padding(&copy);
#endif
    std::array<std::byte, sizeof(T)> bytes;
    std::memcpy(bytes.data(), &copy, sizeof(T));
    return bytes;
  }

  static std::optional<T> decode(std::span<const std::byte> bytes) {
    if (bytes.size() != sizeof(T)) return std::nullopt;
    if constexpr (std::is_same_v<T, bool>) {
      if (bytes[0] > std::byte{1}) return std::nullopt;
    }
    std::array<std::byte, sizeof(T)> copy;
    std::memcpy(copy.data(), bytes.data(), sizeof(T));
    return std::bit_cast<T>(copy);
  }
};

template <PlainValue T>
struct Codec<T> : PlainCodec<T> {};

template <>
struct Codec<std::string> {
  static std::string_view encode(const std::string& value) { return value; }
  static std::optional<std::string> decode(std::span<const std::byte> bytes) {
    return std::string{reinterpret_cast<const char*>(bytes.data()), bytes.size()};
  }
};

template <>
struct Codec<std::vector<std::byte>> {
  static std::span<const std::byte> encode(const std::vector<std::byte>& value) { return value; }
  static std::optional<std::vector<std::byte>> decode(std::span<const std::byte> bytes) {
    return std::vector<std::byte>{bytes.begin(), bytes.end()};
  }
};

namespace detail {

// Without a valid codec these functions do nothing, so that the static_assert of TypedCache is the only
// error.

template <typename T>
auto encode(const T& value) {
  if constexpr (HasEncode<T>) {
    return Codec<T>::encode(value);
  } else {
    return std::string_view{};
  }
}

template <typename T>
std::optional<T> decode_from([[maybe_unused]] std::string_view bytes) {
  if constexpr (HasDecode<T>) return Codec<T>::decode(std::as_bytes(std::span{bytes}));
  return std::nullopt;
}

template <typename T>
std::optional<T> decode_or_nothing(std::string_view bytes) {
  try {
    return decode_from<T>(bytes);
  } catch (...) {
    return std::nullopt;
  }
}

template <EncodedBytes Encoded>
std::string_view view_of(const Encoded& encoded) {
  if constexpr (std::convertible_to<const Encoded&, std::string_view>) {
    return encoded;
  } else {
    const std::span<const std::byte> bytes = encoded;
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
  }
}

template <typename T>
std::string encode_to_string(const T& value) {
  auto encoded = detail::encode(value);
  if constexpr (std::is_same_v<decltype(encoded), std::string>) {
    return encoded;
  } else {
    return std::string{detail::view_of(encoded)};
  }
}

/// Returns the compiler's spelling of `T`, also without RTTI. It is cut out of "... [with T = int]".
template <typename T>
auto type_name() {
  const std::string_view signature = __PRETTY_FUNCTION__;
  const std::size_t begin = signature.find("T = ") + 4;
  return signature.substr(begin, signature.size() - 1 - begin);
}

}  // namespace detail

}  // namespace geolru
