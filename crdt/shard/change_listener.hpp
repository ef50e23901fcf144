// crdt/shard/change_listener.hpp – how a store reports the changes of its entries.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "crdt/memory/block.hpp"
#include "crdt/stamp.hpp"

namespace geolru::crdt {

/// One change. Its views and pointers are valid only during `ChangeListener::on_change`.
struct Change {
  /// `many` stands for more changes than are worth reporting one by one: any entry may have changed.
  enum class Kind : std::uint8_t { set, erased, expired, evicted, cleared, many };

  Kind kind = Kind::set;
  bool is_local = false;  ///< This node made the write for itself, or removed the entry on its own.
  KeyHash hash{};
  /// Unset for `cleared` and `many`, and for a peer's record without a value whose key was not held here.
  std::optional<std::string_view> key = std::nullopt;
  const Block* value = nullptr;  ///< The new entry of a `set`, if this node stored one.
};

/// While such an object lives, the writes of its thread are not reported as local. This node then stamps them
/// on behalf of another node, so no call of the local application knows of them.
class OnBehalf {
 public:
  explicit OnBehalf(bool is_for_other = true) : was_for_other_{std::exchange(is_for_other_, is_for_other)} {}
  ~OnBehalf() { is_for_other_ = was_for_other_; }
  OnBehalf(OnBehalf&&) = delete;

  [[nodiscard]] static bool of_other() { return is_for_other_; }

 private:
  static inline thread_local bool is_for_other_ = false;
  bool was_for_other_;
};

/// The store calls a listener after readers can see the change, and under the lock of the key's shard. So the
/// changes of one key arrive in order. A listener must be quick and thread-safe, and must not call the store.
class ChangeListener {
 public:
  virtual void on_change(const Change& change) noexcept = 0;
  /// Called after a tag was erased. Its entries are hidden at once, but each is reported only when a sweep
  /// removes it.
  virtual void on_tag_erased() noexcept = 0;

 protected:
  ~ChangeListener() = default;
};

}  // namespace geolru::crdt
