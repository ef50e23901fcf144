#include "gossip/transport/net/connection.hpp"

#include <sys/socket.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "gossip/core/address.hpp"
#include "gossip/transport/close_on_fork_registry.hpp"

namespace geolru::gossip::transport {

namespace {

constexpr unsigned keepalive_s = 30;

const char* reason_of(int error) { return error == UV_EOF ? "closed by the peer" : uv_strerror(error); }

constexpr const char* speaks_resp =
    "it speaks RESP, so this is the port for Redis clients; use the port of the server's `listen`, usually "
    "7400";

/// Recognises an error such as -ERR or -NOAUTH. Neither a frame nor a TLS record can begin with a dash.
bool is_resp_error(std::span<const std::byte> first) {
  const auto is_capital = [](std::byte each) { return each >= std::byte{'A'} && each <= std::byte{'Z'}; };
  return first.size() > 3 && first[0] == std::byte{'-'} &&
         std::ranges::all_of(first.subspan(1, 3), is_capital);
}

}  // namespace

void CloseConnection::operator()(Connection* connection) const { connection->close(); }

ConnectionPtr Connection::make(uv_loop_t* loop, ConnectionEventHandler& owner, std::optional<TlsLink> tls,
                               const Address& remote) {
  std::unique_ptr<Connection> made{new Connection{owner, std::move(tls), remote}};
  check_uv(uv_tcp_init(loop, &made->tcp_), "uv_tcp_init");
  made->tcp_.data = made->connect_.data = made->write_.data = made.get();
  return ConnectionPtr{made.release()};
}

std::expected<ConnectionPtr, std::string> Connection::dial(uv_loop_t* loop, ConnectionEventHandler& owner,
                                                           std::optional<TlsLink> tls, LinkId link,
                                                           const Address& address) {
  const auto parsed = parse_host_port(address);
  const auto numeric = parsed ? look_up(parsed->host, parsed->port, true) : Lookup{};
  if (numeric.addresses.empty() || parsed->host.empty() || parsed->port == 0)
    return std::unexpected{"not an address that can be dialled"};
  auto made = make(loop, owner, std::move(tls), address);
  made->link_ = link;
  made->is_dialled_ = true;
  int result = 0;
  {
    const CloseOnForkRegistry::Change change;
    result = uv_tcp_connect(&made->connect_, &made->tcp_, numeric.addresses.front().get(), on_connect);
    change.opened(made->file());
  }
  if (result < 0) return std::unexpected{reason_of(result)};
  return made;
}

ConnectionPtr Connection::adopt(uv_loop_t* loop, ConnectionEventHandler& owner, std::optional<TlsLink> tls,
                                FileDescriptor socket, const Address& remote) {
  auto made = make(loop, owner, std::move(tls), remote);
  if (uv_tcp_open(&made->tcp_, socket.get()) < 0) return nullptr;
  static_cast<void>(socket.release());
  return made;
}

void Connection::start(LinkId link) {
  link_ = link;
  started_file_ = file();
  state_ = tls_ ? State::handshaking : State::open;
  // flush() already batches frames, so Nagle's algorithm would only delay replication.
  uv_tcp_nodelay(&tcp_, 1);
  uv_tcp_keepalive(&tcp_, 1, keepalive_s);
  uv_read_start(stream(), on_alloc, on_read);
  if (tls_ && is_dialled_) owner_.handshake_due(*this);
}

std::optional<TlsProblem> Connection::advance_handshake() {
  if (!tls_ || state_ != State::handshaking) return std::nullopt;
  if (auto problem = tls_->advance_handshake()) return problem;
  uv_read_start(stream(), on_alloc, on_read);
  if (!tls_->is_open()) return std::nullopt;
  state_ = State::open;
  if (is_dialled_) owner_.connected(*this);
  deliver({});
  return std::nullopt;
}

bool Connection::tune_congestion() {
  if (is_tuned_ || !is_active()) return false;
  is_tuned_ = transport::tune_congestion(file());
  return is_tuned_;
}

void Connection::resume_reading() {
  if (is_held_) return;
  is_paused_ = false;
  if (state_ == State::open && decompressor_) finish_delivery();
  if (state_ == State::open && !is_paused_) uv_read_start(stream(), on_alloc, on_read);
}

void Connection::hold() {
  is_held_ = true;
  uv_read_stop(stream());
}

void Connection::send(Frame frame, bool is_compressed) {
  if (state_ != State::open || frame->empty()) return;
  if (!is_compressed) return enqueue(std::move(frame));
  if (!compressor_) compressor_ = make_compressor();
  to_compress_.push(std::move(frame));
}

void Connection::enqueue(Frame bytes) {
  const std::size_t size = bytes->size();
  queue_.push(std::move(bytes));
  unwritten_ += size;
}

/// Compresses the next frames once all earlier bytes are written. Frames that wait meanwhile share one batch.
void Connection::compress_batch() {
  if (unwritten_ > 0 || to_compress_.empty()) return;
  const WriteBuffers frames = to_compress_.peek();
  auto batch = std::make_shared<std::vector<std::byte>>();
  for (const uv_buf_t& frame : std::span{frames.buffers}.first(frames.count))
    compressor_->add(std::as_bytes(std::span{frame.base, frame.len}), *batch);
  compressor_->flush(*batch);
  enqueue(std::move(batch));
  to_compress_.consume(frames.bytes);
  batch_bytes_ = frames.bytes;
}

WriteBuffers Connection::next_buffers() {
  compress_batch();
  return tls_ ? tls_->next(queue_) : queue_.peek();
}

/// Returns the bytes of frames that are now written. The frames of a compressed batch count at its end.
std::size_t Connection::on_written(std::size_t wire_bytes) {
  if (!tls_) queue_.consume(wire_bytes);
  const std::size_t written = tls_ ? tls_->on_written(wire_bytes) : wire_bytes;
  unwritten_ -= written;
  if (batch_bytes_ == 0) return written;
  return unwritten_ == 0 ? std::exchange(batch_bytes_, 0) : 0;
}

bool Connection::has_output() const {
  return !to_compress_.empty() || (tls_ ? tls_->has_output(queue_) : !queue_.empty());
}

Connection::Flushed Connection::flush() {
  Flushed flushed;
  if (state_ == State::dialling || state_ == State::closed || is_held_) return flushed;
  std::size_t written = 0;
  while (in_flight_ == 0 && has_output()) {
    flushed.again = written >= written_per_turn_max;
    if (flushed.again) return flushed;
    auto batch = next_buffers();
    if (batch.count == 0) return flushed;
    const int result = uv_try_write(stream(), batch.buffers.data(), batch.count);
    if (result < 0 && result != UV_EAGAIN) {
      flushed.error = result;
      return flushed;
    }
    const auto taken = static_cast<std::size_t>(std::max(result, 0));
    flushed.taken += on_written(taken);
    written += taken;
    if (taken == batch.bytes) continue;

    batch = next_buffers();
    flushed.error = uv_write(&write_, stream(), batch.buffers.data(), batch.count, on_write);
    if (flushed.error < 0) return flushed;
    in_flight_ = batch.bytes;
  }
  return flushed;
}

Connection::Flushed Connection::flush_without_loop() {
  if (state_ != State::open || is_held_ || in_flight_ != 0 || compressor_) return {.again = true};
  WriteBuffers batch = next_buffers();
  if (batch.count == 0) return {};
  msghdr message{};
  message.msg_iov = reinterpret_cast<iovec*>(batch.buffers.data());  // libuv guarantees the same layout.
  message.msg_iovlen = batch.count;
  const ssize_t written = ::sendmsg(started_file_, &message, MSG_NOSIGNAL);
  const std::size_t taken = on_written(static_cast<std::size_t>(std::max<ssize_t>(written, 0)));
  return {.taken = taken, .again = has_output()};
}

void Connection::disconnect(SteadyMs give_up_at) {
  // If the connection was never established, there is no output to wait for. Waiting could even last until
  // the timeout, because the kernel counts the SYN of a refused connection as unacknowledged forever.
  const bool has_begun = state_ != State::dialling;
  if (!has_begun) queue_.clear();
  if (is_active()) uv_read_stop(stream());
  state_ = State::disconnecting;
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
  const CloseOnForkRegistry::Change change;
  change.closed(file());
  uv_close(reinterpret_cast<uv_handle_t*>(&tcp_), [](uv_handle_t* handle) { delete &of(handle->data); });
}

Connection& Connection::resume(void* data) {
  of(data).owner_.resume_loop();
  return of(data);
}

void Connection::on_connect(uv_connect_t* request, int status) {
  auto& self = resume(request->data);
  if (self.state_ != State::dialling) return;
  if (status < 0) return self.owner_.lost(self, reason_of(status));
  self.start(self.link_);
  self.state_ == State::open ? self.owner_.connected(self) : self.owner_.reached(self);
}

void Connection::on_alloc(uv_handle_t* handle, std::size_t, uv_buf_t* buffer) {
  auto& self = of(handle->data);
  auto space = self.owner_.read_buffer();
  if (self.state_ == State::handshaking) space = space.first(handshake_read_bytes);
  *buffer = uv_buf_init(space.data(), static_cast<unsigned>(space.size()));
}

void Connection::on_read(uv_stream_t* stream, ssize_t bytes, const uv_buf_t* buffer) {
  auto& self = resume(stream->data);
  if (!self.is_active() || bytes == 0) return;
  if (bytes < 0) return self.owner_.lost(self, reason_of(static_cast<int>(bytes)));
  try {
    self.read(std::as_bytes(std::span{buffer->base, static_cast<std::size_t>(bytes)}));
  } catch (...) {  // Exceptions must not pass through libuv. The owner's callbacks do not throw.
    self.owner_.lost(self, "out of memory");
  }
}

void Connection::read(std::span<const std::byte> wire) {
  // The peer is not yet authenticated, so read no more until advance_handshake() has processed these bytes.
  if (state_ == State::handshaking) {
    uv_read_stop(stream());
    const bool is_resp = is_dialled_ && !tls_->was_fed() && is_resp_error(wire);
    tls_->feed(wire);
    return is_resp ? owner_.lost(*this, speaks_resp) : owner_.handshake_due(*this);
  }
  begin_turn();
  if (++reads_ == reads_per_turn_max) pause_reading();
  deliver(wire);
}

/// Renews the allowances of reads and pieces if the event loop has begun another turn.
void Connection::begin_turn() {
  if (std::exchange(turn_, owner_.turns()) != owner_.turns()) reads_ = pieces_ = 0;
}

void Connection::pause_reading() {
  uv_read_stop(stream());
  if (!std::exchange(is_paused_, true)) owner_.read_paused(*this);
}

void Connection::deliver(std::span<const std::byte> wire) {
  const auto opened = tls_ ? tls_->open(wire, owner_.open_buffer()) : wire;
  const bool is_first = !opened.empty() && !std::exchange(has_plaintext_, true);
  if (is_first && is_dialled_ && is_resp_error(opened)) return owner_.lost(*this, speaks_resp);
  if (decompressor_) decompressor_->feed(opened);
  if (!wire.empty() || !opened.empty())
    owner_.received(*this, decompressor_ ? std::span<const std::byte>{} : opened);
  finish_delivery();
}

void Connection::finish_delivery() {
  if (decompressor_) {
    decompress();
    if (decompressor_->has_more()) return;  // The bytes before an error of TLS are valid, and come first.
  }
  if (tls_ && tls_->problem()) owner_.failed(*this, TlsProblem{*tls_->problem()});
}

void Connection::begin_decompression() {
  if (decompressor_) return;
  decompressor_ = make_decompressor();
  decompressor_->feed(reader_.take_unread());
}

/// Passes decompressed pieces to the owner. Reads nothing while pieces are left, which bounds the input too.
void Connection::decompress() {
  begin_turn();
  while (state_ == State::open && decompressor_->has_more()) {
    if (!reader_.error().empty() || pieces_ == pieces_per_turn_max) return pause_reading();
    ++pieces_;
    if (const auto piece = decompressor_->next(); !piece.empty()) owner_.received(*this, piece);
  }
  if (state_ == State::open && !decompressor_->error().empty()) owner_.garbled(*this, decompressor_->error());
}

void Connection::on_write(uv_write_t* request, int status) {
  auto& self = resume(request->data);
  const auto written = std::exchange(self.in_flight_, 0);
  if (self.state_ == State::closed) return;
  if (status < 0) return self.owner_.lost(self, reason_of(status));
  self.owner_.taken(self, self.on_written(written));
}

}  // namespace geolru::gossip::transport
