#include "bindings/python/core/call.hpp"

#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <geolru/async_forms.hpp>

#include "bindings/python/core/box.hpp"
#include "bindings/python/core/convert.hpp"
#include "bindings/python/core/mailbox.hpp"

namespace geolru::python {
namespace {

using Outcome = LoadReport::Outcome;

/// The duty to run a loader. If it is dropped unfulfilled, the waiters start again.
class Promise {
 public:
  Promise(LoadPromise promise, AsyncForms::Keys keys)
      : promise_{std::move(promise)}, keys_{keys.begin(), keys.end()} {}
  Promise(Promise&&) = delete;
  ~Promise() { abandon(); }

  [[nodiscard]] bool has_ended() const { return !promise_; }
  /// Returns the keys for a loader of many keys.
  [[nodiscard]] const std::vector<std::string>& keys() const { return keys_; }
  [[nodiscard]] LoadPromise take() {
    if (!promise_) raise(PyExc_RuntimeError, "geolru: this load has already ended");
    return std::move(promise_);
  }
  void abandon() {
    if (promise_) take().abandon();
  }
  void note_caller_left() { promise_.note_caller_left(); }

 private:
  LoadPromise promise_;
  const std::vector<std::string> keys_;
};
using SharedPromise = std::shared_ptr<Promise>;

/// Returns a `_core.Promise`, or None for null.
Ref wrap_promise(SharedPromise promise) {
  if (!promise) return Ref::none();
  return Box<SharedPromise>::wrap(std::make_unique<SharedPromise>(std::move(promise)));
}

/// The meeting point of the library's callbacks and the Python caller. Thread-safe. A call has two events:
/// the library may ask for the loader, and the call then ends. A hit that is due for a refresh has its value
/// at once, and ends with the refresh. Python collects the events with wait(), or has them posted.
/// If a miss finds such a value on another node, the call ends, and a *sequel* stands for the hit. A load of
/// many keys may ask for its loader several times.
class CallState {
 public:
  void on_promise(LoadPromise promise, AsyncForms::Keys keys = {}) {
    auto shared = std::make_shared<Promise>(std::move(promise), keys);
    if (const auto next = sequel()) return next->on_promise(shared->take());
    std::unique_lock lock{mutex_};
    promise_ = std::move(shared);
    announce(std::move(lock));
  }

  void on_report(LoadReport report) {
    std::unique_lock lock{mutex_};
    if (is_miss_ && report.outcome == Outcome::refresh_due) {
      sequel_ = std::make_shared<CallState>();
      sequel_->on_report(report);
      if (is_closed_) sequel_->close();
      report = {.outcome = Outcome::loaded, .value = std::move(report.value)};
    }
    report_ = std::move(report);
    announce(std::move(lock));
  }

  void on_values(AsyncForms::Values values, std::exception_ptr error) {
    std::unique_lock lock{mutex_};
    values_ = std::move(values);
    report_ = {.outcome = error ? Outcome::failed : Outcome::loaded, .error = std::move(error)};
    announce(std::move(lock));
  }

  void on_loader_released() {
    if (const auto next = sequel()) return next->on_loader_released();
    std::unique_lock lock{mutex_};
    is_loader_released_ = true;
    announce(std::move(lock));
  }

  /// Returns the value if the call was reported with this outcome. Called before Python sees the call.
  [[nodiscard]] std::optional<Value> take_if(Outcome outcome) {
    const std::lock_guard lock{mutex_};
    is_miss_ = !report_;
    return report_ && report_->outcome == outcome ? std::exchange(report_->value, std::nullopt)
                                                  : std::nullopt;
  }

  [[nodiscard]] bool has_timed_out() {
    const std::lock_guard lock{mutex_};
    return report_ && report_->outcome == Outcome::timed_out;
  }

  [[nodiscard]] bool is_verification() {
    const std::lock_guard lock{mutex_};
    return report_ && report_->is_verification;
  }

  /// Returns true if the call has ended with these bytes as a loaded value, and has no sequel.
  [[nodiscard]] bool has_loaded(std::string_view bytes) {
    const std::lock_guard lock{mutex_};
    return report_ && report_->outcome == Outcome::loaded && !sequel_ && report_->value &&
           report_->value->view() == bytes;
  }

  /// Waits for an event. Returns the promise, null for the end, or nullopt on a timeout.
  [[nodiscard]] std::optional<SharedPromise> wait(Ms timeout) {
    std::unique_lock lock{mutex_};
    const auto has_event = [this] { return has_ended() || promise_; };
    if (!has_event() && (timeout == Ms::zero() || !changed_.wait_for(lock, timeout, has_event)))
      return std::nullopt;
    return std::exchange(promise_, nullptr);
  }

  /// Returns the value or throws the error, once. The error's traceback refers to the Python object of this
  /// call, so keeping the error would make a cycle that the garbage collector cannot see.
  [[nodiscard]] std::optional<Value> take_outcome() {
    const std::lock_guard lock{mutex_};
    if (!report_) return std::nullopt;
    if (report_->outcome == Outcome::abandoned) throw Abandoned{};
    if (report_->error) std::rethrow_exception(std::exchange(report_->error, nullptr));
    return std::exchange(report_->value, std::nullopt);
  }

  /// Like take_outcome(), for a load of many keys.
  [[nodiscard]] AsyncForms::Values take_values() {
    static_cast<void>(take_outcome());
    const std::lock_guard lock{mutex_};
    return std::move(values_);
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

  /// Drops the events that are left, unless they have a listener. Also closes a sequel that was not taken,
  /// and drops such an error; see take_outcome().
  void close() {
    hand_over(nullptr, {});
    std::unique_lock lock{mutex_};
    const std::exception_ptr untaken = report_ ? std::exchange(report_->error, nullptr) : nullptr;
    const auto next = std::exchange(is_closed_, true) ? nullptr : sequel_;
    lock.unlock();
    if (next) next->close();
  }

  /// Returns null if there is none. The caller must close it.
  [[nodiscard]] std::shared_ptr<CallState> take_sequel() {
    const std::lock_guard lock{mutex_};
    return sequel_ && !std::exchange(is_closed_, true) ? sequel_ : nullptr;
  }

 private:
  [[nodiscard]] std::shared_ptr<CallState> sequel() {
    const std::lock_guard lock{mutex_};
    return sequel_;
  }

  [[nodiscard]] bool has_ended() const {
    return report_ && (report_->outcome != Outcome::refresh_due || is_loader_released_);
  }

  void announce(std::unique_lock<std::mutex> lock) {
    if (!is_handed_over_) {
      changed_.notify_all();
      return;
    }
    const SharedPromise promise = std::exchange(promise_, nullptr);
    // Releases the listener once the call has ended. The listener usually refers to the call's Python object,
    // and the garbage collector cannot see that cycle.
    const bool is_end = has_ended();
    const SharedMailbox mailbox = is_end ? std::exchange(mailbox_, nullptr) : mailbox_;
    const Kept listener = is_end ? std::exchange(listener_, {}) : listener_;
    lock.unlock();  // Dropping the promise calls on_report().
    if (!mailbox) return;
    const auto post = [&](const SharedPromise& event) {
      mailbox->offer([listener, event] { return tuple_of(listener.get(), wrap_promise(event)); });
    };
    if (promise) post(promise);
    if (is_end) post(nullptr);
  }

  std::mutex mutex_;  // Guards the members below.
  std::condition_variable changed_;
  SharedPromise promise_;
  std::optional<LoadReport> report_;
  AsyncForms::Values values_;
  bool is_loader_released_ = false;
  bool is_handed_over_ = false, is_miss_ = false, is_closed_ = false;
  std::shared_ptr<CallState> sequel_;
  SharedMailbox mailbox_;
  Kept listener_;
};

/// The library's loader for a call. The library destroys it when it will no longer call it, which for a
/// refresh that another node runs is the only event.
class PromiseTaker {
 public:
  explicit PromiseTaker(std::shared_ptr<CallState> state) : state_{std::move(state)} {}
  PromiseTaker(PromiseTaker&&) noexcept = default;
  PromiseTaker& operator=(PromiseTaker&&) = delete;
  ~PromiseTaker() {
    if (state_) state_->on_loader_released();
  }

  void operator()(std::string_view, LoadPromise promise) const { state_->on_promise(std::move(promise)); }

 private:
  std::shared_ptr<CallState> state_;
};

/// The content of a `_core.Call`. If Python forgets the call, a promise that nobody would fulfil is dropped.
struct Call {
  explicit Call(std::shared_ptr<CallState> shared)
      : state{std::move(shared)}, hit{state->take_if(Outcome::refresh_due)} {}
  Call(Call&&) = delete;
  ~Call() { state->close(); }

  const std::shared_ptr<CallState> state;
  std::optional<Value> hit;      ///< The value that is served during a refresh.
  std::weak_ptr<Promise> taken;  ///< The promise that the caller has collected, and that ends with the call.
};

/// Returns the promise, None for the end, or False after the timeout, if one is given.
Ref call_wait(Call& call, Arguments arguments) {
  std::optional<SharedPromise> event = call.state->wait(Ms::zero());
  for (Ms left = optional_duration_of(arguments.or_none(0)).value_or(Ms::max()); !event;
       left -= signal_interval) {
    if (left <= Ms::zero()) return to_python(false);
    check_signals();
    event = without_gil([&] { return call.state->wait(signal_interval); });
  }
  if (*event) call.taken = *event;
  return wrap_promise(*std::move(event));
}

void call_listen(Call& call, Arguments arguments) {
  call.state->hand_over(Box<SharedMailbox>::unwrap(arguments[0]), Kept{arguments[1]});
}

/// Ends the caller's part in a call, and ignores any other object. As the first call of a `finally` block, it
/// runs before any signal handler can. A destructor would not do, since a traceback may keep the call alive.
void close_call(Arguments arguments) {
  Call* const call = Py_TYPE(arguments[0]) == Box<Call>::type ? Box<Call>::own(arguments[0]) : nullptr;
  if (call == nullptr) return;
  call->state->close();
  if (const SharedPromise promise = call->taken.lock()) promise->abandon();
}

/// Lets the collected promise outlive the call, because another thread has taken it over.
void call_detach(Call& call, Arguments) { call.taken.reset(); }

Ref call_has_loaded(Call& call, Arguments arguments) {
  return to_python(call.state->has_loaded(bytes_of(arguments[0])));
}

Ref call_hit(Call& call, Arguments) { return to_python(call.hit); }

Ref call_sequel(Call& call, Arguments) {
  std::shared_ptr<CallState> sequel = call.state->take_sequel();
  return sequel ? Box<Call>::wrap(std::make_unique<Call>(std::move(sequel))) : Ref::none();
}

Ref call_has_timed_out(Call& call, Arguments) { return to_python(call.state->has_timed_out()); }

Ref call_is_verification(Call& call, Arguments) { return to_python(call.state->is_verification()); }

Ref call_result(Call& call, Arguments) { return to_python(call.state->take_outcome()); }

Ref call_results(Call& call, Arguments) {
  return list_of(call.state->take_values(),
                 [](const std::optional<Value>& value) { return to_python(value); });
}

Ref promise_keys(SharedPromise& promise, Arguments) { return list_of(promise->keys(), to_bytes); }

/// Takes a tuple with (key, bytes, options) for each key that the loader has found.
void promise_fulfil_many(SharedPromise& promise, Arguments arguments) {
  detail::LoadedEntries loaded;
  for (Py_ssize_t i = 0; i < PyTuple_Size(arguments[0]); ++i) {
    PyObject* const row = item_of(arguments[0], i);
    loaded.emplace_back(key_of(item_of(row, 0)), loaded_of(item_of(row, 1), item_of(row, 2)));
  }
  LoadPromise taken = promise->take();
  without_gil([&] { AsyncForms::set_entries(taken, std::move(loaded)); });
}

void promise_fulfil(SharedPromise& promise, Arguments arguments) {
  if (arguments[0] == Py_None) return promise->take().set_value(std::nullopt);
  Loaded loaded = loaded_of(arguments[0], arguments[1]);
  loaded.store = flag_of(arguments[2]);
  LoadPromise taken = promise->take();
  run_write(loaded.value.size(), [&] { taken.set_value(std::move(loaded)); });
}

/// Returns False if the load has already ended, so that nobody gets the error.
Ref promise_fail(SharedPromise& promise, Arguments arguments) {
  if (promise->has_ended()) return to_python(false);
  const std::exception_ptr error = std::make_exception_ptr(LoaderError{arguments[0]});
  promise->take().set_exception(error);
  return to_python(true);
}

void promise_abandon(SharedPromise& promise, Arguments) { promise->abandon(); }

void promise_note_caller_left(SharedPromise& promise, Arguments) { promise->note_caller_left(); }

}  // namespace

std::variant<Value, Ref> begin_load(Cache& cache, std::string_view key, SetOptions options,
                                    RefreshMode mode) {
  auto state = std::make_shared<CallState>();
  cache.get_or_load_async(
      key, PromiseTaker{state}, [state](LoadReport report) { state->on_report(std::move(report)); },
      std::move(options), mode);
  if (std::optional<Value> hit = state->take_if(Outcome::hit)) return *std::move(hit);
  return Box<Call>::wrap(std::make_unique<Call>(std::move(state)));
}

bool is_timeout(const std::exception_ptr& error) try {
  std::rethrow_exception(error);
} catch (const TimedOut&) {
  return true;
} catch (...) {
  return false;
}

Ref begin_load_many(Cache& cache, std::span<const std::string_view> keys, SetOptions options) {
  const auto state = std::make_shared<CallState>();
  Ref call = Box<Call>::wrap(std::make_unique<Call>(state));
  options.wait_at_most = Ms::zero();
  const auto source = [state](AsyncForms::Keys missed, LoadPromise promise) {
    state->on_promise(std::move(promise), missed);
  };
  const auto done = [state](AsyncForms::Values values, std::exception_ptr error) {
    // Python waits for the keys of other loaders one by one.
    if (error && is_timeout(error)) error = nullptr;
    state->on_values(std::move(values), std::move(error));
  };
  without_gil(
      [&] { AsyncForms::load_many(cache, keys, source, done, std::move(options), {}, nullptr, true); });
  return call;
}

void define_call(PyObject* module) {
  add_functions(module, {entry<close_call>("close_call")});
  Box<Call>::define(
      module, "geolru._core.Call",
      {entry<call_hit>("hit"), entry<call_sequel>("sequel"), entry<call_wait>("wait"),
       entry<call_listen>("listen"), entry<call_detach>("detach"), entry<call_has_loaded>("has_loaded"),
       entry<call_result>("result"), entry<call_results>("results"),
       entry<call_has_timed_out>("has_timed_out"), entry<call_is_verification>("is_verification")});
  Box<SharedPromise>::define(
      module, "geolru._core.Promise",
      {entry<promise_keys>("keys"), entry<promise_fulfil>("fulfil"),
       entry<promise_fulfil_many>("fulfil_many"), entry<promise_fail>("fail"),
       entry<promise_abandon>("abandon"), entry<promise_note_caller_left>("note_caller_left")});
}

}  // namespace geolru::python
