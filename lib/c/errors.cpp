#include "lib/c/errors.hpp"

#include <cstdlib>
#include <cstring>
#include <format>
#include <new>
#include <string>
#include <system_error>
#include <utility>

#include <geolru/timed_out.hpp>

namespace geolru::c_api {
namespace {

// These two have no destructors, so that a call from an atexit handler or from the destructor of another
// thread-local object still finds them valid.
thread_local const char* last_message = "";
thread_local char* allocated_message = nullptr;

/// Replaces this thread's message with `message`, which is either `allocated` or static.
void replace_message(const char* message, char* allocated) {
  std::free(std::exchange(allocated_message, allocated));
  last_message = message;
}

struct MessageCleanup {
  ~MessageCleanup() { replace_message("", nullptr); }
};

}  // namespace

geolru_status fail(geolru_status status, const char* message) noexcept {
  if (*message == '\0') {
    replace_message("", nullptr);
    return status;
  }
  thread_local const MessageCleanup cleanup;
  char* const copy = ::strdup(message);  // `message` may be the current message, so it is copied first.
  replace_message(copy != nullptr ? copy : "geolru: there is no memory for the error message", copy);
  return status;
}

geolru_status fail(const std::exception_ptr& error) noexcept {
  try {
    std::rethrow_exception(error);
  } catch (const CallbackError& caught) {
    return fail(GEOLRU_ERROR_CALLBACK, caught.what());
  } catch (const TimedOut& caught) {
    return fail(GEOLRU_ERROR_LOAD_TIMEOUT, caught.what());
  } catch (const std::invalid_argument& caught) {
    return fail(GEOLRU_ERROR_ARGUMENT, caught.what());
  } catch (const std::length_error& caught) {
    return fail(GEOLRU_ERROR_TOO_LONG, caught.what());
  } catch (const std::logic_error& caught) {
    return fail(GEOLRU_ERROR_MISUSE, caught.what());
  } catch (const std::bad_alloc& caught) {
    return fail(GEOLRU_ERROR_NO_MEMORY, caught.what());
  } catch (const std::system_error& caught) {
    return fail(GEOLRU_ERROR_SYSTEM, caught.what());
  } catch (const std::exception& caught) {
    return fail(GEOLRU_ERROR_OTHER, caught.what());
  } catch (...) {
    return fail(GEOLRU_ERROR_OTHER, "geolru: a callback threw an exception of an unknown type");
  }
}

void throw_callback_error(geolru_status status) {
  if (*last_message != '\0') throw CallbackError{last_message};
  throw CallbackError{std::format(
      "geolru: a callback returned the status {}; return geolru_fail(message) to give the cause", status)};
}

void refuse_null(const char* argument) {
  throw std::invalid_argument{"geolru: the argument `" + std::string{argument} + "` is NULL"};
}

}  // namespace geolru::c_api

const char* geolru_error_message(void) { return geolru::c_api::last_message; }

geolru_status geolru_fail(const char* message) {
  const bool given = message != nullptr && *message != '\0';
  return geolru::c_api::fail(GEOLRU_ERROR_CALLBACK, given ? message : "geolru: a callback failed");
}
