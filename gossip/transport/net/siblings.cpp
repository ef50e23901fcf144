#include "gossip/transport/net/siblings.hpp"

#include <fstream>

#include "crdt/register.hpp"
#include "gossip/core/address.hpp"

namespace geolru::gossip::transport {
namespace {

/// The suffix of the names from sibling_seed(). DNS never resolves the domain `.invalid` (RFC 2606).
constexpr std::string_view sibling_domain = ".siblings.invalid:";

std::string beacon_prefix(const std::string& seed) { return "geolru/" + seed + '/'; }

}  // namespace

std::string sibling_seed(const Address& shared) {
  const auto host = static_cast<std::uint32_t>(crdt::hash_content(host_of(shared)));
  return 'h' + std::to_string(host) + std::string{sibling_domain} + shared.substr(shared.rfind(':') + 1);
}

bool is_sibling_seed(std::string_view seed) { return seed.contains(sibling_domain); }

std::vector<Address> find_siblings(const std::string& seed) {
  const std::string mark = " @" + beacon_prefix(seed);
  std::vector<Address> addresses;
  std::ifstream sockets{"/proc/thread-self/net/unix"};
  for (std::string line; std::getline(sockets, line);) {
    const std::size_t at = line.find(mark);
    const auto named =
        at == std::string::npos ? std::nullopt : parse_host_port(line.substr(at + mark.size()));
    if (!named) continue;
    for (const SocketAddress& each : look_up(named->host, named->port, true).addresses)
      addresses.push_back(to_address(each));
  }
  return addresses;
}

FileDescriptor open_beacon(const std::string& seed, const Address& own) {
  return bind_abstract(beacon_prefix(seed) + own);
}

}  // namespace geolru::gossip::transport
