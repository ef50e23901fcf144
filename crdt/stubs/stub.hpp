// crdt/stubs/stub.hpp – the record of a key whose value is not held, and the value types around it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "crdt/provenance.hpp"
#include "crdt/scratch.hpp"
#include "crdt/table/placement.hpp"

namespace geolru::crdt {

struct Stub {
  Place place{};
  Hlc stamp;
  Hlc as_of;
  std::uint32_t ttl_ms = 0;
  std::uint16_t origin = 0;  ///< Its number in the shard.
  bool deleted = false;
  Provenance provenance = Provenance::written;
  Absence absence = Absence::never_came;
  CoarseMs arrived_after;

  friend bool operator==(const Stub&, const Stub&) = default;
};

/// Stubs that are collected to enter a table together, so that the cache misses in their buckets overlap.
/// Lives on the stack of a thread that holds the shard's lock.
class StubBatch {
 public:
  struct Staged {
    Stub stub;
    std::uint32_t bucket;  ///< Where the stub belonged when it was staged.
  };
  static constexpr std::size_t size_max = 32;

  [[nodiscard]] bool is_full() const { return size_ == size_max; }
  [[nodiscard]] std::span<const Staged> staged() { return {staged_.data(), size_}; }
  void add(const Staged& staged) { staged_[size_++] = staged; }
  void clear() { size_ = 0; }

 private:
  std::size_t size_ = 0;
  Scratch<Staged, size_max> staged_;
};

/// How near a store is to forgetting stubs.
struct StubPressure {
  enum class Level : std::uint8_t {
    low,      ///< Stubs take less than half of their budget.
    high,     ///< Stubs will have to be forgotten soon.
    waiting,  ///< Stubs exceed their budget, because they are young or not acknowledged.
    flooded,  ///< Young stubs exceed their budget, or would without Traces. So they displace values.
  };
  Level level = Level::low;  ///< The level of the fullest shard.
  Hlc horizon;               ///< No shard is about to forget a write with a later stamp.
};

}  // namespace geolru::crdt
