// gossip/transport/pem_file.hpp – reads certificates and private keys from the files of Options::tls.
#pragma once

#include <openssl/x509.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gossip/transport/text_file.hpp"

namespace geolru::gossip::transport {

struct FreePem {
  void operator()(X509* certificate) const { X509_free(certificate); }
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
};
using CertificatePtr = std::unique_ptr<X509, FreePem>;
using KeyPtr = std::unique_ptr<EVP_PKEY, FreePem>;

/// Returns the reason of this thread's latest OpenSSL error, and clears the error queue.
[[nodiscard]] std::string last_error();

/// One file of Options::tls. Every failure is a std::invalid_argument that names the option, the path and the cause.
class PemFile {
 public:
  /// `member` is the name of the option within Options::tls.
  PemFile(const char* member, std::string path) : file_{std::string{"tls."} + member, std::move(path)} {}

  /// Reads all certificates in the file, in order. The result is never empty.
  [[nodiscard]] std::vector<CertificatePtr> certificates() const;

  /// Reads the private key in the file, which must belong to `certificate`.
  [[nodiscard]] KeyPtr key_of(const X509& certificate) const;

  /// Throws. `why` is the predicate of a sentence whose subject is the file.
  [[noreturn]] void refuse(const std::string& why) const;

 private:
  TextFile file_;
};

}  // namespace geolru::gossip::transport
