// server/commands/services.hpp – what a command may use of its server. Loop-bound.
#pragma once

#include <optional>
#include <random>
#include <vector>

#include "server/base/log.hpp"
#include "server/base/mailbox.hpp"
#include "server/base/metrics.hpp"
#include "server/commands/caller.hpp"
#include "server/commands/command_stats.hpp"
#include "server/keys/hash_rewrites.hpp"
#include "server/keys/keyspace.hpp"
#include "server/keys/scans.hpp"
#include "server/script/interpreter.hpp"

namespace geolru::server {

/// The clients of a server.
class Callers {
 public:
  /// Returns null if the client has gone.
  [[nodiscard]] virtual Caller* find_caller(ClientId id) const = 0;
  /// Returns all clients, in the order of their ids.
  [[nodiscard]] virtual std::vector<Caller*> callers() const = 0;
  /// Returns whether Sentinel's clients may use this server.
  [[nodiscard]] virtual bool takes_callers() const = 0;

 protected:
  ~Callers() = default;
};

struct Services {
  const Settings& settings;
  const Ms& now;        ///< The event loop's monotonic clock.
  const Ms started_at;  ///< Since the Unix epoch.
  const Callers& clients;
  Cache& cache;
  Keyspace& keyspace;
  Tracking& tracking;
  Mailbox& mailbox;
  Metrics& metrics;
  CommandStats& command_stats;

  const std::chrono::steady_clock::time_point constructed_at = std::chrono::steady_clock::now();
  HashRewrites hash_rewrites = {};
  LimitedLog flush_log{LogLevel::info, 10, std::chrono::minutes{1}, "calls of FLUSHDB or FLUSHALL"};
  std::mt19937_64 random{std::random_device{}()};         ///< For RANDOMKEY and HRANDFIELD.
  std::optional<Interpreter> interpreter = std::nullopt;  ///< Starts with the first script.
  Scans scans{random()};
};

}  // namespace geolru::server
