// server/commands/cluster.cpp – WAIT, and the GEOLRU commands that concern the whole cluster.
#include <algorithm>
#include <array>
#include <set>

#include "server/commands/numbers.hpp"
#include "server/commands/table.hpp"
#include "server/databases.hpp"

namespace geolru::server {
namespace {

using Steady = std::chrono::steady_clock;

/// Returns whether the wanted members have acknowledged all writes by the deadline.
bool wait_for_all(Cache& cache, const WriteSet& writes, WaitFor wanted, Steady::time_point deadline) {
  return std::ranges::all_of(writes.tokens(), [&](WriteToken write) {
    return cache.wait(write, wanted, std::chrono::ceil<Ms>(deadline - Steady::now()));
  });
}

/// Returns the number of other regions that have acknowledged the writes.
std::size_t regions_with(Cache& cache, const WriteSet& writes, const std::string& own_region) {
  std::set<std::string> regions;
  for (const Member& member : cache.members())
    if (member.linked && member.region != own_region) regions.insert(member.region);
  std::size_t count = 0;
  while (count < regions.size() && wait_for_all(cache, writes, {.regions = count + 1}, Steady::now()))
    ++count;
  return count;
}

/// Returns true if a neighbour holds the written values by the deadline, or if there is no neighbour. A full
/// region may acknowledge a write and keep only its stub, so only a neighbour's copy is sure to survive a crash.
bool wait_for_spare_copy(Cache& cache, const WriteSet& writes, const std::string& own_region,
                         Steady::time_point deadline) {
  const auto is_neighbour = [&](const Member& member) {
    return member.linked && !member.self && member.region == own_region;
  };
  return std::ranges::none_of(cache.members(), is_neighbour) ||
         wait_for_all(cache, writes, {.neighbours = 1}, deadline);
}

/// WAIT regions timeout
void wait_for_regions(Call& call) {
  const auto wanted = static_cast<std::size_t>(std::max<std::int64_t>(call.integer(1), 0));
  const std::optional<std::int64_t> timeout_ms = to_integer(call.arguments[2]);
  if (!timeout_ms) throw CommandError{"ERR timeout is not an integer or out of range"};
  if (*timeout_ms < 0) throw CommandError{"ERR timeout is negative"};

  Cache& cache = call.node.cache;
  call.client.has_waited = true;
  const Options& options = call.node.settings.cache;
  const auto count = [&cache, writes = call.client.writes, &region = options.region] {
    return regions_with(cache, writes, region);
  };
  const std::size_t present = count();
  const bool may_wait = wanted != 0 && !call.session.is_executing_transaction();
  if (!may_wait ||
      (present >= wanted && wait_for_spare_copy(cache, call.client.writes, options.region, Steady::now())))
    return call.reply.integer(present);

  constexpr Ms forever = std::chrono::hours{24 * 365};
  const auto deadline = Steady::now() + (*timeout_ms == 0 ? forever : std::min(Ms{*timeout_ms}, forever));
  call.session.start_job(
      [=, &cache, &options, writes = call.client.writes](const std::stop_token& stop, Reply& reply) {
        constexpr Steady::duration slice = Ms{100};  // How soon the job notices that its client has gone.
        const auto spare_deadline = std::min(deadline, Steady::now() + options.fetch_timeout);
        while (!stop.stop_requested() && Steady::now() < deadline) {
          const auto slice_end = std::min(Steady::now() + slice, deadline);
          if (Steady::now() < spare_deadline &&
              !wait_for_spare_copy(cache, writes, options.region, std::min(slice_end, spare_deadline)))
            continue;
          wait_for_all(cache, writes, {.regions = wanted}, slice_end);
          if (const std::size_t reached = count(); reached >= wanted) return reply.integer(reached);
          // `wait` returns at once in a cache without peers, and if the client has not written.
          std::this_thread::sleep_until(slice_end);
        }
        reply.integer(count());
      });
}

std::string_view state_name(MemberState state) {
  constexpr std::array<std::string_view, 4> names{"alive", "suspect", "unreachable", "left"};
  return names.at(static_cast<std::size_t>(state));
}

void list_members(Call& call) {
  std::vector<Member> members = call.node.cache.members();
  std::ranges::sort(members, {}, [](const Member& member) { return std::tie(member.region, member.name); });
  Reply& reply = call.reply;
  reply.array(members.size());
  for (const Member& member : members) {
    reply.map(8);
    reply.field("name").bulk(member.name);
    reply.field("region").bulk(member.region);
    reply.field("address").bulk(member.address);
    reply.field("state").bulk(state_name(member.state));
    reply.field("self").boolean(member.self);
    reply.field("linked").boolean(member.linked);
    reply.field("round_trip_ms").integer(member.round_trip.count());
    reply.field("lag_ms");
    member.lag_known ? reply.integer(member.lag.count()) : reply.null();
  }
}

void report_staleness(Call& call) {
  const std::vector<Staleness> regions = call.node.cache.staleness();
  call.reply.array(regions.size());
  for (const Staleness& each : regions) {
    call.reply.map(3);
    call.reply.field("region").bulk(each.region);
    call.reply.field("age_ms").integer(each.age.count());
    call.reply.field("age_of_all_ms").integer(each.age_of_all.count());
  }
}

void report_health(Call& call) {
  const Health health = call.node.cache.health();
  Reply& reply = call.reply;
  reply.map(4);
  reply.field("ready").boolean(health.ready);
  reply.field("caught_up").boolean(health.caught_up);
  reply.field("warm").boolean(health.warm);
  reply.field("problems").array(health.problems.size());
  for (const Problem& problem : health.problems) {
    reply.map(2);
    reply.field("code").bulk(problem.code);
    reply.field("text").bulk(problem.text);
  }
}

/// GEOLRU.COUNT name amount window-ms
void count_in_window(Call& call) {
  const std::int64_t amount = call.integer(2);
  const Ms window{call.integer(3)};
  if (window <= Ms::zero() || window > call.node.settings.cache.max_ttl)
    throw CommandError{"ERR the window must be from 1 to " +
                       std::to_string(call.node.settings.cache.max_ttl.count()) + " ms (max_ttl)"};
  AtomicOptions options = call.node.keyspace.atomic_options();
  options.has_fetched = false;
  using Counted = std::pair<std::optional<std::int64_t>, bool>;
  call.session.reply_later<Counted>(
      [&](auto done) {
        auto report = [then = std::move(done)](std::optional<std::int64_t> sum, bool overflows) {
          then({sum, overflows});
        };
        call.node.cache.count_checked_async(call.arguments[1], amount, window, std::move(report), options);
      },
      [](Counted counted, Reply& reply) {
        const auto [sum, overflows] = counted;
        sum ? reply.integer(*sum)
            : reply.error(overflows ? sum_overflows : "TRYAGAIN the counter's decider did not answer");
      });
}

void erase_tag(Call& call) {
  if (call.arguments[1].starts_with(reserved_tag_prefix))
    throw CommandError{R"(ERR tags that begin with "geolru:db" mark the keys of a database; use FLUSHDB)"};
  call.node.keyspace.erase_tag(call.client, call.arguments[1]);
  call.reply.ok();
}

}  // namespace

std::span<const Command> cluster_commands() {
  static constexpr auto commands = std::to_array<Command>({
      {"wait", 3, wait_for_regions},
      {"geolru.why", 2, [](Call& call) { call.reply.text(to_string(call.node.cache.why(call.keys[0]))); }, 0,
       one_key},
      {"geolru.members", 1, list_members},
      {"geolru.staleness", 1, report_staleness},
      {"geolru.health", 1, report_health},
      {"geolru.count", 4, count_in_window, Command::writes},
      {"geolru.erasetag", 2, erase_tag, Command::writes},
  });
  return commands;
}

}  // namespace geolru::server
