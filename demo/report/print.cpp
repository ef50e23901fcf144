// demo/report/print.cpp – see print.hpp.
#include "demo/report/print.hpp"

#include <format>
#include <nlohmann/json.hpp>
#include <ostream>
#include <string>

#include "demo/report/answer.hpp"
#include "demo/report/figures.hpp"
#include "demo/report/sampled.hpp"

namespace geolru::sim {

namespace {

double percent(std::uint64_t part, std::uint64_t whole) { return 100 * ratio(part, whole); }

std::uint64_t by_own_region(const RegionReport& r) { return r.by_this_node + r.by_neighbour; }
double share_of_pooled(const RegionReport& r) { return ratio(by_own_region(r), r.pooled_hits); }
/// How often each key was loaded that had to be.
double loads_per_key(const RegionReport& r) { return ratio(r.loads, r.loads - r.duplicate_loads); }

void print_reads(std::ostream& out, const Report& r) {
  std::println(out, "\n{:16} {:>10} {:>10} {:>10} {:>10} {:>12} {:>8} {:>10} {:>7}", "reads answered", "gets",
               "sets", "this node", "own region", "other region", "loader", "pooled LRU", "of it");
  for (const RegionReport& g : r.regions) {
    const bool is_pooled = g.pooled_entries != 0;
    const std::string pooled = is_pooled ? std::format("{:.1f}%", percent(g.pooled_hits, g.gets)) : "-";
    const std::string share = is_pooled ? std::format("{:.3f}", share_of_pooled(g)) : "-";
    std::println(out, "{:16} {:10} {:10} {:9.1f}% {:9.1f}% {:11.1f}% {:7.1f}% {:>10} {:>7}", g.name, g.gets,
                 g.sets, percent(g.by_this_node, g.gets), percent(by_own_region(g), g.gets),
                 percent(g.by_other_region, g.gets), percent(g.by_loader, g.gets), pooled, share);
  }
}

void print_read_times(std::ostream& out, const Report& r) {
  std::println(out, "\n{:16} {:>12} {:>12} {:>12} {:>12}", "time of a read", "mean", "p50", "p99", "max");
  const auto print_row = [&out](std::string_view name, const Delays& d) {
    std::println(out, "{:16} {:9.2f} ms {:9.2f} ms {:9.2f} ms {:9.2f} ms", name, ms(d.mean), ms(d.p50),
                 ms(d.p99), ms(d.max));
  };
  for (const RegionReport& g : r.regions) print_row(g.name, g.read_time);
  print_row("all regions", r.read_time);
}

void print_misses(std::ostream& out, const Report& r) {
  std::println(out, "\n{:16} {:>10} {:>9} {:>9} {:>10} {:>9} {:>9} {:>10} {:>9}", "misses", "own region",
               "p50", "p99", "other", "p50", "p99", "loads", "per key");
  for (const RegionReport& g : r.regions) {
    std::println(out, "{:16} {:10} {:6.2f} ms {:6.2f} ms {:10} {:6.1f} ms {:6.1f} ms {:10} {:9.3f}", g.name,
                 g.fetched_near.count, ms(g.fetched_near.p50), ms(g.fetched_near.p99), g.fetched_far.count,
                 ms(g.fetched_far.p50), ms(g.fetched_far.p99), g.loads, loads_per_key(g));
  }
}

void print_regions(std::ostream& out, const Report& r) {
  std::println(out, "\n{:16} {:>16} {:>16} {:>18} {:>12}", "region", "staleness max", "during faults",
               "bytes per write", "and node");
  for (const RegionReport& g : r.regions) {
    std::println(out, "{:16} {:13.1f} ms {:13.1f} ms {:18.0f} {:12.0f}", g.name, ms(g.staleness_healthy),
                 ms(g.staleness_faults), ratio(g.bytes_inside, r.writes),
                 ratio(g.bytes_inside, r.writes * g.nodes));
  }
}

void print_pairs(std::ostream& out, const Report& r) {
  std::println(out, "\n{:16} {:16} {:>10} {:>9} {:>9} {:>9} {:>9} {:>11} {:>7}", "written in", "readable in",
               "one way", "writes", "p50", "p99", "max", "after fault", "max");
  for (const PairReport& p : r.pairs) {
    std::println(out, "{:16} {:16} {:7.2f} ms {:9} {:6.1f} ms {:6.1f} ms {:6.1f} ms {:11} {:5.1f} s", p.from,
                 p.to, ms(p.one_way), p.arrived.count, ms(p.arrived.p50), ms(p.arrived.p99),
                 ms(p.arrived.max), p.late, ms(p.late_max) / 1000);
  }
}

void print_links(std::ostream& out, const Report& r) {
  std::println(out, "\n{:18} {:18} {:>10} {:>12} {:>12}", "from", "to", "messages", "bytes", "bytes/s");
  const double seconds = ms(r.duration) / 1000;
  for (const LinkReport& l : r.links) {
    std::println(out, "{:18} {:18} {:10} {:12} {:12.0f}", l.from, l.to, l.frames, l.bytes,
                 static_cast<double>(l.bytes) / seconds);
  }
}

void print_nodes(std::ostream& out, const Report& r) {
  std::println(out, "\n{:18} {:>12} {:>12} {:>12}", "node at the end", "entries", "bytes", "evictions");
  for (const NodeReport& n : r.stores) {
    std::println(out, "{:18} {:12} {:12} {:12}{}", n.name, n.entries, n.bytes, n.evictions,
                 n.is_up ? "" : " down");
  }
}

void print_verdict(std::ostream& out, const Report& r) {
  if (!r.violation.empty()) out << r.violation << '\n';
  if (r.agreed) {
    std::println(out, "agreement {:.1f} ms after the last operation: {} keys compared, 0 disagreements",
                 ms(r.agreed_after), r.keys_compared);
  } else {
    std::println(out, "NO AGREEMENT: {} keys compared, {} disagreements, the first: {}", r.keys_compared,
                 r.disagreements, r.first_disagreement);
  }
}

nlohmann::json to_json(const TraceSummary& trace) {
  nlohmann::json json{{"requests", trace.requests},
                      {"keys", trace.keys},
                      {"duration_ms", nullptr},
                      {"mean_size_bytes", nullptr}};
  if (trace.duration) json["duration_ms"] = trace.duration->count();
  if (trace.mean_bytes) json["mean_size_bytes"] = *trace.mean_bytes;
  for (const Trace::ReadColumn& column : trace.columns)
    json["columns"].push_back(
        {{"number", column.number}, {"meaning", column.meaning}, {"unit", column.unit}});
  return json;
}

nlohmann::json to_json(const Delays& d) {
  return {{"count", d.count},
          {"mean_ms", ms(d.mean)},
          {"p50_ms", ms(d.p50)},
          {"p99_ms", ms(d.p99)},
          {"max_ms", ms(d.max)}};
}

nlohmann::json to_json_pooled(const RegionReport& g) {
  if (g.pooled_entries == 0) return nullptr;
  return {{"entries", g.pooled_entries},
          {"hits", g.pooled_hits},
          {"ratio", ratio(g.pooled_hits, g.gets)},
          {"own_region_share", share_of_pooled(g)}};
}

/// Returns the figures that a region and each kind of cache have in common.
nlohmann::json to_json(const Delays& read_time, const StaleReads& stale, std::uint64_t loads,
                       const Report& r) {
  return {{"read_ms_mean", ms(read_time.mean)},
          {"read_ms_p99", ms(read_time.p99)},
          {"stale_read_share", ratio(stale.count, read_time.count)},
          {"stale_age_ms_mean", ms(mean_age(stale))},
          {"stale_age_ms_max", ms(stale.age_max)},
          {"loads_per_second", per_second(loads, r)}};
}

nlohmann::json to_json(const Outcomes& o, const Report& r) {
  nlohmann::json json = to_json(o.read_time, o.stale, o.queries, r);
  json["share_without_load"] = hit_ratio(o);
  json["bytes_between_regions"] = o.bytes_between_regions;
  return json;
}

nlohmann::json to_json(const RegionReport& g) {
  nlohmann::json by_second = nlohmann::json::array();
  for (const Us staleness : g.staleness_by_second) by_second.push_back(ms(staleness));
  const std::uint64_t answered = by_own_region(g) + g.by_other_region + g.by_loader;
  return {{"name", g.name},
          {"gets", g.gets},
          {"sets", g.sets},
          {"erases", g.erases},
          {"hits", g.by_this_node},
          {"hit_ratio", ratio(g.by_this_node, g.gets)},
          {"fetched_from_own_region", g.fetched_near.count},
          {"fetched_from_others", g.fetched_far.count},
          {"answered",
           {{"this_node", g.by_this_node},
            {"own_region", by_own_region(g)},
            {"other_region", g.by_other_region},
            {"loader", g.by_loader},
            {"nobody", g.gets - answered}}},
          {"this_node_ratio", ratio(g.by_this_node, g.gets)},
          {"own_region_ratio", ratio(by_own_region(g), g.gets)},
          {"fetches", {{"own_region", to_json(g.fetched_near)}, {"other_region", to_json(g.fetched_far)}}},
          {"read_time", to_json(g.read_time)},
          {"loads", {{"run", g.loads}, {"duplicate", g.duplicate_loads}, {"per_key", loads_per_key(g)}}},
          {"pooled_lru", to_json_pooled(g)},
          {"bytes_inside", g.bytes_inside},
          {"bytes_to_other_regions", g.bytes_out},
          {"nodes", g.nodes},
          {"staleness_ms_by_second", by_second},
          {"staleness_max_ms", ms(g.staleness_healthy)},
          {"staleness_max_during_faults_ms", ms(g.staleness_faults)}};
}

}  // namespace

void print(std::ostream& out, const Report& r, bool with_details) {
  print_trace(out, r);
  if (r.sample < 1) {
    std::println(
        out,
        "seed {}: {} nodes of {} bytes in {} regions, {:.1f} s of virtual time after {:.1f} s to warm up",
        r.seed, r.nodes, r.capacity_bytes, r.regions.size(), ms(r.duration) / 1000, ms(r.warm_up) / 1000);
    print_answer(out, r);
    if (!r.good()) print_verdict(out, r);
    return;
  }
  std::println(
      out,
      "seed {}: {} nodes in {} regions, {:.1f} s of virtual time after {:.1f} s to warm up, {} messages, "
      "{} steps checked",
      r.seed, r.nodes, r.regions.size(), ms(r.duration) / 1000, ms(r.warm_up) / 1000, r.messages,
      r.steps_checked);
  std::println(out,
               "evicted {}, expired {}; values sent by anti-entropy: {}; no store took up more than {} bytes",
               r.evictions, r.expirations, r.values_by_anti_entropy, r.store_bytes_max);
  print_answer(out, r);
  print_reads(out, r);
  print_read_times(out, r);
  print_misses(out, r);
  print_regions(out, r);
  print_pairs(out, r);
  if (with_details) {
    print_links(out, r);
    print_nodes(out, r);
  }
  out << '\n';
  if (const CrossingReport& c = r.crossings; c.writes != 0) {
    std::println(
        out, "a write crossed into another region {:.3f} times on average, at {:.0f} bytes ({} crossings)",
        static_cast<double>(c.records) / static_cast<double>(c.writes),
        static_cast<double>(c.bytes) / static_cast<double>(c.records), c.records);
  }
  for (const HealReport& h : r.heals) {
    if (h.caught_up) {
      std::println(out, "healed at {:.1f} s: all nodes held what the others wrote {:.1f} ms later",
                   ms(h.at) / 1000, ms(h.caught_up_after));
    } else {
      std::println(out, "healed at {:.1f} s: not caught up before the end", ms(h.at) / 1000);
    }
  }
  print_verdict(out, r);
}

nlohmann::json to_json(const Report& r) {
  nlohmann::json json{{"seed", r.seed},
                      {"sample", r.sample},
                      {"warm_up_ms", ms(r.warm_up)},
                      {"duration_ms", ms(r.duration)},
                      {"writes", r.writes},
                      {"read_time", to_json(r.read_time)},
                      {"nodes", r.nodes},
                      {"followers", r.followers},
                      {"capacity_bytes", r.capacity_bytes},
                      {"notes", r.notes},
                      {"checks_one_key_of", r.checks_one_key_of},
                      {"messages", r.messages},
                      {"steps_checked", r.steps_checked},
                      {"evictions", r.evictions},
                      {"expirations", r.expirations},
                      {"values_by_anti_entropy", r.values_by_anti_entropy},
                      {"store_bytes_max", r.store_bytes_max},
                      {"agreed", r.agreed},
                      {"agreed_after_ms", ms(r.agreed_after)},
                      {"keys_compared", r.keys_compared},
                      {"disagreements", r.disagreements},
                      {"violation", r.violation},
                      {"transcript_hash", r.transcript}};
  if (r.trace) json["trace"] = to_json(*r.trace);
  for (const RegionReport& g : r.regions) {
    json["regions"].push_back(to_json(g));
    json["regions"].back().update(to_json(g.read_time, g.stale, g.loads, r));
  }
  json["comparison"] = {{"geolru", to_json(r.of_geolru, r)},
                        {"separate", to_json(r.of_separate, r)},
                        {"central", to_json(r.of_central, r)}};
  json["comparison"]["central"]["region"] = r.central_region;
  for (const PairReport& p : r.pairs) {
    json["replication"].push_back({{"from", p.from},
                                   {"to", p.to},
                                   {"one_way_ms", ms(p.one_way)},
                                   {"writes", p.arrived.count},
                                   {"p50_ms", ms(p.arrived.p50)},
                                   {"p99_ms", ms(p.arrived.p99)},
                                   {"max_ms", ms(p.arrived.max)},
                                   {"delayed_by_faults", p.late},
                                   {"delayed_max_ms", ms(p.late_max)}});
  }
  for (const LinkReport& l : r.links) {
    json["links"].push_back({{"from", l.from}, {"to", l.to}, {"messages", l.frames}, {"bytes", l.bytes}});
  }
  json["crossings"] = {
      {"registers", r.crossings.records}, {"writes", r.crossings.writes}, {"bytes", r.crossings.bytes}};
  for (const HealReport& h : r.heals) {
    json["heals"].push_back(
        {{"at_ms", ms(h.at)}, {"caught_up", h.caught_up}, {"caught_up_after_ms", ms(h.caught_up_after)}});
  }
  if (r.sample < 1) scale_up(json, r);
  return json;
}

}  // namespace geolru::sim
