// geolru/awaitable.hpp – the type that the calls of geolru/coroutine.hpp return. Include that header.
#pragma once

#include <geolru/standard.hpp>  // This comes first, because <coroutine> has an error of its own.

#include <atomic>
#include <coroutine>
#include <exception>
#include <memory>
#include <utility>

#include <geolru/async.hpp>

namespace geolru {

namespace detail {

/// Takes the result of an Awaitable, once and on any thread.
template <typename Result>
class Receiver {
 public:
  virtual void receive(Result result, std::exception_ptr error) = 0;

 protected:
  ~Receiver() = default;
};

}  // namespace detail

/// An asynchronous call that begins when it is awaited. Await it once.
template <typename Result>
class [[nodiscard]] Awaitable {
 public:
  /// The `done` callback of the call.
  class Resume {
   public:
    explicit Resume(Awaitable& awaitable) : receiver_{std::shared_ptr<void>{}, &awaitable.awaiter_} {}
    void operator()(Result result, std::exception_ptr error = nullptr) const {
      receiver_->receive(std::move(result), std::move(error));
    }

   private:
    friend class Awaitable;
    explicit Resume(std::shared_ptr<detail::Receiver<Result>> receiver) : receiver_{std::move(receiver)} {}

    std::shared_ptr<detail::Receiver<Result>> receiver_;
  };

  /// `start` makes the call, with the callback that it is given.
  explicit Awaitable(Callback<Resume> start) : start_{std::move(start)} {}
  Awaitable(Awaitable&& other) noexcept : start_{std::move(other.start_)} {}

  [[nodiscard]] bool await_ready() const noexcept { return false; }
  bool await_suspend(std::coroutine_handle<> coroutine) {
    awaiter_.coroutine = coroutine;
    start_(Resume{*this});
    return !awaiter_.arrive();
  }
  Result await_resume() {
    if (awaiter_.error) std::rethrow_exception(awaiter_.error);
    return std::move(awaiter_.result);
  }

  /// For geolru/asio.hpp: begins the call for `receiver` instead of a coroutine. The call outlives this object.
  void start(std::shared_ptr<detail::Receiver<Result>> receiver) { start_(Resume{std::move(receiver)}); }

 private:
  struct Awaiter final : detail::Receiver<Result> {
    void receive(Result value, std::exception_ptr exception) override {
      result = std::move(value);
      error = std::move(exception);
      if (arrive()) coroutine.resume();
    }
    /// Both `await_suspend` and `receive` call this. Returns true for the second, which continues the coroutine.
    bool arrive() { return has_one_arrived.exchange(true, std::memory_order_acq_rel); }

    std::coroutine_handle<> coroutine;
    std::atomic<bool> has_one_arrived{false};
    Result result{};
    std::exception_ptr error;
  };

  Callback<Resume> start_;
  Awaiter awaiter_;
};

}  // namespace geolru
