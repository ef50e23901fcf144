// lib/observe/log.cpp – a log for programs that have none. Thread-safe.
#include <cstdio>

#include <geolru/options.hpp>

namespace geolru {

void log_to_stderr(LogLevel level, std::string_view text) {
  if (level < LogLevel::warning) return;
  const char* const severity = level == LogLevel::error ? "error" : "warning";
  std::fprintf(stderr, "geolru: %s: %.*s\n", severity, static_cast<int>(text.size()), text.data());
}

}  // namespace geolru
