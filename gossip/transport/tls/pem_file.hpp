// gossip/transport/tls/pem_file.hpp – reads certificates and private keys from the files of Options::tls.
#pragma once

#include <openssl/x509.h>

#include <memory>
#include <string>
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

// These read one file of Options::tls. They throw std::invalid_argument with the option, path and cause.

/// Reads all certificates in the file, in order. The result is never empty.
[[nodiscard]] std::vector<CertificatePtr> read_certificates(const TextFile& file);

[[nodiscard]] KeyPtr read_key_of(const X509& certificate, const TextFile& file);

}  // namespace geolru::gossip::transport
