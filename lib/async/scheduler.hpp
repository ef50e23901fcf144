// lib/async/scheduler.hpp – polls the operations that no caller waits for (see wakeup.hpp), on threads that it
// starts only when they are needed. Thread-safe; no lock is held during a poll.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <thread>
#include <vector>

#include "crdt/base/mutex.hpp"
#include "lib/async/wakeup.hpp"
#include "lib/forking.hpp"

namespace geolru {

/// Must be owned by a std::shared_ptr. Jobs and threads share that ownership, because a promise may outlive
/// its cache, and a callback may destroy the cache.
class Scheduler : public std::enable_shared_from_this<Scheduler> {
 public:
  class Job;

  /// `jobs_max` bounds the jobs that have started and not finished.
  Scheduler(std::size_t threads_max, std::size_t jobs_max) : threads_max_{threads_max}, jobs_max_{jobs_max} {}

  /// Polls a new job on the calling thread. Throws, without having polled it, std::length_error if there are
  /// `jobs_max` jobs, and std::logic_error once `stop` was called.
  void start_here(std::shared_ptr<Job> job);
  /// Leaves the first poll to a thread of the scheduler. Throws like `start_here` and `require_thread`.
  void start_in_background(const std::shared_ptr<Job>& job);

  /// Leaves the later polls to `run_due`, and starts no threads. `ring` is called under locks when a job is due.
  void host(std::function<void()> ring);
  /// Polls the jobs that were woken, or whose deadline has passed.
  void run_due();
  /// Returns true on the thread that called `host` or `run_due` last.
  [[nodiscard]] bool is_host_thread() const { return host_thread_.load() == std::this_thread::get_id(); }

  /// Cancels all jobs, and waits until they have finished and the threads have ended. If a job calls it, that
  /// job and its thread end later.
  void stop();

  /// Returns whether jobs of some scheduler cannot go on while the calling thread blocks: it is the only
  /// thread or the host of its scheduler, or it is cancelling the jobs.
  [[nodiscard]] static bool depends_on_this_thread();

  [[nodiscard]] bool is_inherited() const { return home_.is_inherited(); }

 private:
  /// The jobs that are not being polled, by the time of their next poll. Moving a job allocates nothing.
  using Agenda = std::multimap<gossip::SteadyMs, std::shared_ptr<Job>>;
  class Polling;

  void add(const std::shared_ptr<Job>& job, gossip::SteadyMs due) REQUIRES(mutex_);
  void park(Agenda::node_type node, gossip::SteadyMs due) REQUIRES(mutex_);
  void add_thread() REQUIRES(mutex_);
  [[nodiscard]] bool run(Job& job, crdt::WaitableLock& lock, bool is_guest = false) REQUIRES(mutex_);
  void work();

  const std::size_t threads_max_, jobs_max_;
  const HomeProcess home_;
  std::atomic<std::thread::id> host_thread_;

  crdt::Mutex mutex_;
  std::condition_variable changed_;
  Agenda agenda_ GUARDED_BY(mutex_);
  std::size_t polling_ GUARDED_BY(mutex_) = 0;         // Number of jobs that are being polled, on any thread.
  Polling* newest_poll_ GUARDED_BY(mutex_) = nullptr;  // The head of the list of those polls.
  std::vector<std::thread> threads_ GUARDED_BY(mutex_);
  std::function<void()> ring_ GUARDED_BY(mutex_);  // Empty unless the application hosts the jobs.
  bool is_stopping_ GUARDED_BY(mutex_) = false;
};

/// An operation under way. One thread polls it at a time.
class Scheduler::Job : public Waker {
 public:
  explicit Job(Scheduler& scheduler) : scheduler_{scheduler.shared_from_this()} {}
  virtual ~Job() = default;
  Job(Job&&) = delete;

  /// Has a thread of the scheduler poll the job. See `require_thread`.
  void wake() noexcept final;

 protected:
  /// Must finish if `is_cancelled`. Only the end of the thread may unwind it.
  [[nodiscard]] virtual Poll poll(bool is_cancelled) = 0;

  /// Polls the job on the calling thread. If it is being polled, that thread polls it once more instead.
  void poll_here();
  /// Returns true within `poll_here` if the application hosts the jobs. The job must then run no callback, and
  /// instead ask for another poll at once, which the host makes.
  [[nodiscard]] bool is_guest() const { return is_guest_; }
  /// A job calls this before it relies on `wake` or on a deadline. Throws std::system_error.
  void require_thread();
  [[nodiscard]] bool is_inherited() const { return scheduler_->is_inherited(); }

 private:
  friend class Scheduler;
  /// A job that is not in the agenda counts as `polling`, also before its start and after its end.
  enum class State : std::uint8_t { parked, polling, polling_and_woken };

  const std::shared_ptr<Scheduler> scheduler_;
  State state_ = State::polling;  // Guarded by the scheduler's mutex, like `place_`.
  Agenda::iterator place_;        // Valid while the job is parked.
  bool is_guest_ = false;
};

}  // namespace geolru
