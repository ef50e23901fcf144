#include "server/base/log.hpp"

#include <array>
#include <atomic>
#include <cstdio>
#include <format>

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
  if (lines_ > lines_max_) log(level_, std::format("{} more {}", lines_ - lines_max_, subject_));
  began_ = now;
  lines_ = 0;
}

}  // namespace geolru::server
