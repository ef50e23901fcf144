// gossip/transport/tls/text_file.hpp – reads a PEM file or the secret file that an option names. Thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

namespace geolru::gossip::transport {

/// Text that may hold a key. Its memory is overwritten when it is destroyed.
struct WipedText {
  explicit WipedText(std::string content) : text{std::move(content)} {}
  WipedText(WipedText&&) = delete;
  ~WipedText();

  std::string text;
};

/// A file named by an option. Failures throw std::invalid_argument with the option, the path and the cause.
struct TextFile {
  /// File metadata that changes whenever the file's content changes.
  struct Fingerprint {
    std::uint64_t device = 0, inode = 0;
    std::int64_t size = 0, modified_s = 0, modified_ns = 0, changed_s = 0, changed_ns = 0;
    friend bool operator==(const Fingerprint&, const Fingerprint&) = default;
  };

  /// Returns the text with LF as its line end, without a byte-order mark, and with every line trimmed.
  [[nodiscard]] WipedText read() const;

  /// Returns a constant for a pipe, so that it never seems to have changed: a pipe cannot be read twice.
  [[nodiscard]] Fingerprint fingerprint() const;

  /// Throws an error that names the option and the path, followed by `why`, as in "holds no secret".
  [[noreturn]] void refuse(const std::string& why) const;

  std::string option;  ///< The member of Options, as in "tls.key".
  std::string path;
};

}  // namespace geolru::gossip::transport
