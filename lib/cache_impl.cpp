// lib/cache_impl.cpp – see cache_impl.hpp: loading, waiting and closing.
#include "lib/cache_impl.hpp"

#include <algorithm>
#include <chrono>
#include <list>
#include <stdexcept>
#include <utility>

#include "crdt/limits.hpp"

namespace geolru {
namespace {

namespace limits = crdt::limits;

/// How often a waiting caller asks the peers again, should a message have been lost with its link.
constexpr std::chrono::milliseconds expedite_interval{100};
constexpr crdt::Ms flush_for{1'000};

/// Without a loop, writers sweep expired entries: each `writes_per_sweep` writes some slots.
constexpr std::uint32_t writes_per_sweep = 16;
constexpr std::size_t slots_per_sweep = 64;

}  // namespace

Cache::Impl::Impl(Setup&& setup, Options&& options)
    : default_ttl{setup.ttl},
      fetch_timeout{setup.store.replicated ? options.fetch_timeout : crdt::Ms::zero()},
      load_wait{options.load_wait},
      replicated{setup.store.replicated},
      region{std::move(options.region)},
      loader{std::move(options.loader)},
      name{setup.loop.engine.name},
      clock{replicated ? gossip::WallTime::Follows::the_system_clock : gossip::WallTime::Follows::nothing,
            setup.store.max_drift},
      store{setup.store, setup.origin},
      loop{std::move(setup.loop), store, clock} {
  if (!replicated) return;
  loop.on_progress([this] { note_progress(); });
  loop.on_fetch_ended([this](crdt::KeyHash hash, bool found) { fetches.answer(hash, found); });
  loop.on_claimed(
      [this](crdt::KeyHash hash, gossip::Claimed::Answer answer) { claims.answer(hash, answer); });
}

void check_loaded(std::string_view value) {
  if (value.size() <= limits::value_bytes_max) return;
  throw std::length_error{"geolru: the loader returned " + std::to_string(value.size()) +
                          " bytes; a value has at most " + std::to_string(limits::value_bytes_max)};
}

void refuse_inherited() {
  throw std::logic_error{
      "geolru: this cache belongs to the process that forked this one; make another one here, after the "
      "fork"};
}

crdt::Ms Cache::Impl::checked_ttl(crdt::Ms ttl) const {
  if (ttl <= crdt::Ms::zero()) {
    throw std::invalid_argument{"geolru: SetOptions::ttl is " + std::to_string(ttl.count()) +
                                " ms; make it positive, or erase the key"};
  }
  return std::min(ttl, store.options().max_ttl);
}

void Cache::Impl::keep_up() {
  if (writes_after_close.fetch_add(1, std::memory_order_relaxed) % writes_per_sweep == 0)
    store.sweep(slots_per_sweep, clock.now());
}

// -- Loading -----------------------------------------------------------------------------------------

std::optional<Value> Cache::Impl::load(std::string_view key, LoaderRef from, crdt::Ms ttl,
                                       std::optional<crdt::Ms> wait_at_most, const Value* rejected) {
  check_key(key);
  const auto [flight, leads] = flights.board(key);
  if (!leads) {
    SharedLoadCounters::count(counters.loads_shared);
    return Flights::follow(flight, wait_at_most) ? Flights::outcome(flight) : find(key, rejected);
  }
  try {
    const Leading leading{{&flight, 1}};
    std::optional<Value> outcome = load_in_region(key, from, ttl, rejected);
    flights.land(key, flight, outcome);
    return outcome;
  } catch (...) {
    if (!inherited) flights.crash(key, flight);
    throw;
  }
}

namespace {

/// Gives up the right to load a key, and tells the outcome of the load.
class HeldClaim {
 public:
  HeldClaim(gossip::Loop& loop, crdt::KeyHash hash, const bool& inherited)
      : loop_{loop}, hash_{hash}, inherited_{inherited} {}
  ~HeldClaim() {
    if (!inherited_) loop_.end_claim(hash_);
  }
  HeldClaim(const HeldClaim&) = delete;
  HeldClaim& operator=(const HeldClaim&) = delete;

 private:
  gossip::Loop& loop_;
  const crdt::KeyHash hash_;
  const bool& inherited_;
};

}  // namespace

std::optional<Value> Cache::Impl::load_in_region(std::string_view key, LoaderRef from, crdt::Ms ttl,
                                                 const Value* rejected) {
  using Answer = gossip::Claimed::Answer;
  std::optional<HeldClaim> claim;
  crdt::Ms patience = fetch_timeout;
  if (may_fetch() && store.shares_keys()) {
    const gossip::SteadyMs began = gossip::steady_now();
    const crdt::KeyHash hash = store.hash(key);
    decltype(claims)::Wait wait{claims, hash};
    loop.claim(hash);
    // The engine answers in time; a while longer, should the loop be held up.
    if (wait.until_answered(load_wait + fetch_timeout) == Answer::granted)
      claim.emplace(loop, hash, inherited);
    // In total nobody waits for others past `load_wait`.
    if (load_wait != crdt::Ms::zero())
      patience = std::clamp(began + load_wait - gossip::steady_now(), crdt::Ms::zero(), fetch_timeout);
  }
  static_cast<void>(fetch({&key, 1}, patience));
  return run(key, from, ttl, rejected);
}

std::optional<Value> Cache::Impl::run(std::string_view key, LoaderRef from, crdt::Ms ttl,
                                      const Value* rejected) try {
  // It may be here by now: fetched, or loaded by a flight that landed after the caller's look at the store.
  std::optional<Value> value;
  std::optional<crdt::Load> load = take_or_begin_load({key, &value, rejected});
  if (!load) return value;
  SharedLoadCounters::count(counters.loads);
  const LeavesAlone leaves_alone{inherited, {&*load, 1}};
  const std::optional<std::string> loaded = from.call(from.loader, key);
  if (inherited) refuse_inherited();
  if (loaded) check_loaded(*loaded);
  return finish(*std::move(load), key, loaded ? &*loaded : nullptr, ttl);
} catch (...) {
  SharedLoadCounters::count(counters.loads_failed);
  throw;
}

std::optional<crdt::Load> Cache::Impl::take_or_begin_load(const Missed& missed) {
  const auto rejected = missed.rejected ? std::optional{missed.rejected->view()} : std::nullopt;
  auto found = store.find_or_begin_load(missed.key, rejected, clock.now());
  if (auto* const load = std::get_if<crdt::Load>(&found)) return std::move(*load);
  const crdt::BlockRef& held = std::get<crdt::BlockRef>(found);
  missed.value->emplace(*held, held->value());
  return std::nullopt;
}

std::optional<Value> Cache::Impl::finish(crdt::Load load, std::string_view key, const std::string* loaded,
                                         crdt::Ms ttl) {
  if (loaded == nullptr) {
    SharedLoadCounters::count(counters.loads_empty);
    return std::nullopt;
  }
  const WriteThrottle::Permit permit{throttle, key.size() + loaded->size()};
  if (const auto written = store.finish_load(std::move(load), key, *loaded, ttl, clock.now())) {
    wrote(*written);
    if (written->block) return Value{*written->block, written->block->value()};
  }
  const crdt::BlockRef block{crdt::Block::make({}, *loaded)};
  return Value{*block, block->value()};
}

// -- Fetching ----------------------------------------------------------------------------------------

bool Cache::Impl::may_fetch() const {
  return fetch_timeout != crdt::Ms::zero() && !closed.load(std::memory_order_acquire);
}

bool Cache::Impl::fetch(std::span<const std::string_view> keys, crdt::Ms at_most) {
  if (!may_fetch()) return false;
  const gossip::SteadyMs until = gossip::steady_now() + at_most;
  std::list<decltype(fetches)::Wait> waits;
  std::vector<crdt::KeyHash> hashes;
  for (const std::string_view key : keys) {
    const crdt::KeyHash hash = store.hash(key);
    if (!store.wanted(hash, clock.now())) continue;
    waits.emplace_back(fetches, hash);
    hashes.push_back(hash);
  }
  // Together: the answer to a first part may fill the peer's link, and a second part would get none.
  for (const std::size_t taken = loop.fetch(hashes); waits.size() > taken;) waits.pop_back();
  bool has_come = false;
  for (auto& wait : waits) {
    const crdt::Ms left = until - gossip::steady_now();
    if (wait.until_answered(std::max(left, crdt::Ms::zero())) == true) has_come = true;
  }
  return has_come;
}

void Cache::Impl::fetch_in_background(std::string_view key) {
  if (!may_fetch() || loop.is_alone()) return;
  const crdt::KeyHash hash = store.hash(key);
  if (!store.may_be_wanted(hash, clock.now())) return;
  if (fetch_brake.may_ask(hash, gossip::steady_now())) loop.fetch({&hash, 1});
}

// -- Waiting and closing -----------------------------------------------------------------------------

void Cache::Impl::note_progress() {
  {
    const crdt::Lock lock{progress_mutex};
    ++progress;
  }
  progressed.notify_all();
}

bool Cache::Impl::acknowledged(const crdt::Stamp& stamp, const WaitFor& wanted) {
  bool enough = false;
  loop.ask([&](gossip::Engine& engine, gossip::Now) {
    const auto [regions, neighbours] = engine.acknowledged(stamp);
    enough = regions >= wanted.regions && neighbours >= wanted.neighbours;
  });
  return enough;
}

bool Cache::Impl::wait(const crdt::Stamp& stamp, const WaitFor& wanted, crdt::Ms timeout) {
  using Steady = std::chrono::steady_clock;
  const Steady::time_point deadline = Steady::now() + std::clamp(timeout, crdt::Ms::zero(), wait_max);
  Steady::time_point next_expedite = Steady::now();
  while (!closed.load(std::memory_order_acquire)) {
    std::uint64_t seen = 0;
    {
      const crdt::Lock lock{progress_mutex};
      seen = progress;
    }
    const Steady::time_point now = Steady::now();
    if (acknowledged(stamp, wanted)) return true;
    if (now >= deadline) return false;
    if (now >= next_expedite) {
      loop.expedite();
      next_expedite = now + expedite_interval;
    }
    crdt::WaitableLock lock{progress_mutex};
    lock.wait_until(progressed, std::min(deadline, next_expedite),
                    [&]() REQUIRES(progress_mutex) { return progress != seen; });
  }
  return false;
}

void Cache::Impl::close() {
  {
    const crdt::Lock lock{close_mutex};
    if (!closed.load(std::memory_order_relaxed)) {
      loop.close(flush_for);
      closed.store(true, std::memory_order_release);
      fetches.end_all();
      claims.end_all();
      note_progress();
    }
  }
  // Without the lock: the log may be closing this cache as well.
  loop.finish_log(flush_for);
}

}  // namespace geolru
