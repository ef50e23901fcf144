// tests/compat/0.1/aggregates.cpp – uses every member of the structs, enums and macros of version 0.1.
// The structs are initialised by position, so a new member compiles and passes only if it comes last.
#include <geolru/cache.hpp>
#include <geolru/counters.hpp>
#include <geolru/export.hpp>
#include <geolru/options.hpp>
#include <geolru/stats.hpp>
#include <geolru/version.hpp>
#include <geolru/why.hpp>

#include <algorithm>
#include <initializer_list>

#include "../expect.hpp"

#define COUNTER(name) \
  { #name, &Counters::name }

using namespace geolru;
using namespace std::chrono_literals;

namespace {

using Strings = std::vector<std::string>;
using Time = std::chrono::system_clock::time_point;

/// Returns whether these enumerators have the values 0, 1, 2 and so on.
template <typename... Enum>
constexpr bool count_from_zero(Enum... values) {
  int next = 0;
  return ((static_cast<int>(values) == next++) && ...);
}

static_assert(count_from_zero(LogLevel::debug, LogLevel::info, LogLevel::warning, LogLevel::error));
static_assert(count_from_zero(Eviction::lru, Eviction::sieve));
static_assert(count_from_zero(MemberState::alive, MemberState::suspect, MemberState::unreachable,
                              MemberState::left));
static_assert(count_from_zero(Why::State::served, Why::State::never_seen, Why::State::expired,
                              Why::State::erased, Why::State::cleared, Why::State::evicted,
                              Why::State::turned_away, Why::State::without, Why::State::doubtful,
                              Why::State::collision, Why::State::too_large));
static_assert(count_from_zero(Why::Came::written, Why::Came::loaded, Why::Came::streamed, Why::Came::relayed,
                              Why::Came::caught_up, Why::Came::resynced, Why::Came::fetched));

void version() {
  EXPECT(GEOLRU_VERSION == std::to_string(GEOLRU_VERSION_MAJOR) + '.' + std::to_string(GEOLRU_VERSION_MINOR) +
                               '.' + std::to_string(GEOLRU_VERSION_PATCH));
}

void options() {
  const auto loader = [](std::string_view) { return "loaded"; };
  const Options o{1,
                  2,
                  3ms,
                  4ms,
                  loader,
                  "cluster",
                  "region",
                  "name",
                  "listen",
                  "advertise",
                  {"seed"},
                  5ms,
                  6ms,
                  7ms,
                  log_to_stderr,
                  8ms,
                  Eviction::sieve,
                  {"secret"},
                  {"certificate", "key", "ca", {"allowed"}},
                  true,
                  9,
                  10ms};
  EXPECT(o.capacity_bytes == 1 && o.capacity_entries == 2 && o.ttl == 3ms && o.max_ttl == 4ms);
  EXPECT(o.loader("") == "loaded" && o.cluster == "cluster" && o.region == "region" && o.name == "name");
  EXPECT(o.listen == "listen" && o.advertise == "advertise" && o.seeds == Strings{"seed"});
  EXPECT(o.connect_timeout == 5ms && o.gossip_interval == 6ms && o.max_drift == 7ms && o.log);
  EXPECT(o.fetch_timeout == 8ms && o.eviction == Eviction::sieve && o.secrets == Strings{"secret"});
  EXPECT(o.insecure && o.copies == 9 && o.load_wait == 10ms);
  const TlsFiles& tls = o.tls;
  EXPECT(tls.certificate == "certificate" && tls.key == "key" && tls.ca == "ca" &&
         tls.allow == Strings{"allowed"});

  // Nodes refuse each other unless these are equal, so their defaults cannot change.
  const Options defaults;
  EXPECT(defaults.cluster == "default" && defaults.max_ttl == 24h && defaults.max_drift == 500ms);

  const SetOptions write{1ms, 2ms};
  EXPECT(write.ttl == 1ms && write.wait_at_most == 2ms);
  const WaitFor wanted{1, 2};
  EXPECT(wanted.regions == 1 && wanted.neighbours == 2);
}

void results() {
  const Member m{"name",   "region", "address",        true, false, true, false, 1ms, 2ms, "bbr", 3ms, 4,
                 "origin", Time{5s}, MemberState::left};
  EXPECT(m.name == "name" && m.region == "region" && m.address == "address");
  EXPECT(m.self && !m.alive && m.suspect && !m.linked && m.round_trip == 1ms && m.lag == 2ms);
  EXPECT(m.congestion == "bbr" && m.clock_offset == 3ms && m.held_back == 4 && m.origin == "origin");
  EXPECT(m.since == Time{5s} && m.state == MemberState::left);

  const Staleness staleness{"region", 1ms};
  EXPECT(staleness.region == "region" && staleness.age == 1ms);

  const Stats s{{}, "origin", 1, 2, 3, 4, 5, 6, 7ms, 8, 9, 10ms, true, 11};
  EXPECT(s.origin == "origin" && s.entries == 1 && s.stubs == 2 && s.bytes == 3 && s.capacity_bytes == 4);
  EXPECT(s.resident_bytes == 5 && s.pinned_bytes == 6 && s.stub_horizon == 7ms && s.members == 8);
  EXPECT(s.members_linked == 9 && s.clock_offset == 10ms && s.clock_is_wrong && s.clocks_apart == 11);

  const Why w{
      Why::State::evicted, Why::Came::relayed, "writer", "region", "origin", Time{1s}, Time{2s}, 3ms, "peer"};
  EXPECT(w.state == Why::State::evicted && w.came == Why::Came::relayed && w.writer == "writer");
  EXPECT(w.region == "region" && w.origin == "origin" && w.written == Time{1s} && w.expires == Time{2s});
  EXPECT(w.came_after == 3ms && w.refused_from == "peer");
}

/// Expects that `Group` begins with these counters, and that `counter_names` exports each under its name.
template <typename Group>
void expect_counters(std::initializer_list<CounterName> expected) {
  const Counters counters;
  const auto* place = reinterpret_cast<const char*>(static_cast<const Group*>(&counters));
  for (const CounterName& each : expected) {
    const bool is_in_place = reinterpret_cast<const char*>(&(counters.*each.counter)) == place;
    const bool is_exported = std::ranges::any_of(counter_names, [&](const CounterName& exported) {
      return std::string_view{exported.name} == each.name && exported.counter == each.counter;
    });
    expect(is_in_place && is_exported, each.name, __FILE__, __LINE__);
    place += sizeof(std::uint64_t);
  }
}

void counters() {
  expect_counters<StoreCounters>({COUNTER(hits), COUNTER(misses), COUNTER(evictions), COUNTER(turned_away),
                                  COUNTER(too_large), COUNTER(writes_delayed), COUNTER(expirations),
                                  COUNTER(stubs_dropped), COUNTER(shards_walked)});
  expect_counters<LoadCounters>({COUNTER(loads), COUNTER(loads_empty), COUNTER(loads_failed),
                                 COUNTER(loads_shared), COUNTER(decode_misses)});
  expect_counters<ReplicationCounters>({COUNTER(frames_in),
                                        COUNTER(frames_out),
                                        COUNTER(bytes_in),
                                        COUNTER(bytes_out),
                                        COUNTER(records_in),
                                        COUNTER(records_out),
                                        COUNTER(values_in),
                                        COUNTER(values_out),
                                        COUNTER(records_stored),
                                        COUNTER(records_unchanged),
                                        COUNTER(records_stubbed),
                                        COUNTER(records_forgettable),
                                        COUNTER(values_out_by_anti_entropy),
                                        COUNTER(rejected_frames),
                                        COUNTER(rejected_garbled),
                                        COUNTER(rejected_nonsense),
                                        COUNTER(rejected_out_of_turn),
                                        COUNTER(rejected_slow),
                                        COUNTER(skipped_messages),
                                        COUNTER(skipped_fields),
                                        COUNTER(refused_stamps),
                                        COUNTER(refused_by_peers),
                                        COUNTER(records_held_back),
                                        COUNTER(refused_handshakes),
                                        COUNTER(catch_ups),
                                        COUNTER(resyncs),
                                        COUNTER(streams_lost),
                                        COUNTER(closes_withheld),
                                        COUNTER(links_opened),
                                        COUNTER(links_lost),
                                        COUNTER(lives),
                                        COUNTER(lives_from_nothing),
                                        COUNTER(ingress_failovers),
                                        COUNTER(ingress_hedges),
                                        COUNTER(fetches),
                                        COUNTER(fetches_found),
                                        COUNTER(values_out_by_fetch),
                                        COUNTER(rights_given),
                                        COUNTER(rights_waited),
                                        COUNTER(rights_timed_out),
                                        COUNTER(audits),
                                        COUNTER(audit_repairs),
                                        COUNTER(audit_orphans),
                                        COUNTER(clock_outlier_times),
                                        COUNTER(clock_steps_followed)});
  expect_counters<TlsCounters>({COUNTER(tls_handshakes), COUNTER(tls_wrong_secret),
                                COUNTER(tls_wrong_certificate), COUNTER(tls_malformed),
                                COUNTER(tls_refused_by_peers), COUNTER(tls_unfinished)});
}

}  // namespace

int main() {
  version();
  options();
  results();
  counters();
}
