// server/commands/command_stats.hpp – the counts and times of commands, the codes of errors, and the slow log.
// Loop-bound.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace geolru::server {

struct Command;

struct CommandCounts {
  std::uint64_t calls = 0, rejected = 0, failed = 0;
  std::chrono::nanoseconds time{};
};

struct SlowCommand {
  std::uint64_t id = 0;
  std::chrono::seconds at{};  ///< Since 1970.
  std::chrono::microseconds time{};
  std::vector<std::string> arguments;
  std::string address, client_name;
};

class CommandStats {
 public:
  static constexpr std::size_t slow_commands_max = 128;

  /// `command` must be an element of `all_commands()`.
  [[nodiscard]] CommandCounts& of(const Command& command);
  /// Counts an error reply by its code. `command` is null if it is unknown.
  void count_error(const Command* command, std::string_view text, bool is_rejected);
  [[nodiscard]] const std::map<std::string, std::uint64_t, std::less<>>& errors() const { return errors_; }

  /// Returns the arguments as the slow log keeps them: shortened as in Redis, and without passwords.
  [[nodiscard]] static std::vector<std::string> shorten(std::span<const std::string_view> arguments);
  void add_slow(SlowCommand slow);

  std::deque<SlowCommand> slow_commands;  ///< The newest first.

 private:
  std::vector<CommandCounts> counts_;
  std::map<std::string, std::uint64_t, std::less<>> errors_;
  std::uint64_t next_slow_id_ = 0;
};

}  // namespace geolru::server
