#include "demo/sim/scenarios/question.hpp"

#include <algorithm>
#include <format>
#include <iostream>
#include <stdexcept>

#include "crdt/base/text.hpp"
#include "crdt/limits.hpp"
#include "demo/sim/users/key_sample.hpp"
#include "demo/sim/users/trace_layout.hpp"
#include "demo/sim/world/regions.hpp"
#include "demo/sim/world/round_trips.hpp"

namespace geolru::sim {

namespace {

constexpr Us time_to_heal = 30s;
constexpr Us long_trace = 24h;
/// The last reads of a trace get this long, beyond their loader's time.
constexpr Us time_to_answer = 1s;

struct NamedFault {
  std::string text;
  Us from{0}, to{0};
};

std::vector<NamedFault> faults_of(const Plan& plan) {
  std::vector<NamedFault> faults;
  faults.reserve(plan.cuts.size() + plan.pauses.size());
  for (const PlannedSpan& cut : plan.cuts) faults.push_back({"the cut of " + cut.name, cut.from, cut.to});
  for (const PlannedSpan& pause : plan.pauses)
    faults.push_back({"the pause of " + pause.name, pause.from, pause.to});
  for (const PlannedStop& stop : plan.crashes)
    faults.push_back({"the crash of " + stop.node, stop.at, stop.at});
  for (const PlannedStop& stop : plan.restarts)
    faults.push_back({"the restart of " + stop.node, stop.at, stop.at});
  return faults;
}

std::string in_seconds(Us time) { return std::format("{:g} s", std::chrono::duration<double>{time}.count()); }

}  // namespace

Question::Question(Plan asked, Given given) : plan{std::move(asked)}, given_{std::move(given)} {
  if (!plan.trace.empty()) {
    trace_ = std::make_unique<Trace>(plan.trace == "-" ? Trace::read(std::cin, "standard input")
                                                       : Trace::read(plan.trace));
    plan.load.trace = trace_.get();
    warnings = trace_->warnings;
    skip_oversized_requests();
    check_trace_options();
  }
  if (plan.load.sample < 1) check_sample();
  choose_regions();
  if (plan.load.load_time == Ms{0})
    notes.emplace_back("The database answers in no time; give its real time with --load-ms.");
}

void Question::choose_regions() {
  if (!given_.round_trips.empty()) {
    const RoundTrips round_trips = RoundTrips::read(given_.round_trips);
    if (!given_.regions) {
      plan.regions = round_trips.regions();
      for (const std::string& name : round_trips.without_column()) {
        warnings.push_back(
            "the row " + text::quote(name) +
            " of --round-trips has no column, but is read as a region; choose the regions with --regions");
      }
    }
    for (std::string& region : plan.regions) region = round_trips.spelling_of(region);
    plan.one_way = round_trips.one_way_delays(plan.regions);
  } else if (trace_ && !trace_->regions.empty()) {
    choose_trace_regions();
  }
}

/// Without a file of round trips, the user may not mean the column `region` to place the requests at all.
void Question::choose_trace_regions() {
  std::vector<std::size_t> places;
  try {
    places = place_regions(*trace_, given_.regions ? plan.regions : known_regions());
  } catch (const std::invalid_argument& problem) {
    warnings.push_back(warning_of_ignored(region_column, problem.what()));
    return trace_->drop_regions();
  }
  if (given_.regions) return;
  plan.regions.clear();
  for (const std::size_t place : places) {
    if (std::ranges::count(plan.regions, known_regions()[place]) == 0)
      plan.regions.push_back(known_regions()[place]);
  }
}

void Question::skip_oversized_requests() {
  const auto is_oversized = [this](const Request& request) {
    return trace_->keys[request.key].size() > crdt::limits::key_bytes_max ||
           request.bytes > crdt::limits::value_bytes_max;
  };
  const auto first = std::ranges::find_if(trace_->requests, is_oversized);
  if (first == trace_->requests.end()) return;
  const std::string problem = "the trace's request for " + text::quote(trace_->keys[first->key]) +
                              " has a key above 32 KiB or a value above 8 MiB, which geolru cannot store";
  const std::size_t skipped = std::erase_if(trace_->requests, is_oversized);
  if (trace_->requests.empty()) throw std::invalid_argument(problem);
  warnings.push_back(std::format("{}; such requests are skipped, {} in all", problem, skipped));
}

void Question::check_trace_options() {
  if (trace_->has_ops && given_.writes)
    warnings.emplace_back("--writes is ignored, because the trace has the column op");
  if (trace_->timed && given_.rate)
    warnings.emplace_back("--rate is ignored, because the trace has times; use --speed");
  if (trace_->has_sizes && given_.value_bytes)
    warnings.emplace_back("--value-bytes is ignored, because the trace has sizes");
  if (given_.value_bytes) plan.load.unsized_bytes = plan.load.value_bytes;
  if (!trace_->has_sizes && !given_.value_bytes)
    notes.emplace_back(
        "The trace has no sizes, so each value takes a few bytes; give a size with --value-bytes.");
  if (!trace_->has_ops && plan.load.writes_per_mille != 0) {
    notes.push_back(
        std::format("The trace has no column op, so {} in 1,000 requests are made writes; see --writes.",
                    plan.load.writes_per_mille));
  }
}

void Question::check_sample() {
  constexpr std::ptrdiff_t telling_keys_min = 1'000;
  if (!trace_)
    throw std::invalid_argument("--sample chooses among the keys of a trace; give one with --trace");
  const std::ptrdiff_t keys = std::ranges::count_if(trace_->keys, [this](const std::string& key) {
    return is_in_sample(key, plan.load.sample, plan.seed);
  });
  const std::string problem =
      std::format("--sample leaves {} of the trace's {} keys", keys, trace_->keys.size());
  if (keys == 0) throw std::invalid_argument(problem + "; raise the share");
  if (keys < telling_keys_min)
    warnings.push_back(problem + ", so the figures depend on which keys those are; raise the share");
}

void Question::fit_duration() {
  const Us trace_end = trace_ ? trace_time(plan) : Us{0};
  if (!given_.duration) {
    if (trace_ && trace_end <= plan.warm_up)
      throw std::invalid_argument("--warm-up takes all of the trace, which lasts " + in_seconds(trace_end));
    if (trace_end > long_trace)
      warnings.push_back("the trace lasts " + in_seconds(trace_end) +
                         ", which takes long to simulate; see --speed and --duration");
    Us end = trace_ ? trace_end + plan.load.load_time + time_to_answer : plan.warm_up + plan.duration;
    for (const NamedFault& fault : faults_of(plan)) end = std::max(end, fault.to + time_to_heal);
    plan.duration = std::chrono::ceil<std::chrono::seconds>(end - plan.warm_up);
  }
  const Us end = plan.warm_up + plan.duration;
  plan.load.repeats_trace = given_.duration && end > trace_end;
  if (trace_ && plan.load.repeats_trace) {
    warnings.push_back("the trace lasts " + in_seconds(trace_end) + " and the run " + in_seconds(end) +
                       ", so the trace is repeated, which adds hits; leave out --duration to play it once");
  } else if (end < trace_end) {
    notes.push_back("The run plays only the first " + in_seconds(end) + " of the trace's " +
                    in_seconds(trace_end) + '.');
  }
  warn_of_faults(trace_ && !plan.load.repeats_trace ? std::min(trace_end, end) : end);
}

void Question::warn_of_faults(Us requests_end) {
  const Us end = plan.warm_up + plan.duration;
  for (const NamedFault& fault : faults_of(plan)) {
    if (fault.from >= end || fault.to > end) {
      warnings.push_back(fault.text + (fault.from >= end ? " does not happen" : " does not heal") +
                         " before the run ends at " + in_seconds(end) + "; leave out --duration to cover it");
    } else if (fault.from >= requests_end) {
      warnings.push_back(fault.text + " meets no request, because the trace ends at " +
                         in_seconds(requests_end));
    } else if (fault.from < fault.to && fault.to <= plan.warm_up) {
      warnings.push_back(fault.text + " ends during the warm-up, whose reads are not counted");
    }
  }
  for (const PlannedStop& restart : plan.restarts) {
    const auto precedes = [&](const PlannedStop& crash) {
      return is_same_name(crash.node, restart.node) && crash.at <= restart.at;
    };
    if (std::ranges::none_of(plan.crashes, precedes))
      warnings.push_back("the restart of " + restart.node +
                         " does nothing, because no --crash of that node precedes it");
  }
}

}  // namespace geolru::sim
