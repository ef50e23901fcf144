#include "server/net/socket.hpp"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <format>
#include <set>
#include <stdexcept>
#include <system_error>

#include "crdt/base/text.hpp"
#include "server/base/log.hpp"
#include "server/resp/words.hpp"

namespace geolru::server {
namespace {

union Address {
  sockaddr_storage storage;
  sockaddr any;
  sockaddr_in v4;
  sockaddr_in6 v6;
  sockaddr_un local;
};

Address parse_ip(std::string host, std::uint16_t port) {
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  Address address{};
  if (inet_pton(AF_INET, host.c_str(), &address.v4.sin_addr) == 1) {
    address.v4.sin_family = AF_INET;
    address.v4.sin_port = htons(port);
  } else if (inet_pton(AF_INET6, host.c_str(), &address.v6.sin6_addr) == 1) {
    address.v6.sin6_family = AF_INET6;
    address.v6.sin6_port = htons(port);
  } else {
    throw std::invalid_argument{"cannot listen on " + text::quote(host) +
                                ": write an IP address without a port, localhost or *"};
  }
  return address;
}

std::vector<std::string> addresses_of(const std::string& host) {
  if (is_word(host, "localhost")) return {"127.0.0.1", "::1"};
  if (host == "*") return {"0.0.0.0", "::"};
  return {host};
}

std::uint16_t port_of(const Address& address) {
  return ntohs(address.any.sa_family == AF_INET ? address.v4.sin_port : address.v6.sin6_port);
}

std::string address_text(const Address& address) {
  if (address.any.sa_family == AF_UNIX) return std::string{address.local.sun_path} + ":0";
  std::array<char, INET6_ADDRSTRLEN> host{};
  const std::string port = std::to_string(port_of(address));
  if (address.any.sa_family == AF_INET)
    return inet_ntop(AF_INET, &address.v4.sin_addr, host.data(), host.size()) + (":" + port);
  return std::string{"["} + inet_ntop(AF_INET6, &address.v6.sin6_addr, host.data(), host.size()) +
         "]:" + port;
}

Address address_by(decltype(getsockname) query, int descriptor) {
  Address address{};
  socklen_t size = sizeof address;
  query(descriptor, &address.any, &size);
  return address;
}

[[noreturn]] void refuse_listening(const std::string& where) {
  throw std::system_error{errno, std::generic_category(), "cannot listen on " + where};
}

Socket open_stream(int family) {
  return Socket{socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
}

Socket bind_to(const Address& address) {
  const std::string where = address_text(address);
  const bool is_v6 = address.any.sa_family == AF_INET6;
  const int on = 1;
  Socket socket = open_stream(address.any.sa_family);
  if (socket.get() < 0 || setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      (is_v6 && setsockopt(socket.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on) != 0) ||
      bind(socket.get(), &address.any, is_v6 ? sizeof address.v6 : sizeof address.v4) != 0)
    refuse_listening(where);
  return socket;
}

bool is_abandoned(const Address& address) {
  struct stat status{};
  if (lstat(address.local.sun_path, &status) != 0 || !S_ISSOCK(status.st_mode)) return false;
  const Socket probe = open_stream(AF_UNIX);
  return connect(probe.get(), &address.any, sizeof address.local) != 0 && errno == ECONNREFUSED;
}

}  // namespace

Socket::~Socket() {
  if (descriptor_ >= 0) close(descriptor_);
}

void check_host(const std::string& host) { parse_ip(addresses_of(host).front(), 0); }

void check_socket_path(const std::string& path) {
  if (path.size() >= sizeof(sockaddr_un::sun_path))
    throw std::invalid_argument{
        std::format("unix_socket: the path may have {} bytes", sizeof(sockaddr_un::sun_path) - 1)};
}

bool is_loopback(const std::string& host) {
  const Address address = parse_ip(addresses_of(host).front(), 0);
  if (address.any.sa_family == AF_INET) return ntohl(address.v4.sin_addr.s_addr) >> 24 == 127;
  return IN6_IS_ADDR_LOOPBACK(&address.v6.sin6_addr);
}

std::vector<Socket> bind_tcp(const std::vector<std::string>& hosts, std::uint16_t& port) {
  std::vector<Socket> sockets;
  std::set<std::string> seen;
  for (const std::string& host : hosts) {
    const std::vector<std::string> addresses = addresses_of(host);
    for (const std::string& address : addresses) {
      if (!seen.insert(address).second) continue;
      try {
        sockets.push_back(bind_to(parse_ip(address, port)));
        port = port_of(address_by(getsockname, sockets.back().get()));
      } catch (const std::system_error& problem) {
        // A name also stands for an IPv6 address, which the machine may lack.
        if (address == addresses.front() || problem.code() == std::errc::address_in_use) throw;
      }
    }
  }
  return sockets;
}

void begin_listening(const Socket& socket) {
  if (listen(socket.get(), SOMAXCONN) != 0) refuse_listening(local_address(socket.get()));
}

Socket listen_on_unix(const std::string& path, unsigned mode) {
  check_socket_path(path);
  Address address{};
  address.local.sun_family = AF_UNIX;
  std::ranges::copy(path, address.local.sun_path);
  if (is_abandoned(address)) unlink(path.c_str());
  Socket socket = open_stream(AF_UNIX);
  if (socket.get() < 0 || bind(socket.get(), &address.any, sizeof address.local) != 0 ||
      chmod(path.c_str(), mode) != 0 || listen(socket.get(), SOMAXCONN) != 0)
    refuse_listening(path);
  return socket;
}

std::string local_address(int descriptor) { return address_text(address_by(getsockname, descriptor)); }

std::string peer_address(int descriptor) {
  const Address peer = address_by(getpeername, descriptor);
  if (peer.any.sa_family == AF_UNSPEC) return "?:0";
  return peer.any.sa_family == AF_UNIX ? local_address(descriptor) : address_text(peer);
}

void keep_alive(int descriptor) {
  constexpr int on = 1, seconds = 30, probes = 10;
  setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
  setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof seconds);
  setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
  setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
}

bool has_peer_hung_up(int descriptor) {
  pollfd watched{.fd = descriptor, .events = POLLRDHUP};
  return poll(&watched, 1, 0) > 0;
}

std::size_t raise_open_files_limit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return RLIM_INFINITY;
  const rlimit raised{limit.rlim_max, limit.rlim_max};
  return setrlimit(RLIMIT_NOFILE, &raised) == 0 ? raised.rlim_cur : limit.rlim_cur;
}

/// The kernel gives a new descriptor the lowest free number, so one duplicate shows that all lower ones are taken.
bool free_descriptors_are_below(std::size_t count) {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur < 4 * count) return false;
  const Socket lowest{fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)};
  return lowest.get() < 0 || static_cast<rlim_t>(lowest.get()) >= limit.rlim_cur - count;
}

}  // namespace geolru::server
