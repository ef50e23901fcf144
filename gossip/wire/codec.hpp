// gossip/wire/codec.hpp – encodes messages as frames and decodes them. The free functions are thread-safe.
// A frame is a header (see frame.hpp) and one Cap'n Proto message (see message.capnp).
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

/// The bytes of one frame, header included, shared so that one encoding can go to many links.
using Frame = std::shared_ptr<const std::vector<std::byte>>;

[[nodiscard]] Frame encode(const Message& message);
/// Like encode(), but also packs a Records or Fetched with few records, which halves its overhead. Keys and
/// values are copied as they are. Only peers of `protocol_version_of_packed_records` read such a frame.
[[nodiscard]] Frame encode_packed(const Message& message);

struct Rejected {
  std::string reason;
};
/// A message of an unknown kind. It comes from a newer node, which does not depend on an answer.
struct Skipped {
  std::uint16_t kind;
};
struct DecodeRules {
  std::uint64_t hash_seed = 0;  ///< The decoder hashes each received key with this, and trusts no sent hash.
  bool takes_marks = false;  ///< The sender has this node's lists of keys, so `Meta::is_ordinary` is decoded.
  /// Higher codes are lowered to this one, since in release 0.9 all codes count milliseconds.
  std::uint32_t ttl_code_max = crdt::no_expiry_code;
};
struct Decoded : std::variant<Received, Rejected, Skipped> {
  using variant::variant;
  bool has_unknown_fields = false;  ///< A newer node sent fields that this node can safely ignore.
};
/// Decodes an untrusted payload, which must be aligned to 8 bytes and outlive the views in the result.
/// Returns Rejected, and never throws, if the bytes are malformed or exceed a bound of limits.hpp, or if a
/// record has an `as_of` after its stamp.
[[nodiscard]] Decoded decode(std::span<const std::byte> payload, const DecodeRules& rules);

/// Returns true if the payload is a message of a kind that can carry values. Does not validate its fields.
[[nodiscard]] bool carries_registers(std::span<const std::byte> payload);

/// Splits a byte stream into payloads. Not thread-safe.
class FrameReader {
 public:
  /// The error that a node without TLS reports when a node with a secret or certificates connects.
  static constexpr std::string_view speaks_tls =
      "it speaks TLS, and this node has neither secrets nor certificates";

  void feed(std::span<const std::byte> bytes);

  /// Returns the next complete payload, which is aligned and valid until the next call of any method. Returns
  /// nullopt if more bytes are needed, or if error() is set.
  [[nodiscard]] std::optional<std::span<const std::byte>> next();

  /// Removes and returns the bytes that follow the last payload of next().
  [[nodiscard]] std::vector<std::byte> take_unread();

  /// Returns the framing error that ended the stream, such as a wrong checksum, or an empty string.
  [[nodiscard]] const std::string& error() const { return error_; }

  /// Sets the maximum payload size. The initial limit is limits::hello_frame_bytes_max, for the handshake.
  void admit_frames_up_to(std::size_t bytes) { frame_bytes_max_ = bytes; }

  /// Returns the bytes allocated. They grow with the data received, not with the length that a header claims.
  [[nodiscard]] std::size_t memory() const { return buffer_.capacity(); }

 private:
  std::nullopt_t fail(std::string why);

  std::vector<std::byte> buffer_;  // Invariant: frames start at multiples of 8, and one starts at begin_.
  std::size_t begin_ = 0;
  std::size_t frame_bytes_max_ = limits::hello_frame_bytes_max;
  std::string error_;
};

}  // namespace geolru::gossip
