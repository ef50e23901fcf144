// server/commands/cluster.cpp – WAIT, and the GEOLRU commands that show the cluster.
#include <algorithm>
#include <array>
#include <set>

#include "server/commands/table.hpp"
#include "server/databases.hpp"

namespace geolru::server {
namespace {

/// Returns the number of other regions that have acknowledged the write.
std::size_t regions_with(Cache& cache, WriteToken write, const std::string& own_region) {
  std::set<std::string> regions;
  for (const Member& member : cache.members())
    if (member.linked && member.region != own_region) regions.insert(member.region);
  std::size_t count = 0;
  while (count < regions.size() && cache.wait(write, count + 1, Ms::zero())) ++count;
  return count;
}

/// WAIT regions timeout
void wait_for_regions(Call& call) {
  const auto wanted = static_cast<std::size_t>(std::max<std::int64_t>(call.integer(1), 0));
  const std::optional<std::int64_t> timeout_ms = to_integer(call.arguments[2]);
  if (!timeout_ms) throw CommandError{"ERR timeout is not an integer or out of range"};
  if (*timeout_ms < 0) throw CommandError{"ERR timeout is negative"};

  Cache& cache = call.node.cache;
  const auto count = [&cache, write = call.client.last_write, &region = call.node.settings.cache.region] {
    return regions_with(cache, write, region);
  };
  const std::size_t present = count();
  if (present >= wanted || call.session.is_executing_transaction()) return call.reply.integer(present);

  using Steady = std::chrono::steady_clock;
  constexpr Ms forever = std::chrono::hours{24 * 365};
  const auto deadline = Steady::now() + (*timeout_ms == 0 ? forever : std::min(Ms{*timeout_ms}, forever));
  call.session.start_job(
      [=, &cache, write = call.client.last_write](const std::stop_token& stop, Reply& reply) {
        constexpr Steady::duration slice = Ms{100};  // How soon the job notices that its client has gone.
        while (!stop.stop_requested() && Steady::now() < deadline) {
          const auto slice_end = std::min(Steady::now() + slice, deadline);
          cache.wait(write, wanted, std::chrono::ceil<Ms>(slice_end - Steady::now()));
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
      {"geolru.erasetag", 2, erase_tag, Command::writes},
  });
  return commands;
}

}  // namespace geolru::server
