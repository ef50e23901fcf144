// server/commands/table.hpp – the table of commands. Loop-bound.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/call.hpp"
#include "server/resp/parser.hpp"
#include "server/resp/words.hpp"

namespace geolru::server {

/// What a command must know of its keys before it runs. A later need includes the earlier ones.
enum class Need : std::uint8_t {
  nothing,
  presence,  ///< Whether the key exists. A stub says so, and other regions are never asked.
  look,      ///< The entry, without counting as a use of a key that is here.
  read,      ///< The entry.
  rewrite,   ///< The entry, for a write that depends on it.
};

/// The positions of a command's keys among its arguments.
struct KeyPositions {
  int first = 0;  ///< 0: there are no keys.
  int last = 0;   ///< -1: the keys go on to the last argument.
  int step = 0;
  bool is_counted = false;  ///< The argument before the first key is the number of keys.

  /// The command must accept the number of `arguments`.
  template <typename Visit>
  void for_each(Arguments arguments, Visit visit) const {
    if (first == 0) return;
    std::size_t end = last < 0 ? arguments.size() : static_cast<std::size_t>(last) + 1;
    if (is_counted) {
      const std::int64_t count = to_integer(arguments[first - 1]).value_or(0);
      if (count < 0 || count > std::ssize(arguments) - first) return;
      end = static_cast<std::size_t>(first + count);
    }
    for (auto i = static_cast<std::size_t>(first); i < end; i += static_cast<std::size_t>(step))
      visit(arguments[i]);
  }
};
inline constexpr KeyPositions one_key{1, 1, 1};
inline constexpr KeyPositions two_keys{1, 2, 1};
inline constexpr KeyPositions counted_keys{3, -1, 1, true};
inline constexpr KeyPositions many_keys{1, -1, 1};
inline constexpr KeyPositions key_value_pairs{1, -1, 2};

struct Command {
  enum Flag : std::uint16_t {
    reads = 1,              ///< Only reads, so that a tracking client may cache the reply.
    writes = 2,             ///< May write.
    reads_strings = 4,      ///< The handler can use `Call::strings`.
    before_auth = 8,        ///< Allowed before the client has authenticated.
    never_queued = 16,      ///< Runs at once between MULTI and EXEC.
    while_subscribed = 32,  ///< Allowed for a RESP2 client that has subscribed.
    has_set_options = 64,   ///< Needs nothing without one of the options NX, XX, GET and KEEPTTL.
    runs_script = 128,
    in_scripts = 256,      ///< Scripts may call it although it has no keys.
    increments = 512,      ///< Only calls `Draft::add`, and replies with the sum.
    needs_value = 1024,    ///< Does nothing to an absent key.
    returns_value = 2048,  ///< Writes, and always replies with the key's value.
    returns_float = 4096,  ///< Replies with a number that may have thousands of digits.
  };

  std::string_view name;  ///< In lower case. A subcommand is named like "client|id".
  int arity = 0;          ///< The number of arguments with the name; if negative, their least number.
  void (*handler)(Call&) = nullptr;
  unsigned flags = 0;
  KeyPositions keys = {};
  Need need = Need::nothing;

  [[nodiscard]] bool has(Flag flag) const { return (flags & flag) != 0; }
  [[nodiscard]] Need need_of(Arguments arguments) const;
  /// Returns whether this command's reply may contain the key's value, and so be as large as that value.
  [[nodiscard]] bool may_return_value(Arguments arguments) const;
  [[nodiscard]] bool accepts(std::size_t count) const {
    return arity < 0 ? count >= static_cast<std::size_t>(-arity) : count == static_cast<std::size_t>(arity);
  }
};

[[nodiscard]] bool is_erase(const Command& command);
/// Returns true for EXPIRE and its variants.
[[nodiscard]] bool sets_expiry(const Command& command);
/// Returns true for the commands that read keys without naming them, such as KEYS and DBSIZE.
[[nodiscard]] bool is_listing(const Command& command);
[[nodiscard]] bool may_store(const Command& command);
/// Returns false if the command stores nothing under an absent key.
[[nodiscard]] bool may_create(const Command& command, Arguments arguments);

// The entries of most commands on one key.
[[nodiscard]] constexpr Command reading(std::string_view name, int arity, void (*handler)(Call&)) {
  return {name, arity, handler, Command::reads, one_key, Need::read};
}
[[nodiscard]] constexpr Command rewriting(std::string_view name, int arity, void (*handler)(Call&),
                                          unsigned flags = 0) {
  return {name, arity, handler, Command::writes | flags, one_key, Need::rewrite};
}
[[nodiscard]] constexpr Command changing(std::string_view name, int arity, void (*handler)(Call&),
                                         unsigned flags = 0) {
  return rewriting(name, arity, handler, Command::needs_value | flags);
}

// The groups of commands, each in the source of its name.
[[nodiscard]] std::vector<Command> client_commands();
[[nodiscard]] std::vector<Command> cluster_commands();
[[nodiscard]] std::vector<Command> connection_commands();
[[nodiscard]] std::vector<Command> edit_commands();
[[nodiscard]] std::vector<Command> hash_commands();
[[nodiscard]] std::vector<Command> info_commands();
[[nodiscard]] std::vector<Command> key_commands();
[[nodiscard]] std::vector<Command> listing_commands();
[[nodiscard]] std::vector<Command> script_commands();
[[nodiscard]] std::vector<Command> string_commands();
[[nodiscard]] std::vector<Command> subscription_commands();
[[nodiscard]] std::vector<Command> pattern_subscription_commands();
[[nodiscard]] std::vector<Command> sentinel_commands();

/// Adds the last two groups to the table, once and before the first request. They are optional, because some
/// clients probe a plain server with SENTINEL.
void enable_sentinel_commands();

/// Returns all commands and subcommands, ordered by name.
[[nodiscard]] const std::vector<Command>& all_commands();
[[nodiscard]] std::vector<Command> subcommands_of(std::string_view name);

// These return null for an unknown command or subcommand.
[[nodiscard]] const Command* find_command(Arguments arguments);
[[nodiscard]] const Command* find_command(std::string_view name);

/// The handler of every HELP subcommand.
void list_subcommands(Call& call);

// The texts of errors.
[[nodiscard]] std::string why_unknown(Arguments arguments);
/// Returns a colon and the reason if the command is missing by design, and otherwise an empty string.
[[nodiscard]] std::string why_missing(std::string_view name);
[[nodiscard]] std::string wrong_arity(const Command& command);
inline constexpr const char* syntax_error = "ERR syntax error";

/// Returns as much of an argument as Redis quotes in an error.
[[nodiscard]] std::string excerpt(std::string_view argument, std::size_t bytes_max = 128);

/// Counts the command as refused, and throws `error`.
[[noreturn]] void refuse_disabled(const Call& call, const char* error);
/// Counts a command that the server lacks.
void count_unknown(Metrics& metrics, Arguments arguments);
/// Throws if `allow_conditional` is off.
void require_conditional_writes(const Call& call);

/// Throws if a client of database 0 names a key of another database.
void check_not_reserved(std::string_view key, unsigned database);

/// Throws Redis' error unless `text` may appear in CLIENT LIST. `what` begins the message.
void check_printable(std::string_view text, const std::string& what);

// -- Requests that can be batched, because they cannot fail ----------------------------------------------

/// Returns false for keys that may be reserved or too long.
[[nodiscard]] inline bool is_plain_key(std::string_view key) {
  return key.size() <= (std::size_t{16} << 10) && !key.starts_with('\xff');
}

[[nodiscard]] inline bool is_plain_get(const Request& request) {
  const auto& words = request.arguments;
  return words.size() == 2 && is_word(words[0], "get") && is_plain_key(words[1]);
}

/// Recognises SET with no option other than EX or PX, SETEX and MSET. Returns the lifetime of the values, and
/// appends the keys, as the client names them, and the values to `entries`.
[[nodiscard]] std::optional<Lifetime> as_plain_set(const Request& request, std::vector<Entry>& entries);
/// Recognises EXPIRE and PEXPIRE with a positive time and no option. Returns the lifetime.
[[nodiscard]] std::optional<Lifetime> as_plain_expire(Arguments words);

}  // namespace geolru::server
