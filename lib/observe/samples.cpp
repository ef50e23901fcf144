#include "lib/observe/samples.hpp"

#include <cstdint>
#include <initializer_list>
#include <set>
#include <vector>

#include <geolru/version.hpp>

#include "lib/inspect.hpp"
#include "lib/observe/labels.hpp"
#include "lib/observe/metric_table.hpp"

namespace geolru {
namespace {

/// These problems always have a sample, so that their series exist before the first incident.
constexpr std::string_view known_problems[] = {"seed_unreachable",
                                               "refused",
                                               "clock",
                                               "region_behind",
                                               "member_unreachable",
                                               "catching_up",
                                               "snapshot_unconfirmed",
                                               "neighbour_slow",
                                               "no_member",
                                               "follower_slow",
                                               "writes_lost",
                                               "source_behind",
                                               "reserve_low",
                                               "neighbour_unlinked",
                                               "stands_aside",
                                               "kept_full",
                                               "kept_dropped",
                                               "neighbour_far",
                                               "fallback_region",
                                               "region_changed",
                                               "no_address"};

double in_seconds(std::int64_t milliseconds) { return static_cast<double>(milliseconds) / 1000; }

/// Passes metrics and their samples to two visitors.
class Samples {
 public:
  Samples(const SampleVisitor& on_metric, const SampleVisitor& on_sample)
      : on_metric_{on_metric}, on_sample_{on_sample} {}

  /// Selects the metric of the following samples.
  void begin_metric(std::string_view name, std::string_view help) {
    name_ = name;
    help_ = help;
    on_metric_(described());
  }

  void add(double value, std::initializer_list<Sample::Label> given = {}) const {
    std::vector<std::string> texts;
    for (const Sample::Label& label : given) texts.push_back(as_label(label.value));
    std::vector<Sample::Label> labels{given};
    for (std::size_t i = 0; i < labels.size(); ++i) labels[i].value = texts[i];
    Sample sample = described();
    sample.labels = labels;
    sample.value = value;
    on_sample_(sample);
  }

 private:
  [[nodiscard]] Sample described() const {
    return {.name = name_,
            .help = help_,
            .type = name_.ends_with("_total") ? Sample::Type::counter : Sample::Type::gauge};
  }

  const SampleVisitor &on_metric_, &on_sample_;
  std::string name_, help_;
};

void sample_identity(Samples& out, const std::vector<Member>& members) {
  out.begin_metric("geolru_info", "The name, region and library version of this node. Always 1.");
  for (const Member& member : members) {
    if (member.self)
      out.add(1, {{"node", member.name}, {"region", member.region}, {"version", GEOLRU_VERSION}});
  }
}

void sample_health(Samples& out, const Health& health) {
  out.begin_metric("geolru_ready", "1 if this node should get traffic.");
  out.add(health.ready ? 1 : 0);
  out.begin_metric("geolru_caught_up", "1 if this node has the writes of every member that it can reach.");
  out.add(health.caught_up ? 1 : 0);
  out.begin_metric("geolru_warm", "1 if this node has copied its share of the region's keys.");
  out.add(health.warm ? 1 : 0);
  if (!health.member.empty()) {
    out.begin_metric("geolru_following", "The member of this follower. Always 1.");
    out.add(1, {{"member", health.member}});
  }

  out.begin_metric("geolru_problem", "1 if this node has the problem that the label names.");
  std::set<std::string_view> present;
  for (const Problem& problem : health.problems) present.insert(problem.code);
  for (const std::string_view code : known_problems) out.add(present.erase(code) ? 1 : 0, {{"code", code}});
  for (const std::string_view code : present) out.add(1, {{"code", code}});
}

void sample_staleness(Samples& out, const std::vector<Staleness>& regions) {
  out.begin_metric("geolru_staleness_seconds",
                   "Upper bound of the replication lag behind a region's reachable members.");
  for (const Staleness& other : regions) out.add(in_seconds(other.age.count()), {{"region", other.region}});
  out.begin_metric("geolru_staleness_of_all_seconds",
                   "Upper bound of the replication lag behind a region, including its unreachable members.");
  for (const Staleness& other : regions)
    out.add(in_seconds(other.age_of_all.count()), {{"region", other.region}});
}

void sample_stats(Samples& out, const Stats& stats) {
  for (const GaugeInfo& gauge : gauge_table()) {
    out.begin_metric(gauge.metric, gauge.help);
    const std::int64_t value = gauge.read(stats);
    out.add(gauge.type == GaugeInfo::Type::milliseconds ? in_seconds(value) : static_cast<double>(value));
  }
  for (const auto& [name, counter] : counter_names) {
    std::string metric = "geolru_" + std::string{name};
    const bool is_time = metric.ends_with("_us");  // Prometheus measures times in seconds.
    if (is_time) metric.replace(metric.size() - 2, 2, "seconds");
    out.begin_metric(metric + "_total", counter_help(name));
    const std::uint64_t value = stats.*counter;
    out.add(is_time ? in_seconds(static_cast<std::int64_t>(value / 1000)) : static_cast<double>(value));
  }
}

void sample_kinds(Samples& out, const std::vector<KindReads>& kinds) {
  out.begin_metric("geolru_kind_hits_total", "Estimated hits, grouped by the first word of the key.");
  for (const KindReads& kind : kinds) out.add(static_cast<double>(kind.hits), {{"kind", kind.label}});
  out.begin_metric("geolru_kind_misses_total", "Estimated misses, grouped by the first word of the key.");
  for (const KindReads& kind : kinds) out.add(static_cast<double>(kind.misses), {{"kind", kind.label}});
}

}  // namespace

void for_each_sample(const Cache& cache, const std::function<void(const Sample&)>& visit) {
  for_each_metric(cache, [](const Sample&) {}, visit);
}

void for_each_metric(const Cache& cache, const SampleVisitor& on_metric, const SampleVisitor& on_sample) {
  Samples out{on_metric, on_sample};
  sample_identity(out, cache.members());
  sample_health(out, cache.health());
  sample_staleness(out, cache.staleness());
  sample_stats(out, cache.stats());
  sample_kinds(out, Inspector::reads_by_label(cache));
  out.begin_metric("geolru_prefix_matches_total", "Values stored under each configured key prefix.");
  for (const auto& [list, prefix, matches] : cache.usage().prefixes)
    out.add(static_cast<double>(matches), {{"list", list}, {"prefix", prefix}});
}

}  // namespace geolru
