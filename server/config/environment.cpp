#include "server/config/environment.hpp"

#include <array>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <stdexcept>
#include <utility>

#include <geolru/config.hpp>

#include "crdt/base/text.hpp"
#include "lib/config/option_table.hpp"
#include "server/base/log.hpp"
#include "server/config/setting_names.hpp"

namespace geolru::server {
namespace {

/// Unlike a library, the server trusts its environment even if its file has capabilities.
std::optional<std::string> read_setting(std::string_view name) {
  return read_variable(name, std::getenv).transform([](const std::string& value) {
    return std::string{text::trim(value)};
  });
}

/// Returns whether a value in quotes may have worked with them, so that removing them could lock clients out,
/// split the cluster or lose a snapshot.
bool must_keep_quotes(const SettingInfo& setting, const std::string& value) {
  for (const std::string_view name : {"password", "secret", "secrets", "cluster", "region"})
    if (setting.name == name) return true;
  std::error_code ignored;
  return setting.type == "PATH" && std::filesystem::exists(value, ignored);
}

/// A shell removes the quotes of NAME="value", but `docker run --env-file` keeps them.
void remove_quotes(const SettingInfo& setting) {
  const std::string value = read_setting(setting.name).value_or("");
  const bool is_quoted =
      value.size() >= 2 && value.front() == value.back() && (value.front() == '"' || value.front() == '\'');
  if (!is_quoted) return;
  const std::string variable = variable_of(setting.name);
  if (must_keep_quotes(setting, value))
    return log(LogLevel::warning, variable +
                                      " begins and ends with a quote, and both count as part of the value; "
                                      "if an environment file added them, remove them there");
  setenv(variable.c_str(), value.substr(1, value.size() - 2).c_str(), 1);
}

void assign_variable(Settings& settings, std::string_view name, std::string_view setting) {
  const std::optional<std::string> value = read_setting(name);
  if (!value) return;
  try {
    assign(settings, setting, std::array{*value});
  } catch (const std::invalid_argument& problem) {
    throw std::invalid_argument{variable_of(name) + ": " + problem.what()};
  }
}

}  // namespace

std::string config_path_from_environment() {
  remove_quotes({.name = "config", .type = "PATH"});
  return read_setting("config").value_or("");
}

void assign_from_environment(Settings& settings) {
  for (const OtherName& each : redis_names)
    if (read_setting(each.name))
      log(LogLevel::warning, variable_of(each.name) + " is ignored; " + advice_for(each.name));
  for (const OtherName& alias : aliases) {
    remove_quotes({.name = alias.name});
    if (alias.name != "secret")
      assign_variable(settings, alias.name, alias.setting);  // The library reads it.
  }
  for (const SettingInfo& setting : all_settings()) {
    remove_quotes(setting);
    // Kubernetes sets GEOLRU_PORT to such a URL in every pod if a service is called "geolru".
    const bool is_service =
        setting.type == "PORT" && read_setting(setting.name).value_or("").starts_with("tcp://");
    if (!setting.is_of_cache && !is_service) assign_variable(settings, setting.name, setting.name);
  }
  std::vector<std::string_view> names{"config"};
  for (const SettingInfo& setting : all_settings()) names.push_back(setting.name);
  for (const OtherName& alias : aliases) names.push_back(alias.name);
  for (const OtherName& each : redis_names) names.push_back(each.name);
  for (const std::string& warning : misspelt_variables(names)) log(LogLevel::warning, warning);
  // options_from_env would repeat these warnings, and would take the server's own names for mistakes.
  settings.cache.log = [](LogLevel, std::string_view) {};
  unsetenv("GEOLRU_URL");  // That is for the workers, which may share this environment.
  settings.cache = options_from_env(std::move(settings.cache));
}

}  // namespace geolru::server
