// gossip/transport/tls_context.hpp – what all TLS connections of a node have in common: its secrets or its files, and by
// which rules a peer's are judged. Loop-bound, but for its construction.
#pragma once

#include <openssl/ssl.h>

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gossip/core/log_book.hpp"
#include "gossip/transport/node_clock.hpp"
#include "gossip/transport/security.hpp"
#include "gossip/transport/text_file.hpp"

namespace geolru::gossip::transport {

struct FreeSsl {
  void operator()(SSL* ssl) const { SSL_free(ssl); }
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
};
using SslPtr = std::unique_ptr<SSL, FreeSsl>;
using SslContextPtr = std::unique_ptr<SSL_CTX, FreeSsl>;

enum class TlsRole : std::uint8_t { dials, accepts };

/// An external pre-shared key of TLS 1.3 (RFC 8446, 4.2.11). Both parts are derived from a secret and the cluster's name by
/// HKDF (RFC 5869): nodes of another cluster have another key, and the identity, which travels in the clear, tells which
/// secret it is of and nothing else about it.
struct PreSharedKey {
  std::string identity;  ///< Printable.
  std::array<unsigned char, 32> key{};

  ~PreSharedKey() { OPENSSL_cleanse(key.data(), key.size()); }
};
[[nodiscard]] PreSharedKey derive_key(std::string_view secret, std::string_view cluster);

/// Findings of OpenSSL's callbacks about a peer that shakes hands.
struct TlsFindings {
  const class TlsContext* context = nullptr;
  std::string subject;       ///< Of its certificate.
  bool is_unwanted = false;  ///< Its certificate is valid and not allowed.
  std::size_t spelling = 0;  ///< Selects the spelling of the secret that a dialling node offers.
};

class TlsContext {
 public:
  /// Reads the files. Throws std::invalid_argument: which is wrong and what to do.
  TlsContext(const Security& security, std::string_view cluster);
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  /// A connection to begin a handshake on, with `findings`, which outlives it. Reads the files again if they have changed, or
  /// could not be read a minute ago. Null: out of memory.
  [[nodiscard]] SslPtr begin(TlsRole role, TlsFindings& findings, SteadyMs now = steady_now());

  /// Once for every attempt: why the files could not be read. Those that were read before stay in use.
  [[nodiscard]] std::optional<std::string> take_problem() { return std::exchange(problem_, std::nullopt); }

  [[nodiscard]] bool has_secrets() const { return !keys_.empty(); }

  /// Returns which spelling of the secret to offer at `address`. A handshake can offer only one key, and nodes of protocol
  /// 5 accept only the exact bytes that they were given. So the secret is offered as given first, and each refusal moves
  /// on to the next spelling.
  [[nodiscard]] std::size_t spelling_for(const std::string& address) const;
  /// Called when the node that was dialled at `address` refuses the handshake.
  void on_refused(const std::string& address);

 private:
  using Prints = std::vector<TextFile::Fingerprint>;

  [[nodiscard]] Prints look_at_files() const;
  [[nodiscard]] SslContextPtr make() const;
  void use_files(SSL_CTX* context) const;
  void use_secrets(const std::vector<std::string>& secrets);
  void read_files();
  void read_again(SteadyMs now);
  [[nodiscard]] const PreSharedKey* find(std::string_view identity) const;
  [[nodiscard]] bool may_join(X509* certificate) const;

  static int offer_key(SSL* ssl, const EVP_MD* hash, const unsigned char** identity, std::size_t* size,
                       SSL_SESSION** session);
  static int find_key(SSL* ssl, const unsigned char* identity, std::size_t size, SSL_SESSION** session);
  static int judge(int is_valid, X509_STORE_CTX* chain);

  std::string cluster_;
  std::vector<PreSharedKey> keys_;               // One for each spelling of each secret. All are accepted.
  std::size_t offered_keys_ = 0;                 // The keys of the first secret, which lead keys_.
  std::map<std::string, std::size_t> refusals_;  // By dialled address; at most limits::members_max.
  std::vector<TextFile> watched_;                // The secret file, the three PEM files, or none.
  std::optional<TlsFiles> files_;
  Prints read_{};                        // of the files, when they were last read
  SteadyMs retry_at_ = SteadyMs::max();  // then also if they have not changed
  std::optional<std::string> problem_;
  SslContextPtr context_;
};

}  // namespace geolru::gossip::transport
