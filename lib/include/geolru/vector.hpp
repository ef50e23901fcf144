// geolru/vector.hpp – lets a TypedCache hold a std::vector of plain values, such as std::vector<float>.
#pragma once

#include <cstddef>
#include <cstring>
#include <optional>
#include <span>
#include <type_traits>
#include <vector>

#include <geolru/typed.hpp>

namespace geolru {

/// Stores the memory of the elements one after another, so all nodes need the same layout and byte order.
/// Bytes that are not a whole number of elements do not decode.
template <PlainValue T, typename Allocator>
struct Codec<std::vector<T, Allocator>> {
  using Vector = std::vector<T, Allocator>;

  static std::vector<std::byte> encode(const Vector& values) {
    std::vector<std::byte> bytes(values.size() * sizeof(T));
    for (std::size_t i = 0; i < values.size(); ++i)
      std::memcpy(&bytes[i * sizeof(T)], PlainCodec<T>::encode(values[i]).data(), sizeof(T));
    return bytes;
  }

  static std::optional<Vector> decode(std::span<const std::byte> bytes) {
    if (bytes.size() % sizeof(T) != 0) return std::nullopt;
    Vector values;
    if constexpr (std::is_arithmetic_v<T> && !std::is_same_v<T, bool>) {
      values.resize(bytes.size() / sizeof(T));
      if (!bytes.empty()) std::memcpy(values.data(), bytes.data(), bytes.size());
    } else {
      values.reserve(bytes.size() / sizeof(T));
      for (; !bytes.empty(); bytes = bytes.subspan(sizeof(T))) {
        const std::optional<T> value = PlainCodec<T>::decode(bytes.first(sizeof(T)));
        if (!value) return std::nullopt;
        values.push_back(*value);
      }
    }
    return values;
  }
};

}  // namespace geolru
