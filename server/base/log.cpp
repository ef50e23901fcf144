#include "server/base/log.hpp"

#include <array>
#include <atomic>
#include <cstdio>

namespace geolru::server {
namespace {

std::atomic<LogLevel> lowest_level{LogLevel::info};

}  // namespace

void set_log_level(LogLevel level) { lowest_level = level; }

void log(LogLevel level, std::string_view text) {
  constexpr std::array names{"debug", "info", "warning", "error"};
  if (level < lowest_level) return;
  std::fprintf(stderr, "geolru-server: %s: %.*s\n", names.at(static_cast<std::size_t>(level)),
               static_cast<int>(text.size()), text.data());
}

void LimitedLog::on_tick(std::chrono::milliseconds now) {
  if (now - began_ < window_) return;
  if (lines_ > lines_max_)
    log(level_, std::to_string(lines_ - lines_max_) + " more " + std::string{subject_});
  began_ = now;
  lines_ = 0;
}

std::string in_quotes(std::string_view text) {
  constexpr std::size_t shown_max = 200;
  constexpr std::string_view digits = "0123456789abcdef";
  std::string quoted = "\"";
  for (const char c : text.substr(0, shown_max)) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < ' ' || byte > '~') {
      quoted += {'\\', 'x', digits[byte >> 4], digits[byte & 15]};
    } else {
      if (c == '"' || c == '\\') quoted += '\\';
      quoted += c;
    }
  }
  return quoted + (text.size() > shown_max ? "\"..." : "\"");
}

}  // namespace geolru::server
