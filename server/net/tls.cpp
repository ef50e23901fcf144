#include "server/net/tls.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <cstring>
#include <stdexcept>

#include "crdt/base/text.hpp"
#include "server/base/log.hpp"
#include "server/resp/parser.hpp"

namespace geolru::server {
namespace {

/// Returns the first cause in OpenSSL's error queue, and empties the queue.
std::string take_tls_error() {
  const unsigned long code = ERR_get_error();
  ERR_clear_error();
  const char* const reason =
      ERR_SYSTEM_ERROR(code) ? std::strerror(ERR_GET_REASON(code)) : ERR_reason_error_string(code);
  return reason != nullptr ? reason : "unknown error";
}

void require_loaded(int result, const std::string& setting, const std::string& path) {
  if (result != 1)
    throw std::invalid_argument{setting + ": cannot use " + text::quote(path) + ": " + take_tls_error()};
}

void use_key(SSL_CTX* context, const TlsFiles& files) {
  const auto refuse = [&](const std::string& why) {
    ERR_clear_error();
    throw std::invalid_argument{"client_tls_key: " + text::quote(files.key) + " " + why};
  };
  const std::unique_ptr<BIO, decltype(&BIO_free)> file{BIO_new_file(files.key.c_str(), "r"), BIO_free};
  require_loaded(file != nullptr, "client_tls_key", files.key);
  // By default, OpenSSL would ask for the password of an encrypted key on the terminal.
  bool is_encrypted = false;
  const auto on_password = [](char*, int, int, void* flag) {
    *static_cast<bool*>(flag) = true;
    return -1;
  };
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key{
      PEM_read_bio_PrivateKey(file.get(), nullptr, on_password, &is_encrypted), EVP_PKEY_free};
  if (is_encrypted) refuse("is encrypted; remove its passphrase with `openssl pkey`");
  if (!key) refuse("holds no private key in PEM form");
  if (X509_check_private_key(SSL_CTX_get0_certificate(context), key.get()) != 1)
    refuse("does not match the certificate in " + text::quote(files.certificate));
  require_loaded(SSL_CTX_use_PrivateKey(context, key.get()), "client_tls_key", files.key);
}

}  // namespace

TlsContext::TlsContext(const TlsFiles& files) : context_{SSL_CTX_new(TLS_server_method()), SSL_CTX_free} {
  SSL_CTX* const context = context_.get();
  if (context == nullptr) throw std::bad_alloc{};
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
  // Without resumption, every connection is checked against the current CAs.
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  require_loaded(SSL_CTX_use_certificate_chain_file(context, files.certificate.c_str()),
                 "client_tls_certificate", files.certificate);
  use_key(context, files);
  if (files.ca.empty()) return;
  require_loaded(SSL_CTX_load_verify_file(context, files.ca.c_str()), "client_tls_ca", files.ca);
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
}

/// Returns a BIO that reads `incoming_` and writes `outgoing_`. OpenSSL's memory BIO would copy all data once
/// more, and keep its largest size for the life of the connection.
const BIO_METHOD* TlsStream::transport() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* const made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "geolru-server");
    if (made == nullptr) throw std::bad_alloc{};
    BIO_meth_set_read_ex(made, [](BIO* bio, char* to, std::size_t room, std::size_t* read) {
      std::string_view& incoming = static_cast<TlsStream*>(BIO_get_data(bio))->incoming_;
      *read = incoming.copy(to, room);
      incoming.remove_prefix(*read);
      BIO_clear_retry_flags(bio);
      if (*read == 0) BIO_set_retry_read(bio);
      return *read == 0 ? 0 : 1;
    });
    BIO_meth_set_write_ex(made, [](BIO* bio, const char* from, std::size_t size, std::size_t* written) {
      try {
        static_cast<TlsStream*>(BIO_get_data(bio))->outgoing_.append({from, size});
      } catch (const std::bad_alloc&) {
        return 0;
      }
      *written = size;
      return 1;
    });
    BIO_meth_set_ctrl(made,
                      [](BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1L : 0L; });
    return made;
  }();
  return method;
}

TlsStream::TlsStream(const TlsContext& context, Buffer& outgoing)
    : ssl_{SSL_new(context.context_.get()), SSL_free}, outgoing_{outgoing} {
  BIO* const bio = ssl_ ? BIO_new(transport()) : nullptr;
  if (bio == nullptr) throw std::bad_alloc{};
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_.get(), bio, bio);
  SSL_set_accept_state(ssl_.get());
}

bool TlsStream::decrypt(std::string_view ciphertext, Buffer& plaintext) {
  if (BIO_number_read(SSL_get_rbio(ssl_.get())) == 0 && is_from_node(ciphertext)) {
    outgoing_.append("-ERR " + std::string{not_for_nodes} + "\r\n");
    throw std::runtime_error{std::string{not_for_nodes}};
  }
  incoming_ = ciphertext;
  while (true) {
    char* const room = plaintext.prepare(SSL3_RT_MAX_PLAIN_LENGTH);
    std::size_t size = 0;
    if (SSL_read_ex(ssl_.get(), room, SSL3_RT_MAX_PLAIN_LENGTH, &size) != 1) break;
    plaintext.commit(room + size);
  }
  incoming_ = {};
  const int error = SSL_get_error(ssl_.get(), 0);
  if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_ZERO_RETURN)
    throw std::runtime_error{"TLS failed: " + take_tls_error()};
  return error == SSL_ERROR_WANT_READ;
}

void TlsStream::encrypt(std::string_view plaintext) {
  if (plaintext.empty() || !is_established()) return;
  std::size_t written = 0;
  if (SSL_write_ex(ssl_.get(), plaintext.data(), plaintext.size(), &written) != 1)
    throw std::runtime_error{"TLS failed: " + take_tls_error()};
}

void TlsStream::end() {
  if (is_established()) SSL_shutdown(ssl_.get());
  ERR_clear_error();
}

bool TlsStream::has_answered() const { return BIO_number_written(SSL_get_rbio(ssl_.get())) != 0; }

bool TlsStream::is_established() const { return SSL_is_init_finished(ssl_.get()) == 1; }

}  // namespace geolru::server
