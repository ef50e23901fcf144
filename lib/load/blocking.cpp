#include "lib/load/blocking.hpp"

#include "lib/async/scheduler.hpp"
#include "lib/load/flight_leader.hpp"

namespace geolru {
namespace {

/// Blocks until `load` has its result or must run its loader. `sharer()` returns the load that waits for
/// another call's flight, or null.
void await_turn_to_load(Core& core, auto& load, auto sharer, const SetOptions& options, Sleeper& sleeper) {
  // A thread that flights may depend on must not wait for them without a timeout.
  const bool may_deadlock =
      !options.wait_at_most && (Scheduler::depends_on_this_thread() || core.is_host_thread());
  auto sharing = may_deadlock ? Flights::Sharing::own_only : Flights::Sharing::any;
  std::optional<FlightWait> waiting;
  sleeper.block_on([&] {
    waiting.reset();
    for (;;) {
      const Poll until = load.advance(sharing);
      KeyLoad* const waiter = until ? sharer() : nullptr;
      if (waiter == nullptr) return until;
      if (!FlightLeader::is_any_suspended() || FlightLeader::includes(waiter->flight())) {
        if (waiter->deadline() == no_deadline) waiting.emplace(waiter->flight());
        return until;
      }
      // The flight may need another fiber of this thread, so the call runs its own loader.
      sharing = Flights::Sharing::own_only;
      waiter->join_again();
    }
  });
}

}  // namespace

std::optional<Refreshes::Attempt> load_blocking(Core& core, const Miss& miss, const LoadOne& loader,
                                                const SetOptions& options,
                                                std::optional<Refreshes::Attempt> refresh) {
  Sleeper sleeper{core.role().has_member()};
  const std::unique_ptr<KeyLoad> load = core.role().load(miss, options, sleeper, std::move(refresh));
  try {
    await_turn_to_load(core, *load, [&] { return load->shares() ? load.get() : nullptr; }, options, sleeper);
    if (load->leads()) {
      FlightLeader leading;
      leading.add(load->flight());
      load->begin_loader();
      std::optional<Loaded> loaded = loader(load->key());
      if (core.home.is_inherited()) refuse_inherited();
      load->accept(std::move(loaded));
      load->store();
    }
  } catch (...) {
    if (load->shares()) throw;  // No stale value hides a cycle of loaders.
    load->fail(current_error());
    if (is_thread_ending()) throw;
  }
  if (load->error()) std::rethrow_exception(load->error());
  if (load->has_timed_out()) throw TimedOut{};
  return load->try_renew();
}

void load_many_blocking(Core& core, std::vector<Miss> misses, std::vector<DueHit> due, const LoadMany& loader,
                        const SetOptions& options) {
  if (misses.empty() && due.empty()) return;
  Sleeper sleeper{core.role().has_member()};
  BatchLoad batch{core, std::move(misses), std::move(due), options, sleeper};
  for (;;) {
    bool is_loading = false;
    try {
      await_turn_to_load(core, batch, [&] { return batch.sharer(); }, options, sleeper);
      if (batch.led().empty()) break;
      is_loading = true;
      FlightLeader leading;
      for (const KeyLoad* load : batch.led()) leading.add(load->flight());
      auto loaded = loader(batch.begin_loader());
      if (core.home.is_inherited()) refuse_inherited();
      batch.store(std::move(loaded));
    } catch (...) {
      if (batch.fail(current_error()) || !is_loading || is_thread_ending()) throw;
    }
  }
  if (batch.has_timed_out()) throw TimedOut{};
}

}  // namespace geolru
