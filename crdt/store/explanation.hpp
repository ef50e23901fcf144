// crdt/store/explanation.hpp – the state of one key: which write won here, how it came, or why it is not served. Values.
#pragma once

#include <cstdint>

#include "crdt/provenance.hpp"
#include "crdt/register.hpp"

namespace geolru::crdt {

struct Explanation {
  enum class State : std::uint8_t {
    unknown,    ///< No write of the key was heard of, or it is forgotten.
    served,     ///< It has a value.
    other_key,  ///< Another key of the same hash has its place.
    erased,
    cleared,
    expired,
    absent,  ///< It is a stub; see `absence`.
  };
  State state = State::unknown;
  Absence absence = Absence::never_came;
  Meta meta;  ///< Of the write that won here, unless the state is `unknown`.
  Provenance provenance = Provenance::written;
  Ms arrived_after{};  ///< Roughly, and by this node's clock: from the write until it, or its value, came.
};

}  // namespace geolru::crdt
