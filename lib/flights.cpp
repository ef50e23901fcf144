// lib/flights.cpp – see flights.hpp.
#include "lib/flights.hpp"

#include <algorithm>
#include <stdexcept>
#include <type_traits>
#include <utility>

namespace geolru {
namespace {

// Neither has a destructor, so the library can be unloaded while threads that used it are running.
constinit crdt::Mutex waits_mutex;  // Guards Flight::waits_for_ of all flights.
constinit thread_local const Leading* innermost = nullptr;
static_assert(std::is_trivially_destructible_v<crdt::Mutex>);

/// Returns the exception that is being handled. A thread that exits or is cancelled unwinds without a C++
/// exception, so its followers get one that says so.
std::exception_ptr current_error() noexcept {
  if (std::exception_ptr error = std::current_exception()) return error;
  try {
    throw std::runtime_error{"geolru: the thread that ran the loader ended before the loader returned"};
  } catch (...) {
    return std::current_exception();
  }
}

}  // namespace

Leading::Leading() : outer_{innermost} { innermost = this; }

Leading::~Leading() { innermost = outer_; }

/// Records, for its lifetime, that the flights which the calling thread leads wait for another flight. A
/// thread that leads no flight cannot be part of a cycle, and records nothing.
class Waiting {
 public:
  explicit Waiting(const Flight& flight) {
    if (innermost == nullptr) return;
    const crdt::Lock lock{waits_mutex};
    refuse_cycle(flight);
    for_each_led([&](Flight& led) { led.waits_for_ = &flight; });
  }
  ~Waiting() {
    if (innermost == nullptr) return;
    const crdt::Lock lock{waits_mutex};
    for_each_led([](Flight& led) { led.waits_for_ = nullptr; });
  }
  Waiting(const Waiting&) = delete;
  Waiting& operator=(const Waiting&) = delete;

 private:
  template <typename Visit>
  static void for_each_led(Visit visit) {
    for (const Leading* leading = innermost; leading != nullptr; leading = leading->outer_) {
      for (Flight* led = leading->first_; led != nullptr; led = led->next_led_) visit(*led);
    }
  }
  /// Every flight in the chain is alive, because the leader of the previous one waits for it.
  static void refuse_cycle(const Flight& first) {
    for (const Flight* flight = &first; flight != nullptr; flight = flight->waits_for_) {
      for_each_led([&](const Flight& led) {
        if (&led != flight) return;
        throw std::logic_error{
            "geolru: a loader loads its own key again, itself or by way of other threads' loaders, and would "
            "wait for itself for ever; let it get the value from its source, or load another key"};
      });
    }
  }
};

bool Flight::wait(std::optional<crdt::Ms> at_most) {
  const auto has_ended = [this]() REQUIRES(mutex_) { return has_ended_; };
  if (at_most) {
    // A wait with a timeout cannot deadlock.
    crdt::WaitableLock lock{mutex_};
    return lock.wait_for(ended_, std::clamp(*at_most, crdt::Ms::zero(), wait_max), has_ended);
  }
  const Waiting waiting{*this};
  crdt::WaitableLock lock{mutex_};
  lock.wait(ended_, has_ended);
  return true;
}

std::optional<Value> Flight::outcome() {
  const crdt::Lock lock{mutex_};
  if (error_) std::rethrow_exception(error_);
  return result_;
}

void Flights::before_fork() NOT_CHECKED { waits_mutex.lock(); }
void Flights::after_fork() NOT_CHECKED { waits_mutex.unlock(); }

Flights::Seat Flights::join(std::string_view key, const Value* rejected, crdt::WallMs now,
                            std::optional<Value>& held) {
  Part& part = part_of(key);
  const crdt::Lock lock{part.mutex};
  Seat seat;
  const auto newest = part.flights.find(key);
  if (newest != part.flights.end() && store_.is_current(newest->second->load_)) {
    seat.flight = newest->second;
    return seat;
  }
  held = find_or_begin(key, rejected, now, seat);
  if (held) return seat;
  seat.flight = std::make_shared<Flight>();
  seat.flight->load_ = seat.load->begun();
  seat.leads = true;
  // An overtaken flight continues for the callers that have already joined it.
  part.flights.insert_or_assign(std::string{key}, seat.flight);
  return seat;
}

std::optional<Value> Flights::restart(std::string_view key, const Value* rejected, crdt::WallMs now,
                                      Seat& seat) {
  const crdt::Lock lock{part_of(key).mutex};
  std::optional<Value> held = find_or_begin(key, rejected, now, seat);
  seat.flight->load_ = seat.load->begun();
  return held;
}

/// Returns the stored value, or begins a load and puts it into `seat`.
std::optional<Value> Flights::find_or_begin(std::string_view key, const Value* rejected, crdt::WallMs now,
                                            Seat& seat) {
  auto found = store_.find_or_begin_load(key, rejected ? std::optional{rejected->view()} : std::nullopt, now);
  if (const auto* held = std::get_if<crdt::BlockRef>(&found)) return Value{**held, (*held)->value()};
  seat.load = std::get<crdt::Load>(std::move(found));
  return std::nullopt;
}

void Flights::complete(std::string_view key, Seat& seat, const std::optional<Value>& result) {
  end(key, seat, result, nullptr);
}

void Flights::fail(std::string_view key, Seat& seat) { end(key, seat, std::nullopt, current_error()); }

void Flights::end(std::string_view key, Seat& seat, const std::optional<Value>& result,
                  std::exception_ptr error) {
  {
    Part& part = part_of(key);
    const crdt::Lock lock{part.mutex};
    const auto newest = part.flights.find(key);
    if (newest != part.flights.end() && newest->second == seat.flight) part.flights.erase(newest);
  }
  seat.leads = false;
  seat.load.reset();
  Flight& flight = *seat.flight;
  const crdt::Lock lock{flight.mutex_};
  flight.result_ = result;
  flight.error_ = std::move(error);
  flight.has_ended_ = true;
  flight.ended_.notify_all();
}

}  // namespace geolru
