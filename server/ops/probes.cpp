#include "server/ops/probes.hpp"

#include <microhttpd.h>
#include <sys/socket.h>

#include <array>
#include <format>
#include <sstream>
#include <stdexcept>

#include <geolru/metrics.hpp>

#include "server/base/log.hpp"
#include "server/ops/status.hpp"

namespace geolru::server {
namespace {

constexpr std::chrono::seconds loop_silence_max{10};
constexpr unsigned http_connections_max = 64;
/// Beyond this number, each new connection ends the oldest. So idle ones never keep a probe waiting.
constexpr std::size_t http_connections_kept = 48;
constexpr unsigned http_idle_seconds_max = 10;
constexpr std::string_view members_file_prefix = "members file: ";
constexpr std::size_t members_file_lines_max = 6;

struct MetricInfo {
  std::string_view name;
  Metric Metrics::* member;
  std::string_view help;
};

constexpr auto server_metrics = std::to_array<MetricInfo>({
    {"clients", &Metrics::clients, "Connected clients."},
    {"loading", &Metrics::loading,
     "1 while commands on keys wait or get LOADING, because the node is joining."},
    {"connections_total", &Metrics::connections, "Connections accepted."},
    {"connections_rejected_total", &Metrics::connections_rejected, "Connections turned away at max_clients."},
    {"clients_over_limit_total", &Metrics::clients_over_limit,
     "Clients disconnected at a limit of their buffers."},
    {"buffer_bytes", &Metrics::buffer_bytes, "Waiting requests and unread replies of all clients."},
    {"protocol_errors_total", &Metrics::protocol_errors, "Clients disconnected for a malformed request."},
    {"authentication_failures_total", &Metrics::authentication_failures, "Wrong passwords or user names."},
    {"commands_total", &Metrics::commands, "Commands served."},
    {"command_errors_total", &Metrics::command_errors, "Commands answered with an error."},
    {"invalidations_total", &Metrics::invalidations, "Invalidations for tracking clients."},
    {"received_bytes_total", &Metrics::bytes_received, "Bytes received from clients."},
    {"sent_bytes_total", &Metrics::bytes_sent, "Bytes sent to clients."},
    {"hits_total", &Metrics::hits, "Values returned to clients, from this node or another."},
    {"misses_total", &Metrics::misses, "Keys for which no node had a value."},
});

MHD_Result on_http_request(void* probes, MHD_Connection* connection, const char* path, const char* method,
                           const char*, const char*, std::size_t*, void**) {
  try {
    Probes::Answer answer = static_cast<const Probes*>(probes)->answer(method, path);
    const std::unique_ptr<MHD_Response, void (*)(MHD_Response*)> response{
        MHD_create_response_from_buffer(answer.body.size(), answer.body.data(), MHD_RESPMEM_MUST_COPY),
        MHD_destroy_response};
    if (!response) return MHD_NO;
    MHD_add_response_header(response.get(), MHD_HTTP_HEADER_CONTENT_TYPE, answer.type);
    MHD_add_response_header(response.get(), MHD_HTTP_HEADER_ALLOW, "GET, HEAD");
    MHD_add_response_header(response.get(), "X-Content-Type-Options", "nosniff");
    return MHD_queue_response(connection, answer.status, response.get());
  } catch (const std::exception&) {
    return MHD_NO;
  }
}

void on_http_connection(void* sockets, MHD_Connection* connection, void**,
                        MHD_ConnectionNotificationCode event) {
  auto& open = *static_cast<std::vector<int>*>(sockets);
  const int socket = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
  std::erase(open, socket);
  if (event != MHD_CONNECTION_NOTIFY_STARTED) return;
  if (open.size() == http_connections_kept) {
    shutdown(open.front(), SHUT_RDWR);
    open.erase(open.begin());
  }
  open.push_back(socket);
}

}  // namespace

void Probes::note_log_line(std::string_view text) {
  if (text.starts_with("saving the snapshot: ")) ++advances_;
  if (text.starts_with("saved ")) has_saved_ = true;
  if (text.starts_with(members_file_prefix)) {
    const std::lock_guard lock{mutex_};
    if (members_file_lines_.size() == members_file_lines_max) members_file_lines_.pop_front();
    members_file_lines_.emplace_back(text.substr(members_file_prefix.size()));
  }
  if (!text.starts_with("loading the snapshot: ")) return;
  const std::lock_guard lock{mutex_};
  ++advances_;
  load_progress_ = std::string{text} + "\n";
}

Probes::Answer Probes::answer(std::string_view method, std::string_view path) const {
  const Probed* const node = node_;
  if (method != "GET" && method != "HEAD")
    return {MHD_HTTP_METHOD_NOT_ALLOWED, "only GET and HEAD are allowed\n"};
  if (path == "/metrics") return {MHD_HTTP_OK, metrics(node), prometheus_content_type};
  if (path == "/readyz") return readiness(node).answer;
  if (path != "/healthz" && path != "/status")
    return {MHD_HTTP_NOT_FOUND, "the paths are /metrics, /healthz, /readyz and /status\n"};
  if (is_stuck()) return {MHD_HTTP_SERVICE_UNAVAILABLE, "the event loop is stuck\n"};
  if (path == "/status") {
    const bool serves = node != nullptr && stop_step_ == nullptr;
    return {MHD_HTTP_OK, serves ? status_text(node->cache, node->options, node->metrics) + members_file_text()
                                : "NOT SERVING: " + progress().text + '\n'};
  }
  return {MHD_HTTP_OK, "ok\n"};
}

std::string Probes::members_file_text() const {
  const std::lock_guard lock{mutex_};
  std::string text =
      members_file_lines_.empty() ? "" : "\nThe file \"members\", as of this member's start:\n";
  for (const std::string& line : members_file_lines_) text += bullet(line);
  return text;
}

bool Probes::is_stuck() const {
  return node_ != nullptr && stop_step_ == nullptr && Steady::now() - loop_seen_at_.load() > loop_silence_max;
}

Probes::Progress Probes::progress() const {
  const Progress::Phase stop_phase = is_closing_ ? Progress::closing : Progress::stopping;
  if (const char* const step = stop_step_) return {stop_phase, std::string{"stopping: "} + step, advances_};
  if (is_stuck()) return {Progress::stuck, "the event loop is stuck"};
  const Probed* const node = node_;
  auto [answer, is_warm] = readiness(node);
  std::string& text = answer.body;
  text.pop_back();
  for (std::size_t at = 0; (at = text.find('\n', at)) != std::string::npos;) text.replace(at, 1, "; ");
  if (node == nullptr) return {Progress::loading, text, advances_};
  return {is_warm ? Progress::warm : Progress::starting, text};
}

Probes::Readiness Probes::readiness(const Probed* node) const {
  if (stop_step_ != nullptr) return {{MHD_HTTP_SERVICE_UNAVAILABLE, "stopping\n"}};
  if (node == nullptr) {
    const std::lock_guard lock{mutex_};
    return {{MHD_HTTP_SERVICE_UNAVAILABLE, "starting\n" + load_progress_}};
  }
  const Health health = node->cache.health();
  // A warm member may still answer LOADING, for example while it waits for the confirmation of its snapshot.
  const bool serves = health.warm && node->metrics.loading.get() == 0;
  Answer answer = serves ? Answer{MHD_HTTP_OK, "ready\n"} : Answer{MHD_HTTP_SERVICE_UNAVAILABLE, "joining\n"};
  if (health.ready && !health.warm && has_problem(health, "refused")) answer.body = "refused\n";
  if (health.ready && has_problem(health, "region_changed")) answer.body = "region changed\n";
  const bool stands_aside = health.warm && has_problem(health, "stands_aside");
  if (stands_aside) answer = {MHD_HTTP_SERVICE_UNAVAILABLE, "standing aside\n"};
  for (const Problem& problem : health.problems) answer.body += problem.code + ": " + problem.text + "\n";
  if (!health.ready) {
    answer.body +=
        std::format("copying the data of the cluster: {} % done\n", node->cache.stats().copy_percent);
  } else if (answer.body.starts_with("joining") && !has_problem(health, "snapshot_unconfirmed")) {
    answer.body += "the copy is complete; taking this member's share of the keys from its neighbours\n";
  }
  return {answer, serves || stands_aside};
}

std::string Probes::metrics(const Probed* node) {
  std::ostringstream text;
  if (node != nullptr) text << prometheus_text(node->cache);
  for (const MetricInfo& each : server_metrics) {
    const std::uint64_t value =
        node != nullptr ? (node->metrics.*each.member).get() : each.member == &Metrics::loading;
    const std::string name = "geolru_server_" + std::string{each.name};
    text << "# HELP " << name << ' ' << each.help << '\n'
         << "# TYPE " << name << (name.ends_with("_total") ? " counter\n" : " gauge\n")  //
         << name << ' ' << value << '\n';
  }
  constexpr std::string_view refused = "geolru_server_refused_commands_total";
  text << "# HELP " << refused << " Commands that the server lacks or has disabled.\n# TYPE " << refused
       << " counter\n";
  RefusedCommands::Counts counts =
      node != nullptr ? node->metrics.refused_commands.counts() : RefusedCommands::Counts{};
  counts.emplace(RefusedCommands::other, 0);
  for (const auto& [command, count] : counts)
    text << refused << "{command=\"" << command << "\"} " << count << '\n';
  return text.str();
}

HttpServer::HttpServer(Socket socket, Probes& probes) : daemon_{nullptr, MHD_stop_daemon} {
  const std::string address = local_address(socket.get());
  connections_->reserve(http_connections_kept);
  daemon_.reset(
      MHD_start_daemon(MHD_USE_AUTO_INTERNAL_THREAD | MHD_USE_ITC, 0, nullptr, nullptr, on_http_request,
                       &probes, MHD_OPTION_LISTEN_SOCKET, socket.release(), MHD_OPTION_CONNECTION_LIMIT,
                       http_connections_max, MHD_OPTION_CONNECTION_TIMEOUT, http_idle_seconds_max,
                       MHD_OPTION_NOTIFY_CONNECTION, on_http_connection, connections_.get(), MHD_OPTION_END));
  if (!daemon_) throw std::runtime_error{"cannot serve HTTP on " + address};
  log(LogLevel::info, "listening for HTTP on " + address);
}

}  // namespace geolru::server
