// server/base/mailbox.hpp – passes tasks from other threads to the event loop. Thread-safe, except for the
// loop's own tasks.
#pragma once

#include <functional>
#include <mutex>
#include <utility>
#include <vector>

namespace geolru::server {

/// The senders bound the queue: each client has at most one task here, and so has the tracking table.
class Mailbox {
 public:
  using Task = std::function<void()>;

  /// `ring` must make the loop call `run_tasks`. Once it is replaced by an empty function, it is not called.
  void set_bell(std::function<void()> ring) {
    const std::lock_guard lock{mutex_};
    ring_ = std::move(ring);
  }

  void post(Task task) {
    const std::lock_guard lock{mutex_};
    tasks_.push_back(std::move(task));
    if (ring_) ring_();
  }

  void ring() {
    const std::lock_guard lock{mutex_};
    if (ring_) ring_();
  }

  /// Lets the loop put off a task until the end of its present turn, which costs no system call.
  void post_own(Task task) { own_tasks_.push_back(std::move(task)); }
  [[nodiscard]] bool has_own_tasks() const { return !own_tasks_.empty(); }
  void run_own_tasks() {
    for (Task& task : std::exchange(own_tasks_, {})) task();
  }

  void run_tasks() {
    std::vector<Task> tasks;
    {
      const std::lock_guard lock{mutex_};
      tasks.swap(tasks_);
    }
    for (Task& task : tasks) task();
  }

 private:
  std::mutex mutex_;
  std::function<void()> ring_;
  std::vector<Task> tasks_, own_tasks_;
};

}  // namespace geolru::server
