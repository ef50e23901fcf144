#include "server/commands/table.hpp"

#include <algorithm>
#include <array>
#include <unordered_map>

#include "crdt/base/text.hpp"
#include "server/base/databases.hpp"
#include "server/commands/numbers.hpp"

namespace geolru::server {
namespace {

/// Commands that geolru-server lacks by design.
struct Missing {
  std::string_view names;  ///< With a space on both sides of each name.
  std::string_view reason;
};

constexpr auto missing_commands = std::to_array<Missing>({
    {" fcall fcall_ro function ", "has no functions; use EVAL"},
    {" watch unwatch ",
     "cannot guard a transaction, because it learns of other regions' writes only later; use EVAL"},
    {" hexpire hpexpire hexpireat hpexpireat hexpiretime hpexpiretime httl hpttl hpersist hgetex hsetex ",
     "gives fields no TTLs of their own, because a hash is one value; expire the key, or store fields as "
     "keys"},
    {" lpush lpushx rpush rpushx lpop rpop blpop brpop llen lrange lindex linsert lrem lset ltrim lpos lmove "
     "blmove lmpop blmpop rpoplpush brpoplpush ",
     "has no lists, because regions replicate whole values, and concurrent changes would be lost"},
    {" sadd srem smembers sismember smismember scard spop srandmember smove sscan sinter sintercard "
     "sinterstore sunion sunionstore sdiff sdiffstore zadd zrem zrange zrangebyscore zrevrange "
     "zrevrangebyscore zscore zcard zcount zincrby zrank zrevrank zremrangebyscore zremrangebyrank zpopmin "
     "zpopmax zscan ",
     "has no sets, because a member that is lost to eviction or another region would be a missed "
     "invalidation; to group keys, use GEOLRU.SET with TAGS, and GEOLRU.ERASETAG"},
});

bool has_subcommands(std::string_view name) {
  return is_word(name, "client") || is_word(name, "config") || is_word(name, "command") ||
         is_word(name, "memory") || is_word(name, "slowlog") || is_word(name, "script") ||
         (is_word(name, "sentinel") && find_command(name) != nullptr);
}

/// Returns whether the arguments of SET or GEOLRU.SET contain one of `options`, such as NX. Tags are not searched.
bool has_set_option(Arguments arguments, std::initializer_list<std::string_view> options) {
  for (const std::string_view word : arguments.subspan(3)) {
    if (is_word(word, "tags")) break;
    if (std::ranges::any_of(options, [&](std::string_view option) { return is_word(word, option); }))
      return true;
  }
  return false;
}

struct CommandTable {
  CommandTable(std::initializer_list<std::vector<Command>> groups) {
    for (const auto& group : groups) sorted.append_range(group);
    std::ranges::sort(sorted, {}, &Command::name);
    for (const Command& command : sorted) by_name.emplace(command.name, &command);
  }

  std::vector<Command> sorted;
  std::unordered_map<std::string_view, const Command*> by_name;
};

CommandTable& command_table() {
  static CommandTable table{client_commands(), cluster_commands(), connection_commands(),  edit_commands(),
                            hash_commands(),   info_commands(),    key_commands(),         listing_commands(),
                            script_commands(), string_commands(),  subscription_commands()};
  return table;
}

}  // namespace

Draft& Call::draft(std::size_t index) {
  const Need need = command.need_of(arguments);
  Draft& found = drafts.at(keys[index], need > (is_nested ? Need::nothing : Need::presence));
  if (need > Need::presence) found.note_read();
  return found;
}

bool is_erase(const Command& command) { return command.name == "del" || command.name == "unlink"; }

bool sets_expiry(const Command& command) {
  return command.name.ends_with("expire") || command.name.ends_with("expireat");
}

bool is_listing(const Command& command) { return command.has(Command::reads) && command.keys.first == 0; }

bool may_store(const Command& command) {
  return (command.has(Command::writes) || command.has(Command::runs_script)) && !is_erase(command);
}

bool may_create(const Command& command, Arguments arguments) {
  if (command.has(Command::has_set_options) && has_set_option(arguments, {"xx"})) return false;
  return may_store(command) && !command.has(Command::needs_value);
}

Need Command::need_of(Arguments arguments) const {
  return !has(has_set_options) || has_set_option(arguments, {"nx", "xx", "get", "keepttl"}) ? need
                                                                                            : Need::nothing;
}

bool Command::may_return_value(Arguments arguments) const {
  return has(reads) || has(returns_value) || has(runs_script) ||
         (has(has_set_options) && has_set_option(arguments, {"get"}));
}

std::int64_t Call::integer(std::size_t index) const { return checked_integer(arguments[index]); }

void enable_sentinel_commands() {
  command_table() = {all_commands(), sentinel_commands(), pattern_subscription_commands()};
}

const std::vector<Command>& all_commands() { return command_table().sorted; }

std::vector<Command> subcommands_of(std::string_view name) {
  const std::string prefix = std::string{name} + '|';
  std::vector<Command> found;
  for (const Command& command : all_commands())
    if (command.name.starts_with(prefix)) found.push_back(command);
  return found;
}

const Command* find_command(std::string_view name) {
  std::array<char, 64> lower;
  name = name.substr(0, lower.size());
  std::ranges::transform(name, lower.begin(), [](char letter) { return text::lower(letter); });
  const auto& by_name = command_table().by_name;
  const auto found = by_name.find({lower.data(), name.size()});
  return found != by_name.end() ? found->second : nullptr;
}

const Command* find_command(Arguments arguments) {
  const std::string_view name = arguments[0];
  if (arguments.size() > 1 && has_subcommands(name))
    return find_command((std::string{name} + '|').append(arguments[1].substr(0, 64)));
  return !name.contains('|') ? find_command(name) : nullptr;
}

void list_subcommands(Call& call) {
  const std::vector<Command> commands = subcommands_of(text::lower(call.arguments[0]));
  call.reply.array(commands.size());
  for (const Command& command : commands) {
    std::string line = to_upper(command.name);
    std::ranges::replace(line, '|', ' ');
    call.reply.status(line);
  }
}

std::string excerpt(std::string_view argument, std::size_t bytes_max) {
  argument = argument.substr(0, bytes_max);
  return std::string{argument.substr(0, argument.find('\0'))};
}

std::string why_missing(std::string_view name) {
  const std::string word = ' ' + text::lower(excerpt(name)) + ' ';
  for (const Missing& missing : missing_commands)
    if (missing.names.contains(word)) return ": geolru-server " + std::string{missing.reason};
  return {};
}

std::string why_unknown(Arguments arguments) {
  const std::string name = excerpt(arguments[0]);
  if (has_subcommands(arguments[0]))
    return "ERR unknown subcommand '" + excerpt(arguments[1]) + "'. Try " + to_upper(name) + " HELP.";
  // Clients look for the first words of these errors to choose a fallback.
  if (is_word(name, "cluster"))
    return "ERR This instance has cluster support disabled: every geolru-server serves every key, so connect "
           "to one as to a single Redis";
  const std::string unknown = "ERR unknown command '" + name + "'";
  if (const std::string reason = why_missing(name); !reason.empty()) return unknown + reason;
  constexpr std::size_t listed_max = 128;
  std::string listed;
  for (std::size_t i = 1; i < arguments.size() && listed.size() < listed_max; ++i)
    listed += "'" + excerpt(arguments[i], listed_max - listed.size()) + "' ";
  return unknown + ", with args beginning with: " + listed;
}

std::string wrong_arity(const Command& command) {
  return "ERR wrong number of arguments for '" + std::string{command.name} + "' command";
}

void refuse_disabled(const Call& call, const char* error) {
  call.server.metrics.refused_commands.add(call.command.name);
  throw CommandError{error};
}

void count_unknown(Metrics& metrics, Arguments arguments) {
  std::string name = excerpt(arguments[0]);
  if (arguments.size() > 1 && has_subcommands(name)) name += '|' + excerpt(arguments[1]);
  metrics.refused_commands.add_unknown(text::lower(name));
}

void require_conditional_writes(const Call& call) {
  if (!call.server.settings.allow_conditional)
    refuse_disabled(
        call,
        "ERR conditional writes and counters are disabled (allow_conditional), because they are atomic "
        "within one region only");
}

void check_not_reserved(std::string_view key, unsigned database) {
  if (database == 0 && is_reserved(key))
    throw CommandError{R"(ERR keys that begin with "\xffgeolru:db" are reserved for databases 1 to 15)"};
}

void check_printable(std::string_view text, const std::string& what) {
  constexpr std::size_t bytes_max = 1024;
  if (std::ranges::any_of(text, [](char c) { return c < '!' || c > '~'; }))
    throw CommandError{"ERR " + what + " cannot contain spaces, newlines or special characters."};
  if (text.size() > bytes_max)
    throw CommandError{"ERR " + what + " cannot be longer than " + std::to_string(bytes_max) + " bytes."};
}

}  // namespace geolru::server
