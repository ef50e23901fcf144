// server/log.hpp – the server's log, on standard error. Thread-safe.
#pragma once

#include <string>
#include <string_view>

#include <geolru/options.hpp>

namespace geolru::server {

/// Drops all later lines below `level`.
void set_log_level(LogLevel level);

void log(LogLevel level, std::string_view text);

/// Returns a client's or a user's text in double quotes, shortened, with everything but printable ASCII
/// escaped.
[[nodiscard]] std::string in_quotes(std::string_view text);

}  // namespace geolru::server
