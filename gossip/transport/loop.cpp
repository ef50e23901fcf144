#include "gossip/transport/loop.hpp"

#include <thread>
#include <utility>

#include "crdt/mutex.hpp"
#include "gossip/transport/driver.hpp"
#include "gossip/transport/signals.hpp"

namespace geolru::gossip {

struct Loop::State {
  State(LoopOptions options, crdt::Store& store, NodeClock& clock)
      : driver{std::move(options), store, clock} {
    const transport::SignalsBlocked blocked;
    thread = std::thread{[this] { driver.run(); }};
  }

  transport::Driver driver;
  crdt::Mutex close_mutex;
  std::thread thread GUARDED_BY(close_mutex);  // joined once
};

Loop::Loop(LoopOptions options, crdt::Store& store, NodeClock& clock)
    : state_{std::make_unique<State>(std::move(options), store, clock)} {}

Loop::~Loop() {
  close(Ms{1'000});
  state_->driver.join_log();  // first of all, since the log may use what is about to go
}

void Loop::wake() { state_->driver.wake(); }

void Loop::ask(const std::function<void(Engine&, Now)>& question) { state_->driver.ask(question); }

void Loop::on_progress(std::function<void()> notice) { state_->driver.on_progress(std::move(notice)); }

bool Loop::is_alone() const { return state_->driver.is_alone(); }

void Loop::expedite() { state_->driver.expedite(); }

std::size_t Loop::fetch(std::span<const crdt::KeyHash> hashes) { return state_->driver.fetch(hashes); }

void Loop::claim(crdt::KeyHash hash) {
  ask([hash](Engine& engine, Now now) { engine.claim(now, hash); });
}

void Loop::end_claim(crdt::KeyHash hash) noexcept { state_->driver.end_claim(hash); }

void Loop::on_claimed(std::function<void(crdt::KeyHash, Claimed::Answer)> notice) {
  state_->driver.on_claimed(std::move(notice));
}

void Loop::on_fetch_ended(std::function<void(crdt::KeyHash, bool)> notice) {
  state_->driver.on_fetch_ended(std::move(notice));
}

void Loop::close(Ms flush_for) {
  state_->driver.leave(flush_for);
  const crdt::Lock lock{state_->close_mutex};
  if (state_->thread.joinable()) state_->thread.join();
}

void Loop::finish_log(Ms patience) { state_->driver.finish_log(patience); }

TlsStats Loop::tls_stats() const { return state_->driver.tls_stats(); }

int Loop::port() const { return state_->driver.port(); }

}  // namespace geolru::gossip
