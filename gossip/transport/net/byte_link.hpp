// gossip/transport/net/byte_link.hpp – converts between frames and wire bytes. Not thread-safe.
#pragma once

#include <span>
#include <variant>

#include "gossip/transport/out_queue.hpp"
#include "gossip/transport/tls/tls_link.hpp"

namespace geolru::gossip::transport {

/// Passes bytes through unchanged, and does not authenticate the peer.
class PlainLink {
 public:
  [[nodiscard]] static bool is_open() { return true; }
  [[nodiscard]] static WriteBuffers next(OutQueue& queue) { return queue.peek(); }
  [[nodiscard]] static std::size_t on_written(OutQueue& queue, std::size_t wire_bytes) {
    queue.consume(wire_bytes);
    return wire_bytes;
  }
  [[nodiscard]] static bool has_output(const OutQueue& queue) { return !queue.empty(); }
  [[nodiscard]] static std::span<const std::byte> open(std::span<const std::byte> wire,
                                                       std::span<std::byte>) {
    return wire;
  }
};

/// Converts between a connection's plaintext and the bytes on its socket. Both types have these methods:
/// - is_open() returns true after the handshake. Until then, call TlsLink::feed() and advance_handshake(),
///   not open().
/// - next(queue) returns the bytes to write to the socket. TLS removes the frames it encrypts from `queue`.
/// - on_written(queue, wire_bytes) consumes written bytes, and returns how many plaintext bytes they carried.
///   TLS reports the plaintext of a batch of records only once the whole batch is written.
/// - has_output(queue) returns true if next() would return any bytes.
/// - open(wire, space) returns the plaintext of received bytes. TLS puts it in `space` (opened_bytes_max).
using ByteLink = std::variant<PlainLink, TlsLink>;

}  // namespace geolru::gossip::transport
