// gossip/transport/log_thread.hpp – calls the application's log, on a thread of its own. Thread-safe.
// The application may take its time there, and call the cache, also to close it: the loop waits for none of it.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <string_view>
#include <thread>

#include "crdt/mutex.hpp"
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
  /// Joins.
  ~LogThread() { join(); }
  LogThread(const LogThread&) = delete;
  LogThread& operator=(const LogThread&) = delete;

  /// Never waits for the application. While too many lines wait for it, further ones are counted instead.
  void tell(Log&& line) noexcept;

  /// No line comes any more: waits until all have been told, for at most so long, and drops the rest. From the log itself:
  /// not at all.
  void finish(Ms patience);
  /// The same, for at most a second; then waits until the log returns, if it is being called. Not from the log itself.
  void join();
  /// Frees the stack of a thread that has ended for lack of lines.
  void join_if_idle();

 private:
  void start() REQUIRES(mutex_);
  void run();
  template <typename Call>
  static void call(Call tell) noexcept;

  static constexpr Ms patience_max{1'000};

  const Function log_;
  const Lifetime lifetime_;

  crdt::Mutex mutex_;
  std::condition_variable changed_;
  std::deque<Log> lines_ GUARDED_BY(mutex_);  // Invariant: log_lines_max at most.
  std::uint64_t lost_ GUARDED_BY(mutex_) = 0;
  bool finishing_ GUARDED_BY(mutex_) = false;
  bool is_running_ GUARDED_BY(mutex_) = false;
  std::thread thread_ GUARDED_BY(mutex_);
};

}  // namespace geolru::gossip::transport
