// server/session/node.hpp – the cache, and the state that all sessions share. Loop-bound, except where noted.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include <geolru/cache.hpp>

#include "server/base/log.hpp"
#include "server/base/mailbox.hpp"
#include "server/commands/command_stats.hpp"
#include "server/config/settings.hpp"
#include "server/keys/hash_rewrites.hpp"
#include "server/keys/key_batches.hpp"
#include "server/keys/key_locks.hpp"
#include "server/keys/keyspace.hpp"
#include "server/keys/scans.hpp"
#include "server/keys/tracking.hpp"
#include "server/resp/parser.hpp"
#include "server/script/interpreter.hpp"

namespace geolru::server {

class Caller;
class Session;
using Values = std::vector<std::optional<Value>>;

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
};

/// Memory for the request that is being served. Sessions share it, which keeps idle ones small.
struct Workspace {
  Request request;
  std::vector<std::string_view> keys;
  std::deque<std::string> prefixed_keys;  ///< Backs `keys` outside database 0.
  std::vector<Entry> entries;
  std::vector<Lifetime> lifetimes;  ///< One for each of `entries`.
  /// Scratch space for one pipelined read-modify-write command (class Overlap): its arguments and its reply.
  std::vector<std::string_view> arguments;
  Buffer reply;
  std::vector<std::size_t> request_ends;
};

[[nodiscard]] bool has_problem(const Health& health, std::string_view code);

/// The order of the members matters: threads of the cache, the watch and the jobs use the members above them.
struct Node {
  /// Starts the cache, and throws like its constructor.
  explicit Node(Settings given);

  /// Returns null if the client has gone.
  [[nodiscard]] Session* find_session(ClientId id) const;
  /// Like find_session(), for commands.
  [[nodiscard]] Caller* find_caller(ClientId id) const;
  /// Returns all clients, in the order of their ids.
  [[nodiscard]] std::vector<Caller*> callers() const;

  /// Resumes a blocked client. Does nothing if the client has disconnected.
  void resume(ClientId id) const;
  void count_error(const Command* command, std::string_view text, bool is_rejected = false) {
    metrics.command_errors.add();
    command_stats.count_error(command, text, is_rejected);
  }
  [[nodiscard]] bool is_loading() const { return metrics.loading.get() != 0; }
  /// Returns true while commands on keys wait for the end of the loading, instead of being refused.
  [[nodiscard]] bool holds_commands() const { return is_loading() && is_starting; }
  /// Reads the cache's health. Wakes the sessions that were held, if they must not wait any longer.
  void check_health();

  Settings settings;
  const Ms started_at = unix_time();
  Ms now{};                             ///< The event loop's monotonic clock.
  const bool* starting_call = nullptr;  ///< Lets Waits recognise a callback that runs within its call.
  std::size_t fetched_value_bytes = std::size_t{32} << 10;  ///< The largest value of recent fetches.
  bool is_stopping = false;
  // As of the last check_health().
  bool is_starting = true;  ///< The first `connect_timeout` has not passed.
  bool withholds = false;   ///< The values of a snapshot are not confirmed yet.
  bool stands_aside = false;
  bool names_itself = false;  ///< Sentinel's clients may use this server.
  Metrics metrics;
  CommandStats command_stats;
  HashRewrites hash_rewrites;
  LimitedLog flush_log{LogLevel::info, 10, std::chrono::minutes{1}, "calls of FLUSHDB or FLUSHALL"};
  Workspace workspace;
  std::mt19937_64 random{std::random_device{}()};  ///< For RANDOMKEY and HRANDFIELD.
  std::optional<Interpreter> interpreter;          ///< Starts with the first script.
  Scans scans{random()};
  KeyLocks locks{[this](ClientId id) { resume(id); }};
  Mailbox mailbox;
  KeyBatches batches{cache, keyspace, [this](ClientId id) { mailbox.post_own([this, id] { resume(id); }); }};
  Cache cache;
  const std::chrono::steady_clock::time_point constructed_at = std::chrono::steady_clock::now();
  Tracking tracking;
  Keyspace keyspace;
  std::map<ClientId, Session*> sessions;
  std::map<ClientId, std::jthread> jobs;  ///< The threads of commands that would block the loop.
};

}  // namespace geolru::server
