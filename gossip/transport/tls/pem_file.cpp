#include "gossip/transport/tls/pem_file.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <new>
#include <string_view>

#include "crdt/base/text.hpp"

namespace geolru::gossip::transport {

namespace {

/// A PEM file's text as an OpenSSL stream. The text is wiped afterwards, because it may hold a private key.
class PemText {
 public:
  explicit PemText(const TextFile& file) : content_{file.read()} {
    if (text::trim(content_.text).empty()) file.refuse("is empty");
    if (!contains("-----BEGIN ")) {
      file.refuse(
          "is not a PEM file: it has no \"-----BEGIN\" line. Convert DER or PKCS #12 with the openssl "
          "command");
    }
    stream_.reset(BIO_new_mem_buf(content_.text.data(), static_cast<int>(content_.text.size())));
    if (!stream_) throw std::bad_alloc{};
  }

  [[nodiscard]] bool contains(std::string_view part) const { return content_.text.contains(part); }
  [[nodiscard]] BIO* stream() const { return stream_.get(); }

 private:
  const WipedText content_;
  OpenSslPtr<BIO, BIO_free> stream_;
};

/// Keeps OpenSSL from asking for a password on the terminal.
int no_password(char*, int, int, void*) { return 0; }

std::string type_of(const EVP_PKEY* key) {
  const char* name = key != nullptr ? EVP_PKEY_get0_type_name(key) : nullptr;
  return name != nullptr ? name : "unknown";
}

[[noreturn]] void refuse_pem(const TextFile& file, const std::string& why) {
  ERR_clear_error();
  file.refuse(why);
}

}  // namespace

std::string last_error() {
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "unknown error";
}

std::vector<CertificatePtr> read_certificates(const TextFile& file) {
  const PemText text{file};
  std::vector<CertificatePtr> read;
  while (CertificatePtr next{PEM_read_bio_X509_AUX(text.stream(), nullptr, no_password, nullptr)})
    read.push_back(std::move(next));
  // OpenSSL reports the end of the file as an error too.
  const unsigned long error = ERR_peek_last_error();
  if (ERR_GET_LIB(error) != ERR_LIB_PEM || ERR_GET_REASON(error) != PEM_R_NO_START_LINE)
    refuse_pem(file, "holds a certificate that cannot be read: " + last_error());
  if (read.empty()) refuse_pem(file, "holds no certificate: no line reads \"-----BEGIN CERTIFICATE-----\"");
  ERR_clear_error();
  return read;
}

KeyPtr read_key_of(const X509& certificate, const TextFile& file) {
  const PemText text{file};
  if (!text.contains("PRIVATE KEY-----")) refuse_pem(file, "holds no private key");
  const bool is_encrypted = text.contains("ENCRYPTED");
  KeyPtr key{PEM_read_bio_PrivateKey(text.stream(), nullptr, no_password, nullptr)};
  if (!key && is_encrypted)
    refuse_pem(file, "holds a key that needs a password. Decrypt it with `openssl pkey`");
  if (!key) refuse_pem(file, "holds a key that cannot be read: " + last_error());
  // Check the pair here, because SSL_CTX_use_PrivateKey() compares a key only with a certificate of the same
  // algorithm. It would accept an RSA key together with an ECDSA certificate, for example.
  if (X509_check_private_key(&certificate, key.get()) != 1) {
    const std::string found = type_of(key.get());
    const std::string wanted = type_of(X509_get0_pubkey(&certificate));
    refuse_pem(file, "holds no key of that certificate: " +
                         (found == wanted
                              ? "it is the key of another one"
                              : "the key is of type " + found + ", and the certificate of type " + wanted));
  }
  return key;
}

}  // namespace geolru::gossip::transport
