// crdt/store/explanation.hpp – the state of one key: which write won here, how it arrived, and why it is or
// is not served.
#pragma once

#include <cstdint>

#include "crdt/provenance.hpp"
#include "crdt/register.hpp"

namespace geolru::crdt {

struct Explanation {
  enum class State : std::uint8_t {
    unknown,    ///< No write of the key has arrived, or it was forgotten.
    served,     ///< The key has a value that may be served.
    other_key,  ///< The slot holds a different key with the same hash.
    erased,
    cleared,
    expired,
    absent,  ///< The key is a stub; see `absence`.
    tag_erased,
    known_absent,  ///< The entry records that the source has no value.
  };
  State state = State::unknown;
  Absence absence = Absence::never_came;
  Meta meta;       ///< The write that won here. Empty if the key is unknown, or has left only a fingerprint.
  Ms stale_for{};  ///< The part of the write's TTL that follows its logical expiry.
  /// If the state is `cleared`, the stamp of the clear. The members below then describe the clear too.
  Stamp cleared_by = {};
  Provenance provenance = Provenance::written;
  /// Approximate delay from the write until it, or its value, arrived, by this node's clock.
  Ms arrived_after{};
};

}  // namespace geolru::crdt
