// server/commands/info.cpp – the commands that describe the server, in the forms that Redis' tools read.
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <iomanip>
#include <sstream>

#include <geolru/version.hpp>

#include "crdt/base/text.hpp"
#include "server/base/databases.hpp"
#include "server/commands/numbers.hpp"
#include "server/commands/table.hpp"

namespace geolru::server {
namespace {

/// Builds the sections of INFO that the client asked for.
class InfoText {
 public:
  explicit InfoText(Arguments wanted) : wanted_{wanted} { text_ << std::fixed; }

  /// Starts a section. Returns false if its fields are not wanted.
  bool section(std::string_view title, bool is_default = true) {
    const auto selects = [&](std::string_view word) {
      return is_word(word, text::lower(title)) || is_word(word, "all") ||
             (is_default && is_word(word, "default")) || is_word(word, "everything");
    };
    if (wanted_.empty() ? !is_default : std::ranges::none_of(wanted_, selects)) return false;
    text_ << (text_.tellp() > 0 ? "\r\n# " : "# ") << title << "\r\n";
    return true;
  }

  template <typename T>
  void field(std::string_view name, const T& value) {
    text_ << name << ':' << value << "\r\n";
  }

  [[nodiscard]] std::string text() const { return text_.str(); }

 private:
  Arguments wanted_;
  std::ostringstream text_;
};

/// Describes the first copy in Redis' fields. Its size is known only at the end, so the total is an estimate.
void add_loading(InfoText& info, const Services& server, const Stats& stats) {
  constexpr std::chrono::seconds second{1};
  const auto percent = static_cast<std::int64_t>(stats.copy_percent);
  const auto elapsed = std::chrono::steady_clock::now() - server.constructed_at;
  info.field("loading_start_time", (unix_time() - elapsed) / second);
  info.field("loading_total_bytes", percent == 0 ? stats.bytes : stats.bytes * 100 / stats.copy_percent);
  info.field("loading_loaded_bytes", stats.bytes);
  info.field("loading_loaded_perc", std::to_string(percent) + ".00");
  info.field("loading_eta_seconds", percent == 0 ? 1 : elapsed * (100 - percent) / percent / second);
}

void add_process(InfoText& info, const Services& server, const Stats& stats) {
  if (info.section("Server")) {
    info.field("redis_version", redis_version);
    info.field("server_name", "geolru");
    info.field("geolru_version", GEOLRU_VERSION);
    info.field("redis_mode", "standalone");
    info.field("process_id", getpid());
    info.field("run_id", stats.origin);
    info.field("tcp_port", server.settings.port.value_or(0));
    info.field("uptime_in_seconds", (unix_time() - server.started_at) / std::chrono::seconds{1});
  }
  if (info.section("Clients")) {
    info.field("connected_clients", server.metrics.clients.get());
    info.field("maxclients", server.settings.max_clients);
    info.field("blocked_clients", std::ranges::count_if(server.clients.callers(), &Caller::is_blocked));
    info.field("tracking_clients", server.tracking.client_count());
  }
  if (info.section("Memory")) {
    info.field("used_memory", stats.bytes);
    info.field("allocator_resident", stats.resident_bytes);
    info.field("number_of_cached_scripts", server.interpreter ? server.interpreter->script_count() : 0);
    info.field("maxmemory", stats.capacity_bytes);
    info.field("maxmemory_policy", "allkeys-lru");
  }
  if (info.section("Persistence")) {
    info.field("loading", server.metrics.loading.get());
    if (server.metrics.loading.get() != 0) add_loading(info, server, stats);
    info.field("aof_enabled", 0);
  }
}

void add_activity(InfoText& info, const Services& server, const Stats& stats) {
  if (info.section("Stats")) {
    info.field("total_connections_received", server.metrics.connections.get());
    info.field("total_commands_processed", server.metrics.commands.get());
    info.field("total_net_input_bytes", server.metrics.bytes_received.get());
    info.field("total_net_output_bytes", server.metrics.bytes_sent.get());
    info.field("rejected_connections", server.metrics.connections_rejected.get());
    info.field("expired_keys", stats.expirations);
    info.field("evicted_keys", stats.evictions);
    info.field("keyspace_hits", server.metrics.hits.get());
    info.field("keyspace_misses", server.metrics.misses.get());
    info.field("tracking_total_items", server.tracking.read_count());
    info.field("total_error_replies", server.metrics.command_errors.get());
    info.field("geolru_remote_fetches", stats.remote_fetches);
    info.field("geolru_remote_fetches_found", stats.remote_fetches_found);
    info.field("geolru_fetch_wait_us", stats.fetch_wait_us);
    info.field("geolru_scans_unanswered", stats.scans_unanswered);
  }
  if (info.section("Replication")) {
    info.field("role", "master");
    info.field("connected_slaves", 0);
    info.field("geolru_region", server.settings.cache.region);
    info.field("geolru_members", stats.members);
    constexpr std::array reach_names{"automatic", "region", "everywhere"};
    info.field("geolru_reach", reach_names.at(static_cast<std::size_t>(server.settings.cache.reach)));
  }
  if (rusage usage{}; info.section("CPU") && getrusage(RUSAGE_SELF, &usage) == 0) {
    const auto seconds = [](timeval t) {
      return static_cast<double>(t.tv_sec * 1'000'000 + t.tv_usec) / 1e6;
    };
    info.field("used_cpu_sys", seconds(usage.ru_stime));
    info.field("used_cpu_user", seconds(usage.ru_utime));
  }
  if (info.section("Cluster")) info.field("cluster_enabled", 0);
  if (info.section("Keyspace") && stats.entries != 0) {
    const std::string entries = std::to_string(stats.entries);
    info.field("db0", "keys=" + entries + ",expires=" + entries + ",avg_ttl=0");
  }
}

void add_commands(InfoText& info, CommandStats& stats, const Metrics& metrics) {
  if (info.section("Commandstats", false)) {
    for (const Command& command : all_commands()) {
      const auto& [calls, rejected, failed, time] = stats.of(command);
      if (calls + rejected + failed == 0) continue;
      std::ostringstream text;
      text << std::fixed << std::setprecision(2) << "calls=" << calls << ",usec=" << time.count() / 1'000
           << ",usec_per_call="
           << static_cast<double>(time.count()) / 1e3 / std::max(static_cast<double>(calls), 1.0)
           << ",rejected_calls=" << rejected << ",failed_calls=" << failed;
      info.field("cmdstat_" + std::string{command.name}, text.str());
    }
  }
  if (info.section("Errorstats")) {
    for (const auto& [code, count] : stats.errors())
      info.field("errorstat_" + code, "count=" + std::to_string(count));
  }
  if (info.section("Refusedstats")) {
    for (const auto& [name, count] : metrics.refused_commands.counts())
      info.field("refusedstat_" + name, "count=" + std::to_string(count));
  }
}

/// SLOWLOG GET [count]
void slowlog_get(Call& call) {
  if (call.arguments.size() > 3) throw CommandError{wrong_arity(call.command)};
  constexpr const char* bad_count = "ERR count should be greater than or equal to -1";
  const std::int64_t wanted = call.arguments.size() == 3 ? checked_integer(call.arguments[2], bad_count) : 10;
  if (wanted < -1) throw CommandError{bad_count};
  const std::deque<SlowCommand>& log = call.server.command_stats.slow_commands;
  const std::size_t count = std::min(static_cast<std::size_t>(wanted), log.size());
  call.reply.array(count);
  for (std::size_t i = 0; i < count; ++i) {
    call.reply.array(6);
    call.reply.integer(log[i].id);
    call.reply.integer(log[i].at.count());
    call.reply.integer(log[i].time.count());
    call.reply.bulks(log[i].arguments);
    call.reply.bulk(log[i].address);
    call.reply.bulk(log[i].client_name);
  }
}

void slowlog_reset(Call& call) {
  call.server.command_stats.slow_commands.clear();
  call.reply.ok();
}

void server_info(Call& call) {
  InfoText info{call.arguments.subspan(1)};
  const Stats stats = call.server.cache.stats();
  add_process(info, call.server, stats);
  add_activity(info, call.server, stats);
  add_commands(info, call.server.command_stats, call.server.metrics);
  call.reply.text(info.text());
}

void role(Call& call) {
  call.reply.array(3);
  call.reply.bulk("master");
  call.reply.integer(0);
  call.reply.array(0);
}

void server_time(Call& call) {
  const std::int64_t now = std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds{1};
  call.reply.bulks(std::array{std::to_string(now / 1'000'000), std::to_string(now % 1'000'000)});
}

/// Answers with the parameters of Redis that have a counterpart here. It never reveals a secret.
void config_get(Call& call) {
  const Settings& settings = call.server.settings;
  std::vector<std::pair<std::string_view, std::string>> parameters{
      {"appendonly", "no"},
      {"cluster-enabled", "no"},
      {"databases", std::to_string(database_count)},
      {"maxclients", std::to_string(settings.max_clients)},
      {"maxmemory", std::to_string(settings.cache.capacity_bytes)},
      {"maxmemory-policy", "allkeys-lru"},
      {"notify-keyspace-events", ""},
      {"port", std::to_string(settings.port.value_or(0))},
      {"proto-max-bulk-len", std::to_string(settings.max_request_bytes)},
      {"save", ""},
      {"slowlog-log-slower-than", std::to_string(settings.slowlog_threshold.count() * 1'000)},
      {"slowlog-max-len", std::to_string(CommandStats::slow_commands_max)},
      {"timeout", "0"},
      {"tls-port", std::to_string(settings.tls_port.value_or(0))},
      {"unixsocket", settings.unix_socket},
  };
  std::erase_if(parameters, [&](const auto& parameter) {
    return std::ranges::none_of(call.arguments.subspan(2), [&](std::string_view pattern) {
      return matches_glob(text::lower(pattern), parameter.first);
    });
  });
  call.reply.map(parameters.size());
  for (const auto& [name, value] : parameters) call.reply.field(name).bulk(value);
}

// -- COMMAND -------------------------------------------------------------------------------------------

std::vector<Command> top_level_commands() {
  std::vector<Command> commands = all_commands();
  std::erase_if(commands, [](const Command& each) { return each.name.contains('|'); });
  return commands;
}

void describe_command(Reply& reply, const Command& command) {
  std::vector<std::string_view> flags;
  if (command.has(Command::writes)) flags.emplace_back("write");
  if (command.has(Command::reads)) flags.emplace_back("readonly");
  if (command.keys.is_counted) flags.emplace_back("movablekeys");
  if (command.has(Command::before_auth)) flags.emplace_back("no_auth");
  reply.array(10);
  reply.bulk(command.name);
  reply.integer(command.arity);
  reply.set(flags.size());
  for (const std::string_view flag : flags) reply.status(flag);
  const KeyPositions keys = command.keys.is_counted ? KeyPositions{} : command.keys;
  reply.integer(keys.first);
  reply.integer(keys.last);
  reply.integer(keys.step);
  reply.set(0);  // ACL categories.
  reply.set(0);  // Tips for cluster clients.
  reply.set(0);  // Key specifications.
  const std::vector<Command> subcommands = subcommands_of(command.name);
  reply.array(subcommands.size());
  for (const Command& each : subcommands) describe_command(reply, each);
}

void command_info(Call& call) {
  constexpr std::size_t names_max = 1024;
  if (call.arguments.size() <= 2) {
    const std::vector<Command> commands = top_level_commands();
    call.reply.array(commands.size());
    for (const Command& each : commands) describe_command(call.reply, each);
    return;
  }
  const Arguments names = call.arguments.subspan(2);
  if (names.size() > names_max) throw CommandError{"ERR too many names; COMMAND describes all commands"};
  call.reply.array(names.size());
  for (const std::string_view name : names) {
    const Command* const command = find_command(name);
    command != nullptr ? describe_command(call.reply, *command) : call.reply.null();
  }
}

void command_list(Call& call) {
  call.reply.array(all_commands().size());
  for (const Command& each : all_commands()) call.reply.bulk(each.name);
}

void command_getkeys(Call& call) {
  const Arguments words = call.arguments.subspan(2);
  const Command* const command = find_command(words);
  if (command == nullptr) throw CommandError{"ERR Invalid command specified"};
  if (command->keys.first == 0) throw CommandError{"ERR The command has no key arguments"};
  if (!command->accepts(words.size()))
    throw CommandError{"ERR Invalid number of arguments specified for command"};
  std::vector<std::string_view> names;
  command->keys.for_each(words, [&](std::string_view key) { names.push_back(key); });
  call.reply.bulks(names);
}

}  // namespace

std::vector<Command> info_commands() {
  // Without COMMAND DOCS, redis-cli falls back to its built-in help.
  return {
      {"info", -1, server_info},
      {"role", 1, role},
      {"time", 1, server_time, Command::in_scripts},
      {"slowlog", -2},
      {"slowlog|get", -2, slowlog_get},
      {"slowlog|help", 2, list_subcommands},
      {"slowlog|len", 2,
       [](Call& call) { call.reply.integer(call.server.command_stats.slow_commands.size()); }},
      {"slowlog|reset", 2, slowlog_reset},
      {"config", -2},
      {"config|get", -3, config_get},
      {"config|help", 2, list_subcommands},
      {"command", -1, command_info},
      {"command|count", 2, [](Call& call) { call.reply.integer(top_level_commands().size()); }},
      {"command|getkeys", -3, command_getkeys},
      {"command|help", 2, list_subcommands},
      {"command|info", -2, command_info},
      {"command|list", 2, command_list},
  };
}

}  // namespace geolru::server
