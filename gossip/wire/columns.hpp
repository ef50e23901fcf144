// gossip/wire/columns.hpp – encodes records as columns, and computes message sizes. Private to the codec.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include <capnp/message.h>
#include <message.capnp.h>

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

inline constexpr std::size_t word = sizeof(capnp::word);
constexpr std::size_t words(std::size_t bytes) { return (bytes + word - 1) / word; }
constexpr std::size_t text_words(std::string_view text) { return words(text.size() + 1); }  // Counts the NUL.
template <typename Element>
constexpr std::size_t list_words(std::size_t count) {
  return words(count * sizeof(Element));
}

constexpr std::uint64_t to_wire(Origin origin) { return std::to_underlying(origin); }

/// Fills a list in order. A one-entry list stands for a column of equal values, so add() stays on that entry.
template <typename Builder>
class ColumnWriter {
 public:
  explicit ColumnWriter(Builder list) : list_{list}, step_{list.size() > 1 ? 1u : 0u} {}
  void add(auto value) {
    list_.set(at_, static_cast<decltype(list_[0])>(value));
    at_ += step_;
  }

 private:
  Builder list_;
  unsigned at_ = 0;
  unsigned step_;
};

/// Tracks whether all values of a column are equal, in which case the column is sent as one entry.
template <typename Value>
class ConstantColumnCheck {
 public:
  void see(Value value) {
    constant_ = constant_ && (!seen_ || value == value_);
    value_ = value;
    seen_ = true;
  }
  [[nodiscard]] unsigned entries(std::size_t count) const {
    return static_cast<unsigned>(constant_ ? std::min<std::size_t>(count, 1) : count);
  }

 private:
  Value value_{};
  bool seen_ = false;
  bool constant_ = true;
};

/// The column sizes of a batch of records, which must be known before the message is allocated.
struct RecordSizes {
  explicit RecordSizes(const std::vector<crdt::Outgoing>& records);
  [[nodiscard]] std::size_t column_words() const;
  [[nodiscard]] std::size_t message_words() const {
    return capnp::sizeInWords<schema::Records>() + column_words();
  }
  [[nodiscard]] bool one_origin() const { return origins.size() <= 1; }

  std::size_t count = 0;
  std::size_t values = 0;
  std::size_t large = 0;  // Number of values that are sent in chunks.
  std::size_t bytes = 0;
  bool has_marks = false;       // A record without its key is marked as ordinary.
  std::size_t as_ofs = 0;       // Number of records whose as-of time differs from their stamp.
  std::vector<Origin> origins;  // The distinct origins, ascending.
  ConstantColumnCheck<std::uint8_t> flag;
  ConstantColumnCheck<std::uint32_t> ttl;
  ConstantColumnCheck<std::size_t> key_size;
  ConstantColumnCheck<std::size_t> value_size;
  ConstantColumnCheck<std::size_t> large_size;
};

/// Writes the records into `to`. If `bytes` is given, the keys and values go there instead.
void fill(const std::vector<crdt::Outgoing>& records, const RecordSizes& sizes, schema::Records::Builder to,
          std::optional<kj::byte*> bytes = std::nullopt);

}  // namespace geolru::gossip
