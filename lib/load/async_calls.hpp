// lib/load/async_calls.hpp – runs the fetches and loads that no caller waits for, and calls their callbacks.
// Thread-safe.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include <geolru/async.hpp>

#include "lib/async/scheduler.hpp"
#include "lib/load/blocking.hpp"

namespace geolru {

/// Maximum number of asynchronous calls of one cache that are under way. Further calls throw.
inline constexpr std::size_t async_calls_max = std::size_t{1} << 20;
/// Maximum numbers of keys for which asynchronous fetches and loads wait for other nodes at the same time.
/// Further calls queue, because the engine reports a key as missing once it runs `fetches_max` fetches.
/// Fetches have their own queue, since a load may wait as long as another node's loader runs.
inline constexpr std::size_t async_fetches_max = crdt::limits::fetches_max / 2;
inline constexpr std::size_t async_claims_max = crdt::limits::fetches_max / 4;

/// Maximum number of threads that run `Options::loader` for refreshes and for callers that must not block.
inline constexpr std::size_t refresh_threads_max = 8;

class AsyncCalls {
 public:
  explicit AsyncCalls(Core& core) : core_{core} {}

  /// Fetches `misses`, which point into `values`, and passes all values to `done`. `insists_for` is the
  /// timeout of a checked fetch.
  void fetch(std::vector<Miss> misses, std::vector<std::optional<Value>> values, FetchManyCallback done,
             std::optional<crdt::Ms> insists_for = {});
  struct Load {
    std::string_view key;
    AsyncLoader source;
    SetOptions options;
    RefreshMode refresh = RefreshMode::background;
    const Value* rejected = nullptr;  ///< A stored value that counts as absent.
  };
  /// Loads a key that was missed, or with `due` refreshes a hit while its caller waits.
  void load(Load&& load, LoadReportCallback done, std::optional<Refreshes::Attempt> due);

  struct Batch {
    std::vector<std::string> keys;
    std::vector<Value> rejected;
    Callback<std::span<const std::string_view>, LoadPromise> source;
    SetOptions options;
    bool is_blocking = false;  ///< See AsyncForms::load_many.
    BatchStart start = {};     ///< Points into `keys` and `rejected`.
  };
  using BatchCallback = Callback<std::vector<std::optional<Value>>, std::exception_ptr>;
  /// Loads the misses of a batch, and refreshes its due hits. Defined in async_batch.cpp.
  void load_many(Batch&& batch, BatchCallback done);

  /// Returns a loader that runs the blocking `source` on another thread. `source` must outlive this object.
  [[nodiscard]] AsyncLoader on_own_thread(const LoadOne& source);

  /// These refresh a value in the background. Without memory or a thread for that, the value stays as it is.
  /// A blocking `source` must outlive this object.
  void refresh(Refreshes::Attempt attempt, AsyncLoader source, SetOptions options) noexcept;
  void refresh(Refreshes::Attempt attempt, const LoadOne& source) noexcept;

  [[nodiscard]] Scheduler& callbacks() { return *callbacks_; }

  /// Ends the calls that are under way, and waits for their callbacks. Later calls throw std::logic_error.
  void stop() {
    core_.loads.mute_failures();  // The loads that end now need no warning.
    callbacks_->stop();           // First, because a refresh may be waiting for an asynchronous load.
    refreshers_->stop();
  }

 private:
  friend class AsyncBatchLoad;
  friend class AsyncFetch;
  friend class AsyncLoad;

  Core& core_;
  Turns fetch_turns_{async_fetches_max};
  Turns claim_turns_{async_claims_max};
  const std::shared_ptr<Scheduler> callbacks_ = std::make_shared<Scheduler>(1, async_calls_max);
  const std::shared_ptr<Scheduler> refreshers_ =
      std::make_shared<Scheduler>(refresh_threads_max, refreshes_max);
};

/// Calls a `done` callback. Its exceptions are dropped, since in general there is no caller to handle them.
template <typename Done, typename... Results>
void deliver(const Done& done, Results&&... results) {
  try {
    if constexpr (std::is_constructible_v<bool, const Done&>) {
      if (!done) return;
    }
    done(std::forward<Results>(results)...);
  } catch (...) {
    if (is_thread_ending()) throw;
  }
}

}  // namespace geolru
