// tests/bench/wide/completion.hpp – lets a caller sleep until the callback of its asynchronous call has run.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <optional>
#include <utility>

namespace wide {

/// Carries one result at a time from any thread to the caller. It never spins, since CPU time is measured.
class Completion {
 public:
  void finish(std::size_t result) {
    const std::scoped_lock lock{mutex_};
    result_ = result;
    finished_.notify_one();
  }

  std::size_t wait() {
    std::unique_lock lock{mutex_};
    finished_.wait(lock, [this] { return result_.has_value(); });
    return *std::exchange(result_, std::nullopt);
  }

 private:
  std::mutex mutex_;
  std::condition_variable finished_;
  std::optional<std::size_t> result_;
};

}  // namespace wide
