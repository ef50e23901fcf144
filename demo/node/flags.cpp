#include "demo/node/flags.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <stdexcept>

#include "crdt/text.hpp"
#include "lib/config/option_table.hpp"

namespace geolru::demo {
namespace {

using std::chrono::milliseconds;

/// Adds the flag of an option that the library parses: "--max-ttl" sets "max_ttl".
void add_parsed(CLI::App& app, Options& options, const std::string& flag, const std::string& type,
                const std::string& help) {
  std::string name = flag.substr(2);
  std::ranges::replace(name, '-', '_');
  const auto set = [&options, flag, name](const std::string& value) {
    try {
      find_option(name).set(options, value);
    } catch (const std::invalid_argument& problem) {
      throw CLI::ValidationError{flag, problem.what()};
    }
  };
  app.add_option_function<std::string>(flag, set, help)->type_name(type);
}

void log_with_time(LogLevel level, std::string_view text) {
  static constexpr const char* names[] = {"debug", "info", "warning", "error"};
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const auto ms = std::chrono::duration_cast<milliseconds>(now).count();
  const std::time_t seconds = static_cast<std::time_t>(ms / 1000);
  std::tm utc{};
  gmtime_r(&seconds, &utc);
  std::fprintf(stderr, "%02d:%02d:%02d.%03d %s: %.*s\n", utc.tm_hour, utc.tm_min, utc.tm_sec,
               static_cast<int>(ms % 1000), names[static_cast<std::size_t>(level)],
               static_cast<int>(text.size()), text.data());
}

void set_log(Options& options, const std::string& level_name) {
  if (level_name == "off") return;
  static const std::map<std::string, LogLevel> levels{{"debug", LogLevel::debug},
                                                      {"info", LogLevel::info},
                                                      {"warning", LogLevel::warning},
                                                      {"error", LogLevel::error}};
  options.log = [least = levels.at(level_name)](LogLevel level, std::string_view text) {
    if (level >= least) log_with_time(level, text);
  };
}

void add_cache_flags(CLI::App& app, Options& options) {
  add_parsed(app, options, "--capacity-bytes", "SIZE", "Everything: keys, values, bookkeeping (64MiB)");
  add_parsed(app, options, "--capacity-entries", "COUNT", "Live entries; 0: bounded by bytes alone (0)");
  add_parsed(app, options, "--ttl", "DURATION", "Time to live of writes that name none (--max-ttl)");
  add_parsed(app, options, "--max-ttl", "DURATION",
             "Nothing lives longer; the same in the whole cluster (24h)");
  add_parsed(app, options, "--eviction", "POLICY", "lru, sieve or s3fifo (lru)");
}

void add_cluster_flags(CLI::App& app, Options& options) {
  app.add_option("--cluster", options.cluster, "Nodes of other clusters are refused (default)");
  app.add_option("--region", options.region, "The group of nodes close to this one (default)");
  app.add_option("--name", options.name, "For people (host name and process id)");
  app.add_option("--listen", options.listen, "host:port, [v6]:port or :port; port 0: a free one")
      ->type_name("ADDRESS");
  app.add_option("--advertise", options.advertise, "What others are told to dial (what they see)")
      ->type_name("ADDRESS");
  app.add_option("--seed,--seeds", options.seeds,
                 "host:port of a node to join by, or a list of them; repeatable")
      ->type_name("ADDRESS")
      ->allow_extra_args(false);
  add_parsed(app, options, "--connect-timeout", "DURATION", "For a connection and its handshake (5s)");
  add_parsed(app, options, "--gossip-interval", "DURATION", "Between digests to random peers (1s)");
  add_parsed(app, options, "--max-drift", "DURATION",
             "How far clocks may differ; the same in the whole cluster (500ms)");
  add_parsed(app, options, "--fetch-timeout", "DURATION",
             "For a value that is missed here, from other nodes; 0s: never (250ms)");
  add_parsed(app, options, "--copies", "COUNT",
             "Nodes of a region that keep a value for the others; 0: all (1)");
  add_parsed(app, options, "--load-wait", "DURATION",
             "For another node's load of the same key; 0s: each node loads for itself (2s)");
  add_parsed(app, options, "--reach", "REACH",
             "Whether a miss waits for other regions: automatic, region or everywhere (automatic)");
}

void add_snapshot_flags(CLI::App& app, Options& options) {
  add_parsed(app, options, "--snapshot-dir", "PATH",
             "Saves the entries there at the end, and loads them at the start");
  add_parsed(app, options, "--snapshot-max-age", "DURATION", "An older snapshot is discarded (10m)");
  app.add_flag("--serve-unconfirmed-snapshot", options.serve_unconfirmed_snapshot,
               "Serves restored values after --connect-timeout even if no peer has confirmed them");
}

void add_security_flags(CLI::App& app, Options& options) {
  app.add_option(
         "--secret", options.secrets,
         "Shared by the whole cluster, 16 bytes or more; the first is offered, all are accepted; repeatable")
      ->allow_extra_args(false);
  app.add_option("--secret-file", options.secret_file,
                 "A file with one secret a line; read again when it changes")
      ->type_name("PATH");
  app.add_option("--tls-cert", options.tls.certificate, "This node's certificate, in PEM")->type_name("PATH");
  app.add_option("--tls-key", options.tls.key, "The key of that")->type_name("PATH");
  app.add_option("--tls-ca", options.tls.ca, "Certificates that those of peers have to lead to")
      ->type_name("PATH");
  app.add_option("--tls-allow", options.tls.allow, "A name whose certificate may join (all); repeatable")
      ->type_name("NAME")
      ->allow_extra_args(false);
  app.add_flag("--insecure", options.insecure, "Plain links to other machines, on purpose");
}

}  // namespace

Parsed parse_flags(int argc, char** argv) {
  CLI::App app{
      "One node of a geolru cluster. It takes commands from its standard input, one a line: try `help`."};
  app.name("geolru-node");
  Flags flags;
  std::string log_level = "warning";
  add_cache_flags(app, flags.options);
  add_cluster_flags(app, flags.options);
  add_snapshot_flags(app, flags.options);
  add_security_flags(app, flags.options);
  app.add_option("--log-level", log_level, "To standard error (warning)")
      ->transform([](const std::string& level) { return text::lower(text::trim(level)); })
      ->check(CLI::IsMember({"debug", "info", "warning", "error", "off"}));
  app.add_flag("--json", flags.json, "Answer in JSON");
  app.add_option("--page", flags.page,
                 "Serve a page of the cluster, for a browser, on this port of the loopback, or on IP:PORT")
      ->type_name("PORT");
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& problem) {
    return {std::nullopt, app.exit(problem)};
  }
  set_log(flags.options, log_level);
  return {std::move(flags)};
}

}  // namespace geolru::demo
