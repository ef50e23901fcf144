// lib/load/timing.hpp – averages how long loaders run.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

namespace geolru {

/// An exponentially weighted moving average of the time that loaders take. Thread-safe; of two concurrent
/// samples, one may be lost.
class LoadTime {
 public:
  void add(std::chrono::microseconds took) {
    const std::chrono::microseconds before = average().value_or(took);
    average_us_.store((before + (took - before) / 8).count(), std::memory_order_relaxed);
  }
  /// Returns nullopt before the first sample.
  [[nodiscard]] std::optional<std::chrono::microseconds> average() const {
    const std::int64_t us = average_us_.load(std::memory_order_relaxed);
    return us < 0 ? std::nullopt : std::optional{std::chrono::microseconds{us}};
  }

 private:
  std::atomic<std::int64_t> average_us_{-1};
};

}  // namespace geolru
