// server/commands/call.hpp – what the handler of a command gets. Loop-bound.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "server/commands/caller.hpp"
#include "server/commands/services.hpp"
#include "server/keys/drafts.hpp"

namespace geolru::server {

struct Command;
using Arguments = std::span<const std::string_view>;

/// One run of a command. The keys have been gathered as the command's `Need` says. The handler edits drafts,
/// and then writes exactly one reply, throws or starts a job.
struct Call {
  Services& server;
  Caller& caller;
  Client& client;
  const Command& command;
  Arguments arguments;  ///< The command's name comes first.
  Arguments keys;       ///< The keys among the arguments, as they are stored.
  Drafts& drafts;
  Buffer& out;
  Reply reply;
  bool is_nested = false;  ///< It is part of a script, or of a step that needs a decider.
  /// The values of the keys, if `reads_strings` could be used.
  std::optional<std::span<const std::optional<Value>>> strings;

  /// Returns the draft of one of `keys`.
  [[nodiscard]] Draft& draft(std::size_t index = 0);

  /// Parses an argument. Throws Redis' error for a bad number.
  [[nodiscard]] std::int64_t integer(std::size_t index) const;
};

}  // namespace geolru::server
