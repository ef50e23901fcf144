// lib/config/misspelt_variables.hpp – finds environment variables that were probably meant as options.
#pragma once

#include <string>
#include <vector>

namespace geolru {

/// Returns a warning for each variable that is no option's, but close to one. Other names that begin with
/// `GEOLRU_` may belong to the application. Must not run while another thread changes the environment.
[[nodiscard]] std::vector<std::string> misspelt_variables();

}  // namespace geolru
