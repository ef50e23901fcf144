// server/base/error.hpp – the errors that end a command. Thread-safe.
#pragma once

#include <cstddef>
#include <new>
#include <stdexcept>
#include <string>
#include <string_view>

namespace geolru::server {

/// Ends a command with an error reply. The message begins with the error's code, such as "ERR".
class CommandError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

inline constexpr const char* wrong_type = "WRONGTYPE Operation against a key holding the wrong kind of value";

/// Turns any exception into the text of an error reply.
[[nodiscard]] inline std::string error_text(const std::exception& problem) {
  if (dynamic_cast<const CommandError*>(&problem) != nullptr) return problem.what();
  if (dynamic_cast<const std::bad_alloc*>(&problem) != nullptr) return "OOM the server is out of memory";
  constexpr std::string_view library = "geolru: ";
  const std::string_view text = problem.what();
  return "ERR " + std::string{text.substr(text.starts_with(library) ? library.size() : 0)};
}

inline void check_size(std::string_view what, std::size_t bytes, std::size_t bytes_max) {
  if (bytes > bytes_max)
    throw CommandError{"ERR the " + std::string{what} + " has " + std::to_string(bytes) + " bytes; at most " +
                       std::to_string(bytes_max) + " are allowed"};
}

}  // namespace geolru::server
