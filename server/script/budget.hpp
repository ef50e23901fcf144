// server/script/budget.hpp – the memory and time that a script may use. Not thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>

struct lua_State;

namespace geolru::server {

struct ScriptLimits {
  std::size_t memory_bytes = 0;
  std::chrono::milliseconds time{};
  std::size_t reply_bytes = 0;
};

/// The allocator and the clock of one Lua state. Once a run has exceeded a limit, every check fails until the
/// next run begins, so a script cannot catch the error and go on.
class Budget {
 public:
  explicit Budget(ScriptLimits limits) : limits_{limits} {}

  /// A lua_Alloc, whose first argument is the Budget.
  static void* allocate(void* budget, void* block, std::size_t old_bytes, std::size_t new_bytes);
  [[nodiscard]] static Budget& of(lua_State* lua);

  void begin_run();
  [[nodiscard]] const ScriptLimits& limits() const { return limits_; }
  [[nodiscard]] std::size_t bytes_of_run() const {
    return bytes_ > bytes_before_ ? bytes_ - bytes_before_ : 0;
  }

  /// Raises a Lua error if the run has exceeded a limit.
  void check(lua_State* lua);
  /// Ends the run with this error reply, by a Lua error.
  [[noreturn]] void fail(lua_State* lua, std::string error);
  /// Returns the error reply of the limit that the run has exceeded, or an empty string.
  [[nodiscard]] std::string failure() const;

 private:
  const ScriptLimits limits_;
  std::size_t bytes_ = 0;
  std::size_t bytes_before_ = 0;
  std::size_t refused_bytes_ = 0;  // Of an allocation that Lua has not repeated successfully.
  bool may_be_repeated_ = false;
  std::chrono::steady_clock::time_point began_;
  std::string failure_;
};

}  // namespace geolru::server
