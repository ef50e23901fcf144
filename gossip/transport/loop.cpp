#include "gossip/transport/loop.hpp"

#include <optional>
#include <thread>
#include <utility>

#include "crdt/base/mutex.hpp"
#include "gossip/follower_engine.hpp"
#include "gossip/member_engine.hpp"
#include "gossip/transport/driver/driver.hpp"
#include "gossip/transport/driver/local_driver.hpp"
#include "gossip/transport/signals.hpp"

namespace geolru::gossip {

struct Loop::State {
  State(LoopOptions options, crdt::Store& store, NodeClock& clock)
      : uses_tls{store.options().replicated && !options.security.is_plain()} {
    if (!store.options().replicated) {
      local.emplace(std::move(options), store, clock);
      return;
    }
    driver.emplace(std::move(options), store, clock);
    const transport::SignalsBlocked blocked;
    thread = std::thread{[this] { driver->run(); }};
  }

  transport::LogThread& log() { return driver ? driver->log() : local->log(); }

  const bool uses_tls;
  std::optional<transport::Driver> driver;
  std::optional<transport::LocalDriver> local;
  crdt::Mutex close_mutex;
  std::thread thread GUARDED_BY(close_mutex);  // The mutex lets only one caller join the thread.
};

Loop::Loop(LoopOptions options, crdt::Store& store, NodeClock& clock)
    : clock_{clock}, state_{std::make_unique<State>(std::move(options), store, clock)} {}

Loop::~Loop() {
  close(Ms{1'000});
  state_->log().join();  // The log function may use the members that are destroyed next.
}

void Loop::wake() {
  if (state_->driver) state_->driver->wake();
}

void Loop::with_engine(const std::function<void(Engine&, Now)>& call) {
  state_->driver ? state_->driver->with_engine(call) : state_->local->with_engine(call);
}

void Loop::with_member(const std::function<void(MemberEngine&, Now)>& call) {
  with_engine([&](Engine& engine, Now now) { call(as_member(engine), now); });
}

bool Loop::is_joining() const { return state_->driver && state_->driver->is_joining(); }
bool Loop::is_guest() const { return state_->driver && state_->driver->is_guest(); }

bool Loop::is_alone() const { return !state_->driver || state_->driver->is_alone(); }

std::size_t Loop::fetch(std::span<const FetchRequest> requests) {
  return state_->driver ? state_->driver->fetch(requests) : 0;
}

void Loop::claim(crdt::KeyHash hash, ClaimId id, LoaderTime load_time, std::optional<FetchRequest> fetch) {
  const auto call = [&](Engine& engine, Now now) {
    as_member(engine).claim(now, hash, id, true, load_time, std::move(fetch));
  };
  with_engine(std::cref(call));
}

void Loop::end_claim(crdt::KeyHash hash, ClaimId id, const LoadResult& result) noexcept {
  if (state_->driver) state_->driver->end_claim(hash, id, result);
}

std::optional<Decision> Loop::decide(const CallRequest& request) {
  std::optional<Decision> decision = Decision{.id = request.id};
  const auto call = [&](Engine& engine, Now now) { decision = engine.decide(now, request); };
  state_->driver->with_open_engine(std::cref(call), !request.terms.is_followed);
  return decision;
}

std::optional<Decision> Loop::delegate(const CallRequest& request, const ForwardedCall& forwarded) {
  std::optional<Decision> decision = Decision{.id = request.id};
  const auto call = [&](Engine& engine, Now now) {
    as_follower(engine).delegate(now, request, forwarded);
    decision.reset();
  };
  // The caller does not await a load's result, so its next request can often share the write.
  const bool is_left_to_loop = is<forwarded::Loaded>(forwarded);
  state_->driver->with_open_engine(std::cref(call), !request.terms.is_followed && !is_left_to_loop);
  if (is_left_to_loop) state_->driver->perform_soon();
  return decision;
}

std::optional<bool> Loop::wait(CallId id, const Wait& wait) {
  std::optional<bool> result = false;
  const auto call = [&](Engine& engine, Now now) { result = engine.wait(now, id, wait); };
  state_->driver->with_open_engine(std::cref(call));
  return result;
}

void Loop::close(Ms flush_for) {
  if (state_->driver) state_->driver->leave(flush_for);
  const crdt::Lock lock{state_->close_mutex};
  if (state_->local) state_->local->close();
  if (state_->thread.joinable()) state_->thread.join();
}

void Loop::log(Log line) { state_->log().post(std::move(line)); }

void Loop::pause_log() { state_->driver->log().pause(); }

void Loop::finish_log(Ms timeout) { state_->log().finish(timeout); }

void Loop::log_late(Log line) { state_->log().post(std::move(line), true); }

bool Loop::uses_tls() const { return state_->uses_tls; }

void Loop::end_handshakes() { state_->driver->end_handshakes(); }

TlsStats Loop::tls_stats() const { return state_->driver ? state_->driver->tls_stats() : TlsStats{}; }

int Loop::port() const { return state_->driver ? state_->driver->port() : 0; }

void Loop::hold(std::set<Address> addresses) { state_->driver->hold(std::move(addresses)); }

void Loop::stop() {
  state_->driver->stop();
  close(Ms::zero());
}

void Loop::dial_now(const Address& address) {
  with_member([&](MemberEngine& engine, Now now) { engine.dial_now(now, address); });
}

bool Loop::has_received(const Stamp& write) {
  bool result = false;
  with_member([&](MemberEngine& engine, Now now) { result = engine.has_received(now, write); });
  return result;
}

void Loop::begin_serving_followers() {
  with_member([](MemberEngine& engine, Now) { engine.begin_serving_followers(); });
}

void Loop::end_patience() {
  with_engine([](Engine& engine, Now now) { as_follower(engine).end_patience(now); });
}

void Loop::search_now() {
  with_engine([](Engine& engine, Now now) { as_follower(engine).search_now(now); });
}

}  // namespace geolru::gossip
