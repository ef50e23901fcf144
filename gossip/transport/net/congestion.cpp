#include "gossip/transport/net/congestion.hpp"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <chrono>
#include <string_view>

#include "gossip/transport/bounds.hpp"

namespace geolru::gossip::transport {

bool tune_congestion(int socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return false;
  // Use the shortest round trip, because the others include time spent in queues that the sender itself
  // fills. The kernel reports ~0 until it has measured a round trip.
  const std::chrono::microseconds shortest{info.tcpi_min_rtt};
  if (info.tcpi_min_rtt == ~0U || shortest < bbr_round_trip_min) return false;
  constexpr std::string_view bbr = "bbr";
  ::setsockopt(socket, IPPROTO_TCP, TCP_CONGESTION, bbr.data(), bbr.size());
  return true;
}

std::string congestion_of(int socket) {
  std::array<char, 17> name{};
  socklen_t size = name.size() - 1;
  return ::getsockopt(socket, IPPROTO_TCP, TCP_CONGESTION, name.data(), &size) == 0 ? name.data() : "";
}

}  // namespace geolru::gossip::transport
