// lib/load/kept_errors.hpp – keeps the exceptions of recent failed loads alive under ThreadSanitizer, and does
// nothing in other programs. Thread-safe.
//
// The callers of one load share its exception. The sanitizer cannot see the reference count inside the C++
// runtime, so a caller that frees the exception seems to race with another caller's earlier read of it. This
// class holds the last reference instead, and drops it unchecked.
#pragma once

#include <cstddef>
#include <exception>
#include <utility>
#include <vector>

#include "crdt/base/mutex.hpp"
#include "crdt/base/thread_sanitizer.hpp"

namespace geolru {

class KeptErrors {
 public:
  KeptErrors() {
    if (crdt::tsan::needs_notes()) errors_.resize(errors_max);
  }
  ~KeptErrors() {
    const crdt::tsan::Unchecked unchecked;
    errors_.clear();
  }
  KeptErrors(KeptErrors&&) = delete;

  /// Keeps `error` in place of the oldest exception, whose destructor may run. The caller must hold no lock.
  void keep(std::exception_ptr error) {
    if (!crdt::tsan::needs_notes() || !error) return;
    {
      const crdt::Lock lock{mutex_};
      std::swap(error, errors_[count_++ % errors_max]);
    }
    const crdt::tsan::Unchecked unchecked;
    error = nullptr;
  }

 private:
  static constexpr std::size_t errors_max = 1'024;

  crdt::AdaptiveMutex mutex_;
  std::vector<std::exception_ptr> errors_ GUARDED_BY(mutex_);
  std::size_t count_ GUARDED_BY(mutex_) = 0;
};

}  // namespace geolru
