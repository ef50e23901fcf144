#include "gossip/transport/driver/log_thread.hpp"

#include <unistd.h>

#include <utility>

#include "crdt/limits.hpp"
#include "gossip/transport/callbacks.hpp"
#include "gossip/transport/signals.hpp"

namespace geolru::gossip::transport {

LogThread::LogThread(Function log, Lifetime lifetime) : log_{std::move(log)}, lifetime_{lifetime} {
  const crdt::Lock lock{mutex_};
  if (log_ && lifetime_ == Lifetime::permanent) start();
}

void LogThread::start() {
  if (thread_.joinable()) thread_.join();  // The previous thread is exiting, so the join is short.
  const SignalsBlocked blocked;
  thread_ = std::thread{[this] { run(); }};
  is_running_ = true;
}

void LogThread::post(Log&& line, bool is_late) noexcept {
  if (!log_) return;
  const crdt::Lock lock{mutex_};
  if (finishing_ && !is_late) return;
  if (lines_.size() >= crdt::limits::log_lines_max) {
    ++lost_;
    return;
  }
  try {
    if (!is_running_) start();
    lines_.push_back(std::move(line));
    changed_.notify_all();
  } catch (...) {  // The process is out of memory or threads.
    ++lost_;
  }
}

void LogThread::pause() {
  const crdt::Lock lock{mutex_};
  is_paused_ = true;
}

void LogThread::finish(Ms timeout) {
  crdt::WaitableLock lock{mutex_};
  finishing_ = true;
  changed_.notify_all();
  if (!thread_.joinable() || std::this_thread::get_id() == thread_.get_id()) return;
  if (!lock.wait_for(changed_, timeout, [this]() REQUIRES(mutex_) { return !is_running_; })) lines_.clear();
}

void LogThread::join() {
  finish(Ms{1'000});
  std::thread last;
  {
    const crdt::Lock lock{mutex_};
    last = std::move(thread_);
  }
  if (last.joinable()) last.join();
}

void LogThread::join_if_idle() {
  std::thread idle;
  {
    const crdt::Lock lock{mutex_};
    if (!is_running_) idle = std::move(thread_);
  }
  if (idle.joinable()) idle.join();
}

void LogThread::run() {
  crdt::WaitableLock lock{mutex_};
  for (;;) {
    if (lifetime_ == Lifetime::permanent)
      lock.wait(changed_,
                [this]() REQUIRES(mutex_) { return finishing_ || (!lines_.empty() && !is_paused_); });
    if (lines_.empty()) break;
    const Log line = std::move(lines_.front());
    lines_.pop_front();
    const std::uint64_t lost = lines_.empty() ? std::exchange(lost_, 0) : 0;
    lock.unlock();
    const pid_t process = ::getpid();
    call_and_ignore_exceptions([&] { log_(line.severity, line.text); });
    if (lost > 0) {
      call_and_ignore_exceptions([&] {
        log_(Severity::warning,
             EscapedLogText{lost, " lines of the log were lost, since the log was too slow"}.text());
      });
    }
    // If the log function forked and this is the child, the queue and the mutex belong to the parent.
    // Returning ends the child, which has no other thread.
    if (::getpid() != process) return;
    lock.lock();
  }
  is_running_ = false;
  changed_.notify_all();
}

}  // namespace geolru::gossip::transport
