// server/base/metrics.hpp – the server's own counters and gauges. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>

#include "server/base/refused_commands.hpp"

namespace geolru::server {

/// A number that the loop changes and any thread may read.
class Metric {
 public:
  void set(std::uint64_t value) { value_.store(value, std::memory_order_relaxed); }
  void add(std::uint64_t amount = 1) { set(get() + amount); }
  [[nodiscard]] std::uint64_t get() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> value_ = 0;
};

struct Metrics {
  Metric clients;
  Metric loading;  ///< 1 while commands on keys are held or refused, because the node is joining its cluster.
  Metric connections;
  Metric connections_rejected;
  Metric clients_over_limit;
  Metric buffer_bytes;
  Metric protocol_errors;
  Metric authentication_failures;
  Metric commands;
  Metric command_errors;
  Metric invalidations;
  Metric bytes_received;
  Metric bytes_sent;
  Metric hits;    ///< Keys for which a command returned a value, from this node or another.
  Metric misses;  ///< Keys for which it returned none.
  RefusedCommands refused_commands;
};

}  // namespace geolru::server
