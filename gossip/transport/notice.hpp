// gossip/transport/notice.hpp – a callback that can be replaced while another thread calls it. Thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "crdt/mutex.hpp"

namespace geolru::gossip::transport {

/// Runs a callback of the application on one of the library's threads, where no caller could handle an error.
void call_and_ignore_exceptions(auto&& callback) noexcept {
  try {
    callback();
  } catch (...) {
  }
}

template <typename... Args>
class Notice {
 public:
  using Function = std::function<void(Args...)>;

  /// Replaces the callback; an empty function removes it. A call in progress may still run the old callback.
  void set(Function function) {
    auto shared = function ? std::make_shared<const Function>(std::move(function)) : nullptr;
    const crdt::Lock lock{mutex_};
    function_.swap(shared);
  }

  void operator()(Args... args) noexcept {
    std::shared_ptr<const Function> function;
    {
      const crdt::Lock lock{mutex_};
      function = function_;
    }
    if (function) call_and_ignore_exceptions([&] { (*function)(args...); });
  }

 private:
  crdt::Mutex mutex_;
  std::shared_ptr<const Function> function_ GUARDED_BY(mutex_);
};

}  // namespace geolru::gossip::transport
