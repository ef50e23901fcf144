#include "lib/load/flight_leader.hpp"

#include <pthread.h>
#include <unwind.h>

#include <algorithm>
#include <array>
#include <functional>
#include <stdexcept>
#include <type_traits>

namespace geolru {
namespace {

struct alignas(64) LeaderList {
  crdt::AdaptiveMutex mutex;
  FlightLeader* newest GUARDED_BY(mutex) = nullptr;
};

// Neither has a destructor, so the library can be unloaded while threads that used it are running.
constinit crdt::AdaptiveMutex
    waits_mutex;  // Guards Flight::waits_for_ of all flights. Taken before a list's mutex.
constinit std::array<LeaderList, 16> leader_lists;
static_assert(std::is_trivially_destructible_v<LeaderList>);

LeaderList& leaders_of(std::thread::id thread) {
  return leader_lists[std::hash<std::thread::id>{}(thread) % leader_lists.size()];
}

/// Returns whether the address lies in the stack with which the calling thread began.
bool is_on_thread_stack(std::uintptr_t address) {
  // The bounds share one word, because a library that is loaded late has little room for thread-local variables.
  constexpr std::uintptr_t page_bytes = 4'096, pages_max = (std::uintptr_t{1} << 28) - 1;
  thread_local std::uint64_t end_and_pages = 0;
  if (pthread_attr_t attributes; end_and_pages == 0 && pthread_getattr_np(pthread_self(), &attributes) == 0) {
    void* lowest = nullptr;
    std::size_t bytes = 0;
    pthread_attr_getstack(&attributes, &lowest, &bytes);
    pthread_attr_destroy(&attributes);
    const std::uint64_t end = (reinterpret_cast<std::uintptr_t>(lowest) + bytes) / page_bytes;
    end_and_pages = end * (pages_max + 1) + std::min<std::uint64_t>(bytes / page_bytes, pages_max);
  }
  const std::uint64_t end = end_and_pages / (pages_max + 1), pages = end_and_pages & pages_max;
  return end - 1 - address / page_bytes < pages;
}

}  // namespace

[[gnu::noinline]] FlightLeader::FlightLeader()
    : frame_{reinterpret_cast<std::uintptr_t>(__builtin_dwarf_cfa())} {
  LeaderList& list = leaders_of(thread_);
  const crdt::Lock lock{list.mutex};
  next_ = std::exchange(list.newest, this);
  place_ = &list.newest;
  if (next_ != nullptr) next_->place_ = &next_;
}

FlightLeader::~FlightLeader() {
  const crdt::Lock lock{leaders_of(thread_).mutex};
  unlink();
}

void FlightLeader::unlink() {
  if (place_ == nullptr) return;
  if (next_ != nullptr) next_->place_ = place_;
  *std::exchange(place_, nullptr) = next_;
}

/// Tests the records that the calling thread has created, newest first, until `predicate` returns true.
template <typename Predicate>
bool FlightLeader::any_of_this_thread(Predicate predicate) {
  const std::thread::id thread = std::this_thread::get_id();
  LeaderList& list = leaders_of(thread);
  const crdt::Lock lock{list.mutex};
  for (const FlightLeader* each = list.newest; each != nullptr; each = each->next_) {
    if (each->thread_ == thread && predicate(*each)) return true;
  }
  return false;
}

bool FlightLeader::leads(const Flight& flight) const {
  const Flight* led = first_;
  while (led != nullptr && led != &flight) led = led->next_led_;
  return led != nullptr;
}

/// No system call knows the bounds of a fiber's stack, so a fiber walks up its frames as an exception would. That takes
/// microseconds, and only calls that meet a running flight get here.
bool FlightLeader::encloses_caller() const {
  const auto here = reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0));
  if (is_on_thread_stack(here) || is_on_thread_stack(frame_))
    return is_on_thread_stack(here) == is_on_thread_stack(frame_);
  struct Search {
    std::uintptr_t frame;
    bool is_passed = false;
  } search{frame_};
  const auto visit = [](_Unwind_Context* context, void* argument) {
    Search& searching = *static_cast<Search*>(argument);
    searching.is_passed = _Unwind_GetCFA(context) >= searching.frame;
    return searching.is_passed ? _URC_NORMAL_STOP : _URC_NO_REASON;
  };
  // Stacks grow downwards, so an enclosing frame lies above this one.
  if (here < frame_) _Unwind_Backtrace(visit, &search);
  return search.is_passed;
}

bool FlightLeader::includes(const Flight& flight) {
  return any_of_this_thread(
      [&](const FlightLeader& each) { return each.leads(flight) && each.encloses_caller(); });
}

bool FlightLeader::is_loader_of(const Flight& flight) {
  if (!includes(flight)) return false;
  bool is_callback = false;
  any_of_this_thread([&](const FlightLeader& each) {
    is_callback = each.first_ == nullptr && each.encloses_caller();
    return is_callback || each.leads(flight);
  });
  return !is_callback;
}

bool FlightLeader::is_any_suspended() {
  return any_of_this_thread(
      [](const FlightLeader& each) { return each.first_ != nullptr && !each.encloses_caller(); });
}

void FlightLeader::before_fork() NOT_CHECKED {
  waits_mutex.lock();
  for (LeaderList& list : leader_lists) list.mutex.lock();
}

/// The child drops all records, because it reuses the stacks of the parent's other threads.
void FlightLeader::after_fork(bool is_child) NOT_CHECKED {
  for (LeaderList& list : leader_lists) {
    while (is_child && list.newest != nullptr) list.newest->unlink();
    list.mutex.unlock();
  }
  waits_mutex.unlock();
}

FlightWait::FlightWait(const Flight& flight)
    : is_recorded_{FlightLeader::any_of_this_thread([](const FlightLeader&) { return true; })} {
  if (!is_recorded_) return;
  const crdt::Lock lock{waits_mutex};
  // Every flight in the chain is alive, because the leader of the previous one waits for it.
  for (const Flight* next = &flight; next != nullptr; next = next->waits_for_) {
    if (FlightLeader::includes(*next)) refuse_own_key();
  }
  note_awaited(&flight);
}

FlightWait::~FlightWait() {
  if (!is_recorded_) return;
  const crdt::Lock lock{waits_mutex};
  note_awaited(nullptr);
}

/// All loaders of the thread enclose the waiting call, because a thread with a suspended loader shares no flight.
void FlightWait::note_awaited(const Flight* flight) {
  FlightLeader::any_of_this_thread([&](const FlightLeader& each) {
    for (Flight* led = each.first_; led != nullptr; led = led->next_led_) led->waits_for_ = flight;
    return false;
  });
}

void refuse_own_key() {
  throw std::logic_error{
      "geolru: a loader loads its own key again, itself or by way of other threads' loaders, and would "
      "wait for itself for ever; let it get the value from its source, or load another key"};
}

}  // namespace geolru
