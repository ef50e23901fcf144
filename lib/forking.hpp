// lib/forking.hpp – keeps a forked child from using its parent's caches. Thread-safe.
//
// The child has only one thread. The loops of the parent's caches do not run in it, and a lock that another
// thread held at the fork is never released. So the child closes the descriptors of those caches, and
// otherwise leaves them untouched.
#pragma once

#include <cstdint>

namespace geolru {

/// Registers an object that a forked child must not use.
class ForkRegistration {
 public:
  /// Throws std::bad_alloc if the library's fork handlers could not be installed.
  static void require_handlers();

  /// Returns whether `object` is registered in this process, without touching it. Takes a process-wide lock.
  [[nodiscard]] static bool exists_for(const void* object);
  /// Returns the number of registrations that have been made, including those that have ended. Takes no lock.
  [[nodiscard]] static std::uint64_t count();

  /// A child calls `disown(object)` once, before fork() returns there. The child must not destroy the
  /// registration.
  ForkRegistration(void (*disown)(void* object), void* object);
  ~ForkRegistration();
  ForkRegistration(ForkRegistration&&) = delete;

 private:
  static void before();
  static void after_in_parent();
  static void after_in_child();

  static const int install_error_;  // The result of pthread_atfork().

  void (*const disown_)(void* object);
  void* const object_;
  ForkRegistration* next_ = nullptr;
  ForkRegistration** place_ = nullptr;  // Invariant: `*place_ == this`.
};

/// Remembers the process in which an object was made.
class HomeProcess {
 public:
  /// Returns true in a forked child, where the object's threads do not exist and its locks may be held for ever.
  [[nodiscard]] bool is_inherited() const { return forks_ != forks_since_start(); }

 private:
  [[nodiscard]] static std::uint64_t forks_since_start();

  std::uint64_t forks_ = forks_since_start();
};

/// Throws the std::logic_error that a call on a parent's cache gets in a forked child.
[[noreturn]] void refuse_inherited();

}  // namespace geolru
