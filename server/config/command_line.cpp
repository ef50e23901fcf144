// server/config/command_line.cpp – the only source that includes CLI11 and toml++, which are slow to compile.
#include "server/config/command_line.hpp"

#include <toml++/toml.h>
#include <CLI/CLI.hpp>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <format>
#include <fstream>
#include <set>
#include <sstream>
#include <stdexcept>

#include <geolru/version.hpp>

#include "crdt/base/text.hpp"
#include "server/base/log.hpp"
#include "server/config/environment.hpp"
#include "server/config/setting_names.hpp"
#include "server/resp/words.hpp"

namespace geolru::server {
namespace {

std::string with_separator(std::string name, char separator) {
  std::ranges::replace_if(name, [](char c) { return c == '-' || c == '_'; }, separator);
  return name;
}

/// Applies a TOML file. `ca` in the table `[tls]` is the same setting as `tls_ca`.
class ConfigFile {
 public:
  ConfigFile(std::string path, Settings& settings) : path_{std::move(path)}, settings_{settings} {}

  void apply() {
    try {
      apply(toml::parse(read(), std::string_view{path_}), "");
    } catch (const toml::parse_error& problem) {
      // The rest of a description quotes the file, which may hold a secret there.
      std::string_view cause = problem.description();
      cause = cause.substr(0, cause.find(cause.find(", saw") != std::string_view::npos ? ", saw" : "'"));
      refuse(problem.source(),
             std::string{text::trim(cause)} + R"( (the file is TOML, such as: ttl = "24h"))");
    }
  }

 private:
  [[noreturn]] void refuse(const toml::source_region& where, const std::string& why) const {
    throw std::invalid_argument{std::format("{}:{}: {}", path_, where.begin.line, why)};
  }

  [[nodiscard]] std::string read() const {
    std::ifstream file{path_, std::ios::binary};
    if (!file) throw std::invalid_argument{"cannot read " + path_ + ": " + std::strerror(errno)};
    if (std::filesystem::is_directory(path_)) throw std::invalid_argument{path_ + " is a directory"};
    std::ostringstream content;
    content << file.rdbuf();
    std::string text = content.str();
    check_encoding(path_, text);
    return text;
  }

  /// Returns whether the number is spelled as it would be printed, unlike 0x10 or 1_000.
  static bool is_plain(const toml::value<std::int64_t>& number) {
    const std::size_t spelled = number.source().end.column - number.source().begin.column;
    return number.flags() == toml::value_flags::none && spelled == std::to_string(number.get()).size();
  }

  static std::string text_of(const toml::node& node, const std::string& name) {
    if (const auto* text = node.as_string()) return text->get();
    if (const auto* flag = node.as_boolean()) return flag->get() ? "true" : "false";
    std::ostringstream text;
    const bool is_secret = name == "password" || name == "secrets";
    if (const auto* number = node.as_integer(); number != nullptr && (!is_secret || is_plain(*number))) {
      text << (number->flags() == toml::value_flags::format_as_octal ? std::oct : std::dec) << number->get();
    } else if (node.is_floating_point() && (name == "ttl_jitter" || name == "verify_share")) {
      text << node.as_floating_point()->get();
    } else {
      throw std::invalid_argument{name + ": write the value in quotes"};
    }
    return text.str();
  }

  void apply(const toml::table& table, const std::string& prefix) {
    for (const auto& [key, node] : table) {
      std::string name = prefix + with_separator(text::lower(key.str()), '_');
      if (const toml::table* inner = node.as_table()) {
        apply(*inner, name + "_");
        continue;
      }
      for (const OtherName& alias : aliases)
        if (name == alias.name) name = alias.setting;
      if (!seen_.insert(name).second) refuse(node.source(), text::quote(name) + " is set twice");
      try {
        std::vector<std::string> values;
        if (const toml::array* list = node.as_array()) {
          for (const toml::node& each : *list) values.push_back(text_of(each, name));
          // A list of prefixes may be given in brackets. These keep the items' own from being taken for them.
          if (name.ends_with("_keys") && !values.empty()) {
            values.front().insert(0, "[");
            values.back() += ']';
          }
        } else {
          values.push_back(text_of(node, name));
        }
        assign(settings_, name, values);
      } catch (const std::invalid_argument& problem) {
        refuse(node.source(), problem.what());
      }
    }
  }

  std::string path_;
  Settings& settings_;
  std::set<std::string> seen_;
};

CLI::Option* add_flag_for(CLI::App& app, const SettingInfo& setting) {
  std::string names = "--" + with_separator(std::string{setting.name}, '-');
  for (const OtherName& alias : aliases)
    if (setting.name == alias.setting) names.append(",--").append(alias.name);
  CLI::Option* const flag = app.add_option(names)->description(std::string{setting.help});
  flag->type_name(std::string{setting.type})->group(setting.is_of_cache ? "Cache and cluster" : "Server");
  if (setting.type == "BOOL") flag->expected(0, 1);
  return flag->take_all();
}

bool is_flag(const CLI::App& app, const std::string& word) {
  return word.starts_with("--") || (word.starts_with('-') && app.get_option_no_throw(word) != nullptr);
}

/// Returns the arguments as CLI11 takes them, in reverse. By itself, CLI11 would take the next flag as a
/// missing value, and would repeat in its errors what may be a secret.
std::vector<std::string> checked_arguments(const CLI::App& app, const std::vector<std::string>& words) {
  std::vector<std::string> checked;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (word == "--" && i + 1 == words.size()) break;
    const bool is_long = word.starts_with("--");
    const std::string name = word.substr(0, is_long ? word.find_first_of("= :") : 2);
    const CLI::Option* const flag = word.starts_with('-') ? app.get_option_no_throw(name) : nullptr;
    if (flag == nullptr && !is_long)
      throw std::invalid_argument{
          std::format("argument {} belongs to no flag; put a value with spaces in quotes, and name a "
                      "configuration file with --config",
                      i + 1)};
    if (flag == nullptr)
      throw std::invalid_argument{"there is no flag " + text::quote(name) + "; " +
                                  advice_for(with_separator(name.substr(2), '_'))};
    if (is_long && word.size() > name.size() && word[name.size()] != '=')
      throw std::invalid_argument{"write " + name + "=VALUE, or pass the value as an argument of its own"};
    const bool lacks_value = (word == name || word == name + "=") && flag->get_items_expected_max() > 0;
    const bool has_next = i + 1 < words.size() && !is_flag(app, words[i + 1]);
    checked.push_back(lacks_value ? name : word);
    if (!lacks_value) continue;
    if (has_next) {
      checked.push_back(words[++i]);
    } else if (flag->get_items_expected_min() > 0) {
      if (word == name)
        throw std::invalid_argument{
            (name + " needs a value; for one that begins with dashes, write ").append(name).append("=VALUE")};
      checked.emplace_back();
    }
  }
  std::ranges::reverse(checked);
  return checked;
}

}  // namespace

std::optional<Invocation> read_invocation(int argc, char** argv) {
  Invocation invocation;
  std::string path = config_path_from_environment();
  CLI::App app{"A geolru node that Redis clients can use.", "geolru-server"};
  app.footer(
      "Each setting is a flag (--max-clients), a variable (GEOLRU_MAX_CLIENTS) and a key of the TOML file\n"
      "(max_clients), in this order of precedence.");
  app.get_formatter()->column_width(38);
  app.set_version_flag("--version", "geolru-server " GEOLRU_VERSION);
  app.add_option("-c,--config", path, "Configuration file in TOML (GEOLRU_CONFIG)")->type_name("PATH");
  app.add_flag("--check-config", invocation.only_checks,
               "Check the settings and the files they name, and exit");
  std::vector<std::pair<SettingInfo, CLI::Option*>> flags;
  for (const SettingInfo& setting : all_settings()) flags.emplace_back(setting, add_flag_for(app, setting));
  try {
    app.parse(checked_arguments(app, {argv + 1, argv + argc}));
  } catch (const CLI::Success& request) {
    app.exit(request);
    return std::nullopt;
  } catch (const CLI::ParseError& problem) {
    throw std::invalid_argument{std::string{problem.what()} + "; --help lists the flags"};
  }

  if (!path.empty()) ConfigFile{path, invocation.settings}.apply();
  assign_from_environment(invocation.settings);
  for (const auto& [setting, flag] : flags) {
    if (flag->count() == 0) continue;
    std::vector<std::string> values = flag->results();
    if (setting.type != "LIST") values.erase(values.begin(), values.end() - 1);
    if (setting.type == "BOOL" && values.back().empty()) values.back() = "true";
    assign(invocation.settings, setting.name, values);
  }
  complete(invocation.settings);
  return invocation;
}

}  // namespace geolru::server
