// lib/observe/metrics.cpp – prints the samples of caches in Prometheus' text format.
#include <geolru/metrics.hpp>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <set>
#include <stdexcept>
#include <utility>
#include <vector>

#include "crdt/base/text.hpp"
#include "lib/observe/labels.hpp"
#include "lib/observe/samples.hpp"

namespace geolru {
namespace {

void append_label_value(std::string& out, std::string_view value) {
  for (const char each : value) {
    if (each == '"' || each == '\\' || each == '\n') out += '\\';
    out += each == '\n' ? 'n' : each;
  }
}

/// Durations have milliseconds, and all other values are whole. The locale has no effect.
void append_sample_value(std::string& out, const Sample& sample) {
  const bool is_duration = sample.name.ends_with("_seconds") || sample.name.ends_with("_seconds_total");
  std::array<char, 32> digits{};
  const auto printed = std::to_chars(digits.data(), digits.data() + digits.size(), sample.value,
                                     std::chars_format::fixed, is_duration ? 3 : 0);
  out.append(digits.data(), printed.ptr);
}

/// Collects samples, and prints those of each metric together below its HELP and TYPE lines.
class Exposition {
 public:
  /// Adds the samples of a cache. With a `name`, each gets the label `cache`.
  void add(const Cache& cache, std::optional<std::string_view> name = std::nullopt) {
    const auto describe = [&](const Sample& metric) { lines_of(metric); };
    for_each_metric(cache, describe, [&](const Sample& sample) {
      std::string& out = lines_of(sample);
      out += sample.name;
      char separator = '{';
      const auto append_label = [&](const Sample::Label& label) {
        out.append(1, std::exchange(separator, ',')).append(label.name).append("=\"");
        append_label_value(out, label.value);
        out += '"';
      };
      if (name) append_label({"cache", *name});
      for (const Sample::Label& label : sample.labels) append_label(label);
      out += separator == ',' ? "} " : " ";
      append_sample_value(out, sample);
      out += '\n';
    });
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

  std::string& lines_of(const Sample& sample) {
    const auto found = std::ranges::find(metrics_, sample.name, &Metric::name);
    if (found != metrics_.end()) return found->lines;
    std::string& out = metrics_.emplace_back(Metric{.name = std::string{sample.name}}).lines;
    out.append("# HELP ").append(sample.name).append(" ").append(sample.help);
    out.append("\n# TYPE ").append(sample.name);
    return out.append(sample.type == Sample::Type::counter ? " counter\n" : " gauge\n");
  }

  std::vector<Metric> metrics_;
};

}  // namespace

std::string prometheus_text(const Cache& cache) {
  Exposition out;
  out.add(cache);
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
    out.add(cache, as_label(name));
  }
  return out.text();
}

}  // namespace geolru
