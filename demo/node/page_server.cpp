// demo/node/page_server.cpp – see page_server.hpp.
#include "demo/node/page_server.hpp"

#include <arpa/inet.h>
#include <microhttpd.h>
#include <netinet/in.h>

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <stdexcept>
#include <string_view>
#include <utility>

#include "crdt/base/units.hpp"
#include "demo/page/pages.hpp"

namespace geolru::demo {
namespace {

/// An address of this machine, as sockets want it.
struct Address {
  sockaddr_storage socket{};
  std::string host;  ///< As in a URL.
  bool is_loopback = false;
};

Address parse_address(const std::string& where) {
  const std::size_t colon = where.rfind(':');
  const std::uint64_t port =
      text::parse_count(colon == std::string::npos ? where : where.substr(colon + 1), "port");
  if (port > 65535) throw std::invalid_argument{"--page " + where + ": a port is at most 65535"};
  Address address{.host = colon == std::string::npos ? "127.0.0.1" : where.substr(0, colon)};
  sockaddr_in v4{};
  sockaddr_in6 v6{};
  if (inet_pton(AF_INET, address.host.c_str(), &v4.sin_addr) == 1) {
    v4.sin_family = AF_INET;
    v4.sin_port = htons(static_cast<std::uint16_t>(port));
    address.is_loopback = ntohl(v4.sin_addr.s_addr) >> 24 == 127;
    std::memcpy(&address.socket, &v4, sizeof v4);
  } else if (address.host.starts_with('[') && address.host.ends_with(']') &&
             inet_pton(AF_INET6, address.host.substr(1, address.host.size() - 2).c_str(), &v6.sin6_addr) ==
                 1) {
    v6.sin6_family = AF_INET6;
    v6.sin6_port = htons(static_cast<std::uint16_t>(port));
    address.is_loopback = IN6_IS_ADDR_LOOPBACK(&v6.sin6_addr) != 0;
    std::memcpy(&address.socket, &v6, sizeof v6);
  } else {
    throw std::invalid_argument{"--page " + where +
                                ": write a port, or an IP address and a port as 10.0.0.7:8080"};
  }
  return address;
}

/// Whether a request was made for an address of numbers or for localhost. A name could be that of a foreign
/// page, which has it lead here to read what this one shows ("DNS rebinding").
bool names_no_host(const char* host_header) {
  if (host_header == nullptr) return false;
  std::string_view host{host_header};
  if (host.starts_with('[')) return true;
  host = host.substr(0, host.find(':'));
  return host == "localhost" ||
         (!host.empty() && host.find_first_not_of("0123456789.") == std::string_view::npos);
}

class MicroHttpd final : public PageServer {
 public:
  MicroHttpd(const Address& address, AskNode ask) : ask_{std::move(ask)}, is_loopback_{address.is_loopback} {
    const unsigned v6 = address.socket.ss_family == AF_INET6 ? unsigned{MHD_USE_IPv6} : 0;
    daemon_ = MHD_start_daemon(MHD_USE_INTERNAL_POLLING_THREAD | v6, 0, nullptr, nullptr, &MicroHttpd::answer,
                               this, MHD_OPTION_SOCK_ADDR, &address.socket, MHD_OPTION_CONNECTION_LIMIT, 32u,
                               MHD_OPTION_CONNECTION_TIMEOUT, 30u, MHD_OPTION_END);
    if (daemon_ == nullptr)
      throw std::runtime_error{"cannot serve the page there: " + std::string{std::strerror(errno)}};
    const MHD_DaemonInfo* bound = MHD_get_daemon_info(daemon_, MHD_DAEMON_INFO_BIND_PORT);
    url_ = "http://" + address.host + ':' + std::to_string(bound->port) + '/';
  }
  ~MicroHttpd() override { MHD_stop_daemon(daemon_); }
  MicroHttpd(const MicroHttpd&) = delete;
  MicroHttpd& operator=(const MicroHttpd&) = delete;

  [[nodiscard]] std::string url() const override { return url_; }

 private:
  static MHD_Result reply(MHD_Connection* to, unsigned status, const char* type, std::string_view body,
                          MHD_ResponseMemoryMode mode) {
    MHD_Response* response =
        MHD_create_response_from_buffer(body.size(), const_cast<char*>(body.data()), mode);
    if (response == nullptr) return MHD_NO;
    for (const auto& [name, value] : {std::pair{"Content-Type", type},
                                      {"Cache-Control", "no-store"},
                                      {"X-Content-Type-Options", "nosniff"},
                                      {"X-Frame-Options", "DENY"},
                                      {"Referrer-Policy", "no-referrer"}}) {
      MHD_add_response_header(response, name, value);
    }
    const MHD_Result result = MHD_queue_response(to, status, response);
    MHD_destroy_response(response);
    return result;
  }

  static MHD_Result reply(MHD_Connection* to, unsigned status, const Json& answer) {
    return reply(to, status, "application/json", to_line(answer, true), MHD_RESPMEM_MUST_COPY);
  }

  static MHD_Result answer(void* self, MHD_Connection* to, const char* path, const char* method, const char*,
                           const char*, std::size_t* body_bytes, void** seen) {
    // The first call of a request has its headers alone, and a reply then would end the connection.
    if (*seen == nullptr) {
      *seen = self;
      return MHD_YES;
    }
    if (*body_bytes != 0) return MHD_NO;
    try {
      return static_cast<MicroHttpd*>(self)->answer(to, path, method);
    } catch (const std::exception&) {
      return MHD_NO;  // out of memory: the browser asks again
    }
  }

  MHD_Result answer(MHD_Connection* to, std::string_view path, std::string_view method) {
    if (is_loopback_ && !names_no_host(MHD_lookup_connection_value(to, MHD_HEADER_KIND, "Host")))
      return reply(to, MHD_HTTP_FORBIDDEN,
                   {{"error", "ask for 127.0.0.1 or localhost, not for another name"}});
    if (method != "GET")
      return reply(to, MHD_HTTP_METHOD_NOT_ALLOWED, {{"error", "this page can only be read"}});
    if (path == "/")
      return reply(to, MHD_HTTP_OK, "text/html; charset=utf-8", pages::live, MHD_RESPMEM_PERSISTENT);
    if (path == "/state") return reply(to, MHD_HTTP_OK, {{"views", Json::array({ask_({"view"})})}});
    if (path == "/why") {
      const char* key = MHD_lookup_connection_value(to, MHD_GET_ARGUMENT_KIND, "key");
      if (key == nullptr) return reply(to, MHD_HTTP_BAD_REQUEST, {{"error", "why?key=… is missing its key"}});
      return reply(to, MHD_HTTP_OK, {{"nodes", Json::array({ask_({"why", key})})}});
    }
    return reply(to, MHD_HTTP_NOT_FOUND, {{"error", "there is nothing here"}});
  }

  const AskNode ask_;
  const bool is_loopback_;
  MHD_Daemon* daemon_ = nullptr;
  std::string url_;
};

}  // namespace

std::unique_ptr<PageServer> serve_page(const std::string& where, AskNode ask) {
  const Address address = parse_address(where);
  auto server = std::make_unique<MicroHttpd>(address, std::move(ask));
  if (!address.is_loopback) {
    std::fprintf(stderr,
                 "geolru-node: everyone who reaches %s sees names, addresses and keys of the cluster\n",
                 server->url().c_str());
  }
  return server;
}

}  // namespace geolru::demo
