// geolru/protobuf.hpp – lets a TypedCache hold Protocol Buffers messages, lite ones included. A program that
// includes this header links with Protocol Buffers.
#pragma once

#include <google/protobuf/message_lite.h>

#include <concepts>
#include <cstddef>
#include <limits>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>

#include <geolru/typed.hpp>

namespace geolru {

/// Stores a message in the binary wire format, so programs in any language and with older or newer schemas
/// can read it. Unknown fields are kept. Bytes that are malformed or lack a required field do not decode.
template <std::derived_from<google::protobuf::MessageLite> Message>
struct Codec<Message> {
  /// Throws std::invalid_argument if a required field is missing, and std::length_error beyond 2 GiB.
  static std::string encode(const Message& message) {
    if (!message.IsInitialized()) {
      throw std::invalid_argument{"geolru: the message " + std::string{message.GetTypeName()} +
                                  " lacks required fields: " + message.InitializationErrorString()};
    }
    std::string bytes;
    if (!message.SerializePartialToString(&bytes))
      throw std::length_error{"geolru: the message exceeds 2 GiB"};
    return bytes;
  }

  static std::optional<Message> decode(std::span<const std::byte> bytes) {
    if (bytes.size() > std::numeric_limits<int>::max()) return std::nullopt;
    std::optional<Message> message{std::in_place};
    // ParseFromArray would write a line to standard error for each value that lacks a required field.
    if (!message->ParsePartialFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
        !message->IsInitialized())
      message.reset();
    return message;
  }
};

}  // namespace geolru
