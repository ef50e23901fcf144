// crdt/stubs/stub.hpp – the record of a key whose value is not held.
#pragma once

#include <cstdint>

#include "crdt/provenance.hpp"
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
  bool is_guarded = false;  ///< The write may have ended a kept value.

  friend bool operator==(const Stub&, const Stub&) = default;
};

}  // namespace geolru::crdt
