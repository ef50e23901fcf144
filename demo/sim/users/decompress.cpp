// demo/sim/users/decompress.cpp – see decompress.hpp.
#include "demo/sim/users/decompress.hpp"

#define ZLIB_CONST
#include <archive.h>
#include <zlib.h>

#include <array>
#include <format>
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
      rest_ = {chunk_.data(), static_cast<std::size_t>(in_.gcount())};
    }
    return rest_;
  }
  void skip(std::size_t bytes) { rest_.remove_prefix(bytes); }
  /// This is apart from peek(), because no exception may pass through libarchive.
  void throw_if_failed() const {
    if (in_.bad()) throw std::runtime_error("reading failed");
  }

 private:
  std::istream& in_;
  std::array<char, unpack_chunk_bytes> chunk_;
  std::string_view rest_;
};

void from_archive(Chunks& packed, const PieceSink& take) {
  const std::unique_ptr<archive, decltype(&archive_read_free)> reader{archive_read_new(), &archive_read_free};
  if (!reader) throw std::bad_alloc{};
  for (const auto support : {archive_read_support_filter_xz, archive_read_support_filter_zstd,
                             archive_read_support_format_empty, archive_read_support_format_raw})
    support(reader.get());
  const auto check = [&](la_ssize_t result) {
    packed.throw_if_failed();
    if (result >= 0) return static_cast<std::size_t>(result);
    const char* const cause = archive_error_string(reader.get());
    throw std::runtime_error(
        std::format("the compressed data is damaged: {}", cause != nullptr ? cause : "it ends too early"));
  };
  const auto read = [](archive*, void* source, const void** bytes) {
    auto& chunks = *static_cast<Chunks*>(source);
    const std::string_view piece = chunks.peek();
    chunks.skip(piece.size());
    *bytes = piece.data();
    return static_cast<la_ssize_t>(piece.size());
  };
  check(archive_read_open(reader.get(), &packed, nullptr, read, nullptr));
  archive_entry* entry = nullptr;
  if (check(archive_read_next_header(reader.get(), &entry)) == ARCHIVE_EOF) return;
  std::array<char, unpack_chunk_bytes> chunk;
  while (const std::size_t size = check(archive_read_data(reader.get(), chunk.data(), chunk.size())))
    take({chunk.data(), size});
}

/// libarchive does not verify the checksum of gzip, and so would pass damaged data on.
void from_gzip(Chunks& packed, const PieceSink& take) {
  z_stream stream{};
  if (inflateInit2(&stream, MAX_WBITS + 16 /* expect a gzip header */) != Z_OK) throw std::bad_alloc{};
  const std::unique_ptr<z_stream, decltype(&inflateEnd)> guard{&stream, &inflateEnd};
  std::array<char, unpack_chunk_bytes> chunk;
  for (int status = Z_OK; status != Z_STREAM_END || !packed.peek().empty();) {
    if (status == Z_STREAM_END) inflateReset(&stream);  // Concatenated gzip files form one file.
    const std::string_view input = packed.peek();
    packed.throw_if_failed();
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
  // libarchive would silently end bzip2 and LZ4 at a damaged stream.
  constexpr std::array<std::pair<std::string_view, const char*>, 3> others{
      {{"BZh91AY", "bzip2"}, {"\x04\x22\x4d\x18", "LZ4"}, {"PK\x03\x04", "ZIP (or Excel)"}}};
  for (const auto& [magic, format] : others) {
    if (content.starts_with(magic))
      throw std::runtime_error(std::format("it is in {} format; use plain text, gzip, zstd or xz", format));
  }
  content.starts_with("\x1f\x8b") ? from_gzip(chunks, take) : from_archive(chunks, take);
}

}  // namespace geolru::sim
