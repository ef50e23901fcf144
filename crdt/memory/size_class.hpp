// crdt/memory/size_class.hpp – the sizes in which a slab's memory is handed out: steps of 8 up to 256 bytes,
// eight to a doubling up to 4 KiB, then all of which a slab holds a whole number; so little of a slab is left
// over. Values.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

namespace geolru::crdt {

inline constexpr std::size_t page_bytes = 4'096;
inline constexpr unsigned slab_log2 = 16;
inline constexpr std::size_t slab_bytes = std::size_t{1} << slab_log2;

/// Bytes of each class, ascending.
inline constexpr auto class_sizes = [] {
  std::array<std::uint16_t, 71> all{};
  std::size_t bytes = 48;
  for (std::uint16_t& size : all) {
    const std::size_t fit = slab_bytes / bytes;
    size = static_cast<std::uint16_t>(slab_bytes / fit / 8 * 8);
    const std::size_t step = bytes < 256 ? 8 : std::bit_floor(bytes) / 8;
    bytes = bytes + step <= page_bytes || fit == 4 ? bytes + step : slab_bytes / (fit - 1) / 8 * 8;
  }
  return all;
}();

/// Maps a size, in units of eight bytes, to the smallest class that fits it.
inline constexpr auto class_numbers = [] {
  std::array<std::uint8_t, class_sizes.back() / 8 + 1> all{};
  std::uint8_t number = 0;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (class_sizes[number] < i * 8) ++number;
    all[i] = number;
  }
  return all;
}();

class SizeClass {
 public:
  static constexpr std::size_t bytes_min = class_sizes.front();
  static constexpr std::size_t bytes_max = class_sizes.back();
  static constexpr unsigned count = class_sizes.size();

  /// Returns the smallest class that fits `bytes`, which must be at most `bytes_max`.
  [[nodiscard]] static constexpr SizeClass of(std::size_t bytes) {
    return SizeClass{class_numbers[(bytes + 7) / 8]};
  }
  explicit constexpr SizeClass(unsigned number) : number_{static_cast<std::uint8_t>(number)} {}

  [[nodiscard]] constexpr unsigned number() const { return number_; }
  /// A multiple of eight.
  [[nodiscard]] constexpr std::size_t bytes() const { return class_sizes[number_]; }
  /// Returns whether this many blocks fit into a slab.
  [[nodiscard]] constexpr bool fits(std::size_t blocks) const { return blocks * bytes() <= slab_bytes; }

 private:
  std::uint8_t number_;
};

static_assert(SizeClass::bytes_max == slab_bytes / 4);

}  // namespace geolru::crdt
