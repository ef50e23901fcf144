// lib/c/inspect.cpp – the statistics, health, members and explanations of <geolru.h>.
#include <chrono>

#include <geolru/metrics.hpp>

#include "crdt/base/text.hpp"
#include "lib/c/report.hpp"

namespace geolru::c_api {
namespace {

using StatsReport = Report<geolru_stats, geolru_stat>;
using HealthReport = Report<geolru_health, geolru_problem>;
using MembersReport = Report<geolru_members, geolru_member>;
using StalenessReport = Report<geolru_staleness, geolru_region_staleness>;
struct UsageView : geolru_usage {
  std::vector<geolru_usage_prefix> all_prefixes;
};
using UsageReport = Report<UsageView, geolru_usage_item>;
using WhyReport = Report<geolru_why>;

int64_t ms_since_1970(std::chrono::system_clock::time_point time) {
  return std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch()).count();
}

// The switches have no default, so that the compiler reports a new enumerator.
#define GEOLRU_NAME_CASE(scope, name) \
  case scope::name:                   \
    return #name

const char* name_of(MemberState state) {
  switch (state) {
    GEOLRU_NAME_CASE(MemberState, alive);
    GEOLRU_NAME_CASE(MemberState, suspect);
    GEOLRU_NAME_CASE(MemberState, unreachable);
    GEOLRU_NAME_CASE(MemberState, left);
  }
  return "";
}

const char* name_of(Why::State state) {
  switch (state) {
    GEOLRU_NAME_CASE(Why::State, served);
    GEOLRU_NAME_CASE(Why::State, never_seen);
    GEOLRU_NAME_CASE(Why::State, expired);
    GEOLRU_NAME_CASE(Why::State, erased);
    GEOLRU_NAME_CASE(Why::State, cleared);
    GEOLRU_NAME_CASE(Why::State, evicted);
    GEOLRU_NAME_CASE(Why::State, turned_away);
    GEOLRU_NAME_CASE(Why::State, without);
    GEOLRU_NAME_CASE(Why::State, doubtful);
    GEOLRU_NAME_CASE(Why::State, collision);
    GEOLRU_NAME_CASE(Why::State, too_large);
    GEOLRU_NAME_CASE(Why::State, tag_erased);
    GEOLRU_NAME_CASE(Why::State, absent);
  }
  return "";
}

const char* name_of(Why::Came came) {
  switch (came) {
    GEOLRU_NAME_CASE(Why::Came, written);
    GEOLRU_NAME_CASE(Why::Came, loaded);
    GEOLRU_NAME_CASE(Why::Came, streamed);
    GEOLRU_NAME_CASE(Why::Came, relayed);
    GEOLRU_NAME_CASE(Why::Came, caught_up);
    GEOLRU_NAME_CASE(Why::Came, resynced);
    GEOLRU_NAME_CASE(Why::Came, fetched);
    GEOLRU_NAME_CASE(Why::Came, restored);
  }
  return "";
}

#undef GEOLRU_NAME_CASE

geolru_member describe(const Member& member, MembersReport& report) {
  return {.name = report.keep(member.name),
          .region = report.keep(member.region),
          .address = report.keep(member.address),
          .origin = report.keep(member.origin),
          .state = name_of(member.state),
          .congestion = report.keep(member.congestion),
          .since_ms = ms_since_1970(member.since),
          .round_trip_ms = member.round_trip.count(),
          .lag_ms = member.lag.count(),
          .clock_offset_ms = member.clock_offset.count(),
          .held_back = member.held_back,
          .self = member.self,
          .alive = member.alive,
          .linked = member.linked,
          .lag_known = member.lag_known,
          .zone = report.keep(member.zone),
          .stands_aside = member.stands_aside};
}

geolru_why describe(const Why& why, WhyReport& report) {
  return {.text = report.keep(to_string(why)),
          .state = name_of(why.state),
          .came = name_of(why.came),
          .writer = report.keep(why.writer),
          .region = report.keep(why.region),
          .origin = report.keep(why.origin),
          .refused_from = report.keep(why.refused_from),
          .written_ms = ms_since_1970(why.written),
          .expires_ms = ms_since_1970(why.expires),
          .came_after_ms = why.came_after.count()};
}

}  // namespace
}  // namespace geolru::c_api

using namespace geolru::c_api;

geolru_status geolru_stats_get(const geolru_cache* cache, geolru_stats** out) {
  return StatsReport::make(out, [&](StatsReport& report) {
    const geolru::Stats stats = cache_of(cache).stats();
    report.origin = report.keep(stats.origin);
    for (const geolru::GaugeInfo& gauge : geolru::gauge_table())
      report.append({gauge.name, gauge.read(stats), false}, report.items, report.count);
    for (const auto& [name, counter] : geolru::counter_names)
      report.append({name, static_cast<int64_t>(stats.*counter), true}, report.items, report.count);
  });
}

geolru_status geolru_stats_find(const geolru_stats* stats, const char* name, int64_t* out) {
  return guarded(out, [&](int64_t& value) {
    const std::string_view wanted = text_of(name, "name");
    const geolru_stats& all = required(stats, "stats");
    for (const geolru_stat& stat : std::span{all.items, all.count}) {
      if (stat.name != wanted) continue;
      value = stat.value;
      return;
    }
    throw std::invalid_argument{"geolru: " + geolru::text::quote(wanted) + " is not a statistic"};
  });
}

void geolru_stats_free(geolru_stats* stats) { StatsReport::destroy(stats); }

geolru_status geolru_health_get(const geolru_cache* cache, geolru_health** out) {
  return HealthReport::make(out, [&](HealthReport& report) {
    const geolru::Health health = cache_of(cache).health();
    report.ready = health.ready;
    report.caught_up = health.caught_up;
    report.warm = health.warm;
    report.joining = health.joining;
    report.followers = health.followers;
    report.member = report.keep(health.member);
    for (const geolru::Problem& problem : health.problems)
      report.append({report.keep(problem.code), report.keep(problem.text)}, report.problems,
                    report.problem_count);
  });
}

void geolru_health_free(geolru_health* health) { HealthReport::destroy(health); }

geolru_status geolru_members_get(const geolru_cache* cache, geolru_members** out) {
  return MembersReport::make(out, [&](MembersReport& report) {
    for (const geolru::Member& member : cache_of(cache).members())
      report.append(describe(member, report), report.items, report.count);
  });
}

void geolru_members_free(geolru_members* members) { MembersReport::destroy(members); }

geolru_status geolru_staleness_get(const geolru_cache* cache, geolru_staleness** out) {
  return StalenessReport::make(out, [&](StalenessReport& report) {
    for (const geolru::Staleness& other : cache_of(cache).staleness())
      report.append({report.keep(other.region), other.age.count(), other.age_of_all.count()}, report.items,
                    report.count);
  });
}

void geolru_staleness_free(geolru_staleness* staleness) { StalenessReport::destroy(staleness); }

geolru_status geolru_usage_get(const geolru_cache* cache, geolru_usage** out) {
  return UsageReport::make(out, [&](UsageReport& report) {
    const geolru::Usage usage = cache_of(cache).usage();
    std::size_t count = 0;  // Both lists share one array.
    for (const auto& [name, reads, writes, hit_ratio] : usage.kinds)
      report.append({report.keep(name), name.size(), reads, writes, hit_ratio}, report.kinds, count);
    for (const auto& [key, reads, writes] : usage.hot_keys)
      report.append({report.keep(key), key.size(), reads, writes, 0}, report.kinds, count);
    report.kind_count = usage.kinds.size();
    report.hot_keys = report.kinds + report.kind_count;
    report.hot_key_count = usage.hot_keys.size();
    for (const auto& [list, prefix, matches] : usage.prefixes)
      report.all_prefixes.push_back({report.keep(list), report.keep(prefix), prefix.size(), matches});
    report.prefixes = report.all_prefixes.data();
    report.prefix_count = usage.prefixes.size();
  });
}

void geolru_usage_free(geolru_usage* usage) { UsageReport::destroy(static_cast<UsageView*>(usage)); }

geolru_status geolru_why_get(const geolru_cache* cache, const char* key, size_t key_size, geolru_why** out) {
  return WhyReport::make(out, [&](WhyReport& report) {
    static_cast<geolru_why&>(report) = describe(cache_of(cache).why(key_of(key, key_size)), report);
  });
}

void geolru_why_free(geolru_why* why) { WhyReport::destroy(why); }

geolru_status geolru_prometheus_text(const geolru_cache* cache, char** out) {
  return guarded(out, [&](char*& copy) {
    const std::string text = geolru::prometheus_text(cache_of(cache));
    copy = new char[text.size() + 1];
    copy[text.copy(copy, text.size())] = '\0';
  });
}

void geolru_text_free(char* text) { delete[] text; }
