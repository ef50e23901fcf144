// tests/support/failing_allocations.hpp – steers `operator new`, `mmap` and `mprotect` of a test program that has
// failing_allocations.cpp. Thread-safe.
#pragma once

#include <atomic>
#include <new>

namespace geolru::test {

/// Allocations that this thread is still granted; all later ones fail. Negative: no bound.
inline thread_local long allocations_left = -1;
/// Allocations of this thread that failed.
inline thread_local long allocations_failed = 0;
/// No thread is granted any.
inline std::atomic<bool> all_allocations_fail{false};
/// Whether memory that this thread frees is overwritten.
inline thread_local bool frees_visibly = false;

/// Makes a call in which the allocations of this thread fail from the `nth` on. Whether it threw std::bad_alloc.
template <typename Call>
bool throws_when_failing(long nth, Call&& call) try {
  struct Ending {
    ~Ending() { allocations_left = -1; }
  } ending;
  allocations_failed = 0;
  allocations_left = nth;
  static_cast<void>(call());
  return false;
} catch (const std::bad_alloc&) {
  return true;
}

}  // namespace geolru::test
