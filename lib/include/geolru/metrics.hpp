// geolru/metrics.hpp – the statistics and health of a cache, as samples or in Prometheus' text format. Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include <geolru/cache.hpp>
#include <geolru/export.hpp>

namespace geolru {

/// A numeric member of Stats that is not a counter.
struct GaugeInfo {
  enum class Type : std::uint8_t { number, milliseconds, boolean };

  const char* name;         ///< The name of the member, with the suffix "_ms" for a duration.
  std::string_view metric;  ///< The name in Prometheus, with the suffix "_seconds" for a duration.
  std::string_view help;
  Type type;
  std::int64_t (*read)(const Stats& stats);
};

/// Returns all gauges, to export them beside `counter_names`.
[[nodiscard]] GEOLRU_API std::span<const GaugeInfo> gauge_table();

/// The current value of one series of a metric. Its strings are valid only during the call that gets it.
struct Sample {
  enum class Type : std::uint8_t { counter, gauge };
  struct Label {
    std::string_view name;
    std::string_view value;  ///< Valid UTF-8. Any other byte of the user's text appears as `\xNN`.
  };

  std::string_view name;  ///< The name in Prometheus. That of a counter ends with "_total".
  std::string_view help;
  Type type = Type::gauge;
  std::span<const Label> labels;
  double value = 0;  ///< A duration is in seconds.
};

/// Calls `visit` with each sample of prometheus_text(), for a collector of prometheus-cpp or OpenTelemetry. The
/// samples of one metric follow each other. No lock is held during `visit`, and its exceptions reach the caller.
GEOLRU_API void for_each_sample(const Cache& cache, const std::function<void(const Sample&)>& visit);

/// The Content-Type of an HTTP response whose body is the result of prometheus_text().
inline constexpr char prometheus_content_type[] = "text/plain; version=0.0.4; charset=utf-8";

/// Returns the metrics of `cache`, to be served at /metrics or appended to the program's own.
///
/// - Each of `counter_names` is a counter called `geolru_NAME_total`. A time such as `fetch_wait_us` is
///   converted, and called `geolru_fetch_wait_seconds_total`.
/// - The gauges of Stats are in bytes and seconds.
/// - `geolru_staleness_seconds` and `geolru_staleness_of_all_seconds` have a sample for each other region.
/// - `geolru_ready`, `geolru_caught_up` and `geolru_problem` report Health.
/// - `geolru_kind_hits_total` and `geolru_kind_misses_total` estimate the reads by the first word of their
/// keys.
///
/// In a label, a byte that is not valid UTF-8 appears as `\xNN`. The call takes every lock of the store in
/// turn, like `Cache::stats`, so make it once for each scrape.
[[nodiscard]] GEOLRU_API std::string prometheus_text(const Cache& cache);

/// One of several caches in a process.
struct NamedCache {
  std::string_view name;  ///< The value of the label `cache`.
  const Cache& cache;
};

/// Returns the metrics of several caches, which the label `cache` tells apart. Their single texts cannot be
/// concatenated, because the format allows each metric only once. Throws std::invalid_argument if two caches
/// have the same name.
[[nodiscard]] GEOLRU_API std::string prometheus_text(std::span<const NamedCache> caches);

}  // namespace geolru
