// lib/cache_impl.cpp – constructs the parts of a Cache, and closes them.
#include "lib/cache_impl.hpp"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include <geolru/testing.hpp>

#include "gossip/transport/callbacks.hpp"
#include "lib/config/start_warnings.hpp"

namespace geolru {
namespace {

constexpr crdt::Ms flush_for{1'000};
/// Replaces `flush_for` in a cache that has just waited that long for a link.
constexpr crdt::Ms flush_without_link_for{100};

/// Without a loop, writers sweep expired entries: each `writes_per_sweep` writes some slots.
constexpr std::uint32_t writes_per_sweep = 16;
constexpr std::size_t slots_per_sweep = 64;

/// Returns a function that reads the manual clock, or an empty one if there is none.
std::function<crdt::Ms()> elapsed_by(const std::shared_ptr<ManualClock>& clock) {
  if (!clock) return nullptr;
  return [clock] { return clock->elapsed(); };
}

LoadOne to_load_one(decltype(Options::loader) loader) {
  if (!loader) return nullptr;
  return [load = std::move(loader)](std::string_view key) { return detail::to_loaded(load(key)); };
}

bool has_link(const gossip::Engine& engine, gossip::Now now) {
  return std::ranges::any_of(engine.members(now), &gossip::MemberView::linked);
}

/// Returns true if there is a link to each live member of `own_region`, and one into each other region.
bool reaches_all(const std::vector<gossip::MemberView>& members, std::string_view own_region) {
  return std::ranges::all_of(members, [&](const gossip::MemberView& member) {
    if (member.self || member.linked || member.address.empty() || member.liveness != gossip::Liveness::alive)
      return true;
    const auto relays = [&](const gossip::MemberView& other) {
      return other.linked && other.region == member.region;
    };
    return member.region != own_region && std::ranges::any_of(members, relays);
  });
}

}  // namespace

Cache::Impl::Impl(Setup&& setup, Options&& options)
    : Core{options, setup.store, setup.origin, loop, draw_unique()},
      verifies_gets{options.loader && options.verify_share != 0},
      default_loader{to_load_one(std::move(options.loader))},
      name{setup.loop.engine.name},
      snapshot_dir{options},
      clock{replicated && !options.follow ? gossip::DisciplinedWallClock::Follows::the_system_clock
                                          : gossip::DisciplinedWallClock::Follows::nothing,
            setup.store.max_drift, elapsed_by(options.clock)},
      loop{with_callbacks(std::move(setup.loop)), store, clock} {
  if (options.log || options.follow || !options.seeds.empty()) {
    for (std::string& line : start_warnings(options, store.options().capacity_bytes, cgroup_memory_limit()))
      loop.log({gossip::Severity::warning, std::move(line)});
  }
  log_snapshot_lines();
  if (loop.uses_tls()) register_for_exit();
  snapshot_dir.members().follow({.describe = [this] { return role().remember(false); },
                                 .log = [this](gossip::Log line) { loop.log(std::move(line)); }});
}

Cache::Impl::~Impl() { snapshot_dir.members().stop_following(); }

/// The snapshot is loaded, and so deleted, only after the port is bound. A failed start then loses nothing.
gossip::LoopOptions Cache::Impl::with_callbacks(gossip::LoopOptions options) {
  options.before_start = [this](gossip::EngineOptions& engine, const SnapshotDir::Report& report) {
    snapshot_dir.restore(store, clock.now(), engine, report);
  };
  options.on_progress = [this] { progress.answer({}, {}); };
  options.on_answer = [this](const gossip::Output& output) { answer(output); };
  return options;
}

/// Must be called after close_calls(). A write that does not see is_closed() then precedes the closing stamp,
/// and is in the snapshot. Every other write calls `keep_up`, which removes the snapshot.
void Cache::Impl::save_snapshot() {
  if (!snapshot_dir.is_open()) return;
  // The loads under way return their results without storing them, which would remove the snapshot.
  store.void_loads({.hash = crdt::clear_hash});
  if (MembersFile& members = snapshot_dir.members(); members.is_written())
    gossip::transport::call_and_ignore_exceptions([&] { members.write_last(role().remember(true)); });
  snapshot_dir.save(
      store, clock.now(),
      [this] {
        std::optional<gossip::SavedState> state = role().save();
        if (!state) throw std::runtime_error{"this node's clock is wrong, so its stamps cannot be trusted"};
        return *std::move(state);
      },
      [this](gossip::Log line) { loop.log(std::move(line)); });
  log_snapshot_lines();
}

void Cache::Impl::log_snapshot_lines() {
  for (gossip::Log& line : snapshot_dir.take_log()) loop.log(std::move(line));
}

void Cache::Impl::keep_up() {
  snapshot_dir.invalidate();
  const std::uint64_t earlier = writes_after_close.fetch_add(1, std::memory_order_relaxed);
  if (earlier % writes_per_sweep == 0) store.sweep(slots_per_sweep, clock.now());
  if (earlier != 0 || !replicated) return;
  gossip::transport::call_and_ignore_exceptions([this] {
    loop.log_late({gossip::Severity::warning,
                   "this cache is closed and has left its cluster, so its writes, erases and locks reach no "
                   "other node; close it only after its last use (logged once)"});
  });
}

void Cache::Impl::register_for_exit() {
  const auto prepare = [this] {
    loop.pause_log();  // The logger may be gone by now. Only close() shows that the application expects lines.
    await_links();
  };
  const auto finish = [this] { loop.end_handshakes(); };
  exit_registration.emplace(gossip::transport::ExitRegistration::Steps{prepare, finish});
}

void Cache::Impl::await_links() {
  const auto can_deliver = [this](const gossip::Engine& engine, gossip::Now now) {
    if (engine.is_ready(now)) return true;
    if (role().has_member()) return engine.is_drained() || has_link(engine, now);
    return store.newest(store.self()).is_zero() ||
           (has_link(engine, now) && reaches_all(engine.members(now), region));
  };
  has_awaited_links_in_vain = !wait_for_engine([&] { return ask_engine(can_deliver); }, flush_for);
}

void Cache::Impl::close() {
  {
    const crdt::Lock lock{close_mutex};
    if (!is_closed()) {
      last_shared_ = store.clock().last();
      loop.close(has_awaited_links_in_vain && !ask_engine(has_link) ? flush_without_link_for : flush_for);
      snapshot_dir.members().stop_following();
      close_calls();
      save_snapshot();
    }
  }
  // Without the lock: the log may be closing this cache as well.
  loop.finish_log(flush_for);
  snapshot_dir.members().flush();
}

}  // namespace geolru
