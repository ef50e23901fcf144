// server/net/socket.hpp – opens listening sockets. A host is an IP address, "localhost" for the loopback
// addresses of IPv4 and IPv6, or "*" for all addresses.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace geolru::server {

/// Owns a file descriptor.
class Socket {
 public:
  explicit Socket(int descriptor) : descriptor_{descriptor} {}
  Socket(Socket&& other) noexcept : descriptor_{other.release()} {}
  Socket& operator=(Socket&&) = delete;
  ~Socket();

  [[nodiscard]] int get() const { return descriptor_; }
  int release() { return std::exchange(descriptor_, -1); }

 private:
  int descriptor_;
};

// These three throw std::invalid_argument if the host or the path is not valid.
void check_host(const std::string& host);
void check_socket_path(const std::string& path);
[[nodiscard]] bool is_loopback(const std::string& host);

/// Binds each address of `hosts`. If `port` is 0, it is replaced by a free one. The sockets refuse connections
/// until `begin_listening`. Both throw std::system_error.
[[nodiscard]] std::vector<Socket> bind_tcp(const std::vector<std::string>& hosts, std::uint16_t& port);
void begin_listening(const Socket& socket);

/// Listens at `path`, and replaces a socket that a dead process left there. Throws std::system_error.
[[nodiscard]] Socket listen_on_unix(const std::string& path, unsigned mode);

// These return "host:port", or "path:0" for a Unix socket, as Redis does.
[[nodiscard]] std::string local_address(int descriptor);
[[nodiscard]] std::string peer_address(int descriptor);

/// Makes the kernel probe an idle TCP connection every 30 s, and end it after ten probes without an answer. The
/// probes keep NAT gateways from forgetting the connection. libuv's function would send them a second apart, so
/// that a short outage would end every idle connection.
void keep_alive(int descriptor);

/// Returns whether the peer has closed its direction of the connection, also if unread bytes precede that.
[[nodiscard]] bool has_peer_hung_up(int descriptor);

/// Raises the soft limit of open files to the hard one. Returns the new limit.
std::size_t raise_open_files_limit();
/// Returns true if only the last `count` descriptors below that limit are free. A tiny limit has no such reserve.
[[nodiscard]] bool free_descriptors_are_below(std::size_t count);

}  // namespace geolru::server
