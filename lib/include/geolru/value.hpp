// geolru/value.hpp – the bytes that a cache hands out: small ones copied, large ones shared with the cache.
// Different Values may be used on different threads, also when they share bytes; one Value like a
// std::string.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <iosfwd>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <version>
#ifdef __cpp_lib_format
#include <format>
#endif

#include <geolru/export.hpp>
#include <geolru/standard.hpp>

namespace geolru {

namespace crdt {
class Block;
}

/// Immutable bytes. They stay valid and unchanged as long as the Value: after eviction, after the key was
/// overwritten and after the cache is gone. More than a few of them are shared by the Value's copies, and
/// take up memory beyond the cache's capacity when the cache has let go of them.
class GEOLRU_API Value {
  /// Printing needs this conversion, so overload resolution prefers any operator that a program has for
  /// Value.
  struct Printed {
    Printed(const Value& value) : bytes{value.view()} {}  // NOLINT(google-explicit-constructor)
    std::string_view bytes;
  };

 public:
  /// No bytes.
  Value() noexcept {}  // NOLINT(modernize-use-equals-default): which would clear all of it
  /// For the library's use. `bytes` lie in `block`, which the caller keeps alive during the call.
  Value(const crdt::Block& block, std::string_view bytes) : size_{static_cast<std::uint32_t>(bytes.size())} {
    if (size_ <= copied_max) {
      copy(copied_, bytes.data(), size_);
    } else {
      block_ = &block;
      shared_ = bytes.data();
      retain();
    }
  }
  Value(const Value& other) : block_{other.block_}, size_{other.size_} {
    take_bytes(other);
    if (block_) retain();
  }
  /// Leaves `other` empty.
  Value(Value&& other) noexcept
      : block_{std::exchange(other.block_, nullptr)}, size_{std::exchange(other.size_, 0)} {
    take_bytes(other);
  }
  Value& operator=(const Value& other) { return *this = Value{other}; }
  /// Leaves `other` empty.
  Value& operator=(Value&& other) noexcept {
    if (this == &other) return *this;
    if (block_) release();
    block_ = std::exchange(other.block_, nullptr);
    size_ = std::exchange(other.size_, 0);
    take_bytes(other);
    return *this;
  }
  ~Value() {
    if (block_) release();
  }

  /// The bytes as characters; valid until this Value is changed, moved from or destroyed. Not terminated by a
  /// zero.
  [[nodiscard]] std::string_view view() const { return {block_ ? shared_ : copied_, size_}; }

  /// The same bytes. They begin at any address: copy what needs an alignment.
  [[nodiscard]] std::span<const std::byte> bytes() const {
    return {reinterpret_cast<const std::byte*>(view().data()), size_};
  }

  /// Returns a copy of the bytes.
  [[nodiscard]] std::string str() const { return std::string{view()}; }

  /// How many bytes.
  [[nodiscard]] std::size_t size() const { return size_; }

  /// Whether the bytes are the same: `cache.get("key") == "value"`.
  friend bool operator==(const Value& a, std::string_view b) { return a.view() == b; }
  friend bool operator==(const Value& a, const Value& b) { return a.view() == b.view(); }

  /// Prints the bytes: `std::cout << *value`.
  template <typename Traits>
  friend std::basic_ostream<char, Traits>& operator<<(std::basic_ostream<char, Traits>& stream,
                                                      Printed value) {
    return stream << std::basic_string_view<char, Traits>{value.bytes.data(), value.bytes.size()};
  }

 private:
  static constexpr std::size_t copied_max = 64 + 48;

  void retain() const;
  void release() const;
  void take_bytes(const Value& other) {
    if (block_) {
      shared_ = other.shared_;
    } else {
      copy(copied_, other.copied_, size_);
    }
  }

  /// Copies up to `copied_max` bytes with overlapping copies of fixed sizes. GCC compiles a short memcpy of
  /// variable size into a string instruction, which is slow to start.
  static void copy(char* to, const char* from, std::size_t size) {
    const auto both_ends = [=](auto width) {
      std::memcpy(to, from, width);
      std::memcpy(to + size - width, from + size - width, width);
    };
    if (size > 64) {
      std::memcpy(to, from, 64);
      std::memcpy(to + size - 48, from + size - 48, 48);
    } else if (size > 32) {
      both_ends(std::integral_constant<std::size_t, 32>{});
    } else if (size >= 16) {
      both_ends(std::integral_constant<std::size_t, 16>{});
    } else if (size >= 8) {
      both_ends(std::integral_constant<std::size_t, 8>{});
    } else if (size >= 4) {
      both_ends(std::integral_constant<std::size_t, 4>{});
    } else {
      for (std::size_t i = 0; i < size; ++i) to[i] = from[i];
    }
  }

  const crdt::Block* block_ = nullptr;  // Owns a reference. Null: the bytes are in `copied_`.
  std::uint32_t size_ = 0;
  union {
    const char* shared_;
    char copied_[copied_max];
  };
};

}  // namespace geolru

#ifdef __cpp_lib_format
/// Formats the bytes like a string.
template <>
struct std::formatter<geolru::Value> : std::formatter<std::string_view> {
  auto format(const geolru::Value& value, auto& context) const {
    return std::formatter<std::string_view>::format(value.view(), context);
  }
};
#endif
