#include "gossip/transport/resolver.hpp"

#include <algorithm>
#include <condition_variable>
#include <system_error>
#include <thread>

#include "crdt/mutex.hpp"
#include "gossip/core/address.hpp"
#include "gossip/transport/bounds.hpp"
#include "gossip/transport/node_clock.hpp"
#include "gossip/transport/signals.hpp"
#include "gossip/transport/socket.hpp"

namespace geolru::gossip::transport {

namespace {

void fill(Answer& answer, const Lookup& lookup) {
  for (const auto& address : lookup.addresses) answer.addresses.push_back(to_address(address));
  answer.problem = lookup.problem;
}

void ask_dns(Answer& asked) noexcept {
  try {
    const auto parsed = parse_host_port(asked.seed);
    fill(asked, transport::look_up(parsed->host, parsed->port, false));
  } catch (...) {
    asked.addresses.clear();
    asked.problem = "out of memory";  // short enough to need none
  }
}

/// A thread that has one keeps the library loaded until it has ended, by what the system does for destructors of
/// thread_local objects: nobody waits for a lookup, not even who unloads the library.
struct KeepsLoaded {
  ~KeepsLoaded() {}  // NOLINT(modernize-use-equals-default): a trivial one would not be called
};

}  // namespace

struct Resolver::Shared {
  std::function<void()> answered;

  crdt::Mutex mutex;
  // Answers to be. They move from one list to the next, which takes no memory.
  std::list<Answer> waiting GUARDED_BY(mutex);
  std::list<Answer> asked GUARDED_BY(mutex);  // Invariant: one for each thread that is at it.
  std::list<Answer> answers GUARDED_BY(mutex);
  std::size_t threads GUARDED_BY(mutex) = 0;
  std::size_t starting GUARDED_BY(mutex) = 0;  // threads that do not keep the library loaded yet
  std::condition_variable started;
  bool abandoned GUARDED_BY(mutex) = false;

  void answer(std::list<Answer>& from) REQUIRES(mutex) {
    answers.splice(answers.end(), from);
    answered();
  }

  /// Each lookup of a name that hangs may cost a thread: the next has to wait twice as long.
  [[nodiscard]] bool is_sought(SteadyMs now, const std::string& seed) const REQUIRES(mutex) {
    Ms pause = lookup_stuck;
    SteadyMs last{};
    for (const Answer& each : asked) {
      if (each.seed != seed) continue;
      last = std::max(last, each.began + pause);
      pause *= 2;
    }
    return now < last || std::ranges::find(waiting, seed, &Answer::seed) != waiting.end();
  }

  /// Begins another thread for the names that wait, unless there are enough.
  static void add_thread(const std::shared_ptr<Shared>& shared, SteadyMs now) REQUIRES(shared->mutex);

  [[nodiscard]] std::size_t stuck(SteadyMs now) const REQUIRES(mutex) {
    return static_cast<std::size_t>(
        std::ranges::count_if(asked, [&](const Answer& each) { return now - each.began >= lookup_stuck; }));
  }
};

Resolver::Resolver(std::function<void()> answered) : shared_{std::make_shared<Shared>()} {
  shared_->answered = std::move(answered);
}

Resolver::~Resolver() {
  crdt::WaitableLock lock{shared_->mutex};
  shared_->abandoned = true;
  shared_->waiting.clear();
  lock.wait(shared_->started, [this]() REQUIRES(shared_->mutex) { return shared_->starting == 0; });
}

void Resolver::serve(const std::shared_ptr<Shared>& shared) {
  crdt::WaitableLock lock{shared->mutex};
  --shared->starting;
  shared->started.notify_all();
  while (!shared->waiting.empty()) {
    const auto mine = shared->waiting.begin();
    mine->began = steady_now();
    shared->asked.splice(shared->asked.end(), shared->waiting, mine);
    lock.unlock();
    ask_dns(*mine);
    lock.lock();
    if (shared->abandoned) break;
    std::list<Answer> answer;
    answer.splice(answer.end(), shared->asked, mine);
    shared->answer(answer);
  }
  --shared->threads;
}

void Resolver::look_up(SteadyMs now, std::string seed) {
  const auto parsed = parse_host_port(seed);
  std::list<Answer> wanted(1);
  Answer& answer = wanted.front();
  answer.seed = std::move(seed);
  if (!parsed || parsed->host.empty()) {
    answer.problem = "not an address";
  } else if (const auto numeric = transport::look_up(parsed->host, parsed->port, true);
             !numeric.addresses.empty()) {
    fill(answer, numeric);
  }
  const crdt::Lock lock{shared_->mutex};
  if (!answer.addresses.empty() || !answer.problem.empty()) return shared_->answer(wanted);
  if (!shared_->is_sought(now, answer.seed)) shared_->waiting.splice(shared_->waiting.end(), wanted);
  if (!shared_->waiting.empty()) Shared::add_thread(shared_, now);
}

void Resolver::Shared::add_thread(const std::shared_ptr<Shared>& shared, SteadyMs now) {
  const std::size_t working = shared->threads - shared->stuck(now);
  if (working >= lookups_at_once_max || shared->threads >= lookup_threads_max) return;
  try {
    const SignalsBlocked blocked;
    std::thread{[shared] {
      thread_local const KeepsLoaded keeps_loaded;
      static_cast<void>(&keeps_loaded);
      serve(shared);
    }}.detach();
    ++shared->threads;
    ++shared->starting;
  } catch (const std::system_error& problem) {
    if (working > 0) return;  // those that run will come to it
    for (Answer& each : shared->waiting) each.problem = problem.what();
    shared->answer(shared->waiting);
  }
}

std::list<Answer> Resolver::take() {
  const crdt::Lock lock{shared_->mutex};
  return std::exchange(shared_->answers, {});
}

}  // namespace geolru::gossip::transport
