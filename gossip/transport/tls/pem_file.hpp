// gossip/transport/tls/pem_file.hpp – reads certificates and private keys from the files of Options::tls.
#pragma once

#include <openssl/x509.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gossip/transport/tls/text_file.hpp"

namespace geolru::gossip::transport {

template <auto release>
struct FreeWith {
  void operator()(auto* object) const { release(object); }
};
template <typename T, auto release>
using OpenSslPtr = std::unique_ptr<T, FreeWith<release>>;
using CertificatePtr = OpenSslPtr<X509, X509_free>;
using KeyPtr = OpenSslPtr<EVP_PKEY, EVP_PKEY_free>;

/// Returns the reason of this thread's latest OpenSSL error, and clears the error queue.
[[nodiscard]] std::string last_error();

/// One file of Options::tls. Failures throw std::invalid_argument with the option, the path and the cause.
class PemFile {
 public:
  PemFile(const char* member, std::string path) : file_{std::string{"tls."} + member, std::move(path)} {}

  /// Reads all certificates in the file, in order. The result is never empty.
  [[nodiscard]] std::vector<CertificatePtr> certificates() const;

  [[nodiscard]] KeyPtr key_of(const X509& certificate) const;

  /// Throws an error that names the file, followed by `why`, as in "holds no private key".
  [[noreturn]] void refuse(const std::string& why) const;

 private:
  TextFile file_;
};

}  // namespace geolru::gossip::transport
