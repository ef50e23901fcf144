// demo/sim/scenarios/swarm.cpp – see swarm.hpp.
#include "demo/sim/scenarios/swarm.hpp"

#include <poll.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <format>
#include <map>
#include <sstream>
#include <stdexcept>

#include "crdt/base/units.hpp"
#include "demo/sim/scenarios/calls.hpp"
#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/drain.hpp"
#include "demo/sim/scenarios/followers.hpp"
#include "demo/sim/scenarios/freeze.hpp"
#include "demo/sim/scenarios/key_rules.hpp"
#include "demo/sim/scenarios/keys_in_use.hpp"
#include "demo/sim/scenarios/lagging_database.hpp"
#include "demo/sim/scenarios/late_joiner.hpp"
#include "demo/sim/scenarios/months.hpp"
#include "demo/sim/scenarios/outages.hpp"
#include "demo/sim/scenarios/overflow.hpp"
#include "demo/sim/scenarios/roaming.hpp"
#include "demo/sim/scenarios/room.hpp"
#include "demo/sim/scenarios/short_pause.hpp"
#include "demo/sim/scenarios/slow_link.hpp"
#include "demo/sim/scenarios/sums.hpp"
#include "demo/sim/scenarios/thaw.hpp"
#include "demo/sim/scenarios/unfit.hpp"

namespace geolru::sim {

namespace {

/// A seed that takes so much of a processor's time has stopped getting anywhere; so has one that takes so
/// long, however busy the machine is.
constexpr unsigned cpu_seconds_max = 120, seconds_max = 1'800;

/// A scripted scenario. It runs in the seeds that leave `remainder` when they are divided by `one_in`.
struct Script {
  const char* counts;
  unsigned one_in, remainder;
  CheckOutcome (*run)(const Faults&, std::ostream*);
};

template <auto Check>
CheckOutcome with_seed(const Faults& f, std::ostream* out) {
  return Check(f.seed, out);
}
/// For a scenario that returns only the hash of its transcript.
template <auto Check>
CheckOutcome as_one_check(const Faults& f, std::ostream* out) {
  return {Check(f.seed, out), 1};
}

constexpr auto scripts = std::to_array<Script>({
    {"late joiners checked", 8, 7,
     [](const Faults& f, std::ostream* out) {
       return f.nodes > 1 ? CheckOutcome{check_late_joiner(f, out), 1} : CheckOutcome{};
     }},
    {"atomic calls checked", 1, 0, with_seed<check_calls>},
    {"frozen deciders checked", 1, 0, as_one_check<check_freeze>},
    {"logouts checked on thawed nodes", 1, 0, with_seed<check_thaw>},
    {"calm fleets of followers checked", 1, 0, as_one_check<check_followers>},
    {"uses of kept keys checked in full regions", 2, 0, with_seed<check_use>},
    {"old rows checked against their erases", 1, 0, with_seed<check_database>},
    {"keys checked in regions with room", 8, 3, check_room},
    {"sessions checked after the loss of a zone", 4, 1, with_seed<check_zone_loss>},
    {"sessions checked after a long cut", 8, 6, with_seed<check_long_cut>},
    {"reads and bystanders checked under rules for keys", 2, 1, with_seed<check_rules>},
    {"erases timed on slow links", 4, 0,
     [](const Faults& f, std::ostream* out) { return check_slow_link(SlowLink::draw(f.seed), out); }},
    {"answers checked beside unfit members", 2, 1,
     [](const Faults& f, std::ostream* out) {
       return check_unfit(static_cast<Unfit>(f.seed % unfit_faults), f.seed, out);
     }},
    {"sessions of roaming users checked", 2, 0, with_seed<check_roaming>},
    {"atomic calls checked beside short pauses", 1, 0, with_seed<check_short_pauses>},
    {"sessions checked after an overflow of the reserve", 2, 1, with_seed<check_overflow>},
    {"entries checked after their first retention", 4, 2, with_seed<check_months>},
    {"additions checked in their sums", 1, 0, with_seed<check_sums>},
});

Tally tally_of(Cluster& cluster) {
  const auto e = cluster.world().total_stats();
  const auto s = cluster.world().total_store_stats();
  const auto l = cluster.world().total_load_counts();
  Tally tally{{"messages", cluster.world().network().frames_delivered()},
              {"writes", cluster.world().writes()},
              {"steps checked", cluster.checker().checks()},
              {"values sent", e.values_out},
              {"records stored", e.records_stored},
              {"records unchanged", e.records_unchanged},
              {"records stored as stubs", e.records_stubbed},
              {"records past retention", e.records_forgettable},
              {"values sent by anti-entropy", e.values_out_by_anti_entropy},
              {"catch-ups", e.catch_ups},
              {"catch-ups that went on", e.catch_ups_resumed},
              {"resyncs", e.resyncs},
              {"streams lost", e.streams_lost},
              {"closes withheld", e.closes_withheld},
              {"stamps refused", e.refused_stamps},
              {"links lost", e.links_lost},
              {"clocks found wrong", e.clock_outlier_times},
              {"clock steps followed", e.clock_steps_followed},
              {"lives begun from nothing", e.lives_from_nothing},
              {"records held back for a peer's clock", e.records_held_back},
              {"ingress failovers", e.ingress_failovers},
              {"ingress hedges", e.ingress_hedges},
              {"fetches", e.fetches},
              {"fetches that found", e.fetches_found},
              {"requests to another region", e.remote_fetches},
              {"rights to load given", e.rights_given},
              {"waits for another's load", e.rights_waited},
              {"rights and waits that timed out", e.rights_timed_out},
              {"values handed over", e.entries_handed_over},
              {"pieces of large values", e.chunks_in},
              {"large values that came", e.large_values_in},
              {"lives begun", e.lives},
              {"entries restored", e.entries_restored},
              {"restarts that served restored values", cluster.restores().confirmations()},
              {"audits", e.audits},
              {"audited parts that differed twice", e.audit_parts_unequal},
              {"slots lost and found by audits", e.audit_repairs},
              {"writes of the dead found by audits", e.audit_orphans},
              {"evictions", s.evictions},
              {"values turned away", s.turned_away},
              {"shards walked", s.shards_walked},
              {"values too large", s.too_large},
              {"expirations", s.expirations},
              {"stubs dropped (floors raised)", s.stubs_dropped},
              {"forgotten keys checked on members that call them absent", cluster.absences().checks()},
              {"loads stored", cluster.loads().stored()},
              {"loads stored that hid a later write for a while", cluster.loads().hid()},
              {"loads refused", cluster.users().loads_refused()},
              {"tags erased", cluster.users().tag_erases()},
              {"loaders run", l.loads},
              {"loads shared", l.loads_shared},
              {"loads in batches", cluster.load_users().batches()},
              {"loads given up", cluster.load_users().given_up()},
              {"refreshes", l.loads_refreshing},
              {"verifications", l.verifications},
              {"verifications that erased", l.verify_mismatches},
              {"remembered empty results returned", cluster.load_users().empty_results()},
              {"stale values returned by failed loads", l.stale_served},
              {"writes lost with their node", cluster.checker().history().lost()}};
  for (const auto& row : cluster.nemesis().tally()) tally.push_back(row);
  tally.emplace_back("followers", cluster.world().size_with_followers() - cluster.world().size());
  tally.emplace_back("calls on followers", cluster.follower_users().calls());
  tally.emplace_back("hedges", e.hedges);
  tally.emplace_back("late neighbours passed", e.late_neighbours_passed);
  tally.emplace_back("records made by repetitions", cluster.follower_writes().repetitions());
  tally.emplace_back("listed writes found on the next member", cluster.repetitions().found());
  tally.emplace_back("listed values found on the next member", cluster.repetitions().values_found());
  tally.emplace_back("writes lost from followers' lists", e.follower_writes_lost);
  tally.emplace_back("bystanders", cluster.bystanders().watched());
  tally.emplace_back("confirmed sets of members that none had heard of", cluster.bystanders().unheard_of());
  tally.emplace_back("bystanders with a holder", cluster.bystanders().held());
  for (std::size_t i = 0; i < Bystanders::fates; ++i)
    tally.emplace_back(Bystanders::name(i), cluster.bystanders().counts()[i]);
  for (const auto& row : cluster.checked()) tally.push_back(row);
  tally.emplace_back("rejected frames", e.rejected_frames);
  tally.emplace_back("refused handshakes", e.refused_handshakes);
  return tally;
}

/// How long a healed cluster may take, by how slow its links and how wrong its clocks were.
Us agreement_timeout(const Faults& f) {
  // A connection carries one buffer per delay, and no more than its bandwidth.
  std::size_t bytes_per_s = f.buffer_bytes * 1'000'000 / static_cast<std::size_t>(f.way().count());
  if (f.bytes_per_s != 0) bytes_per_s = std::min(bytes_per_s, f.bytes_per_s);
  // Frames that the windows still hold go first, and may end in catching up from the start.
  const std::size_t value = f.large_values != 0 ? Faults::large_value_bytes : f.value_bytes_max;
  const std::size_t everything = std::size_t{f.keys} * (value + 100) * f.nodes;
  const std::size_t bytes = 2 * crdt::limits::link_window_bytes + everything;
  // A node's wall time is slow to follow a system clock that was corrected.
  return 60s + Us{f.max_drift} * 10 + Us{f.jump_max} * 2 + Us{f.gossip_interval} * 6 +
         Us{static_cast<std::int64_t>(bytes * 1'000'000 / bytes_per_s)};
}

std::string pack(const Outcome& outcome) {
  std::ostringstream text;
  text << outcome.ok << ' ' << outcome.transcript << ' ' << outcome.tally.size() << '\n';
  for (const auto& [name, times] : outcome.tally) text << times << ' ' << name << '\n';
  text << outcome.problem;
  return std::move(text).str();
}

Outcome unpack(std::uint64_t seed, const std::string& packed, int status) {
  Outcome outcome;
  outcome.seed = seed;
  std::istringstream text{packed};
  std::size_t rows = 0;
  if (WIFSIGNALED(status) || !(text >> outcome.ok >> outcome.transcript >> rows)) {
    const int ended_by = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    outcome.problem = ended_by == SIGALRM || ended_by == SIGXCPU
                          ? std::format("hangs: no end after {} s of a processor", cpu_seconds_max)
                          : "crashed" + (ended_by != 0 ? " by signal " + std::to_string(ended_by) : "");
    outcome.problem += "\n  replay: geolru-sim --seed " + std::to_string(seed);
    return outcome;
  }
  for (std::size_t i = 0; i < rows; ++i) {
    std::uint64_t times = 0;
    std::string name;
    text >> times;
    text.get();
    std::getline(text, name);
    outcome.tally.emplace_back(name, times);
  }
  if (rows == 0) text.get();
  outcome.problem.assign(std::istreambuf_iterator<char>{text}, {});
  return outcome;
}

struct Child {
  std::uint64_t seed = 0;
  pid_t pid = 0;
  int pipe = -1;
  std::string output;
};

Child spawn(const Faults& faults, const SeedOptions& options) {
  int ends[2];
  if (pipe(ends) != 0) throw std::runtime_error("cannot make a pipe");
  const pid_t pid = fork();
  if (pid < 0) throw std::runtime_error("cannot fork");
  if (pid == 0) {
    close(ends[0]);
    const rlimit cpu{cpu_seconds_max, cpu_seconds_max + 1};  // The first is told by a signal of its own.
    setrlimit(RLIMIT_CPU, &cpu);
    alarm(seconds_max);
    const std::string packed = pack(run(faults, options));
    std::size_t at = 0;
    while (at < packed.size()) {
      const ssize_t n = write(ends[1], packed.data() + at, packed.size() - at);
      if (n <= 0) break;
      at += static_cast<std::size_t>(n);
    }
    _exit(0);
  }
  close(ends[1]);
  return {faults.seed, pid, ends[0], {}};
}

/// Reads more of the child's output. Returns the result of read(), which is 0 at the end.
ssize_t read_from(Child& child) {
  char buffer[4096];
  const ssize_t n = read(child.pipe, buffer, sizeof buffer);
  if (n > 0) child.output.append(buffer, static_cast<std::size_t>(n));
  return n;
}

Outcome reap(const Child& child) {
  int status = 0;
  waitpid(child.pid, &status, 0);
  close(child.pipe);
  return unpack(child.seed, child.output, status);
}

/// The kind of a failure: the invariant that does not hold, or how the process ended.
std::string kind_of(const Outcome& outcome) {
  const std::string line = outcome.problem.substr(0, outcome.problem.find('\n'));
  return line.substr(0, line.find(':'));
}

std::vector<gossip::EngineStats> stats_by_node(World& world) {
  std::vector<gossip::EngineStats> stats(world.size());
  for (const NodeId node : world.members_up()) stats[node] = world.engine(node).stats();
  return stats;
}

/// A cluster that does not come to rest has one excuse. A node judges its clock by the peers that it is
/// linked with, and by round trips. Both vary, so a wall time that is far enough from some others can be an
/// outlier on and off.
void check_only_outliers_flap(Cluster& cluster, const std::vector<gossip::EngineStats>& before) {
  Checker& checker = cluster.checker();
  World& world = cluster.world();
  bool does_any_flap = false;
  for (const NodeId node : world.members_up()) {
    const gossip::EngineStats stats = world.engine(node).stats();
    if (stats.lives_from_nothing != before[node].lives_from_nothing)
      checker.fail("Agreement", node, "it still begins from nothing, long after the faults");
    if (stats.clock_outlier_times != before[node].clock_outlier_times) {
      does_any_flap = true;
      if (!checker.may_be_outvoted(node))
        checker.fail("Agreement", node, "it keeps falling silent, though no two clocks can outvote it");
    } else if (world.engine(node).gauges().clock_is_wrong && !checker.is_outvoted(node)) {
      checker.fail("Agreement", node, "it stays silent, though the other clocks do not outvote it");
    }
  }
  if (!does_any_flap) checker.fail("Agreement", 0, "some node was silent for no reason until just now");
}

/// Checks that a healed cluster agrees, falls quiet and repairs lost slots. A node follows a corrected clock
/// only after a delay, so it may empty itself or leave quarantine long after all nodes agreed. The checks are
/// then repeated. Returns false if all nodes agree, but one keeps entering and leaving quarantine.
bool settle(Cluster& cluster, Us quiet_for) {
  constexpr unsigned rounds_max = 32;
  const Faults& faults = cluster.faults();
  World& world = cluster.world();
  const auto upsets = [&] {
    const gossip::EngineStats stats = world.total_stats();
    return stats.lives_from_nothing + stats.clock_outlier_times;
  };
  std::vector<gossip::EngineStats> halfway;
  bool is_at_rest = false;
  for (unsigned round = 0; round < rounds_max && !is_at_rest; ++round) {
    if (round == rounds_max / 2) halfway = stats_by_node(world);
    const std::uint64_t upsets_before = upsets();
    if (!cluster.agrees_within(agreement_timeout(faults)))
      cluster.checker().fail("Agreement", 0, "still no agreement: " + cluster.disagreement());
    const std::vector<NodeId> quarantined = cluster.quarantined();
    cluster.falls_quiet_for(std::max(quiet_for, Us{faults.gossip_interval} * 6));
    cluster.loses_and_repairs(faults.slots_lost);
    const bool is_excused = quarantined.empty() || cluster.checker().is_any_outvoted();
    is_at_rest = upsets() == upsets_before && cluster.quarantined() == quarantined && is_excused;
  }
  if (!is_at_rest) check_only_outliers_flap(cluster, halfway);
  // Audits may have found a write of a dead member only now, and it is on its way to all.
  if (cluster.checker().disagreement() && !cluster.agrees_within(agreement_timeout(faults)))
    cluster.checker().fail("Agreement", 0, "lost again: " + cluster.disagreement());
  return is_at_rest;
}

}  // namespace

Outcome run(const Faults& faults, const SeedOptions& options) {
  Outcome outcome;
  outcome.seed = faults.seed;
  Cluster cluster{faults, options.transcript};
  if (options.recorder) options.recorder->watch(cluster.world());
  bool keeps_flapping = false;
  std::array<CheckOutcome, scripts.size()> scripted;
  try {
    cluster.run_for(faults.active_for);
    cluster.heal();
    cluster.settles_followers_within(agreement_timeout(faults));
    keeps_flapping = !settle(cluster, options.quiet_for);
    cluster.bystanders().check_end();
    cluster.ends_calls_within(Us{faults.load_max} + 5s);
    if (!keeps_flapping) cluster.writes_in_real_time();
    if (!keeps_flapping) cluster.loads_in_stampedes();
    if (!keeps_flapping && faults.drains != 0) check_drain(cluster, agreement_timeout(faults));
    cluster.resyncs_beside_erasures();
    cluster.writes_with_clocks_apart();
    cluster.loads_between_clocks();
    for (std::size_t i = 0; i < scripts.size(); ++i) {
      const bool is_chosen = faults.seed % scripts[i].one_in == scripts[i].remainder;
      if (faults.scripts >= (is_chosen ? Faults::Scripts::by_seed : Faults::Scripts::all))
        scripted[i] = scripts[i].run(faults, options.transcript);
    }
    outcome.ok = true;
  } catch (const Violation& violation) {
    outcome.problem = violation.what();
  }
  outcome.transcript = cluster.transcript_hash();
  outcome.tally = tally_of(cluster);
  for (std::size_t i = 0; i < scripts.size(); ++i) {
    outcome.transcript ^= scripted[i].transcript;
    outcome.tally.emplace_back(scripts[i].counts, scripted[i].checked);
  }
  outcome.tally.emplace_back(kept_flapping, keeps_flapping);
  return outcome;
}

Outcome run_apart(const Faults& faults, const SeedOptions& options) {
  Child child = spawn(faults, options);
  while (read_from(child) > 0) continue;
  return reap(child);
}

Faults shrink(const Faults& faults, const SeedOptions& options,
              const std::function<void(const Faults&, const Outcome&)>& tried) {
  const Outcome first = run_apart(faults, options);
  tried(faults, first);
  if (first.ok) return faults;
  Faults smallest = faults;
  const auto still_fails = [&](const Knob& knob, std::int64_t value) {
    Faults smaller = smallest;
    knob.set(smaller, value);
    const Outcome outcome = run_apart(smaller, options);
    tried(smaller, outcome);
    if (outcome.ok || kind_of(outcome) != kind_of(first)) return false;
    smallest = smaller;
    return true;
  };
  // The least at once, or else by halves; again, as long as anything gave way.
  for (bool gave_way = true; gave_way;) {
    gave_way = false;
    for (const Knob& knob : knobs()) {
      const std::int64_t before = knob.get(smallest);
      if (before <= knob.least) continue;
      if (!still_fails(knob, knob.least)) {
        for (std::int64_t step = (before - knob.least) / 2; step > before / 16; step /= 2) {
          while (knob.get(smallest) - step > knob.least && still_fails(knob, knob.get(smallest) - step)) {
          }
        }
      }
      gave_way = gave_way || knob.get(smallest) < before;
    }
  }
  return smallest;
}

void run_swarm(std::uint64_t first, std::uint64_t last, unsigned jobs, const SeedOptions& options,
               const std::function<void(const Outcome&)>& done) {
  std::map<int, Child> children;  // By pipe.
  std::uint64_t next = first;
  while (next <= last || !children.empty()) {
    while (next <= last && children.size() < jobs) {
      const Child child = spawn(options.draw(next++), options);
      children.emplace(child.pipe, child);
    }
    std::vector<pollfd> polls;
    polls.reserve(children.size());
    for (const auto& [fd, child] : children) polls.push_back({fd, POLLIN, 0});
    poll(polls.data(), polls.size(), -1);
    for (const pollfd& polled : polls) {
      if (polled.revents == 0 || read_from(children.at(polled.fd)) != 0) continue;
      done(reap(children.at(polled.fd)));
      children.erase(polled.fd);
    }
  }
}

void add(Tally& sum, const Tally& more) {
  if (sum.empty()) {
    sum = more;
    return;
  }
  for (std::size_t i = 0; i < sum.size() && i < more.size(); ++i) sum[i].second += more[i].second;
}

std::pair<std::uint64_t, std::uint64_t> parse_seeds(const std::string& text) {
  const auto number = [](std::string_view part) { return text::parse_count(part, "seed (of A..B or A)"); };
  const auto dots = text.find("..");
  if (dots == std::string::npos) return {number(text), number(text)};
  const std::string_view view = text;
  return {number(view.substr(0, dots)), number(view.substr(dots + 2))};
}

}  // namespace geolru::sim
