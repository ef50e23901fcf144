#include "lib/observe/watchers.hpp"

#include <new>
#include <utility>

#include "gossip/transport/callbacks.hpp"
#include "gossip/transport/signals.hpp"

namespace geolru {
namespace {

static_assert(std::to_underlying(Event::Kind::set) == std::to_underlying(crdt::Change::Kind::set));
static_assert(std::to_underlying(Event::Kind::erased) == std::to_underlying(crdt::Change::Kind::erased));
static_assert(std::to_underlying(Event::Kind::expired) == std::to_underlying(crdt::Change::Kind::expired));
static_assert(std::to_underlying(Event::Kind::evicted) == std::to_underlying(crdt::Change::Kind::evicted));
static_assert(std::to_underlying(Event::Kind::cleared) == std::to_underlying(crdt::Change::Kind::cleared));
static_assert(std::to_underlying(Event::Kind::overrun) == std::to_underlying(crdt::Change::Kind::many));

Event event_of(const crdt::Change& change) {
  Event event{.kind = static_cast<Event::Kind>(change.kind),
              .key = std::string{change.key.value_or("")},
              .local = change.is_local,
              .has_key = change.key.has_value(),
              .key_hash = std::to_underlying(change.hash)};
  if (change.value != nullptr && !change.value->is_hash())
    event.value.emplace(*change.value, change.value->value());
  return event;
}

std::size_t payload_bytes(const Event& event) {
  return event.key.size() + (event.value ? event.value->size() : 0);
}

}  // namespace

// -- Subscription ------------------------------------------------------------------------------------

Subscription& Subscription::operator=(Subscription&& other) noexcept {
  if (this == &other) return *this;
  reset();
  watcher_ = std::move(other.watcher_);
  return *this;
}

void Subscription::reset() noexcept {
  const std::shared_ptr<Watcher> watcher = std::move(watcher_);
  if (watcher && !watcher->is_inherited()) watcher->stop();
}

// -- Watcher -----------------------------------------------------------------------------------------

void Watcher::start() {
  const crdt::Lock lock{thread_mutex_};
  const gossip::transport::SignalsBlocked blocked;
  thread_ = std::thread{[this] { run(); }};
}

bool Watcher::selects(const crdt::Change& change) const {
  if (change.key) return change.key->starts_with(watch_.prefix);
  return change.kind == crdt::Change::Kind::cleared || change.kind == crdt::Change::Kind::many ||
         watch_.prefix.empty();
}

void Watcher::post(const crdt::Change& change) noexcept {
  if (!selects(change)) return;
  const crdt::Lock lock{mutex_};
  if (is_overrun_) return;
  try {
    Event event = event_of(change);
    const std::size_t bytes = bytes_ + payload_bytes(event);
    is_overrun_ = events_.size() == watch_events_max || bytes > watch_bytes_max;
    if (!is_overrun_) {
      events_.push_back(std::move(event));
      bytes_ = bytes;
    }
  } catch (const std::bad_alloc&) {
    is_overrun_ = true;
  }
  if (events_.size() <= 1) changed_.notify_one();  // With more events than that, the thread is not waiting.
}

void Watcher::request_sweep() noexcept {
  const crdt::Lock lock{mutex_};
  is_sweep_due_ = true;
  changed_.notify_one();
}

void Watcher::stop() noexcept {
  {
    const crdt::Lock lock{mutex_};
    is_stopped_ = true;
    changed_.notify_one();
    if (thread_id_ == std::this_thread::get_id()) return;
  }
  const crdt::Lock lock{thread_mutex_};
  if (thread_.joinable()) thread_.join();
}

void Watcher::run() {
  if (!deliver_until_stopped()) return;
  hooks_.on_end(*this);
  callback_ = nullptr;  // Its captures may hold the Subscription, which would keep this object alive.
  {
    const crdt::Lock lock{mutex_};
    events_.clear();
    thread_id_ = {};  // The system may give the same id to a later thread.
  }
  has_ended_.store(true, std::memory_order_release);
}

/// Returns false in the child if the callback has forked. Returning then ends the child's only thread.
bool Watcher::deliver_until_stopped() {
  crdt::WaitableLock lock{mutex_};
  thread_id_ = std::this_thread::get_id();
  for (;;) {
    const auto has_work = [this]()
                              REQUIRES(mutex_) { return is_stopped_ || is_overrun_ || !events_.empty(); };
    lock.wait(changed_, [&]() REQUIRES(mutex_) { return has_work() || is_sweep_due_; });
    if (!has_work() && !lock.wait_until(changed_, next_sweep_, has_work)) {
      is_sweep_due_ = false;
      lock.unlock();
      sweep();
      lock.lock();
      continue;
    }
    if (is_stopped_) return true;
    Event event{.kind = Event::Kind::overrun, .local = true};
    if (events_.empty()) {
      is_overrun_ = false;
    } else {
      event = std::move(events_.front());
      events_.pop_front();
      bytes_ -= payload_bytes(event);
    }
    lock.unlock();
    gossip::transport::call_and_ignore_exceptions([&] { callback_(event); });
    if (is_inherited()) return false;
    event.value.reset();  // Freeing a large value takes too long for the lock.
    lock.lock();
  }
}

/// A sweep passes over the whole store, so frequent tag erases must not keep the thread busy with it.
void Watcher::sweep() {
  constexpr int pause_per_sweep = 4;
  const auto began = std::chrono::steady_clock::now();
  gossip::transport::call_and_ignore_exceptions(hooks_.sweep);
  const auto ended = std::chrono::steady_clock::now();
  next_sweep_ = ended + pause_per_sweep * (ended - began);
}

// -- Watchers ----------------------------------------------------------------------------------------

std::shared_ptr<Watcher> Watchers::add(Watch watch, Watcher::Callback callback) {
  auto watcher =
      std::make_shared<Watcher>(std::move(watch), std::move(callback),
                                Watcher::Hooks{.sweep = [this] { store_.remove_tag_erased(clock_.now()); },
                                               .on_end = [this](const Watcher& ended) { remove(ended); }});
  const crdt::Lock membership{membership_mutex_};
  std::erase_if(started_, [](const std::shared_ptr<Watcher>& each) {
    if (!each->has_ended()) return false;
    each->stop();  // Joins the thread of a watch that its own callback has stopped.
    return true;
  });
  started_.reserve(started_.size() + 1);
  {
    const crdt::Lock list{list_mutex_};
    listening_.reserve(listening_.size() + 1);
  }
  watcher->start();
  // Nothing fails from here on.
  started_.push_back(watcher);
  {
    const crdt::Lock list{list_mutex_};
    listening_.push_back(watcher.get());
  }
  store_.listen(this);
  return watcher;
}

void Watchers::remove(const Watcher& watcher) noexcept {
  const crdt::Lock membership{membership_mutex_};
  {
    const crdt::Lock list{list_mutex_};
    std::erase(listening_, &watcher);
    if (!listening_.empty()) return;
  }
  store_.listen(nullptr);
}

void Watchers::stop_all() noexcept {
  // One at a time and without the lock, because a callback may start another watch meanwhile.
  for (;;) {
    std::shared_ptr<Watcher> watcher;
    {
      const crdt::Lock membership{membership_mutex_};
      if (started_.empty()) return;
      watcher = std::move(started_.back());
      started_.pop_back();
    }
    watcher->stop();
  }
}

void Watchers::on_change(const crdt::Change& change) noexcept {
  if (crdt::is_counter_cell(change.key.value_or(""))) return;
  const crdt::Lock list{list_mutex_};
  for (Watcher* watcher : listening_) watcher->post(change);
}

void Watchers::on_tag_erased() noexcept {
  const crdt::Lock list{list_mutex_};
  for (Watcher* watcher : listening_) watcher->request_sweep();
}

}  // namespace geolru
