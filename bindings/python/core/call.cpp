#include "bindings/python/core/call.hpp"

#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "bindings/python/core/box.hpp"
#include "bindings/python/core/convert.hpp"
#include "bindings/python/core/mailbox.hpp"

namespace geolru::python {
namespace {

/// The duty to run a loader. If it is dropped unfulfilled, the waiters start again.
class Promise {
 public:
  explicit Promise(LoadPromise promise) : promise_{std::move(promise)} {}
  Promise(const Promise&) = delete;
  Promise& operator=(const Promise&) = delete;
  ~Promise() { abandon(); }

  [[nodiscard]] LoadPromise take() {
    if (!promise_) raise(PyExc_RuntimeError, "geolru: this load has already ended");
    return *std::exchange(promise_, std::nullopt);
  }
  void abandon() {
    if (promise_) take().set_exception(std::make_exception_ptr(Abandoned{}));
  }

 private:
  std::optional<LoadPromise> promise_;
};
using SharedPromise = std::shared_ptr<Promise>;

/// Returns a `_core.Promise`, or None for null.
Ref wrap_promise(SharedPromise promise) {
  if (!promise) return Ref::none();
  return Box<SharedPromise>::wrap(std::make_unique<SharedPromise>(std::move(promise)));
}

/// The meeting point of the library's callbacks and the Python caller. Thread-safe. A call has two events:
/// the library may ask for the loader, and it then reports the outcome. Only a refresh asks after the
/// outcome. Python collects the events with wait(), or has them posted.
class CallState {
 public:
  using Steady = std::chrono::steady_clock;

  /// Must be made before the library's call begins, so that the deadline here is not later than the
  /// library's.
  explicit CallState(std::optional<Ms> wait_at_most = std::nullopt) {
    constexpr Ms rounding{2};  // The library reads its clock in whole milliseconds.
    if (wait_at_most) deadline_ = Steady::now() + *wait_at_most - rounding;
  }

  void on_promise(LoadPromise promise) {
    auto shared = std::make_shared<Promise>(std::move(promise));
    std::unique_lock lock{mutex_};
    promise_ = std::move(shared);
    announce(std::move(lock));
  }

  void on_outcome(std::optional<Value> value, std::exception_ptr error) {
    std::unique_lock lock{mutex_};
    value_ = std::move(value);
    error_ = std::move(error);
    is_done_ = is_outcome_new_ = true;
    is_overdue_ = deadline_ && Steady::now() >= *deadline_;
    is_hit_ = value_ && std::this_thread::get_id() == caller_;
    announce(std::move(lock));
  }

  /// Returns the value if the library's call has delivered one before it returned. The outcome is then not
  /// posted.
  [[nodiscard]] std::optional<Value> take_hit() {
    const std::lock_guard lock{mutex_};
    if (!is_hit_) return std::nullopt;
    is_outcome_new_ = false;
    return std::exchange(value_, std::nullopt);
  }

  [[nodiscard]] bool has_promise() {
    const std::lock_guard lock{mutex_};
    return promise_ != nullptr;
  }

  /// Returns true if the outcome came after `wait_at_most`.
  [[nodiscard]] bool is_overdue() {
    const std::lock_guard lock{mutex_};
    return is_overdue_;
  }

  /// Waits for an event. Returns the promise, null for the outcome, or nullopt on a timeout.
  [[nodiscard]] std::optional<SharedPromise> wait(Ms timeout) {
    std::unique_lock lock{mutex_};
    const auto has_event = [this] { return is_done_ || promise_; };
    if (!has_event() && (timeout == Ms::zero() || !changed_.wait_for(lock, timeout, has_event)))
      return std::nullopt;
    return std::exchange(promise_, nullptr);
  }

  /// Returns the value or throws the error, once. The error's traceback refers to the Python object of this
  /// call, so keeping the error would make a cycle that the garbage collector cannot see.
  [[nodiscard]] std::optional<Value> take_outcome() {
    const std::lock_guard lock{mutex_};
    if (error_) std::rethrow_exception(std::exchange(error_, nullptr));
    return std::exchange(value_, std::nullopt);
  }

  /// Posts each event that has not been collected, now or later, as `listener(promise)` or `listener(None)`.
  /// Without a mailbox, drops the events. Only the first call has an effect.
  void hand_over(SharedMailbox mailbox, Kept listener) {
    std::unique_lock lock{mutex_};
    if (std::exchange(is_handed_over_, true)) return;
    mailbox_ = std::move(mailbox);
    listener_ = std::move(listener);
    announce(std::move(lock));
  }

 private:
  void announce(std::unique_lock<std::mutex> lock) {
    if (!is_handed_over_) {
      changed_.notify_all();
      return;
    }
    const SharedPromise promise = std::exchange(promise_, nullptr);
    const bool has_outcome = std::exchange(is_outcome_new_, false);
    lock.unlock();  // Dropping the promise calls on_outcome().
    if (promise) post(promise);
    if (has_outcome) post(nullptr);
  }

  void post(const SharedPromise& promise) const {
    if (!mailbox_) return;
    mailbox_->offer(
        [listener = listener_, promise] { return tuple_of(listener.get(), wrap_promise(promise)); });
  }

  const std::thread::id caller_ = std::this_thread::get_id();
  std::optional<Steady::time_point> deadline_;

  // Guards the members below. `mailbox_` and `listener_` are constant after the hand-over.
  std::mutex mutex_;
  std::condition_variable changed_;
  SharedPromise promise_;
  std::optional<Value> value_;
  std::exception_ptr error_;
  bool is_done_ = false;
  bool is_hit_ = false;
  bool is_overdue_ = false;
  bool is_outcome_new_ = false;
  bool is_handed_over_ = false;
  SharedMailbox mailbox_;
  Kept listener_;
};

/// The content of a `_core.Call`. If Python forgets the call, a promise that nobody would fulfil is dropped.
struct Call {
  explicit Call(std::shared_ptr<CallState> shared) : state{std::move(shared)} {}
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;
  ~Call() { close(); }

  /// Drops the events that are left, unless they have a listener.
  void close() const { state->hand_over(nullptr, {}); }

  const std::shared_ptr<CallState> state;
  std::optional<Value> hit;  ///< The value that is served during a refresh.
};

Ref call_wait(Call& call, Arguments) {
  std::optional<SharedPromise> event = call.state->wait(Ms::zero());
  while (!event) {
    check_signals();
    event = without_gil([&] { return call.state->wait(signal_interval); });
  }
  return wrap_promise(*std::move(event));
}

Ref call_listen(Call& call, Arguments arguments) {
  call.state->hand_over(Box<SharedMailbox>::unwrap(arguments[0]), Kept{arguments[1]});
  return Ref::none();
}

Ref call_close(Call& call, Arguments) {
  call.close();
  return Ref::none();
}

Ref call_hit(Call& call, Arguments) { return to_python(call.hit); }

Ref call_is_overdue(Call& call, Arguments) { return to_python(call.state->is_overdue()); }

Ref call_result(Call& call, Arguments) { return to_python(call.state->take_outcome()); }

Ref promise_fulfil(SharedPromise& promise, Arguments arguments) {
  if (arguments[0] == Py_None) {
    promise->take().set_value(std::nullopt);
    return Ref::none();
  }
  Loaded loaded{.value = std::string{bytes_of(arguments[0])}, .options = set_options_of(arguments[1])};
  LoadPromise taken = promise->take();
  run_write(loaded.value.size(), [&] { taken.set_value(std::move(loaded)); });
  return Ref::none();
}

Ref promise_fail(SharedPromise& promise, Arguments arguments) {
  const std::exception_ptr error = std::make_exception_ptr(LoaderError{arguments[0]});
  promise->take().set_exception(error);
  return Ref::none();
}

Ref promise_abandon(SharedPromise& promise, Arguments) {
  promise->abandon();
  return Ref::none();
}

}  // namespace

Ref begin_fetch(Cache& cache, std::string_view key) {
  auto state = std::make_shared<CallState>();
  cache.fetch_async(key,
                    [state](std::optional<Value> value) { state->on_outcome(std::move(value), nullptr); });
  if (const std::optional<Value> hit = state->take_hit()) return to_python(*hit);
  return Box<Call>::wrap(std::make_unique<Call>(std::move(state)));
}

std::variant<Value, Ref> begin_load(Cache& cache, std::string_view key, SetOptions options) {
  auto state = std::make_shared<CallState>(options.wait_at_most);
  cache.get_or_load_async(
      key, [state](std::string_view, LoadPromise promise) { state->on_promise(std::move(promise)); },
      [state](std::optional<Value> value, std::exception_ptr error) {
        state->on_outcome(std::move(value), std::move(error));
      },
      std::move(options));
  std::optional<Value> hit = state->take_hit();
  // For a refresh, the library has kept the loader or has already called it.
  if (hit && state.use_count() == 1 && !state->has_promise()) return *std::move(hit);
  auto call = std::make_unique<Call>(std::move(state));
  call->hit = std::move(hit);
  return Box<Call>::wrap(std::move(call));
}

void define_call(PyObject* module) {
  static PyMethodDef of_call[] = {
      entry<call_hit>("hit"),
      entry<call_wait>("wait"),
      entry<call_listen>("listen"),
      entry<call_close>("close"),
      entry<call_result>("result"),
      entry<call_is_overdue>("is_overdue"),
      {},
  };
  static PyMethodDef of_promise[] = {
      entry<promise_fulfil>("fulfil"), entry<promise_fail>("fail"), entry<promise_abandon>("abandon"), {}};
  Box<Call>::define(module, "geolru._core.Call", of_call);
  Box<SharedPromise>::define(module, "geolru._core.Promise", of_promise);
}

}  // namespace geolru::python
