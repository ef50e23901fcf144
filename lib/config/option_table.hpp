// lib/config/option_table.hpp – the one table of the options: their names, types, help and parsers, for the environment, command lines and bindings.
// Thread-safe.
#pragma once

#include <cstdlib>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include <geolru/config.hpp>

namespace geolru {

struct OptionSetter : OptionInfo {
  /// Replaces the member's value. Throws std::invalid_argument, and changes nothing, if the text cannot be
  /// parsed. Names, paths and addresses are taken as they are, and no range is checked: the constructor of
  /// Cache does that.
  void (*set)(Options& options, std::string_view text);
};

/// Returns one setter for each member of Options that is not a callback.
[[nodiscard]] std::span<const OptionSetter> option_table();

/// Returns the name of an option's environment variable.
[[nodiscard]] std::string variable_of(std::string_view option);

/// Parses a share such as "0.1" or "10%", without checking its range. Throws std::invalid_argument.
[[nodiscard]] double parse_share(std::string_view input);

/// Returns whether a value looks like a URL or a connection string, which no message may repeat.
[[nodiscard]] bool may_hold_password(std::string_view value);

/// Returns the value of an option's variable as it is, unless the variable is unset or blank.
[[nodiscard]] std::optional<std::string> read_variable(std::string_view option,
                                                       char* (*look_up)(const char*) = ::secure_getenv);

/// Sets the options of the single variables. Throws std::invalid_argument, which names the variable.
void apply_variables(Options& options);

}  // namespace geolru
