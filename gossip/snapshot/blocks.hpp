// gossip/snapshot/blocks.hpp – the framing of a stored file: a preamble, checksummed blocks of little-endian
// fields, and an empty block at the end. docs/internals/snapshots.md has the layout. Not thread-safe.
#pragma once

#include <bit>
#include <concepts>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

#include "gossip/snapshot/snapshot.hpp"

namespace geolru::gossip::snapshot {

static_assert(std::endian::native == std::endian::little, "fields are copied as they lie in memory");

/// The bits of a record's first byte.
namespace flag {
inline constexpr std::uint8_t has_value = 1, is_deleted = 2, is_backdated = 4, was_read = 8, is_ordinary = 16,
                              has_lineage = 32, all = 63;
}

/// The values whose age is above that of the previous class and at most `age_max`. The header lists the
/// classes, so that a smaller cache can choose the most recently used values in one pass.
struct AgeClass {
  std::uint32_t age_max = 0;
  std::uint64_t values = 0;
  std::uint64_t bytes = 0;  ///< Total size of the keys and values.
};

class FileBlockWriter {
 public:
  explicit FileBlockWriter(const Sink& sink, const Format& format = snapshot_format);

  template <std::unsigned_integral Number>
  void put(Number number) {
    put_bytes({reinterpret_cast<const char*>(&number), sizeof number});
  }
  void put_bytes(std::string_view bytes) {
    if (buffer_.size() - used_ < bytes.size()) buffer_.resize(used_ + bytes.size() + block_bytes_target);
    if (!bytes.empty()) std::memcpy(buffer_.data() + used_, bytes.data(), bytes.size());
    used_ += bytes.size();
  }
  [[nodiscard]] bool is_full() const { return used_ >= block_bytes_target; }
  /// Passes the block to the sink, unless it is empty.
  void end_block() {
    if (used_ != sizeof(std::uint32_t)) write_block();
  }
  /// Ends the last block and the file.
  void finish();

 private:
  static constexpr std::size_t block_bytes_target = 128 * 1024;

  void write_block();

  const Sink& sink_;
  std::string buffer_;  // Begins with room for the block's length.
  std::size_t used_ = sizeof(std::uint32_t);
  std::uint64_t checksum_;
};

/// All calls throw UnusableFileError if the file is damaged or truncated.
class FileBlockReader {
 public:
  explicit FileBlockReader(const Source& source, const Format& format = snapshot_format);

  /// Reads and verifies the next block, and invalidates all views. Returns false at the end of the file.
  [[nodiscard]] bool next_block();
  [[nodiscard]] std::uint32_t version() const { return version_; }
  [[nodiscard]] bool has_more() const { return !rest_.empty(); }
  template <std::unsigned_integral Number>
  [[nodiscard]] Number take() {
    Number number = 0;
    std::memcpy(&number, take_bytes(sizeof number).data(), sizeof number);
    return number;
  }
  [[nodiscard]] std::string_view take_bytes(std::size_t size) {
    require(size <= rest_.size(), "a field runs past the end of its block");
    const std::string_view bytes{rest_.data(), size};
    rest_.remove_prefix(size);
    return bytes;
  }
  void require(bool holds, const char* otherwise) const {
    if (!holds) [[unlikely]]
      throw_damaged(otherwise);
  }

 private:
  [[noreturn]] void throw_damaged(const char* what) const;
  void read(char* to, std::size_t size);

  const Source& source_;
  std::string buffer_;
  std::string_view rest_;
  std::uint64_t offset_ = 0, block_offset_ = 0;  // In the file: of the next byte, and of the current block.
  std::uint32_t version_ = 0;
  std::uint64_t checksum_ = 0;
};

// The fields that both kinds of file have.
void put_name(FileBlockWriter& out, std::string_view name);
void put_time(FileBlockWriter& out, WallMs time);
void put_origins(FileBlockWriter& out, const std::vector<Origin>& origins);
[[nodiscard]] std::string_view take_name(FileBlockReader& in);
[[nodiscard]] WallMs take_time(FileBlockReader& in);
[[nodiscard]] Origin take_origin(FileBlockReader& in);
[[nodiscard]] std::vector<Origin> take_origins(FileBlockReader& in);

}  // namespace geolru::gossip::snapshot
