// server/config/environment.hpp – reads the settings that have a `GEOLRU_` variable. Not thread-safe.
#pragma once

#include <string>

#include "server/config/settings.hpp"

namespace geolru::server {

/// Returns the value of GEOLRU_CONFIG, or an empty string.
[[nodiscard]] std::string config_path_from_environment();

/// Throws std::invalid_argument, which names the variable. Changes the environment, so it must run before any
/// thread starts.
void assign_from_environment(Settings& settings);

}  // namespace geolru::server
