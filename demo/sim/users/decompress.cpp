// demo/sim/users/decompress.cpp – see decompress.hpp.
#include "demo/sim/users/decompress.hpp"

#define ZLIB_CONST
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <array>
#include <memory>
#include <new>
#include <stdexcept>
#include <string_view>
#include <utility>

namespace geolru::sim {

namespace {

constexpr std::size_t unpack_chunk_bytes = 1 << 16;

std::string from_zstd(std::string_view packed) {
  const std::unique_ptr<ZSTD_DStream, decltype(&ZSTD_freeDStream)> stream{ZSTD_createDStream(),
                                                                          &ZSTD_freeDStream};
  if (!stream) throw std::bad_alloc{};
  std::string plain;
  std::array<char, unpack_chunk_bytes> chunk;
  ZSTD_inBuffer in{packed.data(), packed.size(), 0};
  std::size_t left = 1;
  while (in.pos < in.size) {
    ZSTD_outBuffer out{chunk.data(), chunk.size(), 0};
    left = ZSTD_decompressStream(stream.get(), &out, &in);
    if (ZSTD_isError(left))
      throw std::runtime_error(std::string{"the zstd data is damaged: "} + ZSTD_getErrorName(left));
    plain.append(chunk.data(), out.pos);
  }
  if (left != 0) throw std::runtime_error("the zstd data ends too early");
  return plain;
}

std::string from_gzip(std::string_view packed) {
  z_stream stream{};
  if (inflateInit2(&stream, MAX_WBITS + 16 /* expect a gzip header */) != Z_OK) throw std::bad_alloc{};
  const std::unique_ptr<z_stream, decltype(&inflateEnd)> guard{&stream, &inflateEnd};
  std::string plain;
  std::array<char, unpack_chunk_bytes> chunk;
  for (int status = Z_OK; status != Z_STREAM_END || !packed.empty();) {
    if (status == Z_STREAM_END) inflateReset(&stream);  // Concatenated gzip files form one file.
    const std::size_t available = std::min(packed.size(), chunk.size());
    stream.next_in = reinterpret_cast<const Bytef*>(packed.data());
    stream.avail_in = static_cast<uInt>(available);
    stream.next_out = reinterpret_cast<Bytef*>(chunk.data());
    stream.avail_out = static_cast<uInt>(chunk.size());
    status = inflate(&stream, Z_NO_FLUSH);
    if (status == Z_BUF_ERROR) throw std::runtime_error("the gzip data ends too early");
    if (status != Z_OK && status != Z_STREAM_END) {
      throw std::runtime_error(std::string{"the gzip data is damaged: "} +
                               (stream.msg != nullptr ? stream.msg : zError(status)));
    }
    packed.remove_prefix(available - stream.avail_in);
    plain.append(chunk.data(), chunk.size() - stream.avail_out);
  }
  return plain;
}

}  // namespace

std::string decompress(std::string content) {
  // The second magic number starts a skippable frame, which pzstd writes first.
  if (content.starts_with("\x28\xb5\x2f\xfd") || content.starts_with("\x50\x2a\x4d\x18"))
    return from_zstd(content);
  if (content.starts_with("\x1f\x8b")) return from_gzip(content);
  constexpr std::array<std::pair<std::string_view, const char*>, 4> others{
      {{"\3757zXZ", "xz"},
       {"BZh91AY", "bzip2"},
       {"\x04\x22\x4d\x18", "LZ4"},
       {"PK\x03\x04", "ZIP (or Excel)"}}};
  for (const auto& [magic, format] : others) {
    if (content.starts_with(magic))
      throw std::runtime_error(std::string{"it is in "} + format + " format; use plain text, gzip or zstd");
  }
  return content;
}

}  // namespace geolru::sim
