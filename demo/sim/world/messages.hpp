// demo/sim/world/messages.hpp – looks into the frames and messages that simulated nodes exchange. Thread-safe.
#pragma once

#include <optional>
#include <span>
#include <variant>

#include "gossip/wire/codec.hpp"

namespace geolru::sim {

[[nodiscard]] inline std::span<const std::byte> payload_of(const gossip::Frame& frame) {
  return std::span{*frame}.subspan(crdt::limits::frame_header_bytes);
}

/// Returns nullopt if the codec rejects the frame. The message's keys and values point into the frame.
[[nodiscard]] inline std::optional<gossip::Received> message_in(const gossip::Frame& frame,
                                                                const gossip::DecodeRules& rules) {
  gossip::Decoded decoded = gossip::decode(payload_of(frame), rules);
  auto* const message = std::get_if<gossip::Received>(&decoded);
  return message != nullptr ? std::optional{std::move(*message)} : std::nullopt;
}

template <typename... Kinds>
[[nodiscard]] bool is_one_of(const gossip::Received& message) {
  return (std::holds_alternative<Kinds>(message) || ...);
}

/// Returns an empty span for the kinds of messages that have no records.
[[nodiscard]] inline std::span<const crdt::Incoming> records_of(const gossip::Received& message) {
  const auto records = [](const auto& each) -> std::span<const crdt::Incoming> {
    if constexpr (requires { each.records; }) return each.records;
    return {};
  };
  return std::visit(records, message);
}

}  // namespace geolru::sim
