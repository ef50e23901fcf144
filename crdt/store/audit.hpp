// crdt/store/audit.hpp – value types for audits: which slots two nodes compare, and their checksums.
#pragma once

#include <cstdint>
#include <vector>

#include "crdt/shard/outgoing.hpp"
#include "crdt/table/placement.hpp"

namespace geolru::crdt {

/// An order-independent checksum of a set of slots: the sum, mod 2^128, of a keyed hash of each slot's key
/// hash and version. This is AdHash (Bellare and Micciancio, "A new paradigm for collision-free hashing",
/// 1997). Every comparison uses a new key, so that nobody can prepare slots whose sums collide.
struct Fingerprint {
  std::uint64_t high = 0, low = 0;
  std::uint64_t slots = 0;

  void add(const Meta& meta, std::uint64_t key);
  friend bool operator==(const Fingerprint&, const Fingerprint&) = default;
};

/// Selects the slots to audit: those on which both nodes should already agree. The first `slice_bits` bits of
/// the key hash, which is the same on all nodes, select one slice of the keys. The next `part_bits` bits
/// divide the slice into parts, whose sums are compared separately. Unlike ranges of stamps, such parts are
/// about equally large.
struct AuditRange {
  Hlc above;  ///< Versions at or below this time may have been overwritten by forgotten writes.
  Hlc up_to;  ///< Writes with a later stamp may still be in flight.
  unsigned slice_bits = 0;
  std::uint32_t slice = 0;
  unsigned part_bits = 0;

  static constexpr unsigned slice_bits_max = 32;
  static constexpr unsigned part_bits_max = 8;

  [[nodiscard]] bool holds(const Meta& meta) const {
    return top_bits(meta.hash, slice_bits) == slice && meta.as_of > above && meta.stamp.hlc <= up_to;
  }
  [[nodiscard]] std::uint32_t parts() const { return std::uint32_t{1} << part_bits; }
  /// Returns the part of a key hash that lies in the slice.
  [[nodiscard]] std::uint32_t part_of(KeyHash hash) const {
    return top_bits(hash, slice_bits + part_bits) & (parts() - 1);
  }

  friend bool operator==(const AuditRange&, const AuditRange&) = default;

 private:
  static std::uint32_t top_bits(KeyHash hash, unsigned bits) {
    return bits == 0 ? 0 : static_cast<std::uint32_t>(static_cast<std::uint64_t>(hash) >> (64 - bits));
  }
};

/// Part numbers, in ascending order.
using Parts = std::vector<std::uint16_t>;

/// The position of an incremental pass over all slots.
struct ScanPoint {
  std::size_t shard = 0;
  Place from{};
};

/// The state of an incremental pass that computes the checksum of each part of a range.
struct AuditSums {
  AuditRange range;
  std::uint64_t key = 0;  ///< The key of the checksums' hash function.
  std::vector<Fingerprint> of_parts = std::vector<Fingerprint>(range.parts());
  ScanPoint at = {};
};

/// The state of an incremental pass that lists the records in some parts of a range, without their values.
struct AuditList {
  AuditRange range;
  Parts parts;
  std::size_t most = 0;  ///< Maximum number of records to list.
  std::vector<Outgoing> records = {};
  ScanPoint at = {};
};

}  // namespace geolru::crdt
