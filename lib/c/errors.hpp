// lib/c/errors.hpp – translates between exceptions and the status codes of <geolru.h>. Thread-safe.
#pragma once

#include <geolru.h>

#include <exception>
#include <stdexcept>
#include <type_traits>

namespace geolru::c_api {

/// Carries the failure of a C callback through the cache, to all callers that share its load.
struct CallbackError : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Sets this thread's error message, and returns `status`.
geolru_status fail(geolru_status status, const char* message) noexcept;

/// Sets this thread's error message from `error`, and returns the matching status.
geolru_status fail(const std::exception_ptr& error) noexcept;

/// Returns the status of a checked fetch that nobody has answered.
inline geolru_status fail_unreachable() noexcept {
  return fail(GEOLRU_ERROR_UNREACHABLE,
              "geolru: no node that could know the key answered in time, so it may exist");
}

/// Runs the body of a C function. `body` returns a status, or nothing for GEOLRU_OK.
template <typename Body>
geolru_status guarded(Body body) {
  try {
    if constexpr (std::is_void_v<std::invoke_result_t<Body>>) {
      body();
      return GEOLRU_OK;
    } else {
      return body();
    }
  } catch (...) {
    const std::exception_ptr error = std::current_exception();
    if (!error) throw;  // This is not an exception: pthread_exit or a cancellation is unwinding the thread.
    return fail(error);
  }
}

/// Throws the CallbackError for a callback that has returned `status`.
[[noreturn]] void throw_callback_error(geolru_status status);

/// Runs a C callback. Returns true for GEOLRU_OK, false for GEOLRU_MISS, and otherwise throws CallbackError.
template <typename Call>
bool run_callback(Call call) {
  fail(GEOLRU_OK, "");  // An older message must not pass for the callback's.
  const geolru_status status = call();
  if (status != GEOLRU_OK && status != GEOLRU_MISS) throw_callback_error(status);
  return status == GEOLRU_OK;
}

/// Throws std::invalid_argument.
[[noreturn, gnu::cold]] void refuse_null(const char* argument);

/// Returns `*pointer`. Throws std::invalid_argument, which names `argument`, if the pointer is null.
template <typename T>
T& required(T* pointer, const char* argument) {
  if (pointer == nullptr) refuse_null(argument);
  return *pointer;
}

}  // namespace geolru::c_api
