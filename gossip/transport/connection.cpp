#include "gossip/transport/connection.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "gossip/core/address.hpp"
#include "gossip/transport/congestion.hpp"
#include "gossip/transport/open_files.hpp"

namespace geolru::gossip::transport {

namespace {

constexpr unsigned keepalive_s = 30;

const char* reason_of(int error) { return error == UV_EOF ? "closed by the peer" : uv_strerror(error); }

}  // namespace

void CloseConnection::operator()(Connection* connection) const { connection->close(); }

ConnectionPtr Connection::make(uv_loop_t* loop, ConnectionOwner& owner, ByteLink bytes,
                               const Address& remote) {
  std::unique_ptr<Connection> made{new Connection{owner, std::move(bytes), remote}};
  check_uv(uv_tcp_init(loop, &made->tcp_), "uv_tcp_init");
  made->tcp_.data = made->connect_.data = made->write_.data = made.get();
  return ConnectionPtr{made.release()};
}

ConnectionPtr Connection::dial(uv_loop_t* loop, ConnectionOwner& owner, ByteLink bytes, LinkId link,
                               const Address& address, std::string& error) {
  const auto parsed = parse_host_port(address);
  const auto numeric = parsed ? look_up(parsed->host, parsed->port, true) : Lookup{};
  if (numeric.addresses.empty() || parsed->host.empty() || parsed->port == 0) {
    error = "not an address that can be dialled";
    return nullptr;
  }
  auto made = make(loop, owner, std::move(bytes), address);
  made->link_ = link;
  made->is_dialled_ = true;
  int result = 0;
  {
    const OpenFiles::Change change;
    result = uv_tcp_connect(&made->connect_, &made->tcp_, numeric.addresses.front().get(), on_connect);
    change.opened(made->file());
  }
  if (result < 0) {
    error = reason_of(result);
    return nullptr;
  }
  return made;
}

ConnectionPtr Connection::adopt(uv_loop_t* loop, ConnectionOwner& owner, ByteLink bytes,
                                FileDescriptor socket, const Address& remote) {
  auto made = make(loop, owner, std::move(bytes), remote);
  if (uv_tcp_open(&made->tcp_, socket.get()) < 0) return nullptr;
  static_cast<void>(socket.release());
  return made;
}

void Connection::start(LinkId link) {
  link_ = link;
  const bool is_open = std::visit([](const auto& bytes) { return bytes.is_open(); }, bytes_);
  state_ = is_open ? State::open : State::shaking;
  // Frames are gathered here already, and a write is to be seen elsewhere now.
  uv_tcp_nodelay(&tcp_, 1);
  uv_tcp_keepalive(&tcp_, 1, keepalive_s);
  uv_read_start(stream(), on_alloc, on_read);
  if (!is_open && is_dialled_) owner_.handshake_due(*this);
}

bool Connection::was_heard() const {
  const auto* tls = std::get_if<TlsLink>(&bytes_);
  return tls == nullptr || tls->was_fed();
}

std::optional<TlsProblem> Connection::shake_hands() {
  auto* tls = std::get_if<TlsLink>(&bytes_);
  if (tls == nullptr || state_ != State::shaking) return std::nullopt;
  if (auto problem = tls->shake()) return problem;
  uv_read_start(stream(), on_alloc, on_read);
  if (!tls->is_open()) return std::nullopt;
  state_ = State::open;
  if (is_dialled_) owner_.connected(*this);
  deliver({});
  return std::nullopt;
}

bool Connection::suit_distance() {
  if (suited_ || (state_ != State::open && state_ != State::shaking)) return false;
  suited_ = transport::suit_distance(file());
  return suited_;
}

std::string Connection::congestion() const { return file() < 0 ? std::string{} : congestion_of(file()); }

void Connection::resume_reading() {
  if (state_ == State::open) uv_read_start(stream(), on_alloc, on_read);
}

void Connection::send(Frame frame) {
  if (state_ == State::open && !frame->empty()) queue_.push(std::move(frame));
}

Pieces Connection::next_pieces() {
  return std::visit([this](auto& bytes) { return bytes.next(queue_); }, bytes_);
}

std::size_t Connection::took(std::size_t wire_bytes) {
  return std::visit([&](auto& bytes) { return bytes.took(queue_, wire_bytes); }, bytes_);
}

bool Connection::has_output() const {
  return std::visit([this](const auto& bytes) { return bytes.has_output(queue_); }, bytes_);
}

Connection::Flushed Connection::flush() {
  Flushed flushed;
  if (state_ == State::dialling || state_ == State::closed) return flushed;
  std::size_t written = 0;
  while (in_flight_ == 0 && has_output()) {
    if (written >= written_per_turn_max) {
      flushed.again = true;
      return flushed;
    }
    auto pieces = next_pieces();
    if (pieces.count == 0) return flushed;
    const int result = uv_try_write(stream(), pieces.pieces.data(), pieces.count);
    if (result < 0 && result != UV_EAGAIN) {
      flushed.error = result;
      return flushed;
    }
    const auto taken = static_cast<std::size_t>(std::max(result, 0));
    flushed.taken += took(taken);
    written += taken;
    if (taken == pieces.bytes) continue;

    pieces = next_pieces();
    flushed.error = uv_write(&write_, stream(), pieces.pieces.data(), pieces.count, on_write);
    if (flushed.error < 0) return flushed;
    in_flight_ = pieces.bytes;
  }
  return flushed;
}

void Connection::disconnect(SteadyMs give_up_at) {
  // A dial has nothing to deliver. Once it is refused, the system says for ever that its first packet is outstanding.
  const bool has_begun = state_ != State::dialling;
  if (!has_begun) queue_.clear();
  if (state_ == State::open || state_ == State::shaking) uv_read_stop(stream());
  state_ = State::hung_up;
  give_up_at_ = has_begun ? give_up_at : SteadyMs{};
}

bool Connection::delivered() const {
  if (in_flight_ > 0 || has_output()) return false;
  return file() < 0 || all_acknowledged(file());
}

int Connection::file() const {
  uv_os_fd_t fd = -1;
  return uv_fileno(reinterpret_cast<const uv_handle_t*>(&tcp_), &fd) == 0 ? fd : -1;
}

void Connection::close() {
  state_ = State::closed;
  const OpenFiles::Change change;
  change.closed(file());
  uv_close(reinterpret_cast<uv_handle_t*>(&tcp_), [](uv_handle_t* handle) { delete &of(handle->data); });
}

void Connection::on_connect(uv_connect_t* request, int status) {
  auto& self = of(request->data);
  if (self.state_ != State::dialling) return;
  if (status < 0) {
    self.owner_.lost(self, reason_of(status));
    return;
  }
  self.start(self.link_);
  if (self.state_ == State::open) self.owner_.connected(self);
}

void Connection::on_alloc(uv_handle_t* handle, std::size_t, uv_buf_t* buffer) {
  auto& self = of(handle->data);
  auto space = self.owner_.read_buffer();
  if (self.state_ == State::shaking) space = space.first(handshake_read_bytes);
  *buffer = uv_buf_init(space.data(), static_cast<unsigned>(space.size()));
}

void Connection::on_read(uv_stream_t* stream, ssize_t bytes, const uv_buf_t* buffer) {
  auto& self = of(stream->data);
  if ((self.state_ != State::open && self.state_ != State::shaking) || bytes == 0) return;
  if (bytes < 0) {
    self.owner_.lost(self, reason_of(static_cast<int>(bytes)));
    return;
  }
  try {
    self.read(std::as_bytes(std::span{buffer->base, static_cast<std::size_t>(bytes)}));
  } catch (...) {  // no exception may pass through libuv; the owner throws none
    self.owner_.lost(self, "out of memory");
  }
}

void Connection::read(std::span<const std::byte> wire) {
  // Of a stranger nothing more is taken until what it said was looked at.
  if (state_ == State::shaking) {
    uv_read_stop(stream());
    std::get<TlsLink>(bytes_).feed(wire);
    owner_.handshake_due(*this);
    return;
  }
  if (std::exchange(reads_turn_, owner_.turns()) != owner_.turns()) reads_ = 0;
  if (++reads_ == reads_per_turn_max) {
    uv_read_stop(stream());
    owner_.read_enough(*this);
  }
  deliver(wire);
}

void Connection::deliver(std::span<const std::byte> wire) {
  const auto opened = std::visit([&](auto& bytes) { return bytes.open(wire, owner_.open_buffer()); }, bytes_);
  if (!wire.empty() || !opened.empty()) owner_.received(*this, opened);
  const auto* tls = std::get_if<TlsLink>(&bytes_);
  if (tls != nullptr && tls->problem()) owner_.failed(*this, TlsProblem{*tls->problem()});
}

void Connection::on_write(uv_write_t* request, int status) {
  auto& self = of(request->data);
  const auto written = std::exchange(self.in_flight_, 0);
  if (self.state_ == State::closed) return;
  if (status < 0) {
    self.owner_.lost(self, reason_of(status));
    return;
  }
  self.owner_.taken(self, self.took(written));
}

}  // namespace geolru::gossip::transport
