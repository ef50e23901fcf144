// server/ops/probes.hpp – serves /metrics, /healthz, /readyz and /status on a thread of its own. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <geolru/cache.hpp>

#include "server/base/metrics.hpp"
#include "server/net/socket.hpp"

struct MHD_Daemon;

namespace geolru::server {

/// The answers to HTTP requests.
class Probes {
 public:
  struct Answer {
    unsigned status = 200;
    std::string body;
    const char* type = "text/plain; charset=utf-8";
  };

  /// The parts of a running server that other threads may read.
  struct Probed {
    const Cache& cache;
    const Options& options;
    const Metrics& metrics;
  };
  /// Until this call, the server is loading its snapshot. The node must outlive all calls of `answer`.
  void note_started(const Probed& node) {
    note_loop_is_alive();
    node_ = &probed_.emplace(node);
  }
  /// Called with each log line of the cache. Notes the progress of the snapshot's load and save, and
  /// what the member has made of the file "members".
  void note_log_line(std::string_view text);
  [[nodiscard]] bool has_saved() const { return has_saved_; }
  /// The event loop calls this regularly. Without these calls, /healthz fails.
  void note_loop_is_alive() { loop_seen_at_ = Steady::now(); }
  /// From now on /readyz fails, while /healthz succeeds until the process ends. `step` must be a literal.
  void note_stopping(const char* step) { stop_step_ = step; }
  /// Called instead of note_stopping() for the last step, which closes the cache.
  void note_closing(const char* step) {
    note_stopping(step);
    is_closing_ = true;
  }

  struct Progress {
    /// The steps of `stopping` have timeouts. `loading` and `closing` last for as long as the disk takes.
    enum Phase : std::uint8_t { loading, starting, warm, stuck, stopping, closing } phase = starting;
    std::string text;          ///< One line, which gives the reason for the phase.
    std::size_t advances = 0;  ///< In those two phases, how often the load and the save have advanced.
  };
  [[nodiscard]] Progress progress() const;

  [[nodiscard]] Answer answer(std::string_view method, std::string_view path) const;

 private:
  using Steady = std::chrono::steady_clock;

  [[nodiscard]] static std::string metrics(const Probed* node);
  [[nodiscard]] std::string members_file_text() const;
  [[nodiscard]] bool is_stuck() const;
  struct Readiness {
    Answer answer;
    bool is_warm = false;  ///< Also true for a member that stands aside, although its answer is a failure.
  };
  [[nodiscard]] Readiness readiness(const Probed* node) const;

  std::optional<Probed> probed_;
  std::atomic<const Probed*> node_ = nullptr;  // Publishes `probed_` to the other threads.
  mutable std::mutex mutex_;
  std::string load_progress_;                   // Guarded by `mutex_`.
  std::deque<std::string> members_file_lines_;  // The latest ones. Guarded by `mutex_`.
  std::atomic<Steady::time_point> loop_seen_at_ = Steady::now();
  std::atomic<const char*> stop_step_ = nullptr;
  std::atomic<bool> is_closing_ = false, has_saved_ = false;
  std::atomic<std::size_t> advances_ = 0;
};

class HttpServer {
 public:
  /// Throws std::runtime_error.
  HttpServer(Socket socket, Probes& probes);

 private:
  // The sockets of the connections, oldest first. Only the daemon's thread uses them.
  std::unique_ptr<std::vector<int>> connections_ = std::make_unique<std::vector<int>>();
  std::unique_ptr<MHD_Daemon, void (*)(MHD_Daemon*)> daemon_;
};

}  // namespace geolru::server
