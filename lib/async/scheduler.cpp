#include "lib/async/scheduler.hpp"

#include <format>
#include <stdexcept>
#include <string>
#include <utility>

#include "gossip/transport/signals.hpp"

namespace geolru {

/// Records, for its lifetime, that the calling thread polls a job. The lock is released meanwhile. A job may call a
/// function that yields its fiber, so the records of a thread end in any order.
class Scheduler::Polling {
 public:
  /// With `is_needed`, the other jobs depend on this thread.
  Polling(Scheduler& scheduler, bool is_needed, crdt::WaitableLock& lock) NOT_CHECKED : scheduler_{scheduler},
                                                                                        is_needed_{is_needed},
                                                                                        lock_{lock} {
    ++scheduler_.polling_;
    next_ = std::exchange(scheduler_.newest_poll_, this);
    if (is_needed_) ++needed_polls;
    lock_.unlock();
  }
  ~Polling() NOT_CHECKED {
    if (is_needed_) --needed_polls;
    if (scheduler_.is_inherited()) return;
    lock_.lock();
    --scheduler_.polling_;
    Polling** place = &scheduler_.newest_poll_;
    while (*place != this) place = &(*place)->next_;
    *place = next_;
    if (scheduler_.is_stopping_) scheduler_.changed_.notify_all();
  }
  Polling(Polling&&) = delete;

  /// Returns how many jobs of `scheduler` the calling thread is polling. The caller holds the scheduler's lock.
  [[nodiscard]] static std::size_t on_this_thread(const Scheduler& scheduler) NOT_CHECKED {
    std::size_t count = 0;
    for (const Polling* each = scheduler.newest_poll_; each != nullptr; each = each->next_)
      count += each->thread_ == std::this_thread::get_id() ? 1 : 0;
    return count;
  }

  /// Number of this thread's records with `is_needed`, of all schedulers.
  static inline constinit thread_local int needed_polls = 0;

 private:
  Scheduler& scheduler_;
  const bool is_needed_;
  crdt::WaitableLock& lock_;
  const std::thread::id thread_ = std::this_thread::get_id();
  Polling* next_ = nullptr;
};

bool Scheduler::depends_on_this_thread() { return Polling::needed_polls > 0; }

void Scheduler::start_here(std::shared_ptr<Job> job) {
  crdt::WaitableLock lock{mutex_};
  add(job, no_deadline);
  // The agenda owns a parked job, so the thread that finishes the job also destroys the job's callback.
  if (run(*job, lock) && job->state_ == Job::State::parked) job.reset();
}

void Scheduler::start_in_background(const std::shared_ptr<Job>& job) {
  const crdt::Lock lock{mutex_};
  if (threads_.size() <= polling_ + agenda_.size()) add_thread();
  add(job, gossip::steady_now());
  ring_ ? ring_() : changed_.notify_one();
}

void Scheduler::host(std::function<void()> ring) {
  const crdt::Lock lock{mutex_};
  ring_ = std::move(ring);
  host_thread_ = std::this_thread::get_id();
}

void Scheduler::run_due() {
  crdt::WaitableLock lock{mutex_};
  if (ring_) host_thread_ = std::this_thread::get_id();
  // Each job gets one turn, so that a stream of answers cannot keep the host from its other work.
  for (std::size_t left = agenda_.size(); !agenda_.empty() && agenda_.begin()->first <= gossip::steady_now();
       --left) {
    if (left == 0) return ring_ ? ring_() : void();
    if (!run(*agenda_.begin()->second, lock)) return;
  }
}

void Scheduler::add(const std::shared_ptr<Job>& job, gossip::SteadyMs due) {
  if (is_stopping_) throw std::logic_error{"geolru: the cache is being destroyed, and starts no more calls"};
  if (agenda_.size() + polling_ >= jobs_max_) {
    throw std::length_error{
        std::format("geolru: {} asynchronous calls are under way; wait for some of them, and check that "
                    "every loader fulfils its promise",
                    jobs_max_)};
  }
  job->place_ = agenda_.emplace(due, job);
  job->state_ = Job::State::parked;
}

void Scheduler::park(Agenda::node_type node, gossip::SteadyMs due) {
  Job& job = *node.mapped();
  node.key() = due;
  job.place_ = agenda_.insert(std::move(node));
  job.state_ = Job::State::parked;
  if (due != no_deadline && job.place_ == agenda_.begin()) changed_.notify_all();
}

/// Does nothing if there are `threads_max_` threads, or if the application hosts the jobs.
void Scheduler::add_thread() {
  if (is_stopping_ || ring_ || threads_.size() >= threads_max_) return;
  const gossip::transport::SignalsBlocked blocked;
  threads_.emplace_back([self = shared_from_this()] { self->work(); });
}

/// Polls a parked job until it finishes or has to wait. Returns false, without the lock, if the job forked
/// and this is the child.
bool Scheduler::run(Job& job, crdt::WaitableLock& lock, bool is_guest) {
  Agenda::node_type node = agenda_.extract(job.place_);
  job.is_guest_ = is_guest;
  for (;;) {
    const bool is_cancelled = is_stopping_;
    const bool is_only_thread =
        threads_max_ == 1 && !threads_.empty() && threads_.front().get_id() == std::this_thread::get_id();
    job.state_ = Job::State::polling;
    Poll next;
    {
      Polling polling{*this, is_cancelled || is_only_thread || is_host_thread(), lock};
      next = job.poll(is_cancelled);
      if (!next) node = {};  // The job's destructor may run code of the application, so it gets no lock.
    }
    if (is_inherited()) return false;
    if (!next) return true;
    if (job.state_ == Job::State::polling_and_woken) continue;
    park(std::move(node), *next);
    if (is_guest) ring_();
    return true;
  }
}

void Scheduler::work() {
  crdt::WaitableLock lock{mutex_};
  while (!is_stopping_) {
    const gossip::SteadyMs due = agenda_.empty() ? no_deadline : agenda_.begin()->first;
    const crdt::Ms left = std::min(due - gossip::steady_now(), wait_max);
    if (left > crdt::Ms::zero()) {
      lock.wait_for(changed_, left, [&]() REQUIRES(mutex_) {
        return is_stopping_ || (!agenda_.empty() && agenda_.begin()->first < due);
      });
    } else if (!run(*agenda_.begin()->second, lock)) {
      return;  // This ends the forked child, which has no other thread.
    }
  }
}

void Scheduler::stop() {
  std::vector<std::thread> threads;
  {
    crdt::WaitableLock lock{mutex_};
    const std::size_t own = Polling::on_this_thread(*this);
    is_stopping_ = true;
    changed_.notify_all();
    for (;;) {
      lock.wait(changed_, [&]() REQUIRES(mutex_) { return !agenda_.empty() || polling_ == own; });
      if (agenda_.empty()) break;
      if (!run(*agenda_.begin()->second, lock)) return;
    }
    threads.swap(threads_);
  }
  for (std::thread& thread : threads) {
    if (thread.get_id() == std::this_thread::get_id()) {
      thread.detach();
    } else {
      thread.join();
    }
  }
}

void Scheduler::Job::wake() noexcept {
  Scheduler& scheduler = *scheduler_;
  const gossip::SteadyMs now = gossip::steady_now();
  const crdt::Lock lock{scheduler.mutex_};
  if (state_ == State::polling) state_ = State::polling_and_woken;
  if (state_ != State::parked) return;
  if (place_->first > now) scheduler.park(scheduler.agenda_.extract(place_), now);
  if (scheduler.ring_) scheduler.ring_();
}

void Scheduler::Job::poll_here() {
  Scheduler& scheduler = *scheduler_;
  crdt::WaitableLock lock{scheduler.mutex_};
  if (state_ == State::polling) state_ = State::polling_and_woken;
  if (state_ == State::parked) static_cast<void>(scheduler.run(*this, lock, bool{scheduler.ring_}));
}

void Scheduler::Job::require_thread() {
  Scheduler& scheduler = *scheduler_;
  const crdt::Lock lock{scheduler.mutex_};
  if (scheduler.threads_.empty()) scheduler.add_thread();
}

}  // namespace geolru
