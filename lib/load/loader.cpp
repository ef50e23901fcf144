// A call first leads the flights that it begins, and only then shares those
// of other callers. So two calls that want each other's keys never wait for each other.
#include "lib/load/loader.hpp"

#include <algorithm>
#include <list>
#include <stdexcept>
#include <unordered_map>

#include "lib/async/scheduler.hpp"
#include "lib/forking.hpp"
#include "lib/load/fetching.hpp"
#include "lib/load/key_load.hpp"

namespace geolru {
namespace {

/// A thread that flights may depend on must not wait for them without a timeout.
Flights::Sharing blocking_sharing(const SetOptions& options) {
  const bool may_deadlock = !options.wait_at_most && Scheduler::depends_on_this_thread();
  return may_deadlock ? Flights::Sharing::own_only : Flights::Sharing::any;
}

/// Blocks until the flight that `load` shares has ended, or until the load's deadline.
void wait_for_leader(KeyLoad& load, Sleeper& sleeper) {
  std::optional<Waiting> waiting;
  if (load.deadline() == no_deadline) waiting.emplace(load.flight());
  sleeper.block_on([&] { return load.share(); });
}

/// Passes each load its part of a loader's result.
void distribute(std::span<KeyLoad* const> loads, std::vector<std::pair<std::string, Loaded>>&& loaded) {
  std::unordered_multimap<std::string_view, KeyLoad*> by_key;
  by_key.reserve(loads.size());
  for (KeyLoad* load : loads) by_key.emplace(load->key(), load);
  for (auto& [key, value] : loaded) {
    auto [each, end] = by_key.equal_range(key);
    if (each == end) {
      throw std::logic_error{"geolru: the loader returned a value for \"" + key.substr(0, 100) +
                             "\", a key that it was not given"};
    }
    // A repeated key has several loads if a write overtook the first one.
    for (; std::next(each) != end; ++each) each->second->accept(value);
    each->second->accept(std::move(value));
  }
}

}  // namespace

void Loader::load(const Miss& miss, const LoadOne& loader, const SetOptions& options) {
  Sleeper sleeper{context_.peers.follows()};
  KeyLoad load{context_, miss, options, sleeper};
  while (load.must_join()) run(load, loader, options, sleeper);
}

void Loader::refresh(DueHit hit, const LoadOne& loader, const SetOptions& options) {
  Sleeper sleeper{context_.peers.follows()};
  KeyLoad load{context_, hit.miss, options, sleeper, std::move(hit.attempt)};
  run(load, loader, options, sleeper);
}

std::optional<Refreshes::Attempt> Loader::try_verify(std::string_view key, double share) {
  if (share == 0 || context_.peers.is_closed()) return std::nullopt;
  const std::optional<Verifications::Check> check = context_.verifications.try_begin(key, share);
  if (!check) return std::nullopt;
  return refreshes_.begin_verification(*check->entry, check->round);
}

/// Leads or shares one flight.
void Loader::run(KeyLoad& load, const LoadOne& loader, const SetOptions& options, Sleeper& sleeper) const {
  try {
    if (load.is_refresh()) sleeper.block_on([&] { return load.claim_refresh(); });
    if (load.must_join()) load.join(blocking_sharing(options));
    if (load.leads()) sleeper.block_on([&] { return load.ask_other_nodes(); });
    if (load.leads()) {
      Leading leading;
      leading.add(load.flight());
      load.begin_loader();
      std::optional<Loaded> loaded = loader(load.key());
      if (context_.home.is_inherited()) refuse_inherited();
      load.accept(std::move(loaded));
      load.store();
    }
  } catch (...) {
    load.fail(current_error());
    if (is_thread_ending()) throw;
  }
  if (load.shares()) wait_for_leader(load, sleeper);
  if (load.error()) std::rethrow_exception(load.error());
}

void Loader::load_many(std::span<const Miss> misses, std::vector<DueHit> due, const LoadMany& loader,
                       const SetOptions& options) {
  Sleeper sleeper{context_.peers.follows()};
  Fetching fetching{context_.peers, misses, Fetching::Then::loads, sleeper};
  sleeper.block_on([&] { return fetching.poll(); });
  std::list<KeyLoad> loads;
  for (const Miss& miss : misses) {
    if (!*miss.value) loads.emplace_back(context_, miss, options, sleeper);
  }
  for (DueHit& hit : due) loads.emplace_back(context_, hit.miss, options, sleeper, std::move(hit.attempt));
  for (bool is_first = true; !loads.empty(); is_first = false) {
    for (auto next = loads.begin(); next != loads.end();) {
      std::vector<KeyLoad*> group;
      for (; next != loads.end() && group.size() < loads_at_once; ++next) group.push_back(&*next);
      lead_many(group, loader, options, sleeper);
    }
    // The call's own loader does not count against `wait_at_most`.
    if (is_first) std::ranges::for_each(loads, &KeyLoad::restart_deadline);
    for (KeyLoad& load : loads) {
      if (load.shares()) wait_for_leader(load, sleeper);
      if (load.error()) std::rethrow_exception(load.error());
    }
    loads.remove_if([](const KeyLoad& load) { return !load.must_join(); });
  }
}

/// Joins the flight of each key, and ends those that this call has begun with one call of the loader. Passes
/// an exception on, unless each of these keys has a held value to return instead.
void Loader::lead_many(std::span<KeyLoad* const> group, const LoadMany& loader, const SetOptions& options,
                       Sleeper& sleeper) const {
  std::vector<KeyLoad*> led;
  led.reserve(group.size());
  bool has_joined_all = false;
  try {
    Leading leading;
    std::vector<std::string_view> keys;
    for (KeyLoad* load : group) {
      load->join(blocking_sharing(options));
      if (!load->leads()) continue;
      led.push_back(load);
      leading.add(load->flight());
      keys.push_back(load->key());
    }
    has_joined_all = true;
    if (led.empty()) return;
    if (context_.peers.follows()) {
      for (KeyLoad* load : led) static_cast<void>(load->ask_member(false));
      for (KeyLoad* load : led) sleeper.block_on([&] { return load->ask_member(false); });
    }
    for (KeyLoad* load : led) load->begin_loader();
    auto loaded = loader(keys);
    if (context_.home.is_inherited()) refuse_inherited();
    distribute(led, std::move(loaded));
    for (KeyLoad* load : led) load->store();
  } catch (...) {
    const std::exception_ptr error = current_error();
    for (KeyLoad* load : led) {
      if (load->leads()) load->fail(error);
    }
    const auto has_failed = [](const KeyLoad* load) { return load->error() != nullptr; };
    if (is_thread_ending() || !has_joined_all || std::ranges::any_of(led, has_failed)) throw;
  }
}

void Loader::fetch(std::span<const Miss> misses) {
  if (!context_.peers.may_ask()) return;
  Sleeper sleeper{context_.peers.follows()};
  Fetching fetching{context_.peers, misses, Fetching::Then::returns, sleeper};
  sleeper.block_on([&] { return fetching.poll(); });
}

}  // namespace geolru
