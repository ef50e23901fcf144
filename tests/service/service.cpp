// tests/service/service.cpp – one process of a service that caches the rows of a database, by the public API alone.
//
// The cache takes its options from GEOLRU_* variables, and the workload from SERVICE_* variables. The process generates its
// own requests. It answers each command on its standard input with one line of JSON, and shuts down when the input ends.
#include <geolru/cache.hpp>
#include <geolru/config.hpp>

#include <algorithm>
#include <cmath>
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <random>
#include <stdexcept>
#include <thread>
#include <utility>
#include <vector>

#include "tests/service/database.hpp"
#include "tests/service/tagged_entries.hpp"

namespace geolru::service {
namespace {

using std::chrono::milliseconds;

std::string variable(const std::string& name) {
  const char* const value = std::getenv(("SERVICE_" + name).c_str());
  if (value == nullptr) throw std::invalid_argument{"SERVICE_" + name + " is not set; use tests/service/run"};
  return value;
}
unsigned number(const std::string& name) { return static_cast<unsigned>(std::stoul(variable(name))); }

/// See `Workload` in cluster.py for the meaning of each member.
struct Workload {
  unsigned id = number("ID");
  unsigned seed = number("SEED");
  unsigned rows = number("ROWS");
  unsigned absent_rows = number("ABSENT_ROWS");
  unsigned constant_rows = number("CONSTANT_ROWS");
  bool owns_loader = variable("OWNS_LOADER") == "True";
  unsigned reads_per_s = number("READS_PER_S");
  unsigned writes_per_s = number("WRITES_PER_S");
  milliseconds query_time{number("QUERY_MS")};
  unsigned round_trip_ms = number("ROUND_TRIP_MS");
};

struct DatabaseDown : std::exception {};

/// Whether the calling thread has run a query since it last cleared this.
thread_local bool has_queried = false;

std::string key_of(std::size_t row) { return "row:" + std::to_string(row); }

/// A value is its key, its version and padding, separated by spaces.
std::string value_of(std::size_t row, std::uint64_t version) {
  return key_of(row) + ' ' + std::to_string(version) + ' ' + std::string(200, '.');
}

std::optional<std::uint64_t> version_in(const Value& value, std::size_t row) {
  const std::string prefix = key_of(row) + ' ';
  if (!value.view().starts_with(prefix)) return std::nullopt;
  return std::stoull(std::string{value.view().substr(prefix.size())});
}

class Service {
 public:
  Service() {
    if (load_.rows > database_.rows.size()) throw std::invalid_argument{"SERVICE_ROWS is too large"};
    // A readiness probe keeps requests away from a starting process in the same way.
    if (!cache_.wait_ready(std::chrono::seconds{30}))
      throw std::runtime_error{"the cache does not get ready"};
    if (variable("IS_STOPPED") != "True") start_clients();
  }
  ~Service() { stop_clients(); }

  Answer execute(const std::string& command, unsigned argument) {
    if (command == "report") return report();
    if (command == "audit") return audit();
    if (command == "counters") return counters();
    if (command == "count_tagged") return tagged_.count();
    if (command == "await_tag_erase") return tagged_.await_erase();
    if (command == "set_tagged") {
      tagged_.set(argument);
    } else if (command == "erase_tag") {
      tagged_.erase();
    } else if (command == "set_database_down") {
      database_.is_down = argument;
    } else if (command == "read_constant_rows") {
      for (std::size_t row = 0; row < load_.constant_rows; ++row) read(row);
    } else if (command == "write_past") {
      write_past(argument);
    } else if (command == "start") {
      start_clients();
    } else if (command == "stop") {
      stop_clients();
    } else if (command == "freeze") {
      ++freezes_;
      std::raise(SIGSTOP);
      ++freezes_;
    } else if (command == "repeat_erases_of") {
      for (std::size_t row = 0; row < load_.rows; ++row) {
        if (database_.rows[row].was_written_by(argument)) cache_.erase(key_of(row));
      }
    } else if (command == "commit_without_erase") {
      for (std::size_t row = 0; row < load_.rows; ++row) database_.rows[row].commit(load_.id);
    } else {
      throw std::invalid_argument{"unknown command " + command};
    }
    return {};
  }

  /// Ends with writes, as the last requests before a deploy may be. The cache must still deliver their erases.
  void shut_down() {
    stop_clients();
    std::mt19937_64 random{load_.seed + load_.id};
    for (int i = 0; i < 5; ++i) write_any(random);
    cache_.drain(std::chrono::seconds{10});
    cache_.close();
  }

 private:
  Options options() {
    Options defaults{.log = [](LogLevel level, std::string_view line) {
      if (level >= LogLevel::info) std::cerr << std::to_string(now_ms()) + ' ' + std::string{line} + '\n';
    }};
    if (load_.owns_loader) {
      defaults.loader = [this](std::string_view key) {
        return query(std::stoul(std::string{key.substr(key.find(':') + 1)}));
      };
    }
    return options_from_env(std::move(defaults));
  }

  /// Starts a thread that makes requests at random intervals. It waits for each answer, as a client does.
  void start_client(double per_second, void (Service::*request)(std::mt19937_64&)) {
    clients_.emplace_back([this, per_second, request, index = static_cast<unsigned>(clients_.size())] {
      std::seed_seq seeds{load_.seed, load_.id, index};
      std::mt19937_64 random{seeds};
      std::uniform_real_distribution<double> pause_s{0, 2 / per_second};
      while (!stopping_) {
        (this->*request)(random);
        std::this_thread::sleep_for(std::chrono::duration<double>{pause_s(random)});
      }
    });
  }

  void start_clients() {
    constexpr unsigned readers = 8;
    stopping_ = false;
    for (unsigned i = 0; i < readers; ++i)
      start_client(static_cast<double>(load_.reads_per_s) / readers, &Service::read_any);
    if (load_.writes_per_s > 0) start_client(load_.writes_per_s, &Service::write_any);
  }

  void stop_clients() {
    stopping_ = true;
    for (std::thread& client : std::exchange(clients_, {})) client.join();
  }

  std::optional<std::string> query(std::size_t row) {
    has_queried = true;
    if (database_.is_down != 0) throw DatabaseDown{};
    if (row < load_.constant_rows) ++figures_.constant_loads;
    // The row is read before the delay, so that a commit can overtake the load.
    const bool exists = row >= load_.absent_rows;
    const std::uint64_t version = database_.rows[row].version();
    if (exists) ++figures_.loads;
    if (exists && database_.rows[row].note_load(version)) ++figures_.ideal_loads;
    const std::uint64_t due = now_ms() + static_cast<std::uint64_t>(load_.query_time.count());
    std::this_thread::sleep_for(load_.query_time);
    if (now_ms() > due + load_.round_trip_ms / 4) ++figures_.slow_queries;
    if (!exists) return std::nullopt;
    return value_of(row, version);
  }

  std::optional<Value> read(std::size_t row) {
    const std::string key = key_of(row);
    const bool was_held = cache_.contains(key);
    has_queried = false;
    auto value = load_.owns_loader ? cache_.get(key)
                                   : cache_.get_or_load(key, [&](std::string_view) { return query(row); });
    if (row < load_.constant_rows && (!was_held || has_queried)) ++figures_.constant_waits;
    return value;
  }

  [[nodiscard]] std::size_t draw_row(std::mt19937_64& random) const {
    // Squaring makes the first rows the most popular ones.
    const double share = std::pow(std::uniform_real_distribution<double>{}(random), 2);
    return static_cast<std::size_t>(share * load_.rows);
  }

  /// Leaves behind what a long service would: keys that nobody reads again, and after them the popular rows. No
  /// process may commit meanwhile.
  void write_past(unsigned keys) {
    std::mt19937_64 random{load_.seed + load_.id + past_keys_};
    for (unsigned i = 0; i < keys; ++i) {
      cache_.set("past:" + std::to_string(load_.id) + ':' + std::to_string(past_keys_++),
                 std::string(100, '.'), std::chrono::hours{1});
      // A larger burst would overrun the streams of such small nodes.
      if (i % 20 == 0) std::this_thread::sleep_for(milliseconds{10});
    }
    for (unsigned i = 0; i < std::min(keys, load_.rows); ++i) {
      const std::size_t row = draw_row(random);
      if (row >= std::max(load_.absent_rows, load_.constant_rows) && !cache_.contains(key_of(row)))
        cache_.set(key_of(row), value_of(row, database_.rows[row].version()));
      if (i % 20 == 0) std::this_thread::sleep_for(milliseconds{10});
    }
  }

  void read_any(std::mt19937_64& random) {
    const std::size_t row = draw_row(random);
    const std::uint64_t oldest_allowed = erased_here_[row];
    const unsigned freezes = freezes_;
    const std::uint64_t began = now_ms();
    std::optional<Value> value;
    try {
      value = read(row);
    } catch (const DatabaseDown&) {
      ++figures_.failed_reads;
      if (row < load_.constant_rows) ++figures_.constant_failures;
      return;
    }
    const std::uint64_t took = now_ms() - began;
    ++figures_.reads;
    // A read in a frozen process is slow through no fault of the cache.
    if (freezes % 2 == 0 && freezes == freezes_) raise_to(figures_.slowest_ms, took);
    if (took >= load_.round_trip_ms) ++figures_.slow_reads;
    if (!value && row < load_.absent_rows) return;

    const auto version = value ? version_in(*value, row) : std::nullopt;
    if (!version || *version < oldest_allowed) {
      ++figures_.wrong_reads;
      std::cerr << "wrong read of " + key_of(row) + ", erased here at version " +
                       std::to_string(oldest_allowed) + ": " +
                       std::string{value ? value->view().substr(0, 24) : "nothing"} + '\n';
      return;
    }
    const std::uint64_t stale_ms = database_.rows[row].stale_ms(*version, began);
    raise_to(figures_.stalest_ms, stale_ms);
    if (stale_ms > 1000) ++figures_.stale_reads;
  }

  void write_any(std::mt19937_64& random) {
    if (database_.is_down != 0) return;
    const std::size_t row = load_.constant_rows + random() % (load_.rows - load_.constant_rows);
    const std::uint64_t version = database_.rows[row].commit(load_.id);
    cache_.erase(key_of(row));
    database_.rows[row].note_erase(version);
    raise_to(erased_here_[row], version);
    ++figures_.writes;
  }

  /// Returns the figures of all processes since the last report.
  Answer report() {
    const auto take = [](Number& figure) { return figure.exchange(0); };
    return {{"reads", take(figures_.reads)},
            {"writes", take(figures_.writes)},
            {"loads", take(figures_.loads)},
            {"ideal_loads", take(figures_.ideal_loads)},
            {"stale_reads", take(figures_.stale_reads)},
            {"wrong_reads", take(figures_.wrong_reads)},
            {"failed_reads", take(figures_.failed_reads)},
            {"constant_loads", take(figures_.constant_loads)},
            {"constant_waits", take(figures_.constant_waits)},
            {"constant_failures", take(figures_.constant_failures)},
            {"slow_reads", take(figures_.slow_reads)},
            {"slow_queries", take(figures_.slow_queries)},
            {"stalest_ms", take(figures_.stalest_ms)},
            {"slowest_ms", take(figures_.slowest_ms)}};
  }

  /// Compares every row that this node holds with the database.
  Answer audit() {
    std::uint64_t outdated = 0;
    for (std::size_t row = 0; row < load_.rows; ++row) {
      const auto value = cache_.contains(key_of(row)) ? cache_.get(key_of(row)) : std::nullopt;
      if (value && version_in(*value, row) != database_.rows[row].version()) ++outdated;
    }
    const Stats stats = cache_.stats();
    return {{"outdated", outdated},
            {"members", stats.members},
            {"stale_served", stats.stale_served},
            {"records_in", stats.records_in},
            {"tls_handshakes", stats.tls_handshakes},
            {"warm", cache_.health().warm}};
  }

  [[nodiscard]] Answer counters() const {
    const Stats stats = cache_.stats();
    Answer answer;
    for (const auto& [name, counter] : counter_names) answer.emplace_back(name, stats.*counter);
    return answer;
  }

  const Workload load_;
  Database& database_ = Database::open(variable("DATABASE"));
  Figures& figures_ = database_.figures;
  Cache cache_{options()};
  TaggedEntries tagged_{cache_, database_};
  std::vector<Number> erased_here_ =
      std::vector<Number>(load_.rows);  // The latest version that this process wrote.
  std::atomic<unsigned> freezes_{0};    // Odd while the process is frozen.
  std::atomic<bool> stopping_{false};
  std::vector<std::thread> clients_;
  unsigned past_keys_ = 0;
};

}  // namespace
}  // namespace geolru::service

int main() try {
  geolru::service::Service service;
  std::string command;
  for (unsigned argument = 0; std::cin >> command >> argument;) {
    std::string members;
    for (const auto& [name, value] : service.execute(command, argument))
      members += (members.empty() ? "\"" : ", \"") + std::string{name} + "\": " + std::to_string(value);
    std::cout << '{' << members << '}' << std::endl;
  }
  service.shut_down();
} catch (const std::exception& problem) {
  std::cerr << "service: " << problem.what() << '\n';
  return 1;
}
