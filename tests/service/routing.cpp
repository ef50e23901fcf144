// tests/service/routing.cpp – sends this process's connections to other regions through the relay of network.py.
//
// A node has the address 127.0.REGION.NODE, and the relay accepts for it at 127.1.REGION.NODE. Replacing connect() does
// the job of a routing table without privileges, and leaves the cache with its real addresses.
#include <arpa/inet.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <cstring>

extern "C" [[gnu::visibility("default")]] int connect(int socket, const sockaddr* address, socklen_t size) {
  const char* const own_host = std::getenv("SERVICE_HOST");
  sockaddr_in from{.sin_family = AF_INET};
  sockaddr_in to{};
  if (address->sa_family == AF_INET && own_host != nullptr &&
      inet_pton(AF_INET, own_host, &from.sin_addr) == 1) {
    if (bind(socket, reinterpret_cast<const sockaddr*>(&from), sizeof from) != 0) return -1;
    std::memcpy(&to, address, sizeof to);
    constexpr std::uint32_t region_mask = 0xff00, relay_bit = 0x10000;
    if (((from.sin_addr.s_addr ^ to.sin_addr.s_addr) & htonl(region_mask)) != 0)
      to.sin_addr.s_addr |= htonl(relay_bit);
    address = reinterpret_cast<const sockaddr*>(&to);
  }
  return static_cast<int>(syscall(SYS_connect, socket, address, size));
}
