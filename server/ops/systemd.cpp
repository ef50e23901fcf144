#include "server/ops/systemd.hpp"

#include <sys/socket.h>
#include <sys/un.h>

#include <condition_variable>
#include <cstdlib>

#include "crdt/base/text.hpp"
#include "server/base/log.hpp"

namespace geolru::server {
namespace {

constexpr std::chrono::milliseconds starting_report_interval{100}, report_interval{1'000};
/// systemd drops a message of more than 4 KiB.
constexpr std::size_t status_bytes_max = 2'000;

void report_progress(const std::stop_token& stop, const Probes& probes, const std::string& path) {
  sockaddr_un address{.sun_family = AF_UNIX};
  path.copy(address.sun_path, path.size());
  if (path.front() == '@') address.sun_path[0] = '\0';  // The name is in the abstract namespace.
  const Socket link{socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  std::mutex mutex;
  std::unique_lock lock{mutex};
  std::condition_variable_any never;
  std::string delivered;
  std::size_t delivered_advances = 0;
  for (bool is_ready = false; !stop.stop_requested();) {
    const auto [phase, text, advances] = probes.progress();
    std::string message =
        "STATUS=" +
        (text.size() <= status_bytes_max ? text : text.substr(0, text.rfind(' ', status_bytes_max)));
    const bool waits =
        phase == Probes::Progress::stopping || (phase == Probes::Progress::starting && !is_ready);
    const bool is_closing = phase == Probes::Progress::closing;
    if (waits) message += "\nEXTEND_TIMEOUT_USEC=30000000";
    // This extension is repeated only after progress, so that systemd ends a server whose disk is dead.
    if (is_closing || phase == Probes::Progress::loading) message += "\nEXTEND_TIMEOUT_USEC=90000000";
    if (phase == Probes::Progress::warm && !is_ready) message += "\nREADY=1";
    if (phase == Probes::Progress::stopping || is_closing) message += "\nSTOPPING=1";
    if ((waits || message != delivered || advances != delivered_advances) &&
        sendto(link.get(), message.data(), message.size(), MSG_NOSIGNAL,
               reinterpret_cast<const sockaddr*>(&address),
               static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size())) >= 0) {
      delivered = message;
      delivered_advances = advances;
      is_ready = is_ready || phase == Probes::Progress::warm;
    }
    never.wait_for(lock, stop, is_ready ? report_interval : starting_report_interval, [] { return false; });
  }
}

}  // namespace

std::jthread report_to_systemd(const Probes& probes) {
  const char* const variable = std::getenv("NOTIFY_SOCKET");
  const std::string path = variable != nullptr ? variable : "";
  if (path.empty()) return {};
  if (path.size() < sizeof(sockaddr_un::sun_path) && (path.front() == '/' || path.front() == '@'))
    return std::jthread{report_progress, std::cref(probes), path};
  log(LogLevel::warning,
      "NOTIFY_SOCKET is ignored, because " + text::quote(path) + " is no address of a Unix socket");
  return {};
}

}  // namespace geolru::server
