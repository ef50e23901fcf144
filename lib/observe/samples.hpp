// lib/observe/samples.hpp – visits the metrics of a cache, including those that have no sample at present.
#pragma once

#include <functional>

#include <geolru/metrics.hpp>

namespace geolru {

using SampleVisitor = std::function<void(const Sample&)>;

/// Like for_each_sample(), but also calls `on_metric` before each metric's samples, without labels or a value.
void for_each_metric(const Cache& cache, const SampleVisitor& on_metric, const SampleVisitor& on_sample);

}  // namespace geolru
