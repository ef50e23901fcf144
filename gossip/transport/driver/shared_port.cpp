#include "gossip/transport/driver/shared_port.hpp"

#include <system_error>
#include <utility>

#include "gossip/core/address.hpp"

namespace geolru::gossip::transport {
namespace {

constexpr std::uint64_t standby_interval_ms = 200;

OpenedPort open_beside(const HostPort& shared, EngineOptions& engine) {
  FileDescriptor socket = listen_at(gossip::to_address(shared.host, 0));
  // The bound address is numeric, so the loop thread never waits for DNS when it retries.
  const std::string host = parse_host_port(local_address(socket.get())).value_or(shared).host;
  const bool is_wildcard = host == "::" || host == "0.0.0.0";
  engine.seeds.push_back(gossip::to_address(is_wildcard ? "127.0.0.1" : host, shared.port));
  if (const auto advertise = parse_host_port(engine.advertise))
    engine.advertise = gossip::to_address(advertise->host, 0);
  return {.socket = std::move(socket), .taken = gossip::to_address(host, shared.port)};
}

}  // namespace

OpenedPort open_port(LoopOptions& options) {
  try {
    return {.socket = listen_at(options.listen), .taken = {}};
  } catch (const std::system_error& error) {
    if (!options.share_port || error.code() != std::errc::address_in_use) throw;
  }
  return open_beside(parse_host_port(options.listen).value(), options.engine);
}

Standby::Standby(uv_loop_t* loop, std::string address, Listener::Events events)
    : loop_{loop},
      address_{std::move(address)},
      events_{std::move(events)},
      timer_{make_handle(uv_timer_init, "uv_timer_init", this, loop)} {
  uv_timer_start(
      timer_.get(), [](uv_timer_t* handle) { static_cast<Standby*>(handle->data)->on_timer(); },
      standby_interval_ms, standby_interval_ms);
}

void Standby::on_timer() noexcept {
  if (listener_) {
    listener_->resume(events_.now());
    return;
  }
  try {
    listener_ = std::make_unique<Listener>(loop_, listen_at(address_), events_);
  } catch (const std::exception&) {
    listener_.reset();  // The port is still in use, or descriptors are short. The next tick tries again.
  }
}

}  // namespace geolru::gossip::transport
