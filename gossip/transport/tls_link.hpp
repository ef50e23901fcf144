// gossip/transport/tls_link.hpp – one TLS 1.3 connection over memory: it is given the bytes of the wire and gives bytes for
// it, and does no I/O. Loop-bound.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "gossip/core/log_book.hpp"
#include "gossip/transport/clear_messages.hpp"
#include "gossip/transport/out_queue.hpp"
#include "gossip/transport/tls_context.hpp"

namespace geolru::gossip::transport {

struct TlsProblem {
  TlsFailure failure;
  Words reason;
};

class TlsLink {
 public:
  /// The context outlives the link. Takes up next to nothing until the first shake(). `spelling` is the result of
  /// TlsContext::spelling_for(), and matters only to a link that dials.
  TlsLink(TlsContext& context, TlsRole role, std::size_t spelling = 0)
      : context_{&context}, role_{role}, spelling_{spelling} {}

  // -- Until both ends have proven themselves
  [[nodiscard]] bool is_open() const { return is_open_; }
  /// Keeps bytes that came for the next shake().
  void feed(std::span<const std::byte> wire);
  /// Whether any came.
  [[nodiscard]] bool was_fed() const { return !fed_.empty() || handshake_bytes_ > 0; }
  /// One step of the handshake, which may cost a signature. Then is_open(), or more bytes are needed, or there is a
  /// problem; the peer is to get next() in any case.
  [[nodiscard]] std::optional<TlsProblem> shake();

  // -- See ByteLink
  [[nodiscard]] Pieces next(OutQueue& queue);
  [[nodiscard]] std::size_t took(OutQueue& queue, std::size_t wire_bytes);
  [[nodiscard]] bool has_output(const OutQueue& queue) const;
  /// Afterwards problem() may be set: nothing more will come.
  [[nodiscard]] std::span<const std::byte> open(std::span<const std::byte> wire, std::span<std::byte> room);
  [[nodiscard]] const std::optional<TlsProblem>& problem() const { return problem_; }

 private:
  [[nodiscard]] bool begin();
  [[nodiscard]] bool is_proven() const;
  [[nodiscard]] TlsProblem explain() const;
  void seal(OutQueue& queue);
  void drain();

  TlsContext* context_;
  TlsRole role_;
  std::size_t spelling_;
  std::unique_ptr<TlsFindings> findings_;  // OpenSSL holds its address
  SslPtr ssl_;
  BIO* in_ = nullptr;  // ssl_'s, as the next
  BIO* out_ = nullptr;
  bool is_open_ = false;
  bool has_heard_ = false;  // bytes of ours came
  std::vector<std::byte> fed_;
  std::size_t handshake_bytes_ = 0;  // that came before it was open
  ClearMessages clear_messages_;     // among them
  std::uint64_t records_ = 0;        // sealed with the present key

  std::vector<std::byte> sealed_;  // for the wire; stays where it is while the network reads it
  std::size_t sealed_taken_ = 0;   // of those, taken by the network
  std::size_t sealed_plain_ = 0;   // our bytes among them
  std::optional<TlsProblem> problem_;
};

}  // namespace geolru::gossip::transport
