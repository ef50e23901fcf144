// crdt/register.hpp – the last-writer-wins register that each key is (Shapiro et al., "A comprehensive study of
// convergent and commutative replicated data types", 2011). Plain values and pure functions.
//
// The state of a register is one *record*: a value with its metadata, or a *stub*, which is the metadata without
// the value. The stub of an erase is a *tombstone*. `compare` orders the records of a key, and `merge` (merge.hpp)
// keeps the greater one.
#pragma once

#include <compare>
#include <cstdint>
#include <string_view>

#include "crdt/lifetime.hpp"
#include "crdt/stamp.hpp"
#include "crdt/tag.hpp"

namespace geolru::crdt {

/// A clear is replicated as an erase of this reserved hash, which no key has.
inline constexpr KeyHash clear_hash{0};

/// Returns the XXH3 hash of a key under the cluster's seed. The result is never `clear_hash`.
[[nodiscard]] KeyHash hash_key(std::string_view key, std::uint64_t seed);

/// Returns the seed for `hash_key` in the cluster of this name.
[[nodiscard]] std::uint64_t cluster_seed(std::string_view cluster);

/// The metadata of a record: everything except its key, value and attributes.
struct Meta {
  KeyHash hash{};
  Stamp stamp;               ///< When and where the record was made.
  Hlc as_of;                 ///< The time of the record's version. It is at most `stamp.hlc`.
  std::uint32_t ttl_ms = 0;  ///< The lifetime after `as_of`, as lifetime.hpp encodes it.
  bool deleted = false;      ///< The record is a tombstone.
  /// The key is known not to be a kept one. This mark serves records that travel without their key, and has no part
  /// in their order.
  bool is_ordinary = false;

  [[nodiscard]] Version version() const { return {as_of, stamp.origin}; }
  [[nodiscard]] WallMs expires() const { return expiry_of(as_of.ms(), ttl_ms); }
  [[nodiscard]] Ms lifetime() const { return expires() - as_of.ms(); }
};

/// A tag erase is replicated as an erase of a hash that is reserved for the tag.
[[nodiscard]] inline bool is_tag_erase(const Meta& meta) { return meta.deleted && is_tag_hash(meta.hash); }
/// A tombstone with an odd version is no erase. It is an emptied hash, the save of an empty session, or a load that found
/// nothing.
[[nodiscard]] inline bool is_outright_erase(const Meta& meta) {
  return meta.deleted && meta.as_of.raw % 2 == 0;
}

/// Identifies one part of a resync. Numbers are never reused within a store, because a later resync may have
/// to confirm the same entries again.
enum class Confirming : std::uint32_t {};

/// A record that arrives from a peer. The caller keeps the viewed bytes alive. A record without a value is a
/// stub.
struct Incoming {
  Meta meta;
  bool has_value = false;
  std::string_view key;
  std::string_view value;
  std::uint32_t large_bytes = 0;  ///< Size of a value that the sender holds and sends in chunks; otherwise 0.
  bool is_held = false;           ///< The sender holds the value but omits it.
  std::string_view attributes = {};  ///< The value's attributes, which must be valid; see attributes.hpp.
  std::string_view lineage = {};     ///< Of a counter or a hash; see lineage/lineage.hpp.
};

/// Returns a hash that identifies a value, so that its chunks may come from several senders. Never 0.
[[nodiscard]] std::uint64_t hash_content(std::string_view content);

/// Orders two records of one key. The greater record wins, which makes the merge commutative, associative and
/// idempotent.
///
/// The version almost always decides. The stamp comes next, so that a node's later touch replaces its earlier
/// one of the same version. Only a cloned node makes different records with equal stamps. Among those, a
/// tombstone wins, then the longer TTL, and then the greater hash of the value, key, value, attributes and lineage.
/// A stub is equivalent to the same record with its value, so a stub never displaces that value.
[[nodiscard]] std::weak_ordering compare(const Incoming& a, const Incoming& b);

}  // namespace geolru::crdt
