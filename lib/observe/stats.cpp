// lib/observe/stats.cpp – statistics, members and staleness of a Cache; see geolru/cache.hpp.
#include <algorithm>
#include <utility>

#include <geolru/cache.hpp>

#include "crdt/base/hexadecimal.hpp"
#include "lib/cache_impl.hpp"

namespace geolru {
namespace {

static_assert(std::to_underlying(MemberState::alive) == std::to_underlying(gossip::Liveness::alive));
static_assert(std::to_underlying(MemberState::suspect) == std::to_underlying(gossip::Liveness::suspect));
static_assert(std::to_underlying(MemberState::unreachable) ==
              std::to_underlying(gossip::Liveness::unreachable));
static_assert(std::to_underlying(MemberState::left) == std::to_underlying(gossip::Liveness::left));

Member to_member(gossip::MemberView&& view) {
  const auto state = static_cast<MemberState>(view.liveness);
  return {.name = std::move(view.name),
          .region = std::move(view.region),
          .address = std::move(view.address),
          .self = view.self,
          .alive = state == MemberState::alive || state == MemberState::suspect,
          .suspect = state == MemberState::suspect,
          .linked = view.linked,
          .round_trip = view.round_trip,
          .lag = view.lag.value_or(crdt::Ms{0}),
          .congestion = std::move(view.congestion),
          .clock_offset = view.clock_offset,
          .held_back = view.held_back,
          .origin = to_hexadecimal(view.origin),
          .since = std::chrono::system_clock::time_point{view.since.time_since_epoch()},
          .state = state,
          .lag_known = view.lag.has_value(),
          .zone = std::move(view.zone),
          .stands_aside = view.stands_aside,
          .capacity_bytes = view.capacity,
          .seed = std::move(view.seed)};
}

void add(Stats& stats, const crdt::StoreStats& store, crdt::WallMs now) {
  static_cast<StoreCounters&>(stats) = store;
  stats.entries = store.live;
  stats.stubs = store.stubs;
  stats.bytes = store.bytes;
  stats.capacity_bytes = store.capacity_bytes;
  stats.resident_bytes = store.resident_bytes;
  stats.reserve_bytes = store.reserve_bytes;
  stats.pinned_bytes = store.pinned_bytes;
  if (store.horizon != crdt::WallMs{}) stats.stub_horizon = std::max(now - store.horizon, crdt::Ms::zero());
}

}  // namespace

std::string to_hexadecimal(crdt::Origin origin) {
  std::string digits;
  crdt::append_hexadecimal(digits, std::to_underlying(origin));
  return digits;
}

std::vector<Staleness> Cache::staleness() const {
  if (impl().is_closed()) return {};
  const auto ages = impl().ask_engine(&gossip::Engine::staleness);
  std::vector<Staleness> regions;
  regions.reserve(ages.size());
  for (auto& [region, behind] : ages)
    regions.push_back({.region = region, .age = behind.age, .age_of_all = behind.age_of_all});
  return regions;
}

std::vector<Member> Cache::members() const {
  if (impl().is_closed()) {
    return {
        {.name = impl().name, .region = impl().region, .self = true, .lag_known = true, .zone = impl().zone}};
  }
  std::vector<gossip::MemberView> views = impl().ask_engine(&gossip::Engine::members);
  std::vector<Member> members;
  members.reserve(views.size());
  for (gossip::MemberView& view : views) members.push_back(to_member(std::move(view)));
  return members;
}

Health Cache::health() const {
  Health health{.ready = true, .caught_up = true, .warm = true};
  if (!impl().is_local()) health = impl().ask_engine(&gossip::Engine::health);
  if (impl().loads.is_source_behind())
    health.problems.push_back({"source_behind",
                               "a loader's as_of is more than 5 s old, so its values may not be "
                               "stored; check the database's replica and its heartbeat"});
  if (impl().store.kept_percent() >= crdt::limits::kept_full_percent)
    health.problems.push_back(
        {"kept_full",
         "the values of kept_keys take half of the capacity, so further ones cause evictions of kept values; "
         "raise the capacity of every member, or shorten their TTLs"});
  return health;
}

Stats Cache::stats() const {
  Stats stats;
  stats.origin = to_hexadecimal(impl().store.self());
  geolru::add(stats, impl().store.stats(), impl().clock.now());
  stats.kept_percent = impl().store.kept_percent();
  stats.writes_delayed = impl().throttle.delayed();
  impl().loads.add_to(stats);
  stats.fetch_wait_us = impl().waited_us;
  static_cast<TlsCounters&>(stats) = impl().loop.tls_stats();
  impl().loop.with_engine([&](gossip::Engine& engine, gossip::Now now) {
    static_cast<ReplicationCounters&>(stats) = engine.stats();
    stats.copy_percent = engine.is_ready(now) ? 100 : engine.stats().copy_percent;
    const gossip::Gauges gauges = engine.gauges();
    stats.clock_offset = gauges.clock_offset;
    stats.clock_is_wrong = gauges.clock_is_wrong;
    stats.clocks_apart = gauges.clocks_apart;
    stats.followers = gauges.followers;
    stats.cut_tolerance = gauges.cut_tolerance;
    stats.loads_not_stored += engine.stats().follower_loads_not_stored;
    stats.loads_behind += engine.stats().follower_loads_behind;
  });
  const std::vector<Member> known = members();
  stats.members = static_cast<std::size_t>(std::ranges::count_if(known, &Member::alive));
  stats.members_linked = static_cast<std::size_t>(std::ranges::count_if(known, &Member::linked));
  return stats;
}

}  // namespace geolru
