#include "gossip/transport/compression.hpp"

#include <zstd.h>
#include <zstd_errors.h>

#include <algorithm>
#include <array>
#include <new>
#include <utility>

#include "crdt/base/check.hpp"
#include "gossip/transport/bounds.hpp"

namespace geolru::gossip::transport {
namespace {

/// The first bytes of a zstd frame (RFC 8878, 3.1.1).
constexpr std::array zstd_magic{std::byte{0x28}, std::byte{0xb5}, std::byte{0x2f}, std::byte{0xfd}};

/// Returns true if a result of libzstd is an error. Throws if the error is a failed allocation.
bool is_zstd_error(std::size_t result) {
  if (ZSTD_getErrorCode(result) == ZSTD_error_memory_allocation) throw std::bad_alloc{};
  return ZSTD_isError(result) != 0;
}

/// For calls of libzstd that do not depend on a peer's bytes.
std::size_t zstd_checked(std::size_t result) {
  const bool has_failed = is_zstd_error(result);
  GEOLRU_CHECK(!has_failed);
  return result;
}

class ZstdCompressor final : public Compressor {
 public:
  ZstdCompressor() {
    if (!context_) throw std::bad_alloc{};
    zstd_checked(ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_compressionLevel, compression_level));
    zstd_checked(ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_windowLog, compression_window_log));
  }

  void add(std::span<const std::byte> bytes, std::vector<std::byte>& to) override {
    ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
    while (in.pos < in.size) step(in, ZSTD_e_continue, to);
  }

  void flush(std::vector<std::byte>& to) override {
    ZSTD_inBuffer none{nullptr, 0, 0};
    while (step(none, ZSTD_e_flush, to) != 0) {
    }
  }

 private:
  /// Returns zero if libzstd holds no more output.
  std::size_t step(ZSTD_inBuffer& in, ZSTD_EndDirective directive, std::vector<std::byte>& to) {
    ZSTD_outBuffer out{space_.data(), space_.size(), 0};
    const std::size_t held = zstd_checked(ZSTD_compressStream2(context_.get(), &out, &in, directive));
    to.insert(to.end(), space_.data(), space_.data() + out.pos);
    return held;
  }

  std::unique_ptr<ZSTD_CCtx, std::size_t (*)(ZSTD_CCtx*)> context_{ZSTD_createCCtx(), ZSTD_freeCCtx};
  std::array<std::byte, std::size_t{16} * 1024> space_{};
};

class ZstdDecompressor final : public Decompressor {
 public:
  ZstdDecompressor() {
    if (!context_) throw std::bad_alloc{};
    zstd_checked(ZSTD_DCtx_setParameter(context_.get(), ZSTD_d_windowLogMax, compression_window_log));
  }

  void feed(std::span<const std::byte> bytes) override {
    // libzstd also accepts its legacy formats, whose decoders ignore the limit of the window.
    const std::size_t count = std::min(bytes.size(), missing_magic_.size());
    if (!std::ranges::equal(bytes.first(count), missing_magic_.first(count))) fail("no zstd frame");
    missing_magic_ = missing_magic_.subspan(count);
    if (!error_.empty()) return;
    input_.erase(input_.begin(), input_.begin() + static_cast<std::ptrdiff_t>(std::exchange(consumed_, 0)));
    input_.append_range(bytes);
  }

  [[nodiscard]] bool has_more() const override {
    return error_.empty() && (consumed_ < input_.size() || may_hold_output_);
  }

  [[nodiscard]] std::span<const std::byte> next() override {
    if (!has_more()) return {};
    ZSTD_inBuffer in{input_.data(), input_.size(), consumed_};
    ZSTD_outBuffer out{piece_.data(), piece_.size(), 0};
    const std::size_t result = ZSTD_decompressStream(context_.get(), &out, &in);
    if (is_zstd_error(result)) return fail(ZSTD_getErrorName(result));
    if (result == 0) return fail("the zstd frame ends");  // A second frame could have a legacy format.
    consumed_ = in.pos;
    may_hold_output_ = out.pos == out.size;
    return std::span{piece_}.first(out.pos);
  }

  [[nodiscard]] const std::string& error() const override { return error_; }

 private:
  std::span<const std::byte> fail(const std::string& why) {
    if (error_.empty()) error_ = "its compressed stream is invalid: " + why;
    return {};
  }

  std::unique_ptr<ZSTD_DCtx, std::size_t (*)(ZSTD_DCtx*)> context_{ZSTD_createDCtx(), ZSTD_freeDCtx};
  std::span<const std::byte> missing_magic_{zstd_magic};
  std::vector<std::byte> input_;
  std::size_t consumed_ = 0;
  bool may_hold_output_ = false;
  std::array<std::byte, decompressed_piece_bytes> piece_{};
  std::string error_;
};

}  // namespace

bool has_compression() { return true; }
std::unique_ptr<Compressor> make_compressor() { return std::make_unique<ZstdCompressor>(); }
std::unique_ptr<Decompressor> make_decompressor() { return std::make_unique<ZstdDecompressor>(); }

}  // namespace geolru::gossip::transport
