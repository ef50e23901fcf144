// server/base/log.hpp – the server's log, on standard error. The functions are thread-safe.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include <geolru/options.hpp>

namespace geolru::server {

/// Drops all later lines below `level`.
void set_log_level(LogLevel level);

void log(LogLevel level, std::string_view text);

/// Logs at most `lines_max` lines in each window of time, and then says how many it has left out. Loop-bound.
class LimitedLog {
 public:
  /// `subject` completes the line "N more ...", and must be a literal.
  LimitedLog(LogLevel level, std::size_t lines_max, std::chrono::milliseconds window,
             std::string_view subject)
      : level_{level}, lines_max_{lines_max}, window_{window}, subject_{subject} {}

  void add(std::string_view text) {
    if (++lines_ <= lines_max_) log(level_, text);
  }
  /// Begins a new window if the present one has ended.
  void on_tick(std::chrono::milliseconds now);

 private:
  LogLevel level_;
  std::size_t lines_max_, lines_ = 0;
  std::chrono::milliseconds window_, began_{};
  std::string_view subject_;
};

}  // namespace geolru::server
