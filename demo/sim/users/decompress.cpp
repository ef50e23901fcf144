// demo/sim/users/decompress.cpp – see decompress.hpp.
#include "demo/sim/users/decompress.hpp"

#define ZLIB_CONST
#include <zlib.h>
#include <zstd.h>

#include <array>
#include <memory>
#include <new>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

namespace geolru::sim {

namespace {

constexpr std::size_t unpack_chunk_bytes = 1 << 16;

/// Reads a stream in chunks.
class Chunks {
 public:
  explicit Chunks(std::istream& in) : in_{in} {}

  /// Returns the unused bytes of the present chunk, or else the next chunk. It is empty at the end.
  std::string_view peek() {
    if (rest_.empty()) {
      in_.read(chunk_.data(), std::ssize(chunk_));
      if (in_.bad()) throw std::runtime_error("reading failed");
      rest_ = {chunk_.data(), static_cast<std::size_t>(in_.gcount())};
    }
    return rest_;
  }
  void skip(std::size_t bytes) { rest_.remove_prefix(bytes); }

 private:
  std::istream& in_;
  std::array<char, unpack_chunk_bytes> chunk_;
  std::string_view rest_;
};

void from_zstd(Chunks& packed, const PieceSink& take) {
  const std::unique_ptr<ZSTD_DStream, decltype(&ZSTD_freeDStream)> stream{ZSTD_createDStream(),
                                                                          &ZSTD_freeDStream};
  if (!stream) throw std::bad_alloc{};
  std::array<char, unpack_chunk_bytes> chunk;
  for (std::size_t left = 1; left != 0 || !packed.peek().empty();) {
    const std::string_view input = packed.peek();
    ZSTD_inBuffer in{input.data(), input.size(), 0};
    ZSTD_outBuffer out{chunk.data(), chunk.size(), 0};
    left = ZSTD_decompressStream(stream.get(), &out, &in);
    if (ZSTD_isError(left))
      throw std::runtime_error(std::string{"the zstd data is damaged: "} + ZSTD_getErrorName(left));
    if (input.empty() && out.pos == 0 && left != 0) throw std::runtime_error("the zstd data ends too early");
    packed.skip(in.pos);
    take({chunk.data(), out.pos});
  }
}

void from_gzip(Chunks& packed, const PieceSink& take) {
  z_stream stream{};
  if (inflateInit2(&stream, MAX_WBITS + 16 /* expect a gzip header */) != Z_OK) throw std::bad_alloc{};
  const std::unique_ptr<z_stream, decltype(&inflateEnd)> guard{&stream, &inflateEnd};
  std::array<char, unpack_chunk_bytes> chunk;
  for (int status = Z_OK; status != Z_STREAM_END || !packed.peek().empty();) {
    if (status == Z_STREAM_END) inflateReset(&stream);  // Concatenated gzip files form one file.
    const std::string_view input = packed.peek();
    stream.next_in = reinterpret_cast<const Bytef*>(input.data());
    stream.avail_in = static_cast<uInt>(input.size());
    stream.next_out = reinterpret_cast<Bytef*>(chunk.data());
    stream.avail_out = static_cast<uInt>(chunk.size());
    status = inflate(&stream, Z_NO_FLUSH);
    if (status == Z_BUF_ERROR) throw std::runtime_error("the gzip data ends too early");
    if (status != Z_OK && status != Z_STREAM_END) {
      throw std::runtime_error(std::string{"the gzip data is damaged: "} +
                               (stream.msg != nullptr ? stream.msg : zError(status)));
    }
    packed.skip(input.size() - stream.avail_in);
    take({chunk.data(), chunk.size() - stream.avail_out});
  }
}

}  // namespace

void decompress(std::istream& in, const PieceSink& take) {
  Chunks chunks{in};
  const std::string_view content = chunks.peek();
  // The second magic number starts a skippable frame, which pzstd writes first.
  if (content.starts_with("\x28\xb5\x2f\xfd") || content.starts_with("\x50\x2a\x4d\x18"))
    return from_zstd(chunks, take);
  if (content.starts_with("\x1f\x8b")) return from_gzip(chunks, take);
  constexpr std::array<std::pair<std::string_view, const char*>, 4> others{
      {{"\3757zXZ", "xz"},
       {"BZh91AY", "bzip2"},
       {"\x04\x22\x4d\x18", "LZ4"},
       {"PK\x03\x04", "ZIP (or Excel)"}}};
  for (const auto& [magic, format] : others) {
    if (content.starts_with(magic))
      throw std::runtime_error(std::string{"it is in "} + format + " format; use plain text, gzip or zstd");
  }
  for (std::string_view piece; !(piece = chunks.peek()).empty(); chunks.skip(piece.size())) take(piece);
}

}  // namespace geolru::sim
