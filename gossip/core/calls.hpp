// gossip/core/calls.hpp – the value types of the engine's interface for atomic calls and confirmed writes.
#pragma once

#include <string>

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

/// An operation that owns its bytes.
class SelfContainedOperation {
 public:
  explicit SelfContainedOperation(const crdt::Operation& operation)
      : operation_{operation},
        key_{operation.key},
        value_{operation.value},
        edited_fields_{operation.edited_fields} {}

  /// The result is valid until this object is moved.
  [[nodiscard]] crdt::Operation view() const {
    crdt::Operation operation = operation_;
    operation.key = key_;
    operation.value = value_;
    operation.edited_fields = edited_fields_;
    return operation;
  }
  [[nodiscard]] std::size_t bytes() const { return key_.size() + value_.size() + edited_fields_.size(); }
  void set_lost(std::optional<crdt::Version> lost) { operation_.lost = lost; }

 private:
  crdt::Operation operation_;
  std::string key_, value_, edited_fields_;
};

/// Returns how long atomic calls and confirmations wait by default. They need a time even if fetches are off.
[[nodiscard]] constexpr Ms call_timeout(Ms fetch_timeout) {
  return fetch_timeout > Ms{0} ? fetch_timeout : Ms{250};
}

/// The timeout of an atomic call that this node may execute itself if the key's decider does not answer. It
/// is long enough for another node to take over from a silent decider first.
inline constexpr Ms patience_for_takeover{4'000};

/// An atomic call for Engine::decide(), or the common arguments of a call that a follower forwards.
struct CallRequest {
  /// Differs from that of every call and confirmation under way. After a conflict, the key is briefly
  /// reserved for a call with the same id.
  CallId id{};
  crdt::Operation operation;
  CallTerms terms = {};
  /// The key's entry as the caller saw it. It is used if the store has since evicted the value.
  crdt::BlockRef copy = {};
};

/// The result of Engine::wait().
struct Confirmed {
  CallId id{};
  /// True if the write reached every awaited node. False if the wait timed out or left out a neighbour.
  bool is_everywhere = false;
};

}  // namespace geolru::gossip
