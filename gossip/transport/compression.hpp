// gossip/transport/compression.hpp – one zstd stream for each direction of a link. Not thread-safe.
// The stream is a single zstd frame (RFC 8878) that never ends, so a message can refer to earlier messages.
// compression.cpp implements this file, or no_compression.cpp in a build without libzstd.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <vector>

namespace geolru::gossip::transport {

class Compressor {
 public:
  virtual ~Compressor() = default;

  /// Compresses `bytes`, and appends the output to `to`. Some output may be held back until flush().
  virtual void add(std::span<const std::byte> bytes, std::vector<std::byte>& to) = 0;
  /// Appends the remaining output to `to`, so that the receiver can restore all bytes that were added.
  virtual void flush(std::vector<std::byte>& to) = 0;
};

/// Decompresses untrusted bytes piece by piece, so that its memory does not depend on what they expand to.
class Decompressor {
 public:
  virtual ~Decompressor() = default;

  virtual void feed(std::span<const std::byte> bytes) = 0;
  /// Returns true if next() must be called before more bytes are needed. False after an error.
  [[nodiscard]] virtual bool has_more() const = 0;
  /// Returns the next piece of at most `decompressed_piece_bytes`, which is valid until the next call of
  /// next(). The piece is empty if more bytes are needed, or if error() is set.
  [[nodiscard]] virtual std::span<const std::byte> next() = 0;
  /// Returns the error that ended the stream, or an empty string.
  [[nodiscard]] virtual const std::string& error() const = 0;
};

/// Returns true if this build has libzstd. Otherwise the functions below must not be called.
[[nodiscard]] bool has_compression();
[[nodiscard]] std::unique_ptr<Compressor> make_compressor();
[[nodiscard]] std::unique_ptr<Decompressor> make_decompressor();

}  // namespace geolru::gossip::transport
