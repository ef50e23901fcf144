// gossip/transport/driver/log_thread.hpp – calls the application's log function on a separate thread.
// Thread-safe. The loop never waits for that function, so the function may block, use the cache and even
// close the cache.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <string_view>
#include <thread>

#include "crdt/base/mutex.hpp"
#include "gossip/core/log_book.hpp"

namespace geolru::gossip::transport {

class LogThread {
 public:
  using Function = std::function<void(Severity, std::string_view)>;

  enum class Lifetime : std::uint8_t {
    permanent,   ///< The thread runs from construction on.
    while_busy,  ///< A thread is started when a line arrives, and ends when no line is left.
  };

  /// There is no thread if `log` is empty. Throws std::system_error.
  explicit LogThread(Function log, Lifetime lifetime = Lifetime::permanent);
  ~LogThread() { join(); }

  /// Queues a line without waiting for the log function. If the queue is full, drops the line and counts it.
  /// After finish(), accepts only a line that `is_late`.
  void post(Log&& line, bool is_late = false) noexcept;

  /// Keeps lines queued until finish(). Requires Lifetime::permanent.
  void pause();

  /// Stops accepting lines, waits up to `timeout` for the queued lines to be logged, and drops the rest.
  /// Returns at once when called from the log function.
  void finish(Ms timeout);
  /// Calls finish() with a timeout of 1 s, then joins the thread. The log function must not call this method.
  void join();
  /// Joins the thread if it has exited because the queue was empty, which frees its stack.
  void join_if_idle();

 private:
  void start() REQUIRES(mutex_);
  void run();

  const Function log_;
  const Lifetime lifetime_;

  crdt::Mutex mutex_;
  std::condition_variable changed_;
  std::deque<Log> lines_ GUARDED_BY(mutex_);  // Holds at most `log_lines_max` lines.
  std::uint64_t lost_ GUARDED_BY(mutex_) = 0;
  bool is_paused_ GUARDED_BY(mutex_) = false;
  bool finishing_ GUARDED_BY(mutex_) = false;
  bool is_running_ GUARDED_BY(mutex_) = false;
  std::thread thread_ GUARDED_BY(mutex_);
};

}  // namespace geolru::gossip::transport
