// demo/sim/scenarios/plan.cpp – see plan.hpp.
#include "demo/sim/scenarios/plan.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <format>
#include <map>
#include <stdexcept>
#include <utility>

#include "crdt/base/units.hpp"
#include "demo/sim/checkers/checker.hpp"
#include "demo/sim/scenarios/meter.hpp"
#include "demo/sim/users/served_writes.hpp"
#include "demo/sim/world/regions.hpp"
#include "demo/sim/world/round_trips.hpp"
#include "demo/sim/world/transcript.hpp"
#include "lib/config/setup.hpp"

namespace geolru::sim {

namespace {

std::pair<std::string, std::string> split(const std::string& text, const char* at, const char* shape) {
  const auto place = text.rfind(at);
  if (place == std::string::npos || place == 0) {
    throw std::invalid_argument("'" + text + "' is not of the form " + shape);
  }
  return {text.substr(0, place), text.substr(place + std::string_view{at}.size())};
}

/// "NAME:FROM..TO" of a fault.
PlannedSpan parse_span(const std::string& text, const char* shape, const char* fault) {
  const auto [name, times] = split(text, ":", shape);
  const auto [from, to] = split(times, "..", shape);
  PlannedSpan span{name, parse_time(from), parse_time(to)};
  if (span.to <= span.from)
    throw std::invalid_argument("'" + text + "': the " + fault + " ends before it begins");
  return span;
}

}  // namespace

Us parse_time(const std::string& text) { return text::parse_duration(text, std::chrono::seconds{1}); }

Us trace_time(const Plan& plan) {
  const Trace& trace = *plan.load.trace;
  const auto requests = static_cast<double>(trace.requests.size());
  double gap = plan.load.spacing(plan.regions.size() * plan.nodes_per_region), last = gap * (requests - 1);
  if (trace.timed) {
    const Us recorded = trace.requests.back().at;
    last = static_cast<double>(recorded.count()) / plan.load.trace_speed;
    gap = last / std::max(requests - 1, 1.0);
  }
  return Us{std::max<std::int64_t>(1, std::llround(last + gap))};
}

PlannedSpan parse_cut(const std::string& text) {
  return parse_span(text, "REGION:FROM..TO, as in eu-west:30s..60s", "cut");
}

PlannedSpan parse_pause(const std::string& text) {
  return parse_span(text, "NODE:FROM..TO, as in eu-west-1:30s..35s", "pause");
}

PlannedStop parse_stop(const std::string& text) {
  const auto [node, at] = split(text, ":", "NODE:AT, as in eu-west-1:45s");
  return {node, parse_time(at)};
}

namespace {

/// Returns the sample's share of a limit. Zero stays zero, which means no limit.
std::size_t sampled(std::size_t limit, const Plan& plan) {
  if (limit == 0 || plan.load.sample >= 1) return limit;
  return std::max<std::size_t>(
      1, static_cast<std::size_t>(std::round(static_cast<double>(limit) * plan.load.sample)));
}

WorldOptions world_options(const Plan& plan) {
  WorldOptions options;
  options.seed = plan.seed;
  options.regions = plan.regions;
  options.copies = plan.fetches ? plan.copies : 0;
  options.network.one_way = plan.one_way.empty() ? one_way_delays(plan.regions) : plan.one_way;
  options.network.jitter_per_mille = plan.jitter_per_mille;
  options.network.bytes_per_s = sampled(plan.bytes_per_s, plan);
  options.fetches = plan.fetches;
  options.reach = plan.reach;
  return options;
}

/// Returns how many keys there are for each one that is checked. The checker's history takes about half a kilobyte
/// for a write, so a run of more than a million requests gets a sample.
std::uint64_t sampling_of(const Plan& plan) {
  constexpr double checked_whole_max = 1e6, sampled_max = 2e5;
  const double time = static_cast<double>((plan.warm_up + plan.duration).count());
  double requests = time / plan.load.spacing(plan.regions.size() * plan.nodes_per_region);
  if (plan.load.trace) {
    const double rounds = time / static_cast<double>(trace_time(plan).count());
    requests = static_cast<double>(plan.load.trace->requests.size()) * plan.load.sample *
               (plan.load.repeats_trace ? rounds : std::min(rounds, 1.0));
  }
  return requests <= checked_whole_max ? 1
                                       : std::bit_ceil(static_cast<std::uint64_t>(requests / sampled_max));
}

/// Returns the size of the largest value that a follower sends or gets, or 0 if it is no larger than a chunk.
std::size_t unchunked_bytes_of(const Plan& plan) {
  const Trace* const trace = plan.load.trace;
  const std::size_t largest = trace == nullptr ? plan.load.value_bytes
                              : trace->has_sizes
                                  ? std::ranges::max(trace->requests, {}, &Request::bytes).bytes
                                  : plan.load.unsized_bytes;
  return plan.followers_per_region != 0 && largest > crdt::limits::whole_value_bytes_max ? largest : 0;
}

/// A planned run while it runs.
class Run {
 public:
  Run(const Plan& plan, std::ostream* transcript, Recorder* recorder)
      : plan_{plan},
        world_{world_options(plan)},
        served_writes_{world_},
        checker_{world_,
                 {.seed = plan.seed,
                  .replay = "the same command",
                  .everything_every = 5s,
                  .invariants_every = 5s * sampling_of(plan),
                  .one_key_of = sampling_of(plan),
                  .unchunked_bytes = unchunked_bytes_of(plan)}},
        transcript_{world_, transcript},
        meter_{world_} {
    for (unsigned i = 0; i < plan.nodes_per_region; ++i) {
      for (std::size_t r = 0; r < plan.regions.size(); ++r) add_node(r, i);
    }
    for (unsigned i = 0; i < plan.followers_per_region; ++i) {
      for (std::size_t r = 0; r < plan.regions.size(); ++r) add_follower(r, i);
    }
    if (recorder) recorder->watch(world_);
    for (NodeId node = 0; node < world_.size_with_followers(); ++node) world_.start(node);
    for (const PlannedSpan& cut : plan.cuts) schedule_cut(cut);
    for (const PlannedStop& stop : plan.crashes) schedule_crash(stop);
    for (const PlannedStop& stop : plan.restarts) schedule_restart(stop);
    for (const PlannedSpan& pause : plan.pauses) schedule_pause(pause);
  }

  Report operator()(const std::function<void(double)>& progress) {
    constexpr int samples = 100;
    CacheLoad load{world_, plan_.load, plan_.seed,
                   std::max<Us>((plan_.warm_up + plan_.duration) / samples, 1ms)};
    Report report;
    try {
      // Membership first: what is written into an empty world would be measured as a catch-up.
      meter_.bad_times(true);
      world_.events().run_until(start_up_time);
      meter_.bad_times(false);
      began_ = world_.now();
      world_.events().after(plan_.warm_up, [this, &load] { begin_counting(load); });
      load.run();
      sample();
      for (int part = 1; part <= 100; ++part) {
        world_.events().run_until(began_ + (plan_.warm_up + plan_.duration) * part / 100);
        progress(part / 100.0);
      }
      load.stop();
      settle(report);
    } catch (const Violation& violation) {
      report.violation = violation.what();
    }
    summarise(report, load);
    return report;
  }

 private:
  void add_node(std::size_t region, unsigned i) {
    NodeSpec spec;
    spec.region = plan_.regions[region];
    spec.name = spec.region + '-' + std::to_string(i + 1);
    spec.address = "10.0." + std::to_string(region) + '.' + std::to_string(i + 1) + ":7400";
    spec.seeds = {"all:7400"};
    spec.store.capacity_bytes = sampled(plan_.capacity_bytes[i % plan_.capacity_bytes.size()], plan_);
    spec.store.capacity_entries = sampled(plan_.capacity_entries[i % plan_.capacity_entries.size()], plan_);
    spec.store.reserve_bytes = reserve_for({}, spec.store.capacity_bytes);
    spec.store.max_ttl = plan_.max_ttl;
    if (const std::size_t least = crdt::Store::capacity_min(spec.store);
        plan_.load.sample < 1 && spec.store.capacity_bytes < least) {
      throw std::invalid_argument(std::format(
          "--sample leaves a member {} bytes, but a store needs {}; raise the share or the capacity",
          spec.store.capacity_bytes, least));
    }
    spec.serves_followers = plan_.followers_per_region != 0;
    world_.add(std::move(spec));
  }

  /// The followers are spread evenly over their region's members. Each has the library's default of an eighth of
  /// its member's capacity.
  void add_follower(std::size_t region, unsigned i) {
    const auto member = [&](unsigned number) -> const NodeSpec& {
      return world_.spec(number % plan_.nodes_per_region * plan_.regions.size() + region);
    };
    NodeSpec spec{.name = plan_.regions[region] + "-f" + std::to_string(i + 1),
                  .region = plan_.regions[region],
                  .address = "10." + std::to_string(1 + i / 250) + '.' + std::to_string(region) + '.' +
                             std::to_string(i % 250 + 1) + ":1",
                  .dialable = false,
                  .store = member(i).store,
                  .follows = true,
                  .preferred_member = member(i).address};
    for (unsigned number = 0; number < plan_.nodes_per_region; ++number)
      spec.seeds.push_back(member(number).address);
    spec.store.capacity_bytes =
        std::max(spec.store.capacity_bytes / 8, crdt::Store::capacity_min(spec.store));
    world_.add(std::move(spec));
  }

  [[nodiscard]] NodeId node(const std::string& name) const {
    std::string all;
    for (NodeId id = 0; id < world_.size(); ++id) {
      if (is_same_name(world_.name(id), name)) return id;
      all += ' ' + world_.name(id);
    }
    throw std::invalid_argument("no node '" + name + "'; there are" + all);
  }

  void schedule_cut(const PlannedSpan& cut) {
    const auto& names = plan_.regions;
    const auto it =
        std::ranges::find_if(names, [&](const auto& name) { return is_same_name(name, cut.name); });
    if (it == names.end()) throw std::invalid_argument("no region '" + cut.name + "' in this run");
    const auto region = static_cast<std::size_t>(it - names.begin());
    world_.events().at(start_up_time + cut.from, [this, region] {
      begin_fault("cut off " + plan_.regions[region]);
      world_.cut_off(region);
    });
    world_.events().at(start_up_time + cut.to, [this, region] {
      world_.reconnect(region);
      end_fault("heal " + plan_.regions[region]);
    });
  }

  void schedule_pause(const PlannedSpan& pause) {
    const NodeId id = node(pause.name);
    world_.events().at(start_up_time + pause.from, [this, id, until = start_up_time + pause.to] {
      begin_fault("pause " + world_.name(id));
      world_.pause(id, until);
    });
    world_.events().at(start_up_time + pause.to, [this, id] { end_fault(world_.name(id) + " goes on"); });
  }

  void schedule_crash(const PlannedStop& stop) {
    world_.events().at(start_up_time + stop.at, [this, id = node(stop.node)] {
      if (!world_.up(id)) return;
      begin_fault("crash " + world_.name(id));
      world_.crash(id);
      // Only a node that comes back ends these bad times; one that stays away is the new normal.
      const bool comes_back =
          std::any_of(plan_.restarts.begin(), plan_.restarts.end(),
                      [&](const PlannedStop& s) { return is_same_name(s.node, world_.name(id)); });
      if (!comes_back) end_fault(world_.name(id) + " stays away");
    });
  }

  void schedule_restart(const PlannedStop& stop) {
    world_.events().at(start_up_time + stop.at, [this, id = node(stop.node)] {
      if (world_.up(id)) return;
      world_.start(id);
      end_fault("restart " + world_.name(id));
    });
  }

  void begin_fault(const std::string& what) {
    world_.happened(what);
    ++faults_;
    meter_.bad_times(true);
  }
  void end_fault(const std::string& what) {
    world_.happened(what);
    if (--faults_ > 0) return;
    meter_.healed();
    // Writes that the catch-up brings were delayed by the fault too.
    world_.events().after(5s, [this] {
      if (faults_ == 0) meter_.bad_times(false);
    });
  }

  void begin_counting(CacheLoad& load) {
    load.begin_counting();
    meter_.begin_counting();
    before_ = totals();
  }

  /// Counters, all since the world began.
  struct Totals {
    std::map<std::pair<NodeId, NodeId>, Network::Traffic> traffic;
    StoreCounters stores;
    std::uint64_t values_by_anti_entropy = 0;
  };
  [[nodiscard]] Totals totals() {
    return {.traffic = world_.network().traffic(),
            .stores = world_.total_store_stats(),
            .values_by_anti_entropy = world_.total_stats().values_out_by_anti_entropy};
  }

  void sample() {
    meter_.sample();
    if (world_.now() < began_ + plan_.warm_up + plan_.duration)
      world_.events().after(100ms, [this] { sample(); });
  }

  void settle(Report& report) {
    const Us stopped = world_.now();
    world_.await(60s, 10ms, [this] { return !checker_.disagreement(); });
    report.agreed_after = world_.now() - stopped;
    const auto reasons = checker_.disagreements(1'000);
    report.agreed = reasons.empty();
    report.disagreements = reasons.size();
    if (!reasons.empty()) report.first_disagreement = reasons.front();
  }

  void summarise(Report& report, const CacheLoad& load) {
    report.seed = plan_.seed;
    if (plan_.load.trace) report.trace = TraceSummary::of(*plan_.load.trace);
    report.sample = plan_.load.sample;
    report.warm_up = plan_.warm_up;
    report.duration = plan_.duration;
    report.busy_for = plan_.duration;
    if (plan_.load.trace && !plan_.load.repeats_trace)
      report.busy_for = std::min(plan_.duration, trace_time(plan_) - plan_.warm_up);
    report.capacity_bytes = plan_.capacity_bytes.front();
    report.nodes = static_cast<unsigned>(world_.size());
    report.followers = static_cast<unsigned>(world_.size_with_followers() - world_.size());
    for (NodeId id = 0; id < world_.size_with_followers(); ++id) {
      const crdt::StoreStats stats = world_.up(id) ? world_.store(id).stats() : crdt::StoreStats{};
      report.stores.push_back({world_.name(id), world_.up(id), stats.live, stats.bytes, stats.evictions});
    }
    meter_.fill(report);
    for (HealReport& heal : report.heals) heal.at -= began_;
    for (std::size_t i = 0; i < plan_.regions.size(); ++i) report.regions[i].name = plan_.regions[i];
    load.fill(report);
    const Totals all = totals();
    for (const auto& [ends, traffic] : all.traffic) {
      const auto before = before_.traffic[ends];
      report.links.push_back({world_.name(ends.first), world_.name(ends.second),
                              traffic.frames - before.frames, traffic.bytes - before.bytes});
    }
    report.evictions = all.stores.evictions - before_.stores.evictions;
    report.expirations = all.stores.expirations - before_.stores.expirations;
    report.values_by_anti_entropy = all.values_by_anti_entropy - before_.values_by_anti_entropy;
    report.messages = world_.network().frames_delivered();
    report.steps_checked = checker_.checks();
    report.keys_compared = checker_.history().keys().size();
    report.checks_one_key_of = sampling_of(plan_);
    report.transcript = transcript_.hash();
  }

  const Plan& plan_;
  World world_;
  ServedWrites served_writes_;
  Checker checker_;
  Transcript transcript_;
  Meter meter_;
  Us began_{0};
  Totals before_;  // the warm-up is over
  int faults_ = 0;
};

}  // namespace

Report carry_out(const Plan& plan, std::ostream* transcript, const std::function<void(double)>& progress,
                 Recorder* recorder) {
  if (plan.regions.size() > Meter::regions_max)
    throw std::invalid_argument(
        std::format("a run has at most {} regions; choose some with --regions", Meter::regions_max));
  if (plan.trace.empty() || plan.load.trace) return Run{plan, transcript, recorder}(progress);
  const Trace trace = Trace::read(plan.trace);
  Plan with_trace = plan;
  with_trace.load.trace = &trace;
  return Run{with_trace, transcript, recorder}(progress);
}

}  // namespace geolru::sim
