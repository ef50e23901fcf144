#include "demo/report/answer.hpp"

#include <algorithm>
#include <array>
#include <format>
#include <iomanip>
#include <string>
#include <utility>
#include <vector>

#include "demo/report/figures.hpp"
#include "demo/report/sampled.hpp"

namespace geolru::sim {

namespace {

using Cells = std::vector<std::string>;

/// Counts the code points of UTF-8 text.
std::size_t width_of(const std::string& text) {
  return std::ranges::count_if(text, [](unsigned char c) { return (c & 0xc0) != 0x80; });
}

/// Prints the first column flush left, and the others flush right.
void print_table(std::ostream& out, const std::vector<Cells>& rows) {
  std::vector<std::size_t> widths(rows.front().size());
  for (const Cells& cells : rows) {
    for (std::size_t i = 0; i < cells.size(); ++i) widths[i] = std::max(widths[i], width_of(cells[i]));
  }
  out << '\n';
  for (const Cells& cells : rows) {
    out << cells[0] << std::string(widths[0] - width_of(cells[0]), ' ');
    for (std::size_t i = 1; i < cells.size(); ++i)
      out << std::string(2 + widths[i] - width_of(cells[i]), ' ') << cells[i];
    out << '\n';
  }
}

std::string fixed(double number, int decimals, const char* unit = "") {
  return std::format("{:.{}f}{}", number, decimals, unit);
}

std::string share_text(std::uint64_t part, std::uint64_t whole) {
  return fixed(100 * ratio(part, whole), 1, "%");
}
std::string time_text(Us time) { return fixed(ms(time), 2, " ms"); }

/// A few stale reads must not look like none.
std::string stale_text(const StaleReads& stale, const Delays& reads) {
  const double percent = 100 * ratio(stale.count, reads.count);
  return stale.count != 0 && percent < 0.005 ? "<0.01%" : fixed(percent, 2, "%");
}

std::string age_text(const StaleReads& stale, Us age) {
  return stale.count == 0 ? "-" : age < 10s ? fixed(ms(age), 0, " ms") : fixed(ms(age) / 1000, 0, " s");
}

std::string size_text(double bytes) {
  constexpr std::array units{" B", " KiB", " MiB", " GiB", " TiB"};
  std::size_t unit = 0;
  for (; bytes >= 1024 && unit + 1 < units.size(); ++unit) bytes /= 1024;
  return fixed(bytes, bytes < 100 && bytes != static_cast<int>(bytes) ? 1 : 0, units[unit]);
}

Cells answer_heads(const char* first) {
  return {first,  "local", "neighbour", "other region", "database",
          "mean", "p99",   "queries/s", "stale",        "oldest"};
}

Cells answer_cells(const std::string& first, const RegionReport& g, const Report& report) {
  return {first,
          share_text(g.by_this_node, g.gets),
          share_text(g.by_neighbour, g.gets),
          share_text(g.by_other_region, g.gets),
          share_text(g.by_loader, g.gets),
          time_text(g.read_time.mean),
          time_text(g.read_time.p99),
          fixed(per_second(g.loads, report), 1),
          stale_text(g.stale, g.read_time),
          age_text(g.stale, g.stale.age_max)};
}

void print_comparison(std::ostream& out, const Report& report) {
  std::vector<Cells> rows{{"the same requests", "hits", "mean", "p99", "queries/s", "stale", "mean age",
                           "oldest", "between regions"}};
  const auto add = [&](const std::string& name, const Outcomes& o) {
    rows.push_back({name, fixed(100 * hit_ratio(o), 1, "%"), time_text(o.read_time.mean),
                    time_text(o.read_time.p99), fixed(per_second(o.queries, report), 1),
                    stale_text(o.stale, o.read_time), age_text(o.stale, mean_age(o.stale)),
                    age_text(o.stale, o.stale.age_max),
                    size_text(per_second(o.bytes_between_regions, report)) + "/s"});
  };
  add("geolru", report.of_geolru);
  add("separate caches, TTL only", report.of_separate);
  add("central cache in " + report.central_region, report.of_central);
  print_table(out, rows);
}

/// Names the figures in which `other` is better than geolru by more than a twentieth.
std::string wins_of(const Outcomes& other, const Outcomes& own) {
  std::string wins;
  const auto compare = [&](const char* name, auto theirs, auto ours) {
    if (theirs * 21 < ours * 20) wins += (wins.empty() ? "" : ", ") + std::string{name};
  };
  compare("queries", other.queries, own.queries);
  compare("mean time", other.read_time.mean, own.read_time.mean);
  compare("p99", other.read_time.p99, own.read_time.p99);
  compare("stale reads", other.stale.count, own.stale.count);
  compare("traffic", other.bytes_between_regions, own.bytes_between_regions);
  return wins.empty() ? "nothing" : wins;
}

/// Returns the cells "hits" and "queries/s" of a run with a sample, after `first`.
Cells sampled_cells(const std::string& first, const Outcomes& outcomes, const Report& report) {
  return {first, fixed(100 * scaled_hit_ratio(outcomes.queries, report), 1, "%"),
          fixed(scaled_per_second(outcomes.queries, report), 1)};
}

void print_sampled_comparison(std::ostream& out, const Report& report) {
  print_table(out, {{"the same requests", "hits", "queries/s"},
                    sampled_cells("geolru", report.of_geolru, report),
                    sampled_cells("separate caches, TTL only", report.of_separate, report),
                    sampled_cells("central cache in " + report.central_region, report.of_central, report)});
}

void print_notes(std::ostream& out, const Report& report) {
  const RegionReport all = all_regions(report);
  if (!report.violation.empty())
    out << "THE RUN STOPPED EARLY at a violated invariant, so these figures are incomplete.\n";
  if (const std::uint64_t lost = all.refused + all.gets - all.read_time.count; lost != 0)
    out << lost << " requests got no answer, because their node was down or paused, or the run ended.\n";
  if (report.sample < 1) {
    out << "The figures are scaled up from a sample of " << 100 * report.sample
        << "% of the keys. Latency and staleness do not scale, and are left out.\n";
  }
  for (const std::string& note : report.notes) out << note << '\n';
  if (report.checks_one_key_of > 1)
    out << "The run is long, so the invariants were checked on one key in " << report.checks_one_key_of
        << ".\n";
  out << "The model leaves out CPU time, packet loss, TLS, compression, and a database that lags or slows "
         "down.\n";
}

}  // namespace

void print_trace(std::ostream& out, const Report& report) {
  if (!report.trace) return;
  const TraceSummary& trace = *report.trace;
  out << "trace: " << trace.requests << " requests, " << trace.keys << " distinct keys, "
      << (trace.duration ? "duration " + fixed(ms(*trace.duration) / 1000, 1, " s") : "no times") << ", "
      << (trace.mean_bytes ? "mean size " + fixed(*trace.mean_bytes, 0, " bytes") : "no sizes")
      << "\ncolumns:";
  const char* separator = " ";
  for (const Trace::ReadColumn& column : trace.columns) {
    out << std::exchange(separator, ", ") << column.number << ' ' << column.meaning;
    if (!column.unit.empty()) out << " (" << column.unit << ')';
  }
  out << '\n';
}

void print_answer(std::ostream& out, const Report& report) {
  if (report.sample < 1) {
    print_sampled_comparison(out, report);
    return print_notes(out, report);
  }
  std::vector<Cells> rows{answer_heads("reads in")};
  for (const RegionReport& region : report.regions) rows.push_back(answer_cells(region.name, region, report));
  if (report.regions.size() > 1) rows.push_back(answer_cells("all regions", all_regions(report), report));
  print_table(out, rows);
  print_comparison(out, report);
  out << "Separate caches win in: " << wins_of(report.of_separate, report.of_geolru)
      << ". The central cache wins in: " << wins_of(report.of_central, report.of_geolru) << ".\n";
  print_notes(out, report);
}

void print_sweep(std::ostream& out, std::span<const Report> runs) {
  const Report& last = runs.back();
  const bool is_sampled = last.sample < 1;
  print_trace(out, last);
  out << "seed " << last.seed << ": " << last.nodes << " nodes in " << last.regions.size() << " regions, "
      << fixed(ms(last.duration) / 1000, 1)
      << " s of virtual time; the reads of all regions, by the capacity of a node\n";
  std::vector<Cells> rows{is_sampled ? Cells{"capacity", "hits", "queries/s"} : answer_heads("capacity")};
  rows.back().emplace_back("used");
  for (const Report& run : runs) {
    const std::string capacity = size_text(static_cast<double>(run.capacity_bytes));
    rows.push_back(is_sampled ? sampled_cells(capacity, run.of_geolru, run)
                              : answer_cells(capacity, all_regions(run), run));
    rows.back().push_back(size_text(static_cast<double>(run.store_bytes_max) / run.sample));
  }
  print_table(out, rows);
  print_notes(out, last);
  for (const Report& run : runs) {
    if (run.good()) continue;
    out << "With " << size_text(static_cast<double>(run.capacity_bytes)) << ": "
        << (run.violation.empty() ? "NO AGREEMENT: " + run.first_disagreement : run.violation) << '\n';
  }
}

}  // namespace geolru::sim
