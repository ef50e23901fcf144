// server/commands/cluster.cpp – WAIT, and the GEOLRU commands that concern the whole cluster.
#include <algorithm>
#include <array>
#include <charconv>
#include <set>

#include "server/base/databases.hpp"
#include "server/commands/numbers.hpp"
#include "server/commands/table.hpp"
#include "server/ops/status.hpp"

namespace geolru::server {
namespace {

using Steady = std::chrono::steady_clock;

/// Returns the first of `writes` that lacks the acknowledgements in `wanted`, if there is one.
std::optional<WriteToken> first_lacking(Cache& cache, const WriteSet& writes, WaitFor wanted) {
  for (const WriteToken write : writes.tokens())
    if (!cache.wait(write, wanted, Ms::zero())) return write;
  return std::nullopt;
}

/// Returns the number of other regions that have acknowledged the writes.
std::size_t regions_with(Cache& cache, const WriteSet& writes, const std::string& own_region) {
  std::set<std::string> regions;
  for (const Member& member : cache.members())
    if (member.linked && member.region != own_region) regions.insert(member.region);
  std::size_t count = 0;
  while (count < regions.size() && !first_lacking(cache, writes, {.regions = count + 1})) ++count;
  return count;
}

/// A running WAIT command. Each call of `step` waits for one write's acknowledgements, or else replies.
struct RegionWait {
  /// Maximum duration of one step, so that the wait ends soon after its client disconnects.
  static constexpr Ms step_max{1'000};

  Services& server;
  Caller& caller;
  std::size_t regions = 0;
  Steady::time_point deadline, spare_deadline;

  /// Returns one of the client's writes that no neighbour has acknowledged. Returns nullopt if there is none,
  /// if no neighbour is linked, or after `spare_deadline`. WAIT needs a neighbour's copy to survive this
  /// node's crash: a remote region that is out of memory may acknowledge a write and drop its value.
  [[nodiscard]] std::optional<WriteToken> write_without_spare() const {
    const auto is_neighbour = [&](const Member& member) {
      return member.linked && !member.self && member.region == server.settings.cache.region;
    };
    if (Steady::now() >= spare_deadline || std::ranges::none_of(server.cache.members(), is_neighbour))
      return std::nullopt;
    return first_lacking(server.cache, caller.client.writes, {.neighbours = 1});
  }

  void step(Reply& reply, unsigned hasty_steps = 0) const {
    // A step is hasty if its wait takes less than half of `step_max`. The limit on consecutive hasty steps
    // prevents a busy loop, because a closed or overloaded cache ends every wait at once.
    constexpr unsigned hasty_steps_max = 200;
    const WriteSet& writes = caller.client.writes;
    const std::optional<WriteToken> unsafe = write_without_spare();
    const std::size_t reached = regions_with(server.cache, writes, server.settings.cache.region);
    const Steady::time_point now = Steady::now();
    if (now >= deadline || caller.has_input_ended() || (reached >= regions && !unsafe) ||
        hasty_steps == hasty_steps_max)
      return reply.integer(reached);
    const WaitFor wanted = unsafe ? WaitFor{.neighbours = 1} : WaitFor{.regions = regions};
    const WriteToken write =
        unsafe ? *unsafe : first_lacking(server.cache, writes, wanted).value_or(WriteToken{});
    const Ms timeout = std::min(std::chrono::ceil<Ms>((unsafe ? spare_deadline : deadline) - now), step_max);
    caller.reply_later<bool>(
        [&](auto done) { server.cache.wait_async(write, wanted, timeout, std::move(done)); },
        [*this, now, hasty_steps](bool, Reply& late) {
          step(late, Steady::now() - now < step_max / 2 ? hasty_steps + 1 : 0);
        },
        true);
  }
};

/// WAIT regions timeout
void wait_for_regions(Call& call) {
  const auto wanted = static_cast<std::size_t>(std::max<std::int64_t>(call.integer(1), 0));
  const Ms given{checked_integer(call.arguments[2], "ERR timeout is not an integer or out of range")};
  if (given < Ms::zero()) throw CommandError{"ERR timeout is negative"};

  call.client.has_waited = true;
  constexpr Ms forever = std::chrono::hours{24 * 365};
  Ms timeout = given == Ms::zero() ? forever : std::min(given, forever);
  if (wanted == 0 || call.caller.is_executing_transaction()) timeout = Ms::zero();
  const Steady::time_point now = Steady::now();
  const Ms spare_timeout = std::min(timeout, call.server.settings.cache.fetch_timeout);
  RegionWait{call.server, call.caller, wanted, now + timeout, now + spare_timeout}.step(call.reply);
}

/// Only this command has the workers' URL, because the HTTP port has no password.
void report_status(Call& call) {
  const Options& options = call.server.settings.cache;
  const std::optional<std::string> url = worker_url(call.server.cache, options);
  call.reply.text(status_text(call.server.cache, options, call.server.metrics) +
                  (url ? "\nWorkers use " + *url + '\n' : ""));
}

void list_members(Call& call) {
  std::vector<Member> members = call.server.cache.members();
  std::ranges::sort(members, {}, [](const Member& member) { return std::tie(member.region, member.name); });
  Reply& reply = call.reply;
  reply.array(members.size());
  for (const Member& member : members) {
    reply.map(9);
    reply.field("name").bulk(member.name);
    reply.field("region").bulk(member.region);
    reply.field("address").bulk(member.address);
    reply.field("state").bulk(state_name(member.state));
    reply.field("self").boolean(member.self);
    reply.field("linked").boolean(member.linked);
    reply.field("round_trip_ms").integer(member.round_trip.count());
    reply.field("lag_ms");
    member.lag_known ? reply.integer(member.lag.count()) : reply.null();
    reply.field("zone").bulk(member.zone);
  }
}

void report_staleness(Call& call) {
  const std::vector<Staleness> regions = call.server.cache.staleness();
  call.reply.array(regions.size());
  for (const Staleness& each : regions) {
    call.reply.map(3);
    call.reply.field("region").bulk(each.region);
    call.reply.field("age_ms").integer(each.age.count());
    call.reply.field("age_of_all_ms").integer(each.age_of_all.count());
  }
}

void report_health(Call& call) {
  const Health health = call.server.cache.health();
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

void report_usage(Call& call) {
  const Usage usage = call.server.cache.usage();
  Reply& reply = call.reply;
  const auto add_number = [&](std::string_view name, double number) {
    std::array<char, 32> digits{};
    const auto written = std::to_chars(digits.begin(), digits.end(), number, std::chars_format::fixed, 2);
    reply.field(name).real({digits.begin(), written.ptr});
  };
  reply.map(3);
  reply.field("kinds").array(usage.kinds.size());
  for (const Usage::Kind& kind : usage.kinds) {
    reply.map(4);
    reply.field("name").bulk(kind.name);
    add_number("reads_per_second", kind.reads_per_second);
    add_number("writes_per_second", kind.writes_per_second);
    add_number("hit_ratio", kind.hit_ratio);
  }
  reply.field("hot_keys").array(usage.hot_keys.size());
  for (const Usage::Key& key : usage.hot_keys) {
    reply.map(4);
    reply.field("key").bulk(client_key(key.key));
    reply.field("database").integer(database_of(key.key));
    add_number("reads_per_second", key.reads_per_second);
    add_number("writes_per_second", key.writes_per_second);
  }
  reply.field("prefixes").array(usage.prefixes.size());
  for (const auto& [list, prefix, matches] : usage.prefixes) {
    reply.map(4);
    reply.field("list").bulk(list);
    reply.field("prefix").bulk(client_key(prefix));
    reply.field("database").integer(database_of(prefix));
    reply.field("matches").integer(matches);
  }
}

/// GEOLRU.COUNT name amount window-ms
void count_in_window(Call& call) {
  const std::int64_t amount = call.integer(2);
  const Ms window{call.integer(3)};
  const Ms longest = std::min(call.server.settings.cache.max_ttl, exact_ttl_max);
  if (window <= Ms::zero() || window > longest)
    throw CommandError{"ERR the window must be from 1 to " + std::to_string(longest.count()) +
                       " ms (max_ttl, or 49 days)"};
  AtomicOptions options = call.server.keyspace.atomic_options();
  options.has_fetched = false;
  using Counted = std::pair<std::optional<std::int64_t>, Decided>;
  call.caller.reply_later<Counted>(
      [&](auto done) {
        auto report = [then = std::move(done)](std::optional<std::int64_t> sum, const Decided& decided) {
          then({sum, decided});
        };
        call.server.cache.count_checked_async(call.arguments[1], amount, window, std::move(report), options);
      },
      [&keyspace = call.server.keyspace, &client = call.client](const Counted& counted, Reply& reply) {
        const auto& [sum, decided] = counted;
        // The reply need not wait for neighbours to apply the write: they read the counter from its decider.
        if (decided.token != WriteToken{}) keyspace.note_token(client, decided.token, true);
        const bool overflows = decided.outcome == Decided::Outcome::declined;
        sum ? reply.integer(*sum)
            : reply.error(overflows ? sum_overflows : "TRYAGAIN the counter's decider did not answer");
      });
}

void erase_tag(Call& call) {
  if (call.arguments[1].starts_with(reserved_tag_prefix))
    throw CommandError{R"(ERR tags that begin with "geolru:db" mark the keys of a database; use FLUSHDB)"};
  call.server.keyspace.erase_tag(call.client, call.arguments[1]);
  call.reply.ok();
}

}  // namespace

std::vector<Command> cluster_commands() {
  return {
      {"wait", 3, wait_for_regions},
      {"geolru.why", 2, [](Call& call) { call.reply.text(to_string(call.server.cache.why(call.keys[0]))); },
       0, one_key},
      {"geolru.status", 1, report_status},
      {"geolru.members", 1, list_members},
      {"geolru.staleness", 1, report_staleness},
      {"geolru.health", 1, report_health},
      {"geolru.usage", 1, report_usage},
      {"geolru.count", 4, count_in_window, Command::writes},
      {"geolru.erasetag", 2, erase_tag, Command::writes},
  };
}

}  // namespace geolru::server
