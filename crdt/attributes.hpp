// crdt/attributes.hpp – the optional attributes of an entry, and their encoding. Plain values.
//
// Blocks, messages and snapshots all hold the same bytes. An entry without attributes has none. Otherwise:
//
//   1 byte        bits 0 to 3: number of tags; bit 4: has a refresh time; bit 5: has a logical expiry;
//                 bit 6: the entry records that the source has no value; bit 7: the value is a hash.
//                 Both bits mark an *emptied* hash: a tombstone with the lineage that knows the removed fields.
//   4 bytes       the refresh time, if any
//   4 bytes       the logical expiry, if any
//   5 bytes each  the tags, in ascending order
//
// Numbers are little-endian. Both times are milliseconds after the entry's `as_of`. Between its
// logical expiry and the end of its TTL an entry is "stale": reads miss it, but a failed load may return it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "crdt/lifetime.hpp"
#include "crdt/stamp.hpp"
#include "crdt/tag.hpp"

namespace geolru::crdt {

/// The attributes that a writer requests. Times count from the write.
struct EntryOptions {
  Tags tags = {};
  std::optional<Ms> refresh_after = {};  ///< The entry should be loaded again at this age.
  Ms stale_for{};                        ///< The entry is kept for this long after its TTL.
  bool is_absent = false;                ///< The source has no value. The entry's value must be empty.
  bool is_hash = false;  ///< The value is one of the server's hashes, which reads of bytes miss.

  [[nodiscard]] bool empty() const {
    return tags.empty() && !refresh_after && stale_for == Ms::zero() && !is_absent && !is_hash;
  }
};

/// A view of encoded attributes. The bytes must be valid, and outlive the view.
class Attributes {
 public:
  static constexpr std::size_t time_bytes = 4;
  static constexpr std::size_t tag_bytes = tag_bits / 8;
  static constexpr std::size_t bytes_max = 1 + 2 * time_bytes + Tags::size_max * tag_bytes;

  Attributes() = default;
  explicit Attributes(std::string_view bytes) : bytes_{bytes} {}

  /// Returns the size of the encoding that begins with this byte.
  [[nodiscard]] static constexpr std::size_t size_for(char first) {
    const auto head = static_cast<std::uint8_t>(first);
    return tags_offset(head) + (head & tag_count_mask) * tag_bytes;
  }

  [[nodiscard]] std::string_view bytes() const { return bytes_; }
  [[nodiscard]] bool is_absent() const { return (head() & absent_bit) != 0; }
  [[nodiscard]] bool is_emptied_hash() const { return is_absent() && is_hash(); }
  [[nodiscard]] bool is_hash() const { return (head() & hash_bit) != 0; }
  [[nodiscard]] std::optional<Ms> refresh_after() const { return time_if(refresh_bit, 1); }
  [[nodiscard]] std::optional<Ms> fresh_for() const {
    return time_if(expiry_bit, tags_offset(head()) - time_bytes);
  }
  [[nodiscard]] std::size_t tag_count() const { return head() & tag_count_mask; }
  [[nodiscard]] Tag tag(std::size_t index) const {
    return Tag{number_at(tags_offset(head()) + index * tag_bytes, tag_bytes)};
  }
  [[nodiscard]] Tags tags() const;

 private:
  friend class EntryPlan;
  friend bool are_valid_attributes(std::string_view bytes, std::size_t value_bytes);

  static constexpr unsigned tag_count_mask = 0x0f;
  static constexpr unsigned refresh_bit = 0x10;
  static constexpr unsigned expiry_bit = 0x20;
  static constexpr unsigned absent_bit = 0x40;
  static constexpr unsigned hash_bit = 0x80;

  [[nodiscard]] static constexpr std::size_t tags_offset(unsigned head) {
    return 1 + ((head & refresh_bit) != 0 ? time_bytes : 0) + ((head & expiry_bit) != 0 ? time_bytes : 0);
  }
  [[nodiscard]] unsigned head() const { return bytes_.empty() ? 0 : static_cast<std::uint8_t>(bytes_[0]); }
  [[nodiscard]] std::uint64_t number_at(std::size_t offset, std::size_t size) const {
    std::uint64_t number = 0;
    for (std::size_t i = 0; i < size; ++i)
      number |= std::uint64_t{static_cast<std::uint8_t>(bytes_[offset + i])} << 8 * i;
    return number;
  }
  [[nodiscard]] std::optional<Ms> time_if(unsigned bit, std::size_t offset) const {
    if ((head() & bit) == 0) return std::nullopt;
    return Ms{static_cast<Ms::rep>(number_at(offset, time_bytes))};
  }

  std::string_view bytes_;
};

/// Returns whether untrusted bytes are exactly the attributes of an entry whose value has this size. Empty
/// bytes are valid. The times need no check, because no entry is used beyond its TTL.
[[nodiscard]] bool are_valid_attributes(std::string_view bytes, std::size_t value_bytes);

/// The TTL and the encoded attributes with which an entry is stored.
class EntryPlan {
 public:
  /// Plans an entry that is written `age` after its `as_of`, and must be gone `limit` after its `as_of`. If
  /// `ttl` and the stale period do not fit together, `ttl` is shortened. If the stale period alone does not
  /// fit, it gets what `ttl` leaves. No stale period lasts beyond `exact_ttl_max`.
  EntryPlan(const EntryOptions& options, Ms age, Ms ttl, Ms limit = no_expiry);

  /// Returns the TTL from `as_of`, stale period included.
  [[nodiscard]] Ms ttl() const { return ttl_; }
  [[nodiscard]] std::string_view attributes() const { return {bytes_.data(), size_}; }

 private:
  void append(std::uint64_t number, std::size_t size);

  Ms ttl_{};
  std::array<char, Attributes::bytes_max> bytes_{};
  std::size_t size_ = 0;
};

}  // namespace geolru::crdt
