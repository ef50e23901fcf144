#include "demo/node/flags.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <stdexcept>

#include "crdt/base/text.hpp"
#include "lib/config/option_table.hpp"

namespace geolru::demo {
namespace {

using std::chrono::milliseconds;

/// Returns the flags of an option: "--max-ttl" for "max_ttl", and a shorter name where there is one.
std::string flags_of(std::string_view option) {
  std::string flags = "--" + std::string{option};
  std::ranges::replace(flags, '_', '-');
  if (option == "seeds" || option == "secrets") return flags.substr(0, flags.size() - 1) + ',' + flags;
  return option == "tls_certificate" ? "--tls-cert," + flags : flags;
}

void add_flag_of(CLI::App& app, Options& options, const OptionSetter& option) {
  const std::string flags = flags_of(option.name), help{option.help};
  const auto set = [&options, &option, flags](const std::string& value) {
    try {
      option.set(options, value);
    } catch (const std::invalid_argument& problem) {
      throw CLI::ValidationError{flags, problem.what()};
    }
  };
  if (option.type == OptionInfo::Type::boolean) {
    app.add_flag_function(flags, [set](std::int64_t count) { set(count > 0 ? "true" : "false"); }, help);
  } else if (option.type != OptionInfo::Type::list) {
    app.add_option_function<std::string>(flags, set, help)->type_name(std::string{option.type_name()});
  } else {
    // Each use of the flag is one item, since a secret or a name may contain the separators of a list.
    auto& items = option.name == "seeds"              ? options.seeds
                  : option.name == "secrets"          ? options.secrets
                  : option.name == "database_keys"    ? options.database_keys
                  : option.name == "session_keys"     ? options.session_keys
                  : option.name == "kept_keys"        ? options.kept_keys
                  : option.name == "fallback_regions" ? options.fallback_regions
                                                      : options.tls.allow;
    app.add_option(flags, items, help + "; repeatable")->allow_extra_args(false);
  }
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
  options.log = [](LogLevel, std::string_view) {};
  if (level_name == "off") return;
  static const std::map<std::string, LogLevel> levels{{"debug", LogLevel::debug},
                                                      {"info", LogLevel::info},
                                                      {"warning", LogLevel::warning},
                                                      {"error", LogLevel::error}};
  options.log = [least = levels.at(level_name)](LogLevel level, std::string_view text) {
    if (level >= least) log_with_time(level, text);
  };
}

}  // namespace

Parsed parse_flags(int argc, char** argv) {
  CLI::App app{
      "One node of a geolru cluster. It takes commands from its standard input, one a line: try `help`."};
  app.name("geolru-node");
  Flags flags;
  std::string log_level = "warning";
  // CLI11 applies the options in the order of their definitions, so the flags override the URL.
  const auto read_url = [&](const std::string& url) {
    try {
      flags.options = options_from_url(url);
    } catch (const std::invalid_argument& problem) {
      throw CLI::ValidationError{problem.what()};
    }
  };
  app.add_option_function<std::string>("url,--url", read_url,
                                       "A worker's URL, to look into a cluster as a follower")
      ->type_name("URL");
  for (const OptionSetter& option : option_table()) add_flag_of(app, flags.options, option);
  app.add_option("--log-level", log_level, "To standard error (warning)")
      ->transform([](const std::string& level) { return text::lower(text::trim(level)); })
      ->check(CLI::IsMember({"debug", "info", "warning", "error", "off"}));
  app.add_flag("--json", flags.json, "Answer in JSON");
  app.add_option("--page", flags.page,
                 "Serve a page of the cluster, for a browser, on this port of the loopback, or on IP:PORT")
      ->type_name("PORT");
  try {
    app.parse(argc, argv);
  } catch (const CLI::ExtrasError& problem) {
    const CLI::ExtrasError discreet{
        "An argument was not expected, and is not shown because it may hold a password",
        problem.get_exit_code()};
    return {std::nullopt, app.exit(may_hold_password(problem.what()) ? discreet : problem)};
  } catch (const CLI::ParseError& problem) {
    return {std::nullopt, app.exit(problem)};
  }
  set_log(flags.options, log_level);
  return {std::move(flags)};
}

}  // namespace geolru::demo
