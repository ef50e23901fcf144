// demo/sim_main.cpp – geolru-sim: a whole geo-distributed cluster in one process, in virtual time.
#include <sys/ioctl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cmath>
#include <filesystem>
#include <format>
#include <fstream>
#include <iomanip>
#include <iostream>
#include <nlohmann/json.hpp>
#include <sstream>
#include <thread>

#include "crdt/base/text.hpp"
#include "crdt/base/units.hpp"
#include "demo/report/answer.hpp"
#include "demo/report/print.hpp"
#include "demo/report/run_page.hpp"
#include "demo/sim/faults/faults.hpp"
#include "demo/sim/scenarios/followers.hpp"
#include "demo/sim/scenarios/plan.hpp"
#include "demo/sim/scenarios/question.hpp"
#include "demo/sim/scenarios/recorder.hpp"
#include "demo/sim/scenarios/swarm.hpp"
#include "demo/sim/world/regions.hpp"

namespace {

using namespace geolru::sim;
namespace fs = std::filesystem;
namespace text = geolru::text;

/// Finds a trace that ships: among the installed files, or in the source tree around this folder or the build.
fs::path shipped(const std::string& file) {
  std::error_code ignored;
  const fs::path above_build = fs::read_symlink("/proc/self/exe", ignored).parent_path() / "../../demo/data";
  for (const fs::path& folder : {fs::path{GEOLRU_DEMO_DATA}, fs::path{"demo/data"}, above_build}) {
    if (fs::exists(folder / file)) return folder / file;
  }
  throw std::runtime_error("cannot find " + file +
                           " in " GEOLRU_DEMO_DATA " or demo/data; name it with --trace");
}

/// A bar on standard error, if that is a terminal.
void show_progress(double done) {
  if (isatty(STDERR_FILENO) == 0) return;
  constexpr int width = 40;
  const int filled = static_cast<int>(done * width);
  std::cerr << "\r[" << std::string(static_cast<std::size_t>(filled), '#')
            << std::string(static_cast<std::size_t>(width - filled), ' ') << "] "
            << static_cast<int>(done * 100) << "%";
  if (done >= 1) std::cerr << "\r" << std::string(width + 8, ' ') << "\r";
  std::cerr << std::flush;
}

/// Reads a value with the library's parser and hands it on in plain decimal. CLI11 alone would take "010" as
/// 8 and "-1" as 2^64 - 1.
template <typename Parse>
CLI::Validator read_by(Parse parse) {
  const auto rewrite = [parse](std::string& value) -> std::string {
    try {
      if (value == "000") return "a comma separates the items of a list, not thousands";
      std::ostringstream plain;
      plain << std::setprecision(17) << parse(value);
      value = plain.str();
      return {};
    } catch (const std::invalid_argument& problem) {
      return problem.what();
    }
  };
  return {rewrite, ""};
}
CLI::Validator a_size() { return read_by(text::parse_size); }
CLI::Validator a_count() {
  return read_by([](const std::string& value) { return text::parse_count(value); });
}
CLI::Validator a_number() {
  return read_by([](const std::string& value) { return text::parse_number(value); });
}

double parse_share(const std::string& value) {
  const double share = text::parse_number(value, "share");
  if (share > 0 && share <= 1) return share;
  throw std::invalid_argument(text::quote(value) + " is not a share above 0 and up to 1; a tenth is 0.1");
}

geolru::gossip::Reach reach_named(const std::string& name) {
  using geolru::gossip::Reach;
  const std::string word = text::lower(text::trim(name));
  if (word == "automatic" || word == "auto") return Reach::automatic;
  if (word == "region") return Reach::region;
  if (word == "everywhere") return Reach::everywhere;
  throw CLI::ValidationError{"--reach", '"' + name + "\" is not automatic, region or everywhere"};
}

struct Arguments {
  Plan plan;
  Given given;
  std::vector<std::size_t> sweep;
  std::string trace_out, html, duration = "60s", warm_up = "0s", ttl = "10m", seeds = "0..99", changes;
  std::vector<std::string> cuts, crashes, restarts, pauses;
  std::int64_t load_ms = 0;
  unsigned jobs = std::max(1u, std::thread::hardware_concurrency());
  bool prints_hashes = false;
  bool is_quick = false;
  bool json = false;
  bool details = false;
  bool shrink = false;
};

/// Where a run is written to, as text and as a page.
class Records {
 public:
  explicit Records(const Arguments& arguments)
      : text_{open(arguments.trace_out)}, page_{open(arguments.html)} {
    if (page_) recorder_ = std::make_unique<Recorder>(text_.get());
  }
  [[nodiscard]] std::ostream* transcript() { return recorder_ ? &recorder_->transcript() : text_.get(); }
  [[nodiscard]] Recorder* recorder() { return recorder_.get(); }
  void end(const Verdict& verdict, std::span<const Report> reports = {}) {
    if (!recorder_) return;
    write_page(*page_, recorder_->recording(), verdict, reports);
    if (!page_->flush()) throw std::runtime_error("the page could not be written");
  }

 private:
  static std::unique_ptr<std::ofstream> open(const std::string& path) {
    if (path.empty()) return nullptr;
    auto file = std::make_unique<std::ofstream>(path);
    if (!*file) throw std::runtime_error("cannot write " + path);
    return file;
  }

  std::unique_ptr<std::ofstream> text_, page_;
  std::unique_ptr<Recorder> recorder_;
};

Verdict verdict_of(const Report& report) {
  Verdict verdict{
      .run = std::format("{} nodes in {} regions, seed {}", report.nodes, report.regions.size(), report.seed),
      .good = report.good()};
  if (!report.violation.empty()) {
    verdict.text = report.violation;
  } else if (!report.agreed) {
    verdict.text = std::format("No agreement. The first of {} disagreements: {}", report.disagreements,
                               report.first_disagreement);
  } else {
    verdict.text = std::format(
        "All held, after each of {} steps. {} ms after the last operation all nodes agreed on {} keys.",
        report.steps_checked, report.agreed_after.count() / 1000, report.keys_compared);
  }
  return verdict;
}

Verdict verdict_of(const Faults& faults, const Outcome& outcome) {
  std::uint64_t steps = 0;
  for (const auto& [name, count] : outcome.tally) steps = name == "steps checked" ? count : steps;
  Verdict verdict{.run = std::format("Seed {} of the swarm", outcome.seed), .good = outcome.ok};
  verdict.text = outcome.ok ? std::format("All held, after each of {} steps, and all nodes agreed.", steps)
                            : outcome.problem;
  verdict.text += "\n\nThe cluster: " + faults.describe();
  return verdict;
}

Question question_of(const Arguments& arguments) {
  Plan plan = arguments.plan;
  plan.duration = parse_time(arguments.duration);
  plan.warm_up = parse_time(arguments.warm_up);
  plan.load.ttl = std::chrono::duration_cast<Ms>(parse_time(arguments.ttl));
  plan.load.load_time = Ms{arguments.load_ms};
  for (const auto& each : arguments.cuts) plan.cuts.push_back(parse_cut(each));
  for (const auto& each : arguments.crashes) plan.crashes.push_back(parse_stop(each));
  for (const auto& each : arguments.restarts) plan.restarts.push_back(parse_stop(each));
  for (const auto& each : arguments.pauses) plan.pauses.push_back(parse_pause(each));
  if (!plan.trace.empty() && isatty(STDERR_FILENO) != 0) std::cerr << "Reading the trace\r" << std::flush;
  return {std::move(plan), arguments.given};
}

/// Runs the plan once, or once for each capacity of the sweep. Only the last run is recorded.
std::vector<Report> carry_out_all(const Question& question, std::vector<std::size_t> sweep,
                                  Records& records) {
  std::ranges::sort(sweep);
  const std::size_t runs = std::max<std::size_t>(sweep.size(), 1);
  std::vector<Report> reports;
  for (std::size_t i = 0; i < runs; ++i) {
    Plan plan = question.plan;
    if (!sweep.empty()) plan.capacity_bytes = {sweep[i]};
    const auto progress = [&](double done) {
      show_progress((static_cast<double>(i) + done) / static_cast<double>(runs));
    };
    const bool is_last = i + 1 == runs;
    reports.push_back(carry_out(plan, is_last ? records.transcript() : nullptr, progress,
                                is_last ? records.recorder() : nullptr));
    reports.back().notes = question.notes;
  }
  return reports;
}

int answer(Question& question, const Arguments& arguments) {
  question.fit_duration();
  for (const std::string& warning : question.warnings)
    std::cerr << "geolru-sim: warning: " << warning << '\n';
  Records records{arguments};
  const std::vector<Report> reports = carry_out_all(question, arguments.sweep, records);
  records.end(verdict_of(reports.back()), reports);
  if (arguments.json) {
    nlohmann::json json;
    for (const Report& report : reports) json["sweep"].push_back(to_json(report));
    // A name in a file need not be UTF-8.
    std::cout << (arguments.sweep.empty() ? json["sweep"][0] : json)
                     .dump(2, ' ', false, nlohmann::json::error_handler_t::replace)
              << '\n';
  } else if (arguments.sweep.empty()) {
    print(std::cout, reports.front(), arguments.details);
  } else {
    print_sweep(std::cout, reports);
  }
  return std::ranges::all_of(reports, &Report::good) ? 0 : 1;
}

int run_plan(const Arguments& arguments) {
  Question question = question_of(arguments);
  return answer(question, arguments);
}

int run_story(Arguments& arguments) {
  if (arguments.plan.trace.empty()) arguments.plan.trace = shipped("dns-wrccdc.txt.zst");
  arguments.given.duration = false;
  Question question = question_of(arguments);
  Plan& plan = question.plan;
  const Trace& trace = *plan.load.trace;
  const auto length =
      std::chrono::duration_cast<std::chrono::seconds>(trace.requests.back().at / plan.load.trace_speed);
  const auto from = length / 2;
  const auto to = length * 3 / 4;
  if (to <= from)
    throw std::invalid_argument(
        "the story needs a trace whose times (t_ms) span at least 3 s at this --speed");
  plan.cuts = {{plan.regions.front(), from, to}};
  if (!arguments.json) {
    std::cout << plan.regions.size() << " regions with " << plan.nodes_per_region << " nodes each play "
              << trace.requests.size() << " requests for " << trace.keys.size() << " keys; "
              << plan.regions.front() << " is cut off from " << from.count() << " s to " << to.count()
              << " s.\n\n";
  }
  return answer(question, arguments);
}

/// Prints a failure. Its text ends with the command that replays the seed, to which this adds the mode.
void print_problem(const Outcome& outcome, const Arguments& arguments) {
  std::cout << "seed " << outcome.seed << ' ' << outcome.problem << (arguments.is_quick ? " --quick\n" : "\n")
            << std::flush;
}

int run_shrink(const Faults& faults) {
  unsigned tries = 0;
  Outcome first, last;
  const Faults smallest = shrink(faults, {}, [&](const Faults&, const Outcome& outcome) {
    if (++tries == 1) first = outcome;
    if (!outcome.ok) last = outcome;
    if (isatty(STDERR_FILENO) != 0) std::cerr << "\r" << tries << " tries" << std::flush;
  });
  if (first.ok) {
    std::cout << "seed " << faults.seed << " does not fail: nothing to shrink\n";
    return 2;
  }
  const auto size = [](const Faults& f, const Outcome& outcome) {
    std::cout << "  " << f.describe() << "\n  " << f.active_for.count() / 1000 << " ms";
    for (const auto& [name, count] : outcome.tally) {
      if (name == "messages" || name == "writes" || name == "steps checked")
        std::cout << ", " << count << ' ' << name;
    }
    std::cout << '\n';
  };
  const Outcome smaller = run_apart(smallest);
  std::cout << "after " << tries << " tries, from\n";
  size(faults, first);
  std::cout << "to\n";
  size(smallest, smaller);
  std::cout << "seed " << faults.seed << ' ' << smaller.problem << "\n  replay: geolru-sim --seed "
            << faults.seed << " --with " << difference(Faults::swarm(faults.seed), smallest) << '\n';
  return 1;
}

int run_replay(const Arguments& arguments) {
  const std::uint64_t seed = arguments.plan.seed;
  Faults faults = arguments.is_quick ? Faults::quick(seed) : Faults::swarm(seed);
  turn(faults, arguments.changes);
  if (arguments.shrink) return run_shrink(faults);
  Records records{arguments};
  const Outcome outcome = run(faults, {.transcript = records.transcript(), .recorder = records.recorder()});
  records.end(verdict_of(faults, outcome));
  if (arguments.json) {
    nlohmann::json json{{"seed", seed},
                        {"ok", outcome.ok},
                        {"problem", outcome.problem},
                        {"transcript_hash", outcome.transcript}};
    for (const auto& [name, count] : outcome.tally) json["exercised"][name] = count;
    std::cout << json.dump(2) << '\n';
    return outcome.ok ? 0 : 1;
  }
  std::cout << "seed " << seed << ": " << faults.describe() << '\n';
  for (const auto& [name, count] : outcome.tally) std::cout << "  " << name << ": " << count << '\n';
  std::cout << "transcript hash " << outcome.transcript << '\n';
  if (!outcome.ok) print_problem(outcome, arguments);
  return outcome.ok ? 0 : 1;
}

int run_seeds(const Arguments& arguments) {
  const auto [first, last] = parse_seeds(arguments.seeds);
  if (last < first)
    throw std::invalid_argument("--seeds " + arguments.seeds + ": the last is below the first");
  const double all = static_cast<double>(last - first + 1);
  std::uint64_t done = 0, failed = 0;
  Tally sum, seeds;
  const SeedOptions options{.draw = arguments.is_quick ? Faults::quick : Faults::swarm};
  run_swarm(first, last, arguments.jobs, options, [&, total = all](const Outcome& outcome) {
    ++done;
    if (arguments.prints_hashes)
      std::cout << "seed " << outcome.seed << " transcript hash " << outcome.transcript << '\n';
    if (!outcome.ok) {
      ++failed;
      print_problem(outcome, arguments);
    }
    add(sum, outcome.tally);
    Tally any = outcome.tally;
    for (auto& [name, count] : any) count = count != 0 ? 1 : 0;
    add(seeds, any);
    show_progress(static_cast<double>(done) / total);
  });
  std::cout << "\nexercised:\n";
  for (const auto& [name, count] : sum) std::cout << "  " << name << ": " << count << '\n';
  for (const auto& [name, count] : sum) {
    // Only hostile bytes or another cluster cause the first two. The third is a weakness, and no rule.
    const bool is_rule = name != "rejected frames" && name != "refused handshakes" && name != kept_flapping;
    if (count == 0 && is_rule) std::cout << "NOT EXERCISED by any seed: " << name << '\n';
  }
  std::cout << "\nseeds that checked each promise:\n";
  for (const auto& [name, count] : seeds) {
    if (name.contains(" checked") || name.contains(" timed on"))
      std::cout << "  " << name << ": " << count << " (" << 100 * count / done << " %)\n";
  }
  std::cout << done << " seeds run, " << failed << " failed\n";
  return failed == 0 ? 0 : 1;
}

void add_plan_options(CLI::App& app, Arguments& arguments) {
  Plan& plan = arguments.plan;
  const auto add_with_default = [&app](const char* name, auto& value, const char* help) {
    return app.add_option(name, value, help)->capture_default_str();
  };
  const std::string general_group = app.option_defaults()->get_group();

  app.option_defaults()->group("Cluster");
  add_with_default("--regions", plan.regions, "Regions, separated by commas; see --list-regions")
      ->transform([](const std::string& name) { return text::lower(text::trim(name)); })
      ->delimiter(',');
  app.add_option("--round-trips", arguments.given.round_trips,
                 "Your own regions, from lines of region,region,milliseconds or a square table")
      ->check(CLI::ExistingFile);
  add_with_default("--nodes-per-region", plan.nodes_per_region, "Members in each region")
      ->transform(a_count())
      ->check(CLI::Range(1, 100));
  add_with_default("--followers-per-region", plan.followers_per_region,
                   "Workers in each region, which then get the requests instead of the members")
      ->transform(a_count())
      ->check(CLI::Range(0, 1'000));
  add_with_default("--capacity-bytes", plan.capacity_bytes,
                   "Of each node, everything included. Of several, separated by commas, the nodes of a "
                   "region take one "
                   "each, in turn")
      ->transform(a_size())
      ->type_name("SIZE")
      ->delimiter(',')
      ->check(CLI::PositiveNumber);
  app.add_option("--sweep-capacity", arguments.sweep,
                 "Sizes, separated by commas: one run with each as --capacity-bytes, and one table")
      ->transform(a_size())
      ->type_name("SIZE")
      ->delimiter(',')
      ->check(CLI::PositiveNumber)
      ->excludes("--capacity-bytes");
  add_with_default("--capacity-entries", plan.capacity_entries,
                   "Of each node, or several as above; 0: bounded by bytes alone")
      ->transform(a_count())
      ->delimiter(',');
  add_with_default("--copies", plan.copies,
                   "Nodes of a region that keep a key for the others; 0: all keep every key")
      ->transform(a_count());
  add_with_default("--bandwidth", plan.bytes_per_s, "Bytes per second of each connection; 0: unlimited")
      ->transform(a_size())
      ->type_name("SIZE");
  app.add_flag("!--no-fetches", plan.fetches, "A miss asks no other node: its loader runs at once");
  app.add_option_function<std::string>(
         "--reach", [&plan](const std::string& name) { plan.reach = reach_named(name); },
         "Whether a miss waits for another region: automatic (the default), region or everywhere")
      ->type_name("REACH");

  app.option_defaults()->group("Load");
  app.add_option("--trace", plan.trace,
                 "Requests from a file (key size ttl t_ms; a header may add region and op), plain or "
                 "compressed, instead of Zipf; - is standard input")
      ->type_name("FILE")
      ->check([](const std::string& file) { return file == "-" ? std::string{} : CLI::ExistingFile(file); });
  app.add_option(
         "--sample", plan.load.sample,
         "Play only this share of a trace's keys, such as 0.1, in that share of the capacity, and report "
         "only hits and queries")
      ->transform(read_by(parse_share))
      ->type_name("SHARE")
      ->excludes("--html", "--details");
  add_with_default("--speed", plan.load.trace_speed,
                   "How much faster than recorded a trace with times is played")
      ->transform(a_number())
      ->check(CLI::PositiveNumber);
  add_with_default("--keys", plan.load.keys, "Keys of the Zipf load")
      ->transform(a_count())
      ->check(CLI::Range(1, 10'000'000));
  add_with_default("--zipf", plan.load.zipf, "Its exponent")
      ->transform(a_number())
      ->check(CLI::Range(0.0, 5.0));
  add_with_default("--rate", plan.load.operations_per_s, "Operations per second for each member")
      ->transform(a_number())
      ->check(CLI::Range(1e-6, 1e6));
  add_with_default("--writes", plan.load.writes_per_mille, "Per mille of operations that overwrite")
      ->transform(a_count())
      ->check(CLI::Range(0, 1000));
  add_with_default("--value-bytes", plan.load.value_bytes, "Size of the values, unless a trace has sizes")
      ->transform(a_size())
      ->type_name("SIZE")
      ->check(CLI::Range(0, 8 * 1024 * 1024));
  add_with_default("--load-ms", arguments.load_ms, "How long a loader takes, in milliseconds of virtual time")
      ->transform(
          read_by([](const std::string& value) { return text::parse_milliseconds(value, Ms{1}).count(); }))
      ->check(CLI::Range(0, 3'600'000));
  add_with_default("--ttl", arguments.ttl, "Time to live where a trace has none")->type_name("DURATION");
  add_with_default(
      "--warm-up", arguments.warm_up,
      "Virtual time under load before anything is counted; times of faults are since its beginning")
      ->type_name("DURATION");
  app.add_option(
         "--duration", arguments.duration,
         "Virtual time after that; by default the whole trace, or else 60s, and all faults with 30s to heal")
      ->type_name("DURATION");

  app.option_defaults()->group("Faults");
  app.add_option("--cut", arguments.cuts, "REGION:FROM..TO: cut off from all others; may be repeated");
  app.add_option("--crash", arguments.crashes, "NODE:AT, NODE being REGION-NUMBER; may be repeated");
  app.add_option("--restart", arguments.restarts, "NODE:AT: with an empty store; may be repeated");
  app.add_option("--pause", arguments.pauses, "NODE:FROM..TO: stopped, as by SIGSTOP; may be repeated");
  app.option_defaults()->group(general_group);
}

int run(int argc, char** argv) {
  Arguments arguments;
  CLI::App app{
      "Simulates a geolru cluster in virtual time: the engine and the store that run in production, on "
      "clocks\n"
      "that lie and a network that fails. `--seed N` alone replays seed N of the swarm.",
      "geolru-sim"};
  app.fallthrough();
  auto* seed = app.add_option("--seed", arguments.plan.seed, "Everything random follows from it; printed")
                   ->transform(a_count())
                   ->capture_default_str();
  app.add_flag("--json", arguments.json, "Print the report as JSON");
  app.add_flag("--details", arguments.details, "Also print the tables of links and nodes");
  auto* trace_out =
      app.add_option("--trace-out", arguments.trace_out, "Write a readable transcript to this file");
  auto* html =
      app.add_option("--html", arguments.html,
                     "Write a page of the run to this file: charts, a map, faults, and the transcript");
  auto* changes = app.add_option("--with", arguments.changes,
                                 "NAME=NUMBER[,…]: replays a seed of the swarm with these changed");
  auto* shrinks = app.add_flag("--shrink", arguments.shrink,
                               "Reduce a seed that fails to fewer nodes, steps and faults, and print how to "
                               "replay that");
  app.add_flag("--quick", arguments.is_quick,
               "Give a seed of the swarm at most four members, and no scripts");
  bool list = false;
  auto* list_regions = app.add_flag("--list-regions", list, "Print the regions whose distances are known");
  add_plan_options(app, arguments);
  auto* story =
      app.add_subcommand("story", "The demo's story: a trace, one region cut off half-way and healed");
  auto* swarm =
      app.add_subcommand("swarm", "Run seeds, each a random cluster with a random subset of all faults");
  swarm->add_option("--seeds", arguments.seeds, "A..B")->capture_default_str();
  swarm->add_option("--jobs", arguments.jobs, "Processes")
      ->transform(a_count())
      ->check(CLI::Range(1, 256))
      ->capture_default_str();
  swarm->add_flag("--hashes", arguments.prints_hashes,
                  "Print each seed's transcript hash: a refactoring changes none");
  Fleet fleet;
  auto* fleet_command = app.add_subcommand("fleet", "Count the messages of a confirmed write in a fleet");
  fleet_command->add_option("regions", fleet.regions)->required()->check(CLI::Range(1, 5));
  fleet_command->add_option("members", fleet.members, "In each region")->required()->check(CLI::Range(1, 50));
  fleet_command->add_option("followers", fleet.followers, "In each region")
      ->required()
      ->check(CLI::Range(0, 1'000));
  CLI11_PARSE(app, argc, argv);
  if (*fleet_command) {
    std::cout << std::lround(messages_per_confirmed_write(fleet)) << " messages for a confirmed write\n";
    return 0;
  }

  if (list) {
    for (const auto& name : known_regions()) std::cout << name << '\n';
    return 0;
  }
  if (*swarm && !arguments.html.empty())
    throw std::invalid_argument("--html is of one run: geolru-sim --seed N --html FILE");
  if (*swarm) return run_seeds(arguments);
  arguments.given.regions = app.count("--regions") > 0;
  arguments.given.duration = app.count("--duration") > 0;
  arguments.given.writes = app.count("--writes") > 0;
  arguments.given.value_bytes = app.count("--value-bytes") > 0;
  arguments.given.rate = app.count("--rate") > 0;
  if (*story) return run_story(arguments);
  const auto options = app.get_options();
  const bool planned = std::any_of(options.begin(), options.end(), [&](const CLI::Option* option) {
    return option->count() > 0 && option != seed && option != trace_out && option != html &&
           option != list_regions && option != changes && option != shrinks && !option->check_lname("json") &&
           !option->check_lname("quick") && !option->check_lname("help");
  });
  return seed->count() > 0 && !planned ? run_replay(arguments) : run_plan(arguments);
}

}  // namespace

int main(int argc, char** argv) {
  try {
    return run(argc, argv);
  } catch (const std::exception& problem) {
    std::cerr << "geolru-sim: " << problem.what() << '\n';
    return 2;
  }
}
