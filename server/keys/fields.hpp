// server/keys/fields.hpp – the fields of a hash, and their encoding as one value. Not thread-safe.
//
// The value is each field's name and then its content, in the order of their creation. Each of the two is its
// size in 4 bytes, little-endian, followed by its bytes. Snapshots and other nodes hold this encoding, so every
// later release must read it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <geolru/entry.hpp>

namespace geolru::server {

/// A decoded hash. Reading or changing one field takes amortized constant time, and a change that throws has no
/// effect. Views of names and contents are valid until the next change.
///
/// Each field has a slot with the positions of its bytes, which are either in the stored value or in a log that
/// changes append to. An erased field keeps its slot, and replaced bytes stay in the log, until such garbage
/// outweighs the rest.
class Fields {
 public:
  struct Field {
    std::string_view name, content;
  };

  /// What the changes since the decoding have done to a field. A write outranks an addition.
  enum class Edit : std::uint8_t { none, added, written };

  /// Decodes a value of the cache without copying its bytes. Throws CommandError if the value is malformed.
  explicit Fields(Value stored);
  /// Decodes a string, and keeps it as the start of the log. Throws CommandError if the string is malformed.
  explicit Fields(std::string encoded);

  /// Returns one field's content. It reads only as far as that field, and allocates nothing.
  [[nodiscard]] static std::optional<std::string_view> look_up(std::string_view encoded,
                                                               std::string_view name);

  [[nodiscard]] std::size_t count() const { return count_; }
  [[nodiscard]] std::size_t encoded_bytes() const { return encoded_bytes_; }
  [[nodiscard]] std::optional<std::string_view> get(std::string_view name) const;

  /// Visits the fields in the order of their creation.
  template <typename Visit>
  void for_each(Visit visit) const {
    for (const Slot& slot : slots_)
      if (!slot.is_erased()) visit(field_of(slot));
  }

  /// Returns a random field. The hash must not be empty.
  template <typename Random>
  [[nodiscard]] Field pick(Random& random) const {
    for (std::uniform_int_distribution<std::size_t> position{0, slots_.size() - 1};;)
      if (const Slot& slot = slots_[position(random)]; !slot.is_erased()) return field_of(slot);
  }

  /// Sets fields from alternating names and contents, and returns how many are new. Throws CommandError if the
  /// encoding would exceed `bytes_max`.
  std::size_t set(std::span<const std::string_view> pairs, std::size_t bytes_max, Edit edit = Edit::written);
  /// Returns how many of the fields existed.
  std::size_t erase(std::span<const std::string_view> names);

  /// Returns the hash as one value, which is empty if no field is left.
  [[nodiscard]] std::string encode() const;
  [[nodiscard]] bool has_edits() const { return has_edits_; }
  /// Returns the value of `EntryChange::edited_fields`.
  [[nodiscard]] std::string encode_edits() const;

 private:
  static constexpr std::uint32_t none = UINT32_MAX;

  /// Positions count through the stored value, and then through the log.
  struct Range {
    std::uint32_t position = none, size = 0;
  };
  struct Slot {
    Range name, content;
    Edit edit = Edit::none;
    [[nodiscard]] bool is_erased() const { return name.position == none; }
  };

  void decode(std::string_view encoded);
  [[nodiscard]] std::string_view bytes_of(Range range) const {
    return range.position < stored_bytes_.size()
               ? std::string_view{stored_bytes_.data() + range.position, range.size}
               : std::string_view{log_.data() + (range.position - stored_bytes_.size()), range.size};
  }
  [[nodiscard]] Field field_of(const Slot& slot) const {
    return {bytes_of(slot.name), bytes_of(slot.content)};
  }
  [[nodiscard]] Range append(std::string_view bytes);

  void prepare_index(std::size_t searches, std::size_t new_slots) const;
  void add_to_index(std::uint32_t slot) const;
  [[nodiscard]] std::uint32_t find(std::string_view name) const;

  [[nodiscard]] std::vector<std::string_view> checked_pairs(std::span<const std::string_view> pairs,
                                                            std::size_t bytes_max) const;
  std::size_t set_unchecked(std::span<const std::string_view> pairs, Edit edit);
  void compact();

  std::shared_ptr<const Value> stored_;
  std::string_view stored_bytes_;
  std::string log_;
  std::vector<Slot> slots_;
  std::size_t count_ = 0, encoded_bytes_ = 0;
  bool has_edits_ = false;
  // A hash table of slot numbers, with linear probing. It is empty until there have been many searches.
  mutable std::vector<std::uint32_t> index_;
  mutable std::size_t searches_ = 0;
};

}  // namespace geolru::server
