// crdt/base/check.hpp – GEOLRU_CHECK(claim): an invariant that is cheap enough to be checked in release, too.
// Where it does not hold memory is not what it should be: the process says what, and ends. Thread-safe.
#pragma once

#include <cstdio>
#include <cstdlib>

namespace geolru::crdt {

[[noreturn, gnu::cold, gnu::noinline]] inline void fail_check(const char* function,
                                                              const char* claim) noexcept {
  std::fprintf(stderr, "geolru: %s: an invariant does not hold: %s\n", function, claim);
  std::abort();
}

}  // namespace geolru::crdt

#define GEOLRU_CHECK(claim) ((claim) ? void() : ::geolru::crdt::fail_check(__func__, #claim))
