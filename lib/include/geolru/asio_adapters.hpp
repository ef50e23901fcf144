// geolru/asio_adapters.hpp – connects Asio's handlers, executors and cancellations to the cache's callbacks. This
// header is no part of the API. Include geolru/asio.hpp.
#pragma once

#include <geolru/standard.hpp>

#include <atomic>
#include <exception>
#include <list>
#include <memory>
#include <mutex>
#include <new>
#include <optional>
#include <string_view>
#include <thread>
#include <type_traits>
#include <utility>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/system/system_error.hpp>

#include <geolru/awaitable.hpp>
#include <geolru/awaited_load.hpp>

namespace geolru::detail::on_asio {

namespace asio = boost::asio;
using Executor = asio::any_io_executor;

/// Owns the handlers, executors and loaders that the cache's threads refer to. An execution context destroys them
/// through this service when it shuts down, so a call that ends later finds nothing to complete.
class Custody final : public asio::execution_context::service {
 public:
  using key_type = Custody;
  static inline asio::execution_context::id id;

  class Item {
   public:
    virtual ~Item() = default;
    /// Destroys the object and removes the item. Waits for a thread that is using the object.
    virtual void release() = 0;
  };
  struct Items {
    std::mutex mutex;
    std::list<std::shared_ptr<Item>> all;
  };

  explicit Custody(asio::execution_context& context) : service{context} {}
  [[nodiscard]] static std::shared_ptr<Items> of(const Executor& executor) {
    return asio::use_service<Custody>(asio::query(executor, asio::execution::context)).items_;
  }

 private:
  void shutdown() override {
    // An item stays in the list while another thread ends it.
    for (; const std::shared_ptr<Item> item = first(); std::this_thread::yield()) item->release();
  }
  std::shared_ptr<Item> first() {
    const std::lock_guard lock{items_->mutex};
    return items_->all.empty() ? nullptr : items_->all.front();
  }

  const std::shared_ptr<Items> items_ = std::make_shared<Items>();
};

/// An object in custody. It is destroyed with this handle or with its execution context, whichever ends first.
/// The context stays alive while `use` or `take` runs an action. Both do nothing once the object is gone.
template <typename T>
class Kept {
 public:
  Kept(const Executor& executor, T object)
      : item_{std::make_shared<Item>(Custody::of(executor), std::move(object))} {
    const std::lock_guard lock{item_->items->mutex};
    item_->place = item_->items->all.insert(item_->items->all.end(), item_);
  }
  Kept(Kept&&) = delete;
  ~Kept() { item_->release(); }

  template <typename Action>
  void use(Action action) const {
    const std::lock_guard lock{item_->mutex};
    if (item_->object) action(*item_->object);
  }
  /// Runs the action, and then destroys the object.
  template <typename Action>
  void take(Action action) const {
    item_->take(action);
  }

 private:
  struct Item final : Custody::Item {
    Item(std::shared_ptr<Custody::Items> owner, T kept) : items{std::move(owner)}, object{std::move(kept)} {}

    void release() override {
      take([](T&) {});
    }
    template <typename Action>
    void take(Action action) {
      std::unique_lock lock{mutex};
      if (!object) return;
      const Leaving leaving{*this};
      T taken = *std::move(object);
      object.reset();
      // A handler may own the cache, whose destructor waits for threads that need this lock.
      lock.unlock();
      action(taken);
    }

    std::recursive_mutex mutex;  // An action or a destructor can come back to the same item.
    const std::shared_ptr<Custody::Items> items;
    std::list<std::shared_ptr<Custody::Item>>::iterator place;
    std::optional<T> object;
  };

  /// Removes an item from its list at the end of a scope. The shutdown may finish from then on.
  struct Leaving {
    ~Leaving() {
      const std::lock_guard lock{item.items->mutex};
      item.items->all.erase(item.place);
    }
    Item& item;
  };

  const std::shared_ptr<Item> item_;
};

/// Tells the functions that a call has given to the cache whether the call has completed. Until the call is
/// cancelled, it counts as work of the caller's context, so that the context runs until it has destroyed those
/// functions. Thread-safe.
class Presence {
 public:
  explicit Presence(const Executor& executor)
      : work_{executor, asio::prefer(executor, asio::execution::outstanding_work.tracked)} {}

  void begin(const Callback<>& call) {
    Callback<> leave_load = AsyncForms::begin_leavable(call);
    const std::lock_guard lock{mutex_};
    leave_load_ = std::move(leave_load);
  }
  [[nodiscard]] bool is_work() const { return is_work_; }
  void cancel() {
    is_work_ = false;
    work_.take([](Executor&) {});
    std::unique_lock lock{mutex_};
    const Callback<> leave_load = std::move(leave_load_);
    lock.unlock();
    if (leave_load) leave_load();
  }
  void leave() {
    const std::lock_guard lock{mutex_};
    has_left_ = true;
    if (on_leave_) on_leave_();
  }
  /// Replaces the function that `leave` calls. Calls it at once if the caller has left.
  void on_leave(Callback<> function) {
    const std::lock_guard lock{mutex_};
    on_leave_ = std::move(function);
    if (has_left_ && on_leave_) on_leave_();
  }
  /// Returns `function()`, or an empty result if the caller has left. The caller cannot leave meanwhile.
  template <typename Function>
  auto while_present(Function function) {
    const std::lock_guard lock{mutex_};
    return has_left_ ? decltype(function()){} : function();
  }

 private:
  const Kept<Executor> work_;
  std::atomic<bool> is_work_{true};
  std::recursive_mutex mutex_;
  bool has_left_ = false;
  Callback<> on_leave_, leave_load_;
};

/// Calls `Presence::leave` when it is destroyed.
struct Leave {
  void operator()(Presence* presence) const { presence->leave(); }
  std::shared_ptr<Presence> owner;
};

/// The completion handler of one call. The result or a cancellation completes it, whichever comes first.
template <typename Result, typename Handler>
class Completion final : public Receiver<Result> {
 public:
  /// `presence` may be null.
  Completion(Handler handler, const Executor& executor, const std::shared_ptr<Presence>& presence)
      : waiting_{executor, Waiting{asio::prefer(executor, asio::execution::outstanding_work.tracked),
                                   std::move(handler),
                                   {presence.get(), Leave{presence}}}} {}

  void receive(Result result, std::exception_ptr error) override {
    std::unique_lock lock{mutex_};
    if (!is_beginning_) {
      lock.unlock();
      post(std::move(result), std::move(error));
    } else if (!early_) {
      early_.emplace(std::move(result), std::move(error));
    }
  }
  /// Posts a result that has come meanwhile. So the handler of a hit runs after its loader has been destroyed.
  void on_begun() {
    {
      const std::lock_guard lock{mutex_};
      is_beginning_ = false;
    }
    if (early_) post(std::move(early_->first), std::move(early_->second));
  }

 private:
  struct Waiting {
    Executor executor;  // Counts as work of its context.
    Handler handler;
    std::unique_ptr<Presence, Leave> stay;
  };

  void post(Result result, std::exception_ptr error) {
    waiting_.take([&](Waiting& waiting) {
      waiting.stay.reset();
      asio::post(waiting.executor, [handler = std::move(waiting.handler), thrown = std::move(error),
                                    value = std::move(result)]() mutable {
        std::move(handler)(std::move(thrown), std::move(value));
      });
    });
  }

  Kept<Waiting> waiting_;
  std::mutex mutex_;
  bool is_beginning_ = true;
  std::optional<std::pair<Result, std::exception_ptr>> early_;
};

/// Holds the promise of a running loader. If the loader is destroyed with its execution context, the load is
/// abandoned, so the other callers of the key load it themselves instead of failing.
template <typename Promise>
class RunningLoad {
 public:
  RunningLoad(Promise promise, std::shared_ptr<Presence> caller)
      : promise_{std::move(promise)}, caller_{std::move(caller)} {
    caller_->on_leave([this] { promise_.note_caller_left(); });
  }
  RunningLoad(RunningLoad&&) = delete;
  ~RunningLoad() {
    if (promise_) promise().abandon();
  }

  /// Returns the promise, which no other thread uses from now on.
  Promise& promise() {
    if (caller_) std::exchange(caller_, nullptr)->on_leave({});
    return promise_;
  }

 private:
  Promise promise_;
  std::shared_ptr<Presence> caller_;
};

template <typename Result>
inline constexpr bool is_awaitable = false;
template <typename T, typename AnyExecutor>
inline constexpr bool is_awaitable<asio::awaitable<T, AnyExecutor>> = true;

// GCC warns of the linkage of its own coroutine frame if the loader is a lambda.
#pragma GCC diagnostic push
#if !defined(__clang__)
#pragma GCC diagnostic ignored "-Wsubobject-linkage"
#endif
template <typename Loader, typename Wanted, typename Promise>
asio::awaitable<void> run_loader(std::shared_ptr<Loader> loader, Wanted wanted,
                                 std::shared_ptr<RunningLoad<Promise>> load) {
  try {
    auto task = invoke_loader(*loader, wanted);
    if constexpr (is_awaitable<decltype(task)>) {
      auto result = co_await std::move(task);
      fulfil(load->promise(), std::move(result));
    } else {
      fulfil(load->promise(), std::move(task));
    }
  } catch (...) {
    if (load->promise()) load->promise().set_exception(std::current_exception());
  }
  co_return;
}
#pragma GCC diagnostic pop

/// Returns a copy that shares no reference count with `executor`. Asio orders that count by a fence, which
/// ThreadSanitizer does not see, so a shared copy that ends on another thread would look like a race.
inline Executor unshared(const Executor& executor) {
  return asio::prefer(executor, asio::execution::outstanding_work.untracked);
}

/// Returns whether the executor belongs to an io_context or a thread_pool that is stopped. Only Asio's service tells
/// that for both, and through any strand.
inline bool is_stopped(const Executor& executor) {
  using Scheduler = asio::detail::io_context_impl;
  asio::execution_context& context = asio::query(executor, asio::execution::context);
  return asio::has_service<Scheduler>(context) && asio::use_service<Scheduler>(context).stopped();
}

/// A loader, or the function of `modify` or `update`, while the cache holds it. Whichever thread lets go of it, the
/// function is destroyed on its caller's executor. But if the program has stopped the context during the call, the
/// function ends at once, because it must not outlive the objects that the program destroys after the cache.
template <typename Function>
class CallerFunction {
 public:
  struct Home {
    Executor executor;
    std::shared_ptr<Function> function;
  };

  CallerFunction(const Executor& executor, Function function, std::shared_ptr<Presence> caller)
      : caller_{std::move(caller)},
        was_stopped_{is_stopped(executor)},
        home_{executor, Home{unshared(executor), std::make_shared<Function>(std::move(function))}} {}
  CallerFunction(CallerFunction&&) = delete;
  ~CallerFunction() {
    if (ends_with_call_) caller_->on_leave({});
    home_.take([this](Home& home) {
      if (!is_stranded(home)) send_home<true>(home);
    });
  }

  /// For a function that is not called after its call has completed. It then ends before the handler runs.
  void end_with_call() {
    ends_with_call_ = true;
    caller_->on_leave([this] {
      bool may_send = false;
      home_.use([&](const Home& home) { may_send = !is_stranded(home); });
      // The caller's lock is held, so the function must not end here.
      if (may_send) home_.take(send_home<false>);
    });
  }

  [[nodiscard]] const std::shared_ptr<Presence>& caller() const { return caller_; }
  [[nodiscard]] const Kept<Home>& home() const { return home_; }

 private:
  /// A context that the call still keeps busy cannot have stopped for lack of work.
  [[nodiscard]] bool is_stranded(const Home& home) const {
    return !was_stopped_ && caller_->is_work() && is_stopped(home.executor);
  }
  template <bool MayEndHere>
  static void send_home(Home& home) noexcept {
    try {
      auto end = [function = std::move(home.function)]() mutable { function.reset(); };
      MayEndHere ? asio::dispatch(home.executor, std::move(end)) : asio::post(home.executor, std::move(end));
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the function has ended on this thread.
    }
  }

  const std::shared_ptr<Presence> caller_;
  const bool was_stopped_;
  const Kept<Home> home_;
  bool ends_with_call_ = false;
};

/// Returns an asynchronous loader for the cache, which runs `loader` on `executor`. The loader is not connected to
/// the caller's cancellation.
template <typename View, typename Promise, typename Loader>
auto loader_on(const Executor& executor, Loader loader, std::shared_ptr<Presence> caller) {
  auto source = std::make_unique<CallerFunction<Loader>>(executor, std::move(loader), std::move(caller));
  return [source = std::move(source)](View wanted, Promise promise) {
    const auto load = std::make_shared<RunningLoad<Promise>>(std::move(promise), source->caller());
    source->home().use([&](const auto& home) {
      // `co_spawn` might begin the loader at once, inside the cache's call, so a post comes first.
      asio::post(home.executor, [own = unshared(home.executor), shared = home.function, load,
                                 copy = copy_wanted(wanted)]() mutable {
        asio::co_spawn(own, run_loader(shared, std::move(copy), load), asio::detached);
      });
    });
  };
}

/// Returns a function that calls `change` until the caller has left, and then leaves the key alone.
template <typename Change>
auto change_for(const Executor& executor, Change change, std::shared_ptr<Presence> caller) {
  auto step = std::make_unique<CallerFunction<Change>>(executor, std::move(change), std::move(caller));
  step->end_with_call();
  return [step = std::move(step)](auto held) {
    using Next = std::conditional_t<std::is_same_v<decltype(held), std::optional<std::string_view>>,
                                    std::optional<std::string>, decltype(held)>;
    return step->caller()->while_present([&] {
      std::optional<Next> next;  // A cached type need not be assignable.
      step->home().use([&](const auto& home) { next.emplace((*home.function)(std::move(held))); });
      return next ? *std::move(next) : Next{};
    });
  };
}

/// Stands for an executor that any_io_executor cannot hold, such as that of `any_completion_handler` or
/// `use_future`. It takes its context from `via`, and passes each function on to `own` from there.
template <typename Own>
class Relay {
 public:
  Relay(Executor via, Own own) : via_{std::move(via)}, own_{std::move(own)} {}

  template <typename Function>
  void execute(Function function) const {
    asio::post(via_, asio::bind_executor(own_, std::move(function)));
  }
  [[nodiscard]] asio::execution_context& query(asio::execution::context_t) const noexcept {
    return asio::query(via_, asio::execution::context);
  }
  [[nodiscard]] static constexpr asio::execution::blocking_t::never_t query(
      asio::execution::blocking_t) noexcept {
    return {};
  }
  [[nodiscard]] Relay require(asio::execution::outstanding_work_t::tracked_t tracked) const {
    return {asio::prefer(via_, tracked), own_};
  }
  bool operator==(const Relay& other) const noexcept { return via_ == other.via_ && own_ == other.own_; }

 private:
  Executor via_;
  Own own_;
};

/// The kinds of cancellation that a call honours. A write cannot promise to have had no effect.
inline constexpr asio::cancellation_type any_kind = asio::cancellation_type::all;
inline constexpr asio::cancellation_type with_effects =
    asio::cancellation_type::terminal | asio::cancellation_type::partial;

/// Begins a call when Asio has its handler.
template <typename Result>
class Initiation {
 public:
  using executor_type = Executor;  // `asio::cancel_after` runs its timer there.

  Initiation(Executor fallback, asio::cancellation_type honoured)
      : fallback_{std::move(fallback)}, honoured_{honoured} {}
  [[nodiscard]] executor_type get_executor() const noexcept { return fallback_; }

  /// `call` is an Awaitable, or a function that makes one from the caller's executor and Presence.
  template <typename Handler, typename Call>
  void operator()(Handler handler, Call call) const {
    const auto slot = asio::get_associated_cancellation_slot(handler);
    const auto own = asio::get_associated_executor(handler, fallback_);
    if constexpr (std::is_convertible_v<decltype(own), Executor>) {
      begin(std::move(handler), own, slot, std::move(call));
    } else {
      auto with_work = [work = asio::make_work_guard(own), next = std::move(handler)](
                           std::exception_ptr error, Result result) mutable {
        std::move(next)(std::move(error), std::move(result));
      };
      begin(std::move(with_work), Relay{fallback_, own}, slot, std::move(call));
    }
  }

 private:
  struct Cancel {
    void operator()(asio::cancellation_type kind) const {
      const std::shared_ptr<Receiver<Result>> waiting = completion.lock();
      if (!waiting || !(kind & honoured)) return;
      waiting->receive({},
                       std::make_exception_ptr(boost::system::system_error{asio::error::operation_aborted}));
      if (const std::shared_ptr<Presence> caller = presence.lock()) caller->cancel();
    }
    std::weak_ptr<Receiver<Result>> completion;
    std::weak_ptr<Presence> presence;
    asio::cancellation_type honoured;
  };

  template <typename Handler, typename Slot, typename Call>
  void begin(Handler handler, const Executor& executor, Slot slot, Call call) const {
    constexpr bool is_made = std::is_same_v<Call, Awaitable<Result>>;
    const auto presence = is_made ? nullptr : std::make_shared<Presence>(executor);
    const auto completion =
        std::make_shared<Completion<Result, Handler>>(std::move(handler), executor, presence);
    try {
      if (slot.is_connected()) slot.assign(Cancel{completion, presence, honoured_});
      if constexpr (is_made) {
        call.start(completion);
      } else {
        presence->begin([&] { call(executor, presence).start(completion); });
      }
    } catch (...) {
      completion->receive({}, std::current_exception());
    }
    completion->on_begun();
  }

  Executor fallback_;
  asio::cancellation_type honoured_;
};

}  // namespace geolru::detail::on_asio
