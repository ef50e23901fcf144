// crdt/lineage/encoding.hpp – stores a lineage as bytes beside its value. Pure functions.
//
// Blocks, messages and snapshots all hold the same bytes. A number has 7 bits in each byte, lowest first, and the high
// bit says that another byte follows. A word has 8 bytes, little-endian.
//
//   head   a number: twice the spelling, plus 1 if the lineage is opaque; `born` as a word; `born - after`; `settled`
//          and `ttl_given`, each as 1 plus its distance from `born`; the number of runs. A time of zero is written as 0.
//   runs   for each: the origin as a word, `first - born`, and `last - first`
//   rows   for each field, in the order of the value: the size of the row, and the field's parts
//   part   twice the position of its run, plus 1 for a cell; `at - first`; a cell's amount in zigzag encoding, or a
//          write's size and content. Positions count from 1, and a settled part has 0.
//
// A write at the beginning of its row has no content, because the value shows that.
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>

#include "crdt/base/sized.hpp"
#include "crdt/lineage/lineage.hpp"

namespace geolru::crdt {

/// A value with its encoded lineage.
struct EncodedLineage {
  std::string value, lineage;
};

/// Returns nullopt if the bytes are no lineage of the value. The result views `value`.
[[nodiscard]] std::optional<Lineage> decode_lineage(std::string_view lineage, std::string_view value,
                                                    bool is_hash);
/// Returns nullopt if a sum overflows its spelling, if a counter is no number, or if the result is too large.
[[nodiscard]] std::optional<EncodedLineage> encode_lineage(const Lineage& lineage);

/// Returns whether a value and a lineage of this size still travel in one message. Larger values have no lineage.
[[nodiscard]] bool has_room_for_lineage(std::string_view value, std::size_t lineage_bytes);
/// Returns whether untrusted bytes have a valid head, and one row for each field. Whoever reads a row checks its parts.
[[nodiscard]] bool is_valid_lineage(std::string_view lineage, std::string_view value, bool is_hash);

// -- For passes that copy most rows unread -------------------------------------------------------------

/// Reads the fields of a hash, each of which is its name and its content as sized.hpp encodes them.
class HashReader {
 public:
  struct Field {
    std::string_view name, content;
  };

  explicit HashReader(std::string_view value) : rest_{value} {}

  /// Returns nullopt at the end, and before a malformed field.
  [[nodiscard, gnu::always_inline]] std::optional<Field> next() {
    std::string_view rest = rest_;
    const std::optional<std::string_view> name = sized::take(rest);
    const std::optional<std::string_view> content = name ? sized::take(rest) : std::nullopt;
    if (!content) return std::nullopt;
    rest_ = rest;
    return Field{*name, *content};
  }
  [[nodiscard]] std::string_view rest() const { return rest_; }

 private:
  std::string_view rest_;
};

/// A part as it is encoded.
struct EncodedPart {
  std::uint64_t run = 0;     ///< Its position in the head, from 1. 0: the part is settled.
  std::uint64_t offset = 0;  ///< The time since the beginning of the run.
  bool is_cell = false;
  std::int64_t amount = 0;
  std::string_view content = {};
};

/// Reads untrusted bytes. After a read beyond their end, the reader is invalid and at its end.
class LineageReader {
 public:
  explicit LineageReader(std::string_view bytes) : rest_{bytes} {}

  [[nodiscard]] std::optional<LineageHead> head();
  std::string_view row() { return bytes(number()); }
  /// Reads from the bytes of one row.
  [[nodiscard]] EncodedPart part(bool is_first);

  [[nodiscard]] std::string_view rest() const { return rest_; }
  [[nodiscard]] bool is_valid() const { return is_valid_; }
  [[nodiscard]] bool has_read_all() const { return is_valid_ && rest_.empty(); }

 private:
  std::string_view bytes(std::uint64_t size) {
    if (size > rest_.size()) [[unlikely]] {
      is_valid_ = false;
      return rest_ = {};
    }
    const std::string_view taken{rest_.data(), size};
    rest_.remove_prefix(size);
    return taken;
  }
  std::uint64_t number() {
    std::uint64_t all = 0;
    for (unsigned shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<std::uint8_t>(rest_.front());
      rest_.remove_prefix(1);
      all |= std::uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80) return all;
    }
    is_valid_ = false;
    rest_ = {};
    return 0;
  }
  std::uint64_t word();

  std::string_view rest_;
  bool is_valid_ = true;
};

class LineageWriter {
 public:
  /// `rows_bytes` is the expected size of the rows.
  LineageWriter(const LineageHead& head, std::size_t rows_bytes);

  void begin_row();
  void put(const EncodedPart& part);
  void end_row();
  /// Appends whole rows, or within a row, parts that do not change their places.
  void copy(std::string_view encoded);

  [[nodiscard]] std::string finish() &&;

 private:
  /// Returns the end of the written bytes, with room for `more` behind it.
  char* room_for(std::size_t more);
  void advance_to(const char* end) { size_ = static_cast<std::size_t>(end - buffer_.data()); }

  std::string buffer_;
  std::size_t size_ = 0;
  std::size_t row_ = 0;  // Where the parts of the current row begin.
};

}  // namespace geolru::crdt
