#include "gossip/snapshot/blocks.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <utility>

namespace geolru::gossip::snapshot {
namespace {

/// Exceeds a full block plus the largest record, and the largest header.
constexpr std::uint32_t block_bytes_max = 16 * 1024 * 1024;

/// Each checksum seeds the next, so a block that is missing, repeated or moved is noticed too.
std::uint64_t checksum_of(std::string_view payload, std::uint64_t previous) {
  return XXH3_64bits_withSeed(payload.data(), payload.size(), previous);
}

}  // namespace

Source source_of(std::string_view file) {
  return [file](char* to, std::size_t size) mutable {
    const std::size_t copied = file.copy(to, size);
    file.remove_prefix(copied);
    return copied;
  };
}

FileBlockWriter::FileBlockWriter(const Sink& sink, const Format& format)
    : sink_{sink}, buffer_(block_bytes_target, '\0'), checksum_{format.version} {
  sink_(std::string{format.magic}.append(reinterpret_cast<const char*>(&format.version),
                                         sizeof format.version));
}

void FileBlockWriter::finish() {
  end_block();
  write_block();
}

void FileBlockWriter::write_block() {
  const auto length = static_cast<std::uint32_t>(used_ - sizeof(std::uint32_t));
  std::memcpy(buffer_.data(), &length, sizeof length);
  checksum_ = checksum_of({buffer_.data() + sizeof length, length}, checksum_);
  put(checksum_);
  sink_({buffer_.data(), used_});
  used_ = sizeof length;
}

FileBlockReader::FileBlockReader(const Source& source, const Format& format) : source_{source} {
  std::string begins(format.magic.size(), '\0');
  read(begins.data(), begins.size());
  if (begins != format.magic)
    throw UnusableFileError{EscapedLogText{
        "it is damaged or is not ", format.name, ": it does not begin with ",
        Quoted{format.magic}}.text()};
  read(reinterpret_cast<char*>(&version_), sizeof version_);
  checksum_ = version_;
  if (version_ >= 1 && version_ <= format.version) return;
  throw UnusableFileError{EscapedLogText{"it is damaged or from a later release: its format has version ",
                                         version_, ", and this release reads up to version ", format.version}
                              .text()};
}

bool FileBlockReader::next_block() {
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

void FileBlockReader::read(char* to, std::size_t size) {
  const std::size_t got = source_(to, size);
  offset_ += got;
  if (got != size)
    throw UnusableFileError{EscapedLogText{"it is truncated: it ends after ", offset_, " bytes"}.text()};
}

void FileBlockReader::throw_damaged(const char* what) const {
  throw UnusableFileError{EscapedLogText{
      "it is damaged in the block at byte ", block_offset_, ": ",
      std::string_view{what}}.text()};
}

void put_name(FileBlockWriter& out, std::string_view name) {
  out.put(static_cast<std::uint8_t>(name.size()));
  out.put_bytes(name);
}

void put_time(FileBlockWriter& out, WallMs time) {
  out.put(static_cast<std::uint64_t>(std::max(time.time_since_epoch(), Ms{0}).count()));
}

void put_origins(FileBlockWriter& out, const std::vector<Origin>& origins) {
  out.put(static_cast<std::uint32_t>(origins.size()));
  for (const Origin origin : origins) out.put(std::to_underlying(origin));
}

std::string_view take_name(FileBlockReader& in) { return in.take_bytes(in.take<std::uint8_t>()); }

WallMs take_time(FileBlockReader& in) {
  const auto ms = in.take<std::uint64_t>();
  in.require(ms >> 48 == 0, "a time is out of range");
  return WallMs{Ms{static_cast<Ms::rep>(ms)}};
}

Origin take_origin(FileBlockReader& in) {
  const Origin origin{in.take<std::uint64_t>()};
  in.require(origin != Origin::none, "an origin is zero");
  return origin;
}

std::vector<Origin> take_origins(FileBlockReader& in) {
  std::vector<Origin> origins;
  for (auto left = in.take<std::uint32_t>(); left != 0; --left) origins.push_back(take_origin(in));
  if (origins.size() > RestoreStatus::runs_max) throw UnusableFileError{"it lists too many members"};
  return origins;
}

}  // namespace geolru::gossip::snapshot
