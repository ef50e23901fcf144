#include "gossip/snapshot/blocks.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <array>

namespace geolru::gossip::snapshot {
namespace {

/// Exceeds a full block plus the largest record, and the largest header.
constexpr std::uint32_t block_bytes_max = 16 * 1024 * 1024;

/// Each checksum seeds the next, so a block that is missing, repeated or moved is noticed too.
std::uint64_t checksum_of(std::string_view payload, std::uint64_t previous) {
  return XXH3_64bits_withSeed(payload.data(), payload.size(), previous);
}

}  // namespace

BlockWriter::BlockWriter(const Sink& sink, std::uint32_t version)
    : sink_{sink}, buffer_(block_bytes_target, '\0'), checksum_{version} {
  sink_(std::string{magic}.append(reinterpret_cast<const char*>(&version), sizeof version));
}

void BlockWriter::finish() {
  end_block();
  write_block();
}

void BlockWriter::write_block() {
  const auto length = static_cast<std::uint32_t>(used_ - sizeof(std::uint32_t));
  std::memcpy(buffer_.data(), &length, sizeof length);
  checksum_ = checksum_of({buffer_.data() + sizeof length, length}, checksum_);
  put(checksum_);
  sink_({buffer_.data(), used_});
  used_ = sizeof length;
}

BlockReader::BlockReader(const Source& source) : source_{source} {
  std::array<char, magic.size()> begins{};
  read(begins.data(), begins.size());
  if (std::string_view{begins.data(), begins.size()} != magic)
    throw Unusable{"it is damaged or is not a snapshot: it does not begin with \"GEOLRUSN\""};
  read(reinterpret_cast<char*>(&version_), sizeof version_);
  checksum_ = version_;
  if (version_ >= 1 && version_ <= format_version) return;
  throw Unusable{Words{"it is damaged or from a later release: its format has version ", version_,
                       ", and this release reads up to version ", format_version}
                     .text()};
}

bool BlockReader::next_block() {
  block_offset_ = offset_;
  std::uint32_t length = 0;
  read(reinterpret_cast<char*>(&length), sizeof length);
  require(length <= block_bytes_max, "its length is impossible");
  std::uint64_t stored = 0;
  if (buffer_.size() < length + sizeof stored) buffer_.resize(length + sizeof stored);
  read(buffer_.data(), length + sizeof stored);
  std::memcpy(&stored, buffer_.data() + length, sizeof stored);
  rest_ = {buffer_.data(), length};
  checksum_ = checksum_of(rest_, checksum_);
  require(checksum_ == stored, "its checksum does not match");
  if (length != 0) return true;
  char more = 0;
  require(source_(&more, 1) == 0, "bytes follow the end of the snapshot");
  return false;
}

void BlockReader::read(char* to, std::size_t size) {
  const std::size_t got = source_(to, size);
  offset_ += got;
  if (got != size) throw Unusable{Words{"it is truncated: it ends after ", offset_, " bytes"}.text()};
}

void BlockReader::throw_damaged(const char* what) const {
  throw Unusable{
      Words{"it is damaged in the block at byte ", block_offset_, ": ", std::string_view{what}}.text()};
}

}  // namespace geolru::gossip::snapshot
