// server/commands/scripts.cpp – EVAL and its relatives. The commands of a script edit the drafts of the EVAL,
// so a script is committed as one change, or not at all.
#include <string>
#include <vector>

#include "crdt/base/text.hpp"
#include "server/base/databases.hpp"
#include "server/commands/table.hpp"

namespace geolru::server {
namespace {

Interpreter& interpreter_of(Call& call) {
  const Settings& settings = call.server.settings;
  if (!settings.allow_scripts) refuse_disabled(call, "ERR scripts are disabled (allow_scripts)");
  if (!call.server.interpreter)
    call.server.interpreter.emplace(ScriptLimits{.memory_bytes = settings.max_script_bytes,
                                                 .time = settings.script_timeout,
                                                 .reply_bytes = settings.max_buffer_bytes});
  return *call.server.interpreter;
}

/// Runs the commands of one run of a script.
class ScriptCommands {
 public:
  ScriptCommands(Call& script, bool may_write) : script_{script}, may_write_{may_write} {}

  void run(Arguments words, Buffer& out) {
    keys_.clear();
    try {
      const Command& command = allowed_command(words);
      command.keys.for_each(words, [&](std::string_view key) { add_key(command, key); });
      const std::vector<std::string_view> keys{keys_.begin(), keys_.end()};
      Call call{
          script_.server,        script_.caller, script_.client, command, words, keys, script_.drafts, out,
          {out, Protocol::resp2}};
      call.is_nested = true;
      command.handler(call);
      for (const std::string_view key : keys) script_.drafts.note_use(key);
    } catch (const CommandError& problem) {
      out.truncate(0);
      Reply{out, Protocol::resp2}.error(problem.what());
    }
    if (script_.drafts.bytes() > script_.server.settings.max_script_bytes)
      throw CommandError{"ERR the script's keys and new values exceed max_script_bytes"};
  }

 private:
  [[nodiscard]] const Command& allowed_command(Arguments words) const {
    const Command* const command = find_command(words);
    if (command == nullptr) {
      count_unknown(script_.server.metrics, words);
      throw CommandError{"ERR Unknown Redis command called from script" + why_missing(words[0])};
    }
    if (!command->accepts(words.size()))
      throw CommandError{"ERR Wrong number of args calling Redis command from script"};
    const bool has_keys = command->keys.first != 0 && !command->has(Command::runs_script);
    if (!has_keys && !command->has(Command::in_scripts))
      throw CommandError{"ERR This Redis command is not allowed from script"};
    if (command->has(Command::writes) && !may_write_)
      throw CommandError{"ERR Write commands are not allowed from read-only scripts."};
    return *command;
  }

  void add_key(const Command& command, std::string_view key) {
    check_not_reserved(key, script_.client.database);
    keys_.push_back(database_prefix(script_.client.database).append(key));
    if (command.has(Command::reads) && script_.client.tracks_reads())
      script_.server.tracking.on_read(keys_.back(), script_.client.id);
  }

  Call& script_;
  const bool may_write_;
  std::vector<std::string> keys_;  // Of the current command.
};

enum class Given : std::uint8_t { source, digest };

template <Given Script>
void eval(Call& call) {
  Interpreter& interpreter = interpreter_of(call);
  const Arguments rest = call.arguments.subspan(3);
  const std::int64_t count = call.integer(2);
  if (count > std::ssize(rest)) throw CommandError{"ERR Number of keys can't be greater than number of args"};
  if (count < 0) throw CommandError{"ERR Number of keys can't be negative"};
  const std::string_view given = call.arguments[1];
  const std::string digest =
      Script == Given::source ? interpreter.load(given) : text::lower(given.substr(0, 41));
  if (!interpreter.knows(digest)) throw CommandError{"NOSCRIPT No matching script. Please use EVAL."};

  ScriptCommands commands{call, call.command.has(Command::writes) && interpreter.may_write(digest)};
  interpreter.run(digest,
                  {.keys = rest.first(call.keys.size()),
                   .arguments = rest.subspan(call.keys.size()),
                   .call = [&](Arguments words, Buffer& out) { commands.run(words, out); },
                   .protocol = call.client.protocol},
                  call.out);
}

void script_exists(Call& call) {
  const Interpreter& interpreter = interpreter_of(call);
  call.reply.array(call.arguments.size() - 2);
  for (const std::string_view digest : call.arguments.subspan(2))
    call.reply.integer(interpreter.knows(text::lower(digest)));
}

void script_flush(Call& call) {
  const Arguments words = call.arguments;
  if (words.size() > 3 || (words.size() == 3 && !is_word(words[2], "sync") && !is_word(words[2], "async")))
    throw CommandError{"ERR SCRIPT FLUSH only support SYNC|ASYNC option"};
  interpreter_of(call).forget_all();
  call.reply.ok();
}

void script_load(Call& call) { call.reply.bulk(interpreter_of(call).load(call.arguments[2])); }

/// No command runs while a script does.
void script_kill(Call&) { throw CommandError{"NOTBUSY No scripts in execution right now."}; }

}  // namespace

std::vector<Command> script_commands() {
  constexpr unsigned writes = Command::runs_script | Command::writes;
  constexpr unsigned reads = Command::runs_script | Command::reads;
  return {
      {"eval", -3, eval<Given::source>, writes, counted_keys, Need::rewrite},
      {"evalsha", -3, eval<Given::digest>, writes, counted_keys, Need::rewrite},
      {"eval_ro", -3, eval<Given::source>, reads, counted_keys, Need::read},
      {"evalsha_ro", -3, eval<Given::digest>, reads, counted_keys, Need::read},
      {"script", -2},
      {"script|exists", -3, script_exists},
      {"script|flush", -2, script_flush},
      {"script|help", 2, list_subcommands},
      {"script|kill", 2, script_kill},
      {"script|load", 3, script_load},
  };
}

}  // namespace geolru::server
