// geolru/async.hpp – the callbacks and the promise of the calls that do not block: `Cache::fetch_async`,
// `Cache::fetch_many_async` and `Cache::get_or_load_async`.
#pragma once

#include <concepts>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <geolru/export.hpp>
#include <geolru/options.hpp>
#include <geolru/timed_out.hpp>
#include <geolru/value.hpp>

namespace geolru {

struct AsyncForms;

namespace detail {

template <typename Function>
bool is_empty_function([[maybe_unused]] const Function& function) {
  if constexpr (std::is_pointer_v<Function>) return function == nullptr;
  return false;
}

template <typename Signature>
bool is_empty_function(const std::function<Signature>& function) {
  return !function;
}

}  // namespace detail

/// Owns a callable, like `std::function<void(Args...)>`. Unlike that, it accepts move-only callables, such as
/// a lambda that owns a std::promise or a LoadPromise.
template <typename... Args>
class Callback {
 public:
  Callback() = default;
  /// A null pointer or an empty std::function makes an empty callback.
  template <typename Function>
    requires(!std::same_as<Function, Callback> && std::invocable<Function&, Args...>)
  Callback(Function function)  // NOLINT(google-explicit-constructor)
      : target_{detail::is_empty_function(function) ? nullptr : new Function(std::move(function)),
                [](void* self) { delete static_cast<Function*>(self); }},
        call_{[](void* self, Args&&... args) {
          static_cast<void>(std::invoke(*static_cast<Function*>(self), std::move(args)...));
        }} {}

  explicit operator bool() const { return target_ != nullptr; }
  /// The callback must not be empty.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): the check misses the moves of a pack.
  void operator()(Args... args) const { call_(target_.get(), std::move(args)...); }

 private:
  std::unique_ptr<void, void (*)(void*)> target_{nullptr, nullptr};
  void (*call_)(void* self, Args&&... args) = nullptr;
};

/// Takes the result of an asynchronous loader to the callers that wait for it. Move-only. Fulfil it once,
/// from any thread. Without `Cache::host_callbacks`, that call may run the `done` callback of the load.
/// Destroying a promise that was not fulfilled fails the load with std::runtime_error.
///
/// A promise may outlive its cache. Fulfilling it then has no effect, and neither has it in a forked child.
class GEOLRU_API LoadPromise {
 public:
  /// An empty promise, like one that was fulfilled or moved from. Fulfilling it throws std::logic_error.
  LoadPromise() = default;
  LoadPromise(LoadPromise&& other) noexcept = default;
  /// Drops the promise that this object held.
  LoadPromise& operator=(LoadPromise&& other) noexcept;
  ~LoadPromise();

  /// Whether the promise has yet to be fulfilled.
  explicit operator bool() const { return load_ != nullptr; }

  /// Ends the load with a value; nullopt: the source has none.
  void set_value(std::optional<std::string> value);
  /// The same with a `Loaded` or a `std::optional<Loaded>`, which may choose the TTL and add tags.
  template <typename Result = Loaded>
    requires(std::same_as<Result, Loaded> || std::same_as<Result, std::optional<Loaded>>)
  void set_value(Result loaded) {
    set_loaded(std::move(loaded));
  }

  /// Ends the load with an error, as if a blocking loader had thrown it. Throws std::invalid_argument if
  /// `error` is null.
  void set_exception(std::exception_ptr error);

  /// Ends the load without a result, for a loader that was cancelled together with its caller. The other
  /// callers of the key then load it themselves, and no failure is counted.
  void abandon();

  /// Called when the load goes on although its caller no longer waits. From `Options::load_wait` later, new
  /// callers begin their own load, so a query that hangs does not block its key for ever. A late result is
  /// still stored. Does nothing if the promise is empty.
  void note_caller_left();

 private:
  friend class AsyncBatchLoad;
  friend class AsyncLoad;
  friend struct AsyncForms;
  class Receiver;

  explicit LoadPromise(std::shared_ptr<Receiver> load) : load_{std::move(load)} {}
  void set_loaded(std::optional<Loaded> loaded);
  [[nodiscard]] std::shared_ptr<Receiver> take();

  std::shared_ptr<Receiver> load_;
};

/// Starts reading the value of a key from its source, and returns without waiting. The key stays valid until
/// the loader has returned and the promise is fulfilled, and so does the loader itself, unless the cache is
/// destroyed first.
using AsyncLoader = Callback<std::string_view, LoadPromise>;
/// Receives the result of a load, or else nullopt and its exception.
using LoadCallback = Callback<std::optional<Value>, std::exception_ptr>;
/// The result of an asynchronous load, and how it came about.
struct LoadReport {
  enum class Outcome : std::uint8_t {
    hit,          ///< This node held the value.
    refresh_due,  ///< Like `hit`, but the loader may be called later, in the background.
    loaded,       ///< The value comes from a loader of this node, or from another node.
    stale,        ///< The held or expired value stands in for a load that failed or that another caller runs.
    absent,       ///< The source has no value.
    timed_out,    ///< `SetOptions::wait_at_most` has passed, and there is no value to stand in.
    failed,       ///< `error` is set.
    abandoned,    ///< The call's own loader has called `LoadPromise::abandon`.
  };
  Outcome outcome = Outcome::absent;
  std::optional<Value> value = std::nullopt;
  std::exception_ptr error = nullptr;
  /// True if this call runs the loader only to check the cached value (`Options::verify_share`), and not to
  /// replace that value. Meaningful only if the outcome is `refresh_due`.
  bool is_verification = false;
};
/// When an asynchronous load replaces a value that this node holds.
enum class RefreshMode : std::uint8_t {
  background,  ///< A call that finds a refresh due returns the held value, and the loader runs afterwards.
  in_call,     ///< That call waits for its loader, as `Cache::get_or_load` does.
  /// Every call runs its own loader, asks no other node, and reports the loader's error. Earlier loads of the
  /// key on this node are not stored, and other callers get the held value meanwhile.
  now,
};
using LoadReportCallback = Callback<LoadReport>;
/// The result of `Cache::fetch_checked`.
struct Checked {
  std::optional<Value> value = std::nullopt;
  bool is_unreachable = false;  ///< Nobody who could know has answered, so the key may exist.
};
using CheckedCallback = Callback<Checked>;
/// Receives the result of `Cache::fetch_async`.
using FetchCallback = Callback<std::optional<Value>>;
/// Receives the results of `Cache::fetch_many_async`, in the order of the keys.
using FetchManyCallback = Callback<std::vector<std::optional<Value>>>;

}  // namespace geolru
