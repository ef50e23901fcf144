#include "gossip/wire/rows.hpp"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "gossip/wire/bounds.hpp"

namespace geolru::gossip {
namespace {

constexpr unsigned counter_bits = 16;
constexpr std::uint64_t ms_max = ~std::uint64_t{0} >> counter_bits;

class Writer {
 public:
  Writer(std::size_t rows, std::size_t row_bytes) { bytes_.reserve(6 + rows * row_bytes); }

  void number(std::uint64_t value) {
    for (; value >= 0x80; value >>= 7) bytes_.push_back(static_cast<std::byte>(value | 0x80));
    bytes_.push_back(static_cast<std::byte>(value));
  }
  void origin(Origin origin) {
    for (unsigned bit = 0; bit < 64; bit += 8)
      bytes_.push_back(static_cast<std::byte>(std::to_underlying(origin) >> bit));
  }
  void stamp(Hlc hlc, std::uint64_t base) {
    if (hlc.is_zero()) return number(0);
    number((hlc.raw >> counter_bits) - base + 1);
    number(hlc.raw & 0xffff);
  }
  [[nodiscard]] std::vector<std::byte> take() { return std::move(bytes_); }

 private:
  std::vector<std::byte> bytes_;
};

/// Reads encoded rows. After truncated or malformed input, every read returns 0 and ok() is false.
class Reader {
 public:
  explicit Reader(std::span<const std::byte> bytes) : bytes_{bytes} {}

  [[nodiscard]] bool ok() const { return ok_; }
  [[nodiscard]] bool at_end() const { return bytes_.empty(); }

  /// Reads a LEB128 number up to `most`. Rejects padding with zeros, so that each number has one encoding.
  std::uint64_t number(std::uint64_t most) {
    std::uint64_t value = 0;
    for (unsigned bit = 0; bit < 56 && !bytes_.empty(); bit += 7) {
      const auto byte = std::to_integer<std::uint64_t>(bytes_.front());
      bytes_ = bytes_.subspan(1);
      value |= (byte & 0x7f) << bit;
      if (byte >= 0x80) continue;
      if (value > most || (byte == 0 && bit != 0)) break;
      return value;
    }
    return fail();
  }
  Origin origin() {
    if (bytes_.size() < 8) return Origin{fail()};
    std::uint64_t value = 0;
    for (unsigned i = 8; i-- > 0;) value = value << 8 | std::to_integer<std::uint64_t>(bytes_[i]);
    bytes_ = bytes_.subspan(8);
    return Origin{value};
  }
  Hlc stamp(std::uint64_t base) {
    const std::uint64_t ms = number(ms_max - base + 1);
    if (ms == 0) return {};
    const Hlc hlc{(base + ms - 1) << counter_bits | number(0xffff)};
    if (hlc.is_zero()) fail();
    return hlc;
  }

 private:
  std::uint64_t fail() {
    ok_ = false;
    bytes_ = {};
    return 0;
  }

  std::span<const std::byte> bytes_;
  bool ok_ = true;
};

using OriginRow = Stamps::value_type;
Hlc time_of(Hlc row) { return row; }
Hlc time_of(const OriginRow& row) { return row.second; }

template <typename Row>
std::vector<std::byte> pack_rows(const std::vector<Row>& rows, std::size_t row_bytes) {
  if (rows.empty()) return {};
  std::uint64_t base = ms_max;
  for (const Row& row : rows) {
    if (!time_of(row).is_zero()) base = std::min(base, time_of(row).raw >> counter_bits);
  }
  Writer writer{rows.size(), row_bytes};
  writer.number(base);
  for (const Row& row : rows) {
    if constexpr (std::is_same_v<Row, OriginRow>) writer.origin(row.first);
    writer.stamp(time_of(row), base);
  }
  return writer.take();
}

template <typename Row>
std::optional<std::vector<Row>> unpack_rows(std::span<const std::byte> bytes, std::size_t row_bytes) {
  std::vector<Row> rows;
  if (bytes.empty()) return rows;
  rows.reserve(std::min(bytes.size() / row_bytes, limits::digest_rows_max));
  Reader reader{bytes};
  const std::uint64_t base = reader.number(ms_max);
  while (!reader.at_end()) {
    if (rows.size() == limits::digest_rows_max) return std::nullopt;
    if constexpr (std::is_same_v<Row, OriginRow>) {
      const Origin origin = reader.origin();
      if (origin <= (rows.empty() ? Origin::none : rows.back().first)) return std::nullopt;
      rows.emplace_back(origin, reader.stamp(base));
    } else {
      rows.push_back(reader.stamp(base));
    }
  }
  if (!reader.ok()) return std::nullopt;
  return rows;
}

}  // namespace

std::vector<std::byte> pack(const Stamps& stamps) { return pack_rows(stamps, 12); }
std::vector<std::byte> pack(const std::vector<Hlc>& times) { return pack_rows(times, 4); }

std::optional<Stamps> unpack_stamps(std::span<const std::byte> bytes) {
  return unpack_rows<OriginRow>(bytes, 10);
}
std::optional<std::vector<Hlc>> unpack_times(std::span<const std::byte> bytes) {
  return unpack_rows<Hlc>(bytes, 2);
}

}  // namespace geolru::gossip
