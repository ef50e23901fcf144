// server/main.cpp – geolru-server: a geolru node that speaks the Redis protocol.
// docs/integrations/redis-clients.md is its manual.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <condition_variable>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <initializer_list>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <geolru/config.hpp>
#include <geolru/version.hpp>

#include "crdt/base/text.hpp"
#include "server/base/log.hpp"
#include "server/commands/table.hpp"
#include "server/config/command_line.hpp"
#include "server/handler/node.hpp"
#include "server/loop/server.hpp"
#include "server/ops/probes.hpp"
#include "server/ops/systemd.hpp"

namespace geolru::server {
namespace {

constexpr int exit_failure = 1;
constexpr int exit_bad_settings = 2;
/// A load reports its progress every 5 s.
constexpr std::chrono::seconds load_stall_max{15};

/// Only a Cache's constructor reads the files with the cluster's credentials. This one meets no other node.
void check_credential_files(const Options& options) {
  if (options.secret_file.empty() && options.tls.certificate.empty()) return;
  const Cache trial{{.listen = "127.0.0.1:0", .tls = options.tls, .secret_file = options.secret_file}};
}

/// Blocks exactly these signals in the calling thread, and in the threads that it starts afterwards.
void block_only(std::initializer_list<int> numbers) {
  sigset_t blocked;
  sigemptyset(&blocked);
  for (const int number : numbers) sigaddset(&blocked, number);
  pthread_sigmask(SIG_SETMASK, &blocked, nullptr);
}

/// Ends the process if a blocked signal waits for a load that no longer advances.
void watch_load(const std::stop_token& stop, const Probes& probes) {
  std::mutex mutex;
  std::unique_lock lock{mutex};
  std::condition_variable_any never;
  std::size_t seen = 0;
  std::chrono::seconds stalled{0};
  while (!never.wait_for(lock, stop, std::chrono::seconds{1}, [&] { return stop.stop_requested(); })) {
    if (const std::size_t advances = probes.progress().advances; std::exchange(seen, advances) != advances)
      stalled = {};
    sigset_t pending;
    sigpending(&pending);
    const bool must_stop = sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1;
    if (++stalled < load_stall_max || !must_stop) continue;
    log(LogLevel::error, "stopped during a start that makes no progress; check the disk of snapshot_dir");
    std::_Exit(exit_failure);
  }
}

void serve_until_signal(Node& node, Sockets& sockets, Probes& probes, std::optional<TlsContext> tls) {
  Server server{node, sockets, probes, std::move(tls)};
  probes.note_started({node.cache, node.settings.cache, node.metrics});
  log(LogLevel::info,
      "version " GEOLRU_VERSION " is serving in region " + text::quote(node.settings.cache.region));
  block_only({});
  server.run();
  // A request to reload must not end the process while it drains or writes its snapshot.
  block_only({SIGHUP});
}

/// Returns the exit code.
int run_server(Settings settings, std::optional<TlsContext> tls) {
  std::signal(SIGPIPE, SIG_IGN);
  set_log_level(settings.log_level);
  Probes probes;
  settings.cache.log = [&probes](LogLevel level, std::string_view text) {
    probes.note_log_line(text);
    log(level, text);
  };
  fit_clients_to_open_files(settings);
  dedicate_process();
  if (!settings.sentinel_name.empty()) enable_sentinel_commands();
  Sockets sockets{settings};
  // A signal waits for the end of the load, so that it does not count against the snapshot as an interruption.
  block_only({SIGTERM, SIGINT, SIGHUP});
  std::optional<Node> started;  // Outlives the threads that answer the probes.
  std::vector<HttpServer> http;
  http.reserve(sockets.http.size());
  for (Socket& socket : sockets.http) http.emplace_back(std::move(socket), probes);
  const std::jthread reporter = report_to_systemd(probes);
  std::jthread load_watch{watch_load, std::cref(probes)};
  Node& node = started.emplace(std::move(settings));
  load_watch = {};

  serve_until_signal(node, sockets, probes, std::move(tls));

  // SIGTERM and SIGINT have their default actions again, so another one ends the process at once.
  probes.note_stopping("handing keys to the neighbours");
  if (!node.cache.drain(node.settings.drain_timeout))
    log(LogLevel::warning, "not all keys were handed to the neighbours within drain_timeout");
  const bool saves = !node.settings.cache.snapshot_dir.empty();
  probes.note_closing(saves ? "saving the snapshot" : "leaving the cluster");
  node.cache.close();
  log(LogLevel::info, "stopped");
  return saves && !probes.has_saved() ? exit_failure : 0;
}

/// The library's errors name options as C++ does, as in "geolru: Options::listen". Here they are settings.
std::string in_terms_of_settings(std::string text) {
  for (const std::string_view word : {"geolru: ", "Options::"})
    for (std::size_t at = 0; (at = text.find(word, at)) != std::string::npos;) text.erase(at, word.size());
  return text;
}

/// A quoted value that was written as a URL may hold a password, before its host or in its query.
std::string without_credentials(std::string text) {
  const std::size_t scheme = text.find("://"), host = text.rfind('@');
  if (scheme == std::string::npos) return text;
  const std::size_t end = text.find('"', host == std::string::npos ? scheme : std::max(scheme, host));
  return text.replace(scheme + 3, end - scheme - 3, "...");
}

/// A socket or file must not get the number of a closed standard stream. The log would be written to it, and
/// libuv aborts when it closes such a number.
void open_standard_streams() {
  for (int number = STDIN_FILENO; number <= STDERR_FILENO; ++number)
    if (fcntl(number, F_GETFD) < 0) open("/dev/null", O_RDWR);
}

int run_program(int argc, char** argv) {
  open_standard_streams();
  try {
    std::optional<Invocation> invocation = read_invocation(argc, argv);
    if (!invocation) return 0;
    std::optional<TlsContext> tls;
    if (invocation->settings.tls_port) tls.emplace(invocation->settings.client_tls);
    if (!invocation->only_checks) return run_server(std::move(invocation->settings), std::move(tls));
    check_credential_files(invocation->settings.cache);
    std::puts("The configuration is valid.");
    return 0;
  } catch (const std::exception& problem) {
    log(LogLevel::error, without_credentials(in_terms_of_settings(problem.what())));
    return dynamic_cast<const std::invalid_argument*>(&problem) != nullptr ? exit_bad_settings : exit_failure;
  }
}

}  // namespace
}  // namespace geolru::server

int main(int argc, char** argv) { return geolru::server::run_program(argc, argv); }
