// crdt/register.hpp – a last-writer-wins register (Shapiro et al., "A comprehensive study of convergent
// and commutative replicated data types", 2011) and the one order that merges decide by. Pure values.
#pragma once

#include <compare>
#include <cstdint>
#include <string_view>

#include "crdt/stamp.hpp"
#include "crdt/tag.hpp"

namespace geolru::crdt {

/// The reserved key hash under which `clear()` is a register like any other. No key hashes to it.
inline constexpr KeyHash clear_hash{0};

/// The hash by which a cluster knows a key: XXH3 under the cluster's seed, never `clear_hash`.
[[nodiscard]] KeyHash hash_key(std::string_view key, std::uint64_t seed);

/// The seed a cluster of this name hashes its keys under.
[[nodiscard]] std::uint64_t cluster_seed(std::string_view cluster);

/// The fields of a write besides its bytes.
struct Meta {
  KeyHash hash{};
  Stamp stamp;               ///< Its place in its origin's log.
  Hlc as_of;                 ///< The time it competes with. Invariant: as_of <= stamp.hlc; a load's is below.
  std::uint32_t ttl_ms = 0;  ///< The entry expires at as_of + ttl.
  bool deleted = false;

  [[nodiscard]] Version version() const { return {as_of, stamp.origin}; }
  [[nodiscard]] WallMs expires() const { return as_of.ms() + Ms{ttl_ms}; }
};

[[nodiscard]] inline bool is_tag_erase(const Meta& meta) { return meta.deleted && is_tag_hash(meta.hash); }

/// Identifies one part of a resync. Numbers are never reused within a store, because a later resync may have
/// to confirm the same entries again.
enum class Confirming : std::uint32_t {};

/// A record that arrives from a peer. The caller keeps the viewed bytes alive. A record without a value is a
/// stub or a deletion.
struct Incoming {
  Meta meta;
  bool has_value = false;
  std::string_view key;
  std::string_view value;
  std::uint32_t large_bytes = 0;  ///< Size of a value that the sender holds and sends in chunks; otherwise 0.
  bool is_held = false;           ///< The sender holds the value but omits it.
  std::string_view attributes = {};  ///< The value's attributes, which must be valid; see attributes.hpp.
};

/// Returns a hash that identifies a value, so that its chunks may come from several senders. Never 0.
[[nodiscard]] std::uint64_t hash_content(std::string_view content);

/// The order merges decide by: version, place in the log, deletion, expiry, then, where both have a value,
/// its hash, the key, the value and its attributes. The greater register wins, so merging is commutative,
/// associative and idempotent, also for equal versions with different content, which a cloned node can make.
/// A register without a value is equal to the same with a value: a stub confirms nothing and denies nothing.
[[nodiscard]] std::weak_ordering compare(const Incoming& a, const Incoming& b);

}  // namespace geolru::crdt
