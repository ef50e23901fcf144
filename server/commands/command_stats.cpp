#include "server/commands/command_stats.hpp"

#include <algorithm>

#include "server/commands/table.hpp"

namespace geolru::server {

CommandCounts& CommandStats::of(const Command& command) {
  const std::vector<Command>& all = all_commands();
  counts_.resize(all.size());
  return counts_.at(static_cast<std::size_t>(&command - all.data()));
}

void CommandStats::count_error(const Command* command, std::string_view text, bool is_rejected) {
  constexpr std::size_t codes_max = 128, code_bytes_max = 32;
  if (command != nullptr) ++(is_rejected ? of(*command).rejected : of(*command).failed);
  if (text.starts_with('-')) text.remove_prefix(1);
  // A script can answer with any text, which must neither break the format of INFO nor fill the memory.
  std::string_view code = text.substr(0, text.find_first_of(" \r"));
  const bool is_code =
      !code.empty() && code.size() <= code_bytes_max && std::ranges::all_of(code, [](char c) {
        return (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
      });
  const bool is_scripted = command != nullptr && command->has(Command::runs_script);
  if (!is_code || (is_scripted && errors_.size() >= codes_max && !errors_.contains(code))) code = "ERR";
  ++errors_[std::string{code}];
}

std::vector<std::string> CommandStats::shorten(std::span<const std::string_view> arguments) {
  constexpr std::size_t count_max = 32, bytes_max = 128;
  const bool has_password = is_word(arguments[0], "auth") || is_word(arguments[0], "hello");
  std::vector<std::string> kept;
  for (const std::string_view each : arguments) {
    if (kept.size() + 1 == count_max && arguments.size() > count_max) {
      kept.push_back("... (" + std::to_string(arguments.size() - kept.size()) + " more arguments)");
      break;
    }
    if (has_password && !kept.empty()) {
      kept.emplace_back("(redacted)");
      continue;
    }
    kept.emplace_back(each.substr(0, bytes_max));
    if (each.size() > bytes_max)
      kept.back() += "... (" + std::to_string(each.size() - bytes_max) + " more bytes)";
  }
  return kept;
}

void CommandStats::add_slow(SlowCommand slow) {
  slow.id = next_slow_id_++;
  slow_commands.push_front(std::move(slow));
  if (slow_commands.size() > slow_commands_max) slow_commands.pop_back();
}

}  // namespace geolru::server
