#include <geolru/metrics.hpp>

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <set>
#include <stdexcept>
#include <utility>
#include <vector>

#include <geolru/version.hpp>

#include "crdt/base/hexadecimal.hpp"
#include "crdt/base/text.hpp"
#include "lib/inspect.hpp"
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
                                               "neighbour_far",
                                               "fallback_region",
                                               "region_changed"};

/// Returns the length of the UTF-8 sequence at the start of `text`, or 0 if that sequence is invalid.
std::size_t utf8_sequence_length(std::string_view text) {
  const auto lead = static_cast<unsigned char>(text[0]);
  if (lead < 0x80) return 1;
  if (lead < 0xc2 || lead > 0xf4) return 0;
  const std::size_t length = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  if (text.size() < length) return 0;
  std::uint32_t point = lead & (0x7fU >> length);
  for (const char next : text.substr(1, length - 1)) {
    if ((next & 0xc0) != 0x80) return 0;
    point = point << 6 | (next & 0x3fU);
  }
  const bool overlong = (length == 3 && point < 0x800) || (length == 4 && point < 0x10000);
  const bool surrogate = point >= 0xd800 && point <= 0xdfff;
  return overlong || surrogate || point > 0x10ffff ? 0 : length;
}

/// Escapes a label value. Prometheus rejects a whole scrape for one byte that is not UTF-8.
void append_label_value(std::string& out, std::string_view value) {
  while (!value.empty()) {
    const std::size_t length = utf8_sequence_length(value);
    if (length == 0) {
      out += "\\\\x";
      crdt::append_hexadecimal(out, static_cast<unsigned char>(value[0]), 2);
    } else if (value[0] == '\n') {
      out += "\\n";
    } else {
      if (value[0] == '"' || value[0] == '\\') out += '\\';
      out += value.substr(0, length);
    }
    value.remove_prefix(std::max<std::size_t>(length, 1));
  }
}

/// Formats milliseconds as seconds, whatever the locale is.
std::string seconds_text(std::int64_t milliseconds) {
  const std::int64_t magnitude = milliseconds < 0 ? -milliseconds : milliseconds;
  return (milliseconds < 0 ? "-" : "") + std::to_string(magnitude / 1000) + '.' +
         std::to_string(1000 + magnitude % 1000).substr(1);
}

/// Collects samples, and prints those of each metric together below its HELP and TYPE lines.
class Exposition {
 public:
  using Label = std::pair<std::string_view, std::string_view>;

  /// Gives all following samples the label `cache`. The name must outlive those calls.
  void begin_cache(std::string_view name) { cache_ = name; }

  /// Selects the metric of the following samples. A name that ends with "_total" is that of a counter.
  void begin_metric(std::string_view name, std::string_view help) {
    const auto found = std::ranges::find(metrics_, name, &Metric::name);
    current_ = static_cast<std::size_t>(found - metrics_.begin());
    if (found != metrics_.end()) return;
    std::string& out = metrics_.emplace_back(Metric{.name = std::string{name}}).lines;
    out.append("# HELP ").append(name).append(" ").append(help);
    out.append("\n# TYPE ").append(name).append(name.ends_with("_total") ? " counter\n" : " gauge\n");
  }

  void add(std::string_view value, std::initializer_list<Label> labels = {}) {
    std::string& out = metrics_[current_].lines;
    out += metrics_[current_].name;
    char separator = '{';
    const auto append_label = [&](const Label& label) {
      out.append(1, std::exchange(separator, ',')).append(label.first).append("=\"");
      append_label_value(out, label.second);
      out += '"';
    };
    if (cache_) append_label({"cache", *cache_});
    for (const Label& label : labels) append_label(label);
    out.append(separator == ',' ? "} " : " ").append(value).append("\n");
  }

  [[nodiscard]] std::string text() const {
    std::string all;
    for (const Metric& metric : metrics_) all += metric.lines;
    return all;
  }

 private:
  struct Metric {
    std::string name = {};
    std::string lines = {};
  };

  std::vector<Metric> metrics_;
  std::size_t current_ = 0;
  std::optional<std::string_view> cache_;
};

void expose_identity(Exposition& out, const std::vector<Member>& members) {
  out.begin_metric("geolru_info", "The name, region and library version of this node. Always 1.");
  for (const Member& member : members) {
    if (member.self)
      out.add("1", {{"node", member.name}, {"region", member.region}, {"version", GEOLRU_VERSION}});
  }
}

void expose_health(Exposition& out, const Health& health) {
  out.begin_metric("geolru_ready", "1 if this node should get traffic.");
  out.add(health.ready ? "1" : "0");
  out.begin_metric("geolru_caught_up", "1 if this node has the writes of every member that it can reach.");
  out.add(health.caught_up ? "1" : "0");
  out.begin_metric("geolru_warm", "1 if this node has copied its share of the region's keys.");
  out.add(health.warm ? "1" : "0");
  if (!health.member.empty()) {
    out.begin_metric("geolru_following", "The member of this follower. Always 1.");
    out.add("1", {{"member", health.member}});
  }

  out.begin_metric("geolru_problem", "1 if this node has the problem that the label names.");
  std::set<std::string_view> present;
  for (const Problem& problem : health.problems) present.insert(problem.code);
  for (const std::string_view code : known_problems)
    out.add(present.erase(code) ? "1" : "0", {{"code", code}});
  for (const std::string_view code : present) out.add("1", {{"code", code}});
}

void expose_staleness(Exposition& out, const std::vector<Staleness>& regions) {
  out.begin_metric("geolru_staleness_seconds",
                   "Upper bound of the replication lag behind a region's reachable members.");
  for (const Staleness& other : regions) out.add(seconds_text(other.age.count()), {{"region", other.region}});
  out.begin_metric("geolru_staleness_of_all_seconds",
                   "Upper bound of the replication lag behind a region, including its unreachable members.");
  for (const Staleness& other : regions)
    out.add(seconds_text(other.age_of_all.count()), {{"region", other.region}});
}

void expose_stats(Exposition& out, const Stats& stats) {
  for (const GaugeInfo& gauge : gauge_table()) {
    out.begin_metric(gauge.metric, gauge.help);
    const std::int64_t value = gauge.read(stats);
    out.add(gauge.type == GaugeInfo::Type::milliseconds ? seconds_text(value) : std::to_string(value));
  }
  for (const auto& [name, counter] : counter_names) {
    std::string metric = "geolru_" + std::string{name};
    const bool is_time = metric.ends_with("_us");  // Prometheus measures times in seconds.
    if (is_time) metric.replace(metric.size() - 2, 2, "seconds");
    out.begin_metric(metric + "_total", counter_help(name));
    const std::uint64_t value = stats.*counter;
    out.add(is_time ? seconds_text(static_cast<std::int64_t>(value / 1000)) : std::to_string(value));
  }
}

void expose_kinds(Exposition& out, const std::vector<KindReads>& kinds) {
  out.begin_metric("geolru_kind_hits_total", "Estimated hits, grouped by the first word of the key.");
  for (const KindReads& kind : kinds) out.add(std::to_string(kind.hits), {{"kind", kind.label}});
  out.begin_metric("geolru_kind_misses_total", "Estimated misses, grouped by the first word of the key.");
  for (const KindReads& kind : kinds) out.add(std::to_string(kind.misses), {{"kind", kind.label}});
}

void expose_cache(Exposition& out, const Cache& cache) {
  expose_identity(out, cache.members());
  expose_health(out, cache.health());
  expose_staleness(out, cache.staleness());
  expose_stats(out, cache.stats());
  expose_kinds(out, Inspector::reads_by_label(cache));
  out.begin_metric("geolru_prefix_matches_total", "Values stored under each configured key prefix.");
  for (const auto& [list, prefix, matches] : cache.usage().prefixes)
    out.add(std::to_string(matches), {{"list", list}, {"prefix", prefix}});
}

}  // namespace

std::string prometheus_text(const Cache& cache) {
  Exposition out;
  expose_cache(out, cache);
  return out.text();
}

std::string prometheus_text(std::span<const NamedCache> caches) {
  Exposition out;
  std::set<std::string_view> names;
  for (const auto& [name, cache] : caches) {
    if (!names.insert(name).second) {
      throw std::invalid_argument{"geolru: prometheus_text was given two caches called " + text::quote(name) +
                                  "; give each cache its own name"};
    }
    out.begin_cache(name);
    expose_cache(out, cache);
  }
  return out.text();
}

}  // namespace geolru
