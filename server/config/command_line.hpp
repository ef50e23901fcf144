// server/config/command_line.hpp – reads settings from the configuration file, the environment and flags.
#pragma once

#include <optional>

#include "server/config/settings.hpp"

namespace geolru::server {

struct Invocation {
  Settings settings;
  bool only_checks = false;  ///< --check-config was given.
};

/// Flags override the environment, which overrides the file. Returns nullopt after printing the help or the
/// version. Throws std::invalid_argument, which names the flag, the variable or the line of the file.
[[nodiscard]] std::optional<Invocation> read_invocation(int argc, char** argv);

}  // namespace geolru::server
